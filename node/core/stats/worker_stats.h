/*
 * Counters of one worker. Only that worker writes them, and any thread reads them; relaxed. They
 * only grow: see totals.h.
 */
#ifndef TORC_NODE_CORE_STATS_WORKER_STATS_H
#define TORC_NODE_CORE_STATS_WORKER_STATS_H

#include "node/core/stats/eviction_cause.h"
#include "node/memcached/counters.h"

#include <stdatomic.h>
#include <stdint.h>

#define JOBS_MAX 64 /* rows in the table of background jobs */

/* How a copy comes up to date: by a refill, by catching up, or not as it was offered. */
enum resync_kind { RESYNC_FULL, RESYNC_PARTIAL, RESYNC_DECLINED, RESYNC_KIND_COUNT };

struct worker_stats {
    _Atomic uint64_t connections_accepted, connections_rejected;
    _Atomic uint64_t commands, commands_proxied, commands_from_peers;
    _Atomic uint64_t bytes_in, bytes_out;
    _Atomic uint64_t busy_us, waited_us; /* see overload.h */
    _Atomic uint64_t turns_postponed, newcomers_postponed, accepts_postponed;
    _Atomic uint64_t reads_dropped, reads_returned; /* of clients, and to peers */
    _Atomic uint64_t clients_given_up;              /* see requests/machine/giving_up.h */
    _Atomic uint64_t reads_repeated; /* of its clients: see requests/fanout/checked_read.h */
    _Atomic uint64_t hits, misses;
    _Atomic uint64_t expired, expired_fields, evicted, compacted;
    _Atomic uint64_t evicted_queues;             /* lists and streams without an expiry */
    _Atomic uint64_t compressed, not_compressed; /* values that did shrink, and that did not */
    _Atomic uint64_t expanded, compress_ns, expand_ns;
    _Atomic uint64_t error_replies, protocol_errors, moved_replies, wouldwait_replies;
    _Atomic uint64_t replica_reads;
    _Atomic uint64_t commands_to_other_zones, bytes_to_other_zones;
    _Atomic uint64_t transactions_committed, transactions_restarted; /* over several slots */
    _Atomic uint64_t transactions_merged; /* its clients' EXECs that have committed with others */
    _Atomic uint64_t changes;             /* writes in slots that the node leads */
    _Atomic uint64_t effects_sent, effects_applied, effects_refused;
    _Atomic uint64_t refill_bytes, refill_keys; /* sent to fill slots that move or lack data */
    _Atomic uint64_t catch_ups;                 /* copies that got what they had missed */
    _Atomic uint64_t slots_unchanged, keys_unchanged; /* that refills did not have to send here */
    /* The node counts each kind at most once in a view. */
    _Atomic uint64_t resyncs[RESYNC_KIND_COUNT];
    _Atomic uint64_t check_ranges_sent, check_ranges_compared, check_ranges_differing;
    _Atomic uint64_t clients_moved, streams_moved; /* to other workers */
    _Atomic uint64_t wakes; /* by other threads, which have handed it something */
    _Atomic uint64_t memcached[MEMCACHED_COUNTER_COUNT];
    _Atomic uint64_t evicted_for[EVICTION_CAUSES];          /* their sum is `evicted` */
    _Atomic uint64_t job_calls[JOBS_MAX], job_us[JOBS_MAX]; /* by row: see job_schedule.h */
};

/* Each counter has one writer, so that adding needs no locked instruction. */
static inline void stat_add(_Atomic uint64_t *counter, uint64_t amount)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + amount,
                          memory_order_relaxed);
}
static inline uint64_t stat_read(const _Atomic uint64_t *counter)
{
    return atomic_load_explicit(counter, memory_order_relaxed);
}

#endif
