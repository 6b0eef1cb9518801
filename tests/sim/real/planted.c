#include "tests/sim/real/planted.h"

#include "base/error.h"
#include "node/commands/handlers.h"
#include "node/control/views/quorum_driver.h"
#include "node/groups/mover.h"
#include "node/memory/evict.h"
#include "node/memory/maintenance.h"
#include "node/memory/replica_room.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/propagate.h"
#include "node/replicas/refills.h"
#include "node/replicas/snapshot.h"
#include "node/requests/execute/key_check.h"
#include "node/requests/execute/outcome.h"
#include "node/requests/execute/replica_read.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/blocking.h"
#include "node/requests/machine/claim_timer.h"
#include "node/requests/machine/forward.h"
#include "node/requests/machine/redirect.h"
#include "node/scripts/engine.h"
#include "node/scripts/script_calls.h"
#include "node/sentinel/sentinel.h"
#include "node/store/item/item.h"
#include "node/store/keys/surplus_list.h"
#include "node/transactions/blocking/slot_query.h"
#include "node/transactions/commit/rpc.h"
#include "node/transactions/commit/settling.h"
#include "replication/ballot.h"
#include "replication/copy_internal.h"
#include "replication/copy_transaction.h"
#include "replication/outcome_pool.h"
#include "replication/sender_set.h"
#include "ring/feature_level.h"
#include "ring/membership/membership.h"
#include "ring/quorum/lease.h"
#include "ring/quorum/quorum.h"
#include "tests/sim/real/host.h"

#include <string.h>

