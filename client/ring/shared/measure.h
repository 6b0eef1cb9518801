/*
 * The keys, bytes and operations per second of each slot, from the CLUSTER SLOT-STATS of its
 * primary, and the reads that its replicas answer. Pure; one owner.
 */
#ifndef TORC_CLIENT_RING_MEASURE_H
#define TORC_CLIENT_RING_MEASURE_H

#include "base/limits.h"
#include "ring/view/view.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stdint.h>

struct replica_measure {
    bool known;
    uint64_t commands; /* in this slot, since the node started */
    double ops;        /* a second; by measure_set_ops */
};

/* One copy of one slot. */
struct slot_measure {
    bool known;
    bool is_busy; /* a long command held it, so it is not known */
    uint64_t keys;
    uint64_t bytes;       /* in memory */
    uint64_t flash_bytes; /* of values that are only on flash */
    uint64_t commands;    /* at its primary, since that node started */
    double ops;           /* a second, at its primary; by measure_set_ops */

    struct replica_measure replicas[COPIES_MAX - 1]; /* in the order of view_owners */
};

/* Rank 0 is the primary. */
static inline double measure_ops_at(const struct slot_measure *slot, size_t rank)
{
    return rank == 0 ? slot->ops : slot->replicas[rank - 1].ops;
}

static inline double measure_all_bytes(const struct slot_measure *slot)
{
    return (double)slot->bytes + (double)slot->flash_bytes;
}

struct measure {
    struct slot_measure slots[SLOT_COUNT];
    bool has_ops;
    double ops_of_one; /* what one command adds to `ops` */
};

/* Adds a node's reply. If two nodes report the same slot, the later reply counts. After an error or
 * a malformed reply the node's slots stay unknown. */
void measure_read(struct measure *measure, const redisReply *reply);
/* After all calls of measure_read: adds the reply of view->nodes[node] to ORDERBY replica-commands.
 */
void measure_read_replica(struct measure *measure, const redisReply *reply, const struct view *view,
                          size_t node);

/* Computes each slot's `ops` from a measure that was taken `seconds` earlier. A slot whose primary
 * has changed meanwhile counts as idle. */
void measure_set_ops(struct measure *measure, const struct measure *before, double seconds);

/* True if a slot is unknown because it was busy. */
bool measure_has_busy(const struct measure *measure);
/* The number of slots that no node has measured. */
uint32_t measure_unknown(const struct measure *measure);

#endif
