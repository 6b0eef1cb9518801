/*
 * The part of the query parser that reads a term's attributes, such as `=>{$weight: 2}`, and those
 * of the KNN clause. See parser.h.
 */
#ifndef TORC_NODE_INDEX_QUERY_TERM_ATTRIBUTES_H
#define TORC_NODE_INDEX_QUERY_TERM_ATTRIBUTES_H

#include "node/index/query/parser.h"

/* Takes `=>{...}` if that comes next. `node` is NULL if the term has vanished. */
void attributes_parse(struct parser *parser, struct query_node *node);
/* Takes what follows the vector of the KNN clause: `NAME value ...]`, and perhaps `=>{...}`. */
void attributes_parse_for_knn(struct parser *parser);
/* Adds a copy of the name to the query's distances. */
void attributes_name_distance(struct parser *parser, struct query_vector *vector, struct bytes name,
                              uint32_t offset);

#endif
