#include "node/requests/inner_command.h"

#include "node/core/headroom.h"
#include "node/core/worker.h"
#include "node/store/databases.h"

#include <string.h>

/* A script may read for ever. Beyond so many bytes, the log of keys takes only changes. */
#define LOGGED_READS_BYTES_MAX (4u * 1024 * 1024)

static void log_keys(struct call *call)
{
    const struct command *command = call->command;
    if (call->log.buffer == NULL || command->first_key == 0 ||
        (command->flags & COMMAND_BATCH) != 0) {
        return;
    }
    if (call->log.size < LOGGED_READS_BYTES_MAX) {
        key_log_add_command(&call->log, keyspace_number(call->keys), command, call->argv,
                            call->argc);
    } else if ((command->flags & COMMAND_READONLY) != 0) {
        call->log.lacks_reads = true;
    }
}

void inner_command_run(struct call *call, const struct command *command, const struct bytes *argv,
                       size_t argc, struct reply_writer *reply, bool may_defer)
{
    struct call_wait wait = {0};
    struct call one = *call;
    one.command = command;
    one.argv = argv;
    one.argc = argc;
    one.hash = command->first_key > 0 ? key_hash(argv[command->first_key]) : 0;
    one.reply = reply;
    one.wait = (command->flags & COMMAND_BLOCKING) != 0 ? &wait : NULL;
    one.may_defer = may_defer;
    one.inner = true;
    one.sequel = NULL;
    headroom_call(&one);
    if (call->worker != NULL && call->worker->is_helper) {
        activity_advance(&call->worker->activity); /* it may have any number of commands */
    }
    log_keys(&one);
    if (one.outcome == CALL_BLOCKS) {
        one.outcome = CALL_REPLIED;
        command_moves_value(command) ? reply_null(reply) : reply_null_array(reply);
    }
    call->changes = one.changes;
    call->hits = one.hits;
    call->misses = one.misses;
    call->expired = one.expired;
    call->expired_fields = one.expired_fields;
    call->outcome = one.outcome;
    call->log = one.log;
    call->keys = one.keys; /* SELECT */
    call->changes_databases = one.changes_databases;
}

static bool is_one_of(const struct command *command, const char *const *names)
{
    while (*names != NULL && strcmp(command->name, *names) != 0) {
        names++;
    }
    return *names != NULL;
}

bool command_moves_value(const struct command *command)
{
    static const char *const names[] = {"blmove", "brpoplpush", "lmove", "rpoplpush", NULL};
    return is_one_of(command, names);
}

bool command_is_portable(const struct command *command)
{
    static const char *const names[] = {"echo",     "ping", "publish", "select",
                                        "spublish", "time", "unwatch", NULL};
    /* An XREAD whose keys were not found only replies what is wrong with its options. */
    const bool lacks_streams =
        (command->flags & COMMAND_KEY_STREAMS) != 0 && command->first_key == 0;
    return lacks_streams || is_one_of(command, names);
}
