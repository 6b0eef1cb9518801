#include "node/transactions/plan/transaction_plan.h"

#include "base/consume.h"
#include "base/error.h"
#include "node/bus/bus_frame.h"
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/commands/handlers.h"
#include "node/commands/held_messages.h"
#include "node/core/handler_call.h"
#include "node/core/worker.h"
#include "node/requests/commands/database.h"
#include "node/requests/execute/inner_command.h"
#include "node/requests/execute/read_keys.h"
#include "node/requests/execute/write_checks.h"
#include "node/requests/fanout/reply_merge.h"
#include "node/requests/machine/keys_by_slot.h"
#include "node/resp/element.h"
#include "node/resp/reply.h"
#include "node/resp/request_text.h"
#include "node/transactions/batch/batch.h"
#include "node/transactions/plan/all_nodes.h"
#include "node/transactions/plan/combine.h"
#include "node/transactions/plan/combine_msetex.h"
#include "node/transactions/plan/plan_tally.h"
#include "node/transactions/plan/reply_drain.h"
#include "node/transactions/plan/script_steps.h"

#include <stdlib.h>
#include <string.h>

#define STEPS_UNINDEXED 64 /* from so many steps on, an index beats a linear search */
#define LIGHT_BYTES_MAX (REQUEST_LARGE / 4)

struct plan {
    struct plan_origin origin; /* its worker is the thread that called plan_next last */
    struct worker *owner;      /* the worker that has created the plan */
    const struct bytes *argv;  /* borrowed */
    size_t argc;
    uint16_t database; /* of the present round */
    bool is_batch;
    struct batch_reader reader; /* where the next command begins */
    struct buf items;           /* of struct item: commands of this round */
    struct arena arena;         /* has the steps */
    struct step *steps, *last_step;
    size_t step_count;
    struct step **by_slot;       /* NULL while the steps are few, or without memory */
    struct combine *combine;     /* the command on several slots that is under way */
    struct script_steps *script; /* the script that is under way */
    uint64_t written_bytes;      /* by the scripts that have ended */
    struct buf reply, messages;
    struct call_tally tally;
    bool begun, is_tallied;
    bool has_written; /* by a command other than a script */
    bool flushes;     /* the steps of this round carry out one FLUSHDB or FLUSHALL */
};

/* A command of the round. */
struct item {
    const struct command *command;
    const struct bytes *argv;
    size_t argc;
    uint16_t slot; /* whose step has the reply; FRAME_NO_SLOT: the command is split by key */
};

struct plan *transaction_plan_create(const struct plan_origin *origin, const struct bytes *argv,
                                     size_t argc)
{
    struct plan *plan = calloc(1, sizeof(*plan));
    if (plan != NULL) {
        const struct command *command = command_find(origin->worker->node->commands, *argv);
        plan->origin = *origin;
        plan->owner = origin->worker;
        plan->argv = argv;
        plan->argc = argc;
        plan->is_batch = command != NULL && (command->flags & COMMAND_INTERNAL) != 0 &&
                         (command->flags & (COMMAND_BATCH | COMMAND_SCRIPT)) == COMMAND_BATCH;
        plan_restart(plan);
    }
    return plan;
}

struct session *plan_session(const struct plan_origin *origin)
{
    return origin->direct != NULL ? origin->direct : &origin->worker->peer_session;
}

static void drop_steps(struct plan *plan)
{
    for (struct step *step = plan->steps; step != NULL; step = step->next) {
        buf_deinit(&step->request);
        buf_deinit(&step->reply);
    }
    arena_deinit(&plan->arena);
    plan->steps = NULL;
    free(plan->by_slot);
    plan->by_slot = NULL;
    plan->step_count = 0;
    plan->flushes = false;
}

void transaction_plan_destroy(struct plan *plan)
{
    if (plan != NULL) {
        drop_steps(plan);
        combine_destroy(plan->combine);
        script_steps_destroy(plan->script, plan->owner);
        buf_deinit(&plan->items);
        buf_deinit(&plan->reply);
        buf_deinit(&plan->messages);
        call_tally_deinit(&plan->tally);
        free(plan);
    }
}

