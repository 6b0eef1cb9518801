/*
 * Applies the operations of a load on several threads. The loader's helper reads the files, and
 * collects operations in a *round*. Meanwhile other helpers apply the previous round.
 *
 *      the loader's helper   collects 1 │ collects 2, helps with 1 │ collects 3, helps with 2 │
 *      other helpers                    │ apply 1                  │ apply 2                  │
 *
 * A round has *lanes*. All operations of a slot are in one lane, in the order of the files, and one
 * thread takes a whole lane. So the result does not depend on the threads. If all keys are in one
 * slot, one thread applies them while another thread reads.
 *
 * At each │ no operation is being applied, and the owner looks at the memory. A round that takes
 * much memory is interrupted for that. Only the loader's helper calls these functions.
 */
#ifndef TORC_NODE_PERSISTENCE_FILES_LOAD_LANES_H
#define TORC_NODE_PERSISTENCE_FILES_LOAD_LANES_H

#include "base/attributes.h"
#include "replication/op.h"

struct load_lanes;
struct worker;

/* Each callback gets `context`. */
struct lanes_owner {
    void *context;
    /* On any helper, beside operations of other slots. Adds to *grown about how much memory the
     * operation has taken. False: the operation is too large for that, and must go to apply_alone.
     */
    bool (*apply)(void *context, struct worker *thread, const struct op *op, uint64_t *grown);
    /* The other callbacks run on the loader's helper, while no other thread applies anything. */
    void (*apply_alone)(void *context, const struct op *op);
    /* Reports the growth since the last call. False: memory is short, so all further operations go
     * to apply_alone. */
    bool (*may_go_on)(void *context, uint64_t grown);
    uint64_t grown_max; /* about so much between two calls of may_go_on */
};

/* The memory that load_lanes_create takes. */
size_t load_lanes_memory(void);
/* NULL if the node is to use only one thread, or without memory. */
struct load_lanes *load_lanes_create(struct worker *helper, const struct lanes_owner *owner);
/* Applies what is left first. NULL is allowed. */
void load_lanes_destroy(struct load_lanes *lanes);

/* Takes the next operation, and copies it if necessary. False: may_go_on has said that memory is
 * short, so the caller should destroy the lanes. */
bool load_lanes_add(struct load_lanes *lanes, const struct op *op) TORC_MUST_USE;
/* Returns when all operations that were added have been applied. */
void load_lanes_drain(struct load_lanes *lanes);

#endif
