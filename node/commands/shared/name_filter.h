/*
 * Replies with the names that match a client's glob pattern, for KEYS, SCAN and PUBSUB CHANNELS.
 * These see their names under a lock for which workers wait, and one match may take any time. So a
 * name that is not decided quickly is copied, and matched once the lock is free. One thread.
 */
#ifndef TORC_NODE_COMMANDS_SHARED_NAME_FILTER_H
#define TORC_NODE_COMMANDS_SHARED_NAME_FILTER_H

#include "node/commands/call.h"

/* Zeroed, except for the first two fields. */
struct name_filter {
    const struct bytes *pattern; /* NULL: all names match */
    struct reply_writer *writer; /* gets a bulk for each name that matches */
    size_t count;                /* of those */
    uint64_t steps;              /* taken since name_filter_settle */
    struct buf undecided;
};

/* May be called under any lock. */
void name_filter_add(struct name_filter *filter, struct bytes name);
/* Must follow the last name_filter_add, and frees all. False: the meter has stopped the call. */
bool name_filter_settle(struct name_filter *filter, struct call *call) TORC_MUST_USE;

#endif
