#include "node/scripts/run_script.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/access/script_access.h"
#include "node/commands/command.h"
#include "node/core/replay.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/inner_command.h"
#include "node/resp/number.h"
#include "node/scripts/script_worker.h"
#include "node/store/databases.h"
#include "ring/slot.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#define TIME_US 1000 /* that a worker gives a script before a helper has to do it */
#define LIBRARY_TIME_US                                                                            \
    5000000 /* that a helper gives a library to load: it has loaded elsewhere                      \
             */
#define CHURN_SHORT (8u * 1024 * 1024) /* bytes that take about as long to fill */
#define WANTED_KEPT (64 * 1024)        /* bytes of the buffer for the wanted key */
#define QUICK_COMMANDS_MAX 16          /* before the clock is read again */

/* What the commands of one script may add to the node's memory. Nothing else ends a loop that
 * writes, since SCRIPT KILL must not. */
#define FOOTPRINT_MAX (2ull * 1024 * 1024 * 1024)
#define FOOTPRINT_ERROR "OOM the commands of the script need more than 2 GiB of memory"
#define SMALL_WRITE_SIZE 4096 /* commands ask for room by themselves before they copy more */

/* The memory that grows with a script's commands, in bytes. */
struct footprint {
    uint64_t writes; /* the slot's keys, their journal, and the effects */
    uint64_t lists;  /* of messages and of keys */
};

/* A script that is being executed. */
struct execution_of_script {
    struct call *call;
    const struct script_request *request;
    const struct script *script;
    struct script_worker *own;
    const struct script_access *access;
    struct script_run *run; /* of a helper; else NULL */
    uint16_t slot;          /* SLOT_COUNT = none */
    uint64_t ends_us;       /* monotonic clock; 0 = whenever it does */
    bool readonly;
    bool journaled;          /* there is a way back, to `before` */
    struct call before;      /* when the journal began */
    size_t effects_before;   /* bytes */
    unsigned quick_commands; /* executed since the clock was read */
    bool was_quick;          /* the command that was just executed */
    bool has_written;
    bool wants_key;   /* there is no slot, and own->wanted is asked for */
    bool wants_reply; /* see worker->replay */
    bool crosses;     /* it wants a key of another slot, and may have it */
    bool killed, stopping, too_long, too_large;
    struct footprint first, last; /* of a helper: at the start, and after the last command */
};

/* ---- commands of a script ---- */

static const struct command *find_command(const struct execution_of_script *execution,
                                          const struct bytes *argv, size_t argc)
{
    const struct command_table *table = worker_node(execution->call->worker)->commands;
    const struct command *command = command_find(table, argv[0]);
    command = command == NULL ? NULL : command_resolve(command, argv, argc);
    return command == NULL || command->handler == NULL || (command->flags & COMMAND_INTERNAL) != 0
               ? NULL
               : command;
}

/* Blocking commands may be called: as in a transaction, they do not wait. */
static bool may_be_called(const struct call *call, const struct command *command)
{
    if (command->first_key == 0) {
        const enum command_scope scope = command_scope_in_script(command);
        return scope == SCOPE_SLOT
                   ? command->group != GROUP_TRANSACTIONS
                   : scope != SCOPE_NONE && node_feature_level(call->worker->node) >= LEVEL_SCOPES;
    }
    const bool is_debug = (command->flags & COMMAND_ADMIN) != 0 && command->group == GROUP_SERVER;
    return (command->flags & (COMMAND_BATCH | COMMAND_SCRIPT)) == 0 && !is_debug &&
           command->group != GROUP_TRANSACTIONS && command->route != ROUTE_LOCAL;
}

