/* CLUSTER SLOT-STATS: size and use of the slots that this node leads, in Valkey's format. The reply
 * has Valkey's count of keys, and some metrics of Torc's own. The command waits for no slot, since
 * operators need it most beside a long script. A slot that is busy has only the metric `busy`.
 *
 * ORDERBY replica-commands lists the slots that the node replicates, with only that metric. Other
 * queries must not list them: tools take each slot in those replies for one that the node leads. */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/control/commands/cluster_commands.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/resp/number.h"
#include "node/store/keys/databases.h"

#include <stdlib.h>

#define METRIC_REPLY_SIZE 32 /* of a usual figure, with its part of the slot's header */

enum metric { METRIC_KEYS, METRIC_MEMORY, METRIC_COMMANDS, METRIC_FLASH, METRIC_COUNT };

static const char *const metric_names[METRIC_COUNT] = {[METRIC_KEYS] = "key-count",
                                                       [METRIC_MEMORY] = "memory-bytes",
                                                       [METRIC_COMMANDS] = "commands",
                                                       [METRIC_FLASH] = "flash-bytes"};
#define REPLICA_METRIC "replica-commands"

struct query {
    uint16_t first, last;
    bool is_ordered, ascends;
    enum metric metric; /* if is_ordered */
    bool of_replicas;   /* the metric is REPLICA_METRIC */
    size_t limit;
};

struct slot_stats {
    uint16_t index;
    bool is_primary, is_replicated, is_busy;
    uint64_t metrics[METRIC_COUNT];
    uint64_t rank; /* in an ordered reply, the lowest comes first */
};

/* Only a node with flash has the last metric. */
static size_t count_metrics(const struct call *call)
{
    return call->worker->node->flash != NULL ? METRIC_COUNT : METRIC_FLASH;
}

static struct slot_stats read_stats(const struct call *call, uint16_t index)
{
    const struct worker *worker = call->worker;
    struct slot *slot = &worker->node->slots[index];
    if (!slot_lock_for_report(slot, !call->inner)) {
        const struct view *view = worker->view;
        return (struct slot_stats){.is_primary = view != NULL &&
                                                 view_is_primary(view, index, &worker->node->id),
                                   .is_busy = true};
    }
    const struct slot_stats stats = {
        .is_primary = slot->copy.role == COPY_PRIMARY,
        .is_replicated = slot->copy.role == COPY_FOLLOWER,
        .metrics = {[METRIC_KEYS] = databases_count(slot_keys(slot)),
                    [METRIC_MEMORY] = databases_memory(slot_keys(slot)),
                    [METRIC_COMMANDS] = slot->commands,
                    [METRIC_FLASH] = flash_absent_in(worker->node, index)}};
    slot_unlock(slot);
    return stats;
}

static void reply_metric(struct reply_writer *writer, struct bytes name, uint64_t value)
{
    reply_bulk(writer, name);
    reply_integer(writer, (int64_t)value);
}

static void reply_slot(struct call *call, const struct query *query, const struct slot_stats *stats)
{
    struct reply_writer *writer = call->reply;
    reply_array(writer, 2);
    reply_integer(writer, stats->index);
    if (stats->is_busy) {
        reply_map(writer, 1);
        reply_metric(writer, BYTES_LITERAL("busy"), 1);
        return;
    }
    if (query->of_replicas) {
        reply_map(writer, 1);
        reply_metric(writer, BYTES_LITERAL(REPLICA_METRIC), stats->metrics[METRIC_COMMANDS]);
        return;
    }
    reply_map(writer, count_metrics(call));
    for (size_t i = 0; i < count_metrics(call); i++) {
        reply_metric(writer, bytes_of(metric_names[i]), stats->metrics[i]);
    }
}

static bool parse_range(struct call *call, struct query *query)
{
    if (!cluster_read_slot(call, 3, &query->first) || !cluster_read_slot(call, 4, &query->last)) {
        reply_error(call->reply, "ERR Invalid or out of range slot");
        return false;
    }
    if (query->first > query->last) {
        reply_error(call->reply, "ERR Start slot number %u is greater than end slot number %u",
                    query->first, query->last);
        return false;
    }
    return true;
}

