/* Removes the cluster-wide settings that have a prefix, such as those of one database. */
#ifndef TORC_NODE_REQUESTS_COMMANDS_SETTING_REMOVAL_H
#define TORC_NODE_REQUESTS_COMMANDS_SETTING_REMOVAL_H

#include "base/attributes.h"
#include "base/bytes.h"

struct worker;

/* Has the cluster remove these settings, and waits until this node has none of them. Several nodes
 * may ask at once. False if the nodes have not agreed in time. */
bool settings_remove_with_prefix(struct worker *helper, struct bytes prefix) TORC_MUST_USE;

#endif
