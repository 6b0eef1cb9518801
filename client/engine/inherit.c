#include "client/engine/inherit.h"

#include "client/engine/engine.h"

#include <stddef.h>
#include <unistd.h>

/* Visits the TLS sessions that threads use without the handle's lock. Such a thread may hold a
 * global lock of OpenSSL, which nobody would release in the child. */
static void visit_busy_sessions(const struct torc *handle, void (*visit)(struct client_tls *tls))
{
    for (size_t i = 0; handle->tls != NULL && i < handle->nodes.count; i++) {
        const struct node *node = handle->nodes.items[i];
        for (size_t j = 0; j < node->connection_count; j++) {
            const struct connection *connection = node->connections[j];
            if (connection->flushing || connection->receiving) {
                visit(connection->tls);
            }
        }
    }
}

void inherit_prepare(struct torc *handle)
{
    handle_lock(handle);
    visit_busy_sessions(handle, client_tls_lock);
}

void inherit_resume_parent(struct torc *handle)
{
    visit_busy_sessions(handle, client_tls_unlock);
    handle_unlock(handle);
}

static void abandon_connections(struct torc *handle)
{
    for (size_t i = 0; i < handle->nodes.count; i++) {
        struct node *node = handle->nodes.items[i];
        node->outstanding = 0;
        node->breaker = (struct breaker){0};
        node->outage = (struct outage){0};
        for (size_t j = 0; j < node->connection_count; j++) {
            connection_abandon(node->connections[j]);
        }
    }
    handle->no_node = (struct outage){0};
}

static void abandon_calls_and_threads(struct torc *handle)
{
    const bool has_loop = handle->callbacks.external;
    const size_t kept_size = offsetof(struct torc, group_order);
    memset((char *)handle + kept_size, 0, sizeof(*handle) - kept_size);
    handle->callbacks.external = has_loop;
    handle->callbacks.loop_is_lost = has_loop;
    handle->refresh = (struct refresh){0};
    discovery_inherit(handle);
}

void inherit_reset_child(struct torc *handle)
{
    visit_busy_sessions(handle, client_tls_unlock);
    abandon_connections(handle);
    abandon_calls_and_threads(handle);
    near_cache_abandon(handle->near_cache);
    engine_close(handle);
    handle->fork_count++;
    /* Or all children would choose the same nodes, and retry at the same moments. */
    prng_init(&handle->prng, prng_next(&handle->prng) ^ (uint64_t)getpid());
    handle->next_any = (size_t)prng_next(&handle->prng);
    handle_unlock(handle);
}
