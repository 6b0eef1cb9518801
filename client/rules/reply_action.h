/*
 * What the client has to do with a reply: return it to the program, or retry the command here or at
 * another node. Pure.
 */
#ifndef TORC_CLIENT_RULES_REPLY_ACTION_H
#define TORC_CLIENT_RULES_REPLY_ACTION_H

#include "client/rules/endpoint.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>

enum reply_action_kind {
    REPLY_RETURN,         /* it is the program's, errors included */
    REPLY_MOVED,          /* another node owns the slot; the command was not executed */
    REPLY_ASK,            /* send this command, once, to another node; it was not executed */
    REPLY_CROSS_SLOT,     /* not executed: its keys are in several slots */
    REPLY_RETRY,          /* retry in a moment; the command was not executed */
    REPLY_MAYBE_EXECUTED, /* the same, but a write may have been executed */
    REPLY_ID_REFUSED,     /* the node takes no ID for the write, and has not executed it */
};

struct reply_action {
    enum reply_action_kind kind;
    uint16_t slot;         /* of REPLY_MOVED and REPLY_ASK */
    struct endpoint owner; /* of REPLY_MOVED and REPLY_ASK */
};

/* `host` is that of the node that replied: a MOVED without a host means the same one. A malformed
 * MOVED is returned to the program. Sets only the fields that belong to out->kind. */
void reply_action_read(struct reply_action *out, const redisReply *reply, const char *host);

#endif
