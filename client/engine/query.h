/*
 * Questions to particular nodes, for tools that inspect a cluster. They block, are not routed, and
 * are sent once. The caller does not hold the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_QUERY_H
#define TORC_CLIENT_ENGINE_QUERY_H

#include "client/engine/handle.h"

/* Why a node has given no reply. */
struct query_failure {
    /* TORC_ENOMEM, TORC_ERESOLVE, TORC_ECONNECT, TORC_ECLOSED, TORC_ETIMEOUT, TORC_EPROTOCOL,
     * TORC_ETLS; TORC_EREPLY if the node has refused the login. */
    int error;
    char reason[ERROR_TEXT_SIZE]; /* without the node's address and the command */
};

/*
 * Sends one command to each of these nodes at the same time. replies[i] is the caller's to free; it
 * may be an error reply. Where it is NULL, failures[i] says why. 0, or TORC_ENOMEM: nothing was
 * sent.
 */
int query_nodes(struct torc *handle, const struct endpoint *endpoints, size_t count,
                const struct bytes *argv, size_t argc, unsigned timeout_ms, redisReply **replies,
                struct query_failure *failures) TORC_MUST_USE;
/* The same for one node; returns what failures[0].error would be. */
int query_node(struct torc *handle, const struct endpoint *endpoint, const struct bytes *argv,
               size_t argc, unsigned timeout_ms, redisReply **reply) TORC_MUST_USE;
/* Asks for a newer view now. True if a node of this cluster answered in time. One thread at a time.
 */
bool query_newer_view(struct torc *handle, unsigned timeout_ms);
/* The newest view that the handle knows, retained for the caller. NULL: it knows none, or this is
 * no Torc cluster. */
const struct view *query_known_view(struct torc *handle);

#endif
