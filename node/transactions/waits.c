#include "node/transactions/waits.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/commands/stream_read_options.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/requests/asker.h"
#include "node/requests/blocking.h"
#include "node/requests/inner_command.h"
#include "node/requests/keys_by_slot.h"
#include "node/requests/operation.h"
#include "node/resp/element.h"
#include "node/resp/number.h"
#include "node/resp/request_text.h"
#include "node/transactions/scratch.h"
#include "node/transactions/stream_waits.h"
#include "ring/slot.h"

#include <stdlib.h>
#include <string.h>

#define NO_KEY SIZE_MAX
#define ATTEMPT_MS 1 /* how long one waits in the slot where a value has come */

struct waits {
    struct operation *operation; /* the client's */
    struct operation **parts;    /* that wait, one in each slot; NULL = it has ended */
    size_t part_count, waiting;
    bool starting;   /* parts are being started: look at them afterwards */
    bool looking;    /* the parts do not wait: they say at once which keys have values */
    bool trying;     /* an attempt is under way */
    bool failed;     /* a part has failed, or could not begin */
    size_t first;    /* of the keys that have one; NO_KEY = none is known */
    uint16_t chosen; /* slot of that key */
};

static void begin_parts(struct waits *waits, bool looking);
static void end_looking(struct waits *waits);
static void begin_attempt(struct waits *waits);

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

/* ---- ends ---- */

static void destroy(struct waits *waits)
{
    free(waits->parts);
    free(waits);
}

/* The client's operation is no longer ours. */
static struct operation *hand_back(struct waits *waits)
{
    struct operation *operation = waits->operation;
    blocking_hand_back(operation);
    destroy(waits);
    return operation;
}

static void abandon_parts(struct waits *waits)
{
    for (size_t i = 0; i < waits->part_count; i++) {
        struct operation *part = waits->parts[i];
        waits->parts[i] = NULL;
        if (part != NULL) {
            part->context = NULL;
            blocking_abandon(part);
        }
    }
    waits->waiting = 0;
}

/* The client is gone, or is to wait no longer: blocking_ends says what it gets. */
static void on_recall(struct operation *operation)
{
    struct waits *waits = operation->context;
    if (!waits->trying && !waits->looking) { /* those end soon */
        abandon_parts(waits);
        operation_start(hand_back(waits));
    }
}

/* ---- waiting ---- */

/* XREADGROUP. It reads all streams in one transaction, as Redis does. */
static bool is_group_read(const struct command *command)
{
    return (command->flags & COMMAND_KEY_STREAMS) != 0;
}

static bool needs_all_keys(const struct command *command)
{
    return command_moves_value(command) || is_group_read(command);
}

/* True if the transaction that has filled a key may also have filled one before it, which is the
 * one to pop from. */
static bool may_be_outranked(const struct waits *waits)
{
    const struct command *command = waits->operation->command;
    return !waits->failed && !is_group_read(command) && waits->first != (size_t)command->first_key;
}

static void look_at_parts(struct waits *waits)
{
    if (waits->looking) {
        if (waits->waiting == 0) {
            end_looking(waits);
        }
    } else if (waits->first != NO_KEY || waits->failed) { /* no slot may go unwatched */
        abandon_parts(waits);
        may_be_outranked(waits) ? begin_parts(waits, true) : begin_attempt(waits);
    } else if (waits->waiting == 0) {
        struct operation *operation = hand_back(waits);
        operation->blocked->reason = UNBLOCK_TIMEOUT;
        operation_start(operation);
    }
}

/* The key with this index among the client's keys of that slot. */
static size_t key_of_part(const struct waits *waits, uint16_t slot, size_t index)
{
    const struct operation *operation = waits->operation;
    size_t argc = 0;
    const struct bytes *argv = operation_parse(waits->operation, operation->worker, &argc);
    size_t i = (size_t)operation->command->first_key;
    while (slot_of_key(argv[i]) != slot || index-- > 0) {
        i++;
    }
    return i;
}

static void note_value(struct waits *waits, const struct operation *part)
{
    struct bytes body;
    const struct bytes reply = buf_bytes(&part->answer.bytes);
    if (reply.size == 0 || *reply.data != ':') {
        /* Without an error, the time of a part that waits is over. */
        waits->failed = waits->failed || waits->looking || (reply.size > 0 && *reply.data == '-');
        return;
    }
    const int64_t index = element_number(reply, &body);
    if (index >= 0) {
        const size_t key = key_of_part(waits, part->slot, (size_t)index);
        if (key < waits->first) {
            waits->first = key;
            waits->chosen = part->slot;
        }
    }
}

static void deliver_part(struct operation *part)
{
    struct waits *waits = part->context;
    if (waits != NULL) {
        waits->parts[part->part] = NULL;
        waits->waiting--;
        note_value(waits, part);
    }
    operation_destroy(part);
    if (waits != NULL && !waits->starting) {
        look_at_parts(waits);
    }
}

