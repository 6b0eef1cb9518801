/*
 * Checks that the moving keys of a key group would fit into the memory of every node that gets
 * them, before any request has to wait for the move. The primary of the group's slot asks all nodes
 * for their sizes (size_command.c), and then ends GROUPS_MEASURE. If a group is too large to be
 * removed, its primary first evicts keys. One thread: worker 0.
 */
#ifndef TORC_NODE_GROUPS_ROOM_CHECK_H
#define TORC_NODE_GROUPS_ROOM_CHECK_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

void room_check_tick(struct worker *worker, uint64_t now_ms);
/* A job of worker 0: evicts keys of the group that is to be removed. */
void room_check_evict(struct worker *worker, uint64_t now_ms, uint64_t deadline_us);
/* True while that job should run as often as it can. */
bool room_check_needs_haste(const struct worker *worker);
void room_check_destroy(struct worker *worker);

#endif
