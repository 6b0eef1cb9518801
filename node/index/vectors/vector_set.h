/*
 * The vectors that one search has seen, by address. A mark in each vector would be faster, but
 * several threads search at once. Pure.
 */
#ifndef TORC_NODE_INDEX_VECTORS_VECTOR_SET_H
#define TORC_NODE_INDEX_VECTORS_VECTOR_SET_H

#include "base/attributes.h"
#include "node/index/vectors/stored_vector.h"

#include <stdbool.h>
#include <stddef.h>

/* A zeroed set is empty. */
struct vector_set {
    const struct stored_vector **places; /* open addressing, at most half full */
    size_t count, capacity;
};

void vector_set_deinit(struct vector_set *set);

/* Makes room for `more` vectors. 0 or TORC_ENOMEM. */
TORC_MUST_USE int vector_set_reserve(struct vector_set *set, size_t more);
/* Needs reserved room. False if the set has the vector already. */
bool vector_set_add(struct vector_set *set, const struct stored_vector *vector);

#endif
