/*
 * The result of a HOTKEYS session: how it travels between nodes, how the results of several nodes
 * add up, and the reply of HOTKEYS GET. docs/internals/protocol.md, "torc.hotkeys", is normative.
 * Pure.
 */
#ifndef TORC_NODE_HOTKEYS_PROFILE_REPORT_H
#define TORC_NODE_HOTKEYS_PROFILE_REPORT_H

#include "node/hotkeys/key_sketch.h"
#include "node/hotkeys/profile_options.h"
#include "node/resp/reply.h"

/* Which commands a total covers. Each scope includes the one before it. */
enum profile_scope { SCOPE_SAMPLED, SCOPE_SELECTED_SLOTS, SCOPE_ALL_SLOTS, PROFILE_SCOPES };

struct profile_report {
    struct profile_options options;
    bool active;
    uint64_t started_ms; /* wall clock */
    uint64_t duration_ms;
    uint64_t user_us, system_us; /* CPU time of the process */
    uint64_t totals[PROFILE_METRICS][PROFILE_SCOPES];
    struct key_ranking rankings[PROFILE_METRICS];
};

void profile_report_encode(const struct profile_report *report, struct buf *out);
/* Adds an encoded report to *sum, which starts zeroed. Options and start time are those of the
 * session that started last. 0, or TORC_ECORRUPT, which leaves *sum useless. */
int profile_report_merge(struct profile_report *sum, struct bytes encoded) TORC_MUST_USE;
void profile_report_reply(const struct profile_report *report, struct reply_writer *reply);

#endif
