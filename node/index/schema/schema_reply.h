/* Describes the definition of an index for FT.INFO, in the shapes that Redis's clients parse. Pure.
 */
#ifndef TORC_NODE_INDEX_SCHEMA_SCHEMA_REPLY_H
#define TORC_NODE_INDEX_SCHEMA_SCHEMA_REPLY_H

#include "node/index/schema/schema.h"
#include "node/resp/reply.h"

#define SCHEMA_REPLY_PAIRS 4

/* Writes the first pairs of the map of FT.INFO, without the map's header: index_name,
 * index_options, index_definition and attributes. */
void schema_reply(const struct schema *schema, struct reply_writer *writer);
/* Writes the pair stopwords_list. Clients expect the pair only if schema->has_own_stop_words. */
void schema_reply_stop_words(const struct schema *schema, struct reply_writer *writer);

#endif
