/* KEYS and SCAN with a pattern inside a key group, which need only the slot of that group. */
#ifndef TORC_NODE_REQUESTS_EXECUTE_GROUP_SEARCH_H
#define TORC_NODE_REQUESTS_EXECUTE_GROUP_SEARCH_H

#include "node/requests/execute/command_to_execute.h"

struct rewrite;
struct worker;

/* Rewrites the command for the group's slot, borrowing the arguments. NULL: ask all nodes. */
struct rewrite *group_search_rewrite(struct worker *worker, const struct execution *execution);
/* False if this command for all nodes uses no keys, or has a pattern that no moving key matches. */
bool group_search_meets_moving_keys(const struct key_groups *groups, const struct command *command,
                                    const struct bytes *argv, size_t argc);

#endif