const struct planted_fault planted_faults[] = {
    [LOOK_SKIPS_LOCKED] = {"look-skips-locked", "waits-beside-transactions"},
    [WAIT_SKIPS_LOCKED] = {"wait-skips-locked", "waits-beside-transactions"},
    [OUTDATED_IS_EMPTY] = {"outdated-is-empty", "waits-while-slots-move"},
    [STAY_AT_NODE] = {"stay-at-node", "waits-while-slots-move"},
    [LEAVE_UNCANCELLED] = {"leave-uncancelled", "waits-while-slots-move"},
    [TAKE_KEPT] = {"take-kept", "burst-of-jobs"},
    [KEEP_SPARE] = {"keep-spare", "burst-of-jobs"},
    [NO_LAST_LOOK] = {"no-last-look", "job-of-a-stalled-waiter"},
    [CLAIM_UNTIMED] = {"claim-untimed", "claims-by-time"},
    [ERROR_DROPPED] = {"error-dropped", "suspended-scripts"},
    [GUESS_TRUSTED] = {"guess-trusted", "suspended-scripts"},
    [LOOP_TRUSTED] = {"loop-trusted", "suspended-scripts"},
    [MISLED_COMMITS] = {"misled-commits", "suspended-scripts"},
    [READ_FORGOTTEN] = {"read-forgotten", "read-before-a-script-writes"},
    [HINT_LATE] = {"hint-late", "expiry-after-commands"},
    [PROMOTION_UNHINTED] = {"promotion-unhinted", "expiry-at-new-primaries"},
    [COUNT_OUTDATED] = {"count-outdated", "expiry-after-commands"},
    [WAKE_UP_LOST] = {"wake-up-lost", "wake-ups-at-a-release"},
    [ALL_WOKEN] = {"all-woken", "wake-ups-at-a-release"},
    [HURRIED_ALONE] = {"hurried-alone", "full-memory"},
    [NO_TURNS] = {"no-turns", "write-between-transactions"},
    [LEASE_IGNORED] = {"lease-ignored", "read-at-a-cut-off-replica"},
    [PREPARED_IGNORED] = {"prepared-ignored", "read-everywhere-after-writes"},
    [VOTE_FREES] = {"vote-frees", "read-behind-a-transaction"},
    [STEPS_FREE] = {"steps-free", "read-behind-shared-steps"},
    [SHARE_UNCOMMITTED] = {"share-uncommitted", "read-behind-a-transaction"},
    [FORMER_FORGOTTEN] = {"former-forgotten", "read-at-a-former-owner"},
    [WRITE_UNRECALLED] = {"write-unrecalled", "read-before-a-timed-write"},
    [HOLD_UNRECALLED] = {"hold-unrecalled", "read-before-a-timed-write"},
    [EXPIRY_UNACKED] = {"expiry-unacked", "read-at-a-stalled-replica"},
    [COUNT_UNHEARD] = {"count-unheard", "export-under-load"},
    [CHANGE_UNSAVED] = {"change-unsaved", "export-under-load"},
    [COMMIT_ACROSS_CUT] = {"commit-across-cut", "export-under-load"},
    [SETTLE_AFTER_CUT] = {"settle-after-cut", "export-under-load"},
    [SWITCH_EARLY] = {"switch-early", "key-groups"},
    [OLD_KEYS_STAY] = {"old-keys-stay", "key-groups"},
    [COPIES_UNSAVED] = {"copies-unsaved", "group-before-an-outage"},
    [UNSAVED_UNMARKED] = {"unsaved-unmarked", "group-beside-bad-disks"},
    [KEYS_UNCHECKED] = {"keys-unchecked", "group-before-a-late-write"},
    [PART_RENAMED] = {"part-renamed", "lost-responses"},
    [OUTAGE_IGNORED] = {"outage-ignored", "home-slot-lost"},
    [SHORT_IS_WHOLE] = {"short-is-whole", "outage-after-a-late-cut"},
    [OLDER_COPY_TRUSTED] = {"older-copy-trusted", "late-node-and-an-older-copy"},
    [REPLICA_TRUSTED] = {"replica-trusted", "late-node-and-acks-primary"},
    [CLAIM_EARLY] = {"claim-early", "outage-after-a-slow-replica"},
    [FRAME_UNCOUNTED] = {"frame-uncounted", "outage-after-a-late-cut"},
    [DELETE_EARLY] = {"delete-early", "outages-of-one-node"},
    [DAMAGE_IS_END] = {"damage-is-end", "outages-of-one-node"},
    [REPLY_UNSYNCED] = {"reply-unsynced", "outages-of-one-node"},
    [VOID_RETURNS] = {"void-returns", "outage-after-a-late-cut"},
    [LOAD_KEEPS_ALL] = {"load-keeps-all", "lower-limits-with-eviction"},
    [THINNING_UNNOTED] = {"thinning-unnoted", "lower-limits-with-eviction"},
    [THINNED_CHAINED] = {"thinned-chained", "lower-limits-with-eviction"},
    [SHORTER_KEPT] = {"shorter-kept", "fetch-of-acknowledged-writes"},
    [FETCH_UNPACED] = {"fetch-unpaced", "fetch-of-a-thinned-slot"},
    [DISK_IGNORED] = {"disk-ignored", NULL},
    [UNSAVED_TAKEN] = {"unsaved-taken", "disks-that-save-nothing"},
    [SENDING_UNSEEN] = {"sending-unseen", "stop-with-a-long-move"},
    [ROOM_IGNORED] = {"room-ignored", "rebuild-at-any-fill"},
    [SILENCE_UNSEEN] = {"silence-unseen", "silence-beside-writes"},
    [SHARE_UNCONFIRMED] = {"share-unconfirmed", "silence-beside-reads"},
    [STOP_MARK_STAYS] = {"stop-mark-stays", "outage-after-a-late-cut"},
    [MEMBERS_SWAPPED] = {"members-swapped", "merges-on-a-hot-key"},
    [UNCERTAIN_RESENT] = {"uncertain-resent", "merges-with-lost-replies"},
    [MERGE_UNREFUSED] = {"merge-unrefused", "merges-beside-a-stuck-member"},
    [DECIDE_EARLY] = {"decide-early", "commits-under-contention"},
    [DECIDE_UNHELD] = {"decide-unheld", "commits-under-contention"},
    [VOTE_UNHELD] = {"vote-unheld", "commits-under-contention"},
    [OPEN_EARLY] = {"open-early", "commits-under-contention"},
    [EARLY_VOTE_FREES] = {"early-vote-frees", "commit-with-a-slow-step"},
    [READ_HELD] = {"read-held", "commits-under-contention"},
    [READ_PREPARED] = {"read-prepared", "commits-under-contention"},
    [KEEP_SHARES] = {"keep-shares", "commit-beside-a-slow-reader"},
    [APPLY_EARLY] = {"apply-early", "commits-under-contention"},
    [EXPIRY_IN_HOLD] = {"expiry-in-hold", "commits-beside-expiry"},
    [WAIT_AFTER_VOTE] = {"wait-after-vote", "commits-in-opposite-orders"},
    [KEEP_EXECUTED] = {"keep-executed", "commits-during-hand-overs"},
    [EARLY_UNDO_KEEPS] = {"early-undo-keeps", "commits-with-early-undos"},
    [TOLD_EARLY] = {"told-early", "commits-during-a-crash"},
    [FORGET_UNHEARD] = {"forget-unheard", "commits-during-a-crash"},
    [ANYBODY_ANSWERS] = {"anybody-answers", "commits-during-a-crash"},
    [MOVED_WHILE_ACTING] = {"moved-while-acting", "pipelines-during-hand-overs"},
    [MOVED_EARLY] = {"moved-early", "moved-during-hand-overs"},
    [SWITCH_UNTOLD] = {"switch-untold", "master-is-cut-off"},
    [CLIENTS_KEPT] = {"clients-kept", "master-is-cut-off"},
    [MADE_AGAIN] = {"made-again", "once-beside-groups"},
    [SCRIPT_AGAIN] = {"script-again", "once-beside-groups"},
    [MOVES_UNCOUNTED] = {"moves-uncounted", "once-delayed-past-two-moves"},
    [FORMER_UNASKED] = {"former-unasked", "once-beside-groups"},
    [UNSETTLED_DROPPED] = {"unsettled-dropped", "once-settled-elsewhere"},
    [SENDER_DROPPED] = {"sender-dropped", "once-settled-elsewhere"},
    [SETTLED_UNSENT] = {"settled-unsent", "once-settled-elsewhere"},
    [REPLY_FIRST] = {"reply-first", "overlapping-faults"},
    [OLDER_UNASKED] = {"older-unasked", "overlapping-faults"},
    [CONFIRM_IGNORED] = {"confirm-ignored", "source-lost-in-a-refill"},
    [CONFIRM_OUTLIVES] = {"confirm-outlives-a-missed-view", "source-lost-after-a-missed-view"},
    [FORGET_IGNORED] = {"forget-ignored", "forget-the-last-copy"},
    [VOTERS_SHRINK] = {"voters-shrink", "stop-orders-of-three"},
    [LAST_STOPS_APART] = {"last-stops-apart", "stop-orders-of-three"},
    [VOTES_WHILE_ALL_GO] = {"votes-while-all-go", "stop-together"},
    [EXPECTED_IS_HEARD] = {"expected-is-heard", "stop-during-a-vote"},
    [OLDER_DROPPED] = {"older-dropped", "stop-orders-of-three"},
    [MARKED_UNCOUNTED] = {"marked-uncounted", "power-cut-with-a-longer-marked-copy"},
    [LACK_UNNOTICED] = {"lack-unnoticed", "power-cut-beside-a-large-slot"},
    [OLDER_UNSWEPT] = {"older-unswept", "older-copies-and-groups"},
    [STRAYS_UNSOUGHT] = {"strays-unsought", "damage-and-groups"},
    [STRAYS_UNGATHERED] = {"strays-ungathered", "damage-and-groups"},
    [LOSS_UNASKED] = {"loss-unasked", "accept-loss"},
    [FAREWELL_IGNORED] = {"farewell-ignored", "watcher-in-time"},
    [FAREWELL_EARLY] = {"farewell-early", "watcher-of-a-slow-end"},
    [FAREWELL_ANY_RUN] = {"farewell-any-run", "watcher-after-a-restart"},
    [FAREWELL_STALE] = {"farewell-stale", "watcher-beside-an-old-copy"},
    [DEATHS_APART] = {"deaths-apart", "watchers-of-two-nodes"},
    [STATE_AWAITED] = {"state-awaited", NULL},
    [NO_WITNESSES] = {"no-witnesses", "bad-nodes"},
    [LAST_COPY_ACCUSED] = {"last-copy-accused", "disks-that-hang"},
    [NO_RESERVE] = {"no-reserve", "disks-filled-by-others"},
    [ROOM_UNKEPT] = {"room-unkept", "disks-filled-by-keys"},
    [LOAD_UNTOLD] = {"load-untold", "export-by-the-load"},
    [QUEUE_UNBOUNDED] = {"queue-unbounded", "memory-beside-a-hanging-disk"},
    [BYTES_UNCOUNTED] = {"bytes-uncounted", "multiplying-requests"},
    [BACKLOG_UNBOUNDED] = {"backlog-unbounded", "memory-beside-a-slow-replica"},
    [UNLISTED_STAY] = {"unlisted-stay", "return-beside-changes"},
    [EXPIRY_UNHASHED] = {"expiry-unhashed", "return-beside-changes"},
    [SILENCE_IS_EQUAL] = {"silence-is-equal", "return-beside-changes"},
    [OLD_ANSWER_COUNTS] = {"old-answer-counts", "return-beside-changes"},
    [CHANGE_SPARES_OLD] = {"change-spares-old", "return-beside-changes"},
    [DATABASE_IGNORED] = {"database-ignored", "return-beside-changes"},
    [OLD_KEYS_UNLOGGED] = {"old-keys-unlogged", "return-before-an-outage"},
    [WIN_UNSENT] = {"win-unsent", "items-during-a-crash"},
    [TOKEN_UNSENT] = {"token-unsent", "items-during-a-crash"},
    [WIN_UNACKED] = {"win-unacked", "items-during-a-crash"},
    [EVICTS_FIRST] = {"evicts-first", "compression-at-a-lower-limit"},
    [LOAD_STAYS_PLAIN] = {"load-stays-plain", "compression-through-kills"},
    [REFILL_STAYS_PLAIN] = {"refill-stays-plain", "compression-through-kills"},
    [SLOT_UNCOVERED] = {"slot-uncovered", "searches-during-hand-overs"},
    [SLOT_DOUBLED] = {"slot-doubled", "searches-during-hand-overs"},
    [NO_CATCH_UP] = {"no-catch-up", "searches-of-a-new-index"},
    [STALE_HIT] = {"stale-hit", "searches-beside-writes"},
    [COMMIT_UNAWAITED] = {"commit-unawaited", "searches-after-a-lost-commit"},
    [SEARCH_UNACKED] = {"search-unacked", "searches-during-a-crash"},
    [ALL_ADMITTED] = {"all-admitted", "surge-of-writes"},
    [PREEMPTION_COUNTS] = {"preemption-counts", "busy-with-preempted-scripts"},
    [READ_UNCANCELLED] = {"read-uncancelled", "reads-of-gone-clients"},
    [WRITE_ENDED] = {"write-ended", "reads-of-gone-clients"},
    [NEED_UNHEARD] = {"need-unheard", "workers-for-a-peer"},
    [MOVE_AMID_PARTS] = {"move-amid-parts", "moves-between-workers"},
    [STAGE_OVERTAKES] = {"stage-overtakes", "writes-of-many-workers"},
    [COPY_UNFILLED] = {"copy-unfilled", "copies-before-two-losses"},
    [PEER_UNAWAITED] = {"peer-unawaited", "wait-with-acks-primary"},
    [FAILOVER_FORGOTTEN] = {"failover-forgotten", "wait-with-acks-primary"},
    [OLD_VIEW_COUNTS] = {"old-view-counts", "wait-with-acks-in-sync"},
    [WRITE_PASSES_READ] = {"write-passes-read", "zone-reads"},
    [READ_PASSES_WRITE] = {"read-passes-write", "zone-reads"},
    [STATE_UNSYNCED] = {"state-unsynced", "settings-before-a-power-cut"},
    [FOLDER_UNSYNCED] = {"folder-unsynced", "settings-before-a-power-cut"},
    [KEPT_EVICTED] = {"kept-evicted", "tenants-at-a-lower-limit"},
    [ACTING_COUNTED] = {"acting-counted", "tenant-size-through-restarts"},
    [DOUBLES_COUNTED] = {"doubles-counted", "tenant-size-through-group-changes"},
    [UNDONE_CHARGED] = {"undone-charged", "tenant-size-beside-undone-writes"},
    [COMMIT_UNCHARGED] = {"commit-uncharged", "tenant-size-beside-commits"},
    [SCRIPT_UNCHECKED] = {"script-unchecked", "tenants-beside-a-flood"},
    [REPORTS_UNHEARD] = {"reports-unheard", "tenants-beside-a-flood"},
    [STUBS_EVICTED] = {"stubs-evicted", "flash-beside-a-flood"},
    [SPARES_COMPLETE] = {"spares-complete", "flash-kept-without-a-copy"},
    [LIST_LOADED_TWICE] = {"list-loaded-twice", "flash-kept-and-then-a-crash"},
    [REFILL_UNPACED] = {"refill-unpaced", "flash-refilled-at-its-rate"},
    [CHECKSUM_IGNORED] = {"checksum-ignored", "flash-with-a-bad-record"},
    [LIVE_PAGE_REUSED] = {"live-page-reused", "flash-through-a-failover"},
    [NEVER_BORROWS] = {"never-borrows", "one-slot-fills-its-node"},
    [SLOTS_ALIKE] = {"slots-alike", "keys-in-use-beside-a-large-slot"},
    [OWN_SLOT_SEARCHED] = {"own-slot-searched", "victims-in-one-slot"},
    [OVERHEAD_UNBOUNDED] = {"overhead-unbounded", "waiting-requests-evict-nothing"},
    [FLOOR_IGNORED] = {"floor-ignored", "outages-with-older-files"},
    [LAST_WRITE_PASSES] = {"last-write-passes", "pipelines-on-slow-links"},
    [REMOVAL_PASSES] = {"removal-passes", "pipelines-on-slow-links"},
    [SMALL_WRITE_SPLIT] = {"small-write-split", "moments-on-slow-links"},
    [WRITE_UNSTAMPED] = {"write-unstamped", "moments-beside-sets"},
    [STAMP_BEFORE_ACKS] = {"stamp-before-acks", "read-behind-an-mget"},
    [REPETITION_PASSED] = {"repetition-passed", "moments-on-slow-links"},
    [NO_SCRIPT_PASSED] = {"no-script-passed", "named-scripts"},
    [GIVEN_UP_IS_MADE] = {"given-up-is-made", "given-up-writes"},
    [DELETION_WITHDRAWN] = {"deletion-withdrawn", "given-up-writes"},
    [FAULTS] = {NULL, NULL}};

