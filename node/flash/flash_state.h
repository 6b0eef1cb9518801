/* What the files of node/flash/ share. Each group of fields says who may touch it. */
#ifndef TORC_NODE_FLASH_FLASH_STATE_H
#define TORC_NODE_FLASH_FLASH_STATE_H

#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/flash/outlook.h"
#include "node/flash/reads.h"
#include "node/os/clock.h"
#include "node/store/keys/on_flash.h"
#include "node/store/table/object.h"

/* The slots whose values a search moves. */
enum flash_side { SIDE_COPIED, SIDE_PRIMARY, FLASH_SIDES };

/* Only its thread. */
struct flash_thread {
    struct flash_search {
        struct evictor evictor;
        bool has_found;          /* a value in the slot that it is looking at */
        unsigned passed_in_vain; /* slots, while it waits for those that transactions hold */
    } searches[FLASH_SIDES];
    struct evictor evictor; /* see flash_debt_evictor */
    struct buf used;        /* struct used_key: values to move out when the round ends */
    struct buf failures;    /* pointers to the loads that have failed, and whose slot was busy */
    uint64_t loads;         /* that the thread has begun */
    uint64_t lacked_bytes;  /* of all absent values that its calls have met */
    uint64_t task_bytes;    /* a helper has loaded for its present request */
    bool has_results;       /* see flash_collect */
};

struct used_key {
    uint64_t hash;
    uint16_t slot;
};

struct flash {
    /* constant */
    flash_evictor *evict;
    pthread_t collector;
    bool has_collector, is_open;

    struct flash_file file;
    struct flash_reads reads;

    /* worker 0 */
    uint64_t survey_at_ms;
    bool primary_values; /* the last survey found values of primary slots on flash */
    struct pace pace;
    unsigned aged_slot; /* where mover_forget goes on */
    uint64_t sample_at_ms;

    /* the worker that has set `is_sampling`: see sample.c */
    _Atomic bool is_sampling;
    double movable_bytes, immovable_bytes; /* in the primary slots */
    _Atomic int64_t sampled_bytes;         /* of all keys at the last sample; any thread */

    /* any thread; worker 0 decides these at its ticks */
    _Atomic int64_t memory_max; /* with more keys and values, values move out */
    _Atomic bool is_full, has_copies, takes_copies;
    _Atomic bool moves_kept_copies;                /* see admit_kept_copies */
    _Atomic uint64_t movable_estimate;             /* bytes, for INFO: see sample.c */
    _Atomic bool has_few_movable;                  /* see sample.c */
    _Atomic bool stubs_take_half, relieves_copies; /* see flash.h */
    _Atomic uint64_t live_bytes, free_bytes;
    _Atomic uint64_t capacity; /* see space_capacity */

    /* any thread */
    _Atomic int64_t primary_bytes, kept_bytes;      /* see flash_count_slots */
    _Atomic int64_t debt;                           /* what moves to a full file have asked for */
    _Atomic int64_t excess;                         /* space_excess, kept up between surveys */
    _Atomic bool found_none[FLASH_SIDES];           /* a whole round has found no value to move */
    _Atomic int last_append[FLASH_SIDES];           /* enum append_result */
    _Atomic bool copy_was_delayed, rate_cost_a_key; /* see struct pace_facts */
    _Atomic bool has_spare_keys;                    /* see flash_note_spare_keys */
    _Atomic bool is_forced;
    _Atomic(const char *) failure; /* see flash_failure */
    _Atomic bool stays;            /* see flash_set_stays */
    _Atomic bool has_loaded_kept;  /* the mover must then look into databases that keep all keys */
    _Atomic uint64_t moved, failed_reads, evicted;

    /* The size of each slot when a search found no value to move in it. Searches pass the slot
     * until it has grown. */
    _Atomic uint32_t size_searched_in_vain[SLOT_COUNT];

    struct flash_thread threads[]; /* workers, then helpers */
};

/* The time for object_needed_ms: never 0, and its lowest bit is free. */
static inline uint32_t flash_now_ms(void)
{
    return ((uint32_t)clock_coarse_ms() & ~3u) | 2;
}

static inline struct flash_thread *flash_thread_of(const struct worker *thread)
{
    return &thread->node->flash->threads[thread->index];
}

/* For a value of a primary slot that has moved to the file, or was evicted from it. A flood can do
 * that to much of a small file between two surveys. */
static inline void flash_note_primary_growth(struct flash *flash, int64_t bytes)
{
    atomic_fetch_add(&flash->primary_bytes, bytes);
    atomic_fetch_add(&flash->excess, bytes);
}

/* The object of the slot whose stub has this address, in any database or in a refill; or NULL. Slot
 * lock held. */
struct object *flash_find(struct slot *slot, struct bytes key, uint64_t address,
                          struct keyspace **keys);

/* Tells the ledger that a keyspace of the slot had `before` bytes. Returns by how many it has
 * shrunk. Slot lock held. */
int64_t flash_account(struct node *node, const struct slot *slot, const struct keyspace *keys,
                      size_t before);

/* True if the key may not be evicted. */
bool flash_is_kept(const struct worker *thread, const struct keyspace *keys,
                   const struct object *object);

/* Counts and logs a read that has failed. `error` as in struct flash_read. Any thread. */
void flash_note_failure(struct node *node, int error);

/* ---- loads.c ---- */

/* The thread's `wanted` objects: see object_want. */
struct wanted {
    struct object **objects;
    size_t count;
    uint64_t absent_bytes;
    const struct object *lost; /* one of them; NULL = none */
};

/* Removes the duplicates. Borrowed until loads_fetch or loads_forget. */
struct wanted loads_wanted(void);
void loads_forget(void);
/* As flash_fetch. `retries_lost`: lost values are read again, and count as absent. */
enum flash_fetched loads_fetch(struct node *node, struct worker *thread, struct slot *slot,
                               struct wanted wanted, bool retries_lost);
/* Goes on with the failed loads whose slots were busy. `worker` NULL: drops them. */
void loads_retry_failures(struct flash_thread *own, struct worker *worker);

/* ---- spare_keys.c ---- */

/* Starts the open file: with its keys if it was kept, and otherwise empty. As flash_file_start. */
int spare_keys_start_file(struct node *node, const struct view *remembered) TORC_MUST_USE;
/* Frees `wanted` bytes of memory, if it can. No slot lock may be held. */
void spare_keys_drop(struct node *node, int64_t wanted);

/* ---- calls.c, mover.c, sample.c and collector.c ---- */

/* Installed as node->call_with_values. */
void flash_call(struct call *call, void (*run)(struct call *call));
/* Has searches look at some slots again, since a value can become movable without a change of its
 * slot's size. Worker 0, at each survey. */
void mover_forget(struct flash *flash, unsigned slot_count);
/* True if a value without a stub has a type, a size and an expiry with which it may move. */
bool mover_is_worth_writing(const struct worker *thread, struct keyspace *keys,
                            const struct object *object);
/* Decides has_few_movable. Worker 0, at each survey. */
void sample_values(struct worker *worker, uint64_t now_ms);
/* Decides it again at once if the keys have grown much. Any worker. */
void sample_after_growth(struct worker *worker);
/* The collector's thread; `node` is a struct node. */
void *collector_run(void *node);

#endif
