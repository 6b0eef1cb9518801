/* INFO: "name:value" lines in sections. Where monitoring and client libraries look for Redis's
 * names, these are used. Torc's own figures are in the section "torc". */
#include "base/buf.h"
#include "base/error.h"
#include "node/access/access.h"
#include "node/access/login.h"
#include "node/access/permit.h"
#include "node/admin/info_commands.h"
#include "node/commands/call.h"
#include "node/commands/describe/modules.h"
#include "node/commands/handlers.h"
#include "node/compression/compression.h"
#include "node/config/version.h"
#include "node/control/commands/cluster_commands.h"
#include "node/control/commands/cluster_text.h"
#include "node/control/control.h"
#include "node/control/health/troubles.h"
#include "node/control/slots/view_install.h"
#include "node/core/helpers.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/core/scripts/script_state.h"
#include "node/core/sessions/session.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/hotkeys/key_stats.h"
#include "node/memcached_port/memcached_stats.h"
#include "node/memory/deferred_free.h"
#include "node/memory/memory.h"
#include "node/memory/memory_report.h"
#include "node/os/clock.h"
#include "node/pubsub/pubsub.h"
#include "node/replicas/refills.h"
#include "node/scripts/library_set.h"
#include "node/scripts/script_cache.h"
#include "node/search/search.h"
#include "node/security/credentials.h"
#include "node/sentinel/replica_port.h"
#include "node/sentinel/sentinel_commands.h"
#include "node/tenants/tenants.h"
#include "node/tracking/tracking.h"
#include "replication/outcome_pool.h"
#include "ring/diagnosis/rebuild_outlook.h"
#include "ring/diagnosis/shortage.h"
#include "ring/slot_set.h"
#include "ring/view/naming.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

typedef void section_writer(struct buf *out, struct node *node, const struct call *call);

#define STAT(node, field) ((unsigned long long)NODE_STAT_SHOWN(node, field))

static uint16_t port_shown(const struct node *node, const struct session *session)
{
    if (session->is_replica) {
        return session->tls ? node->config.tls_replica_port : node->config.replica_port;
    }
    return session->is_sentinel ? node->config.sentinel_port : config_main_port(&node->config);
}

static void write_server(struct buf *out, struct node *node, const struct call *call)
{
    struct utsname system = {0};
    uint64_t uptime_s = node_uptime_ms(node) / 1000;
    uname(&system);
    const struct node_id shown = cluster_id_shown(call);
    buf_append_format(out,
                      "redis_version:" REDIS_COMPATIBLE_VERSION "\r\n"
                      "torc_version:" TORC_VERSION "\r\n"
                      "redis_mode:%s\r\n"
                      "os:%s %s %s\r\n"
                      "arch_bits:%zu\r\n"
                      "process_id:%ld\r\n"
                      "watcher_process_id:%d\r\n"
                      "run_id:%.24s%016llx\r\n"
                      "tcp_port:%u\r\n"
                      "server_time_usec:%llu\r\n"
                      "uptime_in_seconds:%llu\r\n"
                      "uptime_in_days:%llu\r\n"
                      "io_threads_active:%d\r\n"
                      "io_transport:%s\r\n"
                      "config_file:%s\r\n",
                      session_mode_shown(call->session), system.sysname, system.release,
                      system.machine, 8 * sizeof(void *), (long)getpid(),
                      watcher_driver_pid(&node->control->watcher), naming_id(&shown).text,
                      (unsigned long long)node->incarnation, port_shown(node, call->session),
                      (unsigned long long)call->now_ms * 1000, (unsigned long long)uptime_s,
                      (unsigned long long)uptime_s / 86400, node->worker_count > 1 ? 1 : 0,
                      atomic_load(&node->uses_uring) ? "uring" : "poll", node->config.config_file);
    buf_append_format(out, "clock_offset_ms:%lld\r\n",
                      (long long)atomic_load(&node->control->clock_watch.offset_ms));
    char zone[SHOWN_ZONE_SIZE];
    buf_append_format(out, "availability_zone:%s\r\n", shown_zone(&node->config, zone));
    /* `redis-cli --cluster` takes the first "cluster_enabled" anywhere in INFO. With this line it
     * accepts the client port too, and then goes on to the direct ports. */
    buf_append_format(out, "direct_listener:port=%u,tls_port=%u,cluster_enabled=1\r\n",
                      node->config.direct_port, node->config.tls_direct_port);
}

