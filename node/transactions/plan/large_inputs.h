/*
 * The steps that let a command with TRAIT_COMBINES leave large inputs in their slot. `torc.fetch`
 * replies the inputs of one slot, or only their size if they are large together. `torc.combine`
 * then takes copies of the other inputs to that slot, and executes the command there.
 *
 *      slot's keyspace ── lends the large inputs ──► scratch keyspace ◄── copies of the others
 *                                                          │
 *                                 the reply, the result to store, and the keys that were missed
 *
 * Both steps only read. The copies and the result never enter the slot's keyspace, so replicas,
 * events, tenants and WATCH see nothing of them. docs/internals/protocol.md, "Transactions over
 * slots", has the formats.
 */
#ifndef TORC_NODE_TRANSACTIONS_PLAN_LARGE_INPUTS_H
#define TORC_NODE_TRANSACTIONS_PLAN_LARGE_INPUTS_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct command;
struct node;
struct plan;

/* Adds torc.fetch to the round, for distinct keys of one slot. Its reply is an array with a dump
 * for each key, or null for a missing one. With `only_small`, large values are not copied: the
 * reply is then their bytes of memory. 0, TORC_ETOOBIG, TORC_ENOMEM. */
int large_inputs_add_fetch(struct plan *plan, const struct node *node, const struct bytes *keys,
                           size_t count, bool only_small) TORC_MUST_USE;

/* Adds torc.fetch for only the size of a value. 0 or TORC_ENOMEM. */
int large_inputs_add_sizing(struct plan *plan, const struct node *node,
                            struct bytes key) TORC_MUST_USE;
/* True if the reply to that step shows a large value. */
bool large_inputs_is_large(struct bytes element);

struct combine_step {
    const struct bytes *staying; /* distinct keys of one slot; at least one */
    size_t staying_count;
    const struct bytes *copies; /* a key and its dump, for each other input that exists */
    size_t copy_count;          /* of pairs */
    const struct bytes *argv;   /* the client's command */
    size_t argc;
};

/* Adds torc.combine to the round. Large arguments are borrowed until the round's steps are dropped.
 * 0, TORC_ETOOBIG, TORC_ENOMEM. */
int large_inputs_add_combine(struct plan *plan, const struct node *node,
                             const struct combine_step *step) TORC_MUST_USE;

/* A *bound* is an input outside of which no member matters to the command. Its other inputs can be
 * *narrowed* to the members that the bound has too. */
enum bound_rule { BOUND_NONE, BOUND_ANY_INPUT, BOUND_FIRST_INPUT };
enum bound_rule large_inputs_bound_rule(const struct command *command);

struct narrowing_step {
    const struct command *command; /* the client's */
    struct bytes key;              /* the input to narrow */
    struct bytes bound;
    struct bytes bound_dump; /* data is NULL if the bound is missing */
};

/* Adds a torc.combine whose result to store is the narrowed input. Otherwise as
 * large_inputs_add_combine. */
int large_inputs_add_narrowing(struct plan *plan, const struct node *node,
                               const struct narrowing_step *step) TORC_MUST_USE;

/* Borrowed from the reply to torc.combine. */
struct combine_result {
    struct bytes reply;  /* to the client's command */
    struct bytes stored; /* a reply: the destination's dump, null, or an error */
    struct bytes misses; /* a bulk string for each key that was missed */
};

/* `element` is the reply to torc.combine. If that is an error, it becomes the command's reply. */
struct combine_result large_inputs_read_result(struct bytes element);

#endif
