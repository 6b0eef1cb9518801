/*
 * What a slot keeps of a named write, so that it is made once however often it is sent: see
 * replication/outcomes.h. Slot lock held.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_OUTCOME_H
#define TORC_NODE_REQUESTS_EXECUTE_OUTCOME_H

#include "node/commands/call.h"
#include "node/core/slot.h"
#include "node/requests/execute/command_to_execute.h"

struct node;

/* Answers a write that was made before with its first reply. Refuses one if there is no room for
 * its name. True if it has replied. */
bool outcome_answer_again(const struct slot *slot, const struct execution *execution,
                          struct reply_writer *writer);
/* For a transaction over slots whose home slot has no outcome of it. If the slot may have lost its
 * data since an earlier attempt, other slots may have committed that one. True if it has replied.
 */
bool outcome_refuse_if_lost(const struct node *node, const struct execution *execution);
/* For a transaction over slots that was undone, and has its reply. It leaves no outcome, so an
 * earlier attempt may yet be made: an error then becomes UNCERTAIN. */
void outcome_doubt_failure(struct buf *out, bool is_repeated);
/* The write has changed nothing. `before` is where its reply begins. */
void outcome_publish_unchanged(struct slot *slot, const struct execution *execution,
                               const struct call *call, size_t before);
/* True for an error which tells the client that nothing was executed, and to try again. */
bool reply_says_unexecuted(struct bytes reply);
/* What a slot keeps of a named write, to answer it again: its reply with its messages, which the
 * client's node may not have got. The result may lie in `storage`, which the caller frees. */
struct bytes outcome_of_write(const struct node *node, struct bytes reply, struct bytes messages,
                              struct buf *storage);

static inline struct bytes call_reply_from(const struct call *call, size_t before)
{
    const struct buf *out = call->reply->out;
    return (struct bytes){buf_head(out) + before, buf_size(out) - before};
}

#endif
