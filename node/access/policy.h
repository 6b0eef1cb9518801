/*
 * The users and rate limits in one set of the cluster's settings, ready for checking requests
 * (docs/internals/protocol.md, "Users and limits"). Pure. Only the buckets and their counters ever
 * change; any number of threads share it through retain and release.
 */
#ifndef TORC_NODE_ACCESS_POLICY_H
#define TORC_NODE_ACCESS_POLICY_H

#include "node/access/bucket.h"
#include "node/access/permit.h"
#include "ring/settings/settings.h"

#define SETTING_USER_LIMIT "limit:user:"
#define SETTING_PREFIX_LIMIT "limit:prefix:"

struct limit {
    struct bytes name; /* of the user, or the prefix; borrowed from the settings */
    bool of_user;
    struct bucket_rate rate;
    struct bucket bucket;
    _Atomic uint64_t borrowers; /* bits of the workers that hold its tokens: see token_cache.h */
    _Atomic uint64_t refused;   /* commands */
};

struct limits {
    struct limit *items; /* sorted by name */
    size_t count;
};

struct policy {
    _Atomic unsigned references;
    const struct settings *settings; /* retained */
    struct user **users;             /* sorted by name; "default" is always among them */
    struct bytes *user_settings;     /* the value that each of them was read from; size 0 = none */
    size_t user_count;
    const struct user *default_user;
    struct limits user_limits, prefix_limits;
};

/* Unchanged users, and the token buckets of unchanged limits, come from `before`, which may be
 * NULL. NULL without memory. */
struct policy *policy_create(const struct command_table *table, const struct settings *settings,
                             const struct policy *before);
struct policy *policy_retain(struct policy *policy);
void policy_release(struct policy *policy); /* NULL is allowed */
/* True if these settings would give the same policy. */
bool policy_matches(const struct policy *policy, const struct settings *settings);

/* Borrowed from the policy; NULL if there is none. */
struct user *policy_user(const struct policy *policy, struct bytes name);
struct limit *limits_find(const struct limits *limits, struct bytes name);

/* Lists the limit of each prefix that matches a key of the request: PREFIX_LIMITS_MAX at most.
 * Returns how many. */
size_t policy_find_prefix_limits(const struct policy *policy, const struct invocation *request,
                                 struct limit **out);

/* Builds the user that the settings have under this name. If they have none, the result is the open
 * default user, or a new user with `new_id`. A user whose rules cannot be read may do nothing. NULL
 * without memory. */
struct user *stored_user_read(const struct command_table *table, const struct settings *settings,
                              struct bytes name, uint64_t new_id);
/* The value of the user's setting; size 0 if there is none. */
struct bytes stored_user_find(const struct settings *settings, struct bytes name);

#endif
