/*
 * Detects twins: two processes with the same node id, because somebody has copied a state directory
 * or restored an old one. The process with the higher incarnation counts as the node. The other
 * process serves nothing, and sends both addresses to other nodes, so that their logs and
 * `torc-ring status` can show them.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_TWINS_H
#define TORC_NODE_CONTROL_MEMBERSHIP_TWINS_H

#include "base/buf.h"
#include "base/limits.h"
#include "ring/node_id.h"
#include "ring/view/view.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct control_thread;

#define TWIN_ADDRESS_SIZE (HOST_SIZE_MAX + 9) /* "[host]:65535" and a zero */

/* The last twins that this node has heard of, by their client addresses. */
struct twins {
    struct control_thread *thread;

    pthread_mutex_t lock; /* guards the next four */
    struct node_id id;
    char first[TWIN_ADDRESS_SIZE]; /* in alphabetical order */
    char second[TWIN_ADDRESS_SIZE];
    uint64_t until_ms; /* when they are forgotten; monotonic clock */

    /* control thread */
    uint64_t tell_at_ms;
};

/* Control thread. True if another process has taken this one's place. */
bool twins_is_replaced(const struct twins *twins);
/* Control thread, regularly: looks at the present view, and tells other nodes. */
void twins_tick(struct twins *twins, uint64_t now_ms);
/* Control thread. A process with this node's id has answered at that client address. */
void twins_met(struct twins *twins, const char *host, uint16_t port);
/* Any thread. Another node reports twins with that id, at those client addresses. False if an
 * argument is malformed. */
bool twins_receive(struct twins *twins, struct bytes id, struct bytes first, struct bytes second);
/* Any thread. Appends a line for INFO if twins are known. */
void twins_write_info(struct twins *twins, struct buf *out);

#endif
