/*
 * What the files of the stream type share: dumps, pieces and undo notes. Internal to the store.
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_FORM_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_FORM_H

#include "node/store/keys/keyspace.h"
#include "node/store/types/stream/stream_blocks.h"
#include "node/store/types/stream/stream_producers.h"

struct container_cursor;
struct note;

/* Inserts an entry by its id, to undo a deletion or to add a piece. The key must hold a stream. 0,
 * TORC_EEXIST, TORC_ETOOBIG, TORC_ENOMEM. */
int keyspace_stream_put(struct keyspace *keys, struct bytes key, uint64_t hash,
                        const struct entry_draft *draft) TORC_MUST_USE;
/* Removes an entry as if it had never been there. The key must hold a stream. */
void keyspace_stream_take(struct keyspace *keys, struct bytes key, uint64_t hash,
                          struct stream_id id);

/* True if the stream has released entries or producers. Then its dumps and pieces have a second
 * part, the extension, and DUMP_EXTENDED in their type. */
bool stream_is_extended(const struct stream *stream);

/* Writes the payload of a dump. Source: docs/internals/protocol.md. */
void stream_dump(const struct object *object, struct buf *out);
/* Reads the whole payload. 0, TORC_ECORRUPT, TORC_ENOMEM; on failure nothing changed. */
int stream_restore(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *payload,
                   uint64_t expire_at_ms) TORC_MUST_USE;
int stream_restore_extended(struct keyspace *keys, struct bytes key, uint64_t hash,
                            struct reader *payload, uint64_t expire_at_ms) TORC_MUST_USE;

/* As stream_dump, for a stream that is not in a keyspace. */
void stream_write(const struct stream *stream, struct buf *out);
/* NULL in *out on failure. 0, TORC_ECORRUPT, TORC_ENOMEM. */
int stream_read(struct reader *payload, struct stream **out) TORC_MUST_USE;

/* See piece.h. The pieces have the blocks, and then the messages of producers. */
uint64_t stream_piece(const struct object *object, uint64_t cursor, size_t budget, struct buf *out);
int stream_add_piece(struct keyspace *keys, struct bytes key, uint64_t hash,
                     struct reader *piece) TORC_MUST_USE;

/* Appends the producers, which may be NULL, with about `budget` bytes of their messages from the
 * time `from_ms` on. Returns the time from which to go on; 0 = no message is left, or `budget` is
 * 0. */
#define MESSAGES_FROM_MS_MAX ((uint64_t)INT64_MAX)
uint64_t stream_messages_write(const struct producers *producers, uint64_t from_ms, size_t budget,
                               struct buf *out);
/* These read what stream_messages_write wrote: into a stream that is in no keyspace, or into the
 * stream of a key. 0, TORC_ECORRUPT, TORC_ENOMEM. */
int stream_messages_read(struct stream *stream, struct reader *in) TORC_MUST_USE;
int stream_messages_add_piece(struct keyspace *keys, struct bytes key, uint64_t hash,
                              struct reader *piece) TORC_MUST_USE;
/* Adds one message to a stream that has limits, and is in no keyspace. The same errors. */
int stream_messages_add(struct stream *stream, const struct sent_message *message) TORC_MUST_USE;

/* The compact_next of struct container_type. `outside` is a struct stream. */
bool stream_compact_next(void *outside, struct container_cursor *cursor,
                         struct compaction *compaction);

/* ---- before a change: see journal.h ---- */

/* What undoing a note does, and with which of the note's fields. */
enum stream_undo_step {
    STREAM_UNDO_ADD,           /* the entry `data` with the id `number`-`from` */
    STREAM_UNDO_REMOVE,        /* the entry with that id */
    STREAM_UNDO_STATE,         /* `data`, a struct stream_state */
    STREAM_UNDO_GROUPS,        /* `owned`, a struct groups */
    STREAM_UNDO_GROUP_CHANGES, /* `owned`, a struct buf of which `number` bytes are accounted for */
    STREAM_UNDO_REMEMBER,      /* the message `value` of producer `data`, with that id */
    STREAM_UNDO_FORGET,        /* the message with those names */
    STREAM_UNDO_COUNTERS,      /* of the producers: `number` added, `from` duplicates */
    STREAM_UNDO_PRODUCERS,     /* `owned`, a struct producers or NULL */
};
/* Undoes one of the last four. */
void stream_messages_undo(struct keyspace *keys, struct note *note);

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
