/*
 * Feeds COMMANDLOG's logs of large requests and large replies. The client's node does that, because
 * only it sees the whole command, however many nodes and slots take part. One thread: the client's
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

/* Call it before the filters run: the filter of MULTI takes the arguments over. */
void large_logs_add_request(struct connection *connection, const struct prepared *sent);
/* Call it after dispatching. The reply, if any, begins at offset `at` of the reply buffer. */
void large_logs_add_reply(struct connection *connection, const struct prepared *sent, size_t at);
/* Saves the client's words for the log, if the request's text will not have them: the text is
 * empty, rewritten, or so large that execution consumes it. */
void large_logs_remember(struct request *request, const struct prepared *sent);
/* Call it when a queued request has its reply. */
void large_logs_add_late_reply(struct connection *connection, struct request *request);

#endif
