#include "node/resp/request_parser.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/resp/number.h"
#include "node/resp/split.h"

#include <assert.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ARGUMENT_SIZE_MIN 6   /* "$0\r\n\r\n" */
#define ARRAY_LINE_SIZE_MIN 4 /* "*1\r\n" */
#define LENGTH_DIGITS_FAST 9  /* lengths of more digits are over every limit, or not canonical */
#define PARSED_KEPT_MAX 64    /* a parser at rest keeps no more than this, */
#define LIST_KEPT_MAX 65536   /* and a list at rest no more than this */
#define LIST_CAPACITY_MIN 64
#define TLS_HANDSHAKE 0x16 /* the first byte of a TLS connection */
#define PARSED_CAPACITY_MIN 8
/* Once so many arguments have come, room is reserved for up to LEAP_FACTOR times as many: copying
 * a list of millions would stall the thread. Pages that are never written cost nothing. */
#define LEAP_COUNT_MIN 16384
#define LEAP_FACTOR 1024

static_assert(REQUEST_BULK_SIZE_MAX <= 999999999, "the fast path sees every allowed length");
static_assert(REQUEST_ARGUMENTS_MAX <= SIZE_MAX / ARGUMENT_SIZE_MIN, "sizes cannot overflow");

const char request_error_http[] = "Protocol error: this port speaks RESP, not HTTP";

void argument_list_init(struct argument_list *list)
{
    *list = (struct argument_list){0};
}

void argument_list_deinit(struct argument_list *list)
{
    free(list->items);
    *list = (struct argument_list){0};
}

void argument_list_trim(struct argument_list *list)
{
    if (list->capacity > LIST_KEPT_MAX) {
        argument_list_deinit(list);
    }
}

static bool argument_list_resize(struct argument_list *list, size_t capacity)
{
    struct bytes *items = realloc(list->items, capacity * sizeof(*items));
    if (items == NULL) {
        return false;
    }
    list->items = items;
    list->capacity = capacity;
    return true;
}

static bool argument_list_grow(struct argument_list *list, size_t count)
{
    size_t capacity = list->capacity < LIST_CAPACITY_MIN ? LIST_CAPACITY_MIN : list->capacity;
    while (capacity - list->count < count) {
        capacity *= 2;
    }
    if (count > LIST_KEPT_MAX) {
        capacity = list->count + count; /* it will be freed soon */
    }
    return argument_list_resize(list, capacity);
}

/* Makes room for `count` more items. */
static inline bool argument_list_reserve(struct argument_list *list, size_t count)
{
    return TORC_LIKELY(list->capacity - list->count >= count) || argument_list_grow(list, count);
}

void request_parser_init(struct request_parser *parser)
{
    *parser = (struct request_parser){0};
}

void request_parser_deinit(struct request_parser *parser)
{
    argument_list_deinit(&parser->parsed);
    *parser = (struct request_parser){0};
}

/* Back to the start of a request, with the list of the last one at hand unless it is long. */
static void request_parser_restart(struct request_parser *parser)
{
    if (parser->parsed.capacity > PARSED_KEPT_MAX) {
        argument_list_deinit(&parser->parsed);
    }
    parser->parsed.count = 0;
    parser->offset = 0;
    parser->scanned = 0;
    parser->arguments_left = 0;
    parser->bulk_size = -1;
}

static bool push_argument(struct request_parser *parser, struct bytes argument)
{
    struct argument_list *parsed = &parser->parsed;
    const size_t count = parsed->count;
    if (count == parsed->capacity) {
        const size_t claimed = count + (size_t)parser->arguments_left;
        const size_t leap = claimed < count * LEAP_FACTOR ? claimed : count * LEAP_FACTOR;
        if (!(count >= LEAP_COUNT_MIN && argument_list_resize(parsed, leap)) &&
            !argument_list_resize(parsed, count == 0 ? PARSED_CAPACITY_MIN : 2 * count)) {
            return false;
        }
    }
    parsed->items[parsed->count++] = argument;
    return true;
}

/* If the input has moved since the last call, the arguments move with it. */
static void follow_input(struct request_parser *parser, const char *input)
{
    struct bytes *items = parser->parsed.items;
    for (size_t i = 0; parser->base != (uintptr_t)input && i < parser->parsed.count; i++) {
        items[i].data = input + ((uintptr_t)items[i].data - parser->base);
    }
    parser->base = (uintptr_t)input;
}

uint64_t request_parser_guess_rest(const struct request_parser *parser)
{
    if (parser->parsed.count == 0 || parser->arguments_left == 0) {
        return 0;
    }
    /* Command and key are short, and later arguments often longer than the first. */
    return 4 * (parser->offset / parser->parsed.count) * (uint64_t)(parser->arguments_left - 1);
}

