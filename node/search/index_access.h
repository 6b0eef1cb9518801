/*
 * Decides whether a user may use a search index. An index shows the contents of its keys, and
 * belongs to whoever may write them. So the user needs permission for every key that the index
 * could cover: to read it, and also to write it unless the command's row says READONLY.
 * Each function returns false after it has replied NOPERM, and has told ACL LOG.
 */
#ifndef TORC_NODE_SEARCH_INDEX_ACCESS_H
#define TORC_NODE_SEARCH_INDEX_ACCESS_H

#include "base/attributes.h"
#include "node/access/permit.h"

#include <stdbool.h>

struct call;
struct node;
struct schema;
struct session;

/* All is borrowed. */
struct index_request {
    struct node *node;
    const struct user *user;      /* NULL = no checks are needed */
    struct session *session;      /* NULL on another thread than the client's worker */
    struct invocation invocation; /* argv[1] names the index or an alias */
    struct reply_writer *reply;
};

/* Any thread. */
bool index_request_is_permitted(const struct index_request *request,
                                const struct schema *schema) TORC_MUST_USE;

/* The following are for the client's worker. */
struct index_request index_request_of(struct call *call);
bool search_permits(struct call *call, const struct schema *schema) TORC_MUST_USE;
/* As search_permits, and the user must also be allowed to send DEL for those keys. */
bool search_permits_deletion(struct call *call, const struct schema *schema) TORC_MUST_USE;

#endif
