/*
 * Batches the commands of a script whose keys are in several slots, to save round trips. The
 * commands are collected, and executed in *rounds*. The script waits for a round only if it needs a
 * reply that cannot be predicted:
 * - If the script ignores the reply, it continues at once. The command is assumed to succeed.
 * - During its first calls, it also continues if earlier runs predict the reply (guesses.h).
 * - Later it continues if the same call in a loop has got the same reply many times in a row.
 *
 * If a round contradicts an assumption, the script is run again, with a log of the true replies.
 * That happens a few times at most, and only while the log is short, so the cost stays linear. A
 * script was *misled* if it cannot be run again, or if it has made a write that it does not make
 * with the true replies. Its transaction is then undone, and restarts with fewer assumptions.
 *
 * Pure; one thread at a time.
 */
#ifndef TORC_NODE_SCRIPTS_SCRIPT_CALLS_H
#define TORC_NODE_SCRIPTS_SCRIPT_CALLS_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GUESSED_CALLS_MAX 64    /* only so many first calls are guessed from earlier runs */
#define STREAK_MIN 8            /* equal replies in a loop, before the next one is guessed */
#define SCRIPT_EXECUTIONS_MAX 8 /* in one attempt of its transaction */
#define ROUND_COMMANDS_MAX 256

struct guesses;
struct streak;

/* What the script needs to know of a reply. */
enum call_need {
    NEEDS_REPLY,
    NEEDS_SUCCESS, /* the script ignores the reply, but an error would be raised */
    NEEDS_NOTHING,
};

struct script_call {
    const struct bytes *argv;
    size_t argc;
    int protocol; /* of the reply */
    uint16_t database;
    bool writes;
    bool has_keys;
    enum call_need need;
};

/* Zeroed = the script has not begun. */
struct script_calls {
    /* set by the owner */
    struct guesses *guesses; /* NULL = nothing is guessed */
    /* Optional. Appends the reply that the present values would give. False: it is not known. */
    bool (*foresee)(void *context, const struct script_call *call, struct buf *out);
    void *context;
    uint64_t script; /* a hash of its text */
    bool awaits_all; /* wait even for replies that the script ignores */
    bool guesses_loops;

    /* the next round */
    /* The commands, as RESP bulk strings: for each its number of arguments, then the arguments.
     * Size 0 = there is no round. */
    struct buf round;
    size_t round_arguments; /* bulk strings in `round` */
    size_t round_count;     /* commands */
    int protocol;
    uint16_t database;
    struct buf asked;    /* of struct entry: the same commands, each with its guess */
    struct buf *awaited; /* gets the last command's reply; NULL = the script does not wait */
    bool has_guessed;    /* the script has got a reply that may be wrong */
    bool must_repeat;    /* run the script again even if all guesses are right */

    /* the log */
    struct buf log;     /* of struct entry: all commands so far, each with its reply */
    size_t at;          /* offset of the next reply to give */
    bool log_is_closed; /* the script cannot be repeated any more */
    unsigned executions;
    size_t count;         /* calls of this execution */
    uint64_t place;       /* see guesses.h */
    struct bytes altered; /* a guess that replaces one logged reply: script_calls_learn */
    size_t altered_at;    /* offset of that reply */

    /* loops, once the log is closed */
    struct streak *streaks; /* owned; NULL until needed */
    uint64_t recent;        /* 16 bits for each of the last four commands */

    uint64_t written_bytes; /* estimated memory of its writes in the slots */
    bool no_memory;         /* a command or a reply is missing here */
    bool has_failed;        /* a command that was assumed to succeed has failed */
    bool misled;
};

void script_calls_deinit(struct script_calls *calls);
/* Before each execution of the script. */
void script_calls_begin(struct script_calls *calls);

enum call_step {
    CALL_ANSWERED,    /* `out` has the reply, a guess, or a dummy for an ignored reply */
    CALL_AWAITS,      /* `out` gets the reply when the round is done; borrowed until then */
    CALL_AFTER_ROUND, /* the command was not taken: call again when the round is done */
    CALL_MISLED,      /* the script has to end */
};
enum call_step script_calls_add(struct script_calls *calls, const struct script_call *call,
                                struct buf *out) TORC_MUST_USE;
/* The bytes that script_calls_add is about to copy: the command, and its reply if it is logged. */
size_t script_calls_copies(const struct script_calls *calls, const struct script_call *call);
/* Call it before the script does something that cannot be undone, such as writing to the node's
 * log. False: it must not, because it is running on guesses. The script will then be run again. */
bool script_calls_may_report(struct script_calls *calls) TORC_MUST_USE;
/* The script has ended. This may set `misled`, and a round may remain. */
void script_calls_end(struct script_calls *calls);

/* True if an allocation has failed. What the script has done since must not count. */
static inline bool script_calls_lack_memory(const struct script_calls *calls)
{
    return calls->no_memory || calls->log.failed || calls->round.failed || calls->asked.failed;
}

enum round_result {
    ROUND_AS_ASSUMED, /* the script continues, or its reply is final */
    ROUND_REPEAT,     /* abandon this execution, and begin another one */
    ROUND_MISLED,
    ROUND_INCOMPLETE, /* replies are missing */
};
/* Takes the replies to all commands of the round, one after the other; they are consumed
 * (base/consume.h). */
enum round_result script_calls_take(struct script_calls *calls, struct bytes replies) TORC_MUST_USE;

/* Learns guesses from the log, once the script's reply is final. True: run the script once more,
 * with one reply replaced by its wrong guess, only to see whether it behaves the same. Then call
 * script_calls_judge. */
bool script_calls_learn(struct script_calls *calls) TORC_MUST_USE;
/* `has_ended`: that trial run came to its end. */
void script_calls_judge(struct script_calls *calls, bool has_ended);

#endif
