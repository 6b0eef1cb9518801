/*
 * A request is *abandoned* once nobody waits for its reply: its client was killed or has reset the
 * connection, its peer has cancelled it or is gone, or its transaction has let go of it. An
 * abandoned read that takes long is ended. Other requests go on, because a client may send a
 * pipeline and close its socket.
 *
 * The requests of a killed client are also *withdrawn*: they are dropped unless their execution has
 * begun. FRAME_CANCEL withdraws a forwarded write: see client_review.h.
 *
 * Abandoning only sets a flag. Those who do the long work look at it, and decide whether the
 * request only reads (node->only_reads):
 *
 *   a helper        does not begin the read, or stops it: helpers_task_is_abandoned
 *   a coordinator   aborts the transaction, and abandons its steps
 *   a link          answers the peer's next FRAME_WORKING with FRAME_CANCEL
 *
 * So short requests cost nothing, and a cancel cannot overtake its request.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_ABANDON_H
#define TORC_NODE_REQUESTS_MACHINE_ABANDON_H

#include "node/requests/machine/request.h"

/* Any thread may read the flag while the request lives. A part shares that of its parent. */
static inline const _Atomic bool *request_abandoned_flag(const struct request *request)
{
    return request->parent != NULL ? &request->parent->is_abandoned : &request->is_abandoned;
}

static inline bool request_is_abandoned(const struct request *request)
{
    return atomic_load_explicit(request_abandoned_flag(request), memory_order_relaxed);
}

/* True if the request may be a merged transaction for which other clients still wait. */
static inline bool request_may_carry_others(const struct request *request)
{
    if (requester_is_peer(request->requester)) {
        return (request->command->flags & COMMAND_TOGETHER) != 0;
    }
    /* A client's own request has its slots, and a merged one has none. */
    const struct request_rare *rare = request_rare(request);
    return rare->member != NULL && buf_size(&rare->member_slots) == 0 && !request->silent;
}

/* True if the request is to be dropped. A command on several slots is not cut short once a part has
 * begun. Nor is the retry of a merged transaction dropped: an earlier attempt may have been
 * executed, so the members of all other clients would get UNCERTAIN. */
static inline bool request_is_withdrawn(const struct request *request)
{
    const struct request *whole = request->parent != NULL ? request->parent : request;
    if (!whole->is_withdrawn || whole->has_begun_part) {
        return false;
    }
    return request_repeat_epoch(request) == 0 || !request_may_carry_others(request);
}

/* Not for a part, and calls nothing back. A blocking command needs blocking_abandon too. */
static inline void request_abandon(struct request *request)
{
    assert(request->parent == NULL);
    atomic_store(&request->is_abandoned, true);
}

#endif
