#include "node/transactions/waits.h"

#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/commands/stream_read_options.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/advance.h"
#include "node/requests/blocking.h"
#include "node/requests/inner_command.h"
#include "node/requests/keys_by_slot.h"
#include "node/requests/request.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/transactions/node_request.h"
#include "node/transactions/scratch.h"
#include "node/transactions/slot_query.h"
#include "node/transactions/stream_waits.h"
#include "node/transactions/wait_parent.h"
#include "ring/slot.h"

#include <stdlib.h>
#include <string.h>

#define NO_KEY SIZE_MAX
#define POP_MS 1 /* how long one waits in the slot where a value has come */

enum phase {
    PHASE_LOOK, /* each slot says at once which keys have values */
    PHASE_WAIT, /* each slot replies when a value comes */
    PHASE_POP,  /* one child executes the command */
};

struct waits {
    struct wait_parent parent;
    struct slot_query query;
    struct buf type; /* what it waits for: see write_type */
    enum phase phase;
    bool failed;     /* a child that looks or waits has failed, or could not begin */
    size_t first;    /* of the keys that have a value; NO_KEY = none is known */
    uint16_t chosen; /* slot of that key */
};

/* ---- in each slot ---- */

static bool is_for_group(const struct call *call)
{
    const struct bytes type = call->argv[1];
    return type.size >= GROUP_PREFIX.size &&
           memcmp(type.data, GROUP_PREFIX.data, GROUP_PREFIX.size) == 0;
}

/* Replies with the index of the first stream that has something for the group, or whose group is
 * gone. False: there is none. */
static bool find_for_group(struct call *call)
{
    const struct bytes group = {call->argv[1].data + GROUP_PREFIX.size,
                                call->argv[1].size - GROUP_PREFIX.size};
    for (size_t i = 2; i < call->argc; i++) {
        const struct object *object = call_find(call, call->argv[i], key_hash(call->argv[i]));
        if (!group_read_waits(object, group)) {
            reply_integer(call->reply, (int64_t)i - 2);
            return true;
        }
    }
    return false;
}

/* Replies with the index of the first key that has a value. False: none has. */
static bool find_value(struct call *call, enum object_type type, bool of_any_type)
{
    for (size_t i = 2; i < call->argc; i++) {
        const struct object *object = call_find(call, call->argv[i], key_hash(call->argv[i]));
        if (object != NULL && (of_any_type || object_type(object) == type)) {
            reply_integer(call->reply, (int64_t)i - 2);
            return true;
        }
    }
    return false;
}

static enum object_type type_of(const struct call *call)
{
    return bytes_equal(call->argv[1], BYTES_LITERAL("zset")) ? OBJECT_ZSET : OBJECT_LIST;
}

void torc_await_command(struct call *call)
{
    if (is_for_group(call)) {
        if (!find_for_group(call)) {
            call_wait(call, 2, call->argc - 2, OBJECT_STREAM);
            call->wait->if_gone = true;
        }
        return;
    }
    if (!find_value(call, type_of(call), false)) {
        call_wait(call, 2, call->argc - 2, type_of(call));
    }
}

/* A value of another type counts: the client is to get an error. */
void torc_look_command(struct call *call)
{
    if (!find_value(call, type_of(call), true)) {
        reply_integer(call->reply, -1);
    }
}

/* ---- looking and waiting ---- */

/* XREADGROUP. It reads all streams in one transaction, as Redis does. */
static bool is_group_read(const struct command *command)
{
    return (command->flags & COMMAND_KEY_STREAMS) != 0;
}

static bool needs_all_keys(const struct command *command)
{
    return command_moves_value(command) || is_group_read(command);
}

/* What the children wait for: see type_of. Of XREADGROUP with the group's name. */
static void write_type(struct buf *out, const struct command *command, const struct bytes *argv,
                       size_t argc)
{
    if (is_group_read(command)) {
        const struct bytes group = argv[stream_read_places(argv, argc).group];
        buf_append(out, GROUP_PREFIX.data, GROUP_PREFIX.size);
        buf_append(out, group.data, group.size);
    } else {
        buf_append_text(out, strchr(command->name, 'z') != NULL ? "zset" : "list");
    }
}

