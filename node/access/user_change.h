/*
 * Applies a client's change of users or limits to the whole cluster. A helper drafts the edits from
 * the newest settings, and the cluster accepts them only on top of that version. If another change
 * came first, the helper drafts the edits again, so two changes of one user at two nodes both take
 * effect.
 */
#ifndef TORC_NODE_ACCESS_USER_CHANGE_H
#define TORC_NODE_ACCESS_USER_CHANGE_H

#include "node/access/draft.h"
#include "node/commands/call.h"

/* Drafts the change for the command in `call`, which has only arguments, worker and reply. Writes
 * the reply for success; an error of the draft replaces it. Runs on a helper, maybe several
 * times. */
typedef void user_change_drafter(struct draft *draft, struct call *call);

/* Call it from a command's handler instead of replying. */
void user_change_begin(struct call *call, user_change_drafter *drafter);
/* Like user_change_begin, for CONFIG SET requirepass PASSWORD. */
void user_change_password(struct call *call);

#endif
