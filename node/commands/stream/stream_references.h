/*
 * KEEPREF, DELREF and ACKED: what XDELEX, XACKDEL and trims do with an entry that a consumer group
 * still refers to. A group refers to its pending entries, and to the entries that it has not read
 * yet.
 */
#ifndef TORC_NODE_COMMANDS_STREAM_STREAM_REFERENCES_H
#define TORC_NODE_COMMANDS_STREAM_STREAM_REFERENCES_H

#include "node/commands/stream/stream_group.h"

enum reference_rule {
    RULE_NOT_GIVEN, /* as RULE_KEEPREF */
    RULE_KEEPREF,   /* the entry is removed, and stays pending */
    RULE_DELREF,    /* the entry is removed, also from every group's pending entries */
    RULE_ACKED,     /* the entry is not removed */
};

/* If the argument names a rule and *rule is RULE_NOT_GIVEN, sets *rule and returns true. */
bool reference_rule_parse(const struct call *call, size_t index, enum reference_rule *rule);
static inline bool reference_rule_minds_groups(enum reference_rule rule)
{
    return rule == RULE_DELREF || rule == RULE_ACKED;
}

/* All groups have read the entries up to this id. */
struct stream_id references_read_by_all(const struct stream *stream);
/* True if a group has the entry pending. */
bool references_pending(const struct stream *stream, struct stream_id id);
static inline bool references_exist(const struct stream *stream, struct stream_id id)
{
    return stream_id_compare(id, references_read_by_all(stream)) > 0 ||
           references_pending(stream, id);
}
/* Pending entries of all groups together. */
uint64_t references_pending_count(const struct stream *stream);

/* These two acknowledge entries in all groups, and record the effects. The first takes the entries
 * with these ids, and the second the stream's entries up to `last`. `stream` is the value of the
 * call's key. They need no memory. */
void references_drop(struct call *call, struct stream *stream, const struct id_list *ids);
void references_drop_up_to(struct call *call, struct stream *stream, struct stream_id last);

#endif
