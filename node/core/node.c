#include "node/core/node.h"

#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/os/clock.h"

#include <assert.h>
#include <stdlib.h>

const struct view *node_view(struct node *node)
{
    pthread_mutex_lock(&node->view_lock);
    const struct view *view = node->view == NULL ? NULL : view_retain(node->view);
    pthread_mutex_unlock(&node->view_lock);
    return view;
}

const struct settings *node_settings(struct node *node)
{
    pthread_mutex_lock(&node->view_lock);
    const struct settings *settings =
        node->settings == NULL ? NULL : settings_retain(node->settings);
    pthread_mutex_unlock(&node->view_lock);
    return settings;
}

void node_set_settings(struct node *node, const struct settings *settings)
{
    pthread_mutex_lock(&node->view_lock);
    const struct settings *before = node->settings;
    node->settings = settings;
    atomic_fetch_add(&node->settings_count, 1);
    pthread_mutex_unlock(&node->view_lock);
    settings_release(before);
}

void node_wake_worker(struct node *node, unsigned index)
{
    atomic_store(&node->workers[index]->look_at_clients, true);
    worker_wake(node->workers[index]);
}

void node_wake_control(struct node *node)
{
    ev_async_send(node->control_loop, &node->control_wake);
}

void node_stop(struct node *node)
{
    if (atomic_exchange(&node->stopping, true)) {
        return;
    }
    for (unsigned i = 0; i < node->worker_count; i++) {
        worker_wake(node->workers[i]);
    }
    ledger_review(node); /* helpers that wait for room */
    node_wake_control(node);
}

void node_leave(struct node *node)
{
    if (atomic_load(&node->epoch) == 0) {
        node_stop(node); /* it has not joined a cluster: there is nothing to hand over */
    } else if (!atomic_exchange(&node->leaving, true)) {
        node_wake_control(node);
    }
}

const char *node_feature_error(const struct node *node, enum feature feature, const char *too_old)
{
    /* The level is stored before the epoch. */
    const bool has_joined = atomic_load(&node->epoch) != 0;
    return node_may_use(node, feature) ? NULL : has_joined ? too_old : CALL_NOT_JOINED;
}

uint64_t node_run(const struct node *node)
{
    uint64_t id;
    memcpy(&id, node->id.bytes, sizeof(id));
    return id ^ node->incarnation;
}

void node_follow_stream_options(struct node *node)
{
    const uint64_t count = atomic_load_explicit(&node->config.trim_step_max, memory_order_relaxed);
    store_set_trim_step_max(node->store, count);
    store_set_trim_step_max(node->incoming_store, count);
    const struct producer_limits limits = {atomic_load(&node->config.producer_duration_s),
                                           atomic_load(&node->config.producer_count_max)};
    store_set_producer_limits(node->store, limits);
    store_set_producer_limits(node->incoming_store, limits);
}

bool node_set_groups(struct node *node, const struct key_groups *groups)
{
    if (key_groups_version(groups) == key_groups_version(node_groups(node))) {
        return true;
    }
    const void *kept = key_groups_retain(groups);
    buf_append(&node->groups_kept, (const void *)&kept, sizeof(kept));
    atomic_store_explicit(&node->groups, groups, memory_order_release);
    return !node->groups_kept.failed;
}

void node_release_groups(struct node *node, uint64_t version)
{
    struct buf *list = &node->groups_kept;
    const void *kept;
    while (buf_size(list) > 0) {
        memcpy((void *)&kept, buf_head(list), sizeof(kept));
        if (key_groups_version(kept) >= version) {
            return;
        }
        key_groups_release(kept);
        buf_consume(list, sizeof(kept));
    }
    buf_deinit(list);
}

#define FAILURE_BITS 8

void node_end_group_step(struct node *node, const struct key_groups *groups,
                         enum key_groups_failure failure)
{
    assert(groups->step != GROUPS_STEADY);
    assert(groups->step != GROUPS_SWITCH); /* the voters end that step */
    assert(failure == GROUPS_NO_FAILURE || groups->step <= GROUPS_COPY);
    atomic_store(&node->group_step_end, groups->version << FAILURE_BITS | failure);
    node_wake_control(node);
}

bool node_has_lease(const struct node *node)
{
    return clock_lease_ms() < atomic_load(&node->lease_until_ms);
}

bool node_must_clean_again(const struct node *node, const struct key_groups *groups)
{
    return groups->step == GROUPS_CLEAN && atomic_load(&node->mover_epoch) != 0 &&
           atomic_load(&node->disk.left_out_epoch) >= atomic_load(&node->mover_epoch);
}

bool node_has_ended_group_step(const struct node *node, const struct key_groups *groups,
                               enum key_groups_failure *failure)
{
    const uint64_t end = atomic_load(&node->group_step_end);
    if (end >> FAILURE_BITS != groups->version) {
        return false;
    }
    *failure = (enum key_groups_failure)(end % (1u << FAILURE_BITS));
    return true;
}