/* Keys that a value may come to. Of two lists only the first one gives. */
static size_t keys_to_wait_for(const struct command *command, const struct bytes *argv, size_t argc)
{
    const size_t first = (size_t)command->first_key;
    return command_moves_value(command) ? 1 : command_keys_end(command, argv, argc) - first;
}

/* Asks each slot for values, or waits in each. */
static void ask_slots(struct waits *waits, enum phase phase)
{
    struct request *request = waits->parent.request;
    const struct command *command = request->command;
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    const size_t count = keys_to_wait_for(command, argv, argc);
    struct bytes *words = malloc((count + 2) * sizeof(*words));
    if (words != NULL) {
        words[0] = bytes_of(phase == PHASE_LOOK ? "torc.look" : "torc.await");
        words[1] = buf_bytes(&waits->type);
        memcpy(words + 2, argv + command->first_key, count * sizeof(*words));
    }
    waits->phase = phase;
    waits->failed = false;
    waits->first = NO_KEY;
    slot_query_start(&waits->query, words, count + 2);
    free(words);
}

static void take_slot_reply(void *owner, const struct slot_reply *reply)
{
    struct waits *waits = owner;
    struct bytes body;
    const uint64_t index = (uint64_t)element_number(reply->bytes, &body);
    if (*reply->bytes.data != ':' || index >= reply->key_count) {
        waits->failed = true;
        return;
    }
    const size_t key = (size_t)waits->parent.request->command->first_key + reply->keys[index].index;
    if (key < waits->first) {
        waits->first = key;
        waits->chosen = reply->slot;
    }
}

/* ---- popping ---- */

static bool is_null(struct bytes reply)
{
    return reply.size == 0 || *reply.data == '_' ||
           (reply.size > 1 && (*reply.data == '*' || *reply.data == '$') && reply.data[1] == '-');
}

/* True if the first key is the only one in its slot. Then a value there is the one to take,
 * whatever the others have. */
static bool is_first_alone(const struct request *request, const struct bytes *argv, size_t argc)
{
    const size_t first = (size_t)request->command->first_key;
    const size_t end = first + keys_to_wait_for(request->command, argv, argc);
    size_t i = first + 1;
    while (i < end && slot_of_key(argv[i]) != slot_of_key(argv[first])) {
        i++;
    }
    return i == end;
}

/* A transaction over all keys. */
static size_t write_whole(const struct command *command, const struct bytes *argv, size_t argc,
                          struct bytes *words)
{
    words[0] = BYTES_LITERAL("torc.all.write");
    words[1] = argv[command->first_key];
    memcpy(words + 2, argv, argc * sizeof(*words));
    return argc + 2;
}

/* If a value has come to one slot, the command is executed there, as if it had waited for these
 * keys alone. */
static void pop(struct waits *waits)
{
    struct request *request = waits->parent.request;
    const struct command *command = request->command;
    size_t argc = 0;
    char number[NUMBER_INT64_SIZE];
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    const bool in_one_slot = waits->first != NO_KEY && !waits->failed && !needs_all_keys(command);
    struct bytes *words = malloc((argc + 2) * sizeof(*words));
    bool started = false;
    waits->phase = PHASE_POP;
    waits->parent.blocks = false;
    if (words != NULL) {
        const struct wait_child child = {
            .argv = words,
            .argc = in_one_slot ? keys_in_slot(command, argv, argc, waits->chosen, words, number)
                                : write_whole(command, argv, argc, words),
            .slot = in_one_slot ? waits->chosen : slot_of_key(argv[command->first_key]),
            .protocol = request->protocol,
            .blocks = in_one_slot,
            .until_ms = clock_monotonic_ms() + POP_MS};
        started = wait_parent_start(&waits->parent, &child);
    }
    free(words);
    started ? join_wait(&waits->parent.join)
            : request_fail(wait_parent_end(&waits->parent), "ERR out of memory");
}

/* ---- from phase to phase ---- */

static void destroy(void *owner)
{
    struct waits *waits = owner;
    slot_query_deinit(&waits->query);
    buf_deinit(&waits->type);
    free(waits);
}