/* Why the command is not executed; NULL if it is. */
static const char *find_fault(const struct execution_of_script *execution,
                              const struct command *command, size_t argc)
{
    if (command == NULL) {
        return "ERR Unknown Redis command called from script";
    }
    if (!command_arity_ok(command, argc)) {
        return "ERR Wrong number of args calling Redis command from script";
    }
    if (command->route == ROUTE_SPLIT_OK && argc % (size_t)command->key_step != 1) {
        return "ERR wrong number of arguments for 'mset' command";
    }
    if (!may_be_called(execution->call, command)) {
        return "ERR This Redis command is not allowed from script";
    }
    if ((command->flags & COMMAND_WRITE) != 0 && execution->readonly) {
        return "ERR Write commands are not allowed from read-only scripts.";
    }
    if ((command->flags & COMMAND_DENYOOM) != 0 && execution->call->no_memory &&
        !execution->has_written && (execution->script->flags & SCRIPT_ALLOW_OOM) == 0) {
        return "OOM command not allowed when used memory > 'maxmemory'.";
    }
    return NULL;
}

/* True if the script may begin again as a transaction over several slots. */
static bool may_begin_again(const struct call *call)
{
    return (!call->inner || call->may_cross) && !call->from_replica && call->session != NULL;
}

/* The script needs another slot. Returns the error for the case that it cannot begin again. */
static const char *leave_slot(struct execution_of_script *execution)
{
    const struct call *call = execution->call;
    execution->crosses = may_begin_again(call) && call->session->access != ACCESS_DIRECT;
    return "CROSSSLOT Script attempted to access keys that do not hash to the same slot";
}

static void want_key(struct execution_of_script *execution, struct bytes key)
{
    buf_reset(&execution->own->wanted, WANTED_KEPT);
    buf_append(&execution->own->wanted, key.data, key.size);
    execution->wants_key = true;
}

/* The script calls a command on all nodes, which only a transaction's coordinator executes. */
static void want_coordinator(struct execution_of_script *execution, struct reply_writer *reply)
{
    struct call *call = execution->call;
    if (call->keys == NULL) {
        char key[SLOT_KEY_SIZE];
        find_home_key(call->worker, key);
        want_key(execution, (struct bytes){key, sizeof(key)});
    } else {
        execution->crosses = may_begin_again(call);
        reply_error(reply, NEEDS_PRIMARY_ERROR);
    }
}

/* Checks the keys of a command. False: it has replied, or the script has to end. */
static bool check_keys(struct execution_of_script *execution, const struct command *command,
                       const struct bytes *argv, size_t argc, struct reply_writer *reply)
{
    if (command->first_key == 0) {
        const bool is_here = command_scope(command) != SCOPE_ALL_NODES;
        if (!is_here) {
            want_coordinator(execution, reply);
        }
        return is_here;
    }
    if (execution->call->keys == NULL) {
        want_key(execution, argv[command->first_key]);
        return false;
    }
    if ((command->flags & COMMAND_ANY_SLOT) != 0) {
        reply_error(reply, "%s", leave_slot(execution));
        return false;
    }
    const size_t end = command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        if (slot_of_key(argv[i]) != execution->slot) {
            reply_error(reply, "%s", leave_slot(execution));
            return false;
        }
    }
    return true;
}

/* Before the first write. False: there is no memory. */
static bool prepare_way_back(struct execution_of_script *execution)
{
    struct call *call = execution->call;
    execution->has_written = true;
    if (execution->run != NULL) {
        atomic_store(&execution->run->has_written, true);
    }
    if (execution->journaled || call->inner) {
        return true; /* the outer command has one */
    }
    if (keyspace_journal_begin(call->keys) != TORC_OK) {
        return false;
    }
    execution->journaled = true;
    execution->before = *call;
    execution->effects_before = call->effects == NULL ? 0 : buf_size(call->effects);
    return true;
}

static void go_back(struct execution_of_script *execution)
{
    struct call *call = execution->call;
    if (execution->journaled) {
        keyspace_journal_undo(call->keys);
        *call = execution->before;
        if (call->effects != NULL) {
            call->effects->end = call->effects->start + execution->effects_before;
        }
        execution->journaled = false;
    }
}

