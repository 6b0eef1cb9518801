#include "tests/sim/real/scripted.h"

#include "node/core/node.h"
#include "tests/sim/real/abandoned.h"
#include "tests/sim/real/balancing.h"
#include "tests/sim/real/busy_nodes.h"
#include "tests/sim/real/claims.h"
#include "tests/sim/real/commits.h"
#include "tests/sim/real/compression.h"
#include "tests/sim/real/copies.h"
#include "tests/sim/real/corks.h"
#include "tests/sim/real/crowd.h"
#include "tests/sim/real/diagnoses.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/doubts.h"
#include "tests/sim/real/due_keys.h"
#include "tests/sim/real/exports.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/fetches.h"
#include "tests/sim/real/flash_faults.h"
#include "tests/sim/real/full_disks.h"
#include "tests/sim/real/full_stops.h"
#include "tests/sim/real/generations.h"
#include "tests/sim/real/given_up.h"
#include "tests/sim/real/group_holds.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/items.h"
#include "tests/sim/real/large_transactions.h"
#include "tests/sim/real/locks.h"
#include "tests/sim/real/losses.h"
#include "tests/sim/real/lost_sources.h"
#include "tests/sim/real/lower_limits.h"
#include "tests/sim/real/memory.h"
#include "tests/sim/real/merges.h"
#include "tests/sim/real/mixed_cache.h"
#include "tests/sim/real/moments.h"
#include "tests/sim/real/named_scripts.h"
#include "tests/sim/real/narrow_disks.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/once.h"
#include "tests/sim/real/outages.h"
#include "tests/sim/real/pinning.h"
#include "tests/sim/real/pipelines.h"
#include "tests/sim/real/ports.h"
#include "tests/sim/real/power_cuts.h"
#include "tests/sim/real/rebuilds.h"
#include "tests/sim/real/regressions.h"
#include "tests/sim/real/replica_reads.h"
#include "tests/sim/real/returns.h"
#include "tests/sim/real/scripts.h"
#include "tests/sim/real/searches.h"
#include "tests/sim/real/silences.h"
#include "tests/sim/real/slow_disks.h"
#include "tests/sim/real/stops.h"
#include "tests/sim/real/strays.h"
#include "tests/sim/real/surges.h"
#include "tests/sim/real/tenant_sizes.h"
#include "tests/sim/real/tenants.h"
#include "tests/sim/real/time_limits.h"
#include "tests/sim/real/trials.h"
#include "tests/sim/real/turns.h"
#include "tests/sim/real/victims.h"
#include "tests/sim/real/wait_counts.h"
#include "tests/sim/real/waiting_requests.h"
#include "tests/sim/real/waits.h"
#include "tests/sim/real/watchers.h"
#include "tests/sim/real/zone_reads.h"

#include <stdio.h>
#include <string.h>

static void with_three_nodes_and_no_fault(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 2, .threads = 2, .is_calm = true};
    fibers_init(10);
}

static void with_three_nodes(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 3, .threads = 2};
}

static void with_two_copies(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 2, .threads = 2};
}

static void with_a_sync_for_each_write(void)
{
    with_three_nodes();
    scenario.persist = PERSIST_ALWAYS;
}

static void with_one_node_that_syncs(void)
{
    scenario =
        (struct scenario){.node_count = 1, .copies = 1, .threads = 2, .persist = PERSIST_ALWAYS};
}

static void with_one_copy(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 1, .threads = 2};
}

static void with_busy_clients(void)
{
    scenario = (struct scenario){.node_count = 3, .copies = 2, .threads = 2, .pause_max = 100 * MS};
}

static void with_one_node(void)
{
    scenario = (struct scenario){.node_count = 1, .copies = 1, .threads = 2};
}

static void with_events(void)
{
    with_three_nodes();
    scenario.has_events = true;
}

static void with_failing_allocations(void)
{
    scenario.node_count = 3;
    scenario.copies = 2;
    scenario.is_calm = false;
    scenario.allocations_fail = true;
}

static void with_full_memory(void)
{
    scenario.memory_is_limited = true;
    scenario.has_large_values = false;
}

static void with_key_groups(void)
{
    scenario.has_groups = true;
}

static void with_persistence(void)
{
    scenario.node_count = 3;
    scenario.copies = 2;
    scenario.is_calm = false;
    scenario.persist = chance(0.6) ? PERSIST_ALWAYS : (enum persist_mode)draw(1, PERSIST_EVERYSEC);
}

