#include "client/engine/near_cache.h"

#include "base/error.h"
#include "client/engine/clock.h"
#include "client/engine/engine.h"
#include "client/engine/tracking.h"

#include <assert.h>
#include <stdlib.h>

struct near_cache {
    struct near_table *table;
    /* the handle's lock */
    struct tracking *nodes; /* owned; never removed, because entries point at their source */
    size_t node_count;
};

struct near_cache *near_cache_create(const struct client_options *options)
{
    struct near_cache *near = calloc(1, sizeof(*near));
    if (near != NULL) {
        near->table = near_table_create(options->near_bytes);
        if (near->table == NULL) {
            free(near);
            near = NULL;
        }
    }
    return near;
}

void near_cache_destroy(struct near_cache *near)
{
    if (near == NULL) {
        return;
    }
    near_table_destroy(near->table);
    while (near->nodes != NULL) {
        struct tracking *tracking = near->nodes;
        near->nodes = tracking->next;
        assert(tracking->state == TRACKING_OFF);
        free(tracking);
    }
    free(near);
}

void near_cache_abandon(struct near_cache *near)
{
    if (near == NULL) {
        return;
    }
    near_table_repair(near->table);
    for (struct tracking *tracking = near->nodes; tracking != NULL; tracking = tracking->next) {
        tracking_abandon(tracking);
    }
}

static struct tracking *tracking_of(struct near_cache *near, const struct endpoint *endpoint)
{
    struct tracking *tracking = near->nodes;
    while (tracking != NULL && endpoint_compare(&tracking->endpoint, endpoint) != 0) {
        tracking = tracking->next;
    }
    if (tracking == NULL && near->node_count < NEAR_NODES_MAX) {
        tracking = tracking_create(endpoint, near->table);
        if (tracking != NULL) {
            tracking->next = near->nodes;
            near->nodes = tracking;
            near->node_count++;
        }
    }
    return tracking;
}

struct node *near_cache_route(struct torc *handle, struct call *call, struct node *owner)
{
    if (owner->tracking == NULL) {
        owner->tracking = tracking_of(handle->near_cache, &owner->endpoint);
    }
    struct tracking *tracking = owner->tracking;
    const uint64_t now_ms = clock_now_ms();
    if (tracking == NULL) {
        return NULL;
    }
    if (tracking->state == TRACKING_OFF && now_ms >= tracking->due_ms && !handle->closing) {
        tracking_start(handle, tracking);
    }
    if (tracking->state != TRACKING_ON) {
        return NULL;
    }
    tracking_touch(handle, tracking, now_ms);
    call->near_source = &tracking->source;
    call->near_generation =
        atomic_load_explicit(&tracking->source.generation, memory_order_acquire);
    return tracking->data;
}

/* The tracking whose data connection belongs to that node. NULL: there is none. */
static struct tracking *find_data(const struct torc *handle, const struct node *data)
{
    struct tracking *tracking = handle->near_cache == NULL ? NULL : handle->near_cache->nodes;
    while (tracking != NULL && tracking->data != data) {
        tracking = tracking->next;
    }
    return tracking;
}

void near_cache_connection_lost(struct torc *handle, const struct node *data)
{
    struct tracking *tracking = find_data(handle, data);
    if (tracking != NULL) {
        tracking_stop(handle, tracking, NEAR_RETRY_MS);
    }
}

void near_cache_push(struct torc *handle, const struct node *data, const redisReply *push)
{
    struct tracking *tracking = find_data(handle, data);
    if (tracking != NULL) {
        tracking_push(tracking, push);
    }
}

void near_cache_run(struct torc *handle, uint64_t now_ms)
{
    struct tracking *tracking = handle->near_cache == NULL ? NULL : handle->near_cache->nodes;
    for (; tracking != NULL; tracking = tracking->next) {
        if (tracking->state == TRACKING_ON) {
            tracking_run(handle, tracking, now_ms);
        }
    }
}

static void forget_all(struct near_cache *near)
{
    for (struct tracking *tracking = near->nodes; tracking != NULL; tracking = tracking->next) {
        tracking_forget_all(tracking);
    }
}

void near_cache_owners_changed(struct torc *handle)
{
    if (handle->near_cache == NULL) {
        return;
    }
    forget_all(handle->near_cache);
    for (struct tracking *tracking = handle->near_cache->nodes; tracking != NULL;
         tracking = tracking->next) {
        if (!topology_has_endpoint(handle->routing.topology, &tracking->endpoint)) {
            tracking_stop(handle, tracking, 0);
        }
    }
}

void near_cache_forget(struct near_cache *near, const struct bytes *key)
{
    if (key == NULL) {
        forget_all(near);
    } else if (key->size <= NEAR_KEY_SIZE_MAX) {
        const struct near_key near_key = near_key_of(*key);
        near_table_forget(near->table, &near_key);
    }
}

struct near_table *near_cache_table(const struct near_cache *near)
{
    return near->table;
}

void near_cache_count_nodes(const struct near_cache *near, struct torc_near_stats *stats)
{
    for (const struct tracking *tracking = near->nodes; tracking != NULL;
         tracking = tracking->next) {
        stats->invalidations += tracking->change_count;
        stats->nodes += tracking->state == TRACKING_ON;
    }
}