/* Notes what a SELECT of a script whose keys are in several slots means for its next commands. */
static void note_selection(struct replay *replay, const struct command *command,
                           const struct bytes *argv, struct bytes reply)
{
    uint64_t database;
    if (strcmp(command->name, "select") == 0 && *reply.data == '+' &&
        parse_uint64(argv[1], &database)) {
        replay->database = (uint16_t)database;
    }
}

static bool make_room(void *context, size_t size)
{
    const struct call *call = ((struct execution_of_script *)context)->call;
    return headroom_await(call->worker, size,
                          call->keys == NULL ? 0 : databases_memory(call->keys));
}

/* A command of a script whose keys are in several slots. */
static void call_elsewhere(struct execution_of_script *execution, const struct command *command,
                           const struct bytes *argv, size_t argc, struct reply_writer *reply)
{
    struct replay *replay = execution->call->worker->replay;
    const size_t before = buf_size(reply->out);
    const struct replay_command asked = {.argv = argv,
                                         .argc = argc,
                                         .protocol = reply->protocol,
                                         .writes = (command->flags & COMMAND_WRITE) != 0,
                                         .here = command->first_key == 0 &&
                                                 command_scope(command) != SCOPE_ALL_NODES};
    if (!make_room(execution, replay_copies(replay, &asked))) {
        return;
    }
    const bool splits = replay->splits && command_moves_value(command) &&
                        (command->flags & COMMAND_BLOCKING) == 0 &&
                        slot_of_key(argv[1]) != slot_of_key(argv[2]);
    const enum replay_step step =
        splits ? replay_move(replay, &asked, reply->out) : replay_next(replay, &asked, reply->out);
    if (step == REPLAY_EXECUTE) {
        inner_command_run(execution->call, command, argv, argc, reply, false);
    }
    const struct bytes text = {buf_head(reply->out) + before, buf_size(reply->out) - before};
    if (step == REPLAY_ENDS || (step == REPLAY_EXECUTE && !replay_add(replay, text, false))) {
        execution->wants_reply = true;
        replay->interrupted = true;
        return;
    }
    note_selection(replay, command, argv, text);
}

static void call_command(void *context, const struct bytes *argv, size_t argc,
                         struct reply_writer *reply)
{
    struct execution_of_script *execution = context;
    struct call *call = execution->call;
    const struct command *command = find_command(execution, argv, argc);
    const char *fault = find_fault(execution, command, argc);
    if (fault != NULL) {
        reply_error(reply, "%s", fault);
        return;
    }
    const struct invocation request = {command, argv, argc};
    if (!script_access_permits(execution->access, &request)) {
        const struct replay *replay = call->worker->replay;
        script_access_refuse(execution->access, &request,
                             replay == NULL || !replay_is_guessing(replay), reply);
        return;
    }
    if (TORC_UNLIKELY(call->worker->replay != NULL)) {
        call_elsewhere(execution, command, argv, argc, reply);
        return;
    }
    if (!check_keys(execution, command, argv, argc, reply)) {
        return;
    }
    if (command->first_key > 0 && (command->flags & COMMAND_WRITE) != 0 &&
        !prepare_way_back(execution)) {
        reply_error(reply, "ERR out of memory");
        return;
    }
    inner_command_run(call, command, argv, argc, reply, call->may_defer);
    execution->was_quick =
        (command->flags & COMMAND_FAST) != 0 && execution->quick_commands++ < QUICK_COMMANDS_MAX;
}

static struct footprint measure(const struct execution_of_script *execution)
{
    const struct call *call = execution->call;
    struct footprint footprint = {.writes = call->effects == NULL ? 0 : buf_size(call->effects),
                                  .lists = buf_size(&call->worker->messages) + call->log.size};
    struct keyspace *keys = call->keys == NULL ? NULL : keyspace_find_in(call->keys, 0);
    for (; keys != NULL; keys = keyspace_next(keys)) {
        footprint.writes += keyspace_memory(keys) + keyspace_journal_memory(keys);
    }
    return footprint;
}

static uint64_t growth(uint64_t before, uint64_t now)
{
    return now > before ? now - before : 0;
}

