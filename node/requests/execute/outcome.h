/*
 * A slot remembers the *outcome* (the reply) of each write with a request ID, so that a retry is
 * answered without being applied again: see replication/outcomes.h. Slot lock held.
 */
#ifndef TORC_NODE_REQUESTS_EXECUTE_OUTCOME_H
#define TORC_NODE_REQUESTS_EXECUTE_OUTCOME_H

#include "node/commands/call.h"
#include "node/core/slot.h"
#include "node/requests/execute/command_to_execute.h"

struct node;

/* Answers a retry with the reply to its first attempt. Refuses a new write if there is no room for
 * its request ID. True if it has replied. */
bool outcome_answer_again(const struct node *node, const struct slot *slot,
                          const struct execution *execution, struct reply_writer *writer);
/* For a retried transaction over slots whose home slot (that of its first key) has no outcome for
 * it. If the home slot may have lost data since the first attempt, other slots may have committed
 * that attempt. Then this replies UNCERTAIN, and returns true. */
bool outcome_refuse_if_lost(const struct node *node, const struct execution *execution);
/* For an attempt that ends without an outcome: it was refused before its slot had looked its ID up,
 * or it is a transaction over slots that was undone. An earlier attempt may have been executed, or
 * may still be. So if this is a retry, its error in `out` is changed to UNCERTAIN. */
void outcome_doubt_failure(struct buf *out, bool is_repeated);
/* For a write that has changed nothing. True: its outcome must not be published, and this copy has
 * kept as much of it as a retry needs. `reply` is that of outcome_of_write, so that a script which
 * has published does not count as refused. `slot_refuses`: see write_check_slot. Slot lock held. */
bool outcome_keep_refusal(const struct node *node, struct slot *slot,
                          const struct request_id *request_id, struct bytes reply,
                          bool slot_refuses);
/* Records the outcome of a write that has changed nothing. `before` is the offset of its reply. */
void outcome_publish_unchanged(struct slot *slot, const struct execution *execution,
                               const struct call *call, size_t before);
/* True for an error which tells the client that nothing was executed, and to try again. */
bool reply_says_unexecuted(struct bytes reply);
/* The outcome to record for a write: its reply, and the messages that it published, which the
 * client's node may not have received. The result may point into `storage`, which the caller
 * frees. `request_id` may be NULL. */
struct bytes outcome_of_write(const struct request_id *request_id, struct bytes reply,
                              struct bytes messages, struct buf *storage);

static inline struct bytes call_reply_from(const struct call *call, size_t before)
{
    const struct buf *out = call->reply->out;
    return (struct bytes){buf_head(out) + before, buf_size(out) - before};
}

#endif
