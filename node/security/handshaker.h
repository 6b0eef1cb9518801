/*
 * Threads that perform the TLS handshakes of accepted connections, so that no worker waits for a
 * signature or holds memory for a stranger. Clients, the bus and HTTP each have their own: a flood
 * at one port does not delay the others. Handshakes are bounded in number and in time.
 *
 *      handshaker_add ─► silent ─► (queued) ─► active ─► done
 */
#ifndef TORC_NODE_SECURITY_HANDSHAKER_H
#define TORC_NODE_SECURITY_HANDSHAKER_H

#include "node/security/port_policy.h"

struct handshaker;

struct handshake_request {
    int fd;
    enum port_kind port;
    size_t room; /* for pending connections; beyond it the oldest are closed */
    /* Called in a handshaker's thread, after success only. Socket and tunnel move to the callee.
     * The codec may hold input and output. */
    void (*done)(void *context, int fd, struct tunnel *tunnel);
    void *context;
};

/* NULL without memory. The threads share the bounds, and the least busy one gets a connection.
 * `is_background`: they have a lower priority than workers. */
struct handshaker *handshaker_create(struct credentials *credentials, unsigned threads,
                                     bool is_background);
/* For other work in the only thread: use them from callbacks, or while the thread does not run. */
struct transports *handshaker_transports(struct handshaker *handshaker);
int handshaker_start(struct handshaker *handshaker) TORC_MUST_USE; /* 0 or TORC_EIO */
void handshaker_stop(struct handshaker *handshaker);
/* Stops the threads, and closes the pending connections. NULL is allowed. */
void handshaker_destroy(struct handshaker *handshaker);
/* Any thread. Takes over the socket. `received` is what was read from it already. */
void handshaker_add(struct handshaker *handshaker, const struct handshake_request *request,
                    struct bytes received);

#endif
