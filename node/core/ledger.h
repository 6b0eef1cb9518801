/*
 * The ledger does the accounting for --memory: how much keys and values may take, and who has
 * reserved the rest. Code that holds many bytes for a while reserves them here first, and releases
 * them afterwards. The node evicts for reservations as it does for writes: see memory/memory.h. Any
 * thread.
 *
 *   │ overhead │ copied slots │ led slots │ reservations │        overshoot        │
 *   0                                                 LIMIT       FULL
 *
 * *Led* slots are those of which this node is the primary, *copied* slots those of which it is a
 * replica. *Overhead* is the resident memory that the ledger does not explain otherwise.
 *
 * A reservation first waits for its turn in its account, first come first served. It then waits
 * until the resident size leaves room for it below MARK_FULL.
 *
 * Allocations too small to reserve show in the measured resident size. Beyond MARK_FULL the node is
 * *under pressure*: it reads little at a time, and each client has one batch of requests in flight.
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
    /* Clearly above the limit: the node compacts urgently, and asks other nodes to evict. */
    MARK_OVER = 100 + OVERSHOOT_PERCENT / 10,
    /* The most that a ring change may plan for this node. The rest is for slots in transit. */
    MARK_PLANNED = 100 + OVERSHOOT_PERCENT * 3 / 10,
    /* Reservations and new slots wait, and writes add no more than they evict. The rest of the
     * overshoot is for work that is already in progress. */
    MARK_FULL = 100 + OVERSHOOT_PERCENT / 2,
    /* Replication streams wait. They are stopped last, because reading them frees their sender's
     * memory. */
    MARK_STREAMS = 100 + OVERSHOOT_PERCENT * 7 / 10,
};

/* Each kind of reservation has its own account. A client's request may wait for another node, which
 * needs memory for it too; with one common account, two nodes could deadlock. */
enum account {
    ACCOUNT_CLIENT_REQUESTS, /* large requests, from their first byte until executed */
    ACCOUNT_PEER_REQUESTS,   /* large requests that another node has forwarded */
    ACCOUNT_CLIENT_BUFFERS,  /* the first mebibyte of a request, until it is answered */
    ACCOUNT_EFFECTS,         /* large effects, at a replica */
    ACCOUNT_REFILLS,         /* the part of large slots that has yet to arrive */
    ACCOUNT_COPIES,          /* copies of large values, about to be made: see headroom.h */
    ACCOUNT_REPLIES,         /* replies that clients have not read yet */
    ACCOUNT_READ_AHEAD,      /* input of clients that do not read their replies yet */
    ACCOUNT_OUTGOING,        /* replies on their way from a helper, or to another node */
    ACCOUNT_SNAPSHOT, /* old values that an export has yet to read: see replicas/snapshot.h */
    /* The node never evicts for the next two accounts, and ledger_allowance bounds them. */
    ACCOUNT_LOG,     /* the queue of the write-ahead log: see core/disk.h */
    ACCOUNT_BACKLOG, /* operations that replicas have not acknowledged: see core/streams.h */
    ACCOUNT_LOADING, /* the index and buffers for data files: see persistence/files/load.h */
    ACCOUNTS
};

/* Reserved memory. It belongs to whoever holds the bytes, and moves with them. Zeroed = none. */
struct reservation {
    enum account account;
    bool overdraws;  /* this is the one reservation that may exceed the account's quota */
    uint64_t bytes;  /* 0 = none */
    uint64_t filled; /* how many of the bytes are resident already */
};

/* State of waiting for memory. It must not be moved while it waits. Zeroed = not waiting. */
struct ledger_waiter {
    uint64_t since_ms; /* when the wait began; monotonic clock; 0 = not waiting */
    bool is_queued;    /* for its turn in `account` */
    enum account account;
    struct ledger_waiter *next, *previous; /* the ledger's lock */
};

struct ledger_account {
    _Atomic uint64_t bytes;
    _Atomic bool has_queue;
    bool is_overdrawn;           /* this and `queue`: the ledger's lock */
    struct ledger_waiter *queue; /* the oldest first */
};

struct ledger {
    struct spinlock lock; /* nothing else is taken under it */
    struct ledger_account accounts[ACCOUNTS];
    _Atomic uint64_t filled;        /* sum of `filled` over all reservations */
    _Atomic uint64_t buffered;      /* that sum for ACCOUNT_CLIENT_BUFFERS alone */
    _Atomic uint64_t replies_whole; /* size of unread replies, including parts already sent */
    _Atomic uint32_t waiters;       /* while there are any, workers make room urgently */
    _Atomic uint32_t starving;      /* waiters that have waited long for unread replies */
    _Atomic uint32_t copiers;       /* helpers and links that hold copies of large values */
    /* Copies outlive their helper's task, until a transaction commits or a reply is sent. For so
     * many more milliseconds, growth of the process is not counted as overhead. */
    _Atomic int32_t copies_linger_ms;

    /* The process, as last measured. */
    _Atomic uint64_t resident, resident_at_us; /* monotonic clock */
    _Atomic uint64_t filled_since;             /* bytes that have become resident since */
    _Atomic bool under_pressure;               /* `resident` is beyond MARK_FULL */
    _Atomic uint64_t settled;                  /* a resident size that the node could not reduce */
    _Atomic int64_t overhead;                  /* resident bytes beyond the ledger's, averaged */
    _Atomic int64_t lasting_overhead; /* long-term overhead, without spikes from large values */

