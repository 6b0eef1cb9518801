/* Writes the cluster's key groups, tenants, search indexes and aliases as properties of an RDB file
 * (rdb/rdb_property.h). Pure. */
#ifndef TORC_NODE_EXPORT_DEFINITIONS_RDB_H
#define TORC_NODE_EXPORT_DEFINITIONS_RDB_H

#include "base/buf.h"
#include "ring/settings/settings.h"
#include "ring/view/key_groups.h"

struct definition_counts {
    size_t groups, tenants, indexes, aliases;
};

/* `settings` and `groups` may be NULL. Of a group that is changing, it writes the prefixes that are
 * in force. Out of memory shows in out->failed. */
struct definition_counts definitions_write_rdb(const struct settings *settings,
                                               const struct key_groups *groups, struct buf *out);

#endif
