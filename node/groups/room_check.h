/*
 * Before any key is frozen: would the keys of a group fit every owner of its slot? The primary of
 * that slot asks all nodes (size_command.c), and ends GROUPS_MEASURE. One thread: worker 0.
 */
#ifndef TORC_NODE_GROUPS_ROOM_CHECK_H
#define TORC_NODE_GROUPS_ROOM_CHECK_H

#include <stdint.h>

struct worker;

void room_check_tick(struct worker *worker, uint64_t now_ms);
void room_check_destroy(struct worker *worker);

#endif
