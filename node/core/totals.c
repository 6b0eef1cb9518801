#include "node/core/totals.h"

#include "node/core/worker.h"

#include <stdlib.h>
#include <string.h>

void totals_base_deinit(struct totals_base *base)
{
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        free(base->commands[i]);
    }
}

static unsigned thread_count(const struct node *node)
{
    return node->worker_count + node->helper_count;
}

/* ---- counters of workers ---- */

static const _Atomic uint64_t *counter_at(const struct worker_stats *stats, size_t offset)
{
    return (const _Atomic uint64_t *)(const void *)((const char *)stats + offset);
}

uint64_t node_stat_sum(const struct node *node, size_t stats_offset)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < thread_count(node); i++) {
        sum += stat_read(counter_at(&node->workers[i]->stats, stats_offset));
    }
    return sum;
}

/* The lock ensures that the counters are read after the base, so that the difference cannot be
 * negative. */
uint64_t node_stat_shown(struct node *node, size_t stats_offset)
{
    struct totals_base *base = &node->totals_base;
    pthread_mutex_lock(&base->lock);
    uint64_t shown =
        node_stat_sum(node, stats_offset) - stat_read(counter_at(&base->stats, stats_offset));
    pthread_mutex_unlock(&base->lock);
    return shown;
}

/* ---- commands ---- */

static void add_cost(struct command_total *total, const struct command_cost *cost)
{
    total->refused += stat_read(&cost->refused);
    total->failed += stat_read(&cost->failed);
    total->time_ns += stat_read(&cost->time_ns);
    command_cost_sum_latencies(cost, total->latency);
}

static void sum_command(const struct node *node, size_t number, struct command_total *out)
{
    const struct command *command = command_of_number(node->commands, number);
    const bool has_parts = command != NULL && command->route == ROUTE_SPLIT;
    *out = (struct command_total){0};
    for (unsigned i = 0; i < thread_count(node); i++) {
        const struct command_stats *stats = &node->workers[i]->command_stats;
        const struct command_cost *cost =
            atomic_load_explicit(&stats->cost[number], memory_order_acquire);
        if (!has_parts) {
            out->calls += stat_read(&stats->counts[number].calls);
        } else if (cost != NULL) {
            out->calls += stat_read(&cost->wholes);
        }
        if (cost != NULL) {
            add_cost(out, cost);
        }
    }
}

bool node_command_is_used(const struct node *node, size_t number)
{
    for (unsigned i = 0; i < thread_count(node); i++) {
        const struct command_stats *stats = &node->workers[i]->command_stats;
        if (stat_read(&stats->counts[number].calls) > 0 ||
            atomic_load(&stats->cost[number]) != NULL) {
            return true;
        }
    }
    return false;
}

static void subtract(struct command_total *from, const struct command_total *what)
{
    from->calls -= what->calls;
    from->refused -= what->refused;
    from->failed -= what->failed;
    from->time_ns -= what->time_ns;
    for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
        from->latency[i] -= what->latency[i];
    }
}

void node_command_total(struct node *node, size_t number, struct command_total *out)
{
    struct totals_base *base = &node->totals_base;
    pthread_mutex_lock(&base->lock);
    sum_command(node, number, out);
    if (base->commands[number] != NULL) {
        subtract(out, base->commands[number]);
    }
    pthread_mutex_unlock(&base->lock);
}

/* Without memory the command keeps its figures. */
static void reset_command(struct node *node, size_t number)
{
    struct command_total **at = &node->totals_base.commands[number];
    struct command_total total;
    sum_command(node, number, &total);
    if (*at == NULL && total.calls + total.refused + total.time_ns > 0) {
        *at = malloc(sizeof(**at));
    }
    if (*at != NULL) {
        **at = total;
    }
}

/* ---- errors ---- */

