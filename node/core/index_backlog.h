/*
 * What the request layer must know of search, which is a layer above it: whether writes wait for an
 * index. node/search/ owns this state: see search/marks.h. Any thread.
 */
#ifndef TORC_NODE_CORE_INDEX_BACKLOG_H
#define TORC_NODE_CORE_INDEX_BACKLOG_H

#include "node/core/node.h"

/* The first member of struct search. */
struct index_backlog {
    /* True if a write must wait, because an index of its key is too far behind. Called only while
     * `crowded_indexes` is not 0. Constant. */
    bool (*holds_write)(struct node *node, const struct call *call);
    _Atomic uint32_t crowded_indexes; /* those that are too far behind the writes */
    _Atomic uint64_t admitted_ms;     /* when such an index last caught up; monotonic clock */
};

/* NULL in a test's node without search. */
static inline const struct index_backlog *node_index_backlog(const struct node *node)
{
    return (const struct index_backlog *)node->search;
}

#endif
