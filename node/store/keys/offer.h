/*
 * Lets a large string stay in the buffer in which it was received. The buffer's owner *offers* it
 * while it executes the commands in it. If this thread stores a string that nearly fills the
 * buffer, the buffer becomes that string's object: see table/object.h. Handlers notice nothing.
 *
 *      offer_reserve ─► receive ─► offer_begin ─► execute, buf_consume ─► offer_end
 *
 * Until offer_end the bytes stay valid and unchanged, even if another thread edits or deletes the
 * key. One thread, and one offer at a time.
 */
#ifndef TORC_NODE_STORE_KEYS_OFFER_H
#define TORC_NODE_STORE_KEYS_OFFER_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdbool.h>
#include <stddef.h>

#define OFFER_SIZE_MIN (64u * 1024) /* a smaller value arrives with one read, among others */

struct object;
struct object_draft;

/* Zeroed = nothing is offered. */
struct offer {
    struct buf *buffer;
    struct object *adopter; /* NULL = none so far */
};

/* As buf_reserve, but a new block has no more room than was asked for, and can be offered. */
int offer_reserve(struct buf *buffer, size_t size) TORC_MUST_USE;
/* Offers the buffer if it is suitable. Once it is adopted, its owner may only read and consume it,
 * until offer_end. */
void offer_begin(struct offer *offer, struct buf *buffer);
/* If the buffer was adopted, moves its readable bytes to a new block, or sets its `failed`. Does
 * nothing if nothing is offered. */
void offer_end(struct offer *offer);

/* If `bytes` lie in this thread's offer, and a string has adopted that, keeps them unchanged until
 * offer_release is called with the result. Otherwise NULL. */
void *offer_retain(struct bytes bytes);
void offer_release(void *retained); /* any thread */

/* Internal to the store: the draft's object, made of this thread's offer. NULL: the value must be
 * copied. */
struct object *offer_take(const struct object_draft *draft);

#endif
