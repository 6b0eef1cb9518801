/*
 * What the handlers of lists share: ends, replies, and removing values from an end.
 */
#ifndef TORC_NODE_COMMANDS_LIST_LIST_H
#define TORC_NODE_COMMANDS_LIST_LIST_H

#include "node/commands/call.h"
#include "node/store/types/list/list.h"

/* Reads LEFT or RIGHT at argument `index`. Otherwise replies with a syntax error. */
bool list_end_parse(struct call *call, size_t index, enum list_end *out) TORC_MUST_USE;

/* Replies with an array of the `count` values nearest to an end, and removes them. They must exist.
 * The caller records the effect. */
void list_pop_values(struct call *call, struct bytes key, uint64_t hash, struct object *list,
                     enum list_end end, size_t count);

/* The same for one value, which is replied without an array. */
void list_pop_value(struct call *call, struct bytes key, uint64_t hash, struct object *list,
                    enum list_end end);

/* The value at an end of a list. Borrowed from the list, or from `scratch`. */
struct bytes list_value_at_end(const struct object *list, enum list_end end,
                               struct number_scratch *scratch);
/* As call_defer_copy, for that value. */
bool list_defer_value_at_end(struct call *call, const struct object *list, enum list_end end);

/* As call_defer, before the whole list is searched for a value. */
bool list_defer_search(struct call *call, const struct object *list, struct bytes wanted);

#endif
