/*
 * A worker's event loop: accepts connections, handles wake-ups and ticks, and before each sleep
 * gives every module its turn. loop.c, jobs.c and process.c are the only files that know all
 * modules of node/.
 */
#ifndef TORC_NODE_LOOP_H
#define TORC_NODE_LOOP_H

#include "node/bus/links.h"
#include "node/core/value_notes.h"
#include "node/core/worker.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/copy_audit.h"
#include "node/replicas/histories.h"
#include "node/replicas/refills.h"
#include "node/requests/client/client_index.h"
#include "node/scripts/scripts.h"
#include "node/tracking/remote_reads.h"

/* The listeners and filters of the modules: see core/hooks/key_listener.h and
 * core/hooks/session_filter.h. */
extern const struct key_listener *const node_listeners[];
extern const struct session_filter *const node_filters[];

/* What the modules keep for one worker. */
struct worker_parts {
    struct copy_adapter adapter;
    struct refills refills;
    struct histories histories;
    struct copy_audit_walk audit_walk;
    struct client_index client_index;
    struct links links;
    struct remote_reads remote_reads;
    struct script_thread scripts;
    struct compression_thread compression;
};

/* Points the worker at its parts, which are zeroed, and sets them up. The worker's node and loop
 * must be set already. */
void worker_attach(struct worker *worker, struct worker_parts *parts);

/* NULL if there is no memory. */
struct worker *worker_create(struct node *node, unsigned index);
/* Ends the worker's connections and requests, which may involve other workers. So call it for all
 * workers, once their threads have ended, and before any is destroyed. */
void worker_close_all(struct worker *worker);
void worker_destroy(struct worker *worker);
/* The thread's function: runs until the node stops. */
void *worker_run(void *worker);

/* Runs the background jobs that are due, and times them. Each tick does so. */
void worker_run_jobs(struct worker *worker);

/* Switches to the node's present view. In the same step it recalls requests that were sent to nodes
 * which no longer lead the slot, so that no later request can overtake them. */
void worker_follow_view(struct worker *worker);

#endif
