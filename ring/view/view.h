/*
 * The view: the agreed, numbered description of the cluster. The owners of every slot (its primary
 * and replicas) are a pure function of it. A *ring* is the placement of all slots by the nodes'
 * weights, a number of copies (placement.h) and some pins (pins.h). When those change, slots move
 * one by one from the *current* to the *target* ring. One thread builds a view (view_create,
 * view_put_node, view_seal). A sealed view never changes; any number of threads share it through
 * view_retain and view_release.
 *
 *      nodes[]   sorted by id; an index into it is good for this view only
 *      current   weight_current, pins_current    place(current, slot)
 *      target    weight_target, pins_target      place(target, slot), while `changing`
 *      moved     one bit a slot: 1 = the target ring places it already
 *      gaps      two bits a slot: for how many of its nodes that are left out nobody stands in
 */
#ifndef TORC_RING_VIEW_H
#define TORC_RING_VIEW_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/limits.h"
#include "ring/node_id.h"
#include "ring/placement/pins.h"
#include "ring/placement/placement.h"
#include "ring/view/key_groups.h"
#include "ring/view/persistence.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum node_status {
    NODE_UP = 1,      /* holds every acknowledged write of the slots it owns, and serves */
    NODE_SYNCING = 2, /* is being refilled; owns nothing, but see view_owners */
    NODE_DOWN = 3,    /* not heard by the voters, or set aside; its copies count for nothing */
};

/* Why a node is bad, although it runs: see set_aside.h. The values are sent and stored. */
enum trouble_kind {
    TROUBLE_NONE = 0,
    TROUBLE_SLOW = 1,        /* its link or its machine */
    TROUBLE_SLOW_DISK = 2,   /* writes wait for its syncs */
    TROUBLE_UNREACHABLE = 3, /* large packets are lost, or one of its workers is stuck */
    TROUBLE_UNSTABLE = 4,    /* it has gone down again soon after it had returned */
};

/* All zero with TROUBLE_NONE. The figures are the evidence from when it began. */
struct trouble {
    uint8_t kind;       /* enum trouble_kind */
    bool set_aside;     /* up: it leads only slots that no other node owns. Down: it is kept out */
    uint16_t witnesses; /* nodes that have found it */
    uint16_t wait_ms;   /* for their probes; 0 = not measured */
    uint16_t usual_ms;  /* likewise, before */
    uint16_t return_after_s; /* set aside: it returns when it has been well for so long */
};

struct view_node {
    struct node_id id;
    uint64_t incarnation;         /* grows at each start of the node */
    char host[HOST_SIZE_MAX + 1]; /* announced: an address or a DNS name; zero-terminated */
    uint16_t client_port;
    uint16_t direct_port;
    uint16_t http_port;
    uint16_t bus_port; /* TCP and UDP */
    /* Both 0 = no TLS. A node without plain ports has its TLS ports in client_port and direct_port
     * as well, so host:client_port names every node. */
    uint16_t tls_port;
    uint16_t tls_direct_port;
    uint16_t replica_port;     /* without TLS; 0 = none */
    uint16_t tls_replica_port; /* likewise, with TLS */
    /* Clients are sent here in place of `host`; "" = none. */
    char client_ip[IP_TEXT_SIZE_MAX + 1];
    char zone[ZONE_SIZE_MAX + 1];
    enum node_status status;
    bool leaving;   /* leads only slots that no other node that is up owns */
    bool preferred; /* leads all slots that it owns; at most one node */
    bool removing;  /* is taken out of the view once it owns nothing; with `lost` it owns
                       nothing from now on */
    bool lost; /* it is not up, and its data is gone. With persistence a restart does not set this:
                  see replication/disk/recovery.h */
    bool left_out; /* missing, see below: others stand in for it in both rings, and it does
                      not come up until it has no share in either. So a ring change goes on
                      without it */
    /* It is not up, and this run of it could not load all slots that it holds. See view_owners. */
    bool lacks_slots;
    struct trouble trouble;
    uint64_t last_up;        /* not up: the last epoch in which it was; 0 = never. Up: 0 */
    uint32_t weight_asked;   /* thousandths; what it last asked for itself, as the voters know */
    uint32_t weight_current; /* in the current ring */
    uint32_t weight_target;  /* in the target ring; unless changing the same as weight_current */
};

