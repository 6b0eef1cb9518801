/*
 * What a client has watched and queued since WATCH and MULTI, until EXEC. Owned by its session; one
 * thread: the client's worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_TRANSACTION_H
#define TORC_NODE_TRANSACTIONS_TRANSACTION_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/commands/command.h"
#include "node/resp/request.h"

#include <stdbool.h>
#include <stddef.h>

struct transaction {
    struct buf bytes;                   /* of all arguments below, one after the other */
    struct buf keys, watched, commands; /* of struct span: arguments of a batch, see batch.h */
    struct buf kept;                    /* of struct buf: see transaction_keep */
    size_t kept_size;
    struct buf postponed;                /* see transaction_postpone */
    struct buf scripts;                  /* of uint16_t: command->number of each, as it was sent */
    struct buf local;                    /* see local_commands.h */
    struct buf counts;                   /* of struct late_count: see late_commands.h */
    size_t watched_count, command_count; /* of keys, and of commands */
    unsigned flags;                      /* of all commands together */
    unsigned local_flags, dependencies;  /* of those in `local`; see local_commands.c */
    bool postpones_keys;                 /* a postponed command has some */
    bool is_fence;   /* a command may publish, or use keys that it does not name */
    bool needs_home; /* a command without keys has to be executed in a slot, or by a coordinator */
    bool aborted;    /* a command was refused: EXEC executes nothing */
    unsigned missing_watches; /* WATCHes that have not succeeded: EXEC replies nil */
    bool selects;             /* its batch has a SELECT that will succeed, */
    uint16_t database;        /* the last one of this database */
};

struct transaction *transaction_create(void); /* NULL without memory */
void transaction_destroy(struct transaction *transaction);
/* Takes over the buffer with the request that is queued next, whose arguments are then not copied.
 * Returns the place to move it to; NULL if there is no room. */
struct buf *transaction_keep(struct transaction *transaction, size_t size);
/* Adds a command, whose arguments are copied. 0, TORC_ETOOBIG, TORC_ENOMEM. */
int transaction_queue(struct transaction *transaction, const struct command *command,
                      const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* The same, but large arguments are borrowed for as long as the transaction exists. */
int transaction_queue_borrowing(struct transaction *transaction, const struct command *command,
                                const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* The same in constant time, for a command whose request is kept. `last` is one more argument, or
 * NULL. Takes the list over, unless there is no memory. A helper should call transaction_arguments
 * then. */
int transaction_postpone(struct transaction *transaction, const struct command *command,
                         struct argument_list *arguments, const struct bytes *last) TORC_MUST_USE;
static inline bool transaction_has_postponed(const struct transaction *transaction)
{
    return buf_size(&transaction->postponed) > 0;
}
/* EXEC succeeds only if the key still has that state: see key_state. 0 or TORC_ENOMEM. */
int transaction_watch(struct transaction *transaction, struct bytes key,
                      struct bytes state) TORC_MUST_USE;
void transaction_unwatch(struct transaction *transaction);
bool transaction_has_keys(const struct transaction *transaction);
/* Gives a transaction without keys the slot of this one to begin in. 0 or TORC_ENOMEM. */
int transaction_place(struct transaction *transaction, struct bytes key) TORC_MUST_USE;
/* The slot of all keys that it names or watches. FRAME_NO_SLOT: there are none, or several, or too
 * many to look at. */
uint16_t transaction_slot(const struct transaction *transaction, const struct key_groups *groups);
/* True if it names or watches a key that moves to or from a key group, or too many to look at. */
bool transaction_names_moving_key(const struct transaction *transaction,
                                  const struct key_groups *groups);
/* The name of the batch, by what its commands do. */
const char *transaction_batch_name(const struct transaction *transaction);
/* The arguments of the batch, whose name is `name`; free the array, not the arguments. NULL if
 * there is no memory. Call it once. */
struct bytes *transaction_arguments(struct transaction *transaction, const char *name,
                                    size_t *argc) TORC_MUST_USE;

#endif