static void write_clients(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    const struct session_census census = session_registry_census(&node->sessions);
    buf_append_format(out,
                      "connected_clients:%zu\r\n"
                      "maxclients:%u\r\n"
                      "blocked_clients:%u\r\n"
                      "commands_waiting:%u\r\n"
                      "tracking_clients:%u\r\n"
                      "client_recent_max_output_buffer:%llu\r\n"
                      "clients_output_bytes:%llu\r\n",
                      session_count(&node->sessions),
                      atomic_load_explicit(&node->config.clients_max, memory_order_relaxed),
                      atomic_load_explicit(&node->blocked_clients, memory_order_relaxed),
                      atomic_load_explicit(&node->waiting_commands, memory_order_relaxed),
                      atomic_load_explicit(&node->tracking->clients, memory_order_relaxed),
                      (unsigned long long)node_unread_peak(node),
                      (unsigned long long)stat_read(&node->unread_bytes));
    buf_append_format(out,
                      "pubsub_clients:%zu\r\n"
                      "watching_clients:%zu\r\n"
                      "total_watched_keys:%zu\r\n"
                      "total_blocking_keys:%zu\r\n"
                      "total_blocking_keys_on_nokey:%zu\r\n",
                      census.subscribers, census.watchers, census.watched_keys, census.awaited_keys,
                      census.keys_awaiting_deletion);
}

/* Formats a size as Redis shows it to people: "1.50M". */
static const char *human(char out[32], uint64_t bytes)
{
    static const char units[] = "BKMGTPE";
    double value = (double)bytes;
    size_t unit = 0;
    while (value >= 1024 && unit + 2 < sizeof(units)) {
        value /= 1024;
        unit++;
    }
    snprintf(out, 32, unit == 0 ? "%.0f%c" : "%.2f%c", value, units[unit]);
    return out;
}

void info_write_size(struct buf *out, const char *name, uint64_t bytes)
{
    char text[32];
    buf_append_format(out, "%s:%llu\r\n%s_human:%s\r\n", name, (unsigned long long)bytes, name,
                      human(text, bytes));
}

static double ratio(uint64_t part, uint64_t whole)
{
    return whole == 0 ? 0.0 : (double)part / (double)whole;
}

static long long difference(uint64_t more, uint64_t less)
{
    return (long long)more - (long long)less;
}

/* What the allocator has and does not use: inside its pages, and in pages that it has not returned.
 */
static void write_fragmentation(struct buf *out, const struct memory_report *report)
{
    buf_append_format(
        out,
        "allocator_allocated:%llu\r\n"
        "allocator_active:%llu\r\n"
        "allocator_resident:%llu\r\n"
        "allocator_frag_ratio:%.2f\r\n"
        "allocator_frag_bytes:%lld\r\n"
        "allocator_rss_ratio:%.2f\r\n"
        "allocator_rss_bytes:%lld\r\n"
        "mem_fragmentation_ratio:%.2f\r\n"
        "mem_fragmentation_bytes:%lld\r\n",
        (unsigned long long)report->allocated, (unsigned long long)report->active,
        (unsigned long long)report->resident, ratio(report->active, report->allocated),
        difference(report->active, report->allocated), ratio(report->resident, report->active),
        difference(report->resident, report->active), ratio(report->resident, report->used),
        difference(report->resident, report->used));
}

static bool is_compacting(const struct node *node)
{
    bool compacting = false;
    for (unsigned i = 0; i < node->worker_count; i++) {
        compacting = compacting || atomic_load(&node->workers[i]->compacting);
    }
    return compacting;
}

