/*
 * What an object keeps about the buffer that it has adopted: see the diagram in object.h. Internal
 * to the store. Any thread that is one of the block's owners.
 */
#ifndef TORC_NODE_STORE_TABLE_ADOPTION_H
#define TORC_NODE_STORE_TABLE_ADOPTION_H

#include "node/store/table/object.h"

#include <stdatomic.h>

struct adoption {
    _Atomic uint32_t owners; /* of the block: the store, the buffer's owner, streams */
    uint32_t value_offset;   /* from the start of the object */
};

#define ADOPTION_OFFSET (OBJECT_ADOPTION_ROOM - sizeof(struct adoption))
static_assert(ADOPTION_OFFSET >= OBJECT_HEAD_SIZE + 2 * sizeof(uint32_t) + UINT8_MAX, "keys fit");
static_assert(ADOPTION_OFFSET % _Alignof(struct adoption) == 0, "the counter is aligned");

static inline bool object_has_adopted(const struct object *object)
{
    return TORC_UNLIKELY(object_width(object) == WIDTH_KEY32_VALUE32) &&
           object_key_size(object) <= UINT8_MAX;
}

static inline struct adoption *adoption_of(const struct object *object)
{
    return (struct adoption *)((uintptr_t)object + ADOPTION_OFFSET);
}

/* Adds an owner to a shared object. Each owner ends with object_unshare. */
static inline void object_share(struct object *object)
{
    const uint32_t before = atomic_fetch_add(&adoption_of(object)->owners, 1);
    assert(before > 0);
}

#endif
