#include "node/jobs.h"

#include "base/min_max.h"
#include "node/bus/links.h"
#include "node/compression/compression.h"
#include "node/core/rest.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/groups/group_steps.h"
#include "node/groups/room_check.h"
#include "node/memcached_port/delayed_flush.h"
#include "node/memory/compaction.h"
#include "node/memory/deferred_free.h"
#include "node/memory/maintenance.h"
#include "node/memory/memory.h"
#include "node/memory/replica_room.h"
#include "node/named_parts.h"
#include "node/persistence/disk_credit.h"
#include "node/persistence/files/checkpoint.h"
#include "node/pubsub/pubsub.h"
#include "node/replicas/copy_audit.h"
#include "node/replicas/histories.h"
#include "node/replicas/refills.h"
#include "node/replicas/snapshot.h"
#include "node/replicas/stream_sender.h"
#include "node/requests/client/accepting.h"
#include "node/requests/client/client_socket.h"
#include "node/requests/client/full_ports.h"
#include "node/requests/client/large_request.h"
#include "node/requests/client/lingering_close.h"
#include "node/requests/client/read_ahead.h"
#include "node/requests/execute/key_uses.h"
#include "node/requests/fanout/bundle.h"
#include "node/requests/fanout/room_request.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/blocking.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/forward.h"
#include "node/requests/machine/giving_up.h"
#include "node/requests/machine/outcome_upkeep.h"
#include "node/requests/machine/pause.h"
#include "node/requests/machine/request.h"
#include "node/requests/machine/zone_read.h"
#include "node/requests/peer/bus_server.h"
#include "node/requests/replies/cork.h"
#include "node/requests/replies/unread.h"
#include "node/scripts/script_worker.h"
#include "node/search/search.h"
#include "node/sentinel/moving.h"
#include "node/sentinel/sentinel.h"
#include "node/tenants/tenants.h"
#include "node/tracking/remote_changes.h"
#include "node/tracking/remote_reads.h"
#include "node/tracking/tracking.h"
#include "node/transactions/commit/coordinator.h"
#include "node/usage/usage.h"
#include "replication/outcome_pool.h"

#include <string.h>

#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

static inline enum job_pace pace_if(bool is_wanted, enum job_pace pace)
{
    return is_wanted ? pace : PACE_NONE;
}

/* ---- keys and memory ---- */

static inline enum job_pace expiry_pace(const struct worker *worker)
{
    if (worker->sweep_behind) {
        return PACE_HURRIED;
    }
    if (!maintenance_sweep_is_due(worker, PACE_NONE / 1000)) {
        return PACE_NONE;
    }
    return maintenance_sweep_is_due(worker, PACE_IDLE / 1000) ? PACE_SLOW : PACE_IDLE;
}

static void expire_keys(struct worker *worker, uint64_t now_ms, uint64_t deadline_us)
{
    (void)now_ms;
    worker->sweep_behind = maintenance_sweep(worker, deadline_us);
}

static inline enum job_pace freeing_pace(const struct worker *worker)
{
    if (!deferred_free_needs_ticks(worker->node)) {
        return PACE_NONE;
    }
    return deferred_free_is_behind(worker->node) ? PACE_HURRIED : PACE_QUICK;
}

static inline bool compression_is(const struct worker *worker, enum compression_pace pace)
{
    return LOAD(worker->node->uses_compression) && compression_pace(worker->node) == pace;
}

static inline enum job_pace compression_walk_pace(const struct worker *worker)
{
    return pace_if(compression_is(worker, COMPRESSION_BUSY), PACE_BUSY);
}

static inline enum job_pace urgent_compression_pace(const struct worker *worker)
{
    return pace_if(compression_is(worker, COMPRESSION_HURRIED), PACE_HURRIED);
}

static inline enum job_pace tenants_pace(const struct worker *worker)
{
    return pace_if(tenants_need_haste(worker), PACE_HURRIED);
}

static inline enum job_pace memory_watch_pace(const struct worker *worker)
{
    const struct ledger *ledger = &worker->node->ledger;
    return pace_if(ledger_is_making_room(ledger) || ledger_is_behind(ledger), PACE_HURRIED);
}

