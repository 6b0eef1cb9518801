/* The internal commands that a blocking command over several slots executes in each slot: see
 * cross_waits.h. The first argument is "list", "zset" or a consumer group, optionally followed by a
 * ticket: see docs/internals/protocol.md. */
#include "node/commands/call.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/stream_read_options.h"
#include "node/core/worker.h"
#include "node/requests/machine/blocking.h"
#include "node/resp/number.h"

#include <string.h>

#define TYPE_SIZE 4 /* of "list" and "zset" */

struct wanted {
    enum object_type type;
    uint16_t ticket;  /* 0 = none */
    bool leaves_kept; /* skip values that are reserved for other clients */
    bool any_type;    /* report a key of the wrong type too, so that the client gets the error */
};

static uint16_t read_ticket(struct bytes text)
{
    uint64_t ticket = 0;
    return parse_uint64(text, &ticket) && ticket <= UINT16_MAX ? (uint16_t)ticket : 0;
}

static struct wanted read_wanted(struct bytes word)
{
    const bool is_zset = word.size >= TYPE_SIZE && memcmp(word.data, "zset", TYPE_SIZE) == 0;
    struct wanted wanted = {.type = is_zset ? OBJECT_ZSET : OBJECT_LIST};
    if (word.size > TYPE_SIZE + 1) {
        wanted.ticket = read_ticket(bytes_after(word, TYPE_SIZE + 1));
        wanted.any_type = word.data[TYPE_SIZE] == '*';
        wanted.leaves_kept = wanted.ticket != 0 && !wanted.any_type;
    }
    return wanted;
}

/* Replies with the index of the first stream that has something for the group, or lacks the group
 * or the consumer. False: there is none. */
static bool find_for_group(struct call *call, const struct awaited_group *awaited)
{
    /* A consumer counts as seen when its wait begins, not at every change of the stream. */
    const bool asks = awaited->consumer.data != NULL && !call->worker->serves_waiters;
    for (size_t i = 2; i < call->argc; i++) {
        const struct object *object = call_find(call, call->argv[i], key_argument_hash(call, i, 2));
        if (!group_read_waits(call, object, awaited) ||
            (asks && !group_note_asked(call, object, awaited))) {
            reply_integer(call->reply, (int64_t)i - 2);
            return true;
        }
    }
    return false;
}

/* The index of the first key that has a value. If there is none: the number of keys if a reserved
 * value was skipped, otherwise -1. */
static int64_t find_value(struct call *call, const struct wanted *wanted)
{
    int64_t found = -1;
    for (size_t i = 2; i < call->argc; i++) {
        const struct object *object = call_find(call, call->argv[i], key_argument_hash(call, i, 2));
        if (object == NULL || (!wanted->any_type && object_type(object) != wanted->type)) {
            continue;
        }
        if (!wanted->leaves_kept ||
            !blocking_is_kept_for_others(call, call->argv[i], wanted->ticket)) {
            return (int64_t)i - 2;
        }
        found = (int64_t)call->argc - 2;
    }
    return found;
}

static void wait_for_keys(struct call *call, enum object_type type, uint16_t ticket)
{
    call_wait(call, 2, call->argc - 2, type);
    if (call->wait != NULL) {
        call->wait->if_gone = type == OBJECT_STREAM;
        call->wait->ticket = ticket;
    }
}

void torc_await_command(struct call *call)
{
    const struct awaited_group awaited = awaited_group_read(call->argv[1]);
    if (awaited.group.data != NULL) {
        if (!find_for_group(call, &awaited)) {
            wait_for_keys(call, OBJECT_STREAM, 0);
        }
        return;
    }
    const struct wanted wanted = read_wanted(call->argv[1]);
    const int64_t found = find_value(call, &wanted);
    if (found >= 0 && found < (int64_t)call->argc - 2) {
        reply_integer(call->reply, found);
    } else {
        wait_for_keys(call, wanted.type, wanted.ticket);
    }
}

void torc_look_command(struct call *call)
{
    struct wanted wanted = read_wanted(call->argv[1]);
    wanted.any_type = true;
    reply_integer(call->reply, find_value(call, &wanted));
}

/* torc.pass ticket key [key ...] */
void torc_pass_command(struct call *call)
{
    const uint16_t ticket = read_ticket(call->argv[1]);
    for (size_t i = 2; ticket != 0 && i < call->argc; i++) {
        blocking_pass_on(call, call->argv[i], ticket);
    }
    reply_null_array(call->reply);
}
