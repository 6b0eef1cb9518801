/*
 * A client's request that has more than a few KiB, while it is read: it waits for memory (see
 * memory/intake.h), or is refused without being kept. One thread: the connection's worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_LARGE_REQUEST_H
#define TORC_NODE_REQUESTS_CLIENT_LARGE_REQUEST_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct connection;
struct worker;

enum large_step {
    LARGE_READ,  /* read on */
    LARGE_SKIP,  /* read `skip` bytes at most, and drop them */
    LARGE_WAITS, /* read nothing now; it is continued when there is room */
};

/* Call it before a read while the connection has input, `skip` is above 0, or intake_is_short. Sets
 * *size to the most that may be read. */
enum large_step large_request_step(struct connection *connection, size_t *size) TORC_MUST_USE;
/* Call it after reading so many bytes, if they are many or go into the connection's input. */
void large_request_note_read(struct connection *connection, size_t size);
/* Call it after sending, while large.is_executed. */
void large_request_note_sent(struct connection *connection);
/* Replies to the refused request, which is complete now. */
void large_request_refuse(struct connection *connection);
/* Drops all input that is not executed yet, replies with the error, and then closes the
 * connection. For input whose end is not known. */
void large_request_refuse_and_close(struct connection *connection, const char *error);
/* Replies with an error if the request has more arguments than some node of the cluster accepts.
 * False if it has not. */
bool large_request_must_wait_for_upgrade(struct connection *connection,
                                         size_t argument_count) TORC_MUST_USE;
/* The connection ends. */
void large_request_end(struct connection *connection);
/* Continues the worker's requests that wait for memory, and takes it from those that stall. Call it
 * at each tick, and when the ledger wakes the worker. */
void large_requests_tick(struct worker *worker);

#endif
