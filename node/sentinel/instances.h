/*
 * The servers that a sentinel knows besides the master. Sentinel calls them instances. Here an
 * instance is one port of a node. Any thread.
 */
#ifndef TORC_NODE_SENTINEL_INSTANCES_H
#define TORC_NODE_SENTINEL_INSTANCES_H

#include "ring/view/view.h"

struct node;

enum instance_role {
    INSTANCE_SENTINEL, /* the Sentinel port of another node */
    INSTANCE_REPLICA,  /* the replica port of any node */
};

struct instance {
    const char *role; /* as Sentinel spells it in flags and events */
    const char *host; /* borrowed from the view */
    uint16_t port;
    char id[NODE_ID_TEXT_SIZE];
    char name[HOST_SIZE_MAX + sizeof("[]:65535")];
};

/* True if clients should be sent to the node: it is up, and is not about to leave. `member` may be
 * NULL. */
bool instance_is_usable(const struct view_node *member);

/* Describes a port of `member`, whatever the member's status. False if the member has no such port
 * for a client that uses TLS, or does not. */
bool instance_describe(struct instance *out, struct node *node, const struct view_node *member,
                       enum instance_role role, bool tls) TORC_MUST_USE;

/* Iterates over the usable instances of one role. Set all fields but the last two. */
struct instances {
    struct node *node;
    const struct view *view; /* NULL = there are no instances */
    enum instance_role role;
    bool tls;
    size_t next;
    struct instance at; /* the result of instances_next */
};

bool instances_next(struct instances *instances) TORC_MUST_USE;
size_t instances_count(struct instances instances);

#endif
