#include "node/observe/observe.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/core/sessions/client_label.h"
#include "node/core/sessions/shown_command.h"
#include "node/core/worker.h"
#include "node/observe/monitored.h"
#include "node/os/clock.h"

#include <assert.h>
#include <stdlib.h>

static bool is_of_client(const struct session *session)
{
    return session != NULL && session->access != ACCESS_BUS && *session->address != 0;
}

/* `label` identifies the client if `session` is not the client's own. */
static void add_entry(struct node *node, enum command_log_type type, const struct session *session,
                      struct bytes label, const struct buf *words, uint64_t amount)
{
    if (words->failed) {
        return;
    }
    struct command_log *log = &node->observe->logs[type];
    const bool known = is_of_client(session);
    struct logged_command entry = {.words = buf_bytes(words),
                                   .at_us = clock_wall_us(),
                                   .amount = amount,
                                   .address = known ? session->address : UNKNOWN_CLIENT,
                                   .name = known ? session->name : ""};
    if (!known) {
        client_label_read(label, &entry.address, &entry.name);
    }
    pthread_mutex_lock(&node->observe->logs_lock);
    command_log_add(log, &entry);
    command_log_trim(log, stat_read(&node->config.command_logs[type].count_max));
    pthread_mutex_unlock(&node->observe->logs_lock);
}

static void log_command(struct node *node, enum command_log_type type,
                        const struct session *session, const struct buf *words, uint64_t amount)
{
    add_entry(node, type, session, (struct bytes){NULL, 0}, words, amount);
}

/* Nodes send INFO to each other, for example to compare clocks. Such a command, which uses no key,
 * has a label if it is forwarded for a client. */
static bool is_asked_by_node(const struct call *call)
{
    return (call->command->flags & COMMAND_LOADING) != 0 && !is_of_client(call->session) &&
           call->worker->activity.client_label.size == 0;
}

static void note_spike(struct node *node, enum spike_event event, uint64_t time_us)
{
    assert(event < SPIKE_EVENTS);
    const uint64_t threshold_ms = stat_read(&node->config.spike_threshold_ms);
    if (threshold_ms != 0 && time_us / 1000 >= threshold_ms) {
        pthread_mutex_lock(&node->observe->logs_lock);
        spikes_add(&node->observe->spikes[event],
                   (struct spike){.at_s = clock_wall_ms() / 1000, .time_ms = time_us / 1000});
        pthread_mutex_unlock(&node->observe->logs_lock);
    }
}

static void note_slow_call(const struct call *call, uint64_t time_us)
{
    struct node *node = call->worker->node;
    struct shown_command shown;
    /* A command such as EVAL only turns into another one, which is timed itself. */
    if (call->outcome == CALL_REWRITTEN || is_asked_by_node(call) ||
        !shown_command_init(&shown, call->command, call->argv, call->argc)) {
        return;
    }
    if (time_us >= config_log_threshold(&node->config, COMMAND_LOG_SLOW)) {
        struct buf words = {0};
        shown_command_write_array(&shown, &words);
        add_entry(node, COMMAND_LOG_SLOW, call->session, call->worker->activity.client_label,
                  &words, time_us);
        buf_deinit(&words);
    }
    const bool fast = (call->command->flags & COMMAND_FAST) != 0;
    note_spike(node, fast ? SPIKE_FAST_COMMAND : SPIKE_COMMAND, time_us);
}

void observe_job(struct node *node, const char *latency_event, uint64_t time_us)
{
    if (time_us >= 1000) { /* LATENCY counts whole milliseconds */
        note_spike(node, spike_event_find(bytes_of(latency_event)), time_us);
    }
}

int observe_create(struct node *node)
{
    node->observe = calloc(1, sizeof(*node->observe));
    if (node->observe == NULL) {
        return TORC_ENOMEM;
    }
    pthread_mutex_init(&node->observe->logs_lock, NULL);
    pthread_mutex_init(&node->observe->feed_lock, NULL);
    node->note_slow_call = note_slow_call;
    node->log_command = log_command;
    node->feed_monitors = monitored_add_lines;
    return TORC_OK;
}

void observe_destroy(struct node *node)
{
    struct observe *observe = node->observe;
    if (observe == NULL) {
        return;
    }
    for (size_t type = 0; type < COMMAND_LOG_TYPES; type++) {
        command_log_trim(&observe->logs[type], 0);
    }
    monitor_feed_stop(&observe->feed);
    pthread_mutex_destroy(&observe->logs_lock);
    pthread_mutex_destroy(&observe->feed_lock);
    free(observe);
    node->observe = NULL;
}
