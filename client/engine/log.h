/*
 * Tells the program which nodes the handle avoids, and why (torc_log): one line when that begins,
 * and one when it ends. Lines are delivered like callbacks. Requires the handle's lock.
 */
#ifndef TORC_CLIENT_ENGINE_LOG_H
#define TORC_CLIENT_ENGINE_LOG_H

#include "base/attributes.h"
#include "torc/torc.h"

struct breaker;
struct node;

/* Zeroed = the program does not want to know. */
struct log {
    torc_log_line *callback;
    void *context;
};

/* Delivers "<endpoint>: <text>"; `node` may be NULL. Without memory the line is lost. */
void log_line(struct torc *handle, const struct node *node, const char *format, ...)
    TORC_PRINTF(3, 4);
/* Logs a line if the node's circuit breaker has opened or closed, compared with `before`. */
void log_breaker(struct torc *handle, const struct node *node, const struct breaker *before,
                 const char *reason);

#endif
