/* The body of /metrics: this node's figures in Prometheus's text format 0.0.4. Any thread. */
#ifndef TORC_NODE_ADMIN_METRICS_H
#define TORC_NODE_ADMIN_METRICS_H

#define METRICS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

struct buf;
struct node;

/* Out of memory shows in out->failed. */
void metrics_write(struct buf *out, struct node *node);

#endif
