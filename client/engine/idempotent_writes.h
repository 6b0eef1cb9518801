/*
 * Attaches a request ID to writes, so that a retried write is executed once (TORC.ONCE,
 * docs/internals/protocol.md). A write with an ID may be sent again although its last attempt may
 * have been executed. Every write to a single slot gets an ID if the node supports that, and keeps
 * it until it is answered. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_IDEMPOTENT_WRITES_H
#define TORC_CLIENT_ENGINE_IDEMPOTENT_WRITES_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct torc;

#define ONCE_ORIGIN_SIZE 32      /* hexadecimal digits */
#define ONCE_PREFIX_SIZE_MAX 160 /* of what an ID puts before the arguments of a write */
#define ONCE_REPEAT_MS 55000     /* nodes remember an ID for 60 s or more, by their own clocks */

struct idempotent_writes {
    char origin[ONCE_ORIGIN_SIZE]; /* identifies the handle; random */
    uint64_t last;                 /* the highest request_id so far */
    struct call *oldest;           /* calls that have an ID, by request_id */
};

/* Draws so many random hexadecimal digits. 0, or TORC_EIO: the system has no random bytes. Needs no
 * lock. */
int random_hex(char out[ONCE_ORIGIN_SIZE]) TORC_MUST_USE;
/* 0, or TORC_EIO as above. */
int idempotent_writes_init(struct idempotent_writes *writes) TORC_MUST_USE;
/* True if the call, whose route is known, needs an ID. */
bool idempotent_write_wanted(const struct torc *handle, const struct call *call);
/* Writes the prefix of such a call, before each attempt. */
void idempotent_write_encode_prefix(struct torc *handle, struct call *call);
/* Call this when the write is answered or given up. Later writes tell the node that it may forget
 * the request ID. */
void idempotent_write_end(struct torc *handle, struct call *call);
/* The node has no room for the ID: from now on the call is sent without one. */
void idempotent_write_refused(struct torc *handle, struct call *call);
/* True if the call may be sent again although it may have been executed. */
bool idempotent_write_may_repeat(const struct call *call, uint64_t now_ms);

#endif
