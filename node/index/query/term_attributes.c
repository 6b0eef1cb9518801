#include "node/index/query/term_attributes.h"

#include "node/resp/number.h"

#include <math.h>
#include <stdio.h>

struct attribute {
    struct bytes name;
    uint32_t offset;
    struct parser_value value;
};

static bool is_named(const struct attribute *attribute, const char *lower)
{
    return bytes_equal_nocase(attribute->name, lower);
}

static void refuse_value(struct parser *parser, const struct attribute *attribute,
                         const char *expected)
{
    char detail[96];
    snprintf(detail, sizeof detail, "expected %s", expected);
    parser_fail(parser, "Invalid value", attribute->value.offset, detail);
}

static double number_of(struct parser *parser, const struct attribute *attribute, double max)
{
    double number;
    if (parse_double(attribute->value.text, &number) && number >= 0 && number <= max) {
        return number;
    }
    char expected[64];
    snprintf(expected, sizeof expected, "a number from 0 to %.0f", max);
    refuse_value(parser, attribute, expected);
    return 0;
}

static int32_t integer_of(struct parser *parser, const struct attribute *attribute, int32_t min,
                          int32_t max)
{
    int64_t number;
    if (parse_int64(attribute->value.text, &number) && number >= min && number <= max) {
        return (int32_t)number;
    }
    char expected[64];
    snprintf(expected, sizeof expected, "a whole number from %d to %d", min, max);
    refuse_value(parser, attribute, expected);
    return min;
}

static bool boolean_of(struct parser *parser, const struct attribute *attribute)
{
    const struct bytes text = attribute->value.text;
    if (bytes_equal_nocase(text, "true") || bytes_equal_nocase(text, "1")) {
        return true;
    }
    if (!bytes_equal_nocase(text, "false") && !bytes_equal_nocase(text, "0")) {
        refuse_value(parser, attribute, "true or false");
    }
    return false;
}

void attributes_name_distance(struct parser *parser, struct query_vector *vector, struct bytes name,
                              uint32_t offset)
{
    struct query *query = parser->query;
    if (vector->distance != QUERY_NO_DISTANCE) {
        parser_fail(parser, "Invalid name", offset, "the distance has a name already");
    } else if (name.size == 0) {
        parser_fail(parser, "Invalid name", offset, "the name is empty");
    } else if (schema_find_field(parser->schema, name) != NULL) {
        parser_fail(parser, "Invalid name", offset, "the property already exists in schema");
    } else if (query_find_distance(query, name) != QUERY_NO_DISTANCE) {
        parser_fail(parser, "Invalid name", offset, "another distance has this name");
    } else if (query->distance_count == QUERY_DISTANCES_MAX) {
        parser_fail_limit(parser, offset, QUERY_DISTANCES_MAX, "named distances");
    } else {
        vector->distance = query->distance_count++;
        query->distance_names[vector->distance] = parser_copy(parser, name);
    }
}

/* False if vectors have no such attribute. */
static bool apply_to_vector(struct parser *parser, struct query_vector *vector,
                            const struct attribute *attribute)
{
    const struct parser_value *value = &attribute->value;
    if (is_named(attribute, "as") || is_named(attribute, "yield_distance_as")) {
        const struct bytes name =
            value->is_parameter ? value->text : parser_unescape(parser, value->text);
        attributes_name_distance(parser, vector, name, value->offset);
    } else if (is_named(attribute, "ef_runtime")) {
        vector->ef = (uint32_t)integer_of(parser, attribute, 1, VECTOR_EF_RUNTIME_MAX);
    } else if (is_named(attribute, "epsilon")) {
        vector->epsilon = number_of(parser, attribute, INT32_MAX);
    } else if (is_named(attribute, "hybrid_policy")) {
        /* This attribute and the next two trade precision for speed in ways that Torc has not. */
        if (!bytes_equal_nocase(value->text, "batches") &&
            !bytes_equal_nocase(value->text, "adhoc_bf")) {
            refuse_value(parser, attribute, "BATCHES or ADHOC_BF");
        }
    } else if (is_named(attribute, "batch_size")) {
        integer_of(parser, attribute, 1, INT32_MAX);
    } else if (is_named(attribute, "shard_k_ratio")) {
        number_of(parser, attribute, 1);
    } else {
        return false;
    }
    return true;
}

static void apply_nearness(struct parser *parser, struct query_node *node,
                           const struct attribute *attribute)
{
    struct query_phrase of_one_term;
    struct query_phrase *phrase =
        node->kind == QUERY_AND || node->kind == QUERY_PHRASE ? &node->phrase : &of_one_term;
    if (node->kind == QUERY_OR) {
        parser_fail(parser, "Unsupported attribute", attribute->offset,
                    "give it to each alternative");
    } else if (is_named(attribute, "slop")) {
        const int32_t slop = integer_of(parser, attribute, -1, INT32_MAX);
        phrase->slop = slop < 0 ? QUERY_ANY_SLOP : (uint32_t)slop;
    } else {
        phrase->in_order = boolean_of(parser, attribute);
    }
}

/* False if the node has no such attribute. */
static bool apply_to_node(struct parser *parser, struct query_node *node,
                          const struct attribute *attribute)
{
    if (is_named(attribute, "weight")) {
        node->weight =
            fmin(node->weight * number_of(parser, attribute, SCHEMA_WEIGHT_MAX), SCHEMA_WEIGHT_MAX);
    } else if (is_named(attribute, "slop") || is_named(attribute, "inorder")) {
        apply_nearness(parser, node, attribute);
    } else if (is_named(attribute, "phonetic")) {
        return !boolean_of(parser, attribute);
    } else {
        return node->kind == QUERY_VECTOR_RANGE &&
               apply_to_vector(parser, &node->vector, attribute);
    }
    return true;
}

/* `node` is NULL for the KNN clause. */
static void parse_attribute(struct parser *parser, struct query_node *node, bool is_in_braces)
{
    parser_skip_spaces(parser);
    struct attribute attribute = {.offset = parser->position};
    if (is_in_braces) {
        parser_expect(parser, "$");
    }
    attribute.name = parser_take_until(parser, ":;]}");
    if (attribute.name.size == 0) {
        parser_fail_syntax(parser, attribute.offset,
                           is_in_braces ? "expected an attribute" : "expected `]`");
    }
    if (is_in_braces) {
        parser_expect(parser, ":");
    }
    attribute.value = parser_take_value(parser);
    if (parser_count_name(parser, attribute.offset) &&
        !(node == NULL ? apply_to_vector(parser, &parser->query->knn, &attribute)
                       : apply_to_node(parser, node, &attribute))) {
        parser_fail(parser, "Unsupported attribute", attribute.offset, NULL);
    }
}

static void parse_braces(struct parser *parser, struct query_node *node)
{
    const uint32_t start = parser->position;
    if (!parser_accept(parser, "=>") || !parser_accept(parser, "{")) {
        parser->position = start;
        return;
    }
    while (parser->status == 0 && !parser_accept(parser, "}")) {
        parse_attribute(parser, node, true);
        if (!parser_accept(parser, ";")) {
            parser_expect(parser, "}");
            return;
        }
    }
}

void attributes_parse(struct parser *parser, struct query_node *node)
{
    struct query_node vanished = {.kind = QUERY_NONE};
    parse_braces(parser, node != NULL ? node : &vanished);
}

void attributes_parse_for_knn(struct parser *parser)
{
    while (parser->status == 0 && !parser_accept(parser, "]")) {
        parse_attribute(parser, NULL, false);
    }
    parse_braces(parser, NULL);
}
