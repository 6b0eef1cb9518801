/*
 * Parses a path by recursive descent, following the grammar of RFC 9535. A function that parses
 * something returns its term, or TERM_NONE after an error. Adding a term may move all terms, so no
 * pointer to a term is kept meanwhile.
 */
#include "node/store/types/json/json_path.h"

#include "base/error.h"
#include "base/text.h"
#include "node/resp/number.h"
#include "node/store/types/json/json_character.h"
#include "node/store/types/json/json_number.h"

#include <assert.h>
#include <stdlib.h>

struct parser {
    struct json_path *path;
    struct bytes text;
    size_t at;
    size_t unescaped_size; /* bytes in use of path->unescaped */
    unsigned nesting;
    int status;
    struct json_error *error;
};

struct segments {
    uint16_t first, last;
};

static struct path_term *term(const struct parser *parser, uint16_t index)
{
    struct json_path *path = parser->path;
    assert(index < path->term_count);
    return (path->allocated_terms != NULL ? path->allocated_terms : path->inline_terms) + index;
}

static uint16_t fail_at(struct parser *parser, size_t at, const char *what)
{
    if (parser->status == 0) {
        parser->status = TORC_EINVAL;
        *parser->error = (struct json_error){.what = what, .at = at};
    }
    return TERM_NONE;
}

static uint16_t fail(struct parser *parser, const char *what)
{
    return fail_at(parser, parser->at, what);
}

static bool grow_terms(struct json_path *path)
{
    const uint32_t capacity = 4 * path->term_capacity;
    struct path_term *terms = realloc(path->allocated_terms, capacity * sizeof(*terms));
    if (terms == NULL) {
        return false;
    }
    if (path->allocated_terms == NULL) {
        memcpy(terms, path->inline_terms, sizeof(path->inline_terms));
    }
    path->allocated_terms = terms;
    path->term_capacity = capacity;
    return true;
}

static inline uint16_t add(struct parser *parser, struct path_term new_term)
{
    struct json_path *path = parser->path;
    if (parser->status != 0) {
        return TERM_NONE;
    }
    if (path->term_count == path->term_capacity && !grow_terms(path)) {
        parser->status = TORC_ENOMEM;
        return TERM_NONE;
    }
    assert(path->term_count < TERM_NONE); /* each term takes a byte of the text */
    const uint16_t index = (uint16_t)path->term_count++;
    new_term.next_segment = TERM_NONE;
    new_term.sibling = TERM_NONE;
    *term(parser, index) = new_term;
    return index;
}

static uint16_t add_parent(struct parser *parser, enum term_kind kind, uint16_t child)
{
    return add(parser, (struct path_term){.kind = (uint8_t)kind, .child = child});
}

/* Returns NUL at the end of the text. No rule of the grammar accepts a NUL. */
static char peek(const struct parser *parser)
{
    return parser->at < parser->text.size ? parser->text.data[parser->at] : (char)'\0';
}

static struct bytes rest(const struct parser *parser)
{
    return bytes_after(parser->text, parser->at);
}

static struct bytes text_since(const struct parser *parser, size_t start)
{
    return (struct bytes){parser->text.data + start, parser->at - start};
}

static bool take(struct parser *parser, char c)
{
    const bool found = peek(parser) == c;
    parser->at += found;
    return found;
}

static bool is_blank(char c)
{
    return c <= ' ' && (c == ' ' || c == '\t' || c == '\n' || c == '\r');
}

static inline void skip_blanks(struct parser *parser)
{
    while (is_blank(peek(parser))) {
        parser->at++;
    }
}

