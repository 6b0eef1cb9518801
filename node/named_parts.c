#include "node/named_parts.h"

#include "base/min_max.h"
#include "node/compression/compression.h"
#include "node/core/peers.h"
#include "node/core/rest.h"
#include "node/core/scripts/script_state.h"
#include "node/core/worker.h"
#include "node/pubsub/pubsub.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/request.h"
#include "node/scripts/library_set.h"
#include "node/scripts/script_cache.h"
#include "node/tracking/tracking.h"
#include "replication/outcome_pool.h"

#ifndef EMPTY_NODE_BYTES
#define EMPTY_NODE_BYTES (UINT64_C(20) << 20) /* code, and the tables of all slots */
#endif
#ifndef WORKER_BYTES
#define WORKER_BYTES (UINT64_C(4) << 20)
#define LINK_BYTES (UINT64_C(256) << 10) /* the buffers of one worker for one peer */
#endif
#define CONNECTION_BYTES 2048
#define CODEC_BYTES (UINT64_C(48) << 10) /* of TLS or the memcached protocol, for one client */
#define TRACKED_KEY_BYTES 256            /* with its name */
#define SUBSCRIPTION_BYTES 512           /* with its channel, and what other nodes are told of it */
#define COMPILED_TIMES 2                 /* a script takes so many times its text in Lua */

static uint64_t listener_bytes(const struct node *node)
{
    /* The array of a key's watchers grows by doubling. */
    return striped_sum(&node->tracking->keys) * TRACKED_KEY_BYTES +
           striped_sum(&node->tracking->items) * 2 * sizeof(struct watcher) +
           channels_subscription_count(node->pubsub->channels) * SUBSCRIPTION_BYTES;
}

/* The node has the texts once, and each thread compiles those that it runs. */
static uint64_t script_bytes(struct node *node)
{
    size_t count;
    size_t texts;
    script_cache_measure(node->scripts->cache, &count, &texts);
    const struct settings *settings = node_settings(node);
    texts += library_totals_of(settings).bytes;
    settings_release(settings);
    return texts * (1 + (uint64_t)COMPILED_TIMES * (node->worker_count + node->helper_count));
}

/* The parts that belong to no worker. */
static uint64_t shared_bytes(struct node *node)
{
    return EMPTY_NODE_BYTES + listener_bytes(node) + script_bytes(node) +
           outcome_pool_bytes(node->outcome_pool) + atomic_load(&node->ledger.histories) +
           compression_figures(node).dictionary_bytes;
}

static uint64_t connection_bytes(const struct connection *connection)
{
    const struct session *session = &connection->session;
    const bool has_codec = session->tls || session->has_secret || session->is_memcached;
    return CONNECTION_BYTES + min_u64(connection->out.capacity, CONNECTION_KEPT_BYTES) +
           (has_codec ? CODEC_BYTES : 0);
}

static void replace(_Atomic int64_t *sum, int64_t *own_part, uint64_t bytes)
{
    atomic_fetch_add(sum, (int64_t)bytes - *own_part);
    *own_part = (int64_t)bytes;
}

void named_parts_tick(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    struct node *node = worker->node;
    if (ledger_watermark(node, WATERMARK_LIMIT) == 0 ||
        (node_rests(node) && !ledger_is_under_pressure(&node->ledger))) {
        return;
    }
    uint64_t named = WORKER_BYTES + atomic_load(&node->peers->count) * LINK_BYTES;
    named += worker->index == 0 ? shared_bytes(node) : 0;
    uint64_t requests = worker->request_count * REQUEST_BYTES;
    for (const struct connection *at = worker->connections; at != NULL; at = at->next) {
        named += connection_bytes(at);
        if (at->blocked != NULL) { /* it may wait for days */
            named += 2 * REQUEST_BYTES;
            requests -= REQUEST_BYTES;
        }
        /* A request of more than a few KiB is in an account. */
        requests += at->large.listed ? 0 : at->in.capacity + at->following.capacity;
    }
    replace(&node->ledger.named_parts, &worker->entered.named_parts, named);
    replace(&node->ledger.requests, &worker->entered.requests, requests);
}
