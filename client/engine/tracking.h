/*
 * Makes a node report changes of the keys that were read there (CLIENT TRACKING), takes the
 * reports, and checks that the node is alive. Requires the handle's lock.
 *
 *      data    on this connection keys are read for the near cache; the node remembers them
 *      push    on this one, which is subscribed to __redis__:invalidate, the node reports changes;
 *              there is none if the data connection speaks RESP3, which carries the reports too
 *
 *      OFF ──► HELLO ──the node speaks RESP3──► REQUESTED ──► ON
 *        │       └──it does not──► SUBSCRIBING ──►┘
 *        └──hiredis has no RESP3──►┘
 *
 * The data connection is pinged first, then the push connection if there is one. When the last of
 * them has answered, every change made before the ping is known here. If either connection breaks,
 * all that was read from the node is forgotten, and tracking is OFF.
 */
#ifndef TORC_CLIENT_ENGINE_TRACKING_H
#define TORC_CLIENT_ENGINE_TRACKING_H

#include "client/engine/near_table.h"
#include "client/engine/subscription.h"
#include "client/rules/endpoint.h"

struct node;

enum tracking_state {
    TRACKING_OFF,         /* until due_ms, or until something is to be read from the node */
    TRACKING_HELLO,       /* HELLO 3 is sent on the data connection */
    TRACKING_SUBSCRIBING, /* SUBSCRIBE is sent on the push connection */
    TRACKING_REQUESTED,   /* CLIENT TRACKING is sent on the data connection */
    TRACKING_ON
};

/* Of one node, by the endpoint at which it serves its slots. */
struct tracking {
    struct tracking *next;
    struct endpoint endpoint;
    struct near_table *table; /* where values from the node are kept; borrowed */
    enum tracking_state state;
    struct near_source source;
    bool redirected; /* changes arrive on the push connection */
    struct subscription push;
    struct node *data;     /* NULL when OFF or SUBSCRIBING */
    uint64_t due_ms;       /* OFF: earliest new try. ON: the next ping */
    uint64_t pinged_ms;    /* when the last ping was sent */
    bool awaiting_pong;    /* ... and is not answered */
    bool idle;             /* nothing was read since the last ping: it is not pinged */
    uint64_t change_count; /* reports so far */
};

/* The new tracking is OFF, and may be started at once. The caller frees it, but only while it is
 * OFF. NULL without memory. */
struct tracking *tracking_create(const struct endpoint *endpoint, struct near_table *table);

/* In state OFF: asks the node to report changes. A few replies later the state is ON, or OFF again.
 * While the state is not OFF, some thread polls even if no thread waits for a reply. */
void tracking_start(struct torc *handle, struct tracking *tracking);
/* In state ON: call this before reading from the node. */
void tracking_touch(struct torc *handle, struct tracking *tracking, uint64_t now_ms);
/* In state ON: pings the node if a ping is due. */
void tracking_run(struct torc *handle, struct tracking *tracking, uint64_t now_ms);
/* Turns it OFF; it may be started again after delay_ms. */
void tracking_stop(struct torc *handle, struct tracking *tracking, uint64_t delay_ms);
/* A RESP3 push message has arrived on the data connection; borrowed. */
void tracking_push(struct tracking *tracking, const redisReply *push);
/* Forgets all that was read from the node. */
void tracking_forget_all(struct tracking *tracking);
/* In the child of a fork: turns it OFF, without using its connections. */
void tracking_abandon(struct tracking *tracking);

#endif
