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
/* True while the worker should tick as often as it can. Any worker. */
bool room_check_needs_haste(const struct worker *worker);
void room_check_destroy(struct worker *worker);

#endif
