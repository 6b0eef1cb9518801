/*
 * Collects the key groups that the nodes suggest in `INFO advice`. Each node sees only the
 * transactions that it coordinates, so suggestions that share a prefix are merged. Pure.
 */
#ifndef TORC_CLIENT_RING_ADVICE_H
#define TORC_CLIENT_RING_ADVICE_H

#include "base/buf.h"
#include "ring/view.h"

#include <stdint.h>

#define ADVICE_GROUPS_MAX 8
#define ADVICE_NAME_SIZE 32

/* Zeroed: empty. */
struct advice {
    size_t count;
    struct advised_group {
        char name[ADVICE_NAME_SIZE];
        uint64_t per_minute; /* transactions that cross slots */
        struct buf prefixes; /* quoted for a shell, each preceded by a space */
    } groups[ADVICE_GROUPS_MAX];
};

void advice_deinit(struct advice *advice);
/* Adds the suggestions in a node's reply to INFO. Skips malformed lines. */
void advice_read(struct advice *advice, struct bytes info);
/* Appends the command that adds the group. It names a node of the view, because the operator's own
 * -s may hold a password. */
void advice_write_command(struct buf *out, const struct advised_group *group,
                          const struct view *view);

#endif