struct view {
    uint64_t epoch; /* 1 is the first */
    uint16_t level; /* what nodes may write: see ring/feature_level.h */
    bool outline;   /* decoded from the form for readers of level 0, which lacks something: good for
                       finding nodes, but no node may install it */
    struct node_id cluster_id;
    char cluster_name[CLUSTER_NAME_SIZE_MAX + 1];
    uint8_t copies;         /* of the current ring */
    uint8_t copies_target;  /* of the target ring; 0 = the same number */
    uint32_t lease_ms;      /* length of a lease, the same for all nodes */
    uint16_t databases;     /* how many there are; 1 .. DATABASES_MAX */
    bool keeps_older;       /* a slot whose newest copies are all lost goes on with the newest one
                               that is left; else it begins empty */
    uint64_t settled_epoch; /* newest epoch known to be carried out by every node that was up in it.
                               A node may drop slots that others took over in it or before */
    uint64_t outage_epoch;  /* the last epoch in which a slot had no live owner; 0 = none. Only such
                               a slot can lose acknowledged writes */
    bool changing;          /* a target ring is set */
    bool turned_back;       /* the change is being undone: the target is the ring from before it */
    struct view_node *nodes;
    size_t node_count;
    size_t node_capacity;
    uint8_t moved[SLOT_COUNT / 8];
    uint8_t gaps[SLOT_COUNT / 4]; /* see ring/view/view_places.h; 0 unless a node is left out */
    struct node_id voters[VOTERS_MAX];
    size_t voter_count;
    struct node_id *removed; /* nodes that were removed and must not come back, oldest first */
    size_t removed_count;    /* at most REMOVED_MAX */

    const struct key_groups *groups; /* retained; NULL = there have never been any */
    struct persistence persistence;

    const struct view *like; /* until sealed: see view_expect_like; retained */

    /* Derived by view_seal. */
    struct placement *current;
    struct placement *target;       /* NULL unless changing */
    uint16_t (*owners)[COPIES_MAX]; /* [slot]: see view_owners; the rest is PLACEMENT_NONE */
    _Atomic unsigned references;

    /* They are large, and stand last so that the fields which requests read stay together. */
    struct pins pins_current;
    struct pins pins_target; /* unless changing the same as pins_current */
};

/* Returns an empty, unsealed view with one reference; NULL without memory. */
struct view *view_create(void);
/* Returns an unsealed copy with one reference, from which the caller makes the next view; the
 * caller also sets the new epoch. NULL without memory. */
struct view *view_clone(const struct view *view);
/* Adds the node, or replaces the one with its id; keeps nodes[] sorted. 0, TORC_ENOMEM, or
 * TORC_ETOOBIG (more than NODES_MAX). */
int view_put_node(struct view *view, const struct view_node *node) TORC_MUST_USE;
/* Removes the node, and the pins that name it; true if it was there. The caller removes it from the
 * voters. */
bool view_remove_node(struct view *view, const struct node_id *id);
/* Notes that the node was removed and must not come back. If there are REMOVED_MAX already, the
 * oldest is forgotten. 0 or TORC_ENOMEM. */
int view_note_removed(struct view *view, const struct node_id *id) TORC_MUST_USE;
bool view_was_removed(const struct view *view, const struct node_id *id);
/* Ends a ring change: the target ring becomes the current one. Before sealing, when all slots have
 * moved. */
void view_finish_change(struct view *view);
/* Turns a ring change back: exchanges the two rings, and inverts the moved bits. So every slot
 * stays where it is, and the slots that have moved go back. Before sealing. */
void view_turn_back(struct view *view);
/* Before sealing: names a sealed view that may be much the same. view_seal then
 * copies from it what it would compute alike, which saves most of the time. Retains `known`. */
void view_expect_like(struct view *view, const struct view *known);
/*
 * Checks the view and computes its placements (about 40 ms with 1000 nodes). It never changes
 * again. 0, TORC_ENOMEM, or TORC_EINVAL (what view_decode refuses; or, in a view that is not
 * changing, moved bits or a target ring that differs from the current one). On failure it stays
 * unsealed.
 */
int view_seal(struct view *view) TORC_MUST_USE;
/* The same for a view that is to be proposed. It also sets outage_epoch, and while the ring changes
 * it marks as moved the slots that both rings place on the same nodes. */
int view_seal_proposal(struct view *view) TORC_MUST_USE;

struct view *view_retain(const struct view *view);
void view_release(const struct view *view); /* NULL is allowed */