static void write_memory(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    struct memory_report report;
    memory_report_take(&report, node);
    info_write_size(out, "used_memory", report.used);
    info_write_size(out, "used_memory_rss", report.resident);
    info_write_size(out, "used_memory_peak", report.peak);
    info_write_size(out, "total_system_memory", report.machine);
    buf_append_format(out, "container_memory:%llu\r\n",
                      (unsigned long long)atomic_load(&node->container_bytes));
    info_write_size(out, "maxmemory", report.limit);
    size_t scripts;
    size_t script_bytes;
    script_cache_measure(node->scripts->cache, &scripts, &script_bytes);
    info_write_size(out, "used_memory_scripts", script_bytes);
    const struct settings *settings = node_settings(node);
    const struct library_totals functions = library_totals_of(settings);
    settings_release(settings);
    info_write_size(out, "used_memory_functions", functions.bytes);
    buf_append_format(out,
                      "number_of_cached_scripts:%zu\r\n"
                      "number_of_functions:%zu\r\n"
                      "number_of_libraries:%zu\r\n",
                      scripts, functions.functions, functions.libraries);
    buf_append_format(out,
                      "used_memory_peak_perc:%.2f%%\r\n"
                      "used_memory_dataset:%llu\r\n"
                      "used_memory_overhead:%llu\r\n"
                      "mem_not_counted_for_evict:0\r\n" /* --memory is about the whole process */
                      "mem_clients_normal:%llu\r\n"
                      "mem_total_replication_buffers:%llu\r\n"
                      "active_defrag_running:%d\r\n"
                      "lazyfree_pending_bytes:%llu\r\n"
                      "lazyfree_pending_objects:%llu\r\n"
                      "lazyfreed_objects:%llu\r\n",
                      100 * ratio(report.used, report.peak), (unsigned long long)report.used,
                      (unsigned long long)report.overhead, (unsigned long long)report.clients,
                      (unsigned long long)report.streams, is_compacting(node) ? 1 : 0,
                      (unsigned long long)report.freeing,
                      (unsigned long long)node_objects_freeing(node),
                      (unsigned long long)node_objects_freed(node));
    info_write_size(out, "used_memory_request_ids", outcome_pool_bytes(node->outcome_pool));
    buf_append_format(out, "request_ids_full:%d\r\n", outcome_pool_is_full(node->outcome_pool));
    compression_write_info(out, node);
    uint64_t reserved = 0;
    for (enum account account = 0; account < ACCOUNTS; account++) {
        /* An idle log keeps a few spare batches. */
        reserved += account == ACCOUNT_LOG ? 0 : ledger_balance(&node->ledger, account);
    }
    buf_append_format(out, "memory_reserved:%llu\r\nmemory_waiters:%u\r\n",
                      (unsigned long long)reserved, atomic_load(&node->ledger.waiters));
    buf_append_format(out, "memory_helper_waits:%llu\r\n",
                      (unsigned long long)atomic_load(&node->ledger.helper_waits));
    tenants_write_policy(out, node, call);
    write_fragmentation(out, &report);
}

static double kilobytes(const _Atomic uint64_t *bytes)
{
    return (double)stat_read(bytes) / 1024;
}

static void write_eviction_causes(struct buf *out, struct node *node)
{
    for (enum eviction_cause cause = 0; cause < EVICTION_CAUSES; cause++) {
        const size_t offset = offsetof(struct worker_stats, evicted_for) + cause * sizeof(uint64_t);
        buf_append_format(out, "evicted_for_%s:keys=%llu\r\n", eviction_cause_name(cause),
                          (unsigned long long)node_stat_shown(node, offset));
    }
}