static const struct planted_fault *planted;

void plant(const struct planted_fault *fault)
{
    planted = fault;
}

bool is_planted(unsigned fault)
{
    return planted == &planted_faults[fault];
}

/* True if a node request executes, and has found the slot locked. */
static bool meets_lock(const struct worker *worker, const struct execution *execution,
                       enum executed executed)
{
    const uintptr_t request = (uintptr_t)execution->answer - offsetof(struct request, answer);
    return executed != EXECUTED && execution->session == &worker->peer_session &&
           ((const struct request *)request)->slot == FRAME_NO_SLOT;
}

enum executed __real_execute_in_slot(struct worker *worker, const struct execution *execution);
REPLACE(enum executed, execute_in_slot, struct worker *worker, const struct execution *execution)
{
    const bool ignores_lease = is_planted(LEASE_IGNORED) && !worker->has_lease &&
                               worker->node->slots[execution->slot].copy.readable;
    if (ignores_lease) {
        worker->has_lease = worker->may_execute = true;
    }
    const enum executed executed = __real_execute_in_slot(worker, execution);
    if (ignores_lease) {
        worker->has_lease = worker->may_execute = execution->answer->guarded = false;
    }
    return is_planted(LOOK_SKIPS_LOCKED) && execution->command->handler == torc_look_command &&
                   meets_lock(worker, execution, executed)
               ? EXECUTED
               : executed;
}

