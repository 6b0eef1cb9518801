/*
 * Chooses what to take from the data files of stopped nodes, when no cluster is left that could
 * recover (recovery.h). Any nodes may be missing, and so may the view. Pure.
 *
 * The choice is that of a recovery, as far as the nodes that are there allow it:
 *
 *      1. Whole files, if every slot of the best cut has them. Of several, the highest position.
 *      2. Otherwise the *best cut*: the cut that has most slots, and of several the highest. It is
 *         never below a cut that some node knew to be durable.
 *
 * The slots that these rules give are *current*: together they are one moment of the cluster. Any
 * other slot comes from the node that has had it last, and is older. A copy of a slot that had
 * moved away from its node is never taken.
 */
#ifndef TORC_REPLICATION_DISK_OFFLINE_PLAN_H
#define TORC_REPLICATION_DISK_OFFLINE_PLAN_H

#include "replication/copy.h"
#include "replication/disk/recovery.h"

struct offline_node {
    struct node_id id;
    const struct disk_index *index;             /* borrowed */
    struct holdings files;                      /* holdings_read_index, and is_whole */
    struct slot_set unfit;                      /* slots whose chains could not be applied */
    struct copy_position positions[SLOT_COUNT]; /* of whole files: see offline_read_positions */
};

struct offline_choice {
    struct disk_target target; /* none = no node has the slot */
    uint64_t wall_ms;          /* of the last cut that the state includes; 0 = not known */
    uint16_t node;             /* index in the list of nodes */
    uint8_t kind;              /* LOAD_ALL, LOAD_CUT or LOAD_SALVAGE */
    bool is_current;
};

struct offline_plan {
    bool is_whole; /* the current slots have every acknowledged write; else they are a cut */
    struct offline_choice slots[SLOT_COUNT];
};

/* Reads the files once more, and sets node->positions. Errors are those of disk_index_visit. */
int offline_read_positions(struct offline_node *node,
                           const struct disk_source *source) TORC_MUST_USE;
/* False if the files have a cut of a later view, so that `view` says nothing about them. */
bool offline_view_is_current(const struct view *view, const struct offline_node *nodes,
                             size_t count);
/* `view` is current, or NULL. */
void offline_plan(const struct view *view, const struct offline_node *nodes, size_t count,
                  struct offline_plan *plan);

#endif
