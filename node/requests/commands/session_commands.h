/*
 * Functions that the commands about a client's own connection share with other commands. The
 * handlers are declared in handlers.h.
 */
#ifndef TORC_NODE_REQUESTS_COMMANDS_SESSION_COMMANDS_H
#define TORC_NODE_REQUESTS_COMMANDS_SESSION_COMMANDS_H

#include "base/bytes.h"
#include "node/commands/call.h"
#include "node/commands/command.h"
#include "node/core/sessions/session.h"

#include <stdbool.h>

/* Sets the name that a client gives itself; the empty name removes it. Replies with an error and
 * returns false if it has spaces, newlines or special characters, or is too long. The worker that
 * owns the session. */
bool connection_set_name(struct call *call, struct bytes name);
/* True for printable ASCII without spaces. Only such text can be read back from CLIENT LIST without
 * ambiguity. */
bool connection_text_is_plain(struct bytes text);
/* Appends the session's line of CLIENT LIST. Under the registry's lock, or by the worker that owns
 * the session. */
void client_describe(struct buf *out, struct session *session, uint64_t now_ms);

/* HELLO [protocol [AUTH user password] [SETNAME name] [NOWAIT] [LASTLINE token]] */
struct hello {
    int protocol;
    size_t user_index; /* index of the argument after AUTH; 0 = none */
    bool has_name;
    char name[SESSION_NAME_SIZE_MAX + 1];
    bool refuses_waits;       /* for these two, see base/connection_terms.h */
    uint64_t last_line_token; /* 0 = none */
};
/* Changes nothing. False: an error was replied. */
bool hello_read(struct call *call, struct hello *hello) TORC_MUST_USE;
/* After the login: sets what the client has asked for, and replies. */
void hello_apply(struct call *call, const struct hello *hello);

#endif
