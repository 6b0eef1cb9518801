/*
 * What the commands inside a transaction or a script add to INFO commandstats and errorstats, and
 * to MONITOR. They may be undone and executed again, so they are noted here first, and count only
 * when the tally is committed. Its size does not grow with the number of calls.
 *
 * One thread at a time. Zeroed = empty. Without memory a call is not counted.
 */
#ifndef TORC_NODE_CORE_CALL_TALLY_H
#define TORC_NODE_CORE_CALL_TALLY_H

#include "base/buf.h"
#include "base/bytes.h"
#include "node/core/command_stats.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct worker;

struct call_tally {
    struct buf commands;              /* of struct tallied_command */
    struct buf errors;                /* of struct tallied_error */
    char last_error[ERROR_NAME_SIZE]; /* its name, if the last call has failed; else empty */
    struct buf lines;                 /* for monitors */
    bool lacks_lines;                 /* there were too many */
};

void call_tally_deinit(struct call_tally *tally);
/* What was noted has been undone. */
void call_tally_reset(struct call_tally *tally);
/* Adds all of `from`, which is empty afterwards. */
void call_tally_move(struct call_tally *tally, struct call_tally *from);
/* It has taken effect: adds it to the counters of the calling thread, and empties it. */
void call_tally_commit(struct call_tally *tally, struct worker *thread);

/* True if the next call of the command is to be timed: the first two are, and ever fewer later. */
bool call_tally_is_due(const struct call_tally *tally, const struct command *command);
/* `time_ns`: 0 if it was not timed. */
void call_tally_called(struct call_tally *tally, const struct command *command, uint64_t time_ns);
/* A call has replied with an error, with which `reply` begins. */
void call_tally_failed(struct call_tally *tally, const struct command *command, struct bytes reply);
/* The same for one that was not executed. `command` is NULL if there is no such command. */
void call_tally_refused(struct call_tally *tally, const struct command *command,
                        struct bytes reply);
/* The last call has got this reply, which is tallied elsewhere if it is an error. */
void call_tally_note_reply(struct call_tally *tally, struct bytes reply);
/* A script has ended. If its reply passes on the error of its last call, that will be counted as
 * the script's, and so it is taken out here. */
void call_tally_end_script(struct call_tally *tally, struct bytes reply);

/* Adds a line for monitors: a script calls this command. */
void call_tally_show(struct call_tally *tally, unsigned database, const struct command *command,
                     const struct bytes *argv, size_t argc);

#endif
