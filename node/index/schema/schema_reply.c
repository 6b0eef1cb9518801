#include "node/index/schema/schema_reply.h"

#include "node/index/schema/schema_parser.h"

#define FLAGS_MAX 8

static void reply_pair(struct reply_writer *writer, const char *name, struct bytes value)
{
    reply_bulk_text(writer, name);
    reply_bulk(writer, value);
}

static void reply_list(struct reply_writer *writer, const char *name, const struct bytes *items,
                       size_t count)
{
    reply_bulk_text(writer, name);
    reply_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        reply_bulk(writer, items[i]);
    }
}

/* Clients read the first two pairs by their positions. */
static void reply_definition(const struct schema *schema, struct reply_writer *writer)
{
    const bool has_language = schema->language != language_default();
    reply_map(writer, has_language ? 4 : 3);
    reply_pair(writer, "key_type", bytes_of(schema->source == OBJECT_HASH ? "HASH" : "JSON"));
    reply_list(writer, "prefixes", schema->prefixes, schema->prefix_count);
    reply_bulk_text(writer, "default_score");
    reply_double(writer, schema->score);
    if (has_language) {
        reply_pair(writer, "default_language", bytes_of(language_name(schema->language)));
    }
}

static size_t type_pair_count(const struct schema_field *field)
{
    if (field->type == FIELD_VECTOR) {
        return field->vector.algorithm == VECTOR_HNSW ? 6 : 4;
    }
    return field->type == FIELD_TAG || field->type == FIELD_TEXT ? 1 : 0;
}

/* RedisVL rebuilds a schema from these pairs, and refuses one that it does not know. */
static void reply_type_pairs(const struct schema_field *field, struct reply_writer *writer)
{
    const struct vector_options *vector = &field->vector;
    if (field->type == FIELD_TAG) {
        reply_pair(writer, "SEPARATOR", (struct bytes){&field->separator, field->separator != 0});
    } else if (field->type == FIELD_TEXT) {
        reply_bulk_text(writer, "WEIGHT");
        reply_double(writer, field->weight);
    } else if (field->type == FIELD_VECTOR) {
        reply_pair(writer, "algorithm", bytes_of(vector_algorithm_words[vector->algorithm]));
        reply_pair(writer, "data_type", bytes_of(vector_type_words[vector->type]));
        reply_named_count(writer, "dim", vector->dimensions);
        reply_pair(writer, "distance_metric", bytes_of(vector_metric_words[vector->metric]));
        if (vector->algorithm == VECTOR_HNSW) {
            reply_named_count(writer, "M", vector->m);
            reply_named_count(writer, "ef_construction", vector->ef_construction);
        }
    }
}

static size_t list_flags(const struct schema_field *field, const char *out[FLAGS_MAX])
{
    const struct {
        const char *name;
        bool is_set;
    } flags[FLAGS_MAX] = {
        {"CASESENSITIVE", field->is_case_sensitive},
        {"SORTABLE", field->is_sortable},
        {"UNF", field->is_unnormalized},
        {"NOSTEM", field->no_stem},
        {"NOINDEX", field->no_index},
        {"WITHSUFFIXTRIE", field->has_suffix_trie},
        {"INDEXEMPTY", field->indexes_empty},
        {"INDEXMISSING", field->indexes_missing},
    };
    size_t count = 0;
    for (size_t i = 0; i < FLAGS_MAX; i++) {
        if (flags[i].is_set) {
            out[count++] = flags[i].name;
        }
    }
    return count;
}

/* In RESP2 the flags follow the pairs as bare words. In RESP3 they are the value of one more pair.
 */
static void reply_field(const struct schema_field *field, struct reply_writer *writer)
{
    const char *flags[FLAGS_MAX];
    const size_t flag_count = list_flags(field, flags);
    const size_t pair_count = 3 + type_pair_count(field);
    if (writer->protocol == 2) {
        reply_array(writer, 2 * pair_count + flag_count);
    } else {
        reply_map(writer, pair_count + 1);
    }
    reply_pair(writer, "identifier", field->identifier);
    reply_pair(writer, "attribute", field->name);
    reply_pair(writer, "type", bytes_of(field_type_name(field->type)));
    reply_type_pairs(field, writer);
    if (writer->protocol != 2) {
        reply_bulk_text(writer, "flags");
        reply_array(writer, flag_count);
    }
    for (size_t i = 0; i < flag_count; i++) {
        reply_bulk_text(writer, flags[i]);
    }
}

void schema_reply(const struct schema *schema, struct reply_writer *writer)
{
    reply_pair(writer, "index_name", schema->name);
    reply_list(writer, "index_options", NULL, 0);
    reply_bulk_text(writer, "index_definition");
    reply_definition(schema, writer);
    reply_bulk_text(writer, "attributes");
    reply_array(writer, schema->field_count);
    for (uint32_t i = 0; i < schema->field_count; i++) {
        reply_field(&schema->fields[i], writer);
    }
}

void schema_reply_stop_words(const struct schema *schema, struct reply_writer *writer)
{
    reply_list(writer, "stopwords_list", schema->stop_words, schema->stop_word_count);
}