/* Skips blanks, and takes the token if it follows. */
static inline bool take_token(struct parser *parser, const char *token)
{
    skip_blanks(parser);
    size_t at = parser->at;
    for (; *token != '\0'; token++, at++) {
        if (at == parser->text.size || parser->text.data[at] != *token) {
            return false;
        }
    }
    parser->at = at;
    return true;
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool take_digits(struct parser *parser)
{
    const size_t start = parser->at;
    while (is_digit(peek(parser))) {
        parser->at++;
    }
    return parser->at > start;
}

/* Takes one character of a name or string. False after an error. */
static inline bool take_character(struct parser *parser)
{
    const size_t size = (unsigned char)peek(parser) < 0x80 ? 1 : json_character_size(rest(parser));
    if (size == 0) {
        fail(parser, "invalid UTF-8");
    }
    parser->at += size;
    return size > 0;
}

/* The RFC allows only letters, digits and '_' after a dot. Redis also allows `$.user-id`, `$.a:b`
 * and `$.1`, so here a name ends only at a character that has another meaning. */
static bool ends_name(char c)
{
    static const bool reserved[256] = {
        ['.'] = true, ['['] = true, [']'] = true, ['('] = true,  [')'] = true,  ['*'] = true,
        [','] = true, ['<'] = true, ['>'] = true, ['='] = true,  ['!'] = true,  ['&'] = true,
        ['|'] = true, ['?'] = true, ['"'] = true, ['\''] = true, ['\\'] = true,
    };
    return (unsigned char)c <= ' ' || reserved[(unsigned char)c];
}

/* What follows a dot. */
static uint16_t parse_shorthand(struct parser *parser)
{
    if (take(parser, '*')) {
        return add(parser, (struct path_term){.kind = TERM_WILDCARD});
    }
    const size_t start = parser->at;
    while (!ends_name(peek(parser))) {
        if (!take_character(parser)) {
            return TERM_NONE;
        }
    }
    if (parser->at == start) {
        return fail(parser, "expected a name or '*'");
    }
    return add(parser, (struct path_term){.kind = TERM_NAME, .text = text_since(parser, start)});
}

enum string_use { STRING_PLAIN, STRING_PATTERN };

/* Replaces the escapes of `text`, which is part of the path. In the pattern of =~, people write
 * `\d` as often as `\\d`, so there a backslash stays unless JSON needs it. */
static struct bytes unescape(struct parser *parser, struct bytes text, char quote,
                             enum string_use use)
{
    struct json_path *path = parser->path;
    /* No string grows, so this is room for all strings of the path. */
    if (path->unescaped == NULL && (path->unescaped = malloc(parser->text.size)) == NULL) {
        parser->status = TORC_ENOMEM;
        return text;
    }
    char *out = path->unescaped + parser->unescaped_size;
    size_t size = 0;
    for (size_t i = 0; i < text.size;) {
        if (text.data[i] != '\\') {
            out[size++] = text.data[i++];
            continue;
        }
        const char escaped = text.data[i + 1];
        if (escaped == quote) {
            out[size++] = quote;
            i += 2;
        } else if (use == STRING_PATTERN && escaped != '\\' && escaped != 'u') {
            out[size++] = text.data[i++];
        } else {
            struct json_escape escape;
            if (escaped == '"' || !json_read_escape(bytes_after(text, i), &escape)) {
                fail_at(parser, (size_t)(text.data - parser->text.data) + i, "invalid escape");
                return text;
            }
            memcpy(out + size, escape.character, escape.character_size);
            size += escape.character_size;
            i += escape.text_size;
        }
    }
    parser->unescaped_size += size;
    return (struct bytes){out, size};
}

static bool is_quote(char c)
{
    return c == '"' || c == '\'';
}

static uint16_t parse_string(struct parser *parser, enum term_kind kind, enum string_use use)
{
    const char quote = peek(parser);
    const size_t start = ++parser->at;
    bool has_escapes = false;
    while (peek(parser) != quote) {
        has_escapes |= take(parser, '\\');
        if (parser->at == parser->text.size) {
            return fail(parser, "expected a closing quote");
        }
        if ((unsigned char)peek(parser) < ' ') {
            return fail(parser, "control character in a string");
        }
        if (!take_character(parser)) {
            return TERM_NONE;
        }
    }
    struct bytes text = text_since(parser, start);
    parser->at++;
    if (has_escapes) {
        text = unescape(parser, text, quote, use);
    }
    return add(parser, (struct path_term){.kind = (uint8_t)kind, .text = text});
}

/* An index or a part of a slice; SLICE_DEFAULT if there is none. The RFC stops at 2^53, but
 * programs write the largest integer of their language to mean "to the end". */
static int64_t parse_optional_integer(struct parser *parser)
{
    skip_blanks(parser);
    const size_t start = parser->at;
    const bool has_sign = take(parser, '-');
    if (!take_digits(parser) && !has_sign) {
        return SLICE_DEFAULT;
    }
    int64_t value = 0;
    if (!parse_int64(text_since(parser, start), &value)) {
        fail_at(parser, start, "invalid index");
    }
    return value == SLICE_DEFAULT ? value + 1 : value;
}

static uint16_t parse_index_or_slice(struct parser *parser)
{
    const int64_t start = parse_optional_integer(parser);
    if (!take_token(parser, ":")) {
        return start == SLICE_DEFAULT
                   ? fail(parser, "expected a quoted name, an index, a slice, '*' or '?'")
                   : add(parser, (struct path_term){.kind = TERM_INDEX, .index = start});
    }
    const int64_t end = parse_optional_integer(parser);
    const int64_t step = take_token(parser, ":") ? parse_optional_integer(parser) : SLICE_DEFAULT;
    return add(parser, (struct path_term){.kind = TERM_SLICE,
                                          .slice = {start, end, step == SLICE_DEFAULT ? 1 : step}});
}

static uint16_t parse_number(struct parser *parser)
{
    const char *at = parser->text.data + parser->at;
    uint8_t packed[JSON_NUMBER_PACKED_MAX];
    if (json_number_parse(&at, parser->text.data + parser->text.size, packed) != NULL) {
        return fail(parser, "invalid number");
    }
    parser->at = (size_t)(at - parser->text.data);
    return add(parser,
               (struct path_term){.kind = TERM_NUMBER, .number = json_number_unpack(packed)});
}

static bool is_singular(const struct parser *parser, uint16_t first_segment)
{
    for (uint16_t index = first_segment; index != TERM_NONE;) {
        const struct path_term *segment = term(parser, index);
        if (segment->descends || segment->sibling != TERM_NONE ||
            (segment->kind != TERM_NAME && segment->kind != TERM_INDEX)) {
            return false;
        }
        index = segment->next_segment;
    }
    return true;
}

static bool is_query(const struct path_term *operand)
{
    return operand->kind == TERM_ROOT_QUERY || operand->kind == TERM_CURRENT_QUERY;
}

static bool is_condition(const struct path_term *operand)
{
    return operand->kind == TERM_MATCH || operand->kind == TERM_SEARCH;
}

typedef uint16_t rule(struct parser *parser);

static rule parse_or, parse_operand;
static void parse_segments(struct parser *parser, struct segments *segments);

/* Every cycle of the grammar goes through here. */
static uint16_t parse_nested(struct parser *parser, rule *parse)
{
    if (parser->nesting == JSON_PATH_NESTING_MAX) {
        return fail(parser, "nested too deeply");
    }
    parser->nesting++;
    const uint16_t result = parse(parser);
    parser->nesting--;
    return result;
}

/* One or more of `parse`, which become siblings. */
static uint16_t parse_list(struct parser *parser, rule *parse, const char *separator)
{
    const uint16_t first = parse(parser);
    for (uint16_t last = first; last != TERM_NONE && take_token(parser, separator);) {
        const uint16_t next = parse(parser);
        term(parser, last)->sibling = next;
        last = next;
    }
    return parser->status == 0 ? first : TERM_NONE;
}

static uint16_t expect(struct parser *parser, uint16_t result, const char *token, const char *what)
{
    return result == TERM_NONE || take_token(parser, token) ? result : fail(parser, what);
}

static uint16_t parse_arguments(struct parser *parser)
{
    return expect(parser, parse_list(parser, parse_operand, ","), ")", "expected ',' or ')'");
}

/* Checks the arguments' types, as section 2.4.3 of the RFC demands. */
static uint16_t parse_call(struct parser *parser, enum term_kind function, size_t start)
{
    const uint16_t first = parse_nested(parser, parse_arguments);
    const bool takes_query = function == TERM_COUNT || function == TERM_VALUE;
    size_t count = 0;
    for (uint16_t index = first; index != TERM_NONE; index = term(parser, index)->sibling) {
        const struct path_term *argument = term(parser, index);
        if (takes_query && !is_query(argument)) {
            return fail_at(parser, start, "this function takes a path");
        }
        if (!takes_query &&
            (is_query(argument) ? !is_singular(parser, argument->child) : is_condition(argument))) {
            return fail_at(parser, start, "this function takes single values");
        }
        count++;
    }
    if (count != (function == TERM_MATCH || function == TERM_SEARCH ? 2 : 1)) {
        return fail_at(parser, start, "wrong number of arguments");
    }
    return add_parent(parser, function, first);
}

static uint16_t parse_word(struct parser *parser)
{
    static const struct {
        const char *text;
        enum term_kind kind;
    } words[] = {
        {"null", TERM_NULL},      {"false", TERM_FALSE},    {"true", TERM_TRUE},
        {"length(", TERM_LENGTH}, {"count(", TERM_COUNT},   {"value(", TERM_VALUE},
        {"match(", TERM_MATCH},   {"search(", TERM_SEARCH},
    };
    const size_t start = parser->at;
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (take_token(parser, words[i].text)) {
            return words[i].kind >= TERM_NULL ? add_parent(parser, words[i].kind, TERM_NONE)
                                              : parse_call(parser, words[i].kind, start);
        }
    }
    return fail(parser, "expected a path, a value or a function");
}

