/*
 * Shows a view to Redis's clients: CLUSTER SLOTS, SHARDS, NODES and the figures of CLUSTER INFO.
 * Every node is shown only as the primary of the slots that it leads, at its direct port.
 *
 * A node is primary of some slots and replica of others, but cluster clients give each address one
 * role. So a node is shown as a replica only at its replica port, with an id of its own.
 *
 * SLOTS lists the replica ports of each range's true replicas. SHARDS and NODES allow a replica
 * only one primary. There a port follows the nearest earlier node of the view that leads slots, in
 * a circle, so every primary gets a replica on another node. Any choice gives correct replies,
 * because a replica port answers reads of all keys.
 *
 * The ranges of slots, and the long reply of CLUSTER SLOTS, are built once for each view and kept,
 * because many clients ask for them at once. Owned by the node; any thread.
 */
#ifndef TORC_NODE_CONTROL_COMMANDS_CLUSTER_TEXT_H
#define TORC_NODE_CONTROL_COMMANDS_CLUSTER_TEXT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/resp/reply.h"
#include "ring/node_id.h"
#include "ring/view/view.h"

#include <stddef.h>
#include <stdint.h>

/* What gossip knows of a node of the view. The view itself has the node's status as well. */
enum cluster_health { CLUSTER_ALIVE, CLUSTER_SUSPECT, CLUSTER_DEAD };

struct cluster_member {
    enum cluster_health health;
    uint64_t heard_ms;            /* wall clock; 0 = never, or this node itself */
    char zone[ZONE_SIZE_MAX + 1]; /* its availability-zone in SLOTS and SHARDS; "" = no field */
};

struct cluster_summary {
    unsigned slots_assigned;     /* that have an owner that is up */
    unsigned slots_suspect;      /* of these: gossip suspects the primary */
    unsigned slots_dead;         /* of these: gossip considers the primary dead */
    unsigned slots_below_copies; /* of these: they have fewer owners than the view asks for */
    size_t primary_count;        /* nodes that lead at least one slot */
    unsigned slots_primary;      /* led by this node */
    unsigned slots_replica;      /* this node is a replica of them */
};

struct cluster_text;

/* The id under which a node's replica port is shown. Of that id, it returns the node's id. */
struct node_id cluster_text_replica_id(const struct node_id *node);

/* NULL without memory. */
struct cluster_text *cluster_text_create(void);
void cluster_text_destroy(struct cluster_text *text); /* NULL is allowed */

/*
 * `view` must be sealed, and is borrowed for the call. `members` is parallel to view->nodes; NULL =
 * all are alive. `tls`: the client came by TLS, and gets the TLS ports. 0, or TORC_ENOMEM, and then
 * nothing was written.
 */
int cluster_text_slots(struct cluster_text *text, const struct view *view, bool tls,
                       const struct cluster_member *members,
                       struct reply_writer *reply) TORC_MUST_USE;
int cluster_text_shards(struct cluster_text *text, const struct view *view, bool tls,
                        const struct cluster_member *members,
                        struct reply_writer *reply) TORC_MUST_USE;
/* `self`: the id whose line says "myself". */
int cluster_text_nodes(struct cluster_text *text, const struct view *view, bool tls,
                       const struct cluster_member *members, const struct node_id *self,
                       struct buf *out) TORC_MUST_USE;
/* The lines of NODES for the replicas of view->nodes[primary], as an array. */
int cluster_text_replicas(struct cluster_text *text, const struct view *view, bool tls,
                          const struct cluster_member *members, const struct node_id *self,
                          size_t primary, struct reply_writer *reply) TORC_MUST_USE;
/* Sets *primary to the index of the node that the replica port of view->nodes[index] follows. */
int cluster_text_primary_of(struct cluster_text *text, const struct view *view, size_t index,
                            size_t *primary) TORC_MUST_USE;
int cluster_text_summary(struct cluster_text *text, const struct view *view,
                         const struct cluster_member *members, const struct node_id *self,
                         struct cluster_summary *out) TORC_MUST_USE;

#endif