static void write_stats(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    buf_append_format(
        out,
        "total_connections_received:%llu\r\n"
        "total_commands_processed:%llu\r\n"
        "instantaneous_ops_per_sec:%u\r\n"
        "total_net_input_bytes:%llu\r\n"
        "total_net_output_bytes:%llu\r\n"
        "instantaneous_input_kbps:%.2f\r\n"
        "instantaneous_output_kbps:%.2f\r\n"
        "rejected_connections:%llu\r\n"
        "expired_keys:%llu\r\n"
        "expired_subkeys:%llu\r\n"
        "evicted_keys:%llu\r\n"
        "evicted_queues:%llu\r\n"
        "active_defrag_key_hits:%llu\r\n"
        "keyspace_hits:%llu\r\n"
        "keyspace_misses:%llu\r\n"
        "pubsub_channels:%zu\r\n"
        "pubsub_patterns:%zu\r\n"
        "pubsubshard_channels:%zu\r\n"
        "latest_fork_usec:0\r\n"
        "migrate_cached_sockets:0\r\n"
        "sync_full:%llu\r\n"
        "sync_partial_ok:%llu\r\n"
        "sync_partial_err:%llu\r\n"
        "tracking_total_keys:%llu\r\n"
        "tracking_total_items:%llu\r\n"
        "tracking_total_prefixes:%llu\r\n"
        "total_error_replies:%llu\r\n"
        "reads_repeated:%llu\r\n"
        "transactions_committed:%llu\r\n"
        "transactions_merged:%llu\r\n"
        "transactions_restarted:%llu\r\n",
        STAT(node, connections_accepted), STAT(node, commands),
        atomic_load(&node->operations_per_second), STAT(node, bytes_in), STAT(node, bytes_out),
        kilobytes(&node->bytes_in_per_second), kilobytes(&node->bytes_out_per_second),
        STAT(node, connections_rejected), STAT(node, expired), STAT(node, expired_fields),
        STAT(node, evicted), STAT(node, evicted_queues), STAT(node, compacted), STAT(node, hits),
        STAT(node, misses), channels_total(node->pubsub->channels, LISTEN_CHANNEL),
        channels_total(node->pubsub->channels, LISTEN_PATTERN),
        channels_total(node->pubsub->channels, LISTEN_SHARD), STAT(node, resyncs[RESYNC_FULL]),
        STAT(node, resyncs[RESYNC_PARTIAL]), STAT(node, resyncs[RESYNC_DECLINED]),
        (unsigned long long)striped_sum(&node->tracking->keys),
        (unsigned long long)striped_sum(&node->tracking->items),
        (unsigned long long)stat_read(&node->tracking->prefixes), STAT(node, error_replies),
        STAT(node, reads_repeated), STAT(node, transactions_committed),
        STAT(node, transactions_merged), STAT(node, transactions_restarted));
    write_eviction_causes(out, node);
    access_write_stats(node->access, out);
}

/* For each other node: the bytes that were sent to it and are not acknowledged yet. */
static void write_replicas(struct buf *out, struct node *node)
{
    size_t count = atomic_load_explicit(&node->peers->count, memory_order_acquire);
    unsigned written = 0;
    for (size_t i = 0; i < count; i++) {
        const struct peer *peer = peers_at(node->peers, (uint16_t)i);
        uint64_t lag = 0;
        if (peer_backlog(peer, node->worker_count, &lag)) {
            buf_append_format(out, "replica%u:id=%s,lag_bytes=%llu\r\n", written++,
                              naming_id(&peer->id).text, (unsigned long long)lag);
        }
    }
}

/* Every node is primary of some slots and replica of others. In Redis's terms it is shown as a
 * master, except at the replica port. The offset is the number of effects sent, which only grows,
 * as Redis's offset does. The backlog is the histories of all slots, which grow as they fill. */
static void write_replication(struct buf *out, struct node *node, const struct call *call)
{
    const unsigned long long backlog = atomic_load(&node->ledger.histories);
    replica_port_write_role(out, call);
    buf_append_format(out,
                      "master_failover_state:no-failover\r\n"
                      "master_replid:%s\r\n"
                      "master_repl_offset:%llu\r\n"
                      "repl_backlog_active:%d\r\n"
                      "repl_backlog_size:%llu\r\n"
                      "repl_backlog_first_byte_offset:0\r\n"
                      "repl_backlog_histlen:%llu\r\n",
                      naming_id(&node->id).text, (unsigned long long)NODE_STAT(node, effects_sent),
                      backlog > 0, backlog, backlog);
    write_replicas(out, node);
}

