#include "client/import/replay.h"

#include "client/import/plain_command.h"
#include "client/import/refetch.h"

#include <inttypes.h>
#include <stdio.h>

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

static bool has_subcommand(const struct aof_command *command, const char *name,
                           const char *subcommand)
{
    return command->argc >= 2 && is(command, name) &&
           bytes_equal_nocase(command->argv[1], subcommand);
}

/* True if the command need not be replayed: it changes no data, or the first shard replays it. */
static bool is_ignored(const struct replay *replay, const struct aof_command *command)
{
    return command->argc == 0 || is(command, "ping") || is(command, "replconf") ||
           is(command, "publish") || is(command, "spublish") || is(command, "bless") ||
           (replay->share == SHARE_OTHER_SHARD && is(command, "function"));
}

/* Finds the slots of the transaction whose MULTI begins the window. If its EXEC is not within
 * reach, the footprint is all slots. */
static void look_ahead(struct replay *replay, struct footprint *footprint)
{
    struct aof_command *command = &replay->ahead;
    struct bytes rest = buf_bytes(&replay->input->window);
    rest.size = rest.size < LOOK_AHEAD_SIZE ? rest.size : LOOK_AHEAD_SIZE;
    while (!footprint->is_everything && aof_next_command(rest, command) == TORC_OK) {
        rest = bytes_after(rest, (size_t)command->size);
        if (is_ignored(replay, command) || is(command, "select") || is(command, "multi")) {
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

static int execute(const struct replay *replay, struct bytes *argv, size_t argc, uint64_t database,
                   uint64_t offset)
{
    struct pass *pass = replay->pass;
    argc = plain_command(argv, argc);
    if (replay->is_of_redis_6) {
        plain_command_of_redis_6(argv, argc);
    }
    if (held_expiry_rewrite(&pass->holder, argv, &argc) != TORC_OK) {
        return job_fail_memory(replay->input->job);
    }
    const struct target_command sent = {.argv = argv,
                                        .argc = argc,
                                        .database = database,
                                        .origin = replay->input->name,
                                        .offset = offset};
    return target_execute(pass->target, &sent);
}

int replay_other(const struct replay *replay, struct bytes *argv, size_t argc, uint64_t database,
                 uint64_t offset)
{
    struct footprint footprint = {0};
    target_add_footprint(replay->pass->target, &footprint, argv, argc);
    const int result = target_begin_step(replay->pass->target, &footprint);
    return result == TORC_OK ? execute(replay, argv, argc, database, offset) : result;
}

/* Checks that the cluster has every database that the command writes to. */
static int check_databases(const struct replay *replay)
{
    const struct aof_command *command = &replay->command;
    const size_t first = is(command, "swapdb") ? 1
                         : is(command, "move") ? 2
                         : is(command, "copy") ? 3
                                               : command->argc;
    int result = target_check_database(replay->pass->target, replay->database);
    for (size_t i = first; i < command->argc && result == TORC_OK; i++) {
        uint64_t database;
        if (aof_parse_number(command->argv[i], &database)) {
            result = target_check_database(replay->pass->target, database);
        }
    }
    return result;
}

/* ---- commands that cannot be replayed ---- */

/* Before Redis 7, a source may replicate whole scripts, which can use any key. */
static bool is_script(const struct aof_command *command)
{
    return is(command, "eval") || is(command, "evalsha");
}

static bool uses_stale_key(const struct replay *replay, const struct command_keys *keys)
{
    const struct aof_command *command = &replay->command;
    return replay->refetch->count > 0 &&
           (is_script(command) || is(command, "sort") /* it reads keys by patterns */ ||
            ((keys->movable || keys->first_key != 0) &&
             refetch_concerns(replay->refetch, command->argv, command->argc)));
}

static int skip(struct replay *replay, const struct command_keys *keys)
{
    const struct aof_command *command = &replay->command;
    replay->pass->tally->commands++;
    if (is(command, "multi") || is(command, "exec")) {
        return TORC_OK;
    }
    const int result = is_script(command) ? TORC_ENOTFOUND : refetch_add(replay->refetch, keys);
    if (result != TORC_ENOTFOUND) {
        return result;
    }
    return refuse(replay, keys == NULL ? "is a command that Torc does not have"
                                       : "may change any key, and came while keys were in doubt");
}

/* For a command in a file, where keys cannot be refetched: fails if Torc cannot execute it, and
 * reports a result that may differ. */
static int check_file_command(const struct replay *replay, const struct command_keys *keys,
                              enum replay_effect effect)
{
    if (keys == NULL) {
        return refuse(replay, "is a command that Torc does not have");
    }
    if (effect == EFFECT_FOREIGN) {
        return refuse(replay, "changes a value that cannot be imported");
    }
    if (effect == EFFECT_SIMILAR) {
        char reason[TALLY_REASON_SIZE];
        (void)snprintf(reason, sizeof(reason),
                       "which of several possible results %s had; the file does not say that",
                       keys->name);
        tally_add_reason(replay->pass->tally, reason,
                         (struct tally_place){replay->database, replay->command.argv[1]});
    }
    return TORC_OK;
}

/* ---- the input ---- */

static int apply(struct replay *replay)
{
    struct aof_command *command = &replay->command;
    struct pass *pass = replay->pass;
    if (has_subcommand(command, "bless", "set") && command->argc > 2) {
        tally_add_reason(pass->tally, TALLY_BLESSED,
                         (struct tally_place){replay->database, command->argv[2]});
    }
    if (is_ignored(replay, command)) {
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
    if ((replay->share != SHARE_ALL && is(command, "restore-asking")) ||
        has_subcommand(command, "cluster", "syncslots")) {
        return refuse(replay, "shows that the source moves slots; import when that has ended");
    }
    const struct command_keys *keys =
        target_find_command(pass->target, command->argv, command->argc);
    const enum replay_effect effect = plain_command_effect(command->argv, command->argc);
    const bool begins_step = !replay->in_transaction;
    /* If a transaction's MULTI is in doubt, it is skipped, so the whole transaction must be
     * skipped. */
    replay->is_in_doubt =
        begins_step ? replay->input->offset < replay->doubt_until : replay->is_in_doubt;
    replay->in_transaction =
        is(command, "multi") || (replay->in_transaction && !is(command, "exec"));
    int result = check_databases(replay);
    if (result == TORC_OK && replay->refetch == NULL) {
        result = check_file_command(replay, keys, effect);
    } else if (result == TORC_OK && (keys == NULL || effect != EFFECT_SAME || replay->is_in_doubt ||
                                     uses_stale_key(replay, keys))) {
        return skip(replay, keys);
    }
    if (result != TORC_OK || pass->planning) {
        pass->tally->commands += pass->planning;
        return result;
    }
    result = begins_step ? begin_step(replay) : TORC_OK;
    return result == TORC_OK ? execute(replay, command->argv, command->argc, replay->database,
                                       replay->input->offset)
                             : result;
}

int replay_until(struct replay *replay, uint64_t offset)
{
    struct input *input = replay->input;
    int result = TORC_OK;
    while (result == TORC_OK && (input->offset < offset || replay->in_transaction)) {
        result = aof_next_command(buf_bytes(&input->window), &replay->command);
        if (result == TORC_OK) {
            result = apply(replay);
            input_consume(input, replay->command.size);
        } else if (result == TORC_EAGAIN) {
            input->job->done = input_position(input);
            result = input_want(input, replay->command.size);
        }
    }
    if (result == TORC_OK || result == TORC_ENOTFOUND) {
        return TORC_OK;
    }
    return job_fail(input->job, result, "%s, byte %" PRIu64 ": %s", input->name, input->offset,
                    result == TORC_ECORRUPT  ? "this is no command; the file is damaged"
                    : result == TORC_ETOOBIG ? "a command is longer than 512 MiB"
                                             : torc_strerror(result));
}
