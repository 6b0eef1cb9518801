/* FT.AGGREGATE, as a command that asks all nodes: see cluster_query.h. The pipeline itself is in
 * node/index/aggregate/. */
#ifndef TORC_NODE_SEARCH_AGGREGATE_COMMAND_H
#define TORC_NODE_SEARCH_AGGREGATE_COMMAND_H

#include "node/search/cluster_query.h"

extern const struct cluster_query_type aggregate_query;

#endif
