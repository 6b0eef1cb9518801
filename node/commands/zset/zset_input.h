/*
 * What ZUNION, ZINTER and ZDIFF read: a key with a sorted set, a key with a set (each member has a
 * score of 1), or an absent key. Only this file knows which types are accepted.
 */
#ifndef TORC_NODE_COMMANDS_ZSET_ZSET_INPUT_H
#define TORC_NODE_COMMANDS_ZSET_ZSET_INPUT_H

#include "node/commands/call.h"
#include "node/store/types/zset/zset.h"

struct zset_input {
    const struct object *object; /* NULL if the key is absent */
    size_t count;                /* number of members */
    size_t position;             /* among the arguments */
    double weight;
};

/* Opens the keys at arguments first to first + count - 1, with a weight of 1. False after it has
 * replied that a key has another type. Borrowed until the keyspace changes. */
bool zset_inputs_open(struct call *call, size_t first, size_t count,
                      struct zset_input *inputs) TORC_MUST_USE;

/* False if the member is absent. */
bool zset_input_score(const struct zset_input *input, struct bytes member, double *score);

/* Visits the members in any order, until the visitor returns false. */
typedef bool zset_input_visitor(void *context, struct zset_entry entry);
void zset_input_visit(const struct zset_input *input, zset_input_visitor *visit, void *context);

#endif
