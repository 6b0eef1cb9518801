/* LATENCY: the spikes of this node, and how long each command takes here. */
#include "base/histogram.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/node.h"
#include "node/observe/observe.h"

#define NAME_SHOWN_MAX 128
#define FIRST_BOUND_NS 1024 /* Redis's first bucket; each further one is twice as wide */

#define JOB_ADVICE "INFO jobs shows the longest step of each background job. "
static const char *const advice[SPIKE_EVENTS] = {
    [SPIKE_COMMAND] = "SLOWLOG GET names the commands. Look for large values, long scripts, and "
                      "KEYS where SCAN would do.",
    [SPIKE_FAST_COMMAND] = "Unless their values are very large, the node was not running: look for "
                           "CPU throttling and swapping.",
    [SPIKE_EXPIRE_CYCLE] = JOB_ADVICE "Look for large keys that expire together, and for CPU "
                                      "throttling.",
    [SPIKE_EVICTION_CYCLE] = JOB_ADVICE "Look for large keys, and for CPU throttling.",
    [SPIKE_DEFRAG_CYCLE] = JOB_ADVICE "Look for CPU throttling and swapping.",
};

/* ---- spikes ---- */

static void copy_spikes(const struct call *call, struct spikes out[SPIKE_EVENTS])
{
    struct observe *observe = worker_node(call->worker)->observe;
    pthread_mutex_lock(&observe->logs_lock);
    memcpy(out, observe->spikes, sizeof(observe->spikes));
    pthread_mutex_unlock(&observe->logs_lock);
}

static void reply_spike(struct reply_writer *reply, struct spike spike)
{
    reply_integer(reply, (int64_t)spike.at_s);
    reply_integer(reply, (int64_t)spike.time_ms);
}

void latency_latest_command(struct call *call)
{
    struct spikes all[SPIKE_EVENTS];
    size_t count = 0;
    copy_spikes(call, all);
    for (size_t i = 0; i < SPIKE_EVENTS; i++) {
        count += all[i].count > 0;
    }
    reply_array(call->reply, count);
    for (enum spike_event i = 0; i < SPIKE_EVENTS; i++) {
        if (all[i].count > 0) {
            reply_array(call->reply, 4);
            reply_bulk_text(call->reply, spike_event_name(i));
            reply_spike(call->reply, all[i].kept[all[i].count - 1]);
            reply_integer(call->reply, (int64_t)all[i].worst_ms);
        }
    }
}

void latency_history_command(struct call *call)
{
    struct spikes all[SPIKE_EVENTS];
    copy_spikes(call, all);
    const enum spike_event event = spike_event_find(call->argv[2]);
    const size_t count = event < SPIKE_EVENTS ? all[event].count : 0;
    reply_array(call->reply, count);
    for (size_t i = 0; i < count; i++) {
        reply_array(call->reply, 2);
        reply_spike(call->reply, all[event].kept[i]);
    }
}

static void write_summary(struct buf *out, enum spike_event event, const struct spikes *spikes)
{
    buf_append_format(out, "%s: spikes in %zu s, the latest %llu ms, the worst %llu ms.\n",
                      spike_event_name(event), spikes->count,
                      (unsigned long long)spikes->kept[spikes->count - 1].time_ms,
                      (unsigned long long)spikes->worst_ms);
}

void latency_graph_command(struct call *call)
{
    struct spikes all[SPIKE_EVENTS];
    struct buf text = {0};
    const struct bytes name = call->argv[2];
    const enum spike_event event = spike_event_find(name);
    copy_spikes(call, all);
    if (event == SPIKE_EVENTS || all[event].count == 0) {
        reply_error(call->reply, "ERR No samples available for event '%.*s'",
                    (int)(name.size < NAME_SHOWN_MAX ? name.size : NAME_SHOWN_MAX), name.data);
        return;
    }
    write_summary(&text, event, &all[event]);
    spikes_draw(&all[event], call->now_ms / 1000, &text);
    call_reply_text(call, &text);
}