void plan_restart(struct plan *plan)
{
    drop_steps(plan);
    combine_destroy(plan->combine);
    script_steps_destroy(plan->script, plan->owner);
    plan->combine = NULL;
    plan->script = NULL;
    plan->written_bytes = 0;
    buf_reset(&plan->items, 0);
    buf_reset(&plan->reply, 0);
    buf_reset(&plan->messages, 0);
    call_tally_reset(&plan->tally);
    plan->begun = plan->is_tallied = plan->has_written = false;
    plan->database = plan->origin.database;
    if (plan->is_batch) {
        batch_reader_init(&plan->reader, plan->argv, plan->argc);
    }
}

/* The plan with the present steps: that of a script's round, if there is one. */
static const struct plan *innermost(const struct plan *plan)
{
    const struct plan *round = plan->script == NULL ? NULL : script_steps_round(plan->script);
    return round != NULL ? round : plan;
}

struct step *plan_steps(const struct plan *plan)
{
    return innermost(plan)->steps;
}

size_t plan_step_count(const struct plan *plan)
{
    return innermost(plan)->step_count;
}

size_t plan_memory(const struct plan *plan)
{
    const struct plan *round = innermost(plan);
    size_t bytes = round->arena.size + buf_size(&round->items);
    if (round->by_slot != NULL) {
        bytes += SLOT_COUNT * sizeof(*round->by_slot);
    }
    if (round->combine != NULL) {
        bytes += combine_memory(round->combine);
    }
    return bytes;
}

size_t plan_unused_room(const struct plan *plan)
{
    const struct reservation *room = plan->origin.room;
    return room == NULL ? 0 : room->bytes - room->filled;
}

static bool asks_all_nodes(const struct plan *plan)
{
    return plan->steps != NULL && plan->steps->command != NULL;
}

bool plan_is_last_round(const struct plan *plan)
{
    struct batch_reader rest = plan->reader;
    const struct bytes *argv;
    size_t argc;
    /* With a step on all nodes, early votes would deadlock: the step waits for prepared slots. */
    return !asks_all_nodes(plan) && plan->combine == NULL && !plan_has_written_much(plan) &&
           (plan->script == NULL || script_steps_are_last(plan->script)) &&
           !(plan->is_batch && batch_next(&rest, &argv, &argc));
}

bool plan_is_surely_last_round(const struct plan *plan)
{
    return plan->script == NULL && plan_is_last_round(plan);
}

uint16_t plan_database(const struct plan *plan)
{
    return innermost(plan)->database;
}

bool plan_fall_back_to_copies(struct plan *plan)
{
    const struct combine *combine = innermost(plan)->combine;
    if (combine == NULL || !combine_is_at_input(combine)) {
        return false;
    }
    plan->origin.copies_inputs = true;
    return true;
}

bool plan_is_light(const struct plan *plan)
{
    const struct plan *round = innermost(plan);
    return round != plan && plan_is_last_round(round) && !round->flushes &&
           buf_size(&round->reply) + arguments_size(round->argv, round->argc) < LIGHT_BYTES_MAX;
}

bool plan_has_written_much(const struct plan *plan)
{
    return plan->written_bytes +
               (plan->script == NULL ? 0 : script_steps_written_bytes(plan->script)) >=
           REQUEST_LARGE;
}

struct buf *plan_reply(struct plan *plan)
{
    return &plan->reply;
}

struct buf *plan_messages(struct plan *plan)
{
    return &plan->messages;
}

void plan_commit_tally(struct plan *plan, struct worker *thread)
{
    call_tally_commit(&plan->tally, thread);
}

unsigned plan_copies(const struct plan *plan)
{
    const struct command *command = command_find(plan->owner->node->commands, *plan->argv);
    const bool only_passes_on =
        plan->is_batch || (command != NULL && combine_msetex_handles(command));
    if (plan->combine != NULL || plan->script != NULL || (!plan->begun && !only_passes_on)) {
        return 3; /* a step's request, the stored value, and the effect */
    }
    return plan->begun ? 0 : 1; /* a step's request, or the value stored in the home slot */
}

bool plan_passes_replies_on(const struct plan *plan)
{
    return plan->combine == NULL && plan->script == NULL;
}

enum plan_state plan_steps_or_failure(int result, struct buf *reply)
{
    if (result == TORC_OK) {
        return PLAN_STEPS;
    }
    buf_reset(reply, 0);
    buf_append_text(reply, "-ERR out of memory\r\n");
    return PLAN_FAILED;
}

