/*
 * Schedules refills and catch-ups, which send a slot's members the data that they lack. Each worker
 * does this for the slots whose streams it sends: a little at a time, one slot after the other.
 *
 * --migration-rate limits the bytes that are sent for slots in service, and refill_pace.h the time
 * that they take beside clients. Urgent slots (copy_is_urgent) go first, then those of a high risk.
 *
 * Each worker has one instance. Only that worker may touch it, except for the fields marked
 * otherwise.
 */
#ifndef TORC_NODE_REPLICAS_REFILLS_H
#define TORC_NODE_REPLICAS_REFILLS_H

#include "base/limits.h"
#include "replication/refill_pace.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;
struct slot;
struct worker;

#define REFILL_PLACES SLOT_COUNT

/* A set of the worker's slots. Place p stands for slot p * worker_count + index. */
struct refill_set {
    uint64_t words[REFILL_PLACES / 64];
    uint32_t count; /* of places in the set */
    uint32_t place; /* the next one to look at */
    uint32_t idle;  /* places looked at since something was last sent or acknowledged */
};

struct refills {
    /* Any thread: slots that may have members to attach. */
    _Atomic bool due;        /* all slots of this worker */
    _Atomic bool marked_any; /* some bits of `marked` are set */
    _Atomic uint64_t marked[REFILL_PLACES / 64];

    _Atomic uint32_t left; /* any thread may read: slots that recently had members to attach */
    /* Likewise: until they are done, at the pace so far. 0 = not known. */
    _Atomic uint32_t seconds_left;
    _Atomic uint64_t data_bytes; /* likewise: see refills_data_bytes */
    uint32_t began_count;        /* `left` when it last grew */
    uint64_t began_us;           /* when that was; monotonic clock */

    bool again;                             /* call refills_step again at once */
    struct refill_set pending;              /* slots that may have members to attach */
    struct refill_set urgent;               /* the pending slots that are urgent */
    struct refill_set by_risk[PACED_RISKS]; /* the pending slots, by their risk before they begin */
    /* The urgent slots whose next slice is being read from flash, or has been. They go first, and
     * are few, since those values stay in memory until they are sent. */
    struct refill_set loading;
    struct refill_set comparing; /* the urgent slots for which copy_is_comparing */
    /* The pending slots that can progress without sending: see copy_awaits. */
    struct refill_set waiting;
    uint16_t lacking[REFILL_PLACES];       /* for pending slots: see copy_lacking */
    uint64_t without_room[NODES_MAX / 64]; /* in this round: peers whose streams are full */
    double allowance;                      /* bytes that may still be sent; negative = overdrawn */
    uint64_t allowed_us;     /* when `allowance` was last computed; this and the following times:
                                monotonic clock */
    uint64_t look_at_us;     /* when to look at the waiting slots next */
    uint64_t asked_until_us; /* until then the node counts as having clients */
    uint64_t commands_seen;
    /* A slot whose refill waits for a transaction: see slot_turns.h; NULL = none. */
    struct slot *awaited;
    size_t backlog_max; /* temporary limit on a stream's backlog; 0 = the default */
    struct refill_pace pace;
};

/* True if some slot may have members to attach. */
static inline bool refills_wanted(const struct refills *refills)
{
    return refills->pending.count > 0 ||
           atomic_load_explicit(&refills->due, memory_order_relaxed) ||
           atomic_load_explicit(&refills->marked_any, memory_order_relaxed);
}
/* Any thread: the slot may have members to attach. The caller wakes the slot's worker if that is
 * urgent. */
void refills_note_due(struct node *node, uint16_t slot);
/* The limit for a stream's backlog above which a refill adds nothing to it. It bounds the memory
 * for a replica that is out of reach. While there are clients it is lower, because their writes are
 * acknowledged only after everything in front of them in the stream. `worker` may be NULL. */
size_t refills_backlog_max(const struct worker *worker);
/* What all workers of the node have yet to send. Any thread. */
struct refills_left {
    uint32_t slots;
    uint32_t seconds; /* 0 = not known */
};
struct refills_left refills_left(const struct node *node);
/* The bytes that all workers have ever sent of slots. A refill that is only announced, and refused,
 * adds nothing. Any thread. */
uint64_t refills_data_bytes(const struct node *node);
/* Does a round of refills if one is due. `busy_us`: the time since the worker woke. */
void refills_step(struct worker *worker, uint64_t busy_us);

#endif
