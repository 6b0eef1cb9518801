/*
 * What a transaction over several slots does, in rounds of steps. A step is a batch of commands in
 * one slot (batch.h); the steps of a round are executed at the same time, those of the next one
 * when all have replied. It knows no network: the coordinator executes the steps.
 *
 * A command whose keys are in several slots is made of steps as well: its values are brought
 * together, it is executed on them here, and what it has changed is written back.
 *
 * A command on all nodes is a round of its own, with one step that has no slot: see all_nodes.h.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_H
#define TORC_NODE_TRANSACTIONS_PLAN_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "ring/key_groups.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct call_tally;
struct command;
struct transaction_clock;
struct read_keys;
struct session;
struct worker;

struct step {
    struct step *next;
    const struct command *command; /* of a step on all nodes, which has no batch; else NULL */
    uint16_t slot;                 /* FRAME_NO_SLOT for such a step */
    int protocol;                  /* of its replies */
    struct transaction *batch;     /* owned; has what argv borrows */
    struct bytes *argv;            /* the batch as one command; owned */
    size_t argc;
    struct buf reply;    /* to be filled in */
    struct buf request;  /* for the coordinator */
    bool asked, replied; /* for the coordinator */
    struct bytes left;   /* of the reply: what the plan has not used yet */
};

struct plan;

/* What a script may assume instead of waiting for replies: see core/script_calls.h. It is less each
 * time that it was misled. */
enum script_caution {
    CAUTION_NONE,
    CAUTION_SOME, /* it splits no moves, and guesses nothing in loops */
    CAUTION_AWAITS_ALL,
};

/* Of a transaction. */
struct plan_origin {
    struct worker *worker;
    const struct key_groups *groups; /* by which it finds the slots */
    uint16_t home;                   /* its home slot */
    uint16_t database;               /* in which it begins */
    int protocol;                    /* of the replies */
    struct transaction_clock *clock; /* for what the plan executes itself; borrowed */
    struct buf *messages;            /* where a script puts its own: see plan_messages */
    struct call_tally *tally;        /* the same for its calls; NULL outside of scripts */
    struct read_keys *reads;         /* gets the keys that it reads; may be NULL */
    struct session *direct; /* stands for a client of the direct port; NULL for any other */
    enum script_caution caution;
    bool is_large; /* its request: a worker does only the light rounds of its scripts */
};
/* The session of the commands that the plan executes itself. */
struct session *plan_session(const struct plan_origin *origin);
/* `argv` is a command, or a batch of them; borrowed until transaction_plan_destroy. NULL without
 * memory. */
struct plan *transaction_plan_create(const struct plan_origin *origin, const struct bytes *argv,
                                     size_t argc) TORC_MUST_USE;
/* This and the next: if the plan has a script, only on origin->worker. */
void transaction_plan_destroy(struct plan *plan);
/* Begins anew: what the steps have done before was undone. */
void plan_restart(struct plan *plan);

enum plan_state {
    PLAN_STEPS,      /* there are steps to do: plan_steps */
    PLAN_LONG,       /* the next part takes too long for a worker: call again on a helper */
    PLAN_AGAIN,      /* a script was misled: undo everything, and call plan_restart */
    PLAN_AGAIN_LONG, /* the same, because a command takes too long: call only on helpers then */
    PLAN_DONE,       /* the reply is complete */
    PLAN_FAILED      /* nothing is to be kept of what was done; the reply says why */
};
/* Call it first, and when all steps of the last round have their replies. `thread` is the calling
 * worker or helper; after a helper, only helpers may call until plan_restart or plan_is_light. */
enum plan_state plan_next(struct plan *plan, struct worker *thread) TORC_MUST_USE;
/* True if the steps are a small round of a script, after which a worker may call plan_next. */
bool plan_is_light(const struct plan *plan);
/* True if its scripts have written as much as a large request does. */
bool plan_has_written_much(const struct plan *plan);
/* The scripts among its commands, as bits of enum script_kind. Before plan_next. */
unsigned plan_script_kinds(const struct plan *plan);
/* About how often the rest of the plan copies the values that it has been given. */
unsigned plan_copies(const struct plan *plan);
/* Makes this error the reply. Returns PLAN_FAILED. */
enum plan_state plan_fail(struct plan *plan, const char *error);
struct step *plan_steps(const struct plan *plan);
/* True if no steps are expected after these. A script may want more if it has guessed wrong. */
bool plan_is_last_round(const struct plan *plan);
/* The database of all steps of the round: SELECT ends a round. */
uint16_t plan_database(const struct plan *plan);
/* The reply to the client; may be taken. */
struct buf *plan_reply(struct plan *plan);
/* After PLAN_FAILED: if a slot has refused an EXEC, puts the reply into the words of Redis. */
void plan_explain_failure(struct plan *plan);
/* What is to be published once the transaction is decided: see commands/messages.h. */
struct buf *plan_messages(struct plan *plan);
/* The transaction is decided: counts its commands. See core/call_tally.h. */
void plan_commit_tally(struct plan *plan, struct worker *thread);

/* For combine.c: adds a command to the round, in the slot of its first key or in any; forgets the
 * steps of the last round; and takes the next reply from a slot. */
int plan_add(struct plan *plan, const struct command *command, const struct bytes *argv,
             size_t argc) TORC_MUST_USE;
int plan_add_at(struct plan *plan, uint16_t slot, const struct command *command,
                const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* Large arguments are not copied, but borrowed until the steps are forgotten. */
int plan_add_borrowing(struct plan *plan, const struct command *command, const struct bytes *argv,
                       size_t argc) TORC_MUST_USE;
void plan_clear_steps(struct plan *plan);
struct bytes plan_take(struct plan *plan, uint16_t slot);
const struct key_groups *plan_groups(const struct plan *plan);
static inline uint16_t plan_slot(const struct plan *plan, struct bytes key)
{
    return key_groups_slot(plan_groups(plan), key);
}

#endif