static inline enum job_pace eviction_pace(const struct worker *worker)
{
    const struct ledger *ledger = &worker->node->ledger;
    return pace_if(ledger_has_plan(ledger) || ledger_is_behind(ledger), PACE_HURRIED);
}

static inline enum job_pace replica_room_pace(const struct worker *worker)
{
    return pace_if(LOAD(worker->node->evicts_for_replica), PACE_HURRIED);
}

static inline enum job_pace group_eviction_pace(const struct worker *worker)
{
    return pace_if(worker->groups.room_check != NULL && room_check_needs_haste(worker),
                   PACE_HURRIED);
}

/* Compaction yields to expiry: keys that expire soon need not be moved. */
static inline enum job_pace compaction_pace(const struct worker *worker)
{
    if (!LOAD(worker->compacting) || worker->sweep_behind) {
        return PACE_NONE;
    }
    return LOAD(worker->node->compact_pressed)  ? PACE_HURRIED
           : LOAD(worker->node->compact_urgent) ? PACE_QUICK
                                                : PACE_BUSY;
}

static inline enum job_pace search_pace(const struct worker *worker)
{
    return pace_if(search_has_work(worker->node), PACE_BUSY);
}

static inline enum job_pace request_ids_pace(const struct worker *worker)
{
    return pace_if(outcome_pool_is_crowded(worker->node->outcome_pool), PACE_BUSY);
}

/* ---- copies and disks ---- */

static inline enum job_pace audit_pace(const struct worker *worker)
{
    return pace_if(copy_audit_is_due(worker), PACE_BUSY);
}

static inline enum job_pace refills_pace(const struct worker *worker)
{
    return pace_if(refills_wanted(worker->refills), PACE_BUSY);
}

static void go_on_with_refills(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    refills_step(worker, 0);
}

static inline enum job_pace checkpoint_pace(const struct worker *worker)
{
    return pace_if(checkpoint_is_wanted(worker), PACE_BUSY);
}

static inline enum job_pace credit_pace(const struct worker *worker)
{
    return pace_if(disk_is_used(worker->node) && disk_credit_is_wanted(worker->node), PACE_BUSY);
}

void jobs_give_credit(struct worker *worker, uint64_t now_ms)
{
    room_request_tick(worker, now_ms, disk_credit_now(worker->node, now_ms));
}

/* ---- requests ---- */

static void avoid_silent_replicas(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    if (zone_avoid_silent_replicas(worker)) {
        requests_follow_view(worker);
        bundles_follow_view(worker);
    }
}

/* Clients that hold memory for a request must not stall while others wait for it. */
static inline enum job_pace large_requests_pace(const struct worker *worker)
{
    return pace_if(worker->room_holders != NULL && ledger_is_making_room(&worker->node->ledger),
                   PACE_HURRIED);
}

static inline enum job_pace blocking_pace(const struct worker *worker)
{
    return pace_if(LOAD(worker->node->values_kept), PACE_BUSY);
}

static inline enum job_pace requests_pace(const struct worker *worker)
{
    return pace_if(worker->waits.held != NULL, PACE_BUSY);
}

static inline enum job_pace acks_pace(const struct worker *worker)
{
    if (worker->waits.unacknowledged == NULL) {
        return PACE_NONE;
    }
    return LOAD(worker->waiting_count) > worker->lazy_count ? PACE_BUSY : PACE_SLOW;
}

/* Replies may be waiting only for the lease, and nothing wakes the worker when it returns. */
static void look_at_acks(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    worker->acks_arrived = worker->acks_arrived || worker->waits.unacknowledged != NULL;
}

static inline enum job_pace pubsub_pace(const struct worker *worker)
{
    return pace_if(pubsub_waits(worker), PACE_BUSY);
}

static void look_at_tracking(struct worker *worker, uint64_t now_ms)
{
    remote_reads_tick(worker, now_ms);
    remote_changes_tick(worker, now_ms);
    worker->tracking.is_over_limit =
        worker->tracking.is_over_limit || tracking_is_over(worker->node);
}

/* ---- peers ---- */

static inline enum job_pace bus_pace(const struct worker *worker)
{
    return pace_if(worker->bus_held > 0, PACE_BUSY);
}