enum executed __real_execute_blocking(struct worker *worker, const struct execution *execution,
                                      struct value_waiter *waiter);
REPLACE(enum executed, execute_blocking, struct worker *worker, const struct execution *execution,
        struct value_waiter *waiter)
{
    const enum executed executed = __real_execute_blocking(worker, execution, waiter);
    return is_planted(WAIT_SKIPS_LOCKED) && meets_lock(worker, execution, executed) ? EXECUTE_BLOCKS
                                                                                    : executed;
}

void __real_slot_query_take_child(struct slot_query *query, struct request *child);
REPLACE(void, slot_query_take_child, struct slot_query *query, struct request *child)
{
    if (!is_planted(OUTDATED_IS_EMPTY) || child->blocked == NULL || !child->blocked->outdated) {
        __real_slot_query_take_child(query, child);
    }
}

bool __real_blocking_has_moved_slot(const struct request *request);
REPLACE(bool, blocking_has_moved_slot, const struct request *request)
{
    return !is_planted(STAY_AT_NODE) && __real_blocking_has_moved_slot(request);
}

void __real_request_take_response(struct request *request, int result, const struct frame *frame);
REPLACE(void, request_take_response, struct request *request, int result, const struct frame *frame)
{
    if (is_planted(PART_RENAMED) && request->request_id.id != 0) {
        request->request_id.id += 1000;
    }
    __real_request_take_response(request, result, frame);
}

void __real_link_cancel(struct link *link, const struct link_request *request);
REPLACE(void, link_cancel, struct link *link, const struct link_request *request)
{
    if (!is_planted(LEAVE_UNCANCELLED) || request_of_link_request(request)->wait == WAIT_PEER) {
        __real_link_cancel(link, request);
    }
}

bool __real_blocking_is_kept_for_others(const struct call *call, struct bytes key, uint16_t ticket);
REPLACE(bool, blocking_is_kept_for_others, const struct call *call, struct bytes key,
        uint16_t ticket)
{
    return !is_planted(TAKE_KEPT) && __real_blocking_is_kept_for_others(call, key, ticket);
}

void __real_blocking_pass_on(const struct call *call, struct bytes key, uint16_t ticket);
REPLACE(void, blocking_pass_on, const struct call *call, struct bytes key, uint16_t ticket)
{
    if (!is_planted(KEEP_SPARE)) {
        __real_blocking_pass_on(call, key, ticket);
    }
}

void __real_claim_timer_start(struct blocking_state *blocked);
REPLACE(void, claim_timer_start, struct blocking_state *blocked)
{
    if (!is_planted(CLAIM_UNTIMED)) {
        __real_claim_timer_start(blocked);
    }
}

void __real_slot_query_start(struct slot_query *query, const struct bytes *argv, size_t argc);
REPLACE(void, slot_query_start, struct slot_query *query, const struct bytes *argv, size_t argc)
{
    if (is_planted(NO_LAST_LOOK) && bytes_equal(argv[0], BYTES_LITERAL("torc.look")) &&
        memchr(argv[1].data, '*', argv[1].size) != NULL) {
        join_wait(&query->parent->join); /* as if it had found nothing */
        return;
    }
    __real_slot_query_start(query, argv, argc);
}

uint64_t __real_refills_data_bytes(const struct node *node);
REPLACE(uint64_t, refills_data_bytes, const struct node *node)
{
    return is_planted(SENDING_UNSEEN) ? 0 : __real_refills_data_bytes(node);
}

enum reply_use __real_engine_reply_use(const struct engine *engine);
REPLACE(enum reply_use, engine_reply_use, const struct engine *engine)
{
    const enum reply_use use = __real_engine_reply_use(engine);
    return is_planted(ERROR_DROPPED) && use == REPLY_CHECKED ? REPLY_IGNORED : use;
}

enum round_result __real_script_calls_take(struct script_calls *calls, struct bytes replies);
REPLACE(enum round_result, script_calls_take, struct script_calls *calls, struct bytes replies)
{
    const bool has_gone_on = calls->awaited == NULL;
    const enum round_result result = __real_script_calls_take(calls, replies);
    if (!has_gone_on || calls->has_failed) {
        return result;
    }
    if (is_planted(LOOP_TRUSTED) && result == ROUND_MISLED) {
        buf_reset(&calls->asked, 0); /* nothing is left to compare */
        return __real_script_calls_take(calls, replies);
    }
    return is_planted(GUESS_TRUSTED) && result == ROUND_REPEAT ? ROUND_AS_ASSUMED : result;
}

void __real_script_calls_end(struct script_calls *calls);
REPLACE(void, script_calls_end, struct script_calls *calls)
{
    const bool was_misled = calls->misled;
    __real_script_calls_end(calls);
    calls->misled = is_planted(MISLED_COMMITS) ? was_misled : calls->misled;
}