static const struct asker part_asker = {.deliver = deliver_part, .session = asker_no_session};

/* Asks for the keys of one slot, or waits for them. */
static void begin_part(struct waits *waits, size_t index, const struct bytes *argv, size_t argc)
{
    const struct blocked *blocked = waits->operation->blocked;
    struct operation *part = operation_create(waits->operation->worker, &part_asker);
    if (part == NULL) {
        waits->failed = true;
        return;
    }
    part->command = command_find(part->worker->node->commands, argv[0]);
    part->slot = slot_of_key(argv[2]);
    part->database = waits->operation->database;
    part->protocol = 2;
    part->part = index;
    part->context = waits;
    request_append(&part->request, argc, argv);
    if (part->request.failed ||
        (!waits->looking &&
         blocking_of_part(part, blocked->waiter.since_ms, blocked->until_ms) != TORC_OK)) {
        waits->failed = true;
        operation_destroy(part);
        return;
    }
    waits->parts[index] = part;
    waits->waiting++;
    operation_start(part);
}

/* What the parts wait for: see type_of. Of XREADGROUP with the group's name, written to `out`. */
static struct bytes awaited_type(const struct command *command, const struct bytes *argv,
                                 size_t argc, struct buf *out)
{
    if (!is_group_read(command)) {
        return bytes_of(strchr(command->name, 'z') != NULL ? "zset" : "list");
    }
    const struct bytes group = argv[stream_read_places(argv, argc).group];
    buf_append(out, GROUP_PREFIX.data, GROUP_PREFIX.size);
    buf_append(out, group.data, group.size);
    return buf_bytes(out);
}

/* Keys that a value may come to. Of two lists only the first one gives. */
static size_t keys_to_wait_for(const struct command *command, const struct bytes *argv, size_t argc)
{
    const size_t first = (size_t)command->first_key;
    return command_moves_value(command) ? 1 : command_keys_end(command, argv, argc) - first;
}

/* Asks each slot for values, or waits in each. */
static void begin_parts(struct waits *waits, bool looking)
{
    const struct operation *operation = waits->operation;
    const struct command *command = operation->command;
    size_t argc = 0;
    const struct bytes *argv = operation_parse(waits->operation, operation->worker, &argc);
    const struct bytes *keys = argv + command->first_key;
    const size_t count = keys_to_wait_for(command, argv, argc);
    size_t slots = 0;
    struct placed_key *placed = keys_by_slot(keys, count, 1, &slots);
    struct bytes *words = malloc((count + 2) * sizeof(*words));
    struct bytes *own = malloc(count * sizeof(*own)); /* the list of arguments is used again */
    struct buf type = {0};
    const struct bytes awaited = awaited_type(command, argv, argc, &type);
    free(waits->parts);
    waits->parts = calloc(slots + 1, sizeof(struct operation *));
    waits->part_count = waits->parts == NULL ? 0 : slots;
    waits->looking = looking;
    waits->failed =
        placed == NULL || words == NULL || own == NULL || type.failed || waits->parts == NULL;
    waits->first = NO_KEY;
    waits->starting = true;
    if (!waits->failed) {
        memcpy(own, keys, count * sizeof(*own));
        words[0] = bytes_of(looking ? "torc.look" : "torc.await");
        words[1] = awaited;
        size_t part = 0;
        for (size_t i = 0; i < count && part < waits->part_count; part++) {
            const uint16_t slot = placed[i].slot;
            size_t words_count = 2;
            for (; i < count && placed[i].slot == slot; i++) {
                words[words_count++] = own[placed[i].index];
            }
            begin_part(waits, part, words, words_count);
        }
    }
    waits->starting = false;
    buf_deinit(&type);
    free(placed);
    free(words);
    free(own);
    look_at_parts(waits);
}

/* All slots have said which keys have values. */
static void end_looking(struct waits *waits)
{
    const struct blocked *blocked = waits->operation->blocked;
    if (blocked->gone || blocked->reason != UNBLOCK_NONE) {
        operation_start(hand_back(waits));
    } else if (waits->first != NO_KEY || waits->failed) {
        begin_attempt(waits);
    } else {
        begin_parts(waits, false);
    }
}

/* ---- attempts ---- */

static bool is_null(struct bytes reply)
{
    return reply.size == 0 || *reply.data == '_' ||
           (reply.size > 1 && (*reply.data == '*' || *reply.data == '$') && reply.data[1] == '-');
}

/* True if the first key is the only one in its slot. Then a value there is the one to take,
 * whatever the others have. */
static bool is_first_alone(const struct operation *operation, const struct bytes *argv, size_t argc)
{
    const size_t first = (size_t)operation->command->first_key;
    const size_t end = first + keys_to_wait_for(operation->command, argv, argc);
    size_t i = first + 1;
    while (i < end && slot_of_key(argv[i]) != slot_of_key(argv[first])) {
        i++;
    }
    return i == end;
}

