/*
 * Decides whether a user may run a request, as Redis 7.2 does; for databases, as Valkey 9.1 does.
 * Pure; any thread.
 */
#ifndef TORC_NODE_ACCESS_PERMIT_H
#define TORC_NODE_ACCESS_PERMIT_H

#include "node/access/user.h"
#include "node/commands/invocation.h"
#include "node/resp/reply.h"

/* If all selectors refuse, the reason that is last in this enum is reported. */
enum denial {
    DENIED_NOTHING,
    DENIED_DATABASE,
    DENIED_COMMAND,
    DENIED_KEY,
    DENIED_SORT,
    DENIED_CHANNEL,
    DENIED_LOGIN
};

struct verdict {
    enum denial denial;
    /* Of the argument that was refused. DENIED_SORT: the pattern after BY or GET. DENIED_DATABASE:
     * 0 if no argument names it. */
    size_t index;
};

struct verdict permit_request(const struct user *user, const struct invocation *request);
/* For a command of the table that needs no arguments. */
bool permit_command(const struct user *user, const struct command_table *table, const char *name);
/* True if the user may run no request that begins with these arguments. */
bool permit_denies_head(const struct user *user, const struct invocation *head);
/* A pattern is permitted only if a rule has exactly the same pattern. */
bool permit_channel(const struct user *user, struct bytes name, bool is_pattern);
/* True if the user may read every key of every database. */
bool permit_all_reads(const struct user *user);
/* True if one selector permits the request, and also every key that begins with one of the
 * prefixes. `needed`: of enum key_permission. */
bool permit_prefixes(const struct user *user, const struct invocation *request,
                     const struct bytes *prefixes, size_t count, unsigned needed);
/* True if no request of the user needs a check. */
bool permit_everything(const struct user *user);

/* Appends Redis's text for a denial, without an error code. `verbose` names the key or channel. */
void verdict_explain(struct verdict verdict, const struct user *user,
                     const struct invocation *request, bool verbose, struct buf *out);
/* Replies with that text as an error that begins with `code`. */
void verdict_reply(struct verdict verdict, const struct user *user,
                   const struct invocation *request, const char *code, struct reply_writer *reply);

#endif