enum plan_state plan_fail(struct plan *plan, const char *error)
{
    buf_reset(&plan->reply, 0);
    buf_append_format(&plan->reply, "-%s\r\n", error);
    return PLAN_FAILED;
}

void plan_explain_failure(struct plan *plan)
{
    const struct bytes error = buf_bytes(&plan->reply);
    if (plan->is_batch && write_refusal_of(error) != WRITE_ALLOWED) {
        struct buf reply = {0};
        buf_append_text(&reply, "-" EXEC_ABORTED);
        buf_append(&reply, error.data + 1, error.size - 1);
        buf_deinit(&plan->reply);
        plan->reply = reply;
    }
}

/* ---- steps ---- */

static struct step *find_step(const struct plan *plan, uint16_t slot)
{
    struct step *step = plan->by_slot != NULL ? plan->by_slot[slot] : plan->steps;
    while (step != NULL && step->slot != slot) {
        step = step->next;
    }
    return step;
}

static void append_step(struct plan *plan, struct step *step)
{
    if (plan->steps == NULL) {
        plan->steps = step;
    } else {
        plan->last_step->next = step;
    }
    plan->last_step = step;
    step->index = (uint32_t)plan->step_count;
    if (++plan->step_count == STEPS_UNINDEXED) {
        plan->by_slot = calloc(SLOT_COUNT, sizeof(*plan->by_slot));
        step = plan->steps;
    }
    for (; step != NULL && plan->by_slot != NULL; step = step->next) {
        plan->by_slot[step->slot] = step;
    }
}

/* The step of this round for a slot; NULL without memory. */
static struct step *step_for(struct plan *plan, uint16_t slot)
{
    struct step *step = find_step(plan, slot);
    if (step == NULL && (step = arena_allocate(&plan->arena, sizeof(*step))) != NULL) {
        *step = (struct step){.slot = slot, .protocol = plan->origin.protocol};
        append_step(plan, step);
    }
    return step;
}

/* `borrowed_min`: see step_batch_add. */
static int add_command(struct plan *plan, uint16_t slot, const struct item *item,
                       size_t borrowed_min)
{
    struct step *step = step_for(plan, slot);
    return step == NULL ? TORC_ENOMEM
                        : step_batch_add(&step->batch, &plan->arena, item->command, item->argv,
                                         item->argc, borrowed_min);
}

int plan_add_at(struct plan *plan, uint16_t slot, const struct command *command,
                const struct bytes *argv, size_t argc)
{
    return add_command(plan, slot, &(struct item){.command = command, .argv = argv, .argc = argc},
                       SIZE_MAX);
}

int plan_add(struct plan *plan, const struct command *command, const struct bytes *argv,
             size_t argc)
{
    return plan_add_at(plan, plan_slot(plan, argv[command->first_key]), command, argv, argc);
}

int plan_add_borrowing(struct plan *plan, const struct command *command, const struct bytes *argv,
                       size_t argc)
{
    return add_command(plan, plan_slot(plan, argv[command->first_key]),
                       &(struct item){.command = command, .argv = argv, .argc = argc},
                       CONSUME_SIZE_MIN);
}

/* Writes each step as one command. False: there is no memory. */
static bool finish_steps(struct plan *plan)
{
    for (struct step *step = plan->steps; step != NULL; step = step->next) {
        /* The request was accepted in spite of a full node, so no node may refuse a part. */
        if (plan->origin.limits->admission == ADMITS_NONE) {
            step->batch.flags &= ~(unsigned)COMMAND_DENYOOM;
        }
        step->argv = step_batch_arguments(&step->batch, &plan->arena, &step->argc);
        if (step->argv == NULL) {
            return false;
        }
    }
    return true;
}

/* ---- commands that are split by key, such as MGET ---- */

/* The slot of all keys of the command. FRAME_NO_SLOT: it uses several slots. */
static uint16_t only_slot(const struct plan *plan, const struct item *item)
{
    const struct command *command = item->command;
    const uint16_t slot = plan_slot(plan, item->argv[command->first_key]);
    if (command_lacks_value(command, item->argc)) {
        return slot; /* undivided, so that its handler refuses it */
    }
    if (command_leaves_slot(command->flags, plan->origin.groups) ||
        !keys_in_one_slot(plan->origin.groups, command, item->argv, item->argc, slot)) {
        return FRAME_NO_SLOT;
    }
    return slot;
}

