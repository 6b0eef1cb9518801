/*
 * Warns the operator about nodes that the voters do not admit, because their release is too old for
 * the cluster's feature level. Logs each such node once for each run of its process. Control
 * thread.
 */
#ifndef TORC_NODE_CONTROL_VIEWS_OLD_MEMBERS_H
#define TORC_NODE_CONTROL_VIEWS_OLD_MEMBERS_H

#include "base/log.h"
#include "ring/membership/membership.h"
#include "ring/view/view.h"

#include <stddef.h>

struct old_members {
    struct old_member *items; /* owned, sorted by id; logged, and still known to gossip */
    size_t count;
};

void old_members_deinit(struct old_members *told);
/* `facts` as for quorum_consider. */
void old_members_tell(struct old_members *told, const struct view *view,
                      const struct member_fact *facts, size_t fact_count, const struct log *log);

#endif
