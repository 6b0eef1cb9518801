#include "node/transactions/plan/combine_sort.h"

#include "base/error.h"
#include "node/commands/command.h"
#include "node/commands/key_options.h"
#include "node/core/headroom.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/store/types/list/list.h"
#include "node/transactions/plan/write_back.h"

struct round {
    struct combined_sort *sort;
    struct sorting *sorting;
    struct call *call;
    struct plan *plan;
    size_t commands;
    int error;
};

void combine_sort_deinit(struct combined_sort *sort)
{
    sorting_deinit(&sort->sorting);
    buf_deinit(&sort->elements);
    buf_deinit(&sort->dump);
}

static void add(struct round *round, const struct bytes *argv, size_t argc)
{
    const struct command_table *table = worker_node(round->call->worker)->commands;
    round->commands++;
    if (round->error == TORC_OK) {
        round->error = plan_add(round->plan, command_find(table, argv[0]), argv, argc);
    }
}

static struct bytes ask_value(void *context, struct bytes key, struct bytes field)
{
    const struct bytes argv[] = {bytes_of(field.size == 0 ? "get" : "hget"), key, field};
    add(context, argv, field.size == 0 ? 2 : 3);
    return (struct bytes){NULL, 0};
}

/* A key of another type counts as missing. */
static struct bytes take_value(void *context, struct bytes key, struct bytes field)
{
    const struct round *round = context;
    struct bytes value;
    (void)field;
    return reply_read_bulk(plan_take(round->plan, plan_slot(round->plan, key)), &value)
               ? value
               : (struct bytes){NULL, 0};
}

/* As in one slot, the command may use memory in proportion to what it has read: `count` elements,
 * and the replies of the last round. */
static void entitle(const struct round *round, size_t count)
{
    size_t size = buf_size(&round->sort->elements) + count * sizeof(struct sort_item);
    for (const struct step *step = plan_steps(round->plan); step != NULL; step = step->next) {
        size += buf_size(&step->reply);
    }
    headroom_entitle(round->call->worker, size);
}

/* Each function below returns false once the command has its reply, or the meter has stopped it. */

/* Without BY weights, the source key's node sorts and applies LIMIT, so that few elements
 * travel. */
static bool ask_elements(struct round *round)
{
    const struct sorting *sorting = round->sorting;
    char offset[NUMBER_INT64_SIZE], limit[NUMBER_INT64_SIZE];
    struct bytes argv[9] = {BYTES_LITERAL("sort_ro"), round->call->argv[1]};
    size_t argc = 2;
    if (sorting->unsorted || sorting->by.size > 0) {
        argv[argc++] = BYTES_LITERAL("by");
        argv[argc++] = BYTES_LITERAL("nosort");
    } else if (sorting->alpha) {
        argv[argc++] = BYTES_LITERAL("alpha");
    }
    const bool weighs = sorting->by.size > 0;
    argv[argc++] = bytes_of(!weighs && sorting->descending ? "desc" : "asc");
    argv[argc++] = BYTES_LITERAL("limit");
    argv[argc++] = (struct bytes){offset, format_int64(offset, weighs ? 0 : sorting->offset)};
    argv[argc++] =
        (struct bytes){limit, format_int64(limit, weighs ? SORT_LOOKUPS_MAX + 1 : sorting->limit)};
    add(round, argv, argc);
    return true;
}

/* Passes an error of a step on to the client. */
static bool succeeded(const struct round *round, struct bytes reply)
{
    if (*reply.data == '-') {
        buf_append(round->call->reply->out, reply.data, reply.size);
    }
    return *reply.data != '-';
}

static bool lookups_ok(const struct round *round, const struct bytes *patterns, size_t count)
{
    size_t lookups = 0;
    for (size_t i = 0; i < count; i++) {
        struct key_pattern pattern;
        lookups += key_pattern_parse(patterns[i], &pattern) ? round->sorting->count : 0;
    }
    if (lookups > SORT_LOOKUPS_MAX) {
        reply_error(round->call->reply,
                    "ERR SORT reads at most %u keys of other slots for BY, and as many for GET; "
                    "give the patterns the hash tag of the key",
                    SORT_LOOKUPS_MAX);
    }
    return lookups <= SORT_LOOKUPS_MAX;
}