static uint16_t parse_operand(struct parser *parser)
{
    skip_blanks(parser);
    const char c = peek(parser);
    if (take(parser, '@') || take(parser, '$')) {
        struct segments segments = {TERM_NONE, TERM_NONE};
        parse_segments(parser, &segments);
        return add_parent(parser, c == '@' ? TERM_CURRENT_QUERY : TERM_ROOT_QUERY, segments.first);
    }
    if (is_quote(c)) {
        return parse_string(parser, TERM_STRING, STRING_PLAIN);
    }
    return c == '-' || is_digit(c) ? parse_number(parser) : parse_word(parser);
}

/* An operand that stands alone must be a query, match() or search(). */
static uint16_t as_test(struct parser *parser, uint16_t operand)
{
    if (operand == TERM_NONE || is_query(term(parser, operand)) ||
        is_condition(term(parser, operand))) {
        return operand;
    }
    return fail(parser, "expected a comparison");
}

static uint16_t parse_right_side(struct parser *parser, enum term_kind comparison, uint16_t left)
{
    skip_blanks(parser);
    const size_t start = parser->at;
    const uint16_t right = comparison == TERM_SEARCH && is_quote(peek(parser))
                               ? parse_string(parser, TERM_STRING, STRING_PATTERN)
                               : parse_operand(parser);
    if (right == TERM_NONE) {
        return TERM_NONE;
    }
    if (is_condition(term(parser, left)) || is_condition(term(parser, right))) {
        return fail_at(parser, start, "match() and search() cannot be compared");
    }
    term(parser, left)->sibling = right;
    return add_parent(parser, comparison, left);
}

