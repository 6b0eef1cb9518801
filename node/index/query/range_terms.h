/*
 * The part of the query parser that reads numbers, points and vectors: what stands in square
 * brackets, and comparisons. See parser.h.
 */
#ifndef TORC_NODE_INDEX_QUERY_RANGE_TERMS_H
#define TORC_NODE_INDEX_QUERY_RANGE_TERMS_H

#include "node/index/query/parser.h"

/* From `[` to `]`: a range of numbers, a radius around a point, or a radius around a vector. */
struct query_node *range_terms_parse(struct parser *parser, const struct scope *scope);
/* What follows the field in `@price >= 5`. */
struct query_node *range_terms_parse_comparison(struct parser *parser, const struct scope *scope);
/* From `[KNN` to the end of its attributes. Fills in the query's KNN clause. */
void range_terms_parse_knn(struct parser *parser);
/* The node for a FILTER or GEOFILTER among the command's arguments. */
struct query_node *range_terms_from_filter(struct parser *parser,
                                           const struct query_filter *filter);

#endif
