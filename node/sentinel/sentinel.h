/*
 * The Sentinel port. A client that knows nothing of clusters asks it for "the master", and is given
 * the client port of a node that is up (master.h). When that node goes, the client asks again, or
 * hears +switch-master (sentinel_events.h). The port serves no keys.
 *
 * A node without a lease may have an outdated view. It closes the connections at its Sentinel port,
 * because many clients try the next sentinel only if a connection fails.
 */
#ifndef TORC_NODE_SENTINEL_SENTINEL_H
#define TORC_NODE_SENTINEL_SENTINEL_H

#include "node/core/hooks/session_filter.h"
#include "node/core/worker.h"
#include "node/sentinel/sentinel_events.h"
#include "ring/view/view.h"

#include <pthread.h>

#define SENTINEL_NAMES_MAX 16 /* of masters, for which events are sent */

struct sentinel {
    /* Guarded by `lock`. The master names that clients have asked for, the most recent first.
     * Events are sent for each of them, because a subscriber does not say which name it
     * uses, and ignores other names. */
    pthread_mutex_t lock;
    char names[SENTINEL_NAMES_MAX][CONFIG_SENTINEL_NAME_SIZE_MAX + 1];

    /* Each worker has its own item: since when the node has had no lease, by the monotonic clock; 0
     * = it has one. */
    uint64_t lapsed_ms[WORKERS_MAX];
    struct sentinel_events events[WORKERS_MAX];
};

struct master_names {
    size_t count;
    char items[1 + SENTINEL_NAMES_MAX][CONFIG_SENTINEL_NAME_SIZE_MAX + 1];
};

/* 0 or TORC_ENOMEM. node->sentinel stays NULL without --sentinel-port. */
int sentinel_create(struct node *node) TORC_MUST_USE;
void sentinel_destroy(struct node *node);

/* Any thread. A client has asked for this master, whose name has no blank and is not too long. */
void sentinel_note_name(struct sentinel *sentinel, struct bytes name);
/* Any thread. Copies --sentinel-name, and then the other names that clients have asked for. */
void sentinel_get_names(const struct node *node, struct master_names *out);

/* Iterates over the masters that a sentinel lists: --sentinel-name, and then the key groups. Zero
 * the other fields. */
struct listed_masters {
    const struct node *node;
    const struct view *view; /* may be NULL */
    const struct group_prefix *group;
    const char *name; /* the result of listed_masters_next */
};
bool listed_masters_next(struct listed_masters *masters) TORC_MUST_USE;

/* The client's master of this name; NULL if there is none. Borrowed like the view, which may be
 * NULL. The name is empty for a client that has not asked a sentinel. Any thread. */
const struct view_node *sentinel_master_in(const struct view *view, const struct session *session,
                                           struct bytes name);

/* Regularly, on each worker: disconnects the clients of a node that is cut off. */
void sentinel_tick(struct worker *worker, uint64_t now_ms);

/* Refuses the commands that a sentinel does not have, and answers subscriptions. */
extern const struct session_filter sentinel_filter;

#endif