/* Adds a separate command for each key, or for each key and its value. */
static int divide(struct plan *plan, const struct item *item)
{
    const size_t each = (size_t)item->command->key_step;
    struct bytes argv[3] = {item->argv[0]};
    const struct item part = {.command = item->command, .argv = argv, .argc = 1 + each};
    int result = TORC_OK;
    for (size_t i = 1; i + each <= item->argc && result == TORC_OK; i += each) {
        memcpy(argv + 1, item->argv + i, each * sizeof(*argv));
        result = add_command(plan, plan_slot(plan, argv[1]), &part, 0);
    }
    return result;
}

/* ---- replies ---- */

struct bytes plan_take(struct plan *plan, uint16_t slot)
{
    struct step *step = find_step(plan, slot);
    const size_t size = step == NULL ? 0 : element_size(step->left);
    if (size == 0) {
        return BYTES_LITERAL("-ERR a node has replied nothing\r\n");
    }
    const struct bytes element = {step->left.data, size};
    step->left = (struct bytes){element.data + size, step->left.size - size};
    return element;
}

/* Merges the replies of a command that was split by key. */
static void join(struct plan *plan, const struct item *item, struct reply_drain *drain)
{
    const struct reply_merge *merge = item->command->merge;
    const size_t each = (size_t)item->command->key_step;
    const size_t before = buf_size(&plan->reply);
    struct reply_writer writer = {.out = &plan->reply, .protocol = plan->origin.protocol};
    bool has_failed = false;
    int64_t sum = 0;
    if (merge == &merge_by_key) {
        reply_array(&writer, (item->argc - 1) / each);
    }
    for (size_t i = 1; i + each <= item->argc; i += each) {
        const uint16_t slot = plan_slot(plan, item->argv[i]);
        const struct bytes reply = plan_take(plan, slot);
        struct bytes body;
        sum += element_number(reply, &body);
        if (*reply.data == '-') { /* the last error replaces the whole reply */
            has_failed = true;
            plan->reply.end = plan->reply.start + before;
            buf_append(&plan->reply, reply.data, reply.size);
        } else if (merge == &merge_by_key && !has_failed) {
            buf_append_consuming(&plan->reply, body.data, body.size);
        }
        reply_drain_taken(drain, find_step(plan, slot), reply.size);
    }
    if (!has_failed && merge == &merge_sum) {
        reply_integer(&writer, sum);
    } else if (!has_failed && merge != &merge_by_key) {
        reply_ok(&writer);
    }
}

/* Prepares the steps' replies for plan_take. False: a step has failed, so the transaction
 * aborts. */
static bool open_replies(struct plan *plan)
{
    for (struct step *step = plan->steps; step != NULL; step = step->next) {
        const struct bytes reply = buf_bytes(&step->reply);
        if (step_has_failed(step)) {
            buf_reset(&plan->reply, 0);
            buf_append(&plan->reply, reply.data, reply.size);
            return false;
        }
        (void)element_number(reply, &step->left);
    }
    return true;
}

static void take_replies(struct plan *plan)
{
    const struct item *items = (const struct item *)(const void *)buf_head(&plan->items);
    const size_t count = buf_size(&plan->items) / sizeof(*items);
    if (count == 0) {
        return;
    }
    struct reply_drain drain;
    reply_drain_init(&drain, plan->owner->node, plan->steps);
    if (drain.bytes >= CONSUME_SIZE_MIN) {
        /* If this fails, the buffer remembers the failure. */
        (void)!buf_reserve(&plan->reply, drain.bytes);
    }
    for (size_t i = 0; i < count; i++) {
        const struct item *item = &items[i];
        if (item->slot != FRAME_NO_SLOT) {
            const struct bytes reply = plan_take(plan, item->slot);
            buf_append_consuming(&plan->reply, reply.data, reply.size);
            reply_drain_taken(&drain, find_step(plan, item->slot), reply.size);
        } else {
            join(plan, item, &drain);
        }
    }
    reply_drain_deinit(&drain);
    buf_reset(&plan->items, 0);
}

/* ---- commands on all nodes ---- */

