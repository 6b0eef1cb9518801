/*
 * The structures that objects of ENCODING_OUTSIDE point to. Only this module knows which structure
 * belongs to which type. A small container is stored inside its object and needs none of this. To
 * add a type of container, add its structure here, its form to dump.c, and its names to object.c.
 * Internal to the store; the caller holds the slot's lock.
 */
#ifndef TORC_NODE_STORE_CONTAINER_H
#define TORC_NODE_STORE_CONTAINER_H

#include "node/store/freeing.h"
#include "node/store/store.h"

void container_destroy(enum object_type type, void *outside);
/* The same in steps: see freeing.h. */
bool container_free_some(enum object_type type, void *outside, struct freeing *freeing);
void *container_clone(enum object_type type, const void *outside); /* NULL without memory */
/* Bytes allocated. In constant time, because it is called at every change. */
size_t container_memory(enum object_type type, const void *outside);
/* No member takes more bytes. Removing the largest one does not lower it. */
size_t container_largest(enum object_type type, const void *outside);

#endif
