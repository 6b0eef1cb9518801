/*
 * Moves a slot's keys out of pages that are nearly empty, with their tables and with all that their
 * containers keep outside of their objects: one block that stays keeps its whole page. It works in
 * steps of at most about a millisecond, between which the keys may change. It does nothing if the
 * allocator cannot say how full its pages are. The caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_KEYS_COMPACT_H
#define TORC_NODE_STORE_KEYS_COMPACT_H

#include "node/store/container_cursor.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct full_pages;
struct keyspace;

/* Zeroed = at the beginning. */
struct compact_cursor {
    uint64_t keys;  /* as for a scan of all databases: see databases.h */
    bool is_inside; /* `keys` is at a key whose container is not finished */
    struct container_cursor inside;
};

struct compact_options {
    bool only_tables;              /* leave keys and values where they are */
    struct full_pages *full_pages; /* see table/full_pages.h; or NULL */
};

struct compact_step {
    bool goes_on;          /* false: the slot is done, and the cursor is zeroed */
    size_t moved;          /* keys, and containers of which some blocks have moved */
    size_t moved_bytes;    /* of all blocks, also those of tables */
    uint64_t passed_bytes; /* about the bytes that the step has looked at, moved or not */
};

/* One step: the next thousand keys or so, and about as many blocks of containers. `all` is the
 * slot's database 0. */
struct compact_step databases_compact(struct keyspace *all, struct compact_cursor *cursor,
                                      struct compact_options options);

#endif
