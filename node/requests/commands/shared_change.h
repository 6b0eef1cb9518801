/*
 * Changes of the cluster-wide settings (ring/settings.h) that clients ask for. The control thread
 * has the nodes agree on them (control/views/settings_driver.h), and then gives the reply.
 */
#ifndef TORC_NODE_REQUESTS_COMMANDS_SHARED_CHANGE_H
#define TORC_NODE_REQUESTS_COMMANDS_SHARED_CHANGE_H

#include "base/buf.h"
#include "base/bytes.h"
#include "node/os/mailbox.h"
#include "ring/settings.h"

#include <stdbool.h>
#include <stdint.h>

struct async_reply;
struct node;

/* Names of settings begin with what they belong to. */
#define SETTING_CONFIG "config:"   /* an option: the value is as CONFIG SET accepts it */
#define SETTING_LIBRARY "library:" /* a library of functions: see scripts/library_set.h */
#define SETTING_USER "user:"       /* see access/policy.h */

/* A change that a client waits for. On the heap; belongs to the control thread once it is posted.
 */
struct shared_change {
    struct mail mail;
    struct buf edits;          /* setting_edits_encode */
    struct async_reply *reply; /* for when every node that is up has the change; or NULL */
    struct buf context;        /* for `made` and `outdated` */
    /* Called then, on the control thread; NULL = nothing else is to be done. */
    void (*made)(struct node *node, struct bytes context);
    /* Called after that. It takes the reply over, to give it later; NULL = it is given now. */
    void (*goes_on)(struct node *node, struct async_reply *reply, int argument);
    int argument;
    /* The edits rest on the set `after`; another change came first. Takes the change over. Called
     * on the control thread. */
    void (*outdated)(struct node *node, struct shared_change *change);
    struct settings_number after; /* zero = the edits rest on no set */

    /* control thread */
    struct shared_change *next;
    uint64_t id;
};

/* Any thread. Has the cluster agree on the change, and the reply given: the prepared one, or an
 * error. */
void shared_change_post(struct node *node, struct shared_change *change);
/* For one that was not posted. */
void shared_change_destroy(struct shared_change *change);

/* Any thread. True if the cluster has settings in common: its feature level says so. */
bool settings_are_shared(const struct node *node);
/* Any thread. True while the node is to join a cluster, or one that it knows again: it cannot tell
 * yet whether the settings are shared. */
bool settings_are_unknown(const struct node *node);

#endif
