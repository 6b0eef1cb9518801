/*
 * Moves work that would stall a worker to a helper thread (core/helpers.h), while the
 * request waits.
 *
 *      worker: offload ──► helper: run ──► the same worker: done
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_OFFLOAD_H
#define TORC_NODE_REQUESTS_MACHINE_OFFLOAD_H

#include "node/core/helpers.h"
#include "node/requests/machine/request.h"

#include <stdbool.h>

/* Embed it as the first member of a struct with the work's own data. */
struct offload {
    struct task task; /* the caller may set its flags */
    struct request *request;
    /* `stopping`: the node is stopping, so do not begin long work. */
    void (*run)(struct offload *work, struct worker *helper, bool stopping);
    /* Takes ownership of the work and of the request, which no longer waits and has a new
     * deadline. */
    void (*done)(struct offload *work);
};

/* Posts the work, and makes the request wait for `reason`. WAIT_HELPER means that the work executes
 * the request, so the request's slot counts as busy. */
void offload(struct offload *work, enum wait_reason reason);

#endif