/* A helper's script may go on for ever. If it has taken too much, it fails as a whole. */
static void call_and_measure(void *context, const struct bytes *argv, size_t argc,
                             struct reply_writer *reply)
{
    struct execution_of_script *execution = context;
    struct worker *helper = execution->call->worker;
    const struct replay *replay = helper->replay;
    call_command(execution, argv, argc, reply);
    const struct footprint now = measure(execution);
    uint64_t total =
        growth(execution->first.writes + execution->first.lists, now.writes + now.lists);
    if (replay != NULL) {
        total +=
            buf_size(&replay->replies) + buf_size(&replay->wanted) + buf_size(&replay->messages);
    }
    if (total > FOOTPRINT_MAX) {
        execution->too_large = helper->headroom.refused = true;
        return;
    }
    const uint64_t written = growth(execution->last.writes, now.writes);
    (void)make_room(execution, growth(execution->last.lists, now.lists) +
                                   (written < SMALL_WRITE_SIZE ? written : SMALL_WRITE_SIZE));
    execution->last = now;
}

static bool knows_command(void *context, const struct bytes *argv, size_t argc)
{
    return find_command(context, argv, argc) != NULL;
}

static bool permits_command(void *context, const struct bytes *argv, size_t argc)
{
    const struct execution_of_script *execution = context;
    const struct invocation request = {find_command(execution, argv, argc), argv, argc};
    return script_access_permits(execution->access, &request);
}

static void write_log(void *context, int level, struct bytes text)
{
    const struct execution_of_script *execution = context;
    const struct replay *replay = execution->call->worker->replay;
    if (replay == NULL || !replay_is_guessing(replay)) {
        script_worker_log(execution->call->worker, level, text);
    }
}

static bool must_stop(void *context)
{
    struct execution_of_script *execution = context;
    const struct node *node = execution->call->worker->node;
    if (call_is_deferred(execution->call) || execution->wants_key || execution->wants_reply ||
        execution->crosses || execution->call->worker->headroom.refused) {
        return true;
    }
    if (execution->was_quick) { /* to read the clock would take as long again */
        execution->was_quick = false;
        return false;
    }
    execution->quick_commands = 0;
    if (execution->ends_us != 0) {
        execution->too_long = clock_monotonic_us() >= execution->ends_us;
        return execution->too_long;
    }
    activity_advance(&execution->call->worker->activity); /* it can be killed, so it is not stuck */
    headroom_pass_turn(execution->call->worker);
    execution->killed = execution->run != NULL && !execution->has_written &&
                        atomic_load_explicit(&execution->run->kill, memory_order_relaxed);
    execution->stopping = atomic_load_explicit(&node->stopping, memory_order_relaxed);
    return execution->killed || execution->stopping;
}

/* ---- the script ---- */

static uint16_t slot_of(const struct call *call)
{
    if (call->keys == NULL) {
        return SLOT_COUNT;
    }
    const void *slot = (const char *)call->copy - offsetof(struct slot, copy);
    return (uint16_t)((const struct slot *)slot - call->worker->node->slots);
}

/* Lets SCRIPT KILL and clients of the slot know of a script that a helper executes. */
static struct script_run *begin_run(const struct execution_of_script *execution)
{
    const struct call *call = execution->call;
    const struct script_request *request = execution->request;
    struct worker *worker = call->worker;
    if (!worker->is_helper) {
        return NULL;
    }
    struct script_run *run = &worker->node->script_runs[worker->index - worker->node->worker_count];
    const struct script_command command = {.is_function = request->is_function,
                                           .has_written = call->inner && call->changes > 0,
                                           .slot = worker->replay != NULL ? worker->replay->home
                                                                          : execution->slot,
                                           .name = execution->script->name,
                                           .command = request->readonly ? "fcall_ro" : "fcall",
                                           .keys = request->keys,
                                           .values = request->values,
                                           .key_count = request->key_count,
                                           .value_count = request->value_count};
    script_run_begin(run, &command);
    return run;
}

