/*
 * Exchanges a stored value for its compressed form, and back. Neither is a change of the key: its
 * expiry and its record of accesses stay, and no snapshot or journal hears of it. Each exchange
 * moves the object. Pure; the caller holds the slot's lock.
 *
 * All readers get plain bytes from object_value, which expands them into scratch memory: see
 * object_begin_read. A value is made plain before it is edited in place.
 */
#ifndef TORC_NODE_STORE_KEYS_COMPRESS_H
#define TORC_NODE_STORE_KEYS_COMPRESS_H

#include "node/store/store.h"

/* The bytes to compress: those of a plain string, or of a small hash whose fields do not expire.
 * Size 0 for all other values, and for those above COMPRESS_SIZE_MAX. */
struct bytes object_compressible(const struct object *object);
/* True for a string that was changed in place, as by APPEND or SETBIT. */
bool object_is_edited(const struct object *object);
/* True if the value is compressed with a dictionary that is to be freed. */
bool object_is_outdated(const struct object *object);

/* False while a transaction's journal may refer to the values. */
bool keyspace_may_compress(const struct keyspace *keys);
/* True if the keyspace is one of that store. */
bool keyspace_is_of(const struct keyspace *keys, const struct store *store);
uint16_t keyspace_slot(const struct keyspace *keys);

/* `compressed` is from dictionary_compress. Without memory the value stays plain. */
void keyspace_compress(struct keyspace *keys, const struct object *object, struct bytes compressed);
/* Returns the plain object. Without memory the process ends. */
struct object *keyspace_expand(struct keyspace *keys, const struct object *object);

#endif
