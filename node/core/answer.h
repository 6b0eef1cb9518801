/*
 * Replies, and the conditions under which they may leave this node: the replicas have acknowledged
 * what the replies depend on, and the node has not lost the lease under which the commands were
 * executed. The code that executes fills it in; the code that sends asks answer_state. One thread:
 * the worker that executes.
 */
#ifndef TORC_NODE_CORE_ANSWER_H
#define TORC_NODE_CORE_ANSWER_H

#include "base/buf.h"
#include "node/core/streams.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct worker;

/* Zeroed = empty. May be moved with answer_move. */
struct answer {
    struct buf bytes;
    struct buf messages; /* that the commands have sent: see commands/messages.h */
    struct ack_set acks; /* positions that the replicas must have acknowledged */
    unsigned count; /* replies in it; if they may not be sent, this many errors take their place */
    bool guarded;   /* at least one reply needs the lease */
    uint64_t term;  /* the term in which that command was executed */
    /* Nobody waits for it alone, so the effects that it waits for may be sent with later ones. */
    bool lazy;
};

/* The reply to the command just executed may leave only if this node has kept its lease since. */
static inline void answer_guard(struct answer *answer, uint64_t term)
{
    answer->guarded = true;
    answer->term = term;
}

/* True if there was no memory for a part of it. Then none of it may leave. */
static inline bool answer_is_incomplete(const struct answer *answer)
{
    return answer->bytes.failed || answer->messages.failed;
}

/* ACKS_DONE: the answer may leave now. ACKS_FAILED: it must never leave, because another node may
 * have taken over without these writes. ACKS_PENDING: ask again later; with `wake`, the worker is
 * woken at the next acknowledgement that the answer waits for. */
enum ack_state answer_state(const struct answer *answer, const struct worker *worker, bool wake);
/* Makes `answer` wait for everything that `part` waits for. Its bytes and its count do not
 * change. */
void answer_join(struct answer *answer, struct answer *part);
/* Moves an answer into an empty one. They exchange buffers, so that neither has to allocate. */
void answer_move(struct answer *to, struct answer *from);
/* Empties it, and keeps a buffer of at most `kept` bytes. Inline, because it runs once a batch. */
static inline void answer_reset(struct answer *answer, size_t kept)
{
    buf_reset(&answer->bytes, kept);
    if (answer->acks.count != 0) {
        ack_set_deinit(&answer->acks);
    }
    if (answer->messages.data != NULL) {
        buf_deinit(&answer->messages);
    }
    answer->count = 0;
    answer->guarded = false;
    answer->lazy = false;
}
void answer_deinit(struct answer *answer);

#endif
