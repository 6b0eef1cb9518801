/*
 * A worker's part in the steps of ring/key_groups.h. Each worker drains its requests, and says
 * which version it has carried out. Worker 0 of the node that leads the group's slot also moves the
 * keys: see mover.h.
 */
#ifndef TORC_NODE_GROUPS_GROUP_STEPS_H
#define TORC_NODE_GROUPS_GROUP_STEPS_H

#include <stdint.h>

struct worker;

/* At each tick, and when a view has come. */
void group_steps_tick(struct worker *worker, uint64_t now_ms);
/* When the worker ends. */
void group_steps_stop(struct worker *worker);

#endif
