/*
 * The notes of a journal. Each says how to undo one change; the last is undone first. journal.c
 * handles changes of whole keys. A type of value notes changes of its elements with the functions
 * below, and undoes them through its table (value_type.h). Internal to the store.
 */
#ifndef TORC_NODE_STORE_KEYS_JOURNAL_NOTE_H
#define TORC_NODE_STORE_KEYS_JOURNAL_NOTE_H

#include "base/error.h"
#include "node/store/keys/keyspace.h"

#include <stdlib.h>

#define JOURNAL_COPY_MAX 4096 /* bytes; anything larger is not copied as a whole */
#define NOTE_NOTHING ((struct bytes){NULL, 0})

enum note_kind {
    NOTE_PUT,       /* put `object` under its key, whatever that holds */
    NOTE_DELETE,    /* delete the key */
    NOTE_RENAME,    /* give the key `data` the name `key` */
    NOTE_EXPIRY,    /* the key expires at `number` */
    NOTE_CLEAR,     /* put all keys of `table` back, instead of those that are there */
    NOTE_EDIT,      /* `type` knows what `step` and the other fields mean */
    NOTE_SAVEPOINT, /* nothing: keyspace_savepoint_undo stops here */
};

struct note {
    struct note *before;
    uint8_t kind; /* enum note_kind */
    uint8_t type; /* enum object_type */
    uint8_t step;
    uint32_t key_size, data_size, value_size;
    uint64_t hash;
    union {
        uint64_t number;
        double score;
        struct expiry_counts expiries;
    };
    union {
        size_t from;
        struct object *object;
        struct table *table;
        void *owned; /* freed by value_type.release_note */
    };
    const char *key; /* in `bytes`, or in those of an earlier note */
    char bytes[];    /* data, value, key */
};

static inline bool note_is(const struct note *note, enum object_type type, unsigned step)
{
    return note->kind == NOTE_EDIT && note->type == type && note->step == step;
}

static inline struct bytes note_key(const struct note *note)
{
    return note->kind == NOTE_PUT ? object_key(note->object)
                                  : (struct bytes){note->key, note->key_size};
}

static inline struct bytes note_data(const struct note *note)
{
    return (struct bytes){note->bytes, note->data_size};
}

static inline struct bytes note_value(const struct note *note)
{
    return (struct bytes){note->bytes + note->data_size, note->value_size};
}

/* Call this before elements of a value change. Returns the object if the caller must add a note for
 * each change. NULL: the journal can already restore the whole key. */
const struct object *journal_edit(struct keyspace *keys, struct bytes key, uint64_t hash);
/* Adds a NOTE_EDIT with copies of `key`, `data` and `value`. The caller may set its unions. */
struct note *journal_add_note(struct keyspace *keys, enum object_type type, unsigned step,
                              struct bytes key, uint64_t hash, struct bytes data,
                              struct bytes value);
/* The newest note; NULL if there is none. */
struct note *journal_last(const struct keyspace *keys);
/* True if one of the newest few notes has this type and step, and is about the key's current
 * value. */
bool journal_has_note(const struct keyspace *keys, enum object_type type, unsigned step,
                      struct bytes key, uint64_t hash);
/* Counts memory that a note owns. */
void journal_account(struct keyspace *keys, int64_t delta);

/* These two functions abort the process if memory runs out. A change that cannot be undone would
 * make the primary differ from its replicas. */
static inline void *journal_must(void *allocated)
{
    if (allocated == NULL) {
        abort();
    }
    return allocated;
}

static inline void journal_check(int result)
{
    if (result != TORC_OK) {
        abort();
    }
}

#endif
