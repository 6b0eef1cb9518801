/*
 * Decides when the other nodes rebuild the copies of a node that is down. Until then its slots lack
 * a copy, so a second failure may lose them. Pure; a voter's verdict goes into membership.h.
 *
 * The node loses its share of the ring after REBUILD_EARLY_MS if that costs nothing: the others
 * evict no key for it, and it gets the same share back when it returns. Otherwise it keeps the
 * share for --replace-after. A ring change takes the shares of all nodes that are down, so there is
 * one verdict for the cluster.
 */
#ifndef TORC_RING_REBUILD_H
#define TORC_RING_REBUILD_H

#include "ring/node_id.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define REBUILD_EARLY_MS 30000      /* a restart of a process takes less */
#define REPLACE_AFTER_DEFAULT_S 600 /* a longer --replace-after also rules the early move out */

enum rebuild_state {
    REBUILD_NOT_NEEDED, /* no node that is down has a share, or a ring change is under way */
    REBUILD_EARLY,

    /* After --replace-after. */
    REBUILD_LAST_COPY, /* of some slots, which then begin empty */
    REBUILD_BY_OPTION, /* that is shorter than the early move, or longer than its default */
    REBUILD_STOPPED,   /* in order, so its operator means to start it again */
    REBUILD_OTHER_FAULT,
    REBUILD_PINNED,
    REBUILD_UNHEARD,     /* since this voter started, so the node's options are unknown */
    REBUILD_OTHER_SHARE, /* it would return with another weight, or without one */
    REBUILD_WOULD_EVICT,
    REBUILD_ROOM_UNKNOWN,

    /* Not by itself. */
    REBUILD_NEVER, /* --replace-after 0 */
    REBUILD_NEEDS_OPERATOR,
    REBUILD_TOO_FEW_NODES, /* the others have a copy of every slot already */
    REBUILD_KEYS_KEPT,     /* they do not fit, and cannot be evicted */
    REBUILD_MACHINE_FULL,  /* of a node without --memory */

    REBUILD_STATE_COUNT
};

/* Zeroed: there is nothing to rebuild. */
struct rebuild {
    enum rebuild_state state;
    struct node_id absent; /* of several, the one that has been away longest */
    uint64_t left_ms;      /* until it loses its share, if it does so by itself */

    /* If memory is the reason. */
    struct node_id lacking_node;
    uint64_t lacking_bytes;
};

struct membership_input;

/* Does not read input->rebuild. This may compute a placement, so keep the verdict for a while. */
struct rebuild rebuild_judge(const struct membership_input *input);
/* Brings `left_ms` of a verdict about the same view up to date. */
void rebuild_count_down(const struct membership_input *input, struct rebuild *rebuild);

/* True if, by input->rebuild, the node of that index loses its share now. */
bool rebuild_takes_share(const struct membership_input *input, size_t index);

/* True if the cluster still counts on the node of that index, with or without a share: nobody has
 * sent it away, and --replace-after has not passed. */
bool rebuild_counts_on(const struct membership_input *input, size_t index);
/* True if the ring change under way only takes the shares of such nodes. Nobody has asked for that
 * change, so it gives up no further node that goes down. */
bool rebuild_is_early_move(const struct membership_input *input);

static inline bool rebuild_comes_by_itself(enum rebuild_state state)
{
    return state > REBUILD_NOT_NEEDED && state < REBUILD_NEVER;
}

#endif
