/* Tenants at a node: their sizes, their limits, and TORC.TENANT. README.md has the design. */
#ifndef TORC_NODE_TENANTS_TENANTS_H
#define TORC_NODE_TENANTS_TENANTS_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct node;
struct worker;

/* Sets node->tenancy, for so many workers and helpers. 0 or TORC_ENOMEM. */
int tenancy_create(struct node *node, unsigned thread_count) TORC_MUST_USE;
/* After all threads have ended. */
void tenancy_destroy(struct node *node);

/* A job of each worker: posts its charges. Worker 0 also counts the tenants' keys, reports to the
 * other nodes, and evicts what tenants have beyond their limits. */
void tenants_tick(struct worker *worker, uint64_t now_ms, uint64_t deadline_us);
/* True while that job should run as often as it can. */
bool tenants_need_haste(const struct worker *worker);

/* INFO's maxmemory_policy, for the client's database. Any thread. */
void tenants_write_policy(struct buf *out, struct node *node, const struct call *call);
/* The section of INFO. Any thread. */
void tenants_write_info(struct buf *out, struct node *node, const struct call *call);
/* For `INFO advice`: the highest limit that this node would accept for one more tenant that never
 * evicts. Nothing if it would accept any. Any thread. */
void tenants_write_room(struct buf *out, struct node *node);

#endif
