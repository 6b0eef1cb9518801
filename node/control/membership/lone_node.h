/*
 * A node that has only ever been alone in its cluster, as after a package's first start, joins the
 * cluster of --join. It decides that at its start, when it has no keys. It keeps its own cluster if
 * the nodes of --join wait for that. Control thread, unless said.
 * lone_node.c has the rules.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_LONE_NODE_H
#define TORC_NODE_CONTROL_MEMBERSHIP_LONE_NODE_H

#include "node/control/membership/seed_calls.h"
#include "node/control/thread/state_file.h"

struct settings_driver;

enum lone_state {
    LONE_NO,        /* it is new, has no --join, or has had other members */
    LONE_ASKS_ONCE, /* it has served with --join before, so silent seeds do not hold it up */
    LONE_WAITS,     /* --join is newly set: it waits as a new node does */
};

struct lone_node {
    /* set before other threads start */
    struct control_thread *thread;
    const struct settings_driver *settings;
    enum lone_state state;
    char reply[HOST_SIZE_MAX + 64]; /* LONE_WAITS: its error for TORC.VIEW */

    _Atomic bool was_asked; /* any thread: for its view */
    bool gave_up;           /* the process must start again, as a new node */
};

/* Before other threads start. */
void lone_node_examine(struct lone_node *lone, const struct node_state *remembered);
/* True if --bootstrap asks for a cluster with other fixed options than the remembered one has. */
bool lone_node_is_outdated(const struct lone_node *lone, const struct view *remembered);
/* Notes a seed's answer: an error; a string if it waits with this node's view; else NULL. Returns
 * true if this node must go on with its own cluster now. */
bool lone_node_note_answer(struct lone_node *lone, struct seed *seed, const redisReply *reply);
/* Puts the node's identity and settings aside, and sets gave_up. A failure is logged. */
void lone_node_give_up(struct lone_node *lone);
/* Call it before a node serves alone: records whether it has --join. */
void lone_node_record(struct lone_node *lone);

#endif
