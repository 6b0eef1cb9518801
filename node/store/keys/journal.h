/*
 * The undo log: while a keyspace has a journal, whatever changes it first notes how to undo that. A
 * transaction over several slots needs it, because it is executed before it is decided.
 *
 *      keyspace_journal_begin ──► changes ──► keyspace_journal_undo    all is as before
 *                                         └─► keyspace_journal_end     the changes stay
 *
 * A value that is deleted or replaced is kept as it is. A small value is copied before its first
 * change. Of a large one, only the elements or bytes that change are noted. Notes count in
 * store_memory. The functions below `before` belong to the code that changes a keyspace: it calls
 * them first, if keyspace_is_journaled. Those for elements are in the header of each type, such as
 * list_form.h; their key may be absent or hold another type. Internal to the store; see store.h for
 * the rest.
 */
#ifndef TORC_NODE_STORE_KEYS_JOURNAL_H
#define TORC_NODE_STORE_KEYS_JOURNAL_H

#include "node/store/keys/keyspace.h"

static inline bool keyspace_is_journaled(const struct keyspace *keys)
{
    return TORC_UNLIKELY(keys->journaled);
}

/* ---- before ---- */

/* The key is about to be replaced or created. What it holds may be taken out of the keyspace. True:
 * if the change fails, call journal_failed. */
bool journal_replace(struct keyspace *keys, struct bytes key, uint64_t hash) TORC_MUST_USE;
/* Takes the last note back, because nothing was changed. */
void journal_failed(struct keyspace *keys);
/* The key is about to be deleted. True: it is. */
bool journal_delete(struct keyspace *keys, struct bytes key, uint64_t hash) TORC_MUST_USE;
/* The key was renamed. */
void journal_renamed(struct keyspace *keys, struct bytes key, struct bytes to_key);
void journal_expiry(struct keyspace *keys, struct bytes key, uint64_t hash);
/* All keys are about to be deleted, and are. */
void journal_clear(struct keyspace *keys);
/* A string is about to have `size` bytes, and `count` of them written from `from` on. */
void journal_text(struct keyspace *keys, struct bytes key, uint64_t hash, size_t size, size_t from,
                  size_t count);

#endif
