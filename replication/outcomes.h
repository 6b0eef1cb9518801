/*
 * The outcomes of named writes: which of them were made in a slot, and what was replied. A write
 * has a name if another node forwarded it, or if its client named it (TORC.ONCE). When the answer
 * to a named write is lost, the sender asks again, and the write is not made twice. Each copy of a
 * slot has its outcomes; the primary sends them to its members with the effects. Pure; the slot's
 * lock.
 *
 *      origin    one thread of one run of a node that forwards, or one client
 *      id        the number of the write; an origin counts its writes
 *      settled   writes with lower ids have been answered for good
 */
#ifndef TORC_REPLICATION_OUTCOMES_H
#define TORC_REPLICATION_OUTCOMES_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A longer reply is not kept: who asks again is told that the write was made. */
#define OUTCOME_REPLY_SIZE_MAX 1024
/* Stands for such a reply if the write has changed nothing. It may then be executed again. */
#define OUTCOME_UNCHANGED BYTES_LITERAL("?")
#define WRITE_NAME_SIZE 24 /* bytes of an encoded name */
/* This bit is set in the origin of every client, and clear in that of every node. */
#define WRITE_NAME_OF_CLIENT (UINT64_C(1) << 63)
/* A slot keeps outcomes of so many clients, at some 150 bytes each. Nodes are few and have no such
 * limit. */
#ifdef TORC_TINY_LIMITS
#define OUTCOME_CLIENTS_MAX 8
#else
#define OUTCOME_CLIENTS_MAX 256
#endif

/* The name of a write. */
struct write_name {
    uint64_t origin;
    uint64_t id; /* 1 is the first */
    uint64_t settled;
};

void write_name_encode(struct buf *out,
                       const struct write_name *write_name); /* appends ONCE_SIZE bytes */
/* Reads a name from the front of `input`, and moves `input` past it. 0 or TORC_ECORRUPT (cut short,
 * id 0). */
int write_name_decode(struct bytes *input, struct write_name *out) TORC_MUST_USE;

struct outcomes;

/* NULL without memory. */
struct outcomes *outcomes_create(void);
void outcomes_destroy(struct outcomes *outcomes); /* NULL is allowed */
/* Returns the reply to the write of that name, borrowed until the next change. data NULL: the write
 * was not made here. Size 0: it was made, and its reply was too long to keep. `outcomes` may be
 * NULL. */
struct bytes outcomes_find(const struct outcomes *outcomes, const struct write_name *write_name);
/* True if a later write of the same origin says that this one has been answered for good. The
 * request was then delayed on another connection, and the write must not be made again. */
bool outcomes_settled(const struct outcomes *outcomes, const struct write_name *write_name);
/* True if the origin has a later write here that will not be executed again. This one would come
 * after it if it were executed now. */
bool outcomes_overtaken(const struct outcomes *outcomes, const struct write_name *write_name);
/* True if the origin is a client that has no outcomes here, and there is no room for another client
 * until some outcomes have aged. Only a primary asks this: a replica keeps whatever it is sent. */
bool outcomes_full(const struct outcomes *outcomes, const struct write_name *write_name);
/* Notes the reply to a write, and forgets the writes that once->settled settles. 0 or TORC_ENOMEM.
 */
int outcomes_note(struct outcomes *outcomes, const struct write_name *write_name,
                  struct bytes reply) TORC_MUST_USE;
size_t outcomes_count(const struct outcomes *outcomes); /* `outcomes` may be NULL */
/* Forgets the outcomes that were there at the last call already. So the time between two calls must
 * be longer than anybody asks again for a write. */
void outcomes_age(struct outcomes *outcomes);

typedef void outcomes_visitor(void *context, const struct write_name *write_name,
                              struct bytes reply);
/* Calls `visit` for each outcome; `outcomes` may be NULL. */
void outcomes_each(const struct outcomes *outcomes, outcomes_visitor *visit, void *context);

#endif
