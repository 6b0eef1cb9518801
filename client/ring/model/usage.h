/*
 * Adds up the nodes' replies to INFO prefixes and INFO curve. Pure.
 */
#ifndef TORC_CLIENT_RING_USAGE_H
#define TORC_CLIENT_RING_USAGE_H

#include "base/buf.h"

#include <stdint.h>

#define PREFIX_TEXT_SIZE 128
#define CURVE_POINTS_MAX 16
#define CURVE_READS_MIN 10000

struct prefix_name {
    size_t size;
    char text[PREFIX_TEXT_SIZE]; /* any bytes */
};

/* Estimates. Those of the second line are of the period. */
struct prefix_sums {
    double keys, bytes, lasting; /* `lasting`: keys without an expiry */
    double reads, hits, writes, evictions;
    double flash; /* bytes beside `bytes`, which are in memory */
};

struct prefix_kind {
    struct prefix_name name;
    struct prefix_sums sums;
};

/* Zeroed: empty. Free `kinds` with buf_deinit. */
struct prefix_list {
    struct buf kinds; /* struct prefix_kind each; `failed` without memory */
    struct prefix_name inside;
    double period_ms; /* the longest of any node */
    double sampled_keys, busy_slots;
};

static inline struct bytes prefix_name_bytes(const struct prefix_name *name)
{
    return (struct bytes){name->text, name->size};
}
static inline size_t prefix_list_count(const struct prefix_list *list)
{
    return buf_size(&list->kinds) / sizeof(struct prefix_kind);
}
static inline struct prefix_kind *prefix_list_at(const struct prefix_list *list, size_t index)
{
    return (struct prefix_kind *)(void *)buf_head(&list->kinds) + index;
}

void prefix_sums_add(struct prefix_sums *sums, const struct prefix_sums *more);
/* False: the text is no such reply. */
bool prefix_list_read(struct prefix_list *list, struct bytes text);
/* Call it after the last reply. Leaves each prefix once, that with the most bytes first. */
void prefix_list_finish(struct prefix_list *list);

/* Zeroed: empty. */
struct curve {
    double reads, misses;
    size_t limited_nodes; /* that have --memory */
    double memory;        /* of the first of them */
    bool memories_differ, lacks_keys, has_flash;
    size_t point_count;
    struct curve_point {
        double factor;
        double memory, extra_misses; /* sums over the nodes */
        bool is_too_small;           /* some node could not hold the keys that it may not evict */
    } points[CURVE_POINTS_MAX];
};

/* As prefix_list_read. */
bool curve_read(struct curve *curve, struct bytes text);
/* True if the nodes have seen enough for the following. */
bool curve_is_known(const struct curve *curve);
double curve_hit_ratio(const struct curve *curve, const struct curve_point *point);
/* The mean of the nodes. */
double curve_memory(const struct curve *curve, const struct curve_point *point);
/* Appends one sentence: what follows from the curve, or why there is none. */
void curve_write_summary(struct buf *out, const struct curve *curve);

#endif
