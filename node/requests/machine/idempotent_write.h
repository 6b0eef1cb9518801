/*
 * TORC.ONCE: a write with a request ID that the client has chosen. If the client does not know what
 * became of the write, it can send it again, and the write is still applied only once. The ID
 * stands before the command, which is then prepared as if it had come alone:
 *
 *      TORC.ONCE  origin  id  settled  age  command ...
 *      '--- IDEMPOTENT_WRITE_ARGUMENTS ---'  '-- argv of the prepared request
 *
 *      origin    32 hexadecimal digits, drawn at random by the client, once
 *      id        1, 2, ...: a new one for each write, the same each time the write is sent again
 *      settled   all ids below it have been answered and will not be sent again
 *      age       milliseconds since the write was first sent;
 *                0 if no earlier attempt can have been executed
 *
 * One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_IDEMPOTENT_WRITE_H
#define TORC_NODE_REQUESTS_MACHINE_IDEMPOTENT_WRITE_H

#include "node/requests/machine/prepared.h"
#include "replication/outcomes.h"

struct node;

#define IDEMPOTENT_WRITE_ARGUMENTS 5

/* If the request is a valid TORC.ONCE, sets command, arguments and `has_id` to the write inside it.
 * Otherwise leaves TORC.ONCE as it is: its own handler then replies what is wrong. */
void idempotent_write_unwrap(const struct node *node, struct prepared *prepared);
/* Reads the request ID and the age. prepared->has_id must be set. */
void idempotent_write_read(const struct prepared *prepared, struct request_id *out,
                           uint64_t *age_ms);

/* True for a TORC.ONCE that the client has sent before. */
bool idempotent_write_is_repeated(const struct prepared *prepared);
/* The same for the first request in a client's input, which need not be complete. */
bool idempotent_write_begins_retry(struct bytes input);

#endif