static inline enum job_pace links_pace(const struct worker *worker)
{
    return pace_if(worker->sent_total > 0, PACE_IDLE);
}

static void expire_links(struct worker *worker, uint64_t now_ms)
{
    links_expire(worker->links, now_ms);
}

/* ---- clients ---- */

static inline enum job_pace giving_up_pace(const struct worker *worker)
{
    return pace_if(worker->waiting_clients != NULL, PACE_SLOW);
}

static inline enum job_pace cork_pace(const struct worker *worker)
{
    return pace_if(worker->corked != NULL, PACE_BUSY);
}

static inline enum job_pace unread_pace(const struct worker *worker)
{
    return pace_if(worker->unread != NULL, PACE_IDLE);
}

static void look_at_unread(struct worker *worker, uint64_t now_ms)
{
    unread_tick(worker, now_ms, connection_close);
}

static inline enum job_pace read_ahead_pace(const struct worker *worker)
{
    return pace_if(worker->reading_ahead != NULL, PACE_IDLE);
}

static inline enum job_pace accepting_pace(const struct worker *worker)
{
    return pace_if(worker->newcomers != NULL || worker->puts_clients_off || worker->has_full_link ||
                       worker->candidates != NULL,
                   PACE_BUSY);
}

static inline enum job_pace pause_pace(const struct worker *worker)
{
    return pace_if(worker->holds_clients || LOAD(worker->node->pause_until_ms) != 0, PACE_IDLE);
}

/* Ends a pause whose time is over, and resumes the clients whose hold has ended. */
static void look_at_pause(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    pause_end(worker->node, worker->now_monotonic_ms);
    if (!worker->holds_clients) {
        return;
    }
    worker->holds_clients = hold_lasts(worker, HOLD_START) || hold_lasts(worker, HOLD_SETTINGS);
    for (struct connection *at = worker->connections; at != NULL; at = at->next) {
        if (at->hold != HOLD_NONE) {
            worker->holds_clients = true;
            connection_want_flush(at);
        }
    }
}

static void close_idle_clients(struct worker *worker, uint64_t now_ms)
{
    const uint64_t idle_ms = LOAD(worker->node->config.idle_timeout_s) * UINT64_C(1000);
    struct connection *connection = idle_ms == 0 ? NULL : worker->connections;
    while (connection != NULL) {
        struct connection *next = connection->next;
        const bool has_new_reply = buf_size(&connection->out) > 0 && !connection->transport.blocked;
        const bool waits = connection->first != NULL || connection->hold != HOLD_NONE ||
                           connection->queued.queue != NULL || has_new_reply;
        if (!waits && (LOAD(connection->session.modes) & SESSION_SUBSCRIBED) == 0 &&
            now_ms > connection->session.last_active_ms + idle_ms) {
            connection_close(connection);
        }
        connection = next;
    }
}

/* ---- the worker itself ---- */

/* A node has trunks, links and streams for each worker and each peer, and most of them are idle. */
void jobs_trim_bus_buffers(struct worker *worker)
{
    links_trim(worker->links);
    bus_connections_trim(worker);
    stream_senders_trim(worker);
}

static void trim_bus_buffers(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    jobs_trim_bus_buffers(worker);
}

static void trim_requests(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    worker_trim_arguments(worker);
    if (node_rests(worker->node)) {
        requests_free_spare(worker);
    }
}

/* The transport has switched to recv and send by itself; this tells the operator. */
static void drop_failed_ring(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    struct io_ring *ring = worker->transports.ring;
    if (ring != NULL && io_ring_failure(ring) != 0) {
        log_warning(&worker->node->log, "io_uring failed (%s): worker %u now uses recv and send",
                    strerror(io_ring_failure(ring)), worker->index);
        io_ring_destroy(ring);
        worker->transports.ring = NULL;
        atomic_store(&worker->node->uses_uring, false);
    }
}

/* ---- the table ---- */

