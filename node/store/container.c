#include "node/store/container.h"

#include "node/store/chunks.h"
#include "node/store/members.h"
#include "node/store/stream_blocks.h"
#include "node/store/zset_large.h"

void container_destroy(enum object_type type, void *outside)
{
    struct freeing all = FREEING_ALL;
    (void)container_free_some(type, outside, &all);
}

bool container_free_some(enum object_type type, void *outside, struct freeing *freeing)
{
    switch (type) {
    case OBJECT_STRING: break; /* lies in its object, always */
    case OBJECT_LIST: return chunks_free_some(outside, freeing);
    case OBJECT_HASH:
    case OBJECT_SET: return members_free_some(outside, freeing);
    case OBJECT_ZSET: return zset_large_free_some(outside, freeing);
    case OBJECT_STREAM: return stream_free_some(outside, freeing);
    }
    return false;
}

void *container_clone(enum object_type type, const void *outside)
{
    switch (type) {
    case OBJECT_STRING: break;
    case OBJECT_LIST: return chunks_clone(outside);
    case OBJECT_HASH:
    case OBJECT_SET: return members_clone(outside);
    case OBJECT_ZSET: return zset_large_clone(outside);
    case OBJECT_STREAM: return stream_clone(outside);
    }
    return NULL;
}

size_t container_largest(enum object_type type, const void *outside)
{
    switch (type) {
    case OBJECT_STRING: break;
    case OBJECT_LIST: return ((const struct chunks *)outside)->largest;
    case OBJECT_HASH:
    case OBJECT_SET: return ((const struct members *)outside)->largest;
    case OBJECT_ZSET: return ((const struct zset_large *)outside)->largest;
    case OBJECT_STREAM: return ((const struct stream *)outside)->largest;
    }
    return 0;
}

size_t container_memory(enum object_type type, const void *outside)
{
    switch (type) {
    case OBJECT_STRING: break;
    case OBJECT_LIST: return ((const struct chunks *)outside)->memory;
    case OBJECT_HASH:
    case OBJECT_SET: return members_memory(outside);
    case OBJECT_ZSET: return zset_large_memory(outside);
    case OBJECT_STREAM: return stream_memory(outside);
    }
    return 0;
}
