/* Evicts keys from the slots that this node serves, in steps of some hundred nanoseconds. */
#ifndef TORC_NODE_MEMORY_EVICT_H
#define TORC_NODE_MEMORY_EVICT_H

#include <stdint.h>

struct evictor;
struct worker;

enum evict_progress {
    EVICT_DONE, /* a key was evicted: call evictor_begin before the next step */
    EVICT_MORE, /* nothing yet */
    EVICT_NONE, /* nothing may be evicted */
};

/* The slots from which keys may be evicted. */
struct evict_scope {
    uint16_t replica;         /* only slots that this peer replicates; COPY_PEER_NONE = all */
    uint64_t slot_bytes_max;  /* larger slots are spared */
    uint64_t value_bytes_max; /* and so are larger values */
};

/* `scope` NULL = all slots. Adds the size of what it evicts to *bytes. No slot lock may be held. */
enum evict_progress evict_step(struct worker *worker, struct evictor *evictor,
                               const struct evict_scope *scope, uint64_t *bytes);

#endif
