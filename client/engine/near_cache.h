/*
 * The near cache: a handle's client-side cache. It keeps values that were read (near_table.h), and
 * the nodes report when those values change (tracking.h). A node's values are served only for
 * near_stale_ms after the last answered ping was sent to that node. The keys of a node that does
 * not report changes are read from the server each time.
 */
#ifndef TORC_CLIENT_ENGINE_NEAR_CACHE_H
#define TORC_CLIENT_ENGINE_NEAR_CACHE_H

#include "client/engine/call.h"
#include "client/engine/near_table.h"

struct near_cache;
struct client_options;

/* NULL without memory. */
struct near_cache *near_cache_create(const struct client_options *options);
/* To be called when all calls and connections of the handle have ended. NULL is allowed. */
void near_cache_destroy(struct near_cache *near);
/* In the child of a fork: forgets the values, whose changes only the parent hears of. NULL is
 * allowed. */
void near_cache_abandon(struct near_cache *near);

/* Its values. Any thread. */
struct near_table *near_cache_table(const struct near_cache *near);

/* The rest requires the handle's lock. */

/* Adds the number of nodes that report changes, and of the changes that they have reported. */
void near_cache_count_nodes(const struct near_cache *near, struct torc_near_stats *stats);
/* Chooses the connections for a call whose reply may be cached, and sets call->near_source. NULL:
 * the node does not report changes (yet); the call goes where it would go without a near cache. */
struct node *near_cache_route(struct torc *handle, struct call *call, struct node *owner);
/* Forgets a key that the handle may have written; all keys if `key` is NULL. */
void near_cache_forget(struct near_cache *near, const struct bytes *key);
/* Slots may have new owners: forgets everything. */
void near_cache_owners_changed(struct torc *handle);
/* A connection for the near cache's reads is lost; `data` is its node. */
void near_cache_connection_lost(struct torc *handle, const struct node *data);
/* A RESP3 push message has arrived on such a connection; borrowed. */
void near_cache_push(struct torc *handle, const struct node *data, const redisReply *push);
/* Timers. */
void near_cache_run(struct torc *handle, uint64_t now_ms);

#endif
