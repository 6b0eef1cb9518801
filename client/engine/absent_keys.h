/*
 * A negative cache: the keys for which a loader (torc_get_or_load) found no value, each with an
 * expiry. Only this process remembers them; nothing is written to the cluster. A key is stored as a
 * hash of 128 bits. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_ABSENT_KEYS_H
#define TORC_CLIENT_ENGINE_ABSENT_KEYS_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

struct absent_key;

/* Zeroed = empty. */
struct absent_keys {
    struct absent_key *items; /* owned; NULL until the first one is added */
};

/* If the table is full, the entry that expires first is dropped. Without memory nothing is
 * added. */
void absent_keys_add(struct absent_keys *keys, struct bytes key, uint64_t now_ms,
                     uint64_t until_ms);
bool absent_keys_has(const struct absent_keys *keys, struct bytes key, uint64_t now_ms);
/* Call this when the key may have been written. */
void absent_keys_forget(struct absent_keys *keys, struct bytes key);
void absent_keys_deinit(struct absent_keys *keys);

#endif
