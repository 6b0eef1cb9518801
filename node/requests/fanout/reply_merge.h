/*
 * Merges the replies to the parts of a command into the one reply that the client gets. A command's
 * row in node/command_table/ names one of the merges below. Pure.
 */
#ifndef TORC_NODE_REQUESTS_FANOUT_REPLY_MERGE_H
#define TORC_NODE_REQUESTS_FANOUT_REPLY_MERGE_H

#include "base/buf.h"
#include "node/commands/command.h"
#include "node/resp/reply.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct prng;

struct part_replies {
    enum command_route route;
    const struct reply_merge *merge;
    struct buf *items; /* by part; an empty one stands for "out of memory" */
    size_t count;
    size_t own; /* this node's part, or 0. Its error is preferred: others may run another release */
    const uint32_t *part_of; /* merge_by_key: by key, the part that has its reply */
    size_t key_count;
    size_t begun_parts, merged_keys; /* by reply_merge_ahead */
    uint64_t *weights;               /* by part, its node's number of keys; NULL: all are equal */
    struct prng *prng;               /* merge_random */
    const struct key_groups *groups; /* merge_scan */
    size_t page_size;                /* merge_scan: the most keys to return; 0 = any number */
};

struct reply_merge {
    /* Writes the reply. With ROUTE_ALL_NODES some of the parts may be errors, but never all. */
    void (*write)(const struct part_replies *parts, struct reply_writer *writer);
    bool may_take_long; /* it copies whole replies, so a helper merges large ones */
    bool needs_weights;
};

extern const struct reply_merge merge_ok;        /* +OK */
extern const struct reply_merge merge_sum;       /* adds up integers */
extern const struct reply_merge merge_ok_or_sum; /* +OK if any part says so; else as merge_sum */
extern const struct reply_merge merge_by_key;  /* MGET: array elements, in the order of the keys */
extern const struct reply_merge merge_arrays;  /* concatenates arrays */
extern const struct reply_merge merge_union;   /* arrays of strings: each string once, sorted */
extern const struct reply_merge merge_largest; /* arrays of integers: the largest at each index */
extern const struct reply_merge merge_counts;  /* PUBSUB NUMSUB: adds up the count of each name */
extern const struct reply_merge merge_texts;   /* concatenates bulk or verbatim strings */
extern const struct reply_merge merge_first;   /* the first reply that is a string, or null */
extern const struct reply_merge merge_random; /* a string, chosen at random by `weights`, or null */
extern const struct reply_merge merge_scan;   /* see scan_merge.h */

static inline bool part_is_error(const struct buf *reply)
{
    return buf_size(reply) == 0 || *buf_head(reply) == '-';
}

/* Writes the error that fails the command, or else the merged reply. May consume the items. */
void reply_merge(const struct part_replies *parts, struct reply_writer *writer);
/* For merge_by_key. Writes as much of the reply as the first `ready` parts allow, and frees those
 * that are used up. The writer must have nothing but this reply. reply_merge writes the rest, or
 * replaces all by an error. */
void reply_merge_ahead(struct part_replies *parts, size_t ready, struct reply_writer *writer);

#endif
