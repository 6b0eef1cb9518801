/*
 * Tells the operator of nodes that have turned bad (ring/membership/trouble.h), and of slots that
 * have lost all their copies. It keeps no state. Any thread.
 */
#ifndef TORC_NODE_CONTROL_HEALTH_TROUBLES_H
#define TORC_NODE_CONTROL_HEALTH_TROUBLES_H

#include "ring/membership/trouble.h"

struct history;
struct node;

/* The fewest copies with which --slow-node-exclude may leave a slot; 0 = it excludes no node.
 * `view` may be NULL. */
unsigned troubles_copies_min(const struct node *node, const struct view *view);
/* By this node's options, and by which keys the cluster keeps. */
struct set_aside_policy troubles_policy(const struct node *node, const struct view *view);
/* Logs what is new in `view`. `before` is the view that this node had; NULL = none. Slots
 * that begin empty are also noted in `history`. */
void troubles_log(struct node *node, struct history *history, const struct view *before,
                  const struct view *view);
/* Returns the stage of this node's own trouble. Unless that is STAGE_WELL, describes it. */
enum trouble_stage troubles_describe_own(struct node *node, char out[TROUBLE_TEXT_SIZE]);

#endif
