/*
 * Checks a user's name and password, for every port. Failures are logged, and rate-limited for each
 * pair of address and user. Beyond that limit the password is not even compared, or an attacker
 * could tell a right guess from its quick reply. Any thread.
 */
#ifndef TORC_NODE_ACCESS_IDENTITY_H
#define TORC_NODE_ACCESS_IDENTITY_H

#include "node/access/denials.h"
#include "node/access/policy.h"

struct identity {
    struct denied_client client; /* with its address */
    struct bytes name;
    struct password_hash hash;
    bool is_proof; /* `hash` is from identity_prove */
};

enum identity_result { IDENTITY_RIGHT, IDENTITY_WRONG, IDENTITY_THROTTLED };

enum identity_result identity_check(struct node *node, const struct policy *policy,
                                    const struct identity *identity);

/* True if a login should wait, because the node is behind and may catch up in a moment. */
bool identity_must_wait(const struct node *node);

/* A proof that this node knows the user's password with this index. It reveals neither the password
 * nor its hash. */
struct password_hash identity_prove(const struct user *user, size_t index);

#endif