bool __real_copy_was_overtaken(const struct copy *copy, const struct transaction_name *name);
REPLACE(bool, copy_was_overtaken, const struct copy *copy, const struct transaction_name *name)
{
    return !is_planted(READ_FORGOTTEN) && __real_copy_was_overtaken(copy, name);
}

enum hold_result __real_copy_hold(struct copy *copy, const struct copy_host *host,
                                  struct lock_request *request, struct lock_grant *out);
REPLACE(enum hold_result, copy_hold, struct copy *copy, const struct copy_host *host,
        struct lock_request *request, struct lock_grant *out)
{
    request->gives_way = request->gives_way && !is_planted(NO_TURNS);
    request->has_voted = request->has_voted && !is_planted(WAIT_AFTER_VOTE);
    const enum hold_result result = __real_copy_hold(copy, host, request, out);
    out->wounds_at_home = out->wounds_at_home && !is_planted(DECIDE_UNHELD);
    return result;
}

bool __real_copy_may_read(struct copy *copy, struct bytes key);
REPLACE(bool, copy_may_read, struct copy *copy, struct bytes key)
{
    return (is_planted(PREPARED_IGNORED) && copy->readable) ||
           (is_planted(READ_PREPARED) && copy_leads(copy) && copy->hold == NULL) ||
           (is_planted(READ_HELD) && copy->hold != NULL) || __real_copy_may_read(copy, key);
}

static bool is_in_shared_steps; /* a node executes several steps, and then lets their slots vote */

int __real_step_table_decode(struct bytes encoded, size_t argc, struct step_table *out);
REPLACE(int, step_table_decode, struct bytes encoded, size_t argc, struct step_table *out)
{
    const int result = __real_step_table_decode(encoded, argc, out);
    is_in_shared_steps = out->votes == VOTES_NOW && out->count > 1;
    return result;
}

enum transaction_vote __real_copy_prepare(struct copy *copy, const struct copy_host *host,
                                          const struct transaction_name *name, uint64_t hold,
                                          bool stays);
REPLACE(enum transaction_vote, copy_prepare, struct copy *copy, const struct copy_host *host,
        const struct transaction_name *name, uint64_t hold, bool stays)
{
    const enum transaction_vote vote = __real_copy_prepare(
        copy, host, name, hold,
        stays && !is_planted(VOTE_FREES) && !(is_planted(STEPS_FREE) && is_in_shared_steps));
    if (is_planted(OPEN_EARLY) && vote == VOTE_PREPARED) {
        copy->stage = COPY_SERVING;
    }
    return is_planted(VOTE_UNHELD) && vote == VOTE_NO ? VOTE_READ : vote;
}

void __real_torc_transaction_run_command(struct call *call);
REPLACE(void, torc_transaction_run_command, struct call *call)
{
    __real_torc_transaction_run_command(call);
    if (is_planted(SHARE_UNCOMMITTED)) {
        ack_set_deinit(&call->answer->acks);
    }
}

void __real_torc_transaction_run_last_command(struct call *call);
REPLACE(void, torc_transaction_run_last_command, struct call *call)
{
    __real_torc_transaction_run_last_command(call);
    if (is_planted(SHARE_UNCOMMITTED)) {
        ack_set_deinit(&call->answer->acks);
    }
}

void __real_torc_transaction_steps_command(struct call *call);
REPLACE(void, torc_transaction_steps_command, struct call *call)
{
    __real_torc_transaction_steps_command(call);
    is_in_shared_steps = false;
    if (is_planted(SHARE_UNCOMMITTED)) {
        ack_set_deinit(&call->answer->acks);
    }
}

int __real_copy_install(struct copy *copy, const struct copy_host *host,
                        const struct copy_view *installed);
REPLACE(int, copy_install, struct copy *copy, const struct copy_host *host,
        const struct copy_view *installed)
{
    struct copy_host broken = *host;
    broken.break_forget_former = is_planted(FORMER_FORGOTTEN);
    const bool outlives = is_planted(CONFIRM_OUTLIVES) && copy->is_current &&
                          !view_slot_is_served(installed->view, copy->index);
    const int result = __real_copy_install(copy, &broken, installed);
    copy->is_current = (copy->is_current || outlives) && !is_planted(CONFIRM_IGNORED);
    if (is_planted(SPARES_COMPLETE) && copy->role == COPY_FOLLOWER && !copy->may_serve &&
        keyspace_count(slot_keys(&host_self()->node->slots[copy->index])) > 0) {
        copy->complete = copy->is_current = true;
    }
    return result;
}

void __real_cuts_hear(struct cuts *cuts, uint64_t count);
REPLACE(void, cuts_hear, struct cuts *cuts, uint64_t count)
{
    if (!is_planted(COUNT_UNHEARD) && !is_planted(FRAME_UNCOUNTED)) {
        __real_cuts_hear(cuts, count);
    }
}

void __real_snapshot_save_key(struct keyspace *keys, struct bytes key, uint64_t hash);
REPLACE(void, snapshot_save_key, struct keyspace *keys, struct bytes key, uint64_t hash)
{
    if (!is_planted(CHANGE_UNSAVED)) {
        __real_snapshot_save_key(keys, key, hash);
    }
}

bool __real_cuts_lie_between(const struct cuts *cuts, uint64_t earlier);
REPLACE(bool, cuts_lie_between, const struct cuts *cuts, uint64_t earlier)
{
    return !is_planted(COMMIT_ACROSS_CUT) && __real_cuts_lie_between(cuts, earlier);
}

bool __real_copy_settle(struct copy *copy, const struct copy_host *host,
                        const struct transaction_name *name, bool counts);
REPLACE(bool, copy_settle, struct copy *copy, const struct copy_host *host,
        const struct transaction_name *name, bool counts)
{
    if (is_planted(SETTLE_AFTER_CUT) && transactions_has_prepared(copy->transactions)) {
        struct node *node = ((const struct copy_adapter *)host->context)->node;
        snapshot_before_transaction(node, &node->slots[copy->index]);
    }
    return __real_copy_settle(copy, host, name, counts);
}

