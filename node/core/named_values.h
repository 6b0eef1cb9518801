/*
 * The stored values that a request has named, each counted once. A request may use memory in
 * proportion to them: see headroom.h. One thread.
 */
#ifndef TORC_NODE_CORE_NAMED_VALUES_H
#define TORC_NODE_CORE_NAMED_VALUES_H

#include <stddef.h>
#include <stdint.h>

struct call;
struct invocation;

#define VALUE_COPIES 3 /* a value that a script returns is in Lua, and in two replies */

/* Zeroed = none. */
struct named_values {
    struct named_value {
        uint64_t hash;    /* of the key; 0 = an empty place */
        uint64_t replied; /* see named_values_add_reply */
    } * table;            /* with open addressing */
    size_t capacity, count;
    int64_t weight; /* the bytes that their copies may take together */
};

/* The weight of the values that one command names. */
struct named_weight {
    int64_t all;
    int64_t sources; /* the values that it only reads */
};

void named_values_deinit(struct named_values *values);
/* Call it before a handler. Adds the values of the call's keys. Returns their weight, also of those
 * that were added before. */
struct named_weight named_values_add(struct named_values *values, const struct call *call);
/* Call it after a handler that has written. What the request has made itself gets no weight, or a
 * script could raise its entitlement without end. */
void named_values_exclude(struct named_values *values, const struct call *call);
/* For a script over slots, which knows values only by the replies that it gets. A reply of `size`
 * bytes adds only what it has beyond the largest earlier reply for one of its keys. */
void named_values_add_reply(struct named_values *values, const struct invocation *read,
                            size_t size);

#endif
