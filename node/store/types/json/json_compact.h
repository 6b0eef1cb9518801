/*
 * Moves the blocks of a large JSON document out of sparse pages. Internal to this folder. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_COMPACT_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_COMPACT_H

#include <stdbool.h>

struct compaction;
struct container_cursor;

/* The compact_next of struct container_type. `outside` is the root, a struct json_large. */
bool json_compact_next(void *outside, struct container_cursor *cursor,
                       struct compaction *compaction);

#endif
