/*
 * A command on all keys, such as KEYS or FLUSHALL, goes to the nodes that are up. It must wait
 * until those nodes serve all slots, also inside a transaction: otherwise a partial result would
 * look complete. Pure.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_COVERAGE_H
#define TORC_NODE_REQUESTS_MACHINE_COVERAGE_H

#include <stdbool.h>

struct command;
struct view;

/* True if each node answers for the keys of its slots, so that all nodes must use the same view. */
bool coverage_needs_one_view(const struct command *command);
/* True if a node that leads no slot has no part in the command. A flush also concerns such a node's
 * clients and files. */
bool coverage_needs_only_keys(const struct command *command);
/* True if every slot has a primary that is up. */
bool coverage_is_whole(const struct view *view);
/* True if the command needs all slots, and some slot has no primary that is up. */
bool coverage_is_lacking(const struct command *command, const struct view *view);

#endif
