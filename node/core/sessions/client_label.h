/*
 * A client's label is its address and its name, for the slow log. The label travels with a request
 * to a thread or a node that does not have the client's session. Pure.
 *
 *      address, a zero byte, name, a zero byte
 */
#ifndef TORC_NODE_CORE_SESSIONS_CLIENT_LABEL_H
#define TORC_NODE_CORE_SESSIONS_CLIENT_LABEL_H

#include "base/buf.h"
#include "base/bytes.h"
#include "node/core/sessions/session.h"

#include <string.h>

#define CLIENT_LABEL_SIZE_MAX (SESSION_ADDRESS_SIZE + SESSION_NAME_SIZE_MAX + 1)

/* Only the worker that owns the session may call it. */
static inline void client_label_write(struct buf *out, const struct session *session)
{
    buf_append(out, session->address, strlen(session->address) + 1);
    buf_append(out, session->name, strlen(session->name) + 1);
}

/* Borrows the texts from the label. Sets neither if the label is empty or malformed. */
static inline void client_label_read(struct bytes label, const char **address, const char **name)
{
    if (label.size > 0 && label.data[label.size - 1] == '\0' &&
        strlen(label.data) + 1 < label.size) {
        *address = label.data;
        *name = label.data + strlen(label.data) + 1;
    }
}

#endif
