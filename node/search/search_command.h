/* FT.SEARCH and FT.TAGVALS, as commands that ask all nodes: see cluster_query.h. */
#ifndef TORC_NODE_SEARCH_SEARCH_COMMAND_H
#define TORC_NODE_SEARCH_SEARCH_COMMAND_H

#include "node/search/cluster_query.h"

extern const struct cluster_query_type search_query, tag_values_query;

#endif
