/*
 * Lets a joining node query the client port of a seed (--join) that requires a login. The node
 * proves that it knows the cluster secret or, with TORC.SEED, the password of a suitable user. It
 * may then send INFO torc and TORC.VIEW, and nothing else. docs/internals/protocol.md, "TORC.SEED",
 * is normative.
 */
#ifndef TORC_NODE_ACCESS_SEED_LOGIN_H
#define TORC_NODE_ACCESS_SEED_LOGIN_H

#include "node/access/policy.h"

struct command_table;

/* The user whose password a node should prove; borrowed from the policy. NULL if there is none. */
const struct user *seed_login_user(const struct policy *policy, const struct command_table *table);
/* True for the questions of a node to its seeds. */
bool seed_login_permits(const struct invocation *request);

#endif
