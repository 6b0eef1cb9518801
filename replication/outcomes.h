/*
 * Makes retried writes safe, by remembering which *idempotent* writes a slot has executed and what
 * it replied (the *outcome*). Those have a request ID, from the node that forwarded them or from
 * their client (TORC.ONCE). When the reply to an idempotent write is lost, the sender retries, and
 * gets the stored reply instead of a second execution. The primary sends outcomes to its members
 * with the effects, so every copy has them. Pure; the caller holds the slot's lock.
 *
 *      origin    a client, or one thread of one run of a forwarding node
 *      id        the number of the write; an origin counts its writes
 *      settled   the origin will not retry writes with lower ids, in any slot
 *
 * A slot knows an origin in one of two forms: as a list of outcomes, or as one bit. The bit
 * replaces the list when the node has heard, in any slot, that all those outcomes are settled. It
 * refers to the node's table of senders (senders.h), so a delayed duplicate is still refused. The
 * origin's next write to the slot makes it a list again. docs/internals/proof.md says why that is
 * safe.
 */
#ifndef TORC_REPLICATION_OUTCOMES_H
#define TORC_REPLICATION_OUTCOMES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A longer reply is not stored: a retry is only told that the write was executed. */
#define OUTCOME_REPLY_SIZE_MAX 1024
/* Stored instead of a longer reply if the write has changed nothing. A retry may then execute the
 * write again. */
#define OUTCOME_UNCHANGED BYTES_LITERAL("?")
#define REQUEST_ID_SIZE 24 /* bytes of an encoded request ID */
/* This bit is set in the origin of every client, and clear in that of every node. */
#define REQUEST_ID_OF_CLIENT (UINT64_C(1) << 63)
/* A slot knows at most so many clients, since each refill and checkpoint names them all. Nodes are
 * few, and have no such limit. */
#ifdef TORC_TINY_LIMITS
#define OUTCOME_CLIENTS_MAX 8
#else
#define OUTCOME_CLIENTS_MAX 256
#endif

/* Identifies a write. */
struct request_id {
    uint64_t origin;
    uint64_t id; /* 1 is the first */
    uint64_t settled;
};

void request_id_encode(struct buf *out,
                       const struct request_id *request_id); /* appends REQUEST_ID_SIZE bytes */
/* Reads a request ID from the front of `input`, and moves `input` past it. 0 or TORC_ECORRUPT (cut
 * short, id 0). */
int request_id_decode(struct bytes *input, struct request_id *out) TORC_MUST_USE;

struct outcome_pool;             /* see outcome_pool.h */
struct outcomes;                 /* NULL = none; outcomes_note allocates and moves it */
#define OUTCOMES_USUAL_BYTES 160 /* with two origins; so much is worth a prefetch */

void outcomes_destroy(struct outcomes *outcomes); /* NULL is allowed */
/* Returns the reply to the write with that ID, borrowed until the next change. data NULL: the write
 * was not made here, or is settled. Size 0: it was made, and its reply was too long to keep.
 * `outcomes` may be NULL. */
struct bytes outcomes_find(const struct outcomes *outcomes, const struct request_id *request_id);
/* True if a later write of the same origin has declared this write settled. The request is then a
 * stale duplicate, delayed on another connection, and must not be executed. It is always true for a
 * write whose outcome was forgotten before it had aged. */
bool outcomes_settled(const struct outcomes *outcomes, const struct request_id *request_id);
/* True if the slot has executed a later write of the same origin, and will not execute that one
 * again. Executing this write now would reverse their order. */
bool outcomes_overtaken(const struct outcomes *outcomes, const struct request_id *request_id);
/* True if the origin is a client that the slot does not know, and there is no room for another
 * client until some outcomes have aged. Only a primary asks this: a replica keeps whatever it is
 * sent. */
bool outcomes_full(const struct outcomes *outcomes, const struct request_id *request_id);
/* Records the reply to a write, and forgets the origin's writes below request_id->settled. It may
 * forget the settled writes of other origins too. `pool` is always the same, and outlives the
 * outcomes. 0 or TORC_ENOMEM. */
int outcomes_note(struct outcomes **outcomes, struct outcome_pool *pool,
                  const struct request_id *request_id, struct bytes reply) TORC_MUST_USE;
/* Forgets the outcomes of the origins that have settled all theirs, and frees spare memory. */
void outcomes_trim(struct outcomes **outcomes);
/* Forgets the outcomes that already existed at the previous call, and trims the rest. So the
 * interval between calls must be longer than any sender keeps retrying. */
void outcomes_age(struct outcomes **outcomes);

typedef void outcomes_visitor(void *context, const struct request_id *request_id,
                              struct bytes reply);
/* Calls `visit` with all that another copy must note. That is each outcome; and for an origin that
 * has settled all its outcomes, its highest settled id, with an empty reply. `outcomes` may be
 * NULL. */
void outcomes_each(const struct outcomes *outcomes, outcomes_visitor *visit, void *context);

#endif
