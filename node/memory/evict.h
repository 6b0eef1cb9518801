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

/* Looks only at slots that the peer `replica` copies; PEER_NONE = at all. Adds the size of what it
 * evicts to *bytes. No slot lock may be held. */
enum evict_progress evict_step(struct worker *worker, struct evictor *evictor, uint16_t replica,
                               uint64_t *bytes);

#endif
