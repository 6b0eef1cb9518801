/*
 * The undo log. While a keyspace has a journal, every change first adds a note that says how to
 * undo the change. A transaction over several slots needs this, because it is executed before its
 * outcome is decided.
 *
 *      keyspace_journal_begin ──► changes ──► keyspace_journal_undo    all is as before
 *                                         └─► keyspace_journal_end     the changes stay
 *
 * A value that is deleted or replaced is kept as it is. A small value is copied before its first
 * change. Of a large value, only the elements or bytes that change are noted. Notes count in
 * store_memory.
 *
 * If keyspace_is_journaled, code that changes the keyspace first calls one of the journal_
 * functions. The functions for elements are in a header of each type, such as list_form.h; the key
 * that they get may be absent or hold another type. Internal to the store; the public part is in
 * store.h.
 */
#ifndef TORC_NODE_STORE_KEYS_JOURNAL_H
#define TORC_NODE_STORE_KEYS_JOURNAL_H

#include "node/store/keys/keyspace.h"

static inline bool keyspace_is_journaled(const struct keyspace *keys)
{
    return TORC_UNLIKELY(keys->journaled);
}

/* The key is about to be replaced or created. Its old value may be moved into the journal. If this
 * returns true and the change then fails, call journal_failed. */
bool journal_replace(struct keyspace *keys, struct bytes key, uint64_t hash) TORC_MUST_USE;
/* Takes the last note back, because nothing was changed. */
void journal_failed(struct keyspace *keys);
/* The key is about to be deleted. True: the journal has taken the value, which deletes the key. */
bool journal_delete(struct keyspace *keys, struct bytes key, uint64_t hash) TORC_MUST_USE;
/* The key was renamed. */
void journal_renamed(struct keyspace *keys, struct bytes key, struct bytes to_key);
void journal_expiry(struct keyspace *keys, struct bytes key, uint64_t hash);
/* Moves all keys into the journal, which leaves the keyspace empty. */
void journal_clear(struct keyspace *keys);
/* A string is about to have `size` bytes, and `count` of them written from `from` on. */
void journal_text(struct keyspace *keys, struct bytes key, uint64_t hash, size_t size, size_t from,
                  size_t count);

#endif