static uint16_t parse_comparison(struct parser *parser)
{
    static const struct {
        const char *text;
        enum term_kind kind;
    } operators[] = {
        {"==", TERM_EQUAL},         {"!=", TERM_NOT_EQUAL},        {"=~", TERM_SEARCH},
        {"<=", TERM_LESS_OR_EQUAL}, {">=", TERM_GREATER_OR_EQUAL}, {"<", TERM_LESS},
        {">", TERM_GREATER},
    };
    const uint16_t left = parse_operand(parser);
    for (size_t i = 0; left != TERM_NONE && i < sizeof(operators) / sizeof(operators[0]); i++) {
        if (take_token(parser, operators[i].text)) {
            return parse_right_side(parser, operators[i].kind, left);
        }
    }
    return as_test(parser, left);
}

static uint16_t parse_condition(struct parser *parser)
{
    size_t negations = 0;
    while (take_token(parser, "!")) {
        negations++;
    }
    uint16_t condition;
    if (take(parser, '(')) {
        condition = expect(parser, parse_nested(parser, parse_or), ")", "expected ')'");
    } else if (negations > 0) {
        condition = as_test(parser, parse_operand(parser));
    } else {
        condition = parse_comparison(parser);
    }
    return negations % 2 == 1 ? add_parent(parser, TERM_NOT, condition) : condition;
}

