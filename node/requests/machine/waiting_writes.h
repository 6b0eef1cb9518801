/*
 * Sums up a client's writes that have not been executed, as far as this node knows: those in its
 * queue, and those in the input that the node has read. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_WAITING_WRITES_H
#define TORC_NODE_REQUESTS_MACHINE_WAITING_WRITES_H

#include <stdbool.h>
#include <stdint.h>

struct connection;

struct waiting_writes {
    bool any;
    bool only_delete;   /* each of them only deletes keys */
    bool any_is_silent; /* by CLIENT REPLY, or by memcached's noreply */
    uint64_t since_ms;  /* when the oldest began to wait; monotonic clock */
};

/* Parses the client's input, so it is for rare events. */
struct waiting_writes waiting_writes_of(struct connection *connection);

#endif