void __real_mover_tick(struct worker *worker, uint64_t now_ms);
REPLACE(void, mover_tick, struct worker *worker, uint64_t now_ms)
{
    const struct key_groups *groups = worker->groups.now;
    if ((is_planted(SWITCH_EARLY) && groups->step == GROUPS_COPY) ||
        (is_planted(OLD_KEYS_STAY) && groups->step == GROUPS_CLEAN)) {
        node_end_group_step(worker->node, groups, GROUPS_NO_FAILURE);
    } else {
        __real_mover_tick(worker, now_ms);
    }
}

int __real_persistence_save(struct persistence_driver *driver, uint64_t *count);
REPLACE(int, persistence_save, struct persistence_driver *driver, uint64_t *count)
{
    return is_planted(COPIES_UNSAVED) ? 0 : __real_persistence_save(driver, count);
}

const struct key_groups *__real_key_groups_end_unsaved(const struct key_groups *groups);
REPLACE(const struct key_groups *, key_groups_end_unsaved, const struct key_groups *groups)
{
    return is_planted(UNSAVED_UNMARKED) ? key_groups_next(groups, GROUPS_NO_FAILURE)
                                        : __real_key_groups_end_unsaved(groups);
}

bool __real_key_check_command(const struct key_groups *groups, const struct execution *execution);
REPLACE(bool, key_check_command, const struct key_groups *groups, const struct execution *execution)
{
    return is_planted(KEYS_UNCHECKED) || __real_key_check_command(groups, execution);
}

bool __real_outcome_refuse_if_lost(const struct node *node, const struct execution *execution);
REPLACE(bool, outcome_refuse_if_lost, const struct node *node, const struct execution *execution)
{
    return !is_planted(OUTAGE_IGNORED) && __real_outcome_refuse_if_lost(node, execution);
}

bool __real_replica_recall_for(struct worker *thread, struct slot *slot,
                               const struct execution *execution);
REPLACE(bool, replica_recall_for, struct worker *thread, struct slot *slot,
        const struct execution *execution)
{
    return is_planted(WRITE_UNRECALLED) || __real_replica_recall_for(thread, slot, execution);
}

bool __real_replica_recall_reads(struct worker *thread, struct slot *slot);
REPLACE(bool, replica_recall_reads, struct worker *thread, struct slot *slot)
{
    return is_planted(HOLD_UNRECALLED) || __real_replica_recall_reads(thread, slot);
}

void __real_slot_collect_key_acks(const struct worker *worker, const struct slot *slot,
                                  uint64_t hash, struct ack_set *acks);
REPLACE(void, slot_collect_key_acks, const struct worker *worker, const struct slot *slot,
        uint64_t hash, struct ack_set *acks)
{
    const bool is_expiry = is_planted(EXPIRY_UNACKED) && keyspace_count(slot_keys(slot)) == 0;
    if (!is_expiry && !is_planted(SHARE_UNCONFIRMED)) {
        __real_slot_collect_key_acks(worker, slot, hash, acks);
    }
}

/* ---- votes and decisions ---- */

enum ballot_result __real_ballot_result(const struct ballot *ballot);
REPLACE(enum ballot_result, ballot_result, const struct ballot *ballot)
{
    const enum ballot_result result = __real_ballot_result(ballot);
    return is_planted(DECIDE_EARLY) && result == BALLOT_OPEN ? BALLOT_YES : result;
}

bool __real_copy_fix_hold(struct copy *copy, const struct transaction_name *name, uint64_t hold);
REPLACE(bool, copy_fix_hold, struct copy *copy, const struct transaction_name *name, uint64_t hold)
{
    return __real_copy_fix_hold(copy, name, hold) || is_planted(DECIDE_UNHELD);
}

bool __real_copy_decide(struct copy *copy, const struct copy_host *host,
                        const struct transaction_name *name, uint64_t hold, struct bytes prepared,
                        const struct request_id *request_id, struct bytes reply);
REPLACE(bool, copy_decide, struct copy *copy, const struct copy_host *host,
        const struct transaction_name *name, uint64_t hold, struct bytes prepared,
        const struct request_id *request_id, struct bytes reply)
{
    if (is_planted(DECIDE_UNHELD) && !copy_is_held(copy, name, hold)) {
        struct lock_request request = {.name = *name, .mode = LOCK_EXCLUSIVE};
        struct lock_grant grant;
        hold = __real_copy_hold(copy, host, &request, &grant) == HOLD_GRANTED ? grant.number : hold;
    }
    return __real_copy_decide(copy, host, name, hold, prepared, request_id, reply);
}

void __real_torc_transaction_prepare_early_command(struct call *call);
REPLACE(void, torc_transaction_prepare_early_command, struct call *call)
{
    (is_planted(EARLY_VOTE_FREES) ? torc_transaction_prepare_command
                                  : __real_torc_transaction_prepare_early_command)(call);
}

void __real_step_table_encode(struct buf *out, const struct step_table *table);
REPLACE(void, step_table_encode, struct buf *out, const struct step_table *table)
{
    struct step_table broken = *table;
    if (is_planted(EARLY_VOTE_FREES) && table->votes == VOTES_EARLY) {
        broken.votes = VOTES_NOW;
    }
    __real_step_table_encode(out, &broken);
}

void __real_copy_drop_shares(struct copy *copy);
REPLACE(void, copy_drop_shares, struct copy *copy)
{
    if (!is_planted(KEEP_SHARES)) {
        __real_copy_drop_shares(copy);
    }
}

void __real_copy_drop_locks(struct copy *copy, const struct copy_host *host);
REPLACE(void, copy_drop_locks, struct copy *copy, const struct copy_host *host)
{
    if (is_planted(KEEP_EXECUTED) && copy->hold != NULL) {
        host->data_journal_end(host->context, copy->index, false);
        copy_free_hold(copy);
    }
    __real_copy_drop_locks(copy, host);
}

bool __real_copy_read_step(const struct copy *copy, struct bytes *payload, struct copy_step *step);
REPLACE(bool, copy_read_step, const struct copy *copy, struct bytes *payload,
        struct copy_step *step)
{
    const bool is_valid = __real_copy_read_step(copy, payload, step);
    if (is_planted(APPLY_EARLY) && step->kind == OP_STEP_PREPARE) {
        *payload = step->prepared.effects;
    } else if (is_planted(APPLY_EARLY) && step->kind == OP_STEP_APPLY) {
        payload->size = 0;
    }
    return is_valid;
}

