#include "client/import/replay.h"

#include "client/import/plain_command.h"

#include <inttypes.h>

void replay_deinit(struct replay *replay)
{
    aof_command_deinit(&replay->command);
}

static int refuse(const struct replay *replay, const char *why)
{
    char quoted[QUOTE_SIZE];
    return job_fail(replay->input->job, TORC_EUNSUPPORTED, "%s, byte %" PRIu64 ": %s %s",
                    replay->input->name, replay->input->offset,
                    job_quote(replay->command.argv[0], quoted), why);
}

static bool is(const struct replay *replay, const char *name)
{
    return bytes_equal_nocase(replay->command.argv[0], name);
}

/* True if it changes no data. */
static bool is_idle(const struct replay *replay)
{
    return is(replay, "ping") || is(replay, "replconf") || is(replay, "publish") ||
           is(replay, "spublish") || (replay->share == SHARE_OTHER_SHARD && is(replay, "function"));
}

static int execute(struct replay *replay)
{
    struct pass *pass = replay->pass;
    struct aof_command *command = &replay->command;
    command->argc = plain_command(command->argv, command->argc);
    if (held_expiry_rewrite(&pass->holder, command->argv, &command->argc) != TORC_OK) {
        return job_fail_memory(replay->input->job);
    }
    const struct target_command sent = {.argv = command->argv,
                                        .argc = command->argc,
                                        .database = replay->database,
                                        .origin = replay->input->name,
                                        .offset = replay->input->offset};
    return target_execute(pass->target, &sent);
}

static int apply(struct replay *replay)
{
    const struct aof_command *command = &replay->command;
    struct pass *pass = replay->pass;
    if (command->argc == 0 || is_idle(replay)) {
        return TORC_OK;
    }
    if (is(replay, "select")) {
        return command->argc == 2 && aof_parse_number(command->argv[1], &replay->database)
                   ? TORC_OK
                   : refuse(replay, "names no database");
    }
    if (replay->share != SHARE_ALL &&
        (is(replay, "flushall") || is(replay, "flushdb") || is(replay, "swapdb"))) {
        return refuse(replay, "means one shard of the source, and would change all of the target");
    }
    if (replay->share != SHARE_ALL && is(replay, "restore-asking")) {
        return refuse(replay, "shows that the source moves slots; import when that has ended");
    }
    if (!target_has_command(pass->target, command->argv, command->argc)) {
        return refuse(replay, "is a command that Torc does not have");
    }
    replay->in_transaction = is(replay, "multi") || (replay->in_transaction && !is(replay, "exec"));
    if (pass->planning) {
        pass->tally->commands++;
        return target_check_database(pass->target, replay->database);
    }
    return execute(replay);
}

int replay_available(struct replay *replay)
{
    struct input *input = replay->input;
    int result = TORC_OK;
    while (result == TORC_OK) {
        result = aof_next_command(buf_bytes(&input->window), &replay->command);
        if (result == TORC_OK) {
            result = apply(replay);
            input_consume(input, replay->command.size);
        } else if (result == TORC_EAGAIN) {
            input->job->done = input_position(input);
            result = input_want(input, replay->command.size);
        }
    }
    if (result == TORC_ENOTFOUND) {
        return TORC_OK;
    }
    return job_fail(input->job, result, "%s, byte %" PRIu64 ": %s", input->name, input->offset,
                    result == TORC_ECORRUPT  ? "this is no command; the file is damaged"
                    : result == TORC_ETOOBIG ? "a command is longer than 512 MiB"
                                             : torc_strerror(result));
}