static enum plan_state ask_all_nodes(struct plan *plan, const struct item *item)
{
    struct step *step = arena_allocate(&plan->arena, sizeof(*step));
    if (step == NULL) {
        return plan_fail(plan, "ERR out of memory");
    }
    *step = (struct step){.command = item->command,
                          .slot = FRAME_NO_SLOT,
                          .protocol = plan->origin.protocol,
                          .argv = item->argv,
                          .argc = item->argc};
    append_step(plan, step);
    return PLAN_STEPS;
}

/* PLAN_DONE: the command has its reply. */
static enum plan_state take_reply_of_nodes(struct plan *plan)
{
    const struct command *command = plan->steps->command;
    struct buf reply = plan->steps->reply;
    int result = TORC_OK;
    buf_init(&plan->steps->reply);
    drop_steps(plan);
    if (command_flushes(command) && *buf_head(&reply) == '*') {
        plan->flushes = true;
        if (command->handler == flushall_command && plan->origin.flushed != NULL) {
            plan->origin.flushed->databases = FLUSHED_ALL;
        } else if (plan->origin.flushed != NULL) {
            flushed_add(plan->origin.flushed, plan->database);
        }
        result =
            flush_add_steps(plan, plan->origin.worker->node->commands, command, buf_bytes(&reply));
    } else {
        buf_append_consuming(&plan->reply, buf_head(&reply), buf_size(&reply));
    }
    buf_deinit(&reply);
    if (result != TORC_OK || !finish_steps(plan)) {
        return plan_fail(plan, "ERR out of memory");
    }
    return plan->steps != NULL ? PLAN_STEPS : PLAN_DONE;
}

/* False: a slot could not be emptied. The transaction aborts, and the error is its whole reply. */
static bool take_flush_replies(struct plan *plan)
{
    for (const struct step *step = plan->steps; step != NULL; step = step->next) {
        if (step->left.size == 0 || *step->left.data != '+') {
            const struct bytes error = plan_take(plan, step->slot);
            buf_reset(&plan->reply, 0);
            buf_append(&plan->reply, error.data, error.size);
            return false;
        }
    }
    buf_append_text(&plan->reply, "+OK\r\n");
    return true;
}

/* ---- rounds ---- */

/* The next command. False: there is none. */
static bool next_item(struct plan *plan, struct item *out)
{
    if (plan->is_batch) {
        if (!batch_next(&plan->reader, &out->argv, &out->argc)) {
            return false;
        }
    } else if (plan->begun) {
        return false;
    } else {
        out->argv = plan->argv;
        out->argc = plan->argc;
    }
    out->command = command_find(plan->origin.worker->node->commands, *out->argv);
    if (out->command != NULL) {
        out->command = command_resolve(out->command, out->argv, out->argc);
    }
    return true;
}

static void note_reads(const struct plan *plan, const struct item *item)
{
    if (plan->origin.reads != NULL && (item->command->flags & COMMAND_READONLY) != 0) {
        read_keys_add_command(plan->origin.reads, item->command, item->argv, item->argc);
    }
}

static int add_item(struct plan *plan, const struct item *item)
{
    note_reads(plan, item);
    buf_append(&plan->items, item, sizeof(*item));
    const int result =
        item->slot == FRAME_NO_SLOT ? divide(plan, item) : add_command(plan, item->slot, item, 0);
    return plan->items.failed ? TORC_ENOMEM : result;
}

/* Adds the checks of the client's watched keys to the first round. */
static int add_watches(struct plan *plan)
{
    struct bytes key;
    struct key_state state;
    int result = TORC_OK;
    while (result == TORC_OK && batch_next_watch(&plan->reader, &key, &state)) {
        struct buf encoded = {0};
        struct step *step = step_for(plan, plan_slot(plan, key));
        key_state_write(&encoded, &state);
        result = step == NULL || encoded.failed
                     ? TORC_ENOMEM
                     : step_batch_watch(&step->batch, &plan->arena, key, buf_bytes(&encoded));
        buf_deinit(&encoded);
    }
    return result;
}

static size_t count_commands(const struct plan *plan)
{
    struct batch_reader counter = plan->reader;
    const struct bytes *argv;
    size_t argc;
    size_t count = 0;
    while (batch_next(&counter, &argv, &argc)) {
        count++;
    }
    return count;
}