static uint16_t join(struct parser *parser, enum term_kind kind, uint16_t first)
{
    const bool is_alone = first == TERM_NONE || term(parser, first)->sibling == TERM_NONE;
    return is_alone ? first : add_parent(parser, kind, first);
}

static uint16_t parse_and(struct parser *parser)
{
    return join(parser, TERM_AND, parse_list(parser, parse_condition, "&&"));
}

static uint16_t parse_or(struct parser *parser)
{
    return join(parser, TERM_OR, parse_list(parser, parse_and, "||"));
}

static uint16_t parse_selector(struct parser *parser)
{
    skip_blanks(parser);
    if (is_quote(peek(parser))) {
        return parse_string(parser, TERM_NAME, STRING_PLAIN);
    }
    if (take(parser, '*')) {
        return add(parser, (struct path_term){.kind = TERM_WILDCARD});
    }
    if (take(parser, '?')) {
        return add_parent(parser, TERM_FILTER, parse_nested(parser, parse_or));
    }
    return parse_index_or_slice(parser);
}

/* As Redis does, this accepts a dot before a bracket: `$.a.[0]`. */
static uint16_t parse_segment(struct parser *parser)
{
    const bool has_dot = take(parser, '.');
    const bool descends = has_dot && take(parser, '.');
    const uint16_t segment =
        take(parser, '[')
            ? expect(parser, parse_list(parser, parse_selector, ","), "]", "expected ',' or ']'")
            : parse_shorthand(parser);
    if (segment != TERM_NONE) {
        term(parser, segment)->descends = descends;
    }
    return segment;
}

/* Appends to *segments. Blanks after the last segment are left in the text. */
static void parse_segments(struct parser *parser, struct segments *segments)
{
    while (parser->status == 0) {
        const size_t end = parser->at;
        skip_blanks(parser);
        if (peek(parser) != '.' && peek(parser) != '[') {
            parser->at = end;
            return;
        }
        const uint16_t segment = parse_segment(parser);
        if (segments->last == TERM_NONE) {
            segments->first = segment;
        } else {
            term(parser, segments->last)->next_segment = segment;
        }
        segments->last = segment;
    }
}

/* `$ref` is no JSONPath, but a legacy path with that name. */
static bool take_root(struct parser *parser)
{
    return parser->text.size > 1 && ends_name(parser->text.data[1]) && take(parser, '$');
}

static void parse_path(struct parser *parser)
{
    struct segments segments = {TERM_NONE, TERM_NONE};
    parser->path->is_legacy = !take_root(parser);
    if (parser->path->is_legacy) {
        /* A legacy path may leave out its first dot. */
        segments.first = segments.last = parse_segment(parser);
    }
    parse_segments(parser, &segments);
    if (parser->at < parser->text.size) {
        fail(parser, "expected '.' or '['");
    }
    parser->path->first_segment = segments.first;
    parser->path->last_segment = segments.last;
    parser->path->is_singular = parser->status == 0 && is_singular(parser, segments.first);
}

int json_path_parse(struct bytes text, struct json_path *out, struct json_error *error)
{
    /* Field by field, because clearing the inline terms would take longer than parsing `$`. */
    out->is_singular = true;
    out->first_segment = out->last_segment = TERM_NONE;
    out->term_count = 0;
    out->term_capacity = JSON_PATH_INLINE_TERMS;
    out->allocated_terms = NULL;
    out->unescaped = NULL;
    if (text.size == 1 && (text.data[0] == '$' || text.data[0] == '.')) {
        out->is_legacy = text.data[0] == '.';
        return 0;
    }
    struct parser parser = {.path = out, .text = text, .error = error};
    if (text.size > JSON_PATH_SIZE_MAX) {
        fail_at(&parser, JSON_PATH_SIZE_MAX, "path too long");
    } else {
        parse_path(&parser);
    }
    if (parser.status != 0) {
        json_path_deinit(out);
    }
    return parser.status;
}

void json_path_deinit(struct json_path *path)
{
    if (path->allocated_terms != NULL || path->unescaped != NULL) {
        free(path->allocated_terms);
        free(path->unescaped);
        path->allocated_terms = NULL;
        path->unescaped = NULL;
    }
}