static bool parse_metric(struct call *call, struct query *query)
{
    if (call_argument_is(call, 3, REPLICA_METRIC)) {
        query->metric = METRIC_COMMANDS;
        query->of_replicas = true;
        return true;
    }
    for (size_t i = 0; i < count_metrics(call); i++) {
        if (call_argument_is(call, 3, metric_names[i])) {
            query->metric = (enum metric)i;
            return true;
        }
    }
    reply_error(call->reply, "ERR Unrecognized sort metric for ORDERBY.");
    return false;
}

static bool parse_order_options(struct call *call, struct query *query)
{
    unsigned limits = 0;
    unsigned directions = 0;
    for (size_t at = 4; at < call->argc; at++) {
        if (call_argument_is(call, at, "limit") && at + 1 < call->argc) {
            int64_t limit = 0;
            at++;
            if (!parse_int64(call->argv[at], &limit) || limit < 1 || limit > SLOT_COUNT) {
                reply_error(call->reply,
                            "ERR Limit has to lie in between 1 and %d (maximum number of slots).",
                            SLOT_COUNT);
                return false;
            }
            query->limit = (size_t)limit;
            limits++;
        } else if (call_argument_is(call, at, "asc") || call_argument_is(call, at, "desc")) {
            query->ascends = call_argument_is(call, at, "asc");
            directions++;
        } else {
            call_reply_syntax_error(call);
            return false;
        }
        if (limits > 1 || directions > 1) {
            reply_error(call->reply, "ERR Multiple filters of the same type are disallowed.");
            return false;
        }
    }
    return true;
}

/* False after it has replied with an error. */
static bool parse_query(struct call *call, struct query *query)
{
    *query = (struct query){.last = SLOT_COUNT - 1, .limit = SLOT_COUNT};
    if (call->argc == 5 && call_argument_is(call, 2, "slotsrange")) {
        return parse_range(call, query);
    }
    if (call_argument_is(call, 2, "orderby")) {
        query->is_ordered = true;
        return parse_metric(call, query) && parse_order_options(call, query);
    }
    reply_error(call->reply,
                "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try CLUSTER HELP.",
                (int)call->argv[1].size, call->argv[1].data);
    return false;
}

static int compare_ranks(const void *a, const void *b)
{
    const struct slot_stats *left = a;
    const struct slot_stats *right = b;
    if (left->rank != right->rank) {
        return left->rank < right->rank ? -1 : 1;
    }
    return left->index - right->index;
}

/* A busy slot counts as the largest. It often is, and LIMIT must not hide it then. */
static void sort_slots(struct slot_stats *slots, size_t count, const struct query *query)
{
    for (size_t i = 0; i < count; i++) {
        const uint64_t value = slots[i].is_busy ? UINT64_MAX : slots[i].metrics[query->metric];
        slots[i].rank = query->ascends ? value : UINT64_MAX - value;
    }
    qsort(slots, count, sizeof(*slots), compare_ranks);
}

/* CLUSTER SLOT-STATS SLOTSRANGE FIRST LAST | ORDERBY METRIC [LIMIT N] [ASC | DESC] */
void cluster_slot_stats_command(struct call *call)
{
    struct query query;
    if (!parse_query(call, &query)) {
        return;
    }
    /* The figures come first, since the reply begins with their count. Their text is larger. */
    struct slot_stats *listed = malloc((query.last - query.first + 1u) * sizeof(*listed));
    if (listed == NULL) {
        call_reply_no_memory(call);
        return;
    }
    size_t count = 0;
    for (uint16_t i = query.first; i <= query.last; i++) {
        listed[count] = read_stats(call, i);
        listed[count].index = i;
        count += query.of_replicas ? listed[count].is_replicated : listed[count].is_primary;
    }
    if (query.is_ordered) {
        sort_slots(listed, count, &query);
        count = count < query.limit ? count : query.limit;
    }
    reply_array(call->reply, count);
    /* A buffer that grows step by step leaves twice its size in freed pages. */
    (void)buf_reserve(call->reply->out, count * count_metrics(call) * METRIC_REPLY_SIZE);
    for (size_t i = 0; i < count; i++) {
        reply_slot(call, &query, &listed[i]);
    }
    free(listed);
}
