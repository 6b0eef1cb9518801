/*
 * What the files of the stream type share: dumps, pieces and undo notes. Internal to the store.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_FORM_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_FORM_H

#include "node/store/keys/keyspace.h"
#include "node/store/types/stream/stream_blocks.h"

/* Inserts an entry by its id, to undo a deletion or to add a piece. The key must hold a stream. 0,
 * TORC_EEXIST, TORC_ETOOBIG, TORC_ENOMEM. */
int keyspace_stream_put(struct keyspace *keys, struct bytes key, uint64_t hash,
                        const struct entry_draft *draft) TORC_MUST_USE;
/* Removes an entry as if it had never been there. The key must hold a stream. */
void keyspace_stream_take(struct keyspace *keys, struct bytes key, uint64_t hash,
                          struct stream_id id);

/* Writes the payload of a dump. Source: docs/internals/protocol.md. */
void stream_dump(const struct object *object, struct buf *out);
/* Reads the whole payload. 0, TORC_ECORRUPT, TORC_ENOMEM; on failure nothing changed. */
int stream_restore(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *payload,
                   uint64_t expire_at_ms) TORC_MUST_USE;

/* As stream_dump, for a stream that is not in a keyspace. */
void stream_write(const struct stream *stream, struct buf *out);
/* NULL in *out on failure. 0, TORC_ECORRUPT, TORC_ENOMEM. */
int stream_read(struct reader *payload, struct stream **out) TORC_MUST_USE;

/* See piece.h. A cursor is the number of a block. */
uint64_t stream_piece(const struct object *object, uint64_t cursor, size_t budget, struct buf *out);
int stream_add_piece(struct keyspace *keys, struct bytes key, uint64_t hash,
                     struct reader *piece) TORC_MUST_USE;

/* ---- before a change: see journal.h ---- */

/* For all of these, the key must hold a stream. */
void journal_stream_add(struct keyspace *keys, struct bytes key, uint64_t hash,
                        struct stream_id id);
void journal_stream_delete(struct keyspace *keys, struct bytes key, uint64_t hash,
                           struct stream_id id);
/* Before `count` entries, up to the id `last`, are removed. */
void journal_stream_trim(struct keyspace *keys, struct bytes key, uint64_t hash,
                         struct stream_id last, uint64_t count);
/* Before anything but entries changes: ids, counters or groups. */
void journal_stream_change(struct keyspace *keys, struct bytes key, uint64_t hash);
/* After such a change. `groups` are the stream's groups. */
void journal_stream_changed(struct keyspace *keys, struct groups *groups);

#endif
