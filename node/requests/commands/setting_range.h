/* The cluster-wide settings whose names begin with a prefix, such as those of one database. */
#ifndef TORC_NODE_REQUESTS_COMMANDS_SETTING_RANGE_H
#define TORC_NODE_REQUESTS_COMMANDS_SETTING_RANGE_H

#include "base/attributes.h"
#include "ring/settings.h"

struct worker;

/* Sorted by name, and borrowed from their set. */
struct setting_range {
    const struct setting *items;
    size_t count;
};

/* `settings` may be NULL. Takes logarithmic time. Any thread. */
struct setting_range settings_with_prefix(const struct settings *settings, struct bytes prefix);

/* Has the cluster remove these settings, and waits until this node has none of them. Several nodes
 * may ask at once. False if the nodes have not agreed in time. */
bool settings_remove_with_prefix(struct worker *helper, struct bytes prefix) TORC_MUST_USE;

#endif