static void take_reply(void *owner, struct request *child)
{
    struct waits *waits = owner;
    if (waits->phase != PHASE_POP) {
        slot_query_take_child(&waits->query, child);
    } else if (!is_null(buf_bytes(&child->answer.bytes))) {
        wait_parent_keep(&waits->parent, child);
    }
}

static void end_phase(void *owner)
{
    struct waits *waits = owner;
    struct wait_parent *parent = &waits->parent;
    const struct command *command = parent->request->command;
    const bool popped = buf_size(&parent->reply) > 0;
    const bool is_first_key = waits->first == (size_t)command->first_key;
    if (waits->phase == PHASE_POP) {
        parent->join.worker->transactions.pops_first = popped && is_first_key;
    }
    if (popped) {
        request_finish(wait_parent_end(parent));
    } else if (wait_parent_end_if_unblocked(parent)) {
        return;
    } else if (waits->phase == PHASE_POP) {
        ask_slots(waits, needs_all_keys(command) ? PHASE_WAIT : PHASE_LOOK);
    } else if (waits->first == NO_KEY && !waits->failed) {
        waits->phase == PHASE_LOOK ? ask_slots(waits, PHASE_WAIT) : wait_parent_time_out(parent);
    } else if (waits->phase == PHASE_WAIT && !waits->failed && !is_first_key &&
               !is_group_read(command)) {
        /* The transaction that has filled this key may also have filled one before it. */
        ask_slots(waits, PHASE_LOOK);
    } else {
        pop(waits);
    }
}

/* There is no group among no keys. */
static bool is_refusal(struct bytes reply)
{
    const struct bytes no_group = BYTES_LITERAL("-NOGROUP");
    return reply.size > 0 && *reply.data == '-' &&
           (reply.size < no_group.size || memcmp(reply.data, no_group.data, no_group.size) != 0);
}

/* Executes the command as if no key had a value. True: that is an error, which was replied. */
static bool refuse(struct request *request)
{
    struct worker *worker = request->worker;
    struct keyspace *keys = scratch_keys(worker, 0);
    struct buf reply = {0};
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, worker, &argc);
    if (keys == NULL) {
        request_fail(request, "ERR out of memory");
        return true;
    }
    struct transaction_clock clock = {.now_us = worker->now_wall_us};
    (void)scratch_run(worker, keys, &clock, request->command, argv, argc, request->protocol, &reply,
                      false);
    const bool refused = is_refusal(buf_bytes(&reply));
    if (refused) {
        buf_deinit(&request->answer.bytes);
        request->answer.bytes = reply;
        request_finish(request);
    } else {
        buf_deinit(&reply);
    }
    return refused;
}

bool waits_begin(struct request *request)
{
    if (request->slot == FRAME_NO_SLOT) {
        return node_request_serve(request);
    }
    if (refuse(request)) {
        return true;
    }
    if ((request->command->flags & (COMMAND_KEY_STREAMS | COMMAND_WRITE)) == COMMAND_KEY_STREAMS) {
        return stream_waits_begin(request);
    }
    struct waits *waits = calloc(1, sizeof(*waits));
    if (waits == NULL) {
        return false;
    }
    size_t argc = 0;
    const struct bytes *argv = request_arguments(request, request->worker, &argc);
    write_type(&waits->type, request->command, argv, argc);
    if (waits->type.failed) {
        destroy(waits);
        return false;
    }
    waits->parent = (struct wait_parent){
        .join = {.owner = waits, .take_reply = take_reply, .done = end_phase}, .destroy = destroy};
    waits->query = (struct slot_query){.parent = &waits->parent, .take = take_slot_reply};
    wait_parent_begin(&waits->parent, request);
    waits->first = NO_KEY;
    const bool whole = needs_all_keys(request->command);
    if (!whole && request->worker->transactions.pops_first && is_first_alone(request, argv, argc)) {
        waits->first = (size_t)request->command->first_key; /* a queue that others fill */
        waits->chosen = slot_of_key(argv[waits->first]);
    }
    whole || waits->first != NO_KEY ? pop(waits) : ask_slots(waits, PHASE_LOOK);
    return true;
}
