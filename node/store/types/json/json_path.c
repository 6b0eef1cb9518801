/*
 * Evaluates a path depth first, so no list of intermediate matches is kept. Each segment goes at
 * least one level down the document. So the stack is bounded by the document's depth, times the
 * nesting of filters.
 *
 * Functions that walk return false to end the walk: the visitor has had enough, or `status` has an
 * error.
 */
#include "node/store/types/json/json_path.h"

#include "base/error.h"
#include "node/store/types/json/json_path_regex.h"

#include <assert.h>

#define STEP_BYTES 32 /* of a string to compare or count, or of a container to search */
/* Looking for a child steps over at most this much of a container: see json_value.h. */
#define LOOKUP_BYTES_MAX 4096
#define SLICE_SKIP_MAX 64 /* skipping more elements than this costs more than a lookup */

struct evaluation {
    const struct path_term *terms;
    struct json_value root;
    struct json_budget *budget;
    int status;
    struct regex_cache *patterns;
};

/* One run of a query: of the path itself, or of a query in a filter. */
struct walk {
    struct evaluation *evaluation;
    uint16_t end; /* a value that reaches this segment is a match */
    uint64_t match_steps;
    json_path_visitor *visit;
    void *context;
};

/* What a filter compares: a value of the document, a literal, or the result of a function. */
struct operand {
    enum json_kind kind; /* JSON_INTEGER stands for any number */
    union {
        bool boolean;
        struct json_number number;
        struct bytes string;
        struct json_value container;
    };
};

static const struct path_term *terms_of(const struct json_path *path)
{
    return path->allocated_terms != NULL ? path->allocated_terms : path->inline_terms;
}

static bool spend(struct evaluation *evaluation, uint64_t steps)
{
    if (TORC_UNLIKELY(!json_budget_spend(evaluation->budget, steps))) {
        evaluation->status = TORC_ETOOBIG;
    }
    return evaluation->status == 0;
}

static bool spend_on_lookup(struct evaluation *evaluation, struct json_value container)
{
    const uint32_t size = json_size(container);
    return spend(evaluation, (size < LOOKUP_BYTES_MAX ? size : LOOKUP_BYTES_MAX) / STEP_BYTES);
}

static struct operand operand_of(struct json_value value)
{
    const enum json_kind kind = json_kind(value);
    switch (kind) {
    case JSON_BOOLEAN: return (struct operand){.kind = kind, .boolean = json_boolean(value)};
    case JSON_INTEGER:
    case JSON_FLOAT: return (struct operand){.kind = JSON_INTEGER, .number = json_number(value)};
    case JSON_STRING: return (struct operand){.kind = kind, .string = json_string_bytes(value)};
    default: return (struct operand){.kind = kind, .container = value};
    }
}

static struct operand operand_of_count(size_t count)
{
    return (struct operand){.kind = JSON_INTEGER,
                            .number = {.form = JSON_NUMBER_SIGNED, .integer = (int64_t)count}};
}

