/*
 * Feeds COMMANDLOG's logs of large requests and large replies. That is done at the client's node:
 * only there is a command whole, whatever nodes and slots it takes. One thread: the client's
 * worker.
 */
#ifndef TORC_NODE_REQUESTS_REPLIES_LARGE_LOGS_H
#define TORC_NODE_REQUESTS_REPLIES_LARGE_LOGS_H

#include "node/config/config.h"
#include "node/core/worker.h"

#include <stdbool.h>
#include <stddef.h>

struct connection;
struct prepared;
struct request;

static inline bool large_logs_want(const struct worker *worker, enum command_log_type type,
                                   size_t size)
{
    return TORC_UNLIKELY(size >= config_log_threshold(&worker->node->config, type));
}

/* Before the filters see it: that of MULTI takes its arguments over. */
void large_logs_add_request(struct connection *connection, const struct prepared *sent);
/* After it was. Its reply, if it has one yet, begins at that offset of the worker's chunk. */
void large_logs_add_reply(struct connection *connection, const struct prepared *sent, size_t at);
/* For a request whose text will not say what the client has sent: it has none, or another, or is so
 * large that it is consumed. */
void large_logs_remember(struct request *request, const struct prepared *sent);
/* The request has its reply. */
void large_logs_add_late_reply(struct connection *connection, struct request *request);

#endif
