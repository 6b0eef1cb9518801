/*
 * The ledger of --memory: what keys and values may take, and who has reserved the rest. Whatever
 * holds many bytes for a while reserves them here first, and releases them afterwards. The node
 * evicts for reservations as it does for writes: see memory/memory.h. Any thread.
 *
 *      │ overhead │ copied slots │ led slots │ reservations │        overshoot        │
 *      0                                                 LIMIT       FULL
 *
 * A reservation waits for two things: for its turn in its account, first come first served; then
 * for the resident size to leave it room below MARK_FULL.
 *
 * What is too small to reserve is measured. Beyond MARK_FULL the node is under pressure: it reads
 * little at a time, and each client has one batch of requests under way.
 */
#ifndef TORC_NODE_CORE_LEDGER_H
#define TORC_NODE_CORE_LEDGER_H

#include "base/attributes.h"
#include "node/os/spinlock.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct node;

/* The promise: the resident size exceeds --memory by no more than this. */
#define OVERSHOOT_PERCENT 10

/* Resident sizes, in percent of --memory. */
enum memory_mark {
    /* The node evicts down to here. */
    MARK_LIMIT = 100,
    /* Above the noise of measuring: the node compacts in haste, and asks others to evict. */
    MARK_OVER = 100 + OVERSHOOT_PERCENT / 10,
    /* The most that a ring change may leave the node with. Above it is room for slots in transit.
     */
    MARK_PLANNED = 100 + OVERSHOOT_PERCENT * 3 / 10,
    /* Reservations and new slots wait, and writes add no more than they evict. The rest of the
       overshoot is for what is under way by then. */
    MARK_FULL = 100 + OVERSHOOT_PERCENT / 2,
    /* Replication streams wait. They do so last, because they free their sender's memory. */
    MARK_STREAMS = 100 + OVERSHOOT_PERCENT * 7 / 10,
};

/* A client's request waits for another node, which needs room for that request too. So accounts are
 * separate: with a common one, two nodes could wait for each other. */
enum account {
    ACCOUNT_CLIENT_REQUESTS, /* large ones, from their first byte until they are executed */
    ACCOUNT_PEER_REQUESTS,   /* the same, passed on by another node */
    ACCOUNT_CLIENT_BUFFERS,  /* the first mebibyte of a request, until it is answered */
    ACCOUNT_EFFECTS,         /* large ones, at a replica */
    ACCOUNT_REFILLS,         /* the part of large slots that has yet to arrive */
    ACCOUNT_COPIES,          /* of large values, which are about to be made: see headroom.h */
    ACCOUNT_REPLIES,         /* that clients have not read yet */
    ACCOUNT_READ_AHEAD,      /* input of clients that do not read their replies yet */
    ACCOUNT_OUTGOING,        /* replies on their way from a helper, or to another node */
    ACCOUNT_SNAPSHOT, /* old values that an export has yet to read: see replicas/snapshot.h */
    ACCOUNTS
};

/* Owned by whoever has the bytes, and moves with them. Zeroed = none. */
struct reservation {
    enum account account;
    bool overdraws;  /* it alone may exceed the account's quota */
    uint64_t bytes;  /* 0 = none */
    uint64_t filled; /* so many of them are resident already */
};

/* Somebody who waits for memory. It must not move meanwhile. Zeroed = it does not wait. */
struct ledger_waiter {
    uint64_t since_ms; /* to give up by; monotonic clock; 0 = it does not wait */
    bool is_queued;    /* for its turn in `account` */
    enum account account;
    struct ledger_waiter *next, *previous; /* the ledger's lock */
};

struct ledger_account {
    _Atomic uint64_t bytes;
    _Atomic bool has_queue;
    bool is_overdrawn;           /* the ledger's lock, as the next field */
    struct ledger_waiter *queue; /* the oldest first */
};

