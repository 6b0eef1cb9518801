/*
 * Events that say who has emptied the cache: see LOG_EVENT_FLUSH. Any thread; but only the worker
 * that owns a session may pass it.
 */
#ifndef TORC_NODE_CORE_FLUSH_EVENT_H
#define TORC_NODE_CORE_FLUSH_EVENT_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdint.h>

struct node;
struct session;

/* What the flushes of one request empty. Zeroed = nothing. */
struct flushed {
    enum { FLUSHED_NOTHING, FLUSHED_ONE, FLUSHED_SEVERAL, FLUSHED_ALL } databases;
    uint16_t database; /* of FLUSHED_ONE */
};

/* Adds a FLUSHDB. */
void flushed_add(struct flushed *flushed, uint16_t database);

/* The text follows the client's user, address and name. */
void flush_event_log(struct node *node, const struct session *client, const char *format, ...)
    TORC_PRINTF(3, 4);
/* For a transaction or a script that has committed. `client` is NULL if it is at another node, or
 * has gone. Its label (sessions/client_label.h) then names it. */
void flush_event_log_commit(struct node *node, const struct session *client, struct bytes label,
                            struct flushed flushed);

#endif
