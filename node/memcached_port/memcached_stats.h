/* The figures of the memcached port: for memcached's `stats`, and for INFO. Monitoring adds up the
 * figures of a pool's servers, so each node shows only its own. */
#ifndef TORC_NODE_MEMCACHED_PORT_MEMCACHED_STATS_H
#define TORC_NODE_MEMCACHED_PORT_MEMCACHED_STATS_H

struct buf;
struct node;

/* Appends some lines of INFO torc. Any thread. */
void memcached_write_info(struct buf *out, struct node *node);

#endif
