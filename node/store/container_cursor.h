/*
 * Where compaction goes on inside a large container. Between two steps the container may change, or
 * give way to one of another type. So a cursor holds no pointer, and each type accepts any cursor.
 * Blocks that a change shifts behind the cursor wait for the next round. Internal to the store.
 */
#ifndef TORC_NODE_STORE_CONTAINER_CURSOR_H
#define TORC_NODE_STORE_CONTAINER_CURSOR_H

#include <stdint.h>

/* Zeroed = at the beginning. */
struct container_cursor {
    uint32_t part;     /* which structure of the container, if it has several */
    uint64_t position; /* in that structure: an index, a rank, an offset or a hash */
    /* Only for streams: */
    uint32_t group;
    uint64_t id_ms, id_seq;
};

#endif