static enum script_result end_unfinished(struct execution_of_script *execution,
                                         enum engine_result result)
{
    struct call *call = execution->call;
    const char *name = execution->script->name;
    if (call->worker->headroom.refused) {
        go_back(execution);
        reply_error(call->reply, "%s", execution->too_large ? FOOTPRINT_ERROR : HEADROOM_ERROR);
        return SCRIPT_REPLIED;
    }
    if (execution->wants_key) {
        return SCRIPT_NEEDS_KEY;
    }
    if (execution->wants_reply) {
        return SCRIPT_NEEDS_REPLY;
    }
    if (execution->crosses) {
        go_back(execution);
        call->outcome = CALL_NEEDS_SLOTS;
        return SCRIPT_DEFERRED;
    }
    const bool deferred = call_is_deferred(call);
    if (deferred || (call->may_defer && (execution->too_long || result == ENGINE_NO_MEMORY))) {
        go_back(execution);
        call->outcome = CALL_TAKES_LONG;
        return SCRIPT_DEFERRED;
    }
    if (call->keys == NULL && execution->ends_us != 0) {
        if (call->worker->replay != NULL) {
            call->worker->replay->too_long = true;
        }
        return SCRIPT_TOO_LONG;
    }
    if (call->worker->replay != NULL) {
        call->worker->replay->killed = execution->stopping || execution->killed;
    }
    if (execution->stopping) {
        go_back(execution);
        reply_error(call->reply, "CLUSTERDOWN the node is stopping");
    } else if (execution->killed) {
        reply_error(call->reply, "ERR Script killed by user with SCRIPT KILL... script: %s", name);
    } else if (execution->too_long) {
        reply_error(call->reply, "ERR out of memory"); /* there was none for a way back */
    } else {
        reply_error(call->reply, "ERR the script needs more than %u MiB of memory script: %s",
                    SCRIPT_MEMORY_MAX >> 20, name);
    }
    return SCRIPT_REPLIED;
}

/* Refuses what the script's first line rules out. True if it has replied. */
static bool refuse(const struct execution_of_script *execution)
{
    const unsigned flags = execution->script->flags;
    struct call *call = execution->call;
    if (execution->request->readonly && (flags & SCRIPT_HAS_SHEBANG) != 0 &&
        (flags & SCRIPT_NO_WRITES) == 0) {
        reply_error(call->reply,
                    "ERR Can not execute a script with write flag using *_ro command.");
        return true;
    }
    if ((flags & SCRIPT_NO_CLUSTER) != 0 && call->session != NULL &&
        call->session->access == ACCESS_DIRECT) {
        reply_error(call->reply, "ERR Can not run script on cluster, 'no-cluster' flag is set.");
        return true;
    }
    if (call->no_memory && (flags & SCRIPT_HAS_SHEBANG) != 0 &&
        (flags & (SCRIPT_ALLOW_OOM | SCRIPT_NO_WRITES)) == 0) {
        reply_error(call->reply, "OOM allow-oom flag is not set on the script, can not run it when "
                                 "used memory > 'maxmemory'");
        return true;
    }
    return false;
}

/* The script or the function's library takes long to load, or much memory. */
static enum script_result end_unloaded(struct call *call, bool is_function)
{
    if (call->may_defer) {
        call->outcome = CALL_TAKES_LONG;
        return SCRIPT_DEFERRED;
    }
    if (call->keys == NULL && !call->worker->is_helper) {
        if (call->worker->replay != NULL) {
            call->worker->replay->too_long = true;
        }
        return SCRIPT_TOO_LONG;
    }
    reply_error(call->reply, "ERR the %s takes too long to load, or too much memory",
                is_function ? "library of the function" : "script");
    return SCRIPT_REPLIED;
}

