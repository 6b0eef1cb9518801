/*
 * memcached's flush_all with a delay. The time of the flush is a setting of the cluster, so the
 * flush survives the failure of the node that was asked. When the time has come, the first node in
 * the view that is up sends FLUSHDB to all nodes, and then removes the setting. If that node fails
 * in between, the next node flushes again.
 */
#ifndef TORC_NODE_REQUESTS_COMMANDS_DELAYED_FLUSH_H
#define TORC_NODE_REQUESTS_COMMANDS_DELAYED_FLUSH_H

#include <stdint.h>

struct node;
struct worker;

/* Worker 0 calls it at each tick. `now_ms` is of the monotonic clock. */
void delayed_flush_tick(struct worker *worker, uint64_t now_ms);
/* Any thread. When the database is to be flushed, by the wall clock; 0 = no flush is pending. */
uint64_t delayed_flush_due_ms(struct node *node, unsigned database);

#endif