static bool ask_weights(struct round *round)
{
    struct buf *elements = &round->sort->elements;
    struct bytes rest = plan_take(round->plan, plan_slot(round->plan, round->call->argv[1]));
    if (!succeeded(round, rest)) {
        return false;
    }
    buf_append_consuming(elements, rest.data, rest.size);
    plan_clear_steps(round->plan);
    if (elements->failed) {
        call_reply_no_memory(round->call);
        return false;
    }
    const size_t count = (size_t)element_number(buf_bytes(elements), &rest);
    entitle(round, count);
    if (!sorting_reserve(round->sorting, round->call, count)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const size_t size = element_size(rest);
        struct bytes element;
        if (reply_read_bulk((struct bytes){rest.data, size}, &element)) {
            sorting_add(round->sorting, element);
        }
        rest = bytes_after(rest, size);
    }
    return lookups_ok(round, &round->sorting->by, 1) &&
           sorting_weigh(round->sorting, round->call, ask_value, round);
}

static bool ask_values(struct round *round)
{
    struct sorting *sorting = round->sorting;
    if (sorting->by.size > 0 && (!sorting_weigh(sorting, round->call, take_value, round) ||
                                 !sorting_order(sorting, round->call))) {
        return false;
    }
    plan_clear_steps(round->plan);
    return lookups_ok(round, (const void *)buf_head(&sorting->gets), sorting_get_count(sorting)) &&
           sorting_project(sorting, round->call, ask_value, round);
}

static bool deliver(struct round *round)
{
    struct sorting *sorting = round->sorting;
    if (!sorting_project(sorting, round->call, take_value, round)) {
        return false;
    }
    if (sorting->store == 0) {
        sorting_reply(sorting, round->call);
        return false;
    }
    struct buf *dump = &round->sort->dump;
    if (sorting->value_count > 0) {
        list_dump_values(sorting->values, sorting->value_count, dump);
    }
    /* Nothing counts this memory while the list is stored. */
    sorting_drop_items(sorting);
    buf_deinit(&round->sort->elements);
    plan_clear_steps(round->plan);
    const struct write_back write = {.origin = round->call->command,
                                     .key = round->call->argv[sorting->store],
                                     .dump = buf_bytes(dump)};
    round->commands++;
    round->error = dump->failed
                       ? TORC_ENOMEM
                       : write_back_add(round->plan, worker_node(round->call->worker), &write);
    return true;
}

static bool advance(struct round *round)
{
    switch (round->sort->awaited++) {
    case SORT_START: return sorting_parse(round->sorting, round->call) && ask_elements(round);
    case SORT_ELEMENTS: return ask_weights(round);
    case SORT_WEIGHTS: return ask_values(round);
    case SORT_VALUES: return deliver(round);
    case SORT_STORED: break;
    }
    const struct bytes key = round->call->argv[round->sorting->store];
    if (succeeded(round, plan_take(round->plan, plan_slot(round->plan, key)))) {
        reply_integer(round->call->reply, (int64_t)round->sorting->value_count);
    }
    return false;
}

/* Advances until there are commands to send. */
static bool advance_metered(struct round *round)
{
    struct call *call = round->call;
    if (call->worker->is_helper) {
        headroom_open(call->worker, call, 0);
        headroom_exempt(call->worker, plan_unused_room(round->plan));
        call->meter = (struct meter){.check = headroom_check};
        entitle(round, round->sorting->count);
    }
    bool continues = true;
    while (continues && round->commands == 0) {
        continues = advance(round);
    }
    if (call->worker->is_helper) {
        (void)headroom_close(call->worker);
    }
    return continues;
}

enum plan_state combine_sort_next(struct combined_sort *sort, struct call *call, struct plan *plan)
{
    struct round round = {.sort = sort, .sorting = &sort->sorting, .call = call, .plan = plan};
    const bool continues = advance_metered(&round);
    if (call_is_deferred(call)) {
        plan_clear_steps(plan);
        return call->may_defer ? PLAN_AGAIN_LONG : plan_fail(plan, call->worker->headroom.refusal);
    }
    if (continues && round.error != TORC_OK) {
        call_reply_no_memory(call);
    } else if (continues) {
        return PLAN_STEPS;
    }
    plan_clear_steps(plan);
    return PLAN_DONE;
}
