/*
 * Counts the keys that a client watches or is blocked on, for CLIENT LIST and INFO. Neither WATCH
 * nor blocking depends on this module. Just hashes are kept, and duplicates are removed only when
 * counting, so that the client pays little. The worker that owns the session writes; any thread may
 * read. Zeroed = none.
 */
#ifndef TORC_NODE_CORE_SESSIONS_NOTED_KEYS_H
#define TORC_NODE_CORE_SESSIONS_NOTED_KEYS_H

#include "base/buf.h"
#include "base/bytes.h"
#include "node/os/spinlock.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

struct noted_keys {
    _Atomic bool has_any;
    struct spinlock lock;
    struct buf hashes; /* lock; of uint64_t */
};

void noted_keys_deinit(struct noted_keys *noted);
/* Without memory the keys are not counted. */
void noted_keys_add(struct noted_keys *noted, unsigned database, const struct bytes *keys,
                    size_t count);
void noted_keys_clear(struct noted_keys *noted);
/* Appends the hashes of the keys. False: there are none. */
bool noted_keys_collect(struct noted_keys *noted, struct buf *hashes);
/* The number of different keys among those that were collected. Frees the buffer. */
size_t noted_keys_count(struct buf *hashes);

#endif
