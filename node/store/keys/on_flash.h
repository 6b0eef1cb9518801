/*
 * Exchanges a string for a stub (store/compression/stub.h), and loads and unloads the stub's value.
 * As with compression, none of these is a change of the key, and each moves the object. Pure; the
 * caller holds the slot's lock.
 *
 *      plain ──► absent ◄──► loaded ──► plain, when it is edited
 *
 * The store's readers can neither wait nor fail, so reading an absent value ends the process. Code
 * that may meet one first calls object_want for all the values that it needs, and then has
 * node/flash/ fetch them. The size and an item's trailer can be read at any time.
 */
#ifndef TORC_NODE_STORE_KEYS_ON_FLASH_H
#define TORC_NODE_STORE_KEYS_ON_FLASH_H

#include "node/store/compression/stub.h"
#include "node/store/store.h"

/* True if the value is only on flash. */
bool object_is_absent(const struct object *object);
/* True if it is absent, and its last read has failed. */
bool object_is_lost(const struct object *object);
struct stub object_stub(const struct object *object);
/* For an object with a stub: an item's trailer, borrowed; empty for a plain string. */
struct bytes object_stub_trailer(const struct object *object);
/* The bytes of the value that are only on flash; 0 for most objects. */
size_t object_absent_size(const struct object *object);

/* Adds the object to the thread's `wanted` (store/compression/expansions.h), if it has a stub.
 * False: it is absent. */
bool object_want(const struct object *object);
/* object_want as a keyspace_visitor. */
void object_want_visited(void *context, const struct object *object);

/* The size that a string's value would have on flash; 0 for integers and for other types. */
size_t object_flash_size(const struct object *object);

/* Leaves only the stub in memory. The value must be at hand, and be in the record that `stub`
 * names. Without memory nothing changes. */
void keyspace_unload(struct keyspace *keys, const struct object *object, struct stub stub);
/* For an absent object. Returns the loaded one. Without memory the process ends. */
struct object *keyspace_load(struct keyspace *keys, const struct object *object,
                             struct bytes value);

/* Adds a key whose value is in the file already. `trailer` as object_stub_trailer gives it. Nothing
 * changes without memory, or if the key exists. */
void keyspace_add_absent(struct keyspace *keys, struct bytes key, struct stub stub,
                         struct bytes trailer, uint64_t expire_at_ms);

/* Changes a stub in place: its address, or whether it is lost. */
void object_set_stub(struct object *object, struct stub stub);

/* For a loaded object: when somebody last needed it and had to wait; 0 = it was used since. */
uint32_t object_needed_ms(const struct object *object);
void object_set_needed_ms(struct object *object, uint32_t now_ms);

#endif