static void expire_key(void *worker, struct keyspace *keys, struct object *object)
{
    struct slot *slot = &((struct worker *)worker)->node->slots[slot_of_key(object_key(object))];
    maintenance_delete(worker, slot, keys, object, EVENT_EXPIRED);
}

bool __real_maintenance_sweep(struct worker *worker, uint64_t deadline_us);
REPLACE(bool, maintenance_sweep, struct worker *worker, uint64_t deadline_us)
{
    for (unsigned i = 0; is_planted(EXPIRY_IN_HOLD) && i < SLOT_COUNT; i++) {
        struct slot *slot = &worker->node->slots[i];
        if (slot->copy.stage == COPY_HELD && slot_try_lock(slot)) {
            if (slot->copy.stage == COPY_HELD) {
                keyspace_expired(slot_keys(slot), worker->now_wall_ms, 8, expire_key, worker);
            }
            slot_unlock(slot);
        }
    }
    return __real_maintenance_sweep(worker, deadline_us);
}

void __real_settling_commit(struct worker *worker, const struct transaction_head *head,
                            struct bytes slots, const struct answer *decision);
REPLACE(void, settling_commit, struct worker *worker, const struct transaction_head *head,
        struct bytes slots, const struct answer *decision)
{
    struct answer unawaited = *decision;
    unawaited.acks = (struct ack_set){0};
    __real_settling_commit(worker, head, slots, is_planted(TOLD_EARLY) ? &unawaited : decision);
}

struct bytes __real_rpc_reply(const struct request *child);
REPLACE(struct bytes, rpc_reply, const struct request *child)
{
    return is_planted(FORGET_UNHEARD) && child->command != NULL &&
                   child->command->handler == torc_transaction_settle_command
               ? BYTES_LITERAL(":1\r\n")
               : __real_rpc_reply(child);
}

enum transaction_state __real_copy_find_transaction(const struct copy *copy,
                                                    const struct transaction_name *name);
REPLACE(enum transaction_state, copy_find_transaction, const struct copy *copy,
        const struct transaction_name *name)
{
    struct decided decided;
    if (is_planted(ANYBODY_ANSWERS) && !copy_leads(copy)) {
        return transactions_decided(copy->transactions, name, &decided) ? TRANSACTION_DECIDED
                                                                        : TRANSACTION_UNKNOWN;
    }
    return __real_copy_find_transaction(copy, name);
}

/* ---- the direct port, the Sentinel port and TORC.ONCE ---- */

bool __real_redirect_moved(struct worker *worker, uint16_t slot, bool tls,
                           struct reply_writer *writer);
REPLACE(bool, redirect_moved, struct worker *worker, uint16_t slot, bool tls,
        struct reply_writer *writer)
{
    if (is_planted(MOVED_EARLY)) {
        worker->node->slots[slot].left_epoch = 0;
    }
    if (is_planted(MOVED_WHILE_ACTING) && worker->node->slots[slot].copy.acting) {
        worker->node->slot_roles.primary[slot / 64] &= ~(UINT64_C(1) << slot % 64);
    }
    return __real_redirect_moved(worker, slot, tls, writer);
}

void __real_sentinel_events_follow_view(struct worker *worker);
REPLACE(void, sentinel_events_follow_view, struct worker *worker)
{
    if (!is_planted(SWITCH_UNTOLD)) {
        __real_sentinel_events_follow_view(worker);
    }
}

void __real_sentinel_tick(struct worker *worker, uint64_t now_ms);
REPLACE(void, sentinel_tick, struct worker *worker, uint64_t now_ms)
{
    if (!is_planted(CLIENTS_KEPT)) {
        __real_sentinel_tick(worker, now_ms);
    }
}

bool __real_outcome_answer_again(const struct node *node, const struct slot *slot,
                                 const struct execution *execution, struct reply_writer *writer);
REPLACE(bool, outcome_answer_again, const struct node *node, const struct slot *slot,
        const struct execution *execution, struct reply_writer *writer)
{
    /* A coordinator passes no command. */
    const bool is_script =
        execution->command != NULL && (execution->command->flags & COMMAND_SCRIPT) != 0;
    if (is_planted(SCRIPT_AGAIN) && is_script &&
        (execution->request_id->origin & REQUEST_ID_OF_CLIENT) != 0) {
        return false;
    }
    return !is_planted(MADE_AGAIN) && __real_outcome_answer_again(node, slot, execution, writer);
}

/* With the fault, each write counts as if it had settled the earlier ones of its sender. */
int __real_outcomes_note(struct outcomes **outcomes, struct outcome_pool *pool,
                         const struct request_id *request_id, struct bytes reply);
REPLACE(int, outcomes_note, struct outcomes **outcomes, struct outcome_pool *pool,
        const struct request_id *request_id, struct bytes reply)
{
    const int result = __real_outcomes_note(outcomes, pool, request_id, reply);
    if (is_planted(UNSETTLED_DROPPED) && (request_id->origin & REQUEST_ID_OF_CLIENT) != 0) {
        const uint16_t sender = senders_retain(&pool->senders, request_id->origin);
        if (sender != SENDER_NONE) {
            senders_hear(&pool->senders, sender, request_id->id);
            senders_release(&pool->senders, sender);
        }
    }
    return result;
}

int __real_sender_set_add(struct sender_set **set, uint16_t number, bool is_aged);
REPLACE(int, sender_set_add, struct sender_set **set, uint16_t number, bool is_aged)
{
    return is_planted(SENDER_DROPPED) ? TORC_OK : __real_sender_set_add(set, number, is_aged);
}

struct outcome_filter {
    outcomes_visitor *visit;
    void *context;
};

static void visit_unless_settled(void *context, const struct request_id *request_id,
                                 struct bytes reply)
{
    const struct outcome_filter *filter = context;
    if (!is_planted(SETTLED_UNSENT) || request_id->id >= request_id->settled) {
        filter->visit(filter->context, request_id, reply);
    }
}

