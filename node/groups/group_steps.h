/*
 * A worker's part in a change of the key groups, whose steps are in ring/view/key_groups.h. Each
 * worker lets its requests for the moving keys finish, and publishes the version of the groups that
 * it has applied. On the primary of the group's slot, worker 0 also checks that the keys fit
 * (room_check.h) and moves them (mover.h). One thread: the worker.
 */
#ifndef TORC_NODE_GROUPS_GROUP_STEPS_H
#define TORC_NODE_GROUPS_GROUP_STEPS_H

#include <stdint.h>

struct worker;

/* A job of each worker. Also call it after each new view. */
void group_steps_tick(struct worker *worker, uint64_t now_ms);
/* Call it when the worker ends. */
void group_steps_stop(struct worker *worker);

#endif
