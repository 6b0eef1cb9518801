/*
 * The first commands on a new connection, before any call: HELLO in torc-ring; AUTH with a
 * password; SELECT with a database; READONLY to read from a replica; CLIENT ID on a connection for
 * subscriptions, because CLIENT TRACKING needs the number; HELLO for the terms of
 * base/connection_terms.h. Their replies come before those of all calls. Pure; a value, one for
 * each connection.
 */
#ifndef TORC_CLIENT_ENGINE_GREETING_H
#define TORC_CLIENT_ENGINE_GREETING_H

#include "base/attributes.h"
#include "client/engine/node.h"
#include "client/rules/options.h"

#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stddef.h>

/* At most one of them. If the server refuses it, the connection works without. */
struct greeting_terms {
    bool refuses_waits;
    uint64_t last_line_token; /* 0 = no last line; at most INT64_MAX */
};

/* Zeroed = nothing to send. */
struct greeting {
    char *bytes; /* owned */
    size_t size;
    bool names_itself;  /* the first reply is that of HELLO */
    bool authenticates; /* the next one is that of AUTH */
    bool selects;       /* the next one is that of SELECT */
    bool asks_terms;    /* the next one is that of the HELLO with `terms` */
    struct greeting_terms terms;
    unsigned replies_due; /* replies that have not arrived */
    int64_t client_id;    /* 0 = unknown */
};

/* 0 or TORC_ENOMEM. */
int greeting_init(struct greeting *greeting, const struct client_options *options,
                  enum node_use use, struct greeting_terms terms) TORC_MUST_USE;
void greeting_deinit(struct greeting *greeting);
/* True until AUTH and SELECT are answered. If one is refused, calls behind it would be executed as
 * the default user, or in database 0. */
static inline bool greeting_holds_calls(const struct greeting *greeting)
{
    return greeting->authenticates || greeting->selects;
}
/* True until the node has answered the request for a last line. */
static inline bool greeting_awaits_last_line(const struct greeting *greeting)
{
    return greeting->asks_terms && greeting->terms.last_line_token != 0;
}
/* True if the error reply is the last line that the greeting has asked for. */
bool greeting_is_last_line(const struct greeting *greeting, const redisReply *reply);

/* Call it with each reply. False if the reply belongs to a call. */
bool greeting_claims(struct greeting *greeting, const redisReply *reply);
enum greeting_verdict {
    GREETING_GOES_ON,
    GREETING_AUTH_REFUSED,
    GREETING_SELECT_REFUSED,
    GREETING_CONNECTION_REFUSED, /* the node closes it, and executes nothing */
};
/* Handles a reply that the greeting has claimed. */
enum greeting_verdict greeting_reply(struct greeting *greeting, const redisReply *reply);

#endif