/* A tick runs the due jobs in this order. A pause of 90 ms means each tick of an idle worker. */
/* clang-format off */
const struct job node_jobs[] = {
    /* name                workers     pause_ms  pace                     step */

    /* The jobs with a slice come early, since the steps of others cannot be cut short. Expiry,
     * freeing and compression precede eviction, which they may make needless. */
    {"expiry",             EVERY_WORKER,     10, expiry_pace,             .sliced_step = expire_keys,
        .slice_us = 350, .frees_memory = true, .latency_event = "expire-cycle"},
    {"freeing",            EVERY_WORKER,     10, freeing_pace,            .sliced_step = deferred_free_tick,
        .slice_us = 450, .frees_memory = true},
    {"compression_plan",   EVERY_WORKER,     10, NULL,                    .step = compression_tick},
    /* 1 % of the time, which few clients notice. */
    {"compression",        FIRST_WORKER,      0, compression_walk_pace,   .sliced_step = compression_walk,
        .slice_us = 100},
    {"urgent_compression", FIRST_WORKER,      0, urgent_compression_pace, .sliced_step = compression_walk,
        .slice_us = 250, .frees_memory = true},
    {"search",             EVERY_WORKER,     10, search_pace,             .step = search_tick},
    {"tenants",            EVERY_WORKER,     10, tenants_pace,            .sliced_step = tenants_tick,
        .slice_us = 450},
    {"named_parts",        EVERY_WORKER,    500, NULL,                    .step = named_parts_tick},
    {"memory",             FIRST_WORKER,     10, memory_watch_pace,       .step = memory_watch},
    {"eviction",           EVERY_WORKER,     10, eviction_pace,           .sliced_step = memory_evict,
        .slice_us = 450, .frees_memory = true, .latency_event = "eviction-cycle"},
    {"replica_eviction",   FIRST_WORKER,     10, replica_room_pace,       .sliced_step = replica_room_tick,
        .slice_us = 450, .latency_event = "eviction-cycle"},
    {"group_eviction",     FIRST_WORKER,     10, group_eviction_pace,     .sliced_step = room_check_evict,
        .slice_us = 450, .latency_event = "eviction-cycle"},
    {"compaction",         EVERY_WORKER,      0, compaction_pace,         .sliced_step = compaction_tick,
        .slice_us = 450, .frees_memory = true, .latency_event = "active-defrag-cycle"},
    {"audit",              EVERY_WORKER,      0, audit_pace,              .sliced_step = copy_audit_step,
        .slice_us = 250},

    /* Refills and checkpoints pace themselves, in each round of the loop. */
    {"refills",            EVERY_WORKER,     10, refills_pace,            .step = go_on_with_refills},
    {"checkpoint",         EVERY_WORKER,      0, checkpoint_pace,         .step = NULL},
    {"credit",             FIRST_WORKER,      1, credit_pace,             .step = jobs_give_credit},
    {"histories",          EVERY_WORKER,     90, NULL,                    .step = histories_tick},
    {"request_ids",        EVERY_WORKER,     10, request_ids_pace,        .step = outcome_upkeep_tick},
    {"flash",              EVERY_WORKER,     10, NULL,                    .step = flash_tick},
    {"snapshot",           FIRST_WORKER,     10, NULL,                    .step = snapshot_tick},
    {"delayed_flush",      FIRST_WORKER,     10, NULL,                    .step = delayed_flush_tick},
    {"usage",              FIRST_WORKER,     50, NULL,                    .step = usage_tick},
    {"balancer",           FIRST_WORKER,     10, NULL,                    .step = balancer_tick},

    /* Key groups precede the held requests, which may wait for their step. */
    {"zone_reads",         EVERY_WORKER,     10, NULL,                    .step = avoid_silent_replicas},
    {"large_requests",     EVERY_WORKER,     10, large_requests_pace,     .step = large_requests_tick},
    {"blocking",           FIRST_WORKER,      0, blocking_pace,           .step = blocking_tick},
    {"key_groups",         EVERY_WORKER,     10, NULL,                    .step = group_steps_tick},
    {"requests",           EVERY_WORKER,     10, requests_pace,           .step = requests_tick},
    {"transactions",       EVERY_WORKER,    100, NULL,                    .step = coordinators_tick},
    {"scripts",            EVERY_WORKER,     10, NULL,                    .step = script_worker_tick},
    {"bus",                EVERY_WORKER,     10, bus_pace,                .step = bus_connections_tick},
    {"streams",            EVERY_WORKER,     10, NULL,                    .step = stream_senders_tick},
    {"key_uses",           EVERY_WORKER,     10, NULL,                    .step = key_uses_send},
    {"tracking",           EVERY_WORKER,     10, NULL,                    .step = look_at_tracking},
    {"pubsub",             EVERY_WORKER,     10, pubsub_pace,             .step = pubsub_tick},
    {"acknowledgements",   EVERY_WORKER,      0, acks_pace,               .step = look_at_acks},
    {"links",              EVERY_WORKER,     10, links_pace,              .step = expire_links},

    {"sentinel",           EVERY_WORKER,     10, NULL,                    .step = sentinel_tick},
    {"moving",             EVERY_WORKER,     10, NULL,                    .step = moving_tick},
    {"lingering_closes",   EVERY_WORKER,     10, NULL,                    .step = lingering_close_tick},
    {"resets",             EVERY_WORKER,    200, NULL,                    .step = connections_tick},
    {"giving_up",          EVERY_WORKER,     30, giving_up_pace,          .step = giving_up_tick},
    {"cork",               EVERY_WORKER,      0, cork_pace,               .step = cork_tick},
    /* It counts its looks, so its pause is its unit of time. Reading ahead follows it. */
    {"unread_replies",     EVERY_WORKER,    100, unread_pace,             .step = look_at_unread},
    {"read_ahead",         EVERY_WORKER,     10, read_ahead_pace,         .step = read_ahead_tick},
    {"accepting",          EVERY_WORKER,     10, accepting_pace,          .step = accepting_tick},
    {"pause",              EVERY_WORKER,     10, pause_pace,              .step = look_at_pause},
    /* It visits every connection. `timeout` counts whole seconds. */
    {"idle_clients",       EVERY_WORKER,   1000, NULL,                    .step = close_idle_clients},
    {"reserved_places",    EVERY_WORKER,   1000, NULL,                    .step = full_ports_close_idle},

    /* At each tick, new buffers would cost a busy worker 2 %. */
    {"bus_buffers",        EVERY_WORKER,     90, NULL,                    .step = trim_bus_buffers},
    {"request_buffers",    EVERY_WORKER,     10, NULL,                    .step = trim_requests},
    {"io_uring",           EVERY_WORKER,     90, NULL,                    .step = drop_failed_ring},
    {0},
};
/* clang-format on */

