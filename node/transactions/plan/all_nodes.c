#include "node/transactions/plan/all_nodes.h"

#include "base/codec.h"
#include "base/error.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/tenancy.h"
#include "node/core/worker.h"
#include "node/replicas/snapshot.h"
#include "node/requests/commands/database.h"
#include "node/requests/execute/inner_command.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/store/keys/databases.h"
#include "node/transactions/plan/rpc_messages.h"
#include "node/transactions/plan/transaction_plan.h"
#include "node/usage/usage.h"

#define CLEARED_AT_ONCE 256 /* keys */
#define STEPS_EACH_KEY 8    /* the cost of deleting a key, with its journal entry and effect */

bool command_flushes(const struct command *command)
{
    return command->handler == flushdb_command || command->handler == flushall_command;
}

/* ---- at each node ---- */

static bool read_head(struct bytes encoded, uint64_t *epoch, struct transaction_head *head)
{
    struct reader reader;
    reader_init(&reader, encoded);
    *epoch = read_u64(&reader);
    return !reader.failed &&
           transaction_head_decode(bytes_after(encoded, sizeof(*epoch)), head) == TORC_OK;
}

void torc_transaction_visit_command(struct call *call)
{
    const struct bytes *argv = call->argv + 2;
    const size_t argc = call->argc - 2;
    const struct command *command = command_find(worker_node(call->worker)->commands, *argv);
    command = command == NULL ? NULL : command_resolve(command, argv, argc);
    struct transaction_head head;
    uint64_t epoch;
    if (!read_head(call->argv[1], &epoch, &head) || command == NULL ||
        !command_arity_ok(command, argc) ||
        (command_scope(command) != SCOPE_ALL_NODES && command->handler != torc_scan_command)) {
        reply_error(call->reply, "ERR malformed request of a transaction");
        return;
    }
    const struct view *view = worker_view(call->worker);
    if (view == NULL || view->epoch != epoch) {
        reply_error(call->reply, "TRYAGAIN this node has another view");
        return;
    }
    struct transaction_clock clock = {.now_us = head.clock_us, .same_until_us = UINT64_MAX};
    struct call visit = *call;
    visit.transaction = &head.name;
    visit.clock = &clock;
    inner_command_run(&visit, command, argv, argc, call->reply, call->may_defer);
    call->outcome = visit.outcome;
}

/* ---- FLUSHDB and FLUSHALL ---- */

int flush_add_steps(struct plan *plan, const struct command_table *commands,
                    const struct command *command, struct bytes slots)
{
    struct bytes argv[] = {BYTES_LITERAL("torc.clearslot"),
                           {NULL, 0},
                           bytes_of(command->handler == flushall_command ? "all" : "db")};
    const struct command *clear = command_find(commands, argv[0]);
    int result = TORC_OK;
    (void)element_number(slots, &slots);
    while (result == TORC_OK &&
           reply_read_bulk((struct bytes){slots.data, element_size(slots)}, &argv[1])) {
        const size_t size = element_size(slots);
        slots = bytes_after(slots, size);
        result = plan_add(plan, clear, argv, sizeof(argv) / sizeof(*argv));
    }
    return result;
}

static void copy_name(void *context, const struct object *object)
{
    reply_bulk(context, object_key(object));
}

/* Deletes the keys one by one, so that the journal, the replicas, WATCH and client-side caching see
 * ordinary writes. Raises no keyspace events, as a flush has none. False: there is no memory. */
static bool clear_keyspace(struct call *call)
{
    struct bytes argv[] = {BYTES_LITERAL("unlink"), {NULL, 0}};
    const struct command *unlink = command_find(worker_node(call->worker)->commands, argv[0]);
    struct buf names = {0};
    struct buf ignored = {0};
    struct reply_writer names_writer = {.out = &names, .protocol = 2};
    struct reply_writer ignored_writer = {.out = &ignored, .protocol = 2};
    const struct key_events *events = call->events;
    uint64_t cursor = 0;
    call->events = NULL;
    do {
        cursor = keyspace_scan(call->keys, cursor, CLEARED_AT_ONCE, copy_name, &names_writer);
        while (!names.failed && buf_size(&names) > 0) {
            const size_t size = element_size(buf_bytes(&names));
            if (reply_read_bulk((struct bytes){buf_head(&names), size}, &argv[1])) {
                inner_command_run(call, unlink, argv, 2, &ignored_writer, false);
            }
            buf_consume(&names, size);
        }
        buf_reset(&ignored, SIZE_MAX);
    } while (cursor != 0 && !names.failed);
    call->events = events;
    buf_deinit(&names);
    buf_deinit(&ignored);
    return keyspace_count(call->keys) == 0;
}

/* Outside a transaction nothing can be undone, so the keys go at once, as in FLUSHDB. */
static void discard_keyspace(struct call *call)
{
    struct node *node = worker_node(call->worker);
    struct slot *slot = &node->slots[call->copy->index];
    char text[NUMBER_INT64_SIZE];
    const struct bytes effect[] = {BYTES_LITERAL("torc.flushslot"),
                                   {text, format_uint64(text, call->copy->index)}};
    if (snapshot_defers_flush(call)) {
        return;
    }
    if (keyspace_count(call->keys) > 0) {
        keyspace_discard(call->keys);
        call->changes++; /* call_effect would take the number for a key */
        if (call->effects != NULL) {
            call_write_effect(call, 2, effect);
        }
        if (slot_is_listened(node, slot)) {
            listeners_flushed(node, slot, call->worker);
        }
    }
    reply_ok(call->reply);
}

/* torc.clearslot key db|all|discard */
void torc_clearslot_command(struct call *call)
{
    const bool all = call_argument_is(call, 2, "all");
    if (call->worker != NULL) {
        tenancy_want_census(call->worker->node);
        usage_forget(call->worker->node, all ? USAGE_ALL_DATABASES : keyspace_number(call->keys));
    }
    if (call_argument_is(call, 2, "discard")) {
        discard_keyspace(call);
        return;
    }
    struct keyspace *selected = call->keys;
    struct keyspace *first = keyspace_find_in(selected, 0);
    const size_t count = all ? databases_count(first) : keyspace_count(selected);
    if (call_defer(call, count * STEPS_EACH_KEY) || snapshot_defers_flush(call)) {
        return;
    }
    for (struct keyspace *keys = first; keys != NULL; keys = keyspace_next(keys)) {
        if (keyspace_count(keys) == 0 || (!all && keys != selected)) {
            continue;
        }
        if (!database_enter(call, keyspace_number(keys))) {
            return;
        }
        const bool cleared = clear_keyspace(call);
        call->keys = selected;
        if (!cleared) {
            call_reply_no_memory(call);
            return;
        }
    }
    reply_ok(call->reply);
}
