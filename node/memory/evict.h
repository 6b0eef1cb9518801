/* Evicts keys from the slots that this node serves, by the configured policy. */
#ifndef TORC_NODE_MEMORY_EVICT_H
#define TORC_NODE_MEMORY_EVICT_H

#include "node/core/stats/eviction_cause.h"
#include "node/store/store.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct evictor;
struct keyspace;
struct node;
struct object;
struct slot;
struct tenant;
struct worker;

/* The keys that may be evicted, and why. */
struct evict_scope {
    enum eviction_cause cause;
    uint16_t replica;         /* only slots that this peer replicates; COPY_PEER_NONE = all */
    uint16_t slot_plus_one;   /* only that slot; 0 = all */
    uint64_t spared_size;     /* values of at least so many bytes count as kept; 0 = none do */
    uint64_t value_bytes_max; /* a larger victim stays, but does not count as kept */
    /* Keys are evicted only while the primary slots exceed this limit; NULL = always. Many
     * workers see the same excess, and one large value may be enough for all of them. */
    const _Atomic int64_t *primary_max;
    /* The least excess over primary_max for which last resorts may go, if no other key may: see
     * struct filter in evict.c. 0 = they need no excess; INT64_MAX = they always stay. */
    int64_t last_resorts_excess;
    const struct tenant *tenant; /* only its keys; NULL = all */
    bool only_on_flash;          /* only keys whose values are */
    bool waits_for_disk;         /* a value that flash will take in a moment is not evicted */
};

struct eviction {
    uint64_t bytes;     /* that were evicted, or moved to flash */
    bool found_none;    /* a whole round has found no more keys that may be evicted; or no lease */
    bool lacks_victims; /* neither this search nor the last whole round has found such a key */
    bool is_needless;   /* another worker is making the room, or the disk is */
    bool met_lock; /* the search had to skip a slot that is locked, or that is not served now */
};

/* True while a search index has yet to free the entries of many deleted keys. Entries are often
 * larger than their keys, so evicting meanwhile would take far too many keys. */
bool evict_should_wait(const struct node *node);
/* True while a change of key groups deletes the old copies of its keys. The ticks evict nothing
 * meanwhile: they would take the keys that have just moved, for memory that is about to be free. */
bool evict_awaits_cleaning(const struct worker *worker);
/* True if writes that add data should wait for that too, because they have used up the gap. */
bool evict_holds_writes(const struct node *node);
/* About how many keys eviction chooses from. Reads all slots, without a lock. */
size_t evict_key_count(struct node *node);
/* A flash_evictor: see flash/flash.h. */
bool evict_one(struct worker *worker, struct slot *slot, struct keyspace *keys,
               const struct object *object, enum eviction_cause cause);

/* Evicts until `wanted` bytes are gone, but for no longer than a client may wait unnoticed. If this
 * node's memory is short, a chosen value moves to flash instead where it can. No slot lock may be
 * held. */
struct eviction evict_some(struct worker *worker, struct evictor *evictor,
                           const struct evict_scope *scope, uint64_t wanted);

/* What evict_until works towards. Other threads write and evict meanwhile, so each step measures
 * the excess anew. */
struct evict_goal {
    /* Frees a part of the excess, as a rule by one call of evict_some, and sets *done. False if
     * there is no excess. `freed`: the bytes of the earlier steps. */
    bool (*step)(void *context, uint64_t freed, struct eviction *done);
    void *context;
};

enum evict_end {
    EVICT_REACHED_GOAL,
    EVICT_FOUND_NONE,
    EVICT_MUST_WAIT, /* for whatever else is making the room */
    EVICT_PAUSED,    /* at the deadline, or at a locked slot */
};

struct evict_result {
    enum evict_end end;
    uint64_t bytes; /* of all steps */
};

/* Takes steps until the goal is reached, or the deadline has passed on the monotonic clock. It
 * always takes the first step. No slot lock may be held. */
struct evict_result evict_until(struct evict_goal goal, uint64_t deadline_us);

#endif
