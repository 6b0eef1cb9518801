/*
 * Two processes with one identity: somebody has copied a state directory, or restored an old one.
 * The one with the higher incarnation is the node; the other serves nothing, and tells other nodes
 * where both are, so that every log and `torc-ring status` can name them.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_TWINS_H
#define TORC_NODE_CONTROL_MEMBERSHIP_TWINS_H

#include "base/buf.h"
#include "base/limits.h"
#include "ring/node_id.h"
#include "ring/view.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct control_thread;

#define TWIN_ADDRESS_SIZE (HOST_SIZE_MAX + 9) /* "[host]:65535" and a zero */

/* The client addresses of the two. */
struct twins {
    struct control_thread *thread;

    pthread_mutex_t lock; /* guards the next four */
    struct node_id id;
    char first[TWIN_ADDRESS_SIZE]; /* in alphabetical order */
    char second[TWIN_ADDRESS_SIZE];
    uint64_t until_ms; /* known so long; monotonic clock */

    /* control thread */
    uint64_t tell_at_ms;
};

/* Control thread. True if another process has taken this one's place. */
bool twins_is_replaced(const struct twins *twins);
/* Control thread, regularly: looks at the present view, and tells other nodes. */
void twins_tick(struct twins *twins, uint64_t now_ms);
/* Control thread. A node with this one's identity has answered at a client address. */
void twins_met(struct twins *twins, const char *host, uint16_t port);
/* Any thread. Another node reports twins with that id, at those client addresses. False if an
 * argument is malformed. */
bool twins_receive(struct twins *twins, struct bytes id, struct bytes first, struct bytes second);
/* Any thread. Appends a line for INFO if twins are known. */
void twins_write_info(struct twins *twins, struct buf *out);

#endif
