/*
 * What becomes of an entry that a consumer group refers to, when XDELEX, XACKDEL or a trim is to
 * remove it. A group refers to the entries that it has pending, and to those that it has not read.
 */
#ifndef TORC_NODE_COMMANDS_STREAM_REFERENCES_H
#define TORC_NODE_COMMANDS_STREAM_REFERENCES_H

#include "node/commands/stream_group.h"

enum reference_rule {
    RULE_NOT_GIVEN, /* as RULE_KEEPREF */
    RULE_KEEPREF,   /* the entry is removed, and stays pending */
    RULE_DELREF,    /* it is removed, and is no longer pending in any group */
    RULE_ACKED,     /* it is not removed */
};

/* True if the argument names a rule and none was given before. Then *rule is that. */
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

/* `stream` is that of the call's key. Both acknowledge entries in all groups, and record the
 * effects: those with these ids, or those in the stream up to `last`. They need no memory. */
void references_drop(struct call *call, struct stream *stream, const struct id_list *ids);
void references_drop_up_to(struct call *call, struct stream *stream, struct stream_id last);

#endif