static void write_cpu(struct buf *out, struct node *node, const struct call *call)
{
    (void)node;
    (void)call;
    struct rusage self = {0};
    struct rusage children = {0};
    getrusage(RUSAGE_SELF, &self);
    getrusage(RUSAGE_CHILDREN, &children);
    buf_append_format(out,
                      "used_cpu_sys:%ld.%06ld\r\n"
                      "used_cpu_user:%ld.%06ld\r\n"
                      "used_cpu_sys_children:%ld.%06ld\r\n"
                      "used_cpu_user_children:%ld.%06ld\r\n",
                      (long)self.ru_stime.tv_sec, (long)self.ru_stime.tv_usec,
                      (long)self.ru_utime.tv_sec, (long)self.ru_utime.tv_usec,
                      (long)children.ru_stime.tv_sec, (long)children.ru_stime.tv_usec,
                      (long)children.ru_utime.tv_sec, (long)children.ru_utime.tv_usec);
}

static void write_modules(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    (void)node;
    modules_write_info(out);
}

static void write_cluster(struct buf *out, struct node *node, const struct call *call)
{
    (void)node;
    /* Cluster clients are sent to the replica port too, and some give up on a server that says 0.
     */
    const bool is_enabled = call->session->access == ACCESS_DIRECT ||
                            (call->session->is_replica && !cluster_is_hidden(call));
    buf_append_format(out, "cluster_enabled:%d\r\n", is_enabled);
}

/* Slots whose requests wait: for a take-over, a transaction over several slots, or a helper. */
static size_t count_held_slots(struct node *node)
{
    size_t held = atomic_load(&node->unserved_slots);
    const bool any_busy = node_has_busy_slots(node);
    for (size_t word = 0; word < SLOT_COUNT / 64; word++) {
        uint64_t candidates = any_busy ? UINT64_MAX : atomic_load(&node->transacting[word]);
        for (; candidates != 0; candidates &= candidates - 1) {
            struct slot *slot = &node->slots[word * 64 + (size_t)__builtin_ctzll(candidates)];
            if (slot_is_busy(slot) || !slot_try_lock(slot)) {
                held++;
            } else {
                held += slot_leads(slot) && !slot_serves(slot);
                slot_unlock(slot);
            }
        }
    }
    return held;
}

/* A count would not do, because several nodes may have the same slot. The x keeps clients from
 * reading the digits as a number. */
static void write_current_slots(struct buf *out, struct node *node, const struct view *view)
{
    struct slot_set slots = {0};
    view_add_current_slots(node, view, &slots);
    static const struct slot_set none;
    if (memcmp(&slots, &none, sizeof(none)) == 0) {
        return;
    }
    buf_append_text(out, "current_slots_bitmap:x");
    for (size_t i = 0; i < sizeof(slots.bits); i++) {
        buf_append_format(out, "%02x", slots.bits[i]);
    }
    buf_append_text(out, "\r\n");
}

static void write_large_slots(struct buf *out, const struct large_slots *slots)
{
    for (size_t i = 0; i < slots->count; i++) {
        buf_append_format(out, "%s%u=%llu%s", i == 0 ? "large_slots:" : "", slots->items[i].slot,
                          (unsigned long long)slots->items[i].bytes,
                          i + 1 < slots->count ? "," : "\r\n");
    }
}

