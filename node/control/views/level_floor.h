/*
 * A node serves in no cluster below the floor (ring/feature_level.h). If all nodes start from the
 * files of an old release, the voters raise the level before they admit any node. If an old node
 * still runs, this node exits, and leaves its files so that the old release can start from them.
 * Control thread.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_LEVEL_FLOOR_H
#define TORC_NODE_CONTROL_VIEWS_LEVEL_FLOOR_H

#include "base/attributes.h"
#include "ring/membership/membership.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct control_thread;
struct node;

/* The highest level that this node offers: --feature-level-max, but at least the floor. */
uint16_t level_floor_own_max(const struct node *node);
/* Call it before the node writes any file. `stored` is the view of the state file, or NULL.
 * STOP_BAD_USAGE, logged: --feature-level-max asks to keep that view below the floor. */
int level_floor_check_files(const struct node *node, const struct view *stored) TORC_MUST_USE;
/* For --check-config: warns if the view of the state file is below the floor. It may be NULL. */
void level_floor_warn(const struct node *node, const struct view *stored);

/* True if gossip shows a running member of the view that offers less than the floor. But false
 * while a node that offers the floor has a newer view: the cluster may have risen without the old
 * member. `facts` as for quorum_consider. */
bool level_floor_sees_old_member(const struct view *view, const struct member_fact *facts,
                                 size_t fact_count);
/* Stops the node with STOP_BAD_USAGE, because the cluster of this view runs below the floor. */
void level_floor_refuse(struct control_thread *thread, const struct view *view);

#endif
