/*
 * Work for a request that would stall its worker. A helper does it (core/helpers.h), while the
 * request waits.
 *
 *      worker: offload ──► helper: run ──► the same worker: done
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_OFFLOAD_H
#define TORC_NODE_REQUESTS_MACHINE_OFFLOAD_H

#include "node/core/helpers.h"
#include "node/requests/machine/request.h"

#include <stdbool.h>

/* The first member of a struct that has what the work needs. */
struct offload {
    struct task task; /* its flags may be set */
    struct request *request;
    /* `stopping`: the node ends; do not begin what takes long. */
    void (*run)(struct offload *work, struct worker *helper, bool stopping);
    /* The request waits for nothing, and its time begins anew. Takes both over. */
    void (*done)(struct offload *work);
};

/* With WAIT_HELPER the work executes the request, and counts as a task of its slot. */
void offload(struct offload *work, enum wait_reason reason);

#endif
