/* FT.INFO, as a command that asks all nodes: see cluster_query.h. */
#ifndef TORC_NODE_SEARCH_INDEX_INFO_H
#define TORC_NODE_SEARCH_INDEX_INFO_H

#include "node/search/cluster_query.h"

extern const struct cluster_query_type index_info_query;

#endif