static void write_torc_view(struct buf *out, struct node *node)
{
    struct cluster_summary summary = {0};
    const struct view *view = node_view(node);
    if (view != NULL &&
        cluster_text_summary(node->cluster_text, view, NULL, &node->id, &summary) != TORC_OK) {
        out->failed = true;
    }
    char cluster_id[NODE_ID_TEXT_SIZE] = "";
    if (view != NULL) {
        node_id_format(&view->cluster_id, cluster_id);
    }
    buf_append_format(
        out,
        "cluster_id:%s\r\n"
        "cluster_name:%s\r\n"
        "epoch:%llu\r\n"
        "epoch_carried_out:%llu\r\n"
        "torc_feature_level:%u\r\n"
        "nodes:%zu\r\n"
        "copies:%u\r\n"
        "changing:%d\r\n"
        "slots_assigned:%u\r\n"
        "slots_primary:%u\r\n"
        "slots_replica:%u\r\n"
        "slots_below_copies:%u\r\n"
        "slots_held:%zu\r\n",
        cluster_id, view == NULL ? node->config.cluster_name : view->cluster_name,
        view == NULL ? 0ull : (unsigned long long)view->epoch,
        (unsigned long long)atomic_load(&node->control->report.complete_epoch),
        view == NULL ? 0u : (unsigned)view->level, view == NULL ? (size_t)0 : view->node_count,
        view == NULL ? atomic_load(&node->config.copies) : view_least_copies(view),
        view != NULL && view->changing ? 1 : 0, summary.slots_assigned, summary.slots_primary,
        summary.slots_replica, summary.slots_below_copies, count_held_slots(node));
    buf_append_format(out, "torc_feature_level_max:%u\r\ntorc_feature_level_supported:%d\r\n",
                      atomic_load(&node->config.feature_level_max), FEATURE_LEVEL);
    lone_node_write_info(node, view, out);
    join_report_write_info(&node->control->join_report, out);
    write_current_slots(out, node, view);
    history_write_emptied(&node->control->history, out);
    buf_append_format(out, "slow_node_copies_min:%u\r\n", troubles_copies_min(node, view));
    buf_append_format(out, "worker_overrun_steps:%lld\r\n",
                      (long long)atomic_load(&node->overrun_max));
    buf_append_format(out, "helper_tasks:%llu\r\n",
                      (unsigned long long)helpers_task_count(node->helpers));
    const struct capacity capacity = memory_capacity(node);
    buf_append_format(out, "memory_for_keys_bytes:%llu\r\nmemory_unevictable_bytes:%llu\r\n",
                      (unsigned long long)capacity.bytes_max,
                      (unsigned long long)capacity.unevictable_bytes);
    const struct kept_fill fill = memory_kept_fill(node);
    buf_append_format(out, "memory_led_unevictable_perc:%llu\r\nmemory_unevictable_slot:%d\r\n",
                      (unsigned long long)fill.percent, fill.slot);
    buf_append_format(out, "removal_stalled:%d\r\n",
                      atomic_load(&node->control->cluster_probe.removal_is_stalled));
    const struct shortage shortage = wait_log_shortage(&node->control->wait_log);
    shortage_write_info(&shortage, out);
    const struct rebuild rebuild = wait_log_rebuild(&node->control->wait_log);
    rebuild_write_info(&rebuild, out);
    write_large_slots(out, &capacity.large);
    view_release(view);
}

static uint64_t lease_left_ms(const struct node *node)
{
    uint64_t now_ms = clock_lease_ms();
    uint64_t until_ms = atomic_load_explicit(&node->lease_until_ms, memory_order_acquire);
    return until_ms > now_ms ? until_ms - now_ms : 0;
}

/* What moving and refilling slots has cost since the node started. */
static void write_migration(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    struct handover_summary moves = handover_stats_summarize(&node->handovers);
    buf_append_format(out,
                      "migration_rate_limit:%llu\r\n"
                      "migration_slots_waiting:%u\r\n"
                      "migration_bytes_sent:%llu\r\n"
                      "migration_keys_sent:%llu\r\n"
                      "migration_slots_unchanged:%llu\r\n"
                      "migration_keys_unchanged:%llu\r\n"
                      "migration_catch_ups:%llu\r\n"
                      "migration_history_bytes:%llu\r\n"
                      "migration_pauses:%llu\r\n"
                      "migration_pause_us_p99:%llu\r\n"
                      "migration_pause_us_max:%llu\r\n",

                      (unsigned long long)stat_read(&node->config.migration_rate),
                      atomic_load(&node->handovers.slots_waiting), STAT(node, refill_bytes),
                      STAT(node, refill_keys), STAT(node, slots_unchanged),
                      STAT(node, keys_unchanged), STAT(node, catch_ups),
                      (unsigned long long)atomic_load(&node->ledger.histories),
                      (unsigned long long)moves.pauses, (unsigned long long)moves.pause_us_p99,
                      (unsigned long long)moves.pause_us_max);
    const struct refills_left left = refills_left(node);
    buf_append_format(out, "refill_slots_left:%u\r\nrefill_seconds_left:%u\r\n", left.slots,
                      left.seconds);
}

