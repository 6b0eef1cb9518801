/* Sorts members into the order of a sorted set. Pure. */
#ifndef TORC_NODE_STORE_TYPES_ZSET_ZSET_SORT_H
#define TORC_NODE_STORE_TYPES_ZSET_ZSET_SORT_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stddef.h>

/* The score stands in the array, because it nearly always decides. */
struct scored {
    double score;
    void *member; /* in any form */
};

typedef struct bytes member_reader(const void *member);

/* Takes linear time if the items are in order, or in reverse order. 0 or TORC_ENOMEM (nothing
 * changed). */
int zset_sort(struct scored *items, size_t count, member_reader *bytes_of_member) TORC_MUST_USE;

#endif
