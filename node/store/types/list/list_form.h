/*
 * What the files of the list type share: how a list is stored, and its undo notes. Internal to the
 * store.
 */
#ifndef TORC_NODE_STORE_TYPES_LIST_LIST_FORM_H
#define TORC_NODE_STORE_TYPES_LIST_LIST_FORM_H

#include "node/store/types/list/chunks.h"
#include "node/store/types/list/list.h"
#include "node/store/types/small.h"

#define LIST_SMALL_SIZE_MAX CHUNK_SIZE /* of the run */

/* Before elements change: see journal.h. */
/* `count` values at `index`. True: if the change fails, call journal_failed. */
bool journal_list_insert(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                         size_t count) TORC_MUST_USE;
void journal_list_replace(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index);
void journal_list_remove(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                         size_t count);
void journal_list_remove_equal(struct keyspace *keys, struct bytes key, uint64_t hash,
                               struct bytes value, enum list_end from, size_t limit);

extern const struct rdb_format list_rdb_format;

#endif
