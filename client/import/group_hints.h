/*
 * Finds the prefixes that would gain from a key group: those of known job queues, and those with
 * lists or streams that never expire, which eviction would lose for good. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_GROUP_HINTS_H
#define TORC_CLIENT_IMPORT_GROUP_HINTS_H

#include "rdb/rdb_file.h"

#define GROUP_HINTS_MAX 64
#define GROUP_HINT_PREFIX_SIZE_MAX 64 /* as a group takes them */

struct group_hint {
    const char *program; /* static; NULL = none is known */
    char prefix[GROUP_HINT_PREFIX_SIZE_MAX + 1];
};

/* Zeroed = none. */
struct group_hints {
    struct group_hint items[GROUP_HINTS_MAX]; /* no prefix begins with another */
    size_t count;
    bool has_more;
};

void group_hints_add(struct group_hints *hints, const struct rdb_record *key);
/* Appends a command for each group, quoted for a shell, and a heading; nothing if there is none. */
void group_hints_write(const struct group_hints *hints, struct buf *out);

#endif