struct ledger {
    struct spinlock lock; /* nothing else is taken under it */
    struct ledger_account accounts[ACCOUNTS];
    _Atomic uint64_t filled;        /* sum over all reservations */
    _Atomic uint64_t buffered;      /* the same in ACCOUNT_CLIENT_BUFFERS */
    _Atomic uint64_t replies_whole; /* the size of unread replies before they began to leave */
    _Atomic uint32_t waiters;       /* while there are any, workers make room in haste */
    _Atomic uint32_t starving;      /* those of them who have waited long for unread replies */
    _Atomic uint32_t copiers;       /* helpers and links that hold copies of large values */
    /* Copies outlive their helper's task: a transaction has yet to commit, a reply to leave. For so
     * many more milliseconds of measuring they do not count as overhead. */
    _Atomic int32_t copies_linger_ms;

    /* The process, as last measured. */
    _Atomic uint64_t resident, resident_at_us; /* monotonic clock */
    _Atomic uint64_t filled_since;             /* bytes that have become resident since */
    _Atomic bool under_pressure;               /* `resident` is beyond MARK_FULL */
    _Atomic uint64_t settled; /* a resident size from which the node could give nothing back */
    _Atomic int64_t overhead; /* resident bytes beyond the ledger's, averaged */
    _Atomic int64_t lasting_overhead; /* the same without what large values add for some seconds */

    /* The slots. The size of those that the node leads is all data, less `copied`, plus `led_base`:
     * so writes need not count. */
    _Atomic int64_t copied;          /* sum of all changes that primaries have sent */
    _Atomic int64_t led_base;        /* by memory_take_stock, as the next seven fields */
    _Atomic uint64_t led_permille;   /* part of --memory for the slots that the node leads */
    _Atomic uint64_t final_permille; /* the same if it had only the slots that it is to keep */
    _Atomic uint64_t leaving;        /* bytes of slots that are to move away, or have */
    _Atomic uint64_t awaited;        /* estimated bytes of slots that are to move here */
    _Atomic uint64_t missing;        /* the same of its own slots, while the node is syncing */
    _Atomic uint64_t unevictable;    /* estimated bytes that the policy may not evict */
    _Atomic bool has_moved_slots;    /* some have moved away, and the next view would drop them */
    _Atomic uint64_t even_permille;  /* led_permille of a node that leads as much as any */
    _Atomic int64_t led_ceiling;     /* for the copy whose turn it is; 0 = none */
    _Atomic uint64_t newest_large;   /* size of the last large value, which must not be evicted for
                                        its own sake; 0 = none */
    _Atomic uint64_t large_writes;   /* how many such values were stored */

    /* Histories of effects. They are part of the overhead, and shrink when keys need the room: see
     * replicas/histories.h. */
    _Atomic uint64_t histories;

    /* The size of a refill that does not fit, and that the node needs; 0 = none. Its sender keeps
     * asking. The first is of this period of measuring, the second of the one before. */
    _Atomic uint64_t refusing, refused;

    /* Nodes that are full: see ledger_is_full. */
    _Atomic uint64_t full_bytes; /* the least that this node has kept since it is; 0 = it is not */
    _Atomic int32_t full_count;  /* one if it is, and one for each stream whose replica is */

    /* Slots that change hands bring no new data into the cluster, so they should cost no keys. From
     * a new view until something needs room or new data comes, the node keeps more than
     * MARK_LIMIT. */
    _Atomic bool is_lenient;
    _Atomic int64_t least_kept; /* since that view, and since slots last arrived */
    _Atomic bool stock_is_due;  /* a new view has come since memory_take_stock */
    _Atomic bool is_shrinking;  /* eviction is behind */
};

/* In bytes; 0 = there is no limit. */
uint64_t ledger_mark(const struct node *node, enum memory_mark mark);
/* What `overhead` leaves of a resident size for keys and values. */
uint64_t ledger_data_part(uint64_t resident, const _Atomic int64_t *overhead);
/* True if the keys and values of all slots, led and copied, take the node beyond MARK_FULL. Wakes
 * the workers when that changes, so that they tell the primaries: see memory/replica_room.h. */
