/*
 * The login of a client's session: which user it is. If that user may do everything and has no rate
 * limit, SESSION_CHECKED stays clear, and the session's commands skip the filter. A new policy sets
 * the bit again, and the next command refreshes the login. One thread: the worker that owns the
 * session.
 */
#ifndef TORC_NODE_ACCESS_LOGIN_H
#define TORC_NODE_ACCESS_LOGIN_H

#include "node/access/policy.h"

#include <ev.h>

struct login_attempt;
struct session;
struct worker;

/* A login at a node that is behind is provisional, and is checked again when the node catches
 * up. */
enum login_state {
    LOGIN_ANONYMOUS,
    LOGIN_ASSUMED,     /* provisional: by the last known users, the client needs no password */
    LOGIN_UNCONFIRMED, /* provisional: by the last known users, the password is right */
    LOGIN_CONFIRMED,
    LOGIN_REVOKED, /* the connection must close */
};

struct login {
    struct worker *worker;
    struct session *session;
    enum login_state state;
    struct policy *policy;     /* retained */
    uint64_t generation;       /* of the node's access when the policy was fetched */
    const struct user *user;   /* of the policy; NULL if anonymous or revoked */
    struct limit *limit;       /* of the policy; NULL = the user has none */
    struct password_hash hash; /* LOGIN_UNCONFIRMED */
    bool user_changed;         /* since access_filter.c last cleared this */
    bool has_acted;            /* LOGIN_ASSUMED: it has sent more than diagnostic commands */
    bool is_node;              /* anonymous, but may ask what --join asks: see seed_login.h */
    unsigned anonymous_requests;
    ev_timer deadline;             /* runs while anonymous */
    struct login_attempt *attempt; /* an AUTH or HELLO that waits; or NULL */
};

/* Sets session->login, or ends the session if there is no memory. */
void login_begin(struct worker *worker, struct session *session);
/* The session, which has logged in, belongs to this worker from now on. */
void login_move(struct worker *worker, struct session *session);
void login_end(struct session *session);
/* Brings the login up to date with the node's policy. Cheap if nothing has changed. */
void login_refresh(struct login *login);
/* The client has proved to be this user of login->policy. */
void login_accept(struct login *login, const struct user *user, enum login_state state);
/* True if protected mode refuses this client. */
bool login_is_barred(const struct login *login);

/* The session's user if its requests need checks; else NULL. `session` may be NULL. */
const struct user *login_restricted_user(const struct session *session);

/* Abandons login->attempt; in login_commands.c. */
void login_attempt_cancel(struct login *login);

#endif