    /* The slots. The size of the led slots is computed as all data - `copied` + `led_base`, so that
     * writes need not update a counter. */
    _Atomic int64_t copied;          /* sum of all changes that primaries have sent */
    _Atomic int64_t led_base;        /* memory_take_stock sets this and the next seven fields */
    _Atomic uint64_t led_permille;   /* part of --memory for the slots that the node leads */
    _Atomic uint64_t final_permille; /* led_permille once the ring change has ended */
    _Atomic uint64_t leaving;        /* bytes of slots that are to move away, or have moved */
    _Atomic uint64_t awaited;        /* estimated bytes of slots that are to move here */
    _Atomic uint64_t missing;        /* estimated bytes of own slots that a syncing node lacks */
    _Atomic uint64_t unevictable;    /* estimated bytes that the policy may not evict */
    _Atomic bool has_moved_slots;    /* slots have moved away, and the next view would drop them */
    _Atomic uint64_t even_permille;  /* led_permille of a node that leads an even share */
    _Atomic int64_t led_ceiling;     /* limit on led slots, to make room for a copy; 0 = none */
    /* Size of the last large value stored, which must not be evicted to make room for itself; 0
     * = none. */
    _Atomic uint64_t newest_large;
    _Atomic uint64_t large_writes; /* how many large values were stored */

    /* Histories of effects. They are part of the overhead, and shrink when keys need the room: see
     * replicas/histories.h. */
    _Atomic uint64_t histories;

    /* The size of a refill that this node needs but has refused for lack of room; 0 = none. The
     * sender keeps asking. `refusing` is for the present measuring period, `refused` for the
     * previous. */
    _Atomic uint64_t refusing, refused;

    /* Nodes that are full: see ledger_is_full. */
    _Atomic uint64_t full_bytes; /* least data size since this node became full; 0 = not full */
    /* Counts this node if it is full, and each stream to a full replica. */
    _Atomic int32_t full_count;

    /* Moving slots adds no data to the cluster, so it should evict no keys. After a new view the
     * node is *lenient*: it may stay above MARK_LIMIT until something needs room or new data
     * arrives. */
    _Atomic bool is_lenient;
    _Atomic int64_t least_kept; /* least data size since that view, and since slots last arrived */
    _Atomic bool stock_is_due;  /* a new view has come since memory_take_stock */
    _Atomic bool is_shrinking;  /* eviction has not caught up with the limit */
};

/* The mark in bytes; 0 = there is no limit. */
uint64_t ledger_mark(const struct node *node, enum memory_mark mark);
/* The part of a resident size that is left for keys and values, after `overhead`. */
uint64_t ledger_data_part(uint64_t resident, const _Atomic int64_t *overhead);
/* True if the keys and values of all slots, led and copied, take the node beyond MARK_FULL. Wakes
 * the workers when that changes, so that they tell the primaries: see memory/replica_room.h. */
bool ledger_is_full(struct node *node);
/* True if this node or one of its replicas was full when last checked. */
static inline bool ledger_any_is_full(const struct ledger *ledger)
{
    return atomic_load_explicit(&ledger->full_count, memory_order_relaxed) > 0;
}

static inline uint64_t ledger_balance(const struct ledger *ledger, enum account account)
{
    return atomic_load_explicit(&ledger->accounts[account].bytes, memory_order_relaxed);
}
/* Bytes reserved for large requests, of clients and of other nodes. */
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
/* True while the node is under pressure, but can free memory by itself: by eviction, by compaction,
 * or by returning freed pages. This state ends no matter what clients and other nodes do, so it is
 * safe to wait for. */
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

/* Raises the reservation to `bytes`, if it is the caller's turn. False: `waiter` is queued; ask
 * again at the next tick, or call ledger_stop_waiting. */
bool ledger_reserve(struct node *node, struct reservation *reservation, enum account account,
                    uint64_t bytes, struct ledger_waiter *waiter) TORC_MUST_USE;
/* Accounts for bytes that are in memory already, and so cannot wait. Negative: they were freed. */
void ledger_enter(struct node *node, enum account account, int64_t bytes);
/* As ledger_enter, but records the bytes in `reservation`. Does nothing if that is in use. */
void ledger_adopt(struct node *node, struct reservation *reservation, enum account account,
                  uint64_t bytes);
/* Notes that so many more bytes of the reservation, if there is one, are resident. */
void ledger_fill(struct node *node, struct reservation *reservation, uint64_t bytes);
/* Splits one request's part off a reservation that covers several requests. */
struct reservation ledger_split(struct reservation *reservation, uint64_t bytes);
/* Gives back the unfilled part of the reservation, and its right to overdraw. Wakes the account's
 * next waiter. */
void ledger_yield(struct node *node, struct reservation *reservation);
/* Ends the reservation, if there is one, and wakes the account's next waiter. */
void ledger_release(struct node *node, struct reservation *reservation);

/* The most that all reservations in ACCOUNT_CLIENT_BUFFERS may have. One of them may overdraw. */
uint64_t ledger_buffers_max(const struct node *node);

/* What ACCOUNT_LOG or ACCOUNT_BACKLOG may hold now: the memory that is free under --memory without
 * these two accounts, plus a small part of the overshoot. UINT64_MAX: there is no limit. Cheap. */
uint64_t ledger_allowance(const struct node *node);

/* Measures the resident size, and returns it. */
uint64_t ledger_measure(struct node *node);
/* Notes that the process may have grown by so many bytes, which nobody has reserved. */
void ledger_grow(struct node *node, uint64_t bytes);
/* True if the process stays within MARK_FULL with so many bytes more. */
bool ledger_has_room(struct node *node, uint64_t bytes);
/* Notes that the waiter lacks memory, so that the workers free some. Returns for how many
 * milliseconds it has waited. */
uint64_t ledger_wait(struct node *node, struct ledger_waiter *waiter);
/* Ends the wait, because the waiter has its memory or gives up. Does nothing if it is not
 * waiting. */
void ledger_stop_waiting(struct node *node, struct ledger_waiter *waiter);

#endif
