/*
 * Executes a script whose keys are in several slots. The script cannot wait for a reply of another
 * node. So it ends where it wants one, and begins again when that is there, with all replies that
 * it had so far: it does the same again until it wants the next one. Nothing that it writes is kept
 * before its transaction is decided.
 *
 * Most replies can be guessed (guesses.h). Then the script goes on, and all that it has asked for
 * is executed in one round. When it begins again with the true replies, it shows whether it would
 * have asked for the same. If not, what it has written on a wrong guess is undone, with the
 * transaction.
 *
 * Whoever executes the script sets worker->replay. One thread at a time.
 */
#ifndef TORC_NODE_CORE_REPLAY_H
#define TORC_NODE_CORE_REPLAY_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct guesses;
struct replay_command;

/* Zeroed = the script has not begun. */
struct replay {
    struct buf replies; /* to its commands so far: struct asked, size, reply */
    size_t at;          /* offset of the next one to give */
    size_t certain;     /* offset up to which no command was asked for on a guess */
    struct buf wanted;  /* commands whose replies are missing: number of arguments, arguments; as
                           bulk strings of RESP. Size 0 = none are */
    struct buf asked;   /* of struct asked: the same commands */
    size_t wanted_arguments; /* bulk strings in `wanted` */
    struct guesses *guesses; /* NULL = the script waits for each reply */
    /* Optional. Appends the reply that the present values would give. False: it is not known. */
    bool (*foresee)(void *context, const struct replay_command *command, struct buf *out);
    void *context;
    const struct bytes *argv; /* of the script, for the guesses; borrowed */
    size_t argc;
    uint64_t script, place;       /* hashes: of the script, and of where it is */
    uint64_t seed;                /* of math.random: the same in all executions */
    struct buf messages;          /* that it has sent so far */
    uint16_t home;                /* slot where the transaction is decided */
    uint16_t begins_in, database; /* numbers of databases: at first, and selected by now */
    int protocol;                 /* in which the script wants those replies */
    struct bytes instead; /* see replay_learn; size 0 = none: what the script gets for a reply */
    size_t instead_at;    /* offset of that reply */
    bool splits;          /* see replay_move; the same in all executions */
    bool too_long;        /* the script has taken so long that a helper has to execute it */
    bool interrupted;     /* it has ended where it wants a reply, so more commands may follow */
    bool killed;          /* it was ended from outside: what it has written is not to stay */
    bool no_memory;       /* a command or a reply is missing here */
    bool diverged;        /* it has not done the same again */
    bool misled; /* it has written something that it would not have, with the true replies */
};

/* A command that the script has asked for. */
struct replay_command {
    const struct bytes *argv;
    size_t argc;
    int protocol; /* of the reply */
    bool writes;
    bool here; /* it has no keys, so that the caller executes it at once */
};

void replay_deinit(struct replay *replay);
/* Before each execution of the script. */
void replay_begin(struct replay *replay);

enum replay_step {
    REPLAY_REPLIED, /* the reply, or a guess, was appended to `out` */
    REPLAY_EXECUTE, /* the caller executes the command here, and calls replay_add */
    REPLAY_ENDS,    /* the script has to end: `wanted`, `diverged` or `misled` is set */
};
enum replay_step replay_next(struct replay *replay, const struct replay_command *command,
                             struct buf *out) TORC_MUST_USE;
/* The same for RPOPLPUSH and LMOVE between lists in two slots, which become a pop and a push. Then
 * the push need not be awaited. Only if replay->splits. */
enum replay_step replay_move(struct replay *replay, const struct replay_command *command,
                             struct buf *out) TORC_MUST_USE;
/* The bytes that replay_next is about to copy: the command, and its reply if that is there. */
size_t replay_copies(const struct replay *replay, const struct replay_command *command);
/* True if the script has got a reply that may be wrong. */
static inline bool replay_is_guessing(const struct replay *replay)
{
    return buf_size(&replay->wanted) > 0 || replay->instead.size > 0;
}
/* True if an allocation has failed. What the script has done since must not count. */
static inline bool replay_lacks_memory(const struct replay *replay)
{
    return replay->no_memory || replay->replies.failed || replay->wanted.failed ||
           replay->asked.failed || replay->messages.failed;
}
/* The replies to all commands that are wanted, one after the other; consumed (base/consume.h) if
 * `consume`. False: some are missing. */
bool replay_add(struct replay *replay, struct bytes replies, bool consume) TORC_MUST_USE;
/* The script has replied. False: it was misled before. */
bool replay_end(struct replay *replay) TORC_MUST_USE;

/* After that: learns from the replies. True: execute the script once more, with a reply that was
 * guessed before, only to see whether it does the same; then call replay_judge. */
bool replay_learn(struct replay *replay) TORC_MUST_USE;
void replay_judge(struct replay *replay);

#endif