/* Replaces *operand by its length. False if it has none. */
static bool take_length(struct evaluation *evaluation, struct operand *operand)
{
    size_t length = 0;
    if (operand->kind == JSON_STRING && spend(evaluation, operand->string.size / STEP_BYTES)) {
        for (size_t i = 0; i < operand->string.size; i++) {
            length += (operand->string.data[i] & 0xc0) != 0x80; /* characters, not bytes */
        }
    } else if (operand->kind >= JSON_ARRAY && spend_on_lookup(evaluation, operand->container)) {
        length = json_count(operand->container);
    } else {
        return false;
    }
    *operand = operand_of_count(length);
    return true;
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

enum order { ORDER_LESS, ORDER_EQUAL, ORDER_GREATER, ORDER_NONE };

static enum order order_of_sign(int sign)
{
    return sign < 0 ? ORDER_LESS : sign == 0 ? ORDER_EQUAL : ORDER_GREATER;
}

/* Section 2.3.5.2.2 of the RFC: only numbers and strings are less or greater than each other. */
static enum order order_of(struct evaluation *evaluation, const struct operand *a,
                           const struct operand *b)
{
    if (a->kind != b->kind) {
        return ORDER_NONE;
    }
    switch (a->kind) {
    case JSON_NULL: return ORDER_EQUAL;
    case JSON_BOOLEAN: return a->boolean == b->boolean ? ORDER_EQUAL : ORDER_NONE;
    case JSON_INTEGER: return order_of_sign(json_number_compare(a->number, b->number));
    case JSON_STRING:
        /* UTF-8 sorts as its code points do. */
        return spend(evaluation, smaller(a->string.size, b->string.size) / STEP_BYTES)
                   ? order_of_sign(bytes_compare(a->string, b->string))
                   : ORDER_NONE;
    default:
        /* A step for each byte, since each member of one object is looked up in the other. */
        return spend(evaluation, smaller(json_size(a->container), json_size(b->container))) &&
                       json_values_equal(a->container, b->container)
                   ? ORDER_EQUAL
                   : ORDER_NONE;
    }
}

static bool matches_pattern(struct evaluation *evaluation, const struct operand *text,
                            const struct operand *pattern, bool whole)
{
    if (text->kind != JSON_STRING || pattern->kind != JSON_STRING || evaluation->status != 0) {
        return false;
    }
    const struct regex_search search = {
        .pattern = pattern->string, .text = text->string, .whole = whole};
    bool found = false;
    evaluation->status = regex_find(&evaluation->patterns, &search, evaluation->budget, &found);
    return found;
}

static bool compare(struct evaluation *evaluation, enum term_kind comparison,
                    const struct operand *left, const struct operand *right)
{
    if (comparison == TERM_MATCH || comparison == TERM_SEARCH) {
        return matches_pattern(evaluation, left, right, comparison == TERM_MATCH);
    }
    const enum order order = order_of(evaluation, left, right);
    switch (comparison) {
    case TERM_EQUAL: return order == ORDER_EQUAL;
    case TERM_NOT_EQUAL: return order != ORDER_EQUAL;
    case TERM_LESS: return order == ORDER_LESS;
    case TERM_LESS_OR_EQUAL: return order == ORDER_LESS || order == ORDER_EQUAL;
    case TERM_GREATER: return order == ORDER_GREATER;
    default:
        assert(comparison == TERM_GREATER_OR_EQUAL);
        return order == ORDER_GREATER || order == ORDER_EQUAL;
    }
}

static bool walk_segment(const struct walk *walk, uint16_t segment, struct json_value value);

static bool run_query(struct evaluation *evaluation, const struct path_term *query,
                      struct json_value current, json_path_visitor *visit, void *context)
{
    assert(query->kind == TERM_ROOT_QUERY || query->kind == TERM_CURRENT_QUERY);
    const struct walk walk = {evaluation, TERM_NONE, 1, visit, context};
    return walk_segment(&walk, query->child,
                        query->kind == TERM_ROOT_QUERY ? evaluation->root : current);
}

struct tally {
    size_t count, enough;
    struct json_value last;
};

static bool add_to_tally(void *context, struct json_value match)
{
    struct tally *tally = context;
    tally->last = match;
    return ++tally->count < tally->enough;
}

/* Counts the matches of a query, up to `enough`. */
static struct tally tally_query(struct evaluation *evaluation, const struct path_term *query,
                                struct json_value current, size_t enough)
{
    struct tally tally = {.enough = enough};
    run_query(evaluation, query, current, add_to_tally, &tally);
    return tally;
}

/* False if the term gives what the RFC calls Nothing. */
static bool single_operand(struct evaluation *evaluation, const struct path_term *term,
                           struct json_value current, struct operand *out)
{
    const struct path_term *terms = evaluation->terms;
    switch (term->kind) {
    case TERM_NULL: *out = (struct operand){.kind = JSON_NULL}; return true;
    case TERM_FALSE:
    case TERM_TRUE:
        *out = (struct operand){.kind = JSON_BOOLEAN, .boolean = term->kind == TERM_TRUE};
        return true;
    case TERM_NUMBER:
        *out = (struct operand){.kind = JSON_INTEGER, .number = term->number};
        return true;
    case TERM_STRING:
        *out = (struct operand){.kind = JSON_STRING, .string = term->text};
        return true;
    case TERM_LENGTH:
        return single_operand(evaluation, &terms[term->child], current, out) &&
               take_length(evaluation, out);
    case TERM_COUNT:
        *out =
            operand_of_count(tally_query(evaluation, &terms[term->child], current, SIZE_MAX).count);
        return true;
    default: {
        const struct path_term *query = term->kind == TERM_VALUE ? &terms[term->child] : term;
        const struct tally tally = tally_query(evaluation, query, current, 2);
        if (tally.count == 1) {
            *out = operand_of(tally.last);
        }
        return tally.count == 1;
    }
    }
}

/* As in Redis, a comparison holds if any value of its left side and any value of its right side
 * satisfy it. So a side without a value makes every comparison false, even `!=`. */
struct comparison {
    struct evaluation *evaluation;
    const struct path_term *term;
    struct json_value current;
    enum side { SIDE_LEFT, SIDE_RIGHT } side; /* whose values are being visited */
    struct operand left;
    bool holds;
};

static void try_side(struct comparison *comparison, enum side side);

/* False once the answer is known. */
static bool try_operand(struct comparison *comparison, const struct operand *operand)
{
    if (comparison->side == SIDE_LEFT) {
        comparison->left = *operand;
        try_side(comparison, SIDE_RIGHT);
        comparison->side = SIDE_LEFT;
    } else {
        comparison->holds =
            compare(comparison->evaluation, comparison->term->kind, &comparison->left, operand);
    }
    return !comparison->holds;
}

static bool try_match(void *context, struct json_value match)
{
    const struct operand operand = operand_of(match);
    return try_operand(context, &operand);
}

static void try_side(struct comparison *comparison, enum side side)
{
    struct evaluation *evaluation = comparison->evaluation;
    const struct path_term *left = &evaluation->terms[comparison->term->child];
    const struct path_term *term = side == SIDE_LEFT ? left : &evaluation->terms[left->sibling];
    struct operand operand;
    comparison->side = side;
    if (term->kind == TERM_ROOT_QUERY || term->kind == TERM_CURRENT_QUERY) {
        run_query(evaluation, term, comparison->current, try_match, comparison);
    } else if (single_operand(evaluation, term, comparison->current, &operand)) {
        try_operand(comparison, &operand);
    }
}

/* The result means nothing once `status` has an error. */
static bool holds(struct evaluation *evaluation, uint16_t condition, struct json_value current)
{
    const struct path_term *term = &evaluation->terms[condition];
    if (!spend(evaluation, 1)) {
        return false;
    }
    switch (term->kind) {
    case TERM_OR:
    case TERM_AND: {
        const bool deciding = term->kind == TERM_OR;
        for (uint16_t part = term->child; part != TERM_NONE;
             part = evaluation->terms[part].sibling) {
            if (holds(evaluation, part, current) == deciding) {
                return deciding;
            }
        }
        return !deciding;
    }
    case TERM_NOT: return !holds(evaluation, term->child, current);
    case TERM_ROOT_QUERY:
    case TERM_CURRENT_QUERY: return tally_query(evaluation, term, current, 1).count > 0;
    default: {
        struct comparison comparison = {.evaluation = evaluation, .term = term, .current = current};
        try_side(&comparison, SIDE_LEFT);
        return comparison.holds;
    }
    }
}

/* Goes on at segment `next` with each child that meets the condition, which may be TERM_NONE. */
static bool walk_children(const struct walk *walk, uint16_t next, struct json_value container,
                          uint16_t condition)
{
    struct json_cursor cursor;
    struct json_value child;
    json_cursor_init(&cursor, container, 0);
    while (walk->evaluation->status == 0 && json_next(&cursor, &child)) {
        if ((condition == TERM_NONE || holds(walk->evaluation, condition, child)) &&
            !walk_segment(walk, next, child)) {
            return false;
        }
    }
    return walk->evaluation->status == 0;
}

static bool walk_element(const struct walk *walk, uint16_t next, struct json_value array,
                         int64_t index)
{
    struct json_value element;
    return spend_on_lookup(walk->evaluation, array) &&
           (index < 0 || !json_child(array, (size_t)index, &element) ||
            walk_segment(walk, next, element));
}

/* Section 2.3.4.2.2 of the RFC. Going backwards, a slice ends before index 0, which is at -1. */
static int64_t slice_bound(int64_t given, int64_t otherwise, int64_t count, bool backwards)
{
    if (given == SLICE_DEFAULT) {
        return otherwise;
    }
    const int64_t index = given < 0 ? given + count : given;
    const int64_t lowest = backwards ? -1 : 0;
    const int64_t highest = backwards ? count - 1 : count;
    return index < lowest ? lowest : index > highest ? highest : index;
}

static bool walk_slice(const struct walk *walk, uint16_t next, struct json_value array,
                       const struct path_term *selector)
{
    const int64_t step = selector->slice.step;
    const bool backwards = step < 0;
    const int64_t count = (int64_t)json_count(array);
    const int64_t start =
        slice_bound(selector->slice.start, backwards ? count - 1 : 0, count, backwards);
    const int64_t end = slice_bound(selector->slice.end, backwards ? -1 : count, count, backwards);
    const int64_t span = backwards ? start - end : end - start;
    bool goes_on = spend_on_lookup(walk->evaluation, array);
    if (step == 0 || span <= 0) {
        return goes_on;
    }
    if (backwards || step > SLICE_SKIP_MAX) {
        const int64_t last = (span - 1) / (backwards ? -step : step);
        for (int64_t i = 0; goes_on && i <= last; i++) {
            goes_on = walk_element(walk, next, array, start + i * step);
        }
        return goes_on;
    }
    struct json_cursor cursor;
    struct json_value element;
    json_cursor_init(&cursor, array, (size_t)start);
    for (int64_t i = 0; goes_on && i < span && json_next(&cursor, &element); i++) {
        goes_on = i % step == 0 ? walk_segment(walk, next, element) : spend(walk->evaluation, 1);
    }
    return goes_on;
}

static bool walk_selector(const struct walk *walk, uint16_t next, struct json_value container,
                          const struct path_term *selector)
{
    const bool is_array = json_kind(container) == JSON_ARRAY;
    struct json_value member;
    switch (selector->kind) {
    case TERM_NAME:
        return is_array || (spend_on_lookup(walk->evaluation, container) &&
                            spend(walk->evaluation, selector->text.size / STEP_BYTES) &&
                            (!json_member(container, selector->text, &member) ||
                             walk_segment(walk, next, member)));
    case TERM_INDEX:
        return !is_array ||
               walk_element(walk, next, container,
                            selector->index +
                                (selector->index < 0 ? (int64_t)json_count(container) : 0));
    case TERM_SLICE: return !is_array || walk_slice(walk, next, container, selector);
    case TERM_WILDCARD: return walk_children(walk, next, container, TERM_NONE);
    default:
        assert(selector->kind == TERM_FILTER);
        return walk_children(walk, next, container, selector->child);
    }
}

/* Applies the segment, and all segments after it, to the value. */
static bool walk_segment(const struct walk *walk, uint16_t segment, struct json_value value)
{
    struct evaluation *evaluation = walk->evaluation;
    if (segment == walk->end) {
        return spend(evaluation, walk->match_steps) && walk->visit(walk->context, value);
    }
    if (!json_is_container(value)) {
        return spend(evaluation, 1);
    }
    const struct path_term *first = &evaluation->terms[segment];
    for (uint16_t index = segment; index != TERM_NONE; index = evaluation->terms[index].sibling) {
        if (!spend(evaluation, 1) ||
            !walk_selector(walk, first->next_segment, value, &evaluation->terms[index])) {
            return false;
        }
    }
    return !first->descends || walk_children(walk, segment, value, TERM_NONE);
}

static int find_until(const struct json_path *path, uint16_t end, struct json_value root,
                      struct json_budget *budget, json_path_visitor *visit, void *context)
{
    struct evaluation evaluation = {.terms = terms_of(path), .root = root, .budget = budget};
    const struct walk walk = {&evaluation, end, JSON_PATH_MATCH_STEPS, visit, context};
    walk_segment(&walk, path->first_segment, root);
    if (evaluation.patterns != NULL) {
        regex_cache_destroy(evaluation.patterns);
    }
    return evaluation.status;
}

int json_path_find(const struct json_path *path, struct json_value root, struct json_budget *budget,
                   json_path_visitor *visit, void *context)
{
    return find_until(path, TERM_NONE, root, budget, visit, context);
}

int json_path_find_parents(const struct json_path *path, struct json_value root,
                           struct json_budget *budget, json_path_visitor *visit, void *context)
{
    assert(!json_path_is_root(path));
    return find_until(path, path->last_segment, root, budget, visit, context);
}

bool json_path_last_name(const struct json_path *path, struct bytes *name)
{
    if (json_path_is_root(path)) {
        return false;
    }
    const struct path_term *last = &terms_of(path)[path->last_segment];
    if (last->kind != TERM_NAME || last->descends || last->sibling != TERM_NONE) {
        return false;
    }
    *name = last->text;
    return true;
}
