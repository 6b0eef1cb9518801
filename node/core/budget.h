/*
 * The decisions about --memory: how much the keys may take, who gets room, who waits, who is
 * refused, and how much is evicted. Pure: the caller passes a copy of the ledger's figures
 * (ledger.h) and the time. node/memory/README.md lists each kind of waiting.
 *
 *   │ overhead │ copied slots │ led slots │ accounts │                │
 *   0                                   LIMIT       FULL            110 %
 *
 * *Led* slots are those of which this node is the primary, *copied* slots those of which it is a
 * replica. They share what the *overhead* leaves of --memory, by their numbers. A node evicts only
 * from its led slots, and asks the primaries to evict from the copied ones.
 *
 * All other large things are in *accounts*. They come and go quickly, so they first use the margin
 * up to WATERMARK_FULL. Keys are evicted only for bytes that do not fit there, and only if that
 * helps.
 *
 * Working memory, and growth that no account explains, cannot be judged in advance. They get only
 * the *spare* keys: those above 95 % of the led slots' part. That line does not move when keys are
 * evicted, so work that is repeated gains nothing from its last try.
 */
#ifndef TORC_NODE_CORE_BUDGET_H
#define TORC_NODE_CORE_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

/* The promise: the resident size exceeds --memory by no more than this. */
#define OVERSHOOT_PERCENT 10
#define BUDGET_LARGE (1024u * 1024) /* a request or value of this size is large */

/* Sizes of the process, in percent of --memory. */
enum watermark {
    WATERMARK_LIMIT = 100, /* keys and overhead stay below */
    WATERMARK_OVER = 101,  /* more than a measuring error above the limit: compaction is urgent */
    WATERMARK_BUSY = 103, /* the node evicts down to here for its accounts, and for a ring change */
    WATERMARK_FULL = 105, /* room is granted up to here; the rest is for work in progress */
    WATERMARK_STREAMS =
        107, /* streams pause last, because reading them frees their sender's memory */
    WATERMARK_PROMISE = 100 + OVERSHOOT_PERCENT,
};

/* The accounts up to ACCOUNT_BURSTS have a queue, and the queues are served in this order: work
 * that is nearer to its end goes first. With one common queue, two nodes could wait for each
 * other. */
enum account {
    ACCOUNT_COPIES, /* copies of large values, for a request that is inside: see headroom.h */
    /* The admission point for streams */
    ACCOUNT_EFFECTS, /* large effects, at a replica */
    /* The admission point for peers */
    ACCOUNT_PEER_REQUESTS, /* large requests that another node forwards */
    /* The admission point for clients */
    ACCOUNT_CLIENT_REQUESTS, /* large requests, until they are executed */
    ACCOUNT_INPUT,           /* input that waits: behind unread replies, in MULTI, or half sent */
    ACCOUNT_CLIENT_BUFFERS,  /* other requests of more than a few KiB, until they are answered */
    ACCOUNT_BURSTS, /* always 0: a fast sender at any admission point pauses in this queue */

    ACCOUNT_REFILLS,  /* the part of large slots that has yet to arrive; refused, never queued */
    ACCOUNT_REPLIES,  /* replies that clients have not read yet: see requests/replies/unread.h */
    ACCOUNT_OUTGOING, /* replies on their way from a helper, or to another node */
    ACCOUNT_WORK,     /* working memory of commands: see headroom.h */

    /* No key is evicted for the last accounts. They get free memory and a small allowance. */
    ACCOUNT_SNAPSHOT, /* old values that an export has yet to read: see replicas/snapshot.h */
    ACCOUNT_LOG,      /* the queue of the write-ahead log: see core/disk.h */
    ACCOUNT_BACKLOG,  /* operations that replicas have not acknowledged: see core/streams.h */
    ACCOUNT_LOADING,  /* the index and buffers for data files: see persistence/files/load.h */
    ACCOUNT_INDEXING, /* names of keys that wait to be indexed: see search/marks.h */
    ACCOUNTS
};
#define BUDGET_QUEUES (ACCOUNT_BURSTS + 1)

/* What the node knows about its slots: see memory/stock.h. Sizes are bytes. */
struct stock {
    int64_t led_permille;                    /* part of --memory for the led slots */
    int64_t final_permille;                  /* led_permille once the ring change has ended */
    int64_t even_permille;                   /* led_permille of a node that leads an even share */
    int64_t leaving;                         /* slots that are to move away, or have moved */
    int64_t awaited;                         /* slots that are to move here; an estimate */
    int64_t missing;                         /* own slots that a syncing node lacks; an estimate */
    int64_t protected_led, protected_copied; /* slots of key groups that keep their keys */
    int64_t unevictable;                     /* all that the policy may not evict; an estimate */
    bool has_moved_slots; /* slots have moved away, and the next view would drop them */
    bool gains_slots;     /* slots are to move or sync here, and may have arrived already */
    bool keys_move;       /* to or from a key group, so they may be here twice */
};

/* The figures of one node at one moment, in bytes. */
struct books {
    int64_t limit; /* --memory; 0 = none */
    int64_t kept;  /* keys and values of all slots */
    int64_t led;   /* the part of `kept` in led slots */
    int64_t freeing;
    int64_t balance[ACCOUNTS];
    /* The resident size enters only here, as the bytes that no figure above explains. */
    int64_t overhead;     /* on average, without `unused` */
    int64_t overhead_now; /* as last measured, with `unused` */
    int64_t recent_work;  /* the peak of ACCOUNT_WORK in the last moments */
    int64_t unused;       /* pages that compaction can still give back */
    struct stock stock;
    int64_t newest_large; /* the large value that was stored last; 0 = none */
    int64_t refused;      /* a refill that the node needs, and has refused for lack of room */
    int64_t full_bytes;   /* the least `kept` since the node became full; 0 = it is not full */
    bool may_evict;       /* the policy allows it */
    bool may_ask;         /* other nodes can be asked to evict */
    bool has_busy_slots;  /* long commands hold keys that can be evicted later */
    /* Moving slots adds no data to the cluster, so it should evict no keys. After a new view the
     * node is *lenient*: it may stay above WATERMARK_LIMIT until new data arrives. */
    bool is_lenient;
};

