/*
 * Decides which transactions over slots wait, which travel together, and which go alone: see
 * merging.h. A transaction is a *member*, and what is sent is a *merge* of one or more members.
 *
 *                            ┌──────── its slots are free ────────┐
 *      client ─► ready ─► the door ─► waits at one slot ─► in a merge, under way ─► ready
 *                            ↕
 *                          aside
 *
 * 1. A client has at most one merge under way. Only its oldest member waits at a slot.
 * 2. A merge owns the free slots that its writing members name. A writing member that names an
 *    owned slot waits at the lowest such slot. It waits only once, so it cannot starve.
 * 3. When the owner ends, the oldest waiter begins the next merge, with that slot as its home. The
 *    other waiters join if they fit. So does each client's next member, if its slots are free.
 * 4. An owner that takes too long loses its slots, and all their waiters go.
 * 5. A member goes alone, and ignores rule 2, if its merge was refused. So do a client's members
 *    for a while after an error.
 * 6. For a while after a large reply, each of a client's members takes its turn without others.
 * 7. Writing members wait at the *door*, in order, while the owned slots times their own keys are
 *    more than `owned_max`. They would mostly meet locks, and restart each other. A member whose
 *    merge was refused has passed the door already.
 * 8. A writing member that needs a silent node stands *aside*. It returns to the front of the door
 *    when no node is silent, and expires when it has stood aside for `timeout_ms`.
 *
 * Only rule 1 is needed for correctness. The work is proportional to the members that are added and
 * sent, however many wait. Pure, and allocates nothing. One thread.
 */
#ifndef TORC_NODE_TRANSACTIONS_MERGE_MERGE_QUEUE_H
#define TORC_NODE_TRANSACTIONS_MERGE_MERGE_QUEUE_H

#include "base/limits.h"
#include "ring/slot.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MERGE_KEYS_MAX 256                 /* with more, a transaction may wait for memory */
#define MERGE_SIZE_MAX (REQUEST_LARGE / 4) /* bytes of its members' requests */
#define MERGE_SKIPS_MAX 256                /* waiters that a merge passes because they do not fit */
#define MERGE_ALONE_MS 1000                /* see rules 5 and 6 */

/* A member may first wait for a merge that is stuck, and then join one that gets stuck. These two
 * limits bound the two delays. Both grow by four times the usual duration of a merge. */
#define MERGE_STALL_MS 50     /* see rule 4 */
#define MERGE_PATIENCE_MS 150 /* see struct merged_terms */

#define MERGE_ASIDE_LOOK_MS 10 /* between two looks whether a node is still silent */

#define MERGE_NO_HOME SLOT_COUNT

/* What one request has only once. So only members of the same kind merge. */
struct member_kind {
    uint64_t groups_version;
    uint32_t missed_user_changes;
    uint16_t database;
    uint8_t protocol;
};

/* The caller owns it, and must not move it between merge_queue_add and merge_queue_remove. */
struct member {
    /* set by the caller */
    struct merge_client *client;
    struct member_kind kind;
    const uint16_t *slots; /* one for each key */
    size_t key_count, command_count;
    size_t size; /* of its request, in bytes */
    bool writes;
    bool is_single;  /* it cannot be merged, so it ignores rule 2 */
    bool goes_alone; /* may be set whenever the member is not under way */

    /* set by the queue */
    bool has_expired; /* by rule 8; it is the only member of its merge, and must not be sent */
    uint64_t expires_at_ms; /* by merge_queue.aside_ms; 0 = it has not stood aside */
    struct member *next_in_merge;
    struct member *next, *previous; /* of its client */
};

/* Valid from merge_queue_take until merge_queue_end. */
struct merge {
    struct member *first, *last; /* in the order of execution, linked by next_in_merge */
    size_t member_count;
    /* A slot of the first member. MERGE_NO_HOME: that member is sent as it is, and no other. */
    uint16_t home;

    /* private */
    bool takes_all; /* see rule 4 */
    bool has_stalled;
    size_t key_count, size, reply_size;
    uint64_t sent_ms;
    struct merge *next, *previous;
};

/* What a client's reads, or its writes, have replied lately. */
struct reply_history {
    size_t size;             /* bytes for each command; 0 = unknown */
    uint64_t alone_until_ms; /* see rule 5 */
    uint64_t large_until_ms; /* see rule 6 */
};

/* Zeroed = new. The caller owns it, and may free it when it has no members. */
struct merge_client {
    struct member *first; /* the oldest; those under way come before the others */
    size_t size;          /* of its members' requests, in bytes */

    /* private */
    struct reply_history replies[2]; /* by member.writes */
    bool is_ready;
    struct merge_client *next, *previous; /* ready, at the door, aside, or at a slot */
    struct merge merge;                   /* the one that begins with its oldest member */
};

/* Zeroed = empty. */
struct merge_queue {
    /* set by the caller */
    uint64_t timeout_ms; /* see rule 8; half of it bounds the two limits above */
    size_t owned_max;    /* see rule 7 */
    bool (*needs_silent_node)(const struct member *member); /* NULL while no node is silent */

    /* private */
    struct merge_client *ready;        /* their oldest members have not looked at the slots yet */
    struct merge_client *door, *aside; /* the oldest first */
    uint64_t aside_ms;                 /* a clock that runs only while members stand aside */
    uint64_t looked_ms;                /* when that clock was last set */
    size_t owned_count;                /* slots that have an owner */
    struct merge *opened;              /* have their first member, and are about to be sent */
    struct merge *under_way;           /* the oldest first */
    struct merge *stalled;             /* under way too, but without slots */
    size_t waiter_count;
    uint64_t usual_us;     /* the usual duration of a merge that writes */
    size_t reply_sizes[2]; /* the last of any client, for clients without a history */
    struct merge_slot {
        struct merge *owner;          /* NULL = free */
        struct merge_client *waiters; /* the oldest first; only if there is an owner */
    } slots[SLOT_COUNT];
};

bool member_names_slot(const struct member *member, uint16_t slot);

/* Adds a member behind those of its client. */
void merge_queue_add(struct merge_queue *queue, struct member *member);
/* The next merge to send; NULL if there is none. Times are by any clock that never goes back. */
struct merge *merge_queue_take(struct merge_queue *queue, uint64_t now_ms);
/* The merge has its reply. Before the next merge_queue_take, the caller must remove each of its
 * members, or set its `goes_alone` to have it sent again. */
void merge_queue_end(struct merge_queue *queue, struct merge *merge, bool has_committed,
                     uint64_t now_ms);
/* Removes a member of a merge that has ended. `reply_size` is SIZE_MAX after an error. */
void merge_queue_remove(struct merge_queue *queue, struct member *member, size_t reply_size,
                        uint64_t now_ms);

/* True if merge_queue_take has work to do now. */
bool merge_queue_is_due(const struct merge_queue *queue);
/* When to call merge_queue_take at the latest, for rules 4 and 8; UINT64_MAX if nobody waits. */
uint64_t merge_queue_due_ms(const struct merge_queue *queue);
/* See struct merged_terms. */
uint64_t merge_queue_patience_ms(const struct merge_queue *queue);
/* Any merge that was taken and has not ended; NULL if there is none. */
struct merge *merge_queue_any_under_way(const struct merge_queue *queue);

#endif
