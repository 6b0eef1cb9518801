/*
 * The store's allocator. It is separate for two reasons: slabs can replace it, and a test can
 * replace it by one that fails. Such a test defines these four functions itself, so that the linker
 * leaves out those of the library. Its large blocks must be malloc's, because they pass between the
 * store and receive buffers. Any thread.
 */
#ifndef TORC_NODE_STORE_ALLOCATE_H
#define TORC_NODE_STORE_ALLOCATE_H

#include <stddef.h>

/* At least `size` bytes (> 0), aligned to 8 or more, uninitialised. NULL if there is no memory. */
void *store_allocate(size_t size);
/* As realloc: keeps the contents. NULL if there is no memory, and then `block` is unchanged. */
void *store_reallocate(void *block, size_t size);
void store_release(void *block); /* NULL is allowed */
/* The usable size of a block, which is what is accounted for: never less than was requested. 0 for
 * NULL. */
size_t store_allocated_size(const void *block);

#endif
