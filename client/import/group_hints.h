/*
 * Suggests key groups for a dry run. It finds the prefixes of known job queues, and of lists and
 * streams that never expire, which could not be rebuilt after an eviction. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_GROUP_HINTS_H
#define TORC_CLIENT_IMPORT_GROUP_HINTS_H

#include "rdb/rdb_file.h"
#include "ring/view/key_groups.h"

#define GROUP_HINTS_MAX 64
#define GROUP_HINT_PREFIX_SIZE_MAX 64 /* the limit of a key group's prefix */

struct group_hint {
    const char *program; /* the job queue's name; static; NULL = not recognized */
    char prefix[GROUP_HINT_PREFIX_SIZE_MAX + 1];
};

/* Zeroed = none. */
struct group_hints {
    struct group_hint items[GROUP_HINTS_MAX]; /* no prefix begins with another */
    size_t count;
    bool has_more;
};

/* Suggests nothing for a key that is in one of `groups`, and no prefix that would overlap theirs.
 * `groups` may be NULL. */
void group_hints_add(struct group_hints *hints, const struct key_groups *groups,
                     const struct rdb_record *key);
/* Appends a heading and a shell command for each suggested group; nothing if there are no hints. */
void group_hints_write(const struct group_hints *hints, struct buf *out);

#endif