static void write_torc(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    const struct config *config = &node->config;
    buf_append_format(out, "node_id:%s\r\nincarnation:%llu\r\nannounce:%s\r\n",
                      naming_id(&node->id).text, (unsigned long long)node->incarnation,
                      node->announce);
    buf_append_format(out, "announce_is_shared:%d\r\n",
                      find_members_shares_address(&node->control->search));
    twins_write_info(&node->control->twins, out);
    write_torc_view(out, node);
    state_directory_write_info(&node->control->state_directory, out);
    memcached_write_info(out, node);
    buf_append_format(out,
                      "port:%u\r\n"
                      "direct_port:%u\r\n"
                      "http_port:%u\r\n"
                      "bus_port:%u\r\n"
                      "replica_port:%u\r\n"
                      "tls_replica_port:%u\r\n"
                      "announce_port:%u\r\n"
                      "announce_direct_port:%u\r\n"
                      "announce_bus_port:%u\r\n"
                      "zone:%s\r\n"
                      "threads:%u\r\n"
                      "threads_in_use:%u\r\n"
                      "acks:%s\r\n"
                      "lease_ms:%u\r\n"
                      "lease_ms_left:%llu\r\n"
                      "times_stuck:%llu\r\n",
                      config->port, config->direct_port, config->http_port, config->bus_port,
                      config->replica_port, config->tls_replica_port, config->announce_port,
                      config->announce_direct_port, config->announce_bus_port, config->zone,
                      node->worker_count, balancer_width(node).workers,
                      config->acks == ACKS_PRIMARY ? "primary" : "in-sync", config->lease_ms,
                      (unsigned long long)lease_left_ms(node),
                      (unsigned long long)atomic_load(&node->control->watchdog.times_stuck));
    buf_append_format(out,
                      "commands_proxied:%llu\r\n"
                      "commands_from_peers:%llu\r\n"
                      "replica_reads:%llu\r\n"
                      "shared_reads:0\r\n"
                      "moved_replies:%llu\r\n"
                      "wouldwait_replies:%llu\r\n"
                      "protocol_errors:%llu\r\n"
                      "effects_sent:%llu\r\n"
                      "effects_applied:%llu\r\n"
                      "effects_refused:%llu\r\n"
                      "check_ranges_sent:%llu\r\n"
                      "check_ranges_compared:%llu\r\n"
                      "check_ranges_differing:%llu\r\n",
                      STAT(node, commands_proxied), STAT(node, commands_from_peers),
                      STAT(node, replica_reads), STAT(node, moved_replies),
                      STAT(node, wouldwait_replies), STAT(node, protocol_errors),
                      STAT(node, effects_sent), STAT(node, effects_applied),
                      STAT(node, effects_refused), STAT(node, check_ranges_sent),
                      STAT(node, check_ranges_compared), STAT(node, check_ranges_differing));
    buf_append_format(out, "commands_from_peers_per_sec:%u\r\n",
                      atomic_load(&node->peer_operations_per_second));
    buf_append_format(out,
                      "commands_to_other_zones:%llu\r\n"
                      "bytes_to_other_zones:%llu\r\n"
                      "min_replicas_to_write:%u\r\n"
                      "slow_node_ms:%u\r\n"
                      "replace_after:%u\r\n",
                      STAT(node, commands_to_other_zones), STAT(node, bytes_to_other_zones),
                      config_min_replicas(config), atomic_load(&config->slow_node_ms),
                      atomic_load(&config->replace_after_s));
    info_write_log_stats(out, node);
}

static void write_search(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    search_write_info(out, node);
}

static void write_security(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    if (node->credentials != NULL) {
        credentials_write_info(node->credentials, out);
    }
}

