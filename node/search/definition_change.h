/*
 * Turns FT.CREATE, FT.ALTER, FT.DROPINDEX and the commands on aliases into a change of the
 * cluster's settings (definitions.h). The client gets its reply once every node that is up has the
 * change. If another change comes first, the command is judged again by the newer settings.
 */
#ifndef TORC_NODE_SEARCH_DEFINITION_CHANGE_H
#define TORC_NODE_SEARCH_DEFINITION_CHANGE_H

#include "base/attributes.h"

/* Clients compare these texts, so they are those of Redis. */
#define UNKNOWN_INDEX_ERROR "Unknown index name"
#define UNKNOWN_INDEX_TO_DROP_ERROR "Unknown Index name"

struct call;
struct shared_change;

enum definition_change {
    CHANGE_CREATE,
    CHANGE_ALTER,
    CHANGE_DROP,
    CHANGE_ALIAS_ADD,
    CHANGE_ALIAS_UPDATE,
    CHANGE_ALIAS_DELETE,
};

/* Plans the change from the call's arguments. The result has a pending reply, and is ready for
 * shared_change_post. NULL: the call has its reply already. */
struct shared_change *definition_change_begin(struct call *call,
                                              enum definition_change kind) TORC_MUST_USE;

#endif