static void deliver_attempt(struct operation *attempt)
{
    struct waits *waits = attempt->context;
    const bool has_value = !is_null(buf_bytes(&attempt->answer.bytes));
    waits->trying = false;
    attempt->worker->pops_first =
        has_value && waits->first == (size_t)waits->operation->command->first_key;
    if (has_value) {
        struct operation *operation = hand_back(waits);
        buf_deinit(&operation->answer.bytes);
        operation->answer.bytes = attempt->answer.bytes;
        attempt->answer.bytes = (struct buf){0};
        operation_destroy(attempt);
        operation_finish(operation);
        return;
    }
    operation_destroy(attempt);
    const struct blocked *blocked = waits->operation->blocked;
    if (blocked->gone || blocked->reason != UNBLOCK_NONE) {
        operation_start(hand_back(waits));
    } else {
        begin_parts(waits, !needs_all_keys(waits->operation->command));
    }
}

static const struct asker attempt_asker = {.deliver = deliver_attempt, .session = asker_no_session};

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
static void begin_attempt(struct waits *waits)
{
    struct operation *operation = waits->operation;
    struct worker *worker = operation->worker;
    struct operation *attempt = operation_create(worker, &attempt_asker);
    size_t argc = 0;
    char number[NUMBER_INT64_SIZE];
    const struct bytes *argv = operation_parse(operation, worker, &argc);
    const bool in_one_slot =
        waits->first != NO_KEY && !waits->failed && !needs_all_keys(operation->command);
    struct bytes *words = malloc((argc + 2) * sizeof(*words));
    bool failed = attempt == NULL || words == NULL;
    if (!failed) {
        argc = in_one_slot
                   ? keys_in_slot(operation->command, argv, argc, waits->chosen, words, number)
                   : write_whole(operation->command, argv, argc, words);
        request_append(&attempt->request, argc, words);
        attempt->command =
            command_resolve(command_find(worker->node->commands, words[0]), words, argc);
        attempt->slot = in_one_slot ? waits->chosen : slot_of_key(words[1]);
        attempt->database = operation->database;
        attempt->protocol = operation->protocol;
        attempt->context = waits;
        failed = attempt->request.failed ||
                 (in_one_slot && blocking_of_part(attempt, operation->blocked->waiter.since_ms,
                                                  clock_monotonic_ms() + ATTEMPT_MS) != TORC_OK);
    }
    free(words);
    if (failed) {
        if (attempt != NULL) {
            operation_destroy(attempt);
        }
        operation_fail(hand_back(waits), "ERR out of memory");
        return;
    }
    waits->trying = true;
    operation_start(attempt);
}

/* There is no group among no keys. */
static bool is_refusal(struct bytes reply)
{
    const struct bytes no_group = BYTES_LITERAL("-NOGROUP");
    return reply.size > 0 && *reply.data == '-' &&
           (reply.size < no_group.size || memcmp(reply.data, no_group.data, no_group.size) != 0);
}

/* Executes the command as if no key had a value. True: that is an error, which was replied. */
static bool refuse(struct operation *operation)
{
    struct worker *worker = operation->worker;
    struct keyspace *keys = scratch_keys(worker, 0);
    struct buf reply = {0};
    size_t argc = 0;
    const struct bytes *argv = operation_parse(operation, worker, &argc);
    if (keys == NULL) {
        operation_fail(operation, "ERR out of memory");
        return true;
    }
    struct transaction_clock clock = {.now_us = worker->now_wall_us};
    (void)scratch_run(worker, keys, &clock, operation->command, argv, argc, operation->protocol,
                      &reply, false);
    const bool refused = is_refusal(buf_bytes(&reply));
    if (refused) {
        buf_deinit(&operation->answer.bytes);
        operation->answer.bytes = reply;
        operation_finish(operation);
    } else {
        buf_deinit(&reply);
    }
    return refused;
}

bool waits_begin(struct operation *operation)
{
    if (refuse(operation)) {
        return true;
    }
    if ((operation->command->flags & (COMMAND_KEY_STREAMS | COMMAND_WRITE)) ==
        COMMAND_KEY_STREAMS) {
        return stream_waits_begin(operation);
    }
    struct waits *waits = calloc(1, sizeof(*waits));
    if (waits == NULL) {
        return false;
    }
    waits->operation = operation;
    blocking_hand_over(operation, waits, on_recall);
    waits->first = NO_KEY;
    size_t argc = 0;
    const struct bytes *argv = operation_parse(operation, operation->worker, &argc);
    const bool whole = needs_all_keys(operation->command);
    if (!whole && operation->worker->pops_first && is_first_alone(operation, argv, argc)) {
        waits->first = (size_t)operation->command->first_key; /* a queue that others fill */
        waits->chosen = slot_of_key(argv[waits->first]);
    }
    whole || waits->first != NO_KEY ? begin_attempt(waits) : begin_parts(waits, true);
    return true;
}