/* Sets execution->script. False: the request ends with *outcome. */
static bool load(struct execution_of_script *execution, const struct engine_limits *limits,
                 enum script_result *outcome)
{
    const struct script_request *request = execution->request;
    struct call *call = execution->call;
    struct worker *worker = call->worker;
    bool takes_long;
    if (request->is_function) {
        enum engine_result result;
        execution->script = script_worker_function(worker, request->text, limits,
                                                   worker->is_helper ? LIBRARY_TIME_US : TIME_US,
                                                   call->reply, &result);
        takes_long = result != ENGINE_REPLIED;
    } else {
        execution->script =
            script_worker_compile(worker, request->text, execution->slot, call->reply, &takes_long);
    }
    *outcome = takes_long ? end_unloaded(call, request->is_function) : SCRIPT_REPLIED;
    return execution->script != NULL;
}

static enum script_result run_as(const struct script_access *access, struct call *call,
                                 const struct script_request *request, struct bytes *key)
{
    struct script_worker *own = script_worker_of(call->worker);
    if (own == NULL) {
        reply_error(call->reply, "ERR out of memory");
        return SCRIPT_REPLIED;
    }
    struct execution_of_script execution = {
        .call = call, .request = request, .own = own, .access = access};
    const bool briefly = !call->worker->is_helper;
    const struct engine_limits limits = {briefly ? SCRIPT_MEMORY_SHORT : SCRIPT_MEMORY_MAX,
                                         briefly ? CHURN_SHORT : SIZE_MAX};
    enum script_result outcome = SCRIPT_REPLIED;
    execution.slot = slot_of(call);
    if (!load(&execution, &limits, &outcome) || refuse(&execution)) {
        return outcome;
    }
    struct keyspace *keys = call->keys;
    const struct engine_host host = {.context = &execution,
                                     .call = briefly ? call_command : call_and_measure,
                                     .must_stop = must_stop,
                                     .make_room = briefly ? NULL : make_room,
                                     .log = write_log,
                                     .knows = knows_command,
                                     .permits = permits_command};
    const struct engine_arguments arguments = {.keys = request->keys,
                                               .key_count = request->key_count,
                                               .values = request->values,
                                               .value_count = request->value_count,
                                               .limits = limits,
                                               .seed = call->worker->replay != NULL
                                                           ? call->worker->replay->seed
                                                           : prng_next(&call->worker->prng)};
    execution.readonly = request->readonly || call->from_replica ||
                         (execution.script->flags & SCRIPT_NO_WRITES) != 0;
    execution.ends_us = briefly ? clock_monotonic_us() + TIME_US : 0;
    execution.run = begin_run(&execution);
    if (!briefly) {
        execution.first = execution.last = measure(&execution);
    }
    const struct messages_mark messages = worker_mark_messages(call->worker);
    const enum engine_result result =
        engine_run(own->engine, execution.script, &arguments, &host, call->reply);
    if (result != ENGINE_REPLIED) {
        outcome = end_unfinished(&execution, result);
        *key = buf_bytes(&own->wanted);
        if ((outcome != SCRIPT_REPLIED || execution.stopping || call->worker->headroom.refused) &&
            call->worker->replay == NULL) {
            worker_cut_messages(call->worker, messages); /* it was undone */
        }
    }
    if (engine_memory(own->engine) > LIBRARIES_MEMORY_MAX) {
        library_set_unload(&own->libraries, own->engine);
    }
    if (execution.journaled) {
        keyspace_journal_end(call->keys);
    }
    if (execution.run != NULL) {
        script_run_end(execution.run);
    }
    call->keys = keys; /* what the script has selected, it has selected for itself */
    return outcome;
}

enum script_result script_run(struct call *call, const struct script_request *request,
                              struct bytes *key)
{
    struct script_access access;
    if (!script_access_init(&access, call->worker->node, request->caller, call->reply)) {
        return SCRIPT_REPLIED;
    }
    struct headroom *room = &call->worker->headroom;
    const bool could_undo = room->can_undo;
    room->can_undo = true;
    call->may_consume = false; /* its commands get Lua's strings */
    const enum script_result result = run_as(&access, call, request, key);
    room->can_undo = could_undo;
    script_access_deinit(&access);
    return result;
}
