#include "node/observe/observe.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/core/worker.h"
#include "node/os/clock.h"

#include <stdlib.h>

static void log_slow_call(const struct call *call, const struct shown_command *shown,
                          uint64_t time_us)
{
    struct node *node = call->worker->node;
    const struct session *session = call->session;
    const bool known = session != NULL && session->access != ACCESS_BUS && *session->address != 0;
    const struct slow_call slow = {.command = shown,
                                   .ended_us = clock_wall_us(),
                                   .time_us = time_us,
                                   .address = known ? session->address : UNKNOWN_CLIENT,
                                   .name = known ? session->name : ""};
    pthread_mutex_lock(&node->observe->slow_lock);
    slowlog_add(&node->observe->slowlog, &slow);
    slowlog_trim(&node->observe->slowlog, stat_read(&node->config.slowlog_count_max));
    pthread_mutex_unlock(&node->observe->slow_lock);
}

static void note_slow_call(const struct call *call, uint64_t time_us)
{
    struct node *node = call->worker->node;
    struct shown_command shown;
    /* A command such as EVAL only turns into another one, which is timed itself. */
    if (call->outcome == CALL_REWRITTEN ||
        !shown_command_init(&shown, call->command, call->argv, call->argc)) {
        return;
    }
    if (time_us >= stat_read(&node->config.slowlog_threshold_us)) {
        log_slow_call(call, &shown, time_us);
    }
    const uint64_t threshold_ms = stat_read(&node->config.spike_threshold_ms);
    if (threshold_ms != 0 && time_us / 1000 >= threshold_ms) {
        const bool fast = (call->command->flags & COMMAND_FAST) != 0;
        pthread_mutex_lock(&node->observe->slow_lock);
        spikes_add(&node->observe->spikes[fast ? SPIKE_FAST_COMMAND : SPIKE_COMMAND],
                   (struct spike){.at_s = clock_wall_ms() / 1000, .time_ms = time_us / 1000});
        pthread_mutex_unlock(&node->observe->slow_lock);
    }
}

int observe_create(struct node *node)
{
    node->observe = calloc(1, sizeof(*node->observe));
    if (node->observe == NULL) {
        return TORC_ENOMEM;
    }
    pthread_mutex_init(&node->observe->slow_lock, NULL);
    pthread_mutex_init(&node->observe->feed_lock, NULL);
    node->note_slow_call = note_slow_call;
    return TORC_OK;
}

void observe_destroy(struct node *node)
{
    struct observe *observe = node->observe;
    if (observe == NULL) {
        return;
    }
    slowlog_trim(&observe->slowlog, 0);
    monitor_feed_stop(&observe->feed);
    pthread_mutex_destroy(&observe->slow_lock);
    pthread_mutex_destroy(&observe->feed_lock);
    free(observe);
    node->observe = NULL;
}