void __real_outcomes_each(const struct outcomes *outcomes, outcomes_visitor *visit, void *context);
REPLACE(void, outcomes_each, const struct outcomes *outcomes, outcomes_visitor *visit,
        void *context)
{
    struct outcome_filter filter = {visit, context};
    __real_outcomes_each(outcomes, visit_unless_settled, &filter);
}

unsigned __real_key_groups_former_slot(const struct key_groups *groups, struct bytes key,
                                       unsigned from);
REPLACE(unsigned, key_groups_former_slot, const struct key_groups *groups, struct bytes key,
        unsigned from)
{
    return is_planted(FORMER_UNASKED) ? SLOT_COUNT
                                      : __real_key_groups_former_slot(groups, key, from);
}

bool __real_key_check_may_miss_retry(const struct key_groups *groups,
                                     const struct execution *execution);
REPLACE(bool, key_check_may_miss_retry, const struct key_groups *groups,
        const struct execution *execution)
{
    return !is_planted(MOVES_UNCOUNTED) && __real_key_check_may_miss_retry(groups, execution);
}

/* ---- items ---- */

size_t __real_item_read_trailer(struct bytes bytes, struct item *out);
REPLACE(size_t, item_read_trailer, struct bytes bytes, struct item *out)
{
    const size_t size = __real_item_read_trailer(bytes, out);
    out->has_winner = out->has_winner && !is_planted(WIN_UNSENT);
    out->token += is_planted(TOKEN_UNSENT);
    return size;
}

/* ---- lost copies ---- */

void __real_slot_collect_all_acks(const struct slot *slot, struct ack_set *acks);
REPLACE(void, slot_collect_all_acks, const struct slot *slot, struct ack_set *acks)
{
    if (!is_planted(REPLY_FIRST) && !is_planted(WIN_UNACKED)) {
        __real_slot_collect_all_acks(slot, acks);
    }
}

int __real_view_seal(struct view *view);
REPLACE(int, view_seal, struct view *view)
{
    view->keeps_older = view->keeps_older || is_planted(OLDER_UNASKED);
    return __real_view_seal(view);
}

void __real_quorum_driver_propose(struct quorum_driver *driver, bool prefer,
                                  const struct node_id *forget);
REPLACE(void, quorum_driver_propose, struct quorum_driver *driver, bool prefer,
        const struct node_id *forget)
{
    __real_quorum_driver_propose(driver, prefer, is_planted(FORGET_IGNORED) ? NULL : forget);
}

/* ---- bad nodes ---- */

int __real_quorum_set_report(struct quorum *quorum, const struct quorum_report *report);
REPLACE(int, quorum_set_report, struct quorum *quorum, const struct quorum_report *report)
{
    struct quorum_report told = *report;
    told.certain_count = is_planted(NO_WITNESSES) ? told.slow_count : told.certain_count;
    return __real_quorum_set_report(quorum, &told);
}

/* ---- the watcher ---- */

void __real_host_end_control_thread(struct host *host);
REPLACE(void, host_end_control_thread, struct host *host)
{
    __real_host_end_control_thread(host);
    if (is_planted(FAREWELL_EARLY)) {
        host_wake_watcher(host);
    }
}

bool __real_supports_note_death(struct supports *supports, const struct node_id *id,
                                uint64_t incarnation, uint64_t now_ms);
REPLACE(bool, supports_note_death, struct supports *supports, const struct node_id *id,
        uint64_t incarnation, uint64_t now_ms)
{
    const struct support *support = supports_find(supports, id);
    if (is_planted(FAREWELL_ANY_RUN) && support != NULL) {
        incarnation = support->incarnation;
    }
    if (is_planted(FAREWELL_STALE)) {
        supports_end(supports, id, incarnation, 1); /* as if the watcher knew only the first view */
    }
    return !is_planted(FAREWELL_IGNORED) &&
           __real_supports_note_death(supports, id, incarnation, now_ms);
}

struct view *__real_membership_next(const struct membership_input *input);

/* Decides as if the view were at the floor, and leaves its level as it is. */
static struct view *next_at_the_old_level(const struct membership_input *input)
{
    struct view *view = (struct view *)(uintptr_t)input->view;
    const uint16_t level = view->level;
    view->level = FEATURE_LEVEL_OLDEST;
    struct view *next = __real_membership_next(input);
    view->level = level;
    if (next != NULL) {
        next->level = level;
    }
    return next;
}

REPLACE(struct view *, membership_next, const struct membership_input *input)
{
    struct member_state *states = (struct member_state *)(uintptr_t)input->states;
    for (size_t i = 0; i < input->view->node_count && is_planted(DEATHS_APART); i++) {
        states[i].died_ms = 0;
    }
    static uint8_t all_slots[SLOT_COUNT / 8];
    for (size_t i = 0; i < input->view->node_count && is_planted(COPY_UNFILLED) &&
                       input->view->copies_target != 0;
         i++) {
        states[i].ready = memset(all_slots, 0xff, sizeof(all_slots));
        states[i].report.complete_epoch = input->view->epoch;
    }
    if (is_planted(FLOOR_IGNORED) && level_is_below_floor(input->view->level)) {
        return next_at_the_old_level(input);
    }
    return __real_membership_next(input);
}

void __real_surplus_list_count(const struct store *store, const struct store *beside);
REPLACE(void, surplus_list_count, const struct store *store, const struct store *beside)
{
    if (!is_planted(SLOTS_ALIKE)) {
        __real_surplus_list_count(store, beside);
    }
}

static uint16_t written_slot; /* of the last write */

bool __real_replica_room_admit(struct worker *worker, uint16_t slot, uint64_t size);
REPLACE(bool, replica_room_admit, struct worker *worker, uint16_t slot, uint64_t size)
{
    written_slot = slot;
    return __real_replica_room_admit(worker, slot, size);
}

struct eviction __real_evict_some(struct worker *worker, struct evictor *evictor,
                                  const struct evict_scope *scope, uint64_t wanted);
REPLACE(struct eviction, evict_some, struct worker *worker, struct evictor *evictor,
        const struct evict_scope *scope, uint64_t wanted)
{
    struct evict_scope searched = *scope;
    if (is_planted(OWN_SLOT_SEARCHED) && evictor == &worker->write_evictor) {
        searched.slot_plus_one = (uint16_t)(written_slot + 1);
    }
    return __real_evict_some(worker, evictor, &searched, wanted);
}
