/*
 * Finds the indexes that cover a key. That takes one look into a hash table for each length that a
 * prefix has, however many indexes there are. Zeroed = empty. Pure; the owner guards it.
 */
#ifndef TORC_NODE_SEARCH_PREFIX_TABLE_H
#define TORC_NODE_SEARCH_PREFIX_TABLE_H

#include "base/chains.h"
#include "node/index/schema/schema.h"
#include "node/store/keys/observer.h"

struct search_index;

struct index_prefix {
    struct chained by_text;
    const struct bytes *text; /* in the index's schema */
    struct search_index *index;
};

/* The prefixes of one index, without those that begin with another of them. So a key has at most
 * one. The owner frees `items`. */
struct index_prefixes {
    struct index_prefix *items;
    size_t count;
};

struct prefix_table {
    struct chains by_text;
    uint32_t counts[SCHEMA_ARGUMENT_SIZE_MAX + 1]; /* of the prefixes of each size */
    size_t size_max;                               /* no prefix is longer */
    struct prefix_filter filter;                   /* of the same prefixes */
};

/* 0 or TORC_ENOMEM. */
int index_prefixes_init(struct index_prefixes *prefixes, struct search_index *index) TORC_MUST_USE;

void prefix_table_deinit(struct prefix_table *table);
/* Borrows the items until they are removed. 0, or TORC_ENOMEM and nothing was added. */
int prefix_table_add(struct prefix_table *table, struct index_prefixes prefixes) TORC_MUST_USE;
void prefix_table_remove(struct prefix_table *table, struct index_prefixes prefixes);

/* Valid until the table changes. Set `database` and `key`, and leave the rest zero. */
struct prefix_walk {
    unsigned database;
    struct bytes key;
    size_t next_size;
    const struct chained *at;
};

/* The next index that covers the key. NULL at the end. */
struct search_index *prefix_table_next(const struct prefix_table *table, struct prefix_walk *walk);

#endif