static inline unsigned view_target_copies(const struct view *view)
{
    return view->copies_target != 0 ? view->copies_target : view->copies;
}
/* The number of copies that both rings give each slot, and so the one to promise. */
static inline unsigned view_least_copies(const struct view *view)
{
    return view_target_copies(view) < view->copies ? view_target_copies(view) : view->copies;
}
static inline unsigned view_most_copies(const struct view *view)
{
    return view_target_copies(view) > view->copies ? view_target_copies(view) : view->copies;
}
static inline bool view_has_pins(const struct view *view)
{
    return view->pins_current.count > 0 || view->pins_target.count > 0;
}
/* True if some node has another weight in the target ring than in the current one. */
bool view_weights_differ(const struct view *view);
/* True if the weights, the numbers of copies or the pins of the two rings differ. */
bool view_rings_differ(const struct view *view);

/* True if a view may have such a node: its texts can be printed, its status is known, and its
 * weights are within the limit. */
bool view_node_is_well_formed(const struct view_node *node);
/* The host to which clients are sent. Operators and other nodes know the node by `host`. */
static inline const char *view_node_client_host(const struct view_node *node)
{
    return node->client_ip[0] != '\0' ? node->client_ip : node->host;
}
/* The ports for a client that uses TLS, or does not. If the node has no port of that kind, the
 * result is its other one, where the client gets an error. */
static inline uint16_t view_node_client_port(const struct view_node *node, bool tls)
{
    return tls && node->tls_port != 0 ? node->tls_port : node->client_port;
}
static inline uint16_t view_node_direct_port(const struct view_node *node, bool tls)
{
    return tls && node->tls_direct_port != 0 ? node->tls_direct_port : node->direct_port;
}
/* 0 if the node has no replica port of that kind. */
static inline uint16_t view_node_replica_port(const struct view_node *node, bool tls)
{
    return tls ? node->tls_replica_port : node->replica_port;
}
static inline bool view_node_has_replica_port(const struct view_node *node)
{
    return node->replica_port != 0 || node->tls_replica_port != 0;
}
/* True if the node will not come back, and what it held is gone. It owns nothing then, wherever a
 * ring places slots on it. (A node that is up and being removed keeps its slots until they have
 * moved.) */
static inline bool view_node_is_given_up(const struct view_node *node)
{
    return node->removing && node->lost;
}
/* True if the node's slots have to go elsewhere: its data is lost, and it is down or being
 * removed. */
static inline bool view_node_is_missing(const struct view_node *node)
{
    return node->lost && (node->status == NODE_DOWN || node->removing);
}
/* True if slots and clients should go to other nodes, although this one may be up. */
static inline bool view_node_gives_way(const struct view_node *node)
{
    return node->leaving || node->trouble.set_aside;
}
/* Returns the index of the node in nodes[], or -1. */
int view_find(const struct view *view, const struct node_id *id);
/* True if `node`, which is from another view, is up in this view with the same incarnation. */
bool view_has_up(const struct view *view, const struct view_node *node);
bool view_is_voter(const struct view *view, const struct node_id *id);
/* True if both views have the same nodes at the same incarnations, with the same status, flags,
 * weights and zones, the same pins, and the same ring change. They then give each slot the same
 * owners if it has moved in both or in neither. */
bool view_is_like(const struct view *a, const struct view *b);
/* Returns a hash of the weights and pins of both rings, and of their numbers of copies if those
 * differ. It names the ring and the change under way. Never 0. */
uint64_t view_ring_tag(const struct view *view);
bool view_slot_moved(const struct view *view, uint16_t slot);
void view_set_slot_moved(struct view *view, uint16_t slot); /* before sealing */

/*
 * The following functions are for sealed views. They write indexes into nodes[] to `out`, and
 * return how many.
 *
 * view_owners returns the owners of a slot, the primary first: 0 .. copies nodes. These are the
 * nodes that the ring places there and that are up, in the order of the ring; but a preferred node
 * comes first, and nodes that give way come last. Each of them holds every acknowledged write.
 *
 * If none of them is up, the nodes that went down last (those with the highest last_up) hold what
 * was acknowledged, unless they are lost. No other node may lead. The first of them that is syncing
 * does, so that it can become up again; it does not serve, because only nodes that are up do. Nodes
 * that lack slots come last among them, because the slot would wait until they have their share.
 * While all of them are down, no node leads. If all of them are lost, the first node that is
 * syncing leads. The slot then begins empty, unless a node has a current copy: see
 * replication/copy.h. With view.keeps_older, nodes that are lost do not count: those that went down
 * last among the others hold the slot.
 */
