/*
 * memcached's flush_all with a delay. The time of the flush is a setting of the cluster, so the
 * flush survives the failure of the node that was asked. When the time has come, the first node in
 * the view that is up asks each slot to empty itself, and then removes the setting.
 *
 * A slot may be busy or offline for long. The node asks it again each second, and leaves the other
 * slots alone, because clients have written new keys there. It also records the emptied slots in
 * the setting each second, so that the next node goes on from there if this one fails.
 */
#ifndef TORC_NODE_MEMCACHED_PORT_DELAYED_FLUSH_H
#define TORC_NODE_MEMCACHED_PORT_DELAYED_FLUSH_H

#include <stdint.h>

struct node;
struct worker;

/* A job of worker 0. `now_ms` is of the monotonic clock. */
void delayed_flush_tick(struct worker *worker, uint64_t now_ms);
/* When the worker ends. */
void delayed_flush_stop(struct worker *worker);
/* Any thread. When the database is to be flushed, by the wall clock; 0 = no flush is pending. */
uint64_t delayed_flush_due_ms(struct node *node, unsigned database);

#endif
