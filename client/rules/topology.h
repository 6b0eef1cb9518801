/*
 * Which nodes serve which slots, in one form for all kinds of servers: a Torc view, the CLUSTER
 * SLOTS of Redis or Valkey Cluster, or one plain server. A value that is not changed once it is
 * built. Pure.
 *
 *      nodes[]      where each node listens, for commands on its own slots and for all others
 *      sets[]       distinct lists of nodes: primary first, then its replicas
 *      set_of[]     slot -> index into sets[]
 */
#ifndef TORC_CLIENT_RULES_TOPOLOGY_H
#define TORC_CLIENT_RULES_TOPOLOGY_H

#include "base/attributes.h"
#include "client/rules/endpoint.h"
#include "client/rules/limits.h"
#include "ring/view/view.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>

#define TOPOLOGY_NO_SET UINT16_MAX

enum topology_kind {
    TOPOLOGY_TORC,    /* any node serves any key at its `any` port */
    TOPOLOGY_CLUSTER, /* Redis or Valkey Cluster: commands without keys go to some primary */
    TOPOLOGY_SINGLE,  /* one server, which has all slots */
};

struct topology_node {
    struct endpoint direct; /* for commands on its slots */
    struct endpoint any;    /* for those without keys, or with keys in several slots */
    char zone[ZONE_SIZE_MAX + 1];
    bool serves_any; /* it is up, a primary, not set aside, and not being removed */
    bool is_down;    /* by the view of a Torc cluster */
};

struct topology_set {
    uint16_t nodes[COPIES_MAX]; /* primary first */
    uint16_t count;             /* at least 1 */
};

struct topology {
    enum topology_kind kind;
    const struct view *view; /* TOPOLOGY_TORC: retained */
    struct topology_node *nodes;
    size_t node_count;
    struct topology_set *sets;
    size_t set_count;
    uint16_t set_of[SLOT_COUNT]; /* TOPOLOGY_NO_SET: no node serves it */
};

/* The caller destroys *out. 0 or TORC_ENOMEM. */
int topology_of_view(struct topology **out, const struct view *view, bool tls) TORC_MUST_USE;
/* From a reply to CLUSTER SLOTS. `host` is that of the node that replied, for nodes that do not
 * know their own. 0, TORC_ENOMEM, TORC_EPROTOCOL (not such a reply), TORC_EAGAIN (no slot is served
 * yet). */
int topology_of_slots(struct topology **out, const redisReply *reply,
                      const char *host) TORC_MUST_USE;
int topology_of_single(struct topology **out, const struct endpoint *server) TORC_MUST_USE;
void topology_destroy(struct topology *topology); /* NULL is allowed */

/* The cluster's key groups; borrowed. NULL if none is in force, and if the topology is NULL. */
static inline const struct key_groups *topology_groups(const struct topology *topology)
{
    const struct view *view = topology == NULL ? NULL : topology->view;
    return view != NULL && view->groups != NULL && view->groups->in_force > 0 ? view->groups : NULL;
}
/* The nodes that have the slot; NULL = none. */
const struct topology_set *topology_owners(const struct topology *topology, uint16_t slot);
/* True if the slot's owner is reached at two ports: a direct port, and a client port. */
bool topology_has_two_ports(const struct topology *topology, uint16_t slot);
/* The index of a node for commands without keys, round robin by `turn`. node_count = none. */
size_t topology_any(const struct topology *topology, size_t turn);
/* True if one of its nodes listens there. */
bool topology_has_endpoint(const struct topology *topology, const struct endpoint *endpoint);
/* True if the node that listens there is down, or is no member. */
bool topology_is_down(const struct topology *topology, const struct endpoint *endpoint);

/* For a topology that is not in use yet. */

/* Sends all commands to the client ports, because direct ports have only database 0. */
void topology_use_client_ports(struct topology *topology);
/* Replaces its nodes by one server that has all slots. A Torc cluster keeps its kind and its view.
 */
void topology_use_only(struct topology *topology, const struct endpoint *server);

#endif