/* ---- keys ---- */

/* Limits in bytes of keys and values, worked out ahead so that a write only compares. */
struct key_limits {
    int64_t crowded; /* from here on accounts need the room: a write to led slots adds nothing */
    int64_t led;     /* the led slots' part: writes evict down to here */
    int64_t idle;    /* the node evicts led slots down to here even if nobody writes */
    int64_t all;     /* what overhead and accounts leave for all slots */
    int64_t full;    /* with more in all slots, the node is full: see memory/replica_room.h */
    int64_t indexed; /* indexes grow until all slots take so much; they follow their keys late */
};
struct key_limits budget_key_limits(const struct books *books);

static inline int64_t budget_watermark(int64_t limit, enum watermark watermark)
{
    return limit * watermark / 100;
}
/* What the overhead leaves of `size` for keys and values. They always get some room. */
int64_t budget_room_for_keys(int64_t size, int64_t overhead);
/* The same for a watermark and the average overhead. */
int64_t budget_data_part(const struct books *books, enum watermark watermark);
/* The most that one request or allocation may take. `may_pass`: it may be for another node, so
 * ignore that this node may lead fewer slots than others. */
int64_t budget_request_max(const struct books *books, bool may_pass);
/* True if a value is too large for the led slots, or its block would be evicted at once. */
bool budget_never_holds(const struct books *books, int64_t size, int64_t block, bool may_pass);
/* The new average overhead, `passed_ms` after the last one. */
int64_t budget_average_overhead(const struct books *books, int64_t passed_ms);
/* What ACCOUNT_LOG and the like may always have, also in a full node. */
int64_t budget_allowance(int64_t limit);

/* ---- slots that arrive ---- */

/* How many bytes of refills the node can take now. INT64_MAX: it awaits none. */
int64_t budget_credit(const struct books *books);
/* How many bytes are lacking for the refills in ACCOUNT_REFILLS, once freeing has ended. */
int64_t budget_refills_lack(const struct books *books);

/* ---- room for accounts ---- */

struct need {
    enum account account;
    int64_t bytes; /* that the reservation is to have; 0 = only wait while the node is full */
    int64_t
        peak; /* at an admission point: what the request will take with its copies; 0 = `bytes` */
    int64_t spared;      /* bytes of led slots that cannot be evicted meanwhile */
    bool is_stored;      /* it will become a value in a led slot */
    bool certain;        /* it cannot be refused: it goes on when no more room can be made */
    bool may_ask;        /* even copied slots within their part may be evicted for it */
    bool is_half_served; /* keys may have been evicted for its request already */
    bool is_work;        /* only spare keys may be evicted for it */
    bool is_reply;       /* it also waits until clients have read earlier replies */
    bool is_local;       /* such a reply also waits for replies to other nodes; a link must not */
    bool is_effect;      /* a stream waits for it: a replica reads or applies an effect */
    bool has_evicted;    /* its keys are gone already, and it waits only for their pages */
};

enum room_verdict { VERDICT_WAIT, VERDICT_MAKE_ROOM, VERDICT_GRANT, VERDICT_REFUSE };

struct budget_waiter {
    struct need need;
    int64_t more; /* the part of need.bytes that is not reserved yet */
    bool grows;   /* the reservation is in this account already */
    enum room_verdict verdict;
    uint64_t since_ms;
    struct budget_waiter *next, *previous;
};

/* Zeroed = nobody waits. */
struct budget_queues {
    struct budget_waiter *first[BUDGET_QUEUES];
};

struct review {
    uint64_t now_ms;
    /* Freed pages were returned just before the figures were measured. Otherwise overhead_now may
     * be too high, and the review only grants, or refuses what can never fit. */
    bool is_exact;
    bool is_stuck;    /* eviction has found no key lately */
    bool is_stopping; /* all waiting ends */
};

/* What a review has decided. Only `decided` counts unless the review was exact. */
struct room_plan {
    struct budget_waiter *decided; /* granted or refused, and out of their queues */
    int64_t wanted;                /* bytes for which room is being made */
    int64_t evict;                 /* bytes to evict from led slots */
    int64_t victim_max;            /* larger values are not worth evicting for that */
    int64_t copied_permille;       /* what primaries may leave of the copied slots; 1000 = all */
    bool starves;                  /* a reply has long been waiting for unread replies */
};

void budget_enqueue(struct budget_queues *queues, struct budget_waiter *waiter);
void budget_dequeue(struct budget_queues *queues, struct budget_waiter *waiter);
/* Judges all waiters. Adds what it grants to `books`. */
struct room_plan budget_review(struct books *books, struct budget_queues *queues,
                               struct review review);
/* True if eviction could make room for so many more bytes. For work that asks in several steps. */
bool budget_could_fit(const struct books *books, struct need need);
/* True if ACCOUNT_WORK may grow by so many bytes. Its allowance is the free memory, the margin, and
 * the room of the spare keys. */
bool budget_work_fits(const struct books *books, int64_t bytes);
/* The most that an account with a queue may have; one large request may have more. */
int64_t budget_bound(int64_t limit, enum account account);
/* The size of the process once all reservations are used. */
int64_t budget_taken(const struct books *books);

#endif
