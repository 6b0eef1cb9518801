#include "node/index/query/range_terms.h"

#include "base/error.h"
#include "node/index/query/arguments.h"
#include "node/index/query/term_attributes.h"
#include "node/resp/number.h"
#include "node/store/algorithms/geohash.h"

#include <math.h>
#include <stdio.h>

#define RADIUS_WORD_COUNT 4 /* longitude, latitude, radius, unit */
#define RADIUS_FORM "a longitude, a latitude, a radius, and m, km, mi or ft"

/* ---- numbers ---- */

/* A sign may stand before a parameter. A comparison may end at a bracket or a bar. */
static double take_number(struct parser *parser)
{
    parser_skip_spaces(parser);
    const uint32_t offset = parser->position;
    const bool negates = parser_peek(parser) == '-' && parser_peek_at(parser, offset + 1) == '$';
    parser->position +=
        negates || (parser_peek(parser) == '+' && parser_peek_at(parser, offset + 1) == '$');
    const struct bytes text = parser_peek(parser) == '$' ? parser_take_parameter(parser)
                                                         : parser_take_until(parser, ",]()|=");
    double number = 0;
    if (!parse_double(text, &number)) {
        parser_fail_syntax(parser, offset, "expected a number");
    }
    return negates ? -number : number;
}

static struct query_node *add_range(struct parser *parser, const struct schema_field *field,
                                    struct query_range range, uint32_t offset)
{
    struct query_node *node = parser_add_field_node(parser, QUERY_NUMERIC, field, offset);
    if (node != NULL) {
        node->range = range;
    }
    return node;
}

static struct query_node *parse_range(struct parser *parser, const struct scope *scope)
{
    struct query_range range = {.excludes_min = parser_accept(parser, "(")};
    range.min = range.max = take_number(parser);
    parser_accept(parser, ",");
    parser_skip_spaces(parser);
    if (range.excludes_min || parser_peek(parser) != ']') {
        range.excludes_max = parser_accept(parser, "(");
        range.max = take_number(parser);
    }
    return add_range(parser, parser_scope_field(parser, scope, FIELD_NUMERIC), range,
                     scope->offset);
}

struct query_node *range_terms_parse_comparison(struct parser *parser, const struct scope *scope)
{
    static const struct {
        const char *sign;
        bool below, equal, above;
    } comparisons[] = {{"==", false, true, false}, {"!=", true, false, true},
                       {"<=", true, true, false},  {">=", false, true, true},
                       {"<", true, false, false},  {">", false, false, true}};
    for (size_t i = 0; i < sizeof comparisons / sizeof comparisons[0]; i++) {
        if (!parser_accept(parser, comparisons[i].sign)) {
            continue;
        }
        parser_count_term(parser, scope->offset);
        const struct schema_field *field = parser_scope_field(parser, scope, FIELD_NUMERIC);
        const double number = take_number(parser);
        const bool excludes = !comparisons[i].equal;
        const struct query_range below = {-INFINITY, number, false, excludes};
        const struct query_range above = {number, INFINITY, excludes, false};
        struct node_list ranges = {0};
        if (comparisons[i].below) {
            node_list_append(&ranges, add_range(parser, field, below, scope->offset));
        }
        if (comparisons[i].above) {
            node_list_append(&ranges, add_range(parser, field, above, scope->offset));
        }
        if (ranges.count == 0) {
            return add_range(parser, field, (struct query_range){.min = number, .max = number},
                             scope->offset);
        }
        return parser_join(parser, QUERY_OR, ranges);
    }
    parser_fail_syntax(parser, parser->position, "expected `:` or a comparison after the field");
    return NULL;
}

/* ---- points ---- */