/* NULL if there are too many names. */
static struct error_total *find_error(struct error_totals *totals, const char *name)
{
    size_t at = 0;
    while (at < totals->count && strcmp(totals->errors[at].name, name) != 0) {
        at++;
    }
    if (at == ERROR_NAMES_MAX) {
        return NULL;
    }
    if (at == totals->count) {
        totals->count++;
        memcpy(totals->errors[at].name, name, ERROR_NAME_SIZE);
    }
    return &totals->errors[at];
}

static void sum_errors(const struct node *node, struct error_totals *out)
{
    *out = (struct error_totals){0};
    for (unsigned i = 0; i < thread_count(node); i++) {
        const struct command_stats *stats = &node->workers[i]->command_stats;
        size_t names = atomic_load_explicit(&stats->error_names, memory_order_acquire);
        for (size_t j = 0; j < names; j++) {
            struct error_total *total = find_error(out, stats->errors[j].name);
            if (total != NULL) {
                total->count += stat_read(&stats->errors[j].count);
            }
        }
    }
}

void node_key_latencies(struct node *node, uint64_t calls[LATENCY_BUCKETS])
{
    struct command_total total;
    memset(calls, 0, LATENCY_BUCKETS * sizeof(*calls));
    for (size_t number = 0; number < COMMANDS_MAX; number++) {
        const struct command *command = command_of_number(node->commands, number);
        if (command == NULL || command->first_key == 0 || !node_command_is_used(node, number)) {
            continue;
        }
        node_command_total(node, number, &total);
        for (size_t i = 0; i < LATENCY_BUCKETS; i++) {
            calls[i] += total.latency[i];
        }
    }
}

void node_error_totals(struct node *node, struct error_totals *out)
{
    struct totals_base *base = &node->totals_base;
    pthread_mutex_lock(&base->lock);
    sum_errors(node, out);
    for (size_t i = 0; i < base->errors.count; i++) {
        struct error_total *total = find_error(out, base->errors.errors[i].name);
        if (total != NULL) {
            total->count -= base->errors.errors[i].count;
        }
    }
    pthread_mutex_unlock(&base->lock);
    size_t kept = 0;
    for (size_t i = 0; i < out->count; i++) {
        if (out->errors[i].count > 0) {
            out->errors[kept++] = out->errors[i];
        }
    }
    out->count = kept;
}

/* ---- objects ---- */

static uint64_t count_freed(const struct node *node)
{
    return store_objects_freed(node->store) + store_objects_freed(node->incoming_store);
}

uint64_t node_objects_freed(struct node *node)
{
    struct totals_base *base = &node->totals_base;
    pthread_mutex_lock(&base->lock);
    uint64_t freed = count_freed(node) - base->objects_freed;
    pthread_mutex_unlock(&base->lock);
    return freed;
}

/* ---- reset ---- */

void node_stats_reset(struct node *node)
{
    struct totals_base *base = &node->totals_base;
    pthread_mutex_lock(&base->lock);
    for (size_t at = 0; at < sizeof(base->stats); at += sizeof(uint64_t)) {
        _Atomic uint64_t *counter = (_Atomic uint64_t *)(void *)((char *)&base->stats + at);
        atomic_store_explicit(counter, node_stat_sum(node, at), memory_order_relaxed);
    }
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        reset_command(node, i);
    }
    sum_errors(node, &base->errors);
    base->objects_freed = count_freed(node);
    atomic_store(&node->overrun_max, 0);
    for (size_t row = 0; row < JOBS_MAX; row++) {
        atomic_store(&node->job_longest_us[row], 0);
    }
    pthread_mutex_unlock(&base->lock);
    node_restart_timing(node);
}

void node_restart_timing(struct node *node)
{
    if (atomic_load(&node->stopping)) {
        return; /* some workers may be gone */
    }
    for (unsigned i = 0; i < node->worker_count; i++) {
        atomic_store(&node->workers[i]->stats_reset, true);
        worker_wake(node->workers[i]);
    }
}
