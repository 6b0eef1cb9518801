/*
 * Streams: entries with ascending ids, each with fields and values, and the consumer groups that
 * read them. A stream is always a structure outside its object, and may be empty. The caller holds
 * the slot's lock.
 *
 *      stream ── index of blocks, by id ──► block { fields, entries }       see stream_blocks.h
 *             ├─ groups                                                     see stream_groups.h
 *             └─ idempotent producers                                       see stream_producers.h
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_H

#include "node/store/store.h"
#include "node/store/types/packed.h"
#include "node/store/types/stream/stream_id.h"

struct groups;
struct producers;
struct stream_block;

struct stream {
    uint64_t entries_added;          /* ever; may be set */
    struct stream_id last_id;        /* the largest that was ever used; may be set */
    struct stream_id max_deleted_id; /* the largest that XDEL has removed; may be set */
    struct groups *groups;           /* NULL = none */
    struct producers *producers;     /* NULL until XADD IDMP or XCFGSET is used */
    /* Internal to the store: */
    uint64_t count;             /* entries */
    size_t memory;              /* bytes allocated, with this struct and the entries */
    size_t largest;             /* see struct container_type */
    size_t accounted;           /* all its bytes that the keyspace knows of */
    size_t size;                /* bytes that the entries take in a dump */
    uint64_t next_number;       /* of a new block at the end */
    struct stream_block *index; /* has `capacity` places; NULL if that is 0 */
    size_t capacity;
    size_t first;  /* the first place in use */
    size_t length; /* places in use */
};

/* The stream of an object, which must be one. */
struct stream *object_stream(const struct object *object);

/* ---- reading ---- */

/* One entry. It and what it yields are borrowed until the stream changes. */
struct stream_entry {
    struct stream_id id;
    uint32_t count;    /* pairs of a field and its value that stream_entry_next has yet to yield */
    const char *field; /* the next field; NULL: it stands before its value */
    const char *value; /* the next value */
    char scratch[2][OBJECT_SCRATCH_SIZE]; /* numbers as text, until the next pair */
};
void stream_entry_next(struct stream_entry *entry, struct bytes *field, struct bytes *value);

/* Walks through entries in the order of their ids, or back. */
struct stream_cursor {
    const struct stream *stream;
    size_t block;    /* counted from the first */
    uint32_t offset; /* in its run */
    bool back;
};
/* Begins at that id, or else at the nearest one that lies in the direction of the walk. */
void stream_cursor_init(struct stream_cursor *cursor, const struct stream *stream,
                        struct stream_id from, bool back);
/* Begins a forward walk at the entry with this index, counted from 0. */
void stream_cursor_seek(struct stream_cursor *cursor, const struct stream *stream, uint64_t index);
/* False after the last entry. */
bool stream_next(struct stream_cursor *cursor, struct stream_entry *entry);
/* The entry with exactly that id; false if there is none. */
bool stream_find(const struct stream *stream, struct stream_id id, struct stream_entry *entry);
/* The smallest and the largest id of the entries that are there; 0-0 if there is none. */
struct stream_id stream_first_id(const struct stream *stream);
struct stream_id stream_top_id(const struct stream *stream);
/* The id of the entry at `index`, counted from 0. The entry must exist. */
struct stream_id stream_id_at(const struct stream *stream, uint64_t index);
/* How many entries have a smaller id. */
uint64_t stream_count_before(const struct stream *stream, struct stream_id id);
/* How many entries lie between two ids, which are included; at most `limit`, and then it does not
 * look further. */
uint64_t stream_count_between(const struct stream *stream, struct stream_id from,
                              struct stream_id to, uint64_t limit);

/* ---- changing ---- */

/* Adds an entry with `count` pairs: pairs[0] is a field, pairs[1] its value. Creates the stream if
 * it is absent. *out may be NULL. 0; TORC_EINVAL: the id is not above last_id; TORC_ETYPE;
 * TORC_ETOOBIG; TORC_ENOMEM. On failure nothing changed. */
int keyspace_stream_add(struct keyspace *keys, struct bytes key, uint64_t hash, struct stream_id id,
                        const struct bytes *pairs, size_t count, struct object **out) TORC_MUST_USE;
/* Reverts the keyspace_stream_add that has just been made. `last_id` is the one from before. */
void keyspace_stream_retract(struct keyspace *keys, struct bytes key, uint64_t hash,
                             struct stream_id last_id);
/* Creates an empty stream under a key that is absent. 0 or TORC_ENOMEM. */
int keyspace_stream_create(struct keyspace *keys, struct bytes key, uint64_t hash,
                           struct object **out) TORC_MUST_USE;
/* For a key that holds a stream. Removes an entry, and notes its id in max_deleted_id. False if it
 * is not there. */
bool keyspace_stream_delete(struct keyspace *keys, struct bytes key, uint64_t hash,
                            struct stream_id id);
/* Removes the first `count` entries of the key's stream, which must have so many. */
void keyspace_stream_trim(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t count);
/* Removes the entries of the key's stream from id `first` to id `last`, both included. */
void keyspace_stream_trim_between(struct keyspace *keys, struct bytes key, uint64_t hash,
                                  struct stream_id first, struct stream_id last);

/* Whoever changes the ids, entries_added or `groups` of a stream calls the first function before,
 * which notes how to undo it, and the second one after it, which accounts for the memory. */
struct stream *keyspace_stream_change(struct keyspace *keys, struct bytes key, uint64_t hash);
void keyspace_stream_changed(struct keyspace *keys, struct stream *stream);

#endif
