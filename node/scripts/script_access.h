/*
 * Checks the commands of a script against the caller's ACL rules. A script may run at any node, so
 * its request carries the caller's name, and that node looks the user up. A node that serves a slot
 * has the current users. Any thread; may be used under a slot's lock.
 */
#ifndef TORC_NODE_SCRIPTS_SCRIPT_ACCESS_H
#define TORC_NODE_SCRIPTS_SCRIPT_ACCESS_H

#include "base/limits.h"
#include "node/access/policy.h"
#include "node/resp/reply.h"

struct node;
struct policy_hold;
struct session;
struct worker;

/* Zeroed = everything is permitted. */
struct script_access {
    struct node *node;
    struct policy_hold *hold; /* retained */
    const struct user *user;  /* NULL = no checks are needed */
};

/* The name to send with a script of this client; empty if its commands need no checks. Borrowed
 * until the client's next command. The worker that owns the session. */
struct bytes script_access_caller(const struct session *session);

/* A request that carries a script also says in the caller whether the client uses the replica port:
 * this text then follows the user's name, which has no blank. */
#define SCRIPT_CALLER_REPLICA_SUFFIX " replica"
#define SCRIPT_CALLER_SIZE_MAX (USER_NAME_SIZE_MAX + sizeof(SCRIPT_CALLER_REPLICA_SUFFIX) - 1)

/* Writes the caller for such a request into `out`, and returns it. */
struct bytes script_access_write_caller(char out[SCRIPT_CALLER_SIZE_MAX], struct bytes name,
                                        const struct session *session);
/* Removes the suffix from a caller. True if the caller had the suffix. */
bool script_access_take_replica_suffix(struct bytes *caller);

/* False: there is no such user any more, or no memory, and an error was replied. */
bool script_access_init(struct script_access *access, struct worker *thread, struct bytes caller,
                        struct reply_writer *reply) TORC_MUST_USE;
void script_access_deinit(struct script_access *access);

bool script_access_permits(const struct script_access *access, const struct invocation *request);
/* Replies with the error for a command that is not permitted. `logs`: also adds it to ACL LOG. */
void script_access_refuse(const struct script_access *access, const struct invocation *request,
                          bool logs, struct reply_writer *reply);

#endif