size_t view_owners(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX]);
/* The owners that should get reads: all but a replica that is set aside. */
size_t view_readers(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX]);
/* The owners whatever the status of the nodes, as if every node were up. A node that is given
 * up (see above) or left out is not among them. Other nodes of the ring stand in for those that are
 * left out: see ring/view/view_places.h. If that leaves none, one stands in as well, so that a ring
 * change cannot get stuck on a slot without a node to go to. */
size_t view_owners_placed(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX]);
/* The nodes whose copies hold every acknowledged write: the owners; or if no owner is up, the nodes
 * that are syncing and were up last. 0 = all copies are lost, or no node leads the slot. */
size_t view_holders(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX]);
/* True if view->nodes[node] may get keys by this change of the key groups, which has not switched
 * yet. */
bool view_gets_moving_keys(const struct view *view, const struct key_groups *change, size_t node);
/* True if `node` is in a list of nodes, such as these functions fill. -1 is in no list. */
static inline bool view_list_has(const uint16_t *nodes, size_t count, int node)
{
    for (size_t i = 0; i < count; i++) {
        if (nodes[i] == node) {
            return true;
        }
    }
    return false;
}
/* Of a slot that no node that is up owns: the nodes, down or syncing, whose copies count. 0 = all
 * are lost, or there never were any. */
size_t view_last_holders(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX]);
/* True if some slot would have other last holders with the other value of keeps_older. That value
 * must not change then, because a takeover may have acted on it. */
bool view_depends_on_keeps_older(const struct view *view);
/* The last epoch in which the slot had an owner that was up; UINT64_MAX if it has one now. */
uint64_t view_slot_last_up(const struct view *view, uint16_t slot);
static inline bool view_slot_is_served(const struct view *view, uint16_t slot)
{
    return view_slot_last_up(view, slot) == UINT64_MAX;
}
/* The learners: nodes to which the primary must send the slot, because they are syncing, or because
 * the target ring places the slot there and it has not moved yet. */
#define VIEW_LEARNERS_MAX (2 * COPIES_MAX)
size_t view_learners(const struct view *view, uint16_t slot, uint16_t out[VIEW_LEARNERS_MAX]);
/* The nodes where the target ring places the slot; 0 unless changing. */
size_t view_owners_target(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX]);

/* The nodes where the other ring of a change places the slot: the target ring if the slot has not
 * moved, the current ring if it has; 0 unless changing. */
size_t view_owners_other(const struct view *view, uint16_t slot, uint16_t out[COPIES_MAX]);

/* True if that node is the primary of the slot, and is up. */
bool view_is_primary(const struct view *view, uint16_t slot, const struct node_id *id);
/* True if the ring places some slot on view->nodes[node] that no other node that is up owns. */
bool view_has_last_copy(const struct view *view, size_t node);
/* True if every slot has an owner that is up. */
bool view_serves_all_slots(const struct view *view);

/* True if the encoding of the view's level can express the view. Sealing checks that. */
bool view_is_encodable(const struct view *view);
/* Appends the encoding (docs/internals/protocol.md, "View") in the form of the view's level. Out of
 * memory shows in out->failed. */
void view_encode(const struct view *view, struct buf *out);
/* The same in the newest form that software of `reader_level` reads. */
void view_encode_for(const struct view *view, uint16_t reader_level, struct buf *out);
/*
 * Decodes, checks and seals a view; *out has one reference. It refuses
 *      an unknown version, flag or status, and bytes left over
 *      counts over the limits, weights over WEIGHT_MAX, copies not 1 .. COPIES_MAX, epoch 0
 *      node ids that are not sorted or appear twice; voters that are not nodes or appear twice
 *      pins that are not well formed, or that name a node which the view lacks
 *      an empty host, a control character in a text, a blank in a host or zone: they are printed in
 *      line-oriented replies
 * The view's level may be above FEATURE_LEVEL: a node must check that. `known` is a sealed view
 * that may be much the same, or NULL: see view_expect_like. 0, TORC_ECORRUPT, TORC_EVERSION,
 * TORC_ENOMEM.
 */
int view_decode(struct view **out, struct bytes input, const struct view *known) TORC_MUST_USE;

#endif
