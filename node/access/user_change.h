/*
 * Makes a client's change of users or limits at every node. A helper drafts the edits from the
 * newest settings, and the cluster accepts them only on top of those. If another change came first,
 * the helper drafts them again, so two changes of one user at two nodes both count.
 */
#ifndef TORC_NODE_ACCESS_USER_CHANGE_H
#define TORC_NODE_ACCESS_USER_CHANGE_H

#include "node/access/draft.h"
#include "node/commands/call.h"

/* Drafts the change for the command in `call`, which has only arguments, worker and reply. Writes
 * the reply for success; an error of the draft replaces it. Runs on a helper, maybe several times.
 */
typedef void user_change_drafter(struct draft *draft, struct call *call);

/* For a handler, instead of a reply. */
void user_change_begin(struct call *call, user_change_drafter *drafter);
/* The same for CONFIG SET requirepass PASSWORD. */
void user_change_password(struct call *call);

#endif
