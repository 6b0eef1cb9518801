/*
 * Predicts a node's misses with more or less memory. Keys whose hash is below a threshold are the
 * *sample* (SHARDS: Waldspurger, Park, Garthwaite and Ahmad, FAST 2015). For each size there is a
 * *model*: a cache as much smaller as the sample is, which evicts with the node's own evictor
 * (Waldspurger, Saemundsson, Ahmad and Park, ATC 2017). Pure; one owner.
 *
 *      entry of a key:  hash | size | time to live | its stamp and expiry in each model
 *
 * An entry lasts while some model has its key. If the entries run out, the threshold falls.
 *
 * The node knows its real misses. So the models only say how many more or fewer there would be
 * than the sample has today. Most of the sample's error is common to both, and cancels.
 */
#ifndef TORC_NODE_USAGE_HIT_CURVE_H
#define TORC_NODE_USAGE_HIT_CURVE_H

#include "node/store/store.h"

#define CURVE_POINTS 8
#define CURVE_TODAY 3 /* the point with the factor 1 */
/* One key in 64 at most. A denser sample would cost GET and SET more than 2 %. */
#define CURVE_THRESHOLD_MAX (UINT32_C(1) << 26)
#ifndef CURVE_KEYS_MAX      /* the simulator's nodes are tiny */
#define CURVE_KEYS_MAX 5120 /* 96 bytes each */
#endif

/* What each point multiplies --memory by, in rising order. */
extern const double curve_factors[CURVE_POINTS];

enum use_flag {
    USE_HIT = 1 << 0,        /* the node has read the key */
    USE_MISS = 1 << 1,       /* it has tried to */
    USE_WRITE = 1 << 2,      /* with size 0: a deletion */
    USE_NO_TOUCH = 1 << 3,   /* the read does not count for eviction */
    USE_PROTECTED = 1 << 4,  /* the key is kept: every size has it, so no model needs to */
    USE_AT_REPLICA = 1 << 5, /* the node has read its copy of the key */
    USE_EVICTION = 1 << 6,   /* the node has evicted the key; the models do not care */
};

/* What a command has done with one key, and what the key is afterwards. */
struct sampled_use {
    uint64_t hash;
    uint64_t now_ms, expire_at_ms; /* wall clock; 0 = it never expires */
    uint64_t monotonic_ms;         /* see store_set_time */
    uint32_t size;                 /* bytes; 0 = the key does not exist */
    uint16_t database;
    uint16_t flags; /* enum use_flag */
    uint16_t slot;
};

struct curve_setting {
    enum eviction_policy policy;
    uint64_t memory;              /* --memory */
    uint64_t rooms[CURVE_POINTS]; /* what each point leaves for evictable keys in primary slots */
    uint64_t filled;              /* what those keys take now */
    size_t too_small_count;       /* the first points, which cannot hold what may not be evicted */
};

/* What the node has counted of all keys since the last hit_curve_count. */
struct curve_counts {
    uint64_t reads, misses;
    uint64_t now_ms; /* wall clock */
};

/* Of the recent reads; older ones count for less. */
struct curve_estimate {
    double reads, misses;
    double extra_misses[CURVE_POINTS]; /* than today; negative: fewer */
    uint32_t sampled_keys;             /* in the model of today's size */
    /* False: the models have too few keys to stand for a cache, and not all keys fit into each. */
    bool has_enough_keys;
    size_t too_small_count; /* as in the setting; the misses of those points mean nothing */
};

struct hit_curve;

/* NULL if there is no memory. It samples nothing until it has a setting. */
struct hit_curve *hit_curve_create(void);
void hit_curve_destroy(struct hit_curve *curve);

static inline bool hit_curve_samples(uint32_t threshold, uint64_t hash)
{
    return (uint32_t)hash < threshold;
}
/* 0 while the memory is not limited. Any of the following functions may change it. */
uint32_t hit_curve_threshold(const struct hit_curve *curve);

/* Call it often, since the rooms follow the node's overhead. The counts begin anew if the policy or
 * --memory has changed. */
void hit_curve_set(struct hit_curve *curve, const struct curve_setting *setting);
/* Ignores a key that is not in the sample. */
void hit_curve_use(struct hit_curve *curve, const struct sampled_use *use);
/* Notes one of a random choice of all misses. The primary hears of hits at a replica, but not of
 * misses there. It makes up for them by the share of its own misses that it has as a replica. */
void hit_curve_note_miss(struct hit_curve *curve, bool at_replica);
/* Adds the counts, lets older ones fade, and drops some expired keys. Call it several times a
 * second. */
void hit_curve_count(struct hit_curve *curve, struct curve_counts counts);
/* Drops the keys of the databases whose bits are set. `databases` has DATABASES_MAX bits. */
void hit_curve_forget(struct hit_curve *curve, const uint64_t *databases);
/* Drops the keys of the slots that the node no longer leads. */
void hit_curve_keep_slots(struct hit_curve *curve,
                          bool (*leads)(const void *context, uint16_t slot), const void *context);
/* Zeroes the counts. The models keep their keys. */
void hit_curve_reset(struct hit_curve *curve);

void hit_curve_estimate(const struct hit_curve *curve, struct curve_estimate *out);

#endif
