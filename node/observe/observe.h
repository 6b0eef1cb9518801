/*
 * What operators can see of the commands that clients send: the command logs, latency spikes, and
 * MONITOR. None of them costs a fast command anything until an operator asks for it. The node owns
 * this state; any thread, under the lock above each group of fields.
 */
#ifndef TORC_NODE_OBSERVE_OBSERVE_H
#define TORC_NODE_OBSERVE_OBSERVE_H

#include "base/attributes.h"
#include "node/config/config.h"
#include "node/core/hooks/session_filter.h"
#include "node/observe/command_log.h"
#include "node/observe/monitor_feed.h"
#include "node/observe/spikes.h"

#include <pthread.h>
#include <stdint.h>

#define UNKNOWN_CLIENT "?:0" /* as in Redis; client libraries expect a colon and a number */

struct observe {
    pthread_mutex_t logs_lock; /* may be taken under a slot's lock */
    struct command_log logs[COMMAND_LOG_TYPES];
    struct spikes spikes[SPIKE_EVENTS];

    /* May be taken under a slot's lock, and before the session registry's lock. */
    pthread_mutex_t feed_lock;
    struct monitor_feed feed;
    uint64_t feed_until_ms; /* the feed stops then, unless it is read; monotonic; 0 = stopped */
};

int observe_create(struct node *node) TORC_MUST_USE; /* 0 or TORC_ENOMEM */
void observe_destroy(struct node *node);             /* after the workers */

/* Tells LATENCY of one step of a background job. The event is one of spikes.h, by its name. */
void observe_job(struct node *node, const char *latency_event, uint64_t time_us);

/* Feeds monitors. List it behind the filters that refuse commands, and before those that queue. */
extern const struct session_filter monitor_filter;

#endif
