/*
 * A lone node has never had another member in its cluster, as after the first start of an installed
 * package. If such a node has no keys and is restarted with --join, it gives up its own cluster and
 * joins the other one. It keeps its own cluster if the seeds (the nodes of --join) are themselves
 * waiting to join this node.
 *
 * A lone cluster is *fresh* if it has nothing that its options would not bring back: no user,
 * library, index, key group or setting that a command has made. A cluster that is not fresh is
 * never given up for one that is. lone_node.c has the rules. Control thread, unless marked
 * otherwise.
 */
#ifndef TORC_NODE_CONTROL_MEMBERSHIP_LONE_NODE_H
#define TORC_NODE_CONTROL_MEMBERSHIP_LONE_NODE_H

#include "node/control/membership/seed_calls.h"
#include "node/control/thread/state_file.h"

struct node;
struct settings_driver;

enum lone_state {
    LONE_NO,        /* the node is new, has no --join, or has had other members */
    LONE_ASKS_ONCE, /* it has served with --join before, so it does not wait for seeds */
    LONE_WAITS,     /* --join is newly set: it waits for the seeds as a new node does */
};

struct lone_node {
    /* set before other threads start */
    struct control_thread *thread;
    const struct settings_driver *settings;
    enum lone_state state;
    bool ignores_join;              /* it keeps its cluster, because its data files have keys */
    bool is_fresh;                  /* its cluster; unless LONE_NO */
    char reply[HOST_SIZE_MAX + 64]; /* LONE_WAITS: the error with which it answers TORC.VIEW */

    _Atomic bool was_asked; /* any thread; another node has sent TORC.VIEW */
    bool gave_up;           /* the process must start again, as a new node */
};

/* Sets the state from the options and the state file. Call it before other threads start. */
void lone_node_examine(struct lone_node *lone, const struct node_state *remembered);
/* Any thread. Appends the field of INFO by which a node that serves says that its cluster is lone
 * and fresh, and has no keys. */
void lone_node_write_info(struct node *node, const struct view *view, struct buf *out);
/* True if a seed with this reply to INFO has a cluster for which this node may give up its own. */
bool lone_node_may_join(const struct lone_node *lone, struct bytes info);
/* True if the node is in LONE_WAITS with a fresh cluster, and --bootstrap asks for a cluster whose
 * fixed options, such as name and copies, differ from those of that one. */
bool lone_node_is_outdated(const struct lone_node *lone, const struct view *remembered);
/* Notes a seed's answer. `reply` is the seed's error, or a string if the seed already has this
 * node's view, or else NULL. Returns true if this node must go on with its own cluster now. */
bool lone_node_note_answer(struct lone_node *lone, struct seed *seed, const redisReply *reply);
/* Renames the state file and the settings file to *.former, and sets gave_up. A failure is
 * logged. */
void lone_node_give_up(struct lone_node *lone);
/* Records the value of --join in the state directory. Call it before a node serves alone. */
void lone_node_record(struct lone_node *lone);

#endif
