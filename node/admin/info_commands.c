#include "node/admin/info_commands.h"

#include "base/histogram.h"
#include "node/commands/call.h"
#include "node/config/config_options.h"
#include "node/core/node.h"
#include "node/hotkeys/key_stats.h"
#include "node/os/clock.h"
#include "node/tenants/tenants.h"
#include "node/usage/usage.h"

const struct command *info_find_used(struct node *node, size_t number, struct command_total *out)
{
    const struct command *command = command_of_number(node->commands, number);
    if (command == NULL || (command->flags & COMMAND_INTERNAL) != 0 ||
        !node_command_is_used(node, number)) {
        return NULL;
    }
    node_command_total(node, number, out);
    return out->calls + out->refused + out->time_ns > 0 ? command : NULL;
}

void info_write_commands(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    struct command_total total;
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        const struct command *command = info_find_used(node, i, &total);
        if (command == NULL) {
            continue;
        }
        double time_us = (double)total.time_ns / 1000;
        buf_append_format(out,
                          "cmdstat_%s:calls=%llu,usec=%llu,usec_per_call=%.2f,rejected_calls=%llu,"
                          "failed_calls=%llu\r\n",
                          command->name, (unsigned long long)total.calls,
                          (unsigned long long)time_us,
                          total.calls == 0 ? 0.0 : time_us / (double)total.calls,
                          (unsigned long long)total.refused, (unsigned long long)total.failed);
    }
}

void info_write_advice(struct buf *out, struct node *node)
{
    uint64_t calls = 0;
    struct command_total total;
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        const struct command *command = info_find_used(node, i, &total);
        if (command != NULL &&
            (command->flags & (COMMAND_BATCH | COMMAND_INTERNAL)) == COMMAND_BATCH) {
            calls += total.calls;
        }
    }
    const uint64_t now_ms = clock_monotonic_ms();
    buf_append_format(
        out, "transaction_calls:%llu\r\ncrossing_per_minute:%llu\r\n", (unsigned long long)calls,
        (unsigned long long)group_advice_per_minute(&node->key_stats->advice, now_ms));
    group_advice_write(&node->key_stats->advice, now_ms, out);
    usage_write_advice(out, node);
    tenants_write_room(out, node);
}

void info_write_errors(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    struct error_totals totals;
    node_error_totals(node, &totals);
    for (size_t i = 0; i < totals.count; i++) {
        buf_append_format(out, "errorstat_%s:count=%llu\r\n", totals.errors[i].name,
                          (unsigned long long)totals.errors[i].count);
    }
}

static void write_percentiles(struct buf *out, const struct percentiles *percentiles,
                              const struct histogram *times)
{
    uint32_t count = atomic_load_explicit(&percentiles->count, memory_order_relaxed);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t thousandths =
            atomic_load_explicit(&percentiles->thousandths[i], memory_order_relaxed);
        buf_append_text(out, i == 0 ? "p" : ",p");
        config_format_thousandths(thousandths, out);
        buf_append_format(out, "=%.3f",
                          (double)histogram_quantile(times, thousandths / 100000.0) / 1000);
    }
}

static void write_latency(struct buf *out, const struct node *node, const char *name,
                          const struct command_total *total)
{
    struct histogram times;
    histogram_init(&times);
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        if (total->latency[i] > 0) {
            histogram_record_many(&times, histogram_bucket_top(i, LATENCY_SUB_BITS),
                                  total->latency[i]);
        }
    }
    if (times.count > 0) {
        buf_append_format(out, "latency_percentiles_usec_%s:", name);
        write_percentiles(out, &node->config.latency_percentiles, &times);
        buf_append_text(out, "\r\n");
    }
}

void info_write_latencies(struct buf *out, struct node *node, const struct call *call)
{
    (void)call;
    struct command_total total;
    bool shown = atomic_load_explicit(&node->config.latency_tracking, memory_order_relaxed) != 0;
    for (size_t i = 0; i < COMMANDS_MAX && shown; i++) {
        const struct command *command = info_find_used(node, i, &total);
        if (command != NULL) {
            write_latency(out, node, command->name, &total);
        }
    }
}
