#include "client/import/replay.h"

#include "client/import/plain_command.h"

#include <inttypes.h>

#define LOOK_AHEAD_SIZE ((size_t)64 * 1024) /* for the end of a transaction */

void replay_deinit(struct replay *replay)
{
    aof_command_deinit(&replay->command);
    aof_command_deinit(&replay->ahead);
}

static int refuse(const struct replay *replay, const char *why)
{
    char quoted[QUOTE_SIZE];
    return job_fail(replay->input->job, TORC_EUNSUPPORTED, "%s, byte %" PRIu64 ": %s %s",
                    replay->input->name, replay->input->offset,
                    job_quote(replay->command.argv[0], quoted), why);
}

static bool is(const struct aof_command *command, const char *name)
{
    return bytes_equal_nocase(command->argv[0], name);
}

/* True if it changes no data. */
static bool is_idle(const struct replay *replay, const struct aof_command *command)
{
    return command->argc == 0 || is(command, "ping") || is(command, "replconf") ||
           is(command, "publish") || is(command, "spublish") ||
           (replay->share == SHARE_OTHER_SHARD && is(command, "function"));
}

/* Of the transaction whose MULTI begins the window. Everything, unless its end is in sight. */
static void look_ahead(struct replay *replay, struct footprint *footprint)
{
    struct aof_command *command = &replay->ahead;
    struct bytes rest = buf_bytes(&replay->input->window);
    rest.size = rest.size < LOOK_AHEAD_SIZE ? rest.size : LOOK_AHEAD_SIZE;
    while (!footprint->is_everything && aof_next_command(rest, command) == TORC_OK) {
        rest = (struct bytes){rest.data + command->size, rest.size - (size_t)command->size};
        if (is_idle(replay, command) || is(command, "select") || is(command, "multi")) {
            continue;
        }
        if (is(command, "exec")) {
            return;
        }
        target_add_footprint(replay->pass->target, footprint, command->argv, command->argc);
    }
    footprint->is_everything = true;
}

static int begin_step(struct replay *replay)
{
    struct footprint footprint = {0};
    if (is(&replay->command, "multi")) {
        look_ahead(replay, &footprint);
    } else {
        target_add_footprint(replay->pass->target, &footprint, replay->command.argv,
                             replay->command.argc);
    }
    return target_begin_step(replay->pass->target, &footprint);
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
    if (is_idle(replay, command)) {
        return TORC_OK;
    }
    if (is(command, "select")) {
        return command->argc == 2 && aof_parse_number(command->argv[1], &replay->database)
                   ? TORC_OK
                   : refuse(replay, "names no database");
    }
    if (replay->share != SHARE_ALL &&
        (is(command, "flushall") || is(command, "flushdb") || is(command, "swapdb"))) {
        return refuse(replay, "means one shard of the source, and would change all of the target");
    }
    if (replay->share != SHARE_ALL && is(command, "restore-asking")) {
        return refuse(replay, "shows that the source moves slots; import when that has ended");
    }
    if (!target_has_command(pass->target, command->argv, command->argc)) {
        return refuse(replay, "is a command that Torc does not have");
    }
    const bool begins_step = !replay->in_transaction;
    replay->in_transaction =
        is(command, "multi") || (replay->in_transaction && !is(command, "exec"));
    if (pass->planning) {
        pass->tally->commands++;
        return target_check_database(pass->target, replay->database);
    }
    const int result = begins_step ? begin_step(replay) : TORC_OK;
    return result == TORC_OK ? execute(replay) : result;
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