static enum request_status fail(struct parsed_request *out, const char *error)
{
    out->error = error;
    return REQUEST_ERROR;
}

static enum request_status more(struct parsed_request *out, size_t wanted)
{
    out->wanted = wanted;
    return REQUEST_MORE;
}

static enum request_status empty(struct request_parser *parser, struct parsed_request *out,
                                 size_t consumed)
{
    request_parser_restart(parser);
    out->consumed = consumed;
    return REQUEST_EMPTY;
}

/*
 * Finds the byte that ends the line at parser->offset: REQUEST_COMPLETE and *line_size (without
 * that byte), or REQUEST_MORE, or REQUEST_ERROR when the line is longer than any may be. What was
 * scanned once is not scanned again.
 */
static enum request_status find_line_end(struct request_parser *parser, const char *input,
                                         size_t size, char terminator, size_t *line_size)
{
    const char *line = input + parser->offset;
    size_t visible = size - parser->offset;
    if (visible > (size_t)REQUEST_INLINE_SIZE_MAX + 1) {
        visible = (size_t)REQUEST_INLINE_SIZE_MAX + 1;
    }
    const char *end = NULL;
    if (visible > parser->scanned) {
        end = memchr(line + parser->scanned, terminator, visible - parser->scanned);
    }
    if (end == NULL) {
        parser->scanned = visible;
        return visible > REQUEST_INLINE_SIZE_MAX ? REQUEST_ERROR : REQUEST_MORE;
    }
    *line_size = (size_t)(end - line);
    parser->scanned = *line_size;
    return REQUEST_COMPLETE;
}

bool request_is_http_line(struct bytes text)
{
    const char *line = text.data;
    size_t size = text.size;
    const size_t version_size = strlen(" HTTP/1.1");
    size -= size > 0 && line[size - 1] == '\r' ? 1 : 0;
    if (size <= version_size || memcmp(line + size - version_size, " HTTP/", 6) != 0) {
        return false;
    }
    const char *end = line + size - version_size;
    const char *space = memchr(line, ' ', size - version_size);
    return space != NULL && (space[1] == '/' || space[1] == '*') &&
           memchr(space + 1, ' ', (size_t)(end - space) - 1) == NULL;
}

static enum request_status parse_inline(struct request_parser *parser, char *input, size_t size,
                                        struct argument_list *list, struct parsed_request *out)
{
    if (input[0] == TLS_HANDSHAKE) {
        return fail(out, "Protocol error: this port speaks RESP without TLS");
    }
    size_t line_size = 0;
    switch (find_line_end(parser, input, size, '\n', &line_size)) {
    case REQUEST_MORE: return more(out, size + 1);
    case REQUEST_ERROR: return fail(out, "Protocol error: too big inline request");
    default: break;
    }
    if (request_is_http_line((struct bytes){input, line_size})) {
        return fail(out, request_error_http);
    }
    /* Before the first byte is changed, so that a failure here leaves the line as it was. */
    if (!argument_list_reserve(list, split_count_max(line_size))) {
        return REQUEST_NO_MEMORY;
    }
    /* A CR before the LF is white space like any other. */
    size_t count = 0;
    if (split_arguments(input, line_size, list->items + list->count, &count) != TORC_OK) {
        return fail(out, "Protocol error: unbalanced quotes in request");
    }
    if (count == 0) {
        return empty(parser, out, line_size + 1);
    }
    /* Reached with tiny limits only: else the line is too long before that. */
    if (count > REQUEST_ARGUMENTS_MAX) {
        return fail(out, "Protocol error: too big inline request");
    }
    out->first = list->count;
    out->count = count;
    out->consumed = line_size + 1;
    list->count += count;
    request_parser_restart(parser);
    return REQUEST_COMPLETE;
}

/* Reads the number behind the type byte of the line at parser->offset and moves behind the line.
 * REQUEST_COMPLETE, REQUEST_MORE; REQUEST_ERROR with *too_long telling the two reasons apart. */
static enum request_status parse_length_line(struct request_parser *parser, const char *input,
                                             size_t size, char type, int64_t *length,
                                             bool *too_long)
{
    size_t line_size = 0;
    enum request_status status = find_line_end(parser, input, size, '\r', &line_size);
    if (status != REQUEST_COMPLETE) {
        *too_long = status == REQUEST_ERROR;
        return status;
    }
    if (size - parser->offset - line_size < 2) {
        return REQUEST_MORE;
    }
    *too_long = false;
    const char *line = input + parser->offset;
    if (line[0] != type || !parse_int64((struct bytes){line + 1, line_size - 1}, length)) {
        return REQUEST_ERROR;
    }
    parser->offset += line_size + 2;
    parser->scanned = 0;
    return REQUEST_COMPLETE;
}

