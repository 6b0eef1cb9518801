/*
 * Executes what clients have sent, in order of arrival. Requests are parsed, hashed and prefetched
 * in batches before the first of them is executed, so that their cache misses overlap. A batch is
 * one client's pipeline, single requests of many clients, or a mix. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_CLIENT_CLIENT_BATCH_H
#define TORC_NODE_REQUESTS_CLIENT_CLIENT_BATCH_H

#include <stdbool.h>
#include <stddef.h>

struct connection;
struct worker;

/* A client's bytes that have not been executed. */
struct client_input {
    struct connection *connection;
    char *data; /* the parser may modify it */
    size_t size;
    bool borrowed; /* `data` is not the connection's own input, which is empty */

    /* for client_batch_run; 0 at first */
    bool ended;     /* no more of this input can be executed now */
    bool has_begun; /* some of it was executed */
    size_t used;    /* bytes parsed */
    size_t count;   /* its requests in the present batch */
    size_t made;    /* bytes of large replies produced for it so far */
};

/* The connection's own input buffer, as a client_input. */
struct client_input client_input_kept(struct connection *connection);
/* Executes the inputs of one or more clients. Each connection keeps what has to wait or is
 * incomplete. No connection is closed. */
void client_batch_run(struct client_input *inputs, size_t count);
/* True if more requests may be read. CLIENT PAUSE does not matter here: a client is held only once
 * it sends a command. */
bool client_batch_accepts(const struct connection *connection);
/* Schedules a stalled client for a turn, unless it still has to wait. */
void client_batch_resume(struct connection *connection);
/* Executes the input of the clients in the queues of client_queue.h, for a slice of time. */
void client_batch_take_turns(struct worker *worker);

#endif
