/*
 * Records what was refused, for ACL LOG and INFO, with the client that asked for it.
 */
#ifndef TORC_NODE_ACCESS_DENIALS_H
#define TORC_NODE_ACCESS_DENIALS_H

#include "node/access/denial_log.h"

struct node;
struct session;

/* Who was refused, and where. */
struct denied_client {
    const char *context;     /* see struct denial_event */
    struct session *session; /* of the calling thread; NULL = use `address` */
    const char *address;     /* "ip:port"; NULL if unknown */
};

/* Any thread. */
void denials_add_request(struct node *node, const struct denied_client *client,
                         const struct user *user, const struct invocation *request,
                         struct verdict verdict);
void denials_add_login(struct node *node, const struct denied_client *client, struct bytes name);

#endif