void latency_doctor_command(struct call *call)
{
    struct spikes all[SPIKE_EVENTS];
    struct buf text = {0};
    copy_spikes(call, all);
    for (enum spike_event i = 0; i < SPIKE_EVENTS; i++) {
        if (all[i].count > 0) {
            write_summary(&text, i, &all[i]);
            buf_append_format(&text, "  %s\n", advice[i]);
        }
    }
    if (stat_read(&worker_node(call->worker)->config.spike_threshold_ms) == 0) {
        buf_append_text(&text, "Latency monitoring is off. Turn it on with CONFIG SET "
                               "latency-monitor-threshold <milliseconds>.\n");
    } else if (buf_size(&text) == 0) {
        buf_append_text(&text, "No latency spike was observed on this node.\n");
    }
    call_reply_text(call, &text);
}

void latency_reset_command(struct call *call)
{
    struct observe *observe = worker_node(call->worker)->observe;
    bool named[SPIKE_EVENTS + 1] = {false};
    int64_t count = 0;
    for (size_t i = 2; i < call->argc; i++) {
        named[spike_event_find(call->argv[i])] = true;
    }
    pthread_mutex_lock(&observe->logs_lock);
    for (size_t i = 0; i < SPIKE_EVENTS; i++) {
        if (call->argc == 2 || named[i]) {
            count += observe->spikes[i].count > 0;
            observe->spikes[i] = (struct spikes){0};
        }
    }
    pthread_mutex_unlock(&observe->logs_lock);
    reply_integer(call->reply, count);
}

/* ---- histograms ---- */

/* Writes the name and the cumulative histogram. False, without writing, if no call was timed. */
static bool write_histogram(struct reply_writer *reply, const char *name,
                            const struct command_total *total)
{
    uint64_t counts[LATENCY_BITS] = {0}; /* of times below FIRST_BOUND_NS << index */
    uint64_t timed = 0;
    size_t filled = 0;
    for (size_t i = 0, power = 0; i < LATENCY_BUCKETS; i++) {
        power += histogram_bucket_top(i, LATENCY_SUB_BITS) >= (uint64_t)FIRST_BOUND_NS << power;
        filled += counts[power] == 0 && total->latency[i] > 0;
        counts[power] += total->latency[i];
        timed += total->latency[i];
    }
    if (timed == 0) {
        return false;
    }
    reply_bulk_text(reply, name);
    reply_map(reply, 2);
    reply_named_count(reply, "calls", timed);
    reply_bulk_text(reply, "histogram_usec");
    reply_map(reply, filled);
    for (uint64_t power = 0, sum = 0; power < LATENCY_BITS; power++) {
        sum += counts[power];
        if (counts[power] > 0) {
            reply_integer(reply, ((int64_t)FIRST_BOUND_NS << power) / 1000);
            reply_integer(reply, (int64_t)sum);
        }
    }
    return true;
}

/* Marks the command with that name by its number. A container stands for its subcommands. */
static void note_named(const struct command_table *table, struct bytes name, bool *named)
{
    const char *bar = name.size == 0 ? NULL : memchr(name.data, '|', name.size);
    const struct bytes first = {name.data, bar == NULL ? name.size : (size_t)(bar - name.data)};
    const struct command *command = command_find(table, first);
    if (command == NULL) {
        return;
    }
    if (bar == NULL) {
        named[command->number] = true;
    }
    for (size_t i = 0, count = command_subcommand_count(command); i < count; i++) {
        if (bar == NULL || bytes_equal_nocase(name, command->subcommands[i].name)) {
            named[command->subcommands[i].number] = true;
        }
    }
}

void latency_histogram_command(struct call *call)
{
    struct node *node = worker_node(call->worker);
    bool named[COMMANDS_MAX] = {false};
    struct buf body = {0};
    struct reply_writer writer = {.out = &body, .protocol = call->reply->protocol};
    size_t count = 0;
    for (size_t i = 2; i < call->argc; i++) {
        note_named(node->commands, call->argv[i], named);
    }
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        const struct command *command = command_of_number(node->commands, i);
        if (command != NULL && (command->flags & COMMAND_INTERNAL) == 0 &&
            (call->argc == 2 || named[i])) {
            struct command_total total;
            node_command_total(node, i, &total);
            count += write_histogram(&writer, command->name, &total);
        }
    }
    if (body.failed) {
        call_reply_no_memory(call);
    } else {
        reply_map(call->reply, count);
        buf_append(call->reply->out, buf_head(&body), buf_size(&body));
    }
    buf_deinit(&body);
}
