#include "node/requests/machine/moving_keys.h"

#include "node/commands/handlers.h"
#include "node/core/hooks/session_filter.h"
#include "node/core/scripts/declared_keys.h"
#include "node/core/worker.h"
#include "node/requests/execute/group_search.h"
#include "node/requests/execute/key_check.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/idempotent_write.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/requests/machine/prepared.h"
#include "node/requests/machine/request.h"
#include "node/requests/machine/together.h"

#include <assert.h>

bool moving_keys_any_grouped(const struct key_groups *groups, const struct command *command,
                             const struct bytes *argv, size_t argc)
{
    const size_t end = groups == NULL ? 0 : command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        if (key_groups_find(groups, argv[i]) != NULL) {
            return true;
        }
    }
    return false;
}

bool moving_keys_excuse_crossing(const struct key_groups *groups, const struct command *command,
                                 const struct bytes *argv, size_t argc)
{
    const bool has_tagged_patterns =
        (command->flags & (COMMAND_KEY_PATTERNS | COMMAND_ANY_SLOT)) == COMMAND_KEY_PATTERNS;
    return (has_tagged_patterns && key_groups_exist(groups)) ||
           moving_keys_any_grouped(groups, command, argv, argc);
}

static bool has_moving_key(const struct key_groups *groups, const struct command *command,
                           const struct bytes *argv, size_t argc)
{
    const size_t end = command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        if (key_groups_move_key(groups, argv[i])) {
            return true;
        }
    }
    return false;
}

static bool declares_moving_key(const struct key_groups *groups, const struct prepared *script)
{
    size_t count = 0;
    const struct bytes *keys = script_declared_keys(script->argv, script->request.count, &count);
    for (size_t i = 0; i < count; i++) {
        if (key_groups_move_key(groups, keys[i])) {
            return true;
        }
    }
    return false;
}

static bool is_on_all_keys(const struct command *command)
{
    return command_is_node_wide(command) || command_has(command, TRAIT_ALL_KEYS) ||
           (command_group_has(command->group, READS_ALL_KEYS) &&
            (command->flags & COMMAND_READONLY) != 0);
}

/* A retried write does not wait, or its slot might forget the outcome of the first attempt. A
 * blocking command waits as a request instead, so that its timeout runs. */
static bool waits_in_input(const struct key_groups *groups, const struct prepared *prepared)
{
    const struct command *command = prepared->command;
    if ((command->flags & COMMAND_BLOCKING) != 0 || idempotent_write_is_repeated(prepared)) {
        return false;
    }
    if ((command->flags & COMMAND_SCRIPT) != 0) {
        return declares_moving_key(groups, prepared);
    }
    return has_moving_key(groups, command, prepared->argv, prepared->request.count);
}

enum client_hold moving_keys_hold(const struct connection *connection,
                                  const struct prepared *prepared)
{
    const struct worker *worker = connection->worker;
    const struct session *session = &connection->session;
    if (!moving_keys_hold_lasts(worker, HOLD_ALL_KEYS) || !prepared_is_valid(prepared)) {
        return HOLD_NONE;
    }
    const bool holds_keys = moving_keys_hold_lasts(worker, HOLD_MOVING_KEYS);
    if (session_in_multi(session)) {
        struct place exec = {0};
        return holds_keys && filters_place(worker, session, prepared->command, &exec) && exec.moves
                   ? HOLD_MOVING_KEYS
                   : HOLD_NONE;
    }
    if (is_on_all_keys(prepared->command)) {
        return group_search_meets_moving_keys(worker->groups.now, prepared->command, prepared->argv,
                                              prepared->request.count)
                   ? HOLD_ALL_KEYS
                   : HOLD_NONE;
    }
    return holds_keys && waits_in_input(worker->groups.now, prepared) ? HOLD_MOVING_KEYS
                                                                      : HOLD_NONE;
}

bool moving_keys_hold_lasts(const struct worker *worker, enum client_hold hold)
{
    assert(hold == HOLD_MOVING_KEYS || hold == HOLD_ALL_KEYS);
    const struct key_groups *groups = worker->groups.now;
    return !worker->groups.is_cut_off &&
           !atomic_load_explicit(&worker->groups.is_stuck, memory_order_relaxed) &&
           (hold == HOLD_ALL_KEYS ? key_groups_step(groups) >= GROUPS_DRAIN
                                  : key_groups_hold_keys(groups));
}

bool moving_keys_hold_request(struct request *request)
{
    struct worker *worker = request->worker;
    if (!moving_keys_hold_lasts(worker, HOLD_MOVING_KEYS)) {
        return false;
    }
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, worker, &argc);
    return has_moving_key(worker->groups.now, request->command, argv, argc);
}

bool moving_keys_route_anew(struct request *request)
{
    assert(request->state < STATE_EXECUTED);
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    request->groups = request->worker->groups.now;
    request->is_routed = false;
    request->slot = key_groups_slot(request->groups, argv[request->command->first_key]);
    request->is_direct =
        request->is_direct && !key_groups_use_slot(request->groups, request->slot, false);
    return keys_in_one_slot(request->groups, request->command, argv, argc, request->slot);
}

void moving_keys_make_transaction(struct request *request)
{
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    struct buf plain = request->text;
    buf_init(&request->text);
    together_write_request(request, argv, argc, true, NULL);
    buf_deinit(&plain);
}

void moving_keys_ask_first_slot(struct request *request, uint16_t former_slot)
{
    assert(request->request_id.id != 0);
    request->slot = former_slot;
    request->reroute = REROUTE_AT_ONCE;
    request->switches_seen = key_check_switches_seen(request->groups, true);
    request->is_routed = false;
    request->is_direct = false; /* no client could route it */
}

void moving_keys_ask_next_slot(struct request *request)
{
    assert(request->reroute == REROUTE_AT_ONCE);
    const struct command *command = request->command;
    const struct key_groups *newest = request->worker->groups.now;
    unsigned from = request->slot + 1u;
    /* Otherwise the request keeps its groups, so that a move that has begun since waits for it. */
    if (key_groups_switches(newest) != key_groups_switches(request->groups)) {
        request->groups = newest;
        from = 0;
    }
    const struct key_groups *groups = request->groups;
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    const unsigned former = key_groups_former_slot(groups, argv[command->first_key], from);
    request->switches_seen = key_check_switches_seen(groups, former < SLOT_COUNT);
    if (former < SLOT_COUNT) {
        request->slot = (uint16_t)former;
        return;
    }
    /* A script may yet meet a moving key that it has not declared. */
    request->reroute = (command->flags & COMMAND_SCRIPT) != 0 ? REROUTE_AFTER_MOVE : REROUTE_NEVER;
    request->slot = key_groups_slot(groups, argv[command->first_key]);
    if (command_leaves_slot(command->flags, groups) ||
        !keys_in_one_slot(groups, command, argv, argc, request->slot)) {
        moving_keys_make_transaction(request);
    }
}
