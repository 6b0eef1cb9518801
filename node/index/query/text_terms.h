/*
 * The part of the query parser that reads words, patterns, phrases and lists of tags. See parser.h.
 */
#ifndef TORC_NODE_INDEX_QUERY_TEXT_TERMS_H
#define TORC_NODE_INDEX_QUERY_TEXT_TERMS_H

#include "node/index/query/parser.h"

/* True if a word begins at the position, also as `*word`, `%word%` or `$parameter`. */
bool text_terms_at_word(const struct parser *parser);
/* As in Redis, such a minus belongs to the word, and does not negate it. */
bool text_terms_at_negative_number(const struct parser *parser);
/* True if a quotation mark at the position opens a phrase, and is not just an apostrophe. */
bool text_terms_at_phrase(const struct parser *parser);

struct query_node *text_terms_parse_word(struct parser *parser, const struct scope *scope);
struct query_node *text_terms_parse_phrase(struct parser *parser, const struct scope *scope);
/* From `{` to `}`. */
struct query_node *text_terms_parse_tags(struct parser *parser, const struct scope *scope);

#endif
