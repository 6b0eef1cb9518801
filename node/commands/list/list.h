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

struct list_search {
    struct bytes wanted;
    enum list_end from;
    uint64_t matches;  /* after so many it ends; 0 = never */
    uint64_t look_max; /* values that it looks at; 0 = all */
};

/* Starts a cursor at the end where the search begins. Returns the most values that it looks at. */
size_t list_search_begin(const struct object *list, const struct list_search *search,
                         struct list_cursor *cursor);
/* As call_defer, before the list is searched. */
bool list_defer_search(struct call *call, const struct object *list,
                       const struct list_search *search);

#endif