static int begin(struct plan *plan)
{
    int result = TORC_OK;
    if (plan->is_batch) {
        struct reply_writer writer = {.out = &plan->reply, .protocol = plan->origin.protocol};
        result = add_watches(plan);
        reply_array(&writer, count_commands(plan));
    }
    return result;
}

/* Continues the script, or the command on several slots. PLAN_DONE: its reply is complete. */
static enum plan_state go_on_combining(struct plan *plan)
{
    if (plan->script != NULL) {
        const enum plan_state script =
            script_steps_next(plan->script, plan->origin.worker, &plan->reply);
        if (script == PLAN_AGAIN) {
            plan->origin.caution = script_steps_caution(plan->script);
        } else if (script == PLAN_DONE) {
            plan->written_bytes += script_steps_written_bytes(plan->script);
            script_steps_destroy(plan->script, plan->origin.worker);
            plan->script = NULL;
        }
        return script;
    }
    const enum plan_state state =
        combine_next(plan->combine, plan->origin.worker, plan, &plan->reply);
    if (state == PLAN_DONE) {
        combine_destroy(plan->combine);
        plan->combine = NULL;
    }
    if (state == PLAN_STEPS && !finish_steps(plan)) {
        return plan_fail(plan, "ERR out of memory");
    }
    return state;
}

void plan_clear_steps(struct plan *plan)
{
    drop_steps(plan);
}

/* Executes SELECT, which sets the database of the following commands. */
static void select_database(struct plan *plan, const struct item *item)
{
    struct reply_writer writer = {.out = &plan->reply, .protocol = plan->origin.protocol};
    struct call call = {.argv = item->argv,
                        .argc = item->argc,
                        .reply = &writer,
                        .session = plan_session(&plan->origin),
                        .worker = plan->origin.worker};
    unsigned database;
    if (database_read(&call, 1, "ERR SELECT is not allowed in cluster mode", &database)) {
        plan->database = (uint16_t)database;
        reply_ok(&writer);
    }
}

/* Executes a command without keys. Any message that it publishes is sent after the commit. */
static void execute_keyless(struct plan *plan, const struct item *item)
{
    struct worker *worker = plan->origin.worker;
    struct reply_writer writer = {.out = &plan->reply, .protocol = plan->origin.protocol};
    struct call call = {.command = item->command,
                        .argv = item->argv,
                        .argc = item->argc,
                        .reply = &writer,
                        .session = plan_session(&plan->origin),
                        .worker = worker,
                        .inner = true};
    call_set_clock(&call, plan->origin.clock);
    const size_t before = buf_size(&worker->messages);
    handler_call_without_keys(&call);
    messages_move(&worker->messages, before, &plan->messages);
}

/* True for SELECT, PUBLISH and SCRIPT LOAD: they wait for earlier steps, but need no step. */
static bool is_done_here(const struct command *command)
{
    return command->first_key == 0 &&
           (command->group == GROUP_PUBSUB || strcmp(command->name, "select") == 0 ||
            command_scope(command) == SCOPE_COORDINATOR);
}

static void do_here(struct plan *plan, const struct item *item)
{
    if (strcmp(item->command->name, "select") != 0) {
        execute_keyless(plan, item);
    } else {
        select_database(plan, item);
    }
}

/* Starts a script, or a command that needs values of several slots. False: there is no memory. */
static bool begin_combining(struct plan *plan, const struct item *item)
{
    if ((item->command->flags & COMMAND_SCRIPT) != 0) {
        struct plan_origin origin = plan->origin;
        origin.database = plan->database;
        origin.messages = &plan->messages;
        origin.tally = &plan->tally;
        origin.follows_write = origin.follows_write || plan->has_written || plan->written_bytes > 0;
        plan->script = script_steps_create(&origin, item->argv, item->argc);
    } else {
        note_reads(plan, item);
        plan->combine = combine_create(&plan->origin, item->command, item->argv, item->argc);
    }
    return plan->combine != NULL || plan->script != NULL;
}

/* Takes the replies of the last round. PLAN_DONE: the next command may begin. */
static enum plan_state end_round(struct plan *plan)
{
    if (asks_all_nodes(plan)) {
        const enum plan_state state = take_reply_of_nodes(plan);
        if (state != PLAN_DONE) {
            return state;
        }
    }
    if (!open_replies(plan) || (plan->flushes && !take_flush_replies(plan))) {
        return PLAN_FAILED;
    }
    if (plan->combine != NULL || plan->script != NULL) {
        const enum plan_state state = go_on_combining(plan);
        if (state != PLAN_DONE) {
            return state;
        }
    }
    take_replies(plan);
    drop_steps(plan);
    return PLAN_DONE;
}

