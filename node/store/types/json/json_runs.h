/*
 * The sequence of *runs* in which a large JSON array or object keeps its entries (json_packed.h).
 * The runs form a treap (Seidel, Aragon: Randomized Search Trees, 1996), in which each run knows
 * the totals of its left subtree. So the run with a given index or offset is found in logarithmic
 * time, and a change updates only the runs above it. Allocates nothing. Internal to this folder.
 * Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_RUNS_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_RUNS_H

#include <stdbool.h>
#include <stdint.h>

/* An amount of entries. As a difference, both fields are taken modulo 2^32. */
struct json_extent {
    uint32_t count;
    uint32_t size; /* a large value counts with its whole size */
};

struct json_run {
    struct json_run *parent;
    struct json_run *children[2]; /* earlier runs, later runs */
    struct json_extent earlier;   /* of children[0] and all runs below it */
    struct json_extent own;       /* only json_runs_grow changes it while the run is in a tree */
    uint8_t *entries;             /* owned */
    uint32_t used;                /* bytes at `entries` */
    uint32_t number;              /* for json_names.h; 0 = none */
};

struct json_runs {
    struct json_run *root; /* NULL: there are no runs */
    struct json_extent total;
};

static inline struct json_extent json_extent_add(struct json_extent a, struct json_extent b)
{
    return (struct json_extent){a.count + b.count, a.size + b.size};
}

static inline struct json_extent json_extent_minus(struct json_extent a, struct json_extent b)
{
    return (struct json_extent){a.count - b.count, a.size - b.size};
}

/* Each of these four returns NULL if there is no such run. */
struct json_run *json_runs_first(const struct json_runs *runs);
struct json_run *json_runs_last(const struct json_runs *runs);
struct json_run *json_run_next(const struct json_run *run);
struct json_run *json_run_previous(const struct json_run *run);

/* The run that has the entry with that index, or the byte with that offset. The entry or byte must
 * exist. *before is what all earlier runs hold. */
struct json_run *json_runs_at_index(const struct json_runs *runs, uint32_t index,
                                    struct json_extent *before);
struct json_run *json_runs_at_offset(const struct json_runs *runs, uint32_t offset,
                                     struct json_extent *before);
/* What all earlier runs hold. */
struct json_extent json_run_before(const struct json_run *run);

/* Adds to run->own. */
void json_runs_grow(struct json_runs *runs, struct json_run *run, struct json_extent more);
/* Inserts a run after another one; NULL: before all others. */
void json_runs_insert(struct json_runs *runs, struct json_run *after, struct json_run *run);
void json_runs_remove(struct json_runs *runs, struct json_run *run);

#endif