bool ledger_is_full(struct node *node);
/* True if this node or one of its replicas was full at the last look. */
static inline bool ledger_any_is_full(const struct ledger *ledger)
{
    return atomic_load_explicit(&ledger->full_count, memory_order_relaxed) > 0;
}

static inline uint64_t ledger_balance(const struct ledger *ledger, enum account account)
{
    return atomic_load_explicit(&ledger->accounts[account].bytes, memory_order_relaxed);
}
/* Large requests, of clients and of other nodes. */
static inline uint64_t ledger_requests(const struct ledger *ledger)
{
    return ledger_balance(ledger, ACCOUNT_CLIENT_REQUESTS) +
           ledger_balance(ledger, ACCOUNT_PEER_REQUESTS);
}
static inline bool ledger_has_queue(const struct ledger *ledger, enum account account)
{
    return atomic_load_explicit(&ledger->accounts[account].has_queue, memory_order_relaxed);
}
static inline bool ledger_is_under_pressure(const struct ledger *ledger)
{
    return atomic_load_explicit(&ledger->under_pressure, memory_order_relaxed);
}
/* True while the node is under pressure, and may get out of it by itself: by eviction, by
 * compaction, or by returning freed pages. That ends whatever clients and other nodes do. */
static inline bool ledger_is_reclaiming(const struct ledger *ledger)
{
    return ledger_is_under_pressure(ledger) &&
           atomic_load(&ledger->resident) > atomic_load(&ledger->settled);
}
static inline bool ledger_has_waiters(const struct ledger *ledger)
{
    return atomic_load_explicit(&ledger->waiters, memory_order_relaxed) > 0;
}
/* True while the node may have more keys than it can keep. It sends no slots to others then. */
static inline bool ledger_is_behind(const struct ledger *ledger)
{
    return atomic_load_explicit(&ledger->stock_is_due, memory_order_relaxed) ||
           atomic_load_explicit(&ledger->is_shrinking, memory_order_relaxed);
}

/* Raises the reservation to `bytes`, if it is its turn. False: `waiter` is queued; ask again at the
 * next tick, or call ledger_stop_waiting. */
bool ledger_reserve(struct node *node, struct reservation *reservation, enum account account,
                    uint64_t bytes, struct ledger_waiter *waiter) TORC_MUST_USE;
/* Enters bytes that are in memory already, and so cannot wait. Negative: they are gone. */
void ledger_enter(struct node *node, enum account account, int64_t bytes);
/* The same as a reservation, unless there is one. */
void ledger_adopt(struct node *node, struct reservation *reservation, enum account account,
                  uint64_t bytes);
/* Notes that so many more bytes of the reservation, if there is one, are resident. */
void ledger_fill(struct node *node, struct reservation *reservation, uint64_t bytes);
/* Takes the part for one request out of a reservation for several. */
struct reservation ledger_split(struct reservation *reservation, uint64_t bytes);
/* Gives up what is not filled yet, and the right to overdraw. Wakes the next in its account. */
void ledger_yield(struct node *node, struct reservation *reservation);
/* Ends the reservation, if there is one, and wakes the next in its account. */
void ledger_release(struct node *node, struct reservation *reservation);

/* The most that all reservations in ACCOUNT_CLIENT_BUFFERS may have. One of them may overdraw. */
uint64_t ledger_buffers_max(const struct node *node);

/* Measures the resident size, and returns it. */
uint64_t ledger_measure(struct node *node);
/* Notes that the process may have grown by so many bytes, which nobody has reserved. */
void ledger_grow(struct node *node, uint64_t bytes);
/* True if the process stays within MARK_FULL with so many bytes more. */
bool ledger_has_room(struct node *node, uint64_t bytes);
/* Notes that the waiter lacks room, so that the workers make it. Returns for how many milliseconds
 * it has waited. */
uint64_t ledger_wait(struct node *node, struct ledger_waiter *waiter);
/* It has its room, or gives up. Does nothing if it does not wait. */
void ledger_stop_waiting(struct node *node, struct ledger_waiter *waiter);

#endif
