/*
 * Collects what the commands inside a transaction or a script add to INFO commandstats, INFO
 * errorstats and MONITOR. Such commands may be undone and executed again, so they count only when
 * the tally is committed. The counters do not grow with the number of calls.
 *
 * One thread at a time. Zeroed = empty. Without memory a call is not counted.
 */
#ifndef TORC_NODE_CORE_CALL_TALLY_H
#define TORC_NODE_CORE_CALL_TALLY_H

#include "base/buf.h"
#include "base/bytes.h"
#include "node/core/stats/command_stats.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct worker;

struct call_tally {
    struct buf commands;              /* of struct tallied_command */
    struct buf errors;                /* of struct tallied_error */
    char last_error[ERROR_NAME_SIZE]; /* name of the last call's error; empty if it succeeded */
    struct buf lines;                 /* for monitors */
    bool lacks_lines;                 /* lines were dropped, since there were too many */
};

void call_tally_deinit(struct call_tally *tally);
/* Empties the tally, after its commands were undone. */
void call_tally_reset(struct call_tally *tally);
/* Adds all of `from`, which is empty afterwards. */
void call_tally_move(struct call_tally *tally, struct call_tally *from);
/* Adds the tally to the calling thread's counters and empties it, once its commands took effect. */
void call_tally_commit(struct call_tally *tally, struct worker *thread);

/* True if the next call of the command is to be timed: the first two are, and ever fewer later. */
bool call_tally_is_due(const struct call_tally *tally, const struct command *command);
/* `time_ns`: 0 if it was not timed. */
void call_tally_called(struct call_tally *tally, const struct command *command, uint64_t time_ns);
/* Counts a call that has failed. `reply` begins with the error. */
void call_tally_failed(struct call_tally *tally, const struct command *command, struct bytes reply);
/* Counts a call that was refused without being executed. `command` is NULL if it is unknown. */
void call_tally_refused(struct call_tally *tally, const struct command *command,
                        struct bytes reply);
/* Remembers the last call's reply for call_tally_end_script, without counting an error. */
void call_tally_note_reply(struct call_tally *tally, struct bytes reply);
/* Call it when a script has ended. If the script returns the error of its last call, that error
 * will be counted for the script, and so is removed from the tally. */
void call_tally_end_script(struct call_tally *tally, struct bytes reply);

/* Adds a line for MONITOR about a command that a script calls. */
void call_tally_show(struct call_tally *tally, unsigned database, const struct command *command,
                     const struct bytes *argv, size_t argc);

#endif
