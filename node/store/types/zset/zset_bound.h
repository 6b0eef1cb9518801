/*
 * The order of a sorted set: by score, and by the members' bytes where scores are equal. An entry
 * is a member with its score; a bound is a place between entries. Pure values.
 */
#ifndef TORC_NODE_STORE_TYPES_ZSET_ZSET_BOUND_H
#define TORC_NODE_STORE_TYPES_ZSET_ZSET_BOUND_H

#include "base/bytes.h"

#include <stdbool.h>
#include <string.h>

struct zset_entry {
    struct bytes member;
    double score; /* never NaN; -0 is stored as 0, which is equal */
};

enum zset_bound_kind {
    ZSET_BOUND_ENTRY,  /* by score and member */
    ZSET_BOUND_SCORE,  /* by score alone */
    ZSET_BOUND_MEMBER, /* by member alone, for sets where all scores are equal */
};

struct zset_bound {
    enum zset_bound_kind kind;
    bool behind; /* true: the bound is after entries equal to `entry`; false: before */
    struct zset_entry entry;
};

/* < 0, 0 or > 0, as memcmp. If one member begins with the other, the longer one is greater. */
static inline int member_compare(struct bytes a, struct bytes b)
{
    size_t both = a.size < b.size ? a.size : b.size;
    int compared = both == 0 ? 0 : memcmp(a.data, b.data, both);
    return compared != 0 ? compared : (a.size > b.size) - (a.size < b.size);
}

/* True if the entry lies before the bound. */
static inline bool zset_lies_before(struct zset_entry entry, const struct zset_bound *bound)
{
    if (bound->kind != ZSET_BOUND_MEMBER && entry.score != bound->entry.score) {
        return entry.score < bound->entry.score;
    }
    if (bound->kind == ZSET_BOUND_SCORE) {
        return bound->behind;
    }
    int compared = member_compare(entry.member, bound->entry.member);
    return compared < 0 || (compared == 0 && bound->behind);
}

#endif
