/*
 * How a stream stores its entries: blocks of entries, and an index of them that is searched by id.
 * A block keeps the fields of its first entry once; entries with the same fields have only values.
 * Internal to the store. The caller holds the slot's lock, and accounts for `memory`, which may
 * change even when a function fails.
 *
 *      index    |  free  | block, block, block, ... |  free  |         56 bytes each
 *                            │
 *                            ▼
 *                  fields  entries                                     see stream_entry.h
 *
 * No block is empty. A block takes STREAM_BLOCK_SIZE; it is smaller if it is the first one, or if
 * nothing was added to it after the next one was begun. A longer entry has a block of its own.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_BLOCKS_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_BLOCKS_H

#include "node/store/freeing.h"
#include "node/store/types/packed.h"
#include "node/store/types/stream/stream_entry.h"

#ifndef STREAM_BLOCK_SIZE
#define STREAM_BLOCK_SIZE 2048u /* a size class of the allocator; searched from one end */
#endif
#define STREAM_BLOCK_HEAD 32u /* bytes that a block takes in a dump beside fields and entries */

struct stream_block {
    struct packed run;     /* entries; the fields lie in front of `run.data` */
    struct stream_id base; /* not above any id in it, above all in the blocks before it */
    uint64_t number;       /* does not change, and never falls from one block to the next */
    uint32_t fields_size;
    uint32_t field_count;
};

static inline struct stream_block *stream_block_at(const struct stream *stream, size_t block)
{
    return &stream->index[stream->first + block];
}

/* The fields that entries without fields of their own have; also where the allocation begins. */
static inline char *stream_block_fields(const struct stream_block *block)
{
    return block->run.data - block->fields_size;
}

/* An empty stream without groups. NULL if there is no memory. */
struct stream *stream_create(void);
void stream_destroy(struct stream *stream);
bool stream_free_some(struct stream *stream, struct freeing *freeing); /* see freeing.h */
struct stream *stream_clone(const struct stream *stream);              /* NULL without memory */
/* Bytes allocated, with the groups. In constant time. */
size_t stream_memory(const struct stream *stream);

/* The next three functions leave last_id, max_deleted_id and entries_added unchanged. */
/* Puts an entry at its place. 0; TORC_EEXIST: there is one with that id; TORC_ETOOBIG; TORC_ENOMEM.
 * On failure no entry changed. */
int stream_put(struct stream *stream, const struct entry_draft *draft) TORC_MUST_USE;
/* False if there is none with that id. */
bool stream_remove(struct stream *stream, struct stream_id id);
/* Removes the first `count` entries; there must be so many. */
void stream_remove_first(struct stream *stream, uint64_t count);

/* The index of the first block whose `number` is at least this one. */
size_t stream_block_from(const struct stream *stream, uint64_t number);

/* The form of a block in dumps and pieces; docs/internals/protocol.md, "Stream blocks". */
void stream_write_block(const struct stream_block *block, struct buf *out);
/* Puts the entries of such a block at their places; those that are there already are skipped. 0,
 * TORC_ECORRUPT, TORC_ENOMEM; some entries may have been added. */
int stream_read_block(struct stream *stream, struct reader *in) TORC_MUST_USE;

#endif
