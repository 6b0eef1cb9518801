/*
 * What a client has watched and queued since WATCH and MULTI, until EXEC. Owned by its session; one
 * thread: the client's worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_MULTI_TRANSACTION_H
#define TORC_NODE_TRANSACTIONS_MULTI_TRANSACTION_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/commands/command.h"
#include "node/resp/request_parser.h"

#include <stdbool.h>
#include <stddef.h>

struct node;

/* Adjacent arguments that were copied, and whose memory is not given back yet. */
struct copied_run {
    const char *from, *to;
    size_t next; /* the index in `commands` that would continue the run */
    bool is_kept;
};

struct transaction {
    struct buf bytes;                   /* storage for the arguments in the lists below */
    struct buf keys, watched, commands; /* of struct span: arguments of a batch, see batch.h */
    struct buf kept;                    /* of struct buf: see transaction_keep */
    size_t kept_size;
    size_t largest_request; /* bytes */
    struct node *node;      /* whose ledger has `counted` bytes for the queue; NULL while none */
    size_t counted;
    struct copied_run copied; /* see transaction_consume */
    struct buf postponed;     /* see transaction_postpone */
    /* Of uint16_t: command->number of each script command as the client sent it. */
    struct buf scripts;
    struct buf local;                    /* see local_commands.h */
    struct buf counts;                   /* of struct late_count: see late_commands.h */
    size_t watched_count, command_count; /* the lengths of `watched` and `commands` */
    unsigned flags;                      /* the union of the flags of all commands */
    unsigned local_flags, dependencies;  /* of the commands in `local`; see local_commands.c */
    bool postpones_keys;                 /* a postponed command has keys */
    bool changes_values;                 /* a command may write, and does not only delete keys */
    bool is_fence;   /* a command may publish, or use keys that it does not name */
    bool combines;   /* a command needs the values of several slots at once */
    bool needs_home; /* a command without keys has to be executed in a slot, or by a coordinator */
    bool aborted;    /* a command was refused: EXEC executes nothing */
    unsigned missing_watches; /* WATCH commands that have not succeeded: EXEC replies nil */
    bool selects;             /* the batch has a SELECT that will succeed */
    uint16_t database;        /* chosen by the last such SELECT */
};

struct transaction *transaction_create(void); /* NULL without memory */
void transaction_destroy(struct transaction *transaction);
/* False if the queue could not be executed within --memory with a further request of `size` bytes.
 * A short queue always has room. */
bool transaction_has_room(const struct transaction *transaction, struct node *node, size_t size);
/* Enters the queue's memory in the node's ledger, until transaction_destroy. Call it after queueing
 * a request of `size` bytes. */
void transaction_count_memory(struct transaction *transaction, struct node *node, size_t size);
/* Lets the transaction own the buffer of the request that is queued next, so that the arguments
 * need no copy. Returns where the caller must move the buffer; NULL if there is no room. */
struct buf *transaction_keep(struct transaction *transaction, size_t size);
/* Adds a command, whose arguments are copied. 0, TORC_ETOOBIG, TORC_ENOMEM. */
int transaction_queue(struct transaction *transaction, const struct command *command,
                      const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* Like transaction_queue in constant time, for a command whose buffer went to transaction_keep. The
 * work for each argument is left to transaction_arguments, which a helper should then call. `last`
 * is an additional argument, or NULL. Takes `arguments` over, unless there is no memory. */
int transaction_postpone(struct transaction *transaction, const struct command *command,
                         struct argument_list *arguments, const struct bytes *last) TORC_MUST_USE;
static inline bool transaction_has_postponed(const struct transaction *transaction)
{
    return buf_size(&transaction->postponed) > 0;
}
/* EXEC succeeds only if the key still has that state: see key_state. 0 or TORC_ENOMEM. */
int transaction_watch(struct transaction *transaction, struct bytes key,
                      struct bytes state) TORC_MUST_USE;
bool transaction_has_keys(const struct transaction *transaction);
/* The number of keys that the queued commands name, except for postponed commands. */
size_t transaction_key_count(const struct transaction *transaction);
/* Makes the slot of the key with that index the home slot, if there is such a key. */
void transaction_choose_home(struct transaction *transaction, size_t index);
/* Routes a transaction without keys to the slot of `key`. 0 or TORC_ENOMEM. */
int transaction_place(struct transaction *transaction, struct bytes key) TORC_MUST_USE;
/* The slot of all keys that the transaction names or watches. FRAME_NO_SLOT if it has no keys, keys
 * in several slots, or too many keys to check here. */
uint16_t transaction_slot(const struct transaction *transaction, const struct key_groups *groups);
/* True if the transaction names or watches a key that is moving to or from a key group, or has too
 * many keys to check here. */
bool transaction_names_moving_key(const struct transaction *transaction,
                                  const struct key_groups *groups);
/* Builds the batch, with `name` as its command. The caller frees the array, but not the arguments.
 * NULL without memory. Call it only once. */
struct bytes *transaction_arguments(struct transaction *transaction, const char *name,
                                    size_t *argc) TORC_MUST_USE;
/* True if the queue is large enough for transaction_consume. */
bool transaction_is_worth_consuming(const struct transaction *transaction);
/* See rewrite.consume, for the arguments that transaction_arguments has built. */
void transaction_consume(struct transaction *transaction, size_t after);

#endif