static bool read_radius(const struct bytes words[RADIUS_WORD_COUNT], struct query_radius *radius)
{
    struct geo_point centre;
    double length;
    const double unit_m = geo_unit_m(words[3]);
    if (!parse_double(words[0], &centre.longitude) || !parse_double(words[1], &centre.latitude) ||
        !geo_point_is_valid(centre) || !parse_double(words[2], &length) || length < 0 ||
        unit_m == 0) {
        return false;
    }
    *radius = (struct query_radius){centre.longitude, centre.latitude, length * unit_m};
    return true;
}

static struct query_node *parse_radius(struct parser *parser, const struct scope *scope)
{
    const uint32_t offset = parser->position;
    struct bytes words[RADIUS_WORD_COUNT];
    for (size_t i = 0; i < RADIUS_WORD_COUNT; i++) {
        words[i] = parser_take_value(parser).text;
        parser_accept(parser, ",");
    }
    const struct schema_field *field = parser_scope_field(parser, scope, FIELD_GEO);
    struct query_node *node = parser_add_field_node(parser, QUERY_RADIUS, field, scope->offset);
    if (node != NULL && !read_radius(words, &node->radius)) {
        parser_fail_syntax(parser, offset, "expected " RADIUS_FORM);
    }
    return node;
}

/* Looks ahead: a radius has more values than a range. The type of the field cannot tell, since
 * dialect 1 allows a field that the schema lacks. */
static bool is_at_radius(struct parser *parser)
{
    const uint32_t start = parser->position;
    for (int i = 0; i < 2; i++) {
        parser_accept(parser, "(");
        parser_skip_spaces(parser);
        parser_take_until(parser, ",](");
        parser_accept(parser, ",");
    }
    parser_skip_spaces(parser);
    const bool has_more = parser_take_until(parser, ",]").size > 0;
    parser_skip_spaces(parser);
    const bool is_radius =
        has_more && parser_peek(parser) != ']' && parser_peek(parser) != PARSER_END;
    parser->position = start;
    return is_radius;
}

/* ---- vectors ---- */

static struct bytes take_vector(struct parser *parser, const struct schema_field *field)
{
    const struct parser_value value = parser_take_value(parser);
    if (!value.is_parameter) {
        parser_fail_syntax(parser, value.offset, "the vector must be a $parameter");
    } else if (field != NULL && value.text.size != vector_size(&field->vector)) {
        char detail[128];
        snprintf(detail, sizeof detail,
                 "query vector blob size (%zu) does not match index's expected size (%zu)",
                 value.text.size, vector_size(&field->vector));
        parser_fail(parser, "Invalid vector", value.offset, detail);
    } else if (field != NULL && !vector_is_valid(&field->vector, value.text)) {
        parser_fail(parser, "Invalid vector", value.offset, "a component is NaN or infinite");
    }
    return parser_copy(parser, value.text);
}

static struct query_node *parse_vector_range(struct parser *parser, const struct scope *scope)
{
    parser_needs_dialect_2(parser, scope->offset);
    const struct schema_field *field = parser_scope_field(parser, scope, FIELD_VECTOR);
    parser_skip_spaces(parser);
    const uint32_t offset = parser->position;
    struct query_vector vector = {.radius = take_number(parser), .distance = QUERY_NO_DISTANCE};
    /* Only an inner product makes a distance negative. */
    if (vector.radius < 0 && field != NULL && field->vector.metric != VECTOR_IP) {
        parser_fail(parser, "Invalid value", offset, "the radius must not be negative");
    }
    vector.vector = take_vector(parser, field);
    struct query_node *node =
        parser_add_field_node(parser, QUERY_VECTOR_RANGE, field, scope->offset);
    if (node != NULL) {
        node->vector = vector;
    }
    return node;
}

static void name_distance_after(struct parser *parser, const struct schema_field *field,
                                uint32_t offset)
{
    struct buf name = {0};
    buf_append_text(&name, "__");
    buf_append(&name, field->name.data, field->name.size);
    buf_append_text(&name, "_score");
    if (name.failed) {
        parser_stop(parser, TORC_ENOMEM);
    } else {
        attributes_name_distance(parser, &parser->query->knn, buf_bytes(&name), offset);
    }
    buf_deinit(&name);
}