static const struct {
    const char *name;  /* as requested */
    const char *title; /* as shown */
    section_writer *write;
    bool long_one; /* INFO without arguments leaves it out */
} sections[] = {
    {"server", "Server", write_server, false},
    {"clients", "Clients", write_clients, false},
    {"memory", "Memory", write_memory, false},
    {"persistence", "Persistence", info_write_persistence, false},
    {"stats", "Stats", write_stats, false},
    {"replication", "Replication", write_replication, false},
    {"cpu", "CPU", write_cpu, false},
    {"modules", "Modules", write_modules, false},
    {"commandstats", "Commandstats", info_write_commands, true},
    {"errorstats", "Errorstats", info_write_errors, false},
    {"latencystats", "Latencystats", info_write_latencies, true},
    {"cluster", "Cluster", write_cluster, false},
    {"torc", "Torc", write_torc, false},
    {"load", "Load", info_write_load, false},
    {"jobs", "Jobs", info_write_jobs, true},
    {"links", "Links", info_write_links, true},
    {"curve", "Curve", info_write_curve, true},
    {"flash", "Flash", flash_write_info, false},
    {"tenants", "Tenants", tenants_write_info, false},
    {"migration", "Migration", write_migration, false},
    {"search", "Search", write_search, false},
    {"security", "Security", write_security, false},
    {"keyspace", "Keyspace", info_write_keyspace, false}, /* the last one */
};

static bool section_wanted(const struct call *call, const char *name, bool long_one)
{
    for (size_t i = 1; i < call->argc; i++) {
        if (call_argument_is(call, i, name) ||
            (!long_one && call_argument_is(call, i, "default")) ||
            call_argument_is(call, i, "all") || call_argument_is(call, i, "everything")) {
            return true;
        }
    }
    return call->argc == 1 && !long_one;
}

static void write_title(struct buf *out, const char *title)
{
    buf_append_format(out, "%s# %s\r\n", buf_size(out) == 0 ? "" : "\r\n", title);
}

static bool section_named(const struct call *call, const char *name)
{
    bool named = false;
    for (size_t i = 1; i < call->argc; i++) {
        named = named || call_argument_is(call, i, name);
    }
    return named;
}

/* These sections have parts of keys. So a client gets them only if it asks for them by name, and
 * gets those parts only if it may see the dashboard. */
static void write_sections_with_keys(struct buf *out, const struct call *call)
{
    const struct user *user = login_restricted_user(call->session);
    const bool sees_keys = call->session->login != NULL && (user == NULL || permit_all_reads(user));
    if (section_named(call, "advice") && sees_keys) {
        write_title(out, "Advice");
        info_write_advice(out, worker_node(call->worker));
    }
    if (section_named(call, "pins")) {
        write_title(out, "Pins");
        info_write_pins(out, call, sees_keys);
    }
}

void info_write_sections(struct buf *out, const struct call *call, bool keyspace)
{
    const size_t count = sizeof(sections) / sizeof(sections[0]) - (keyspace ? 0 : 1);
    for (size_t i = 0; i < count; i++) {
        if (section_wanted(call, sections[i].name, sections[i].long_one)) {
            write_title(out, sections[i].title);
            sections[i].write(out, worker_node(call->worker), call);
        }
    }
}

/* A sentinel has no keys, and few sections. */
static void write_for_sentinel(struct buf *out, const struct call *call)
{
    for (size_t i = 0; i < sizeof(sections) / sizeof(sections[0]); i++) {
        section_writer *write = sections[i].write;
        if ((write == write_server || write == write_clients || write == write_stats ||
             write == write_cpu) &&
            section_wanted(call, sections[i].name, false)) {
            write_title(out, sections[i].title);
            write(out, worker_node(call->worker), call);
        }
    }
    if (section_wanted(call, "sentinel", false)) {
        write_title(out, "Sentinel");
        sentinel_write_info(out, call);
    }
}

void info_command(struct call *call)
{
    struct buf text = {0};
    if (call->session->is_sentinel) {
        write_for_sentinel(&text, call);
        call_reply_text(call, &text);
    } else if (!info_answers_prefixes(call) && !info_answers_report(call) &&
               !info_asks_others(call)) {
        info_write_sections(&text, call, true);
        write_sections_with_keys(&text, call);
        call_reply_text(call, &text);
    }
}
