/*
 * Parses the input as FT.SEARCH: the first line is the query, and each word after that line is an
 * argument. Checks all that query.h promises about a tree, and that an error is one short line.
 */
#include "node/index/query/search_options.h"

#include "base/error.h"
#include "base/text.h"
#include "node/index/schema/schema.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>

#define ARGUMENTS_MAX 64
#define ERROR_SIZE_MAX 512

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct schema *schema;
static struct analyzer *analyzer;

static size_t split(struct bytes rest, struct bytes *argv, size_t argc)
{
    while (rest.size > 0 && argc < ARGUMENTS_MAX) {
        argv[argc++] = text_take_until(&rest, ' ');
    }
    return argc;
}

static void set_up(void)
{
    struct bytes argv[ARGUMENTS_MAX];
    const size_t argc =
        split(bytes_of("FT.CREATE i SCHEMA t TEXT u TEXT INDEXEMPTY h TAG SORTABLE NOINDEX g TAG "
                       "c TAG CASESENSITIVE INDEXEMPTY INDEXMISSING n NUMERIC p GEO "
                       "v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"),
              argv, 0);
    struct schema_error error;
    const int status = schema_parse(argv, argc, 0, &schema, &error);
    assert(status == 0);
    analyzer = analyzer_create();
}

static void check_pattern(const struct pattern *pattern)
{
    const struct bytes terms[] = {BYTES_LITERAL(""), BYTES_LITERAL("dö\xc3g*"), pattern->text};
    for (size_t i = 0; i < sizeof terms / sizeof terms[0]; i++) {
        assert(!pattern_matches(pattern, terms[i]) ||
               bytes_begin_with(terms[i], pattern_prefix(pattern)));
    }
    assert(pattern->kind == PATTERN_WILDCARD || pattern_matches(pattern, pattern->text));
}

static void check_vector(const struct query *query, uint32_t field,
                         const struct query_vector *vector)
{
    assert(schema->fields[field].type == FIELD_VECTOR);
    assert(vector_is_valid(&schema->fields[field].vector, vector->vector));
    assert(vector->distance == QUERY_NO_DISTANCE || vector->distance < query->distance_count);
}

static void check_node(const struct query *query, const struct query_node *node, bool *seen,
                       uint32_t depth)
{
    assert(node->number < query->node_count && !seen[node->number]);
    seen[node->number] = true;
    assert(depth <= 3 * QUERY_DEPTH_MAX);
    assert(node->weight >= 0 && isfinite(node->weight));
    uint32_t count = 0;
    for (const struct query_node *child = node->children; child != NULL; child = child->next) {
        assert(node->kind != QUERY_PHRASE ||
               (child->kind == QUERY_WORD && child->word.pattern.kind == PATTERN_EXACT));
        check_node(query, child, seen, depth + 1);
        count++;
    }
    assert(count == node->child_count);
    const struct schema_field *field = &schema->fields[node->field];
    switch (node->kind) {
    case QUERY_NONE: assert(depth == 0); break;
    case QUERY_AND:
    case QUERY_OR: assert(count >= 2); break;
    case QUERY_PHRASE: assert(count >= 2 && count <= QUERY_PHRASE_WORDS_MAX); break;
    case QUERY_NOT:
    case QUERY_OPTIONAL: assert(count == 1); break;
    case QUERY_WORD: check_pattern(&node->word.pattern); break;
    case QUERY_TAG:
        assert(field->type == FIELD_TAG && !field->no_index);
        check_pattern(&node->tag);
        break;
    case QUERY_NUMERIC:
        assert(field->type == FIELD_NUMERIC && !isnan(node->range.min) && !isnan(node->range.max));
        break;
    case QUERY_RADIUS: assert(field->type == FIELD_GEO && node->radius.radius_m >= 0); break;
    case QUERY_VECTOR_RANGE: check_vector(query, node->field, &node->vector); break;
    case QUERY_MISSING: assert(field->indexes_missing); break;
    case QUERY_KEYS: assert(query_keys_contain(&node->keys, node->keys.keys[0])); break;
    case QUERY_ALL: assert(count == 0); break;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (schema == NULL) {
        set_up();
    }
    struct bytes input = {(const char *)data, size};
    const struct bytes line = text_take_line(&input);
    /* In an allocation of its size, so that the sanitizer sees a read past the end. */
    char *text = malloc(line.size == 0 ? 1 : line.size);
    assert(text != NULL);
    if (line.size > 0) {
        memcpy(text, line.data, line.size);
    }
    struct bytes argv[ARGUMENTS_MAX] = {[2] = {text, line.size}};
    const size_t argc = split(input, argv, 3);
    struct search_options options;
    struct buf error = {0};
    const int status = search_options_parse(&options, schema, analyzer, argv, argc, NULL, &error);
    free(text);
    assert(status == (buf_size(&error) > 0 ? TORC_EINVAL : 0));
    assert(buf_size(&error) <= ERROR_SIZE_MAX);
    for (size_t i = 0; i < buf_size(&error); i++) {
        assert(buf_head(&error)[i] >= ' ' && buf_head(&error)[i] <= '~');
    }
    if (status == 0) {
        const struct query *query = &options.query;
        bool *seen = calloc(query->node_count, sizeof *seen);
        assert(seen != NULL && query->root->next == NULL);
        check_node(query, query->root, seen, 0);
        free(seen);
        if (query->has_knn) {
            check_vector(query, query->knn_field, &query->knn);
        }
        assert((uint64_t)options.offset + options.limit <= SEARCH_RESULTS_MAX);
    }
    search_options_deinit(&options);
    buf_deinit(&error);
    return 0;
}