#define JOB_COUNT (sizeof(node_jobs) / sizeof(node_jobs[0]) - 1)
_Static_assert(JOB_COUNT <= JOBS_MAX, "raise JOBS_MAX");

/* A loop would call each row's function through its pointer, which a lone GET would pay for. With a
 * constant row the compiler reads the table itself, and inlines the functions. */
#define ASK(row) pace = ask(row, worker, is_first_worker, pace)
#define ASK_4(row) ASK(row), ASK((row) + 1), ASK((row) + 2), ASK((row) + 3)
#define ASK_16(row) ASK_4(row), ASK_4((row) + 4), ASK_4((row) + 8), ASK_4((row) + 12)
_Static_assert(JOBS_MAX == 64, "jobs_pace asks so many rows");

/* Not inlined, so that a job which asks for nothing costs only the test of its condition. */
static __attribute__((noinline)) uint32_t quicker(uint32_t pace, uint32_t other)
{
    return min_u32(pace, other);
}

static inline __attribute__((always_inline)) uint32_t ask(size_t row, const struct worker *worker,
                                                          bool is_first_worker, uint32_t quickest)
{
    const enum job_pace pace =
        row < JOB_COUNT ? job_pace(&node_jobs[row], worker, is_first_worker) : PACE_NONE;
    return TORC_UNLIKELY(pace != PACE_NONE) ? quicker(quickest, pace) : quickest;
}

enum job_pace jobs_pace(const struct worker *worker)
{
    const bool is_first_worker = worker->index == 0;
    uint32_t pace = node_rests(worker->node) ? PACE_NONE : PACE_IDLE;
    ASK_16(0), ASK_16(16), ASK_16(32), ASK_16(48);
    return (enum job_pace)pace;
}