void range_terms_parse_knn(struct parser *parser)
{
    struct query *query = parser->query;
    parser_needs_dialect_2(parser, parser->position);
    parser_expect(parser, "[");
    parser_expect(parser, "knn");
    const struct parser_value count = parser_take_value(parser);
    uint64_t k = 0;
    if (!parse_uint64(count.text, &k)) {
        parser_fail_syntax(parser, count.offset, "expected the number of neighbours");
    } else if (k > QUERY_NEIGHBOURS_MAX) {
        parser_fail_limit(parser, count.offset, QUERY_NEIGHBOURS_MAX, "neighbours");
    }
    parser_skip_spaces(parser);
    struct scope scope = {.name_count = 1, .offset = parser->position};
    parser_expect(parser, "@");
    scope.field = parser_take_field(parser, scope.offset);
    const struct schema_field *field = parser_scope_field(parser, &scope, FIELD_VECTOR);
    if (field == NULL) {
        parser_fail(parser, "Expected an indexed VECTOR field", scope.offset, NULL);
        return;
    }
    query->has_knn = true;
    query->knn_field = field->number;
    query->knn = (struct query_vector){
        .vector = take_vector(parser, field), .k = (uint32_t)k, .distance = QUERY_NO_DISTANCE};
    attributes_parse_for_knn(parser);
    if (query->knn.distance == QUERY_NO_DISTANCE) {
        name_distance_after(parser, field, scope.offset);
    }
}

/* ---- all that stands in square brackets ---- */

struct query_node *range_terms_parse(struct parser *parser, const struct scope *scope)
{
    const uint32_t offset = parser->position;
    if (scope->name_count != 1) {
        parser_fail_syntax(parser, offset, "expected one @field before this term");
    }
    parser_count_term(parser, offset);
    parser_expect(parser, "[");
    struct query_node *node;
    if (parser_accept(parser, "vector_range")) {
        node = parse_vector_range(parser, scope);
    } else if (is_at_radius(parser) ||
               (scope->field != NULL && scope->field->type == FIELD_GEO && !parser->is_dialect_1)) {
        node = parse_radius(parser, scope);
    } else {
        node = parse_range(parser, scope);
    }
    parser_expect(parser, "]");
    return node;
}

/* ---- FILTER and GEOFILTER ---- */

static bool read_bound(struct bytes word, double *number, bool *is_excluded)
{
    *is_excluded = bytes_begin_with(word, BYTES_LITERAL("("));
    return parse_double(*is_excluded ? bytes_after(word, 1) : word, number);
}

struct query_node *range_terms_from_filter(struct parser *parser, const struct query_filter *filter)
{
    const struct bytes *words = filter->words;
    const struct schema_field *field = schema_find_field(parser->schema, words[0]);
    const bool has_type =
        field != NULL && field->type == (filter->is_geo ? FIELD_GEO : FIELD_NUMERIC);
    struct query_node *node =
        parser_add_field_node(parser, filter->is_geo ? QUERY_RADIUS : QUERY_NUMERIC,
                              has_type && !field->no_index ? field : NULL, 0);
    if (node == NULL) {
        return NULL;
    }
    const char *problem = NULL;
    if (!has_type && !parser->is_dialect_1) {
        problem = filter->is_geo ? "Expected a GEO field" : "Expected a NUMERIC field";
    } else if (filter->is_geo) {
        problem = read_radius(words + 1, &node->radius) ? NULL : "GEOFILTER needs " RADIUS_FORM;
    } else if (!read_bound(words[1], &node->range.min, &node->range.excludes_min) ||
               !read_bound(words[2], &node->range.max, &node->range.excludes_max)) {
        problem = "FILTER needs two numbers";
    }
    if (problem != NULL) {
        parser_stop(parser, arguments_fail(parser->error, problem, filter->position, words[0]));
    }
    return node;
}