static void with_disks_that_fail_together(void)
{
    with_persistence();
    scenario.has_groups = chance(0.5);
    scenario.disks_fail_together = true;
}

const struct script scripts[] = {
    {"full-memory", with_full_memory, NULL},
    {"full-memory-on-disks", memory_set_up_disks, NULL},
    {"full-memory-without-eviction", memory_set_up_disks_without_eviction, NULL},
    {"compression-of-a-full-cache", compression_set_up, compression_of_a_full_cache},
    {"compression-at-a-lower-limit", compression_set_up, compression_at_a_lower_limit},
    {"compression-through-kills", compression_set_up_kills, compression_through_kills},
    {"compression-in-a-ring-change", compression_set_up_change, compression_in_a_ring_change},
    {"flash-with-a-bad-record", flash_set_up, flash_with_a_bad_record},
    {"flash-with-a-bad-replica", flash_set_up, flash_with_a_bad_replica},
    {"flash-with-bad-writes", flash_set_up, flash_with_bad_writes},
    {"flash-with-a-corrupt-disk", flash_set_up, flash_with_a_corrupt_disk},
    {"flash-with-edits-on-a-corrupt-disk", flash_set_up, flash_with_edits_on_a_corrupt_disk},
    {"flash-with-a-stall", flash_set_up, flash_with_a_stall},
    {"flash-with-a-hanging-disk", flash_set_up, flash_with_a_hanging_disk},
    {"flash-through-a-failover", flash_set_up_tiny, flash_through_a_failover},
    {"flash-lost-in-a-failover", flash_set_up_three_copies, flash_lost_in_a_failover},
    {"flash-beside-a-flood", flash_set_up_roomy, flash_beside_a_flood},
    {"flash-refilled-at-its-rate", flash_set_up_roomy, flash_refilled_at_its_rate},
    {"flash-refilled-with-a-huge-slot", flash_set_up_roomy, flash_refilled_with_a_huge_slot},
    {"flash-refilled-with-a-slot-beyond-its-file", flash_set_up_limit,
     flash_refilled_with_a_slot_beyond_its_file},
    {"flash-sent-a-huge-slot-again", flash_set_up_four_roomy_nodes, flash_sent_a_huge_slot_again},
    {"flash-catches-up-without-a-quota", flash_set_up_four_roomy_nodes,
     flash_catches_up_without_a_quota},
    {"flash-kept-over-a-restart", flash_set_up, flash_kept_over_a_restart},
    {"flash-kept-without-a-copy", flash_set_up, flash_kept_without_a_copy},
    {"flash-kept-and-then-a-crash", flash_set_up, flash_kept_and_then_a_crash},
    {"flash-kept-under-edits", flash_set_up_tiny, flash_kept_under_edits},
    {"flash-kept-in-the-way", flash_set_up_roomy, flash_kept_in_the_way},
    {"flash-during-a-refill", flash_set_up_large, flash_during_a_refill},
    {"flash-at-a-full-replica", flash_set_up_limit, flash_at_a_full_replica},
    {"memory-beside-a-hanging-disk", memory_set_up_one_hanging_disk, memory_beside_a_hanging_disk},
    {"memory-beside-a-slow-replica", memory_set_up_without_acks, memory_beside_a_slow_replica},
    {"multiplying-requests", memory_set_up_multiplying, memory_beside_multiplying_requests},
    {"waiting-requests-evict-nothing", waiting_requests_set_up, waiting_requests_evict_nothing},
    {"large-transactions-take-turns", large_transactions_set_up, large_transactions_take_turns},
    {"memory-with-lent-values", memory_set_up_one_node, memory_with_lent_values},
    {"scripts-beside-long-commands", with_three_nodes_and_no_fault, scripts_beside_long_commands},
    {"pop-at-a-node-that-was-deposed", with_three_nodes, pop_at_a_node_that_was_deposed},
    {"timeout-beside-a-lost-pop", with_two_copies, time_out_beside_a_lost_pop},
    {"lost-responses", with_three_nodes, lose_responses},
    {"home-slot-lost", with_one_copy, lose_the_home_slot},
    {"many-keys-under-faults", with_busy_clients, many_keys_under_faults},
    {"pipelines-on-slow-links", with_three_nodes_and_no_fault, pipelines_on_slow_links},
    {"moments-on-slow-links", moments_set_up, moments_on_slow_links},
    {"moments-beside-sets", moments_set_up_one_copy, moments_beside_single_writes},
    {"moments-at-replicas", moments_set_up, moments_beside_single_writes},
    {"moments-under-faults", moments_set_up, moments_under_faults},
    {"scan-during-a-restart", with_one_node, scan_during_a_restart},
    {"lost-large-reply", with_three_nodes, lose_a_large_reply},
    {"skip-before-a-sync", with_a_sync_for_each_write, skip_before_a_sync},
    {"refused-second-attempt", with_three_nodes, refuse_a_second_attempt},
    {"bad-disk-under-a-script", with_one_node_that_syncs, fail_a_disk_under_a_script},
    {"one-bad-write", with_one_node_that_syncs, full_disks_fail_once},
    {"bad-syncs-at-a-start", with_one_node_that_syncs, fail_syncs_at_a_start},
    {"event-of-a-lost-write", with_events, lose_a_write},
    {"all-keys-during-hand-overs", with_three_nodes, count_keys_during_hand_overs},
    {"publish-and-hang-up", with_three_nodes, publish_and_hang_up},
    {"waits-beside-transactions", with_three_nodes_and_no_fault, waits_beside_transactions},
    {"waits-while-slots-move", with_three_nodes, waits_while_slots_move},
    {"burst-of-jobs", with_three_nodes_and_no_fault, waits_for_a_burst_of_jobs},
    {"claims-by-time", with_three_nodes_and_no_fault, claims_by_time},
    {"crowd-of-group-readers", with_three_nodes_and_no_fault, waits_of_a_crowd},
    {"job-of-a-stalled-waiter", with_three_nodes, waits_beside_a_stalled_waiter},
    {"unblock-after-a-lost-reply", with_three_nodes, waits_unblocked_after_a_lost_reply},
    {"kill-over-a-slow-link", with_three_nodes, waits_ended_over_a_slow_link},
    {"turns-of-list-waiters", turns_set_up, turns_of_list_waiters},
    {"turns-of-group-readers", turns_set_up, turns_of_group_readers},
    {"turns-after-a-hand-over", turns_set_up, turns_after_a_hand_over},
    {"turns-at-a-busy-node", turns_set_up_one_copy, turns_at_a_busy_node},
    {"turns-beside-long-commands", turns_set_up, turns_beside_long_commands},
    {"order-behind-a-long-command", turns_set_up, turns_behind_a_long_command},
    {"order-behind-a-held-write", turns_set_up, turns_behind_a_held_write},
    {"refills-beside-a-transaction", turns_set_up_five_nodes,
     turns_of_refills_beside_a_transaction},
    {"crowd-gives-up", crowd_set_up, crowd_gives_up},
    {"turns-on-hot-keys", with_three_nodes_and_no_fault, turns_on_hot_keys},
    {"wake-ups-at-a-release", turns_set_up_many_workers, turns_at_a_release},
    {"expiry-after-commands", due_keys_set_up, due_keys_after_commands},
    {"expiry-at-new-primaries", due_keys_set_up, due_keys_at_new_primaries},
    {"turns-on-overlapping-keys", turns_set_up, turns_on_overlapping_keys},
    {"time-limit-of-a-failover", with_three_nodes, time_limit_of_a_failover},
    {"time-limit-of-commands-on-all-nodes", with_three_nodes, time_limit_of_commands_on_all_nodes},
    {"time-limit-of-a-flush", with_three_nodes, time_limit_of_a_flush},
    {"time-limit-of-a-cut-off-node", with_three_nodes, time_limit_of_a_cut_off_node},
    {"time-limit-of-a-stuck-worker", with_three_nodes, time_limit_of_a_stuck_worker},
    {"time-limit-of-an-orderly-stop", with_three_nodes, time_limit_of_an_orderly_stop},
    {"time-limit-of-a-short-pause", with_three_nodes_and_no_fault, time_limit_of_a_short_pause},
    {"time-limit-of-a-setting", with_three_nodes, time_limit_of_a_setting},
    {"time-limit-behind-a-script", with_three_nodes_and_no_fault, time_limit_behind_a_script},
    {"time-limit-of-a-long-pipeline", with_three_nodes_and_no_fault, time_limit_of_a_long_pipeline},
    {"replies-leave-together", with_three_nodes_and_no_fault, corks_hold_replies_briefly},
    {"stop-under-writes", with_three_nodes, stops_answer_all_writes},
    {"stop-of-the-only-node", stops_set_up_one_node, stops_answer_all_writes},
    {"stop-beside-stubborn-clients", with_three_nodes, stops_beside_stubborn_clients},
    {"stop-with-a-long-move", stops_set_up_slow_moves, stops_finish_a_long_move},
    {"stop-with-a-stalled-move", stops_set_up_slow_moves, stops_give_up_a_stalled_move},
    {"watcher-in-time", watchers_set_up_long_lease, watchers_fail_over_quickly},
    {"watcher-of-a-slow-end", with_three_nodes, watchers_wait_for_all_threads},
    {"watcher-after-a-restart", with_three_nodes, watchers_meet_the_next_run},
    {"watcher-beside-an-old-copy", watchers_set_up_files, watchers_leave_older_copies_behind},
    {"watchers-of-two-nodes", watchers_set_up_five_nodes, watchers_of_nodes_that_end_together},
    {"diagnosis-of-a-fault", diagnoses_set_up_fault, diagnoses_of_a_fault},
    {"diagnosis-of-a-lost-zone", diagnoses_set_up_zones, diagnoses_of_a_lost_zone},
    {"silence-beside-writes", silences_set_up, silences_free_other_slots},
    {"silence-beside-reads", silences_set_up, silences_hold_up_only_needed_reads},
    {"bad-nodes", trials_set_up, trials_play},
    {"rebuilds", rebuilds_set_up_row, rebuilds_play_row},
    {"rebuild-at-any-fill", rebuilds_set_up_any_fill, rebuilds_evict_nothing},
    {"rebuild-beside-flaps", rebuilds_set_up_flaps, rebuilds_beside_flaps},
    {"end-beside-a-slow-node", faults_set_up_slow_neighbour, NULL},
    {"suspended-scripts", with_three_nodes_and_no_fault, suspend_scripts},
    {"scripts-behind-a-long-queue", with_three_nodes_and_no_fault, queue_scripts_for_long},
    {"named-scripts", named_scripts_set_up, named_scripts_in_pipelines},
    {"read-before-a-script-writes", with_three_nodes_and_no_fault, read_before_a_script_writes},
    {"write-between-transactions", with_three_nodes_and_no_fault, write_between_transactions},
    {"commits-under-contention", with_three_nodes_and_no_fault, commits_under_contention},
    {"commits-beside-expiry", with_three_nodes_and_no_fault, commits_beside_expiry},
    {"commits-in-opposite-orders", with_three_nodes_and_no_fault, commits_in_opposite_orders},
    {"commits-during-hand-overs", with_three_nodes_and_no_fault, commits_during_hand_overs},
    {"commit-beside-a-slow-reader", with_one_copy, commits_beside_a_slow_reader},
    {"commit-with-a-slow-step", with_one_copy, commits_with_a_slow_step},
    {"commits-during-a-crash", commits_set_up_for_a_crash, commits_during_a_crash},
    {"commits-with-early-undos", commits_set_up_for_a_crash, commits_with_early_undos},
    {"merges-on-a-hot-key", with_three_nodes_and_no_fault, merges_on_a_hot_key},
    {"merges-with-lost-replies", merges_set_up, merges_with_lost_replies},
    {"merges-beside-key-groups", with_three_nodes_and_no_fault, merges_beside_key_groups},
    {"merges-during-a-crash", merges_set_up, merges_during_a_crash},
    {"merges-beside-a-stuck-member", merges_set_up_long_leases, merges_beside_a_stuck_member},
    {"merges-on-slow-links", merges_set_up_long_leases, merges_on_slow_links},
    {"items-during-a-crash", items_set_up, items_during_a_crash},
    {"flush-beside-a-script", items_set_up_port, items_flush_beside_a_script},
    {"searches-beside-writes", searches_set_up_calm, searches_beside_writes},
    {"searches-of-a-new-index", searches_set_up_calm, searches_of_a_new_index},
    {"searches-beside-groups", searches_set_up_calm, searches_beside_groups},
    {"searches-beside-eviction", searches_set_up_eviction, searches_beside_eviction},
    {"searches-while-a-node-joins", searches_set_up_growth, searches_while_a_node_joins},
    {"searches-during-hand-overs", searches_set_up, searches_during_hand_overs},
    {"searches-during-a-crash", searches_set_up, searches_during_a_crash},
    {"searches-after-a-lost-commit", searches_set_up, searches_after_a_lost_commit},
    {"searches-after-a-failover", searches_set_up, searches_after_a_failover},
    {"moved-during-hand-overs", with_three_nodes_and_no_fault, ports_redirect_during_hand_overs},
    {"pipelines-during-hand-overs", with_three_nodes_and_no_fault,
     ports_pipeline_during_hand_overs},
    {"overlapping-hand-overs", with_three_nodes_and_no_fault, ports_overlap_hand_overs},
    {"moved-beside-a-busy-copy", with_three_nodes_and_no_fault, ports_redirect_beside_a_busy_copy},
    {"master-is-cut-off", ports_set_up_sentinels, ports_cut_off_the_master},
    {"once-beside-groups", once_set_up_groups, once_beside_groups},
    {"once-overtaken-by-a-retry", with_three_nodes, once_overtaken_by_a_retry},
    {"once-delayed-past-two-moves", with_three_nodes, once_delayed_past_two_moves},
    {"once-delayed-on-its-way", with_three_nodes_and_no_fault, once_delayed_on_its_way},
    {"once-settled-elsewhere", once_set_up_settled_elsewhere, once_settled_elsewhere},
    {"overlapping-faults", losses_set_up_overlapping_faults, losses_under_overlapping_faults},
    {"forget-the-last-copy", with_one_copy, losses_after_forget},
    {"source-lost-in-a-refill", lost_sources_set_up, lost_sources_in_a_refill},
    {"source-lost-after-a-missed-view", lost_sources_set_up_five_nodes,
     lost_sources_after_a_missed_view},
    {"stop-orders-of-three", full_stops_set_up_three, full_stops_in_one_order},
    {"stop-orders-of-four", full_stops_set_up_four, full_stops_in_one_order},
    {"stop-orders-of-five", full_stops_set_up_five, full_stops_in_one_order},
    {"stop-together", full_stops_set_up_any, full_stops_together},
    {"stop-down-to-one-voter", full_stops_set_up_three_copies, full_stops_down_to_one_voter},
    {"stop-long-before-a-loss", full_stops_set_up_three, full_stops_long_before_a_loss},
    {"stop-during-a-vote", full_stops_set_up_three, full_stops_during_a_vote},
    {"older-copies-and-groups", full_stops_set_up_older_groups, full_stops_with_a_changed_group},
    {"slow-disks", slow_disks_set_up, slow_disks_play},
    {"settings-before-a-power-cut", slow_disks_set_up_power_cut, slow_disks_before_a_power_cut},
    {"late-write-after-a-loss", losses_set_up_late_write, losses_before_a_late_write},
    {"accept-loss", losses_set_up_damage, losses_after_damage},
    {"damage-and-groups", strays_set_up_damage, strays_after_damage},
    {"lagging-replicas-and-groups", strays_set_up_lagging_replicas, strays_after_a_failover},
    {"read-at-a-cut-off-replica", with_three_nodes, read_at_a_cut_off_replica},
    {"read-everywhere-after-writes", with_three_nodes_and_no_fault, read_everywhere_after_writes},
    {"read-behind-a-transaction", with_three_nodes_and_no_fault, read_behind_a_transaction},
    {"read-behind-shared-steps", with_three_nodes_and_no_fault, read_behind_shared_steps},
    {"read-behind-an-mget", with_three_nodes_and_no_fault, read_behind_an_mget},
    {"read-before-a-timed-write", with_three_nodes, read_before_a_timed_write},
    {"read-at-a-stalled-replica", replica_reads_set_up_stall, read_at_a_stalled_replica},
    {"read-at-a-former-owner", with_three_nodes_and_no_fault, read_at_a_former_owner},
    {"surge-of-reads", surge_set_up, surge_of_reads},
    {"surge-of-writes", surge_set_up, surge_of_writes},
    {"surge-of-transactions", surge_set_up_workers, surge_of_transactions},
    {"surge-of-the-patient", surge_set_up, surge_of_the_patient},
    {"surge-of-the-connected", surge_set_up, surge_of_the_connected},
    {"surge-and-half-close", surge_set_up, surge_and_half_close},
    {"stall-is-no-surge", surge_set_up, stall_is_no_surge},
    {"stuck-peer-is-no-surge", surge_set_up, stuck_peer_is_no_surge},
    {"reads-of-gone-clients", abandoned_set_up, abandoned_by_clients},
    {"reads-of-a-dead-node", abandoned_set_up, abandoned_by_a_node},
    {"given-up-writes", given_up_set_up, given_up_writes},
    {"moves-between-workers", balancing_set_up, balancing_moves_everything},
    {"moves-beside-a-full-replica", balancing_set_up_copies_everywhere,
     balancing_beside_a_full_replica},
    {"writes-of-many-workers", balancing_set_up, balancing_shares_streams},
    {"workers-for-a-peer", balancing_set_up, balancing_follows_a_peer},
    {"zone-reads", zone_reads_set_up, zone_reads_keep_order},
    {"zone-reads-under-faults", zone_reads_set_up_faults, NULL},
    {"zone-read-at-a-silent-replica", zone_reads_set_up_long_lease,
     zone_reads_leave_a_silent_replica},
    {"wait-with-acks-primary", wait_counts_set_up_acks_primary, wait_counts_through_failovers},
    {"wait-with-acks-in-sync", wait_counts_set_up_acks_in_sync, wait_counts_through_failovers},
    {"copies-under-faults", copies_set_up_faults, NULL},
    {"pins-under-faults", pinning_set_up_faults, NULL},
    {"outages-with-pins", outages_set_up_pins, outages_play},
    {"copies-before-two-losses", copies_set_up_five_nodes, copies_before_two_losses},
    {"busy-with-preempted-scripts", busy_set_up, busy_with_preempted_scripts},
    {"busy-with-overruns", busy_set_up_one_worker, busy_with_overruns},
    {"busy-with-queues", busy_set_up, busy_with_queues},
    {"busy-with-reset-readers", busy_set_up, busy_with_reset_readers},
    {"busy-with-many-helpers", busy_set_up_many_workers, busy_with_many_helpers},
    {"busy-during-a-refill", busy_set_up_one_worker, busy_during_a_refill},
    {"catch-up-after-a-pause", with_three_nodes, catch_up_after_a_pause},
    {"return-beside-changes", returns_set_up, returns_beside_changes},
    {"return-before-an-outage", returns_set_up_files, returns_beside_changes},
    {"returns-under-faults", returns_set_up_faults, NULL},
    {"export-under-load", with_three_nodes_and_no_fault, export_under_load},
    {"export-by-the-load", with_three_nodes_and_no_fault, export_by_the_load},
    {"export-at-a-full-node", export_set_up_full_node, export_at_a_full_node},
    {"failing-allocations", with_failing_allocations, NULL},
    {"key-groups", with_key_groups, NULL},
    {"group-beside-all-keys", with_three_nodes_and_no_fault, groups_beside_all_keys},
    {"group-during-a-pop", with_three_nodes, groups_during_a_pop},
    {"group-behind-a-waiter", with_three_nodes, groups_behind_a_waiter},
    {"group-before-a-late-write", with_three_nodes, groups_before_a_late_write},
    {"group-beside-bad-disks", group_holds_set_up_disks, group_holds_beside_bad_disks},
    {"group-before-an-outage", group_holds_set_up_disks, group_holds_before_an_outage},
    {"group-beside-a-snapshot", group_holds_set_up_snapshots, group_holds_beside_a_snapshot},
    {"group-is-refused", with_three_nodes, group_holds_nothing_if_refused},
    {"group-loses-a-replica", with_three_nodes, group_holds_until_a_replica_dies},
    {"group-parts-a-script", group_holds_set_up_long_leases, group_holds_a_script_twice},
    {"persistence", with_persistence, NULL},
    {"disks-together", with_disks_that_fail_together, NULL},
    {"disks-filled-by-others", full_disks_set_up_always, full_disks_of_other_programs},
    {"disks-that-hang", full_disks_set_up_always, full_disks_that_break},
    {"disks-filled-by-keys", full_disks_set_up_logs, full_disks_of_too_many_keys},
    {"disks-filled-by-overwrites", full_disks_set_up_logs, full_disks_of_overwrites},
    {"disk-filled-by-a-snapshot", full_disks_set_up_snapshots, full_disks_of_a_snapshot},
    {"disks-that-save-nothing", full_disks_set_up_cuts, full_disks_that_save_nothing},
    {"disks-hang-under-waiters", full_disks_set_up_any_mode, full_disks_hang_under_waiters},
    {"refill-to-a-narrow-disk", narrow_disks_set_up_arrival, narrow_disks_pace_a_refill},
    {"refill-without-settings", narrow_disks_set_up, narrow_disks_pace_without_settings},
    {"refill-to-a-hopeless-disk", narrow_disks_set_up, narrow_disks_hold_up_no_refill},
    {"generation-in-a-refill", generations_set_up, generations_begin_in_a_refill},
    {"late-node-and-an-older-copy", doubts_set_up_always, doubts_about_an_older_copy},
    {"late-zone-and-an-older-copy", doubts_set_up_two_zones, doubts_about_an_older_copy},
    {"late-node-and-sound-files", doubts_set_up_always, doubts_spare_sound_files},
    {"late-node-and-acks-primary", doubts_set_up_acks_primary, doubts_about_a_replica},
    {"fetch-after-a-power-cut", fetches_set_up_always, fetches_after_a_power_cut},
    {"fetch-of-acknowledged-writes", fetches_set_up_without_acks, fetches_of_acknowledged_writes},
    {"fetch-of-a-thinned-slot", fetches_set_up_logs, fetches_of_a_thinned_slot},
    {"fetch-to-a-hanging-disk", fetches_set_up_logs, fetches_to_a_hanging_disk},
    {"outages", outages_set_up, outages_play},
    {"outages-of-one-node", outages_set_up_one_node, outages_play},
    {"outages-with-older-files", outages_set_up_older_files, outages_play},
    {"outages-and-modes", outages_set_up_changing_modes, outages_play},
    {"outage-after-a-late-cut", outages_set_up_three_nodes, outages_after_a_late_cut},
    {"outage-after-a-partial-save", outages_set_up_three_nodes, outages_after_a_partial_save},
    {"outage-after-removed-files", outages_set_up_three_nodes, outages_after_files_were_removed},
    {"outage-after-a-bad-start", outages_set_up_three_nodes, outages_after_a_start_on_a_bad_disk},
    {"outage-after-a-slow-replica", outages_set_up_without_acks, outages_after_a_slow_replica},
    {"outage-after-a-cut-off", outages_set_up_two_copies, outages_after_the_saver_was_cut_off},
    {"outage-after-a-bad-refill", outages_set_up_two_logs, outages_after_a_refill_from_a_bad_disk},
    {"power-cut-beside-a-large-slot", power_cuts_set_up, power_cuts_beside_a_large_slot},
    {"power-cut-with-a-longer-marked-copy", power_cuts_set_up_two_zones,
     power_cuts_with_a_longer_marked_copy},
    {"refill-to-a-bad-disk", outages_set_up_always, outages_after_a_refill_to_a_bad_disk},
    {"outage-before-a-lower-limit", outages_set_up_two_logs, lower_limits_with_plain_keys},
    {"start-without-refills", outages_set_up_two_logs, lower_limits_that_suffice},
    {"tenants-beside-a-flood", tenants_set_up, tenants_beside_a_flood},
    {"tenant-size-through-restarts", tenant_sizes_set_up, tenant_sizes_through_restarts},
    {"tenant-size-through-group-changes", tenant_sizes_set_up, tenant_sizes_through_group_changes},
    {"tenant-size-beside-undone-writes", tenant_sizes_set_up, tenant_sizes_beside_undone_writes},
    {"tenant-size-beside-commits", tenant_sizes_set_up, tenant_sizes_beside_commits},
    {"tenant-size-at-a-halved-limit", tenant_sizes_set_up, tenant_sizes_at_a_halved_limit},
    {"one-slot-fills-its-node", memory_set_up_cache, memory_with_one_large_slot},
    {"keys-in-use-beside-a-large-slot", victims_set_up_lru, victims_beside_keys_in_use},
    {"victims-in-one-slot", victims_set_up_volatile, victims_in_one_slot},
    {"mixed-cache", mixed_cache_set_up, NULL},
    {"tenants-at-a-lower-limit", lower_limits_set_up_tenants, lower_limits_with_eviction},
    {"lower-limits-with-eviction", lower_limits_set_up, lower_limits_with_eviction},
    {"lower-limits-without-eviction", lower_limits_set_up_no_eviction,
     lower_limits_without_eviction},
    {"outage-with-a-large-slot", outages_set_up_small_nodes, outages_with_a_large_slot},
    {"outage-after-a-late-save", outages_set_up_two_copies, outages_after_a_save_at_a_late_node},
    {"proposals-at-a-late-node", outages_set_up_two_copies, outages_with_proposals_at_a_late_node},
    {NULL, NULL, NULL}};