static enum request_status parse_array_line(struct request_parser *parser, const char *input,
                                            size_t size, struct parsed_request *out)
{
    int64_t length = 0;
    bool too_long = false;
    switch (parse_length_line(parser, input, size, '*', &length, &too_long)) {
    case REQUEST_MORE: return more(out, size + 1);
    case REQUEST_ERROR:
        return fail(out, too_long ? "Protocol error: too big mbulk count string"
                                  : "Protocol error: invalid multibulk length");
    default: break;
    }
    if (length > REQUEST_ARGUMENTS_MAX) {
        parser->offset = 0;
        return fail(out, "Protocol error: invalid multibulk length");
    }
    if (length <= 0) {
        return empty(parser, out, parser->offset);
    }
    parser->arguments_left = length;
    parser->bulk_size = -1;
    return REQUEST_COMPLETE;
}

static enum request_status parse_bulk_line(struct request_parser *parser, const char *input,
                                           size_t size, struct parsed_request *out)
{
    size_t start = parser->offset;
    int64_t length = 0;
    bool too_long = false;
    switch (parse_length_line(parser, input, size, '$', &length, &too_long)) {
    case REQUEST_MORE: return more(out, size + 1);
    case REQUEST_ERROR:
        if (too_long) {
            return fail(out, "Protocol error: too big bulk count string");
        }
        if (input[start] != '$') {
            /* It becomes part of an error line, where CR and LF cannot stand. */
            bool line_break = input[start] == '\r' || input[start] == '\n';
            snprintf(parser->error, sizeof(parser->error), "Protocol error: expected '$', got '%c'",
                     line_break ? ' ' : input[start]);
            return fail(out, parser->error);
        }
        return fail(out, "Protocol error: invalid bulk length");
    default: break;
    }
    if (length < 0 || length > REQUEST_BULK_SIZE_MAX) {
        parser->offset = start;
        return fail(out, "Protocol error: invalid bulk length");
    }
    parser->bulk_size = length;
    return REQUEST_COMPLETE;
}

/* Hands out the arguments of the request that has just been completed. */
static enum request_status finish_array(struct request_parser *parser, struct argument_list *list,
                                        struct parsed_request *out)
{
    const struct argument_list parsed = parser->parsed;
    out->first = list->count;
    if (list->count == 0 && parsed.count > LIST_KEPT_MAX) { /* too many to copy */
        parser->parsed = *list;
        *list = parsed;
    } else if (argument_list_reserve(list, parsed.count)) {
        memcpy(list->items + list->count, parsed.items, parsed.count * sizeof(*parsed.items));
        list->count += parsed.count;
    } else {
        return REQUEST_NO_MEMORY;
    }
    out->count = parsed.count;
    out->consumed = parser->offset;
    request_parser_restart(parser);
    return REQUEST_COMPLETE;
}

/* The way for everything the fast path leaves: it keeps its place in the parser after each line and
 * each bulk. */
static enum request_status parse_array(struct request_parser *parser, const char *input,
                                       size_t size, struct argument_list *list,
                                       struct parsed_request *out)
{
    if (parser->arguments_left == 0) {
        enum request_status status = parse_array_line(parser, input, size, out);
        if (status != REQUEST_COMPLETE) {
            return status;
        }
    }
    follow_input(parser, input);
    while (parser->arguments_left > 0) {
        if (parser->bulk_size < 0) {
            enum request_status status = parse_bulk_line(parser, input, size, out);
            if (status != REQUEST_COMPLETE) {
                return status;
            }
        }
        size_t bulk_size = (size_t)parser->bulk_size;
        if (size - parser->offset < bulk_size + 2) {
            return more(out, parser->offset + bulk_size + 2);
        }
        if (!push_argument(parser, (struct bytes){input + parser->offset, bulk_size})) {
            return REQUEST_NO_MEMORY;
        }
        parser->offset += bulk_size + 2;
        parser->bulk_size = -1;
        parser->arguments_left--;
    }
    return finish_array(parser, list, out);
}

/*
 * Reads "<digits>\r" and skips one byte more. At least ARGUMENT_SIZE_MIN - 1 bytes must be readable
 * at `at`. Returns what follows, or NULL for whatever wants a closer look. One and two digits are
 * what nearly all lengths have, and these branches are cheaper when predicted than any arithmetic
 * on the whole word: the position of the next argument hangs on them.
 */