static enum plan_state make_round(struct plan *plan)
{
    struct item item;
    int result = TORC_OK;
    enum plan_state state = end_round(plan);
    if (state != PLAN_DONE) {
        return state;
    }
    if (!plan->begun) {
        result = begin(plan);
    }
    while (result == TORC_OK) {
        const struct batch_reader before = plan->reader;
        if (!next_item(plan, &item)) {
            break;
        }
        plan->begun = true;
        if (item.command == NULL || item.command->handler == NULL ||
            !command_arity_ok(item.command, item.argc)) {
            return plan_fail(plan, "ERR the node does not know a command of this transaction");
        }
        plan->has_written = plan->has_written || command_surely_writes(item.command);
        const bool is_script = (item.command->flags & COMMAND_SCRIPT) != 0;
        const bool keyless = !is_script && item.command->first_key == 0;
        const bool is_for_all = keyless && command_scope(item.command) == SCOPE_ALL_NODES;
        if (is_for_all && plan->steps == NULL) {
            return ask_all_nodes(plan, &item);
        }
        if (keyless && plan->steps == NULL) {
            do_here(plan, &item);
            continue;
        }
        /* A script is never a step: it may use keys of other slots, declared or not. */
        if (!is_script && !is_for_all && !is_done_here(item.command)) {
            /* PING and the like join a step that exists. */
            item.slot = keyless ? plan->steps->slot : only_slot(plan, &item);
            if (item.slot != FRAME_NO_SLOT || item.command->route == ROUTE_SPLIT) {
                result = add_item(plan, &item);
                continue;
            }
        }
        if (plan->steps != NULL) { /* finish the earlier commands first */
            plan->reader = before;
            break;
        }
        if (!begin_combining(plan, &item)) {
            result = TORC_ENOMEM;
            break;
        }
        state = go_on_combining(plan);
        if (state != PLAN_DONE) {
            return state;
        }
    }
    plan->begun = true;
    if (result != TORC_OK || plan->reply.failed || !finish_steps(plan)) {
        return plan_fail(plan, "ERR out of memory");
    }
    return plan->steps != NULL ? PLAN_STEPS : PLAN_DONE;
}

/* True if a step goes to a slot of another node. The coordinator checks the home slot itself. */
static bool leaves_node(const struct plan *plan)
{
    const struct view *view = worker_view(plan->origin.worker);
    const struct node_id *self = &plan->origin.worker->node->id;
    uint16_t owners[COPIES_MAX];
    for (const struct step *step = plan->steps; step != NULL; step = step->next) {
        if (step->slot != FRAME_NO_SLOT && step->slot != plan->origin.home &&
            (view_owners(view, step->slot, owners) == 0 ||
             !node_id_equal(&view->nodes[owners[0]].id, self))) {
            return true;
        }
    }
    return false;
}

enum plan_state plan_next(struct plan *plan, struct worker *thread)
{
    plan->origin.worker = thread;
    const enum plan_state state = make_round(plan);
    if (state == PLAN_DONE && !plan->is_tallied) {
        const struct finished_plan done = {.argv = plan->argv,
                                           .argc = plan->argc,
                                           .is_batch = plan->is_batch,
                                           .is_round = plan->origin.tally != NULL,
                                           .reply = buf_bytes(&plan->reply)};
        plan_tally(done.is_round ? plan->origin.tally : &plan->tally, thread->node->commands,
                   &done);
        plan->is_tallied = true;
    }
    /* As in Redis Cluster, a script from the direct port may use any key of this node, but no
     * other. */
    if (state == PLAN_STEPS && plan->origin.direct != NULL && leaves_node(plan)) {
        return plan_fail(plan,
                         plan->flushes
                             ? "TRYAGAIN slots are changing their primary; nothing was executed"
                             : "ERR Script attempted to access a non local key in a cluster node");
    }
    return state;
}

const struct key_groups *plan_groups(const struct plan *plan)
{
    return plan->origin.groups;
}