static inline const char *read_length_fast(const char *at, const char *end, size_t *length)
{
    unsigned first = (unsigned char)at[0] - (unsigned)'0';
    if (TORC_UNLIKELY(first > 9)) {
        return NULL;
    }
    if (at[1] == '\r') {
        *length = first;
        return at + 3;
    }
    unsigned second = (unsigned char)at[1] - (unsigned)'0';
    if (TORC_UNLIKELY(second > 9 || first == 0)) {
        return NULL;
    }
    size_t value = first * 10 + second;
    at += 2;
    for (int digits = 2; digits <= LENGTH_DIGITS_FAST && end - at >= 2; digits++) {
        if (*at == '\r') {
            *length = value;
            return at + 2;
        }
        unsigned digit = (unsigned char)*at++ - (unsigned)'0';
        if (digit > 9) {
            return NULL;
        }
        value = value * 10 + digit;
    }
    return NULL;
}

/* The same for a whole bulk. */
static inline const char *read_bulk_fast(const char *at, const char *end, struct bytes *bulk)
{
    if (end - at < ARGUMENT_SIZE_MIN || *at != '$') {
        return NULL;
    }
    at = read_length_fast(at + 1, end, &bulk->size);
    if (at == NULL || bulk->size > REQUEST_BULK_SIZE_MAX || (size_t)(end - at) < bulk->size + 2) {
        return NULL;
    }
    bulk->data = at;
    return at + bulk->size + 2;
}

size_t request_peek(struct bytes input, struct bytes *argv, size_t limit)
{
    if (input.size < ARRAY_LINE_SIZE_MIN + ARGUMENT_SIZE_MIN || *input.data != '*') {
        return 0;
    }
    const char *end = input.data + input.size;
    size_t count = 0;
    const char *at = read_length_fast(input.data + 1, end, &count);
    for (size_t i = 0; at != NULL && i < count && i < limit; i++) {
        at = read_bulk_fast(at, end, &argv[i]);
    }
    return at == NULL ? 0 : count;
}

/* A complete array request at the start of the input, at full speed. False, with nothing changed,
 * when it is anything else: incomplete, malformed, empty, over a limit, or no memory. */
static inline __attribute__((always_inline)) bool parse_array_fast(const char *input, size_t size,
                                                                   struct argument_list *list,
                                                                   struct parsed_request *out)
{
    if (size < ARRAY_LINE_SIZE_MIN + ARGUMENT_SIZE_MIN || *input != '*') {
        return false;
    }
    const char *end = input + size;
    size_t count = 0;
    const char *at = read_length_fast(input + 1, end, &count);
    if (at == NULL || count == 0 || count > REQUEST_ARGUMENTS_MAX ||
        (size_t)(end - at) < count * ARGUMENT_SIZE_MIN || !argument_list_reserve(list, count)) {
        return false;
    }
    struct bytes *item = list->items + list->count;
    for (size_t i = 0; i < count; i++, item++) {
        at = read_bulk_fast(at, end, item);
        if (at == NULL) {
            return false;
        }
    }
    out->first = list->count;
    out->count = count;
    out->consumed = (size_t)(at - input);
    out->text = input;
    list->count += count;
    return true;
}

/* Not inlined, so that the fast path needs few registers. */
static __attribute__((noinline)) enum request_status parse_slowly(struct request_parser *parser,
                                                                  char *input, size_t size,
                                                                  struct argument_list *list,
                                                                  struct parsed_request *out)
{
    if (size == 0) {
        return more(out, 1);
    }
    if (input[0] == '*') {
        assert(size >= parser->offset + parser->scanned);
        return parse_array(parser, input, size, list, out);
    }
    assert(size >= parser->scanned);
    return parse_inline(parser, input, size, list, out);
}

enum request_status request_parse(struct request_parser *parser, char *input, size_t size,
                                  struct argument_list *list, struct parsed_request *out)
{
    *out = (struct parsed_request){0};
    const bool fresh = parser->offset == 0 && parser->scanned == 0;
    return TORC_LIKELY(fresh && parse_array_fast(input, size, list, out))
               ? REQUEST_COMPLETE
               : parse_slowly(parser, input, size, list, out);
}

bool request_parse_whole(char *input, size_t size, struct argument_list *list)
{
    struct parsed_request request;
    list->count = 0;
    if (TORC_LIKELY(parse_array_fast(input, size, list, &request))) {
        return request.consumed == size;
    }
    struct request_parser parser = {0};
    const enum request_status status = request_parse(&parser, input, size, list, &request);
    request_parser_deinit(&parser);
    return status == REQUEST_COMPLETE && request.consumed == size;
}
