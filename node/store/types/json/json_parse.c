/*
 * The parser packs values into one buffer, which no text can overflow. An array or object that
 * outgrows the packed form moves its entries out of the buffer as they come, so only a few KiB of
 * the buffer are touched for each level.
 */
#include "node/store/types/json/json_parse.h"

#include "base/error.h"
#include "node/store/types/json/json_character.h"
#include "node/store/types/json/json_large.h"
#include "node/store/types/json/json_number.h"

#include <assert.h>

/* A long name takes more bytes than its text, and so does a bracket that is never closed. The rest
 * is for copying whole words. */
#define PACKED_SIZE_MAX(text_size) ((text_size) + (text_size) / 64 + JSON_DEPTH_MAX + 32)
#define SEEN_BITS 10

struct parser {
    const char *at, *end;
    uint8_t *out;
    uint32_t depth, height;
    int result;
    const char *what;
};

/* An array or object that is being parsed. */
struct open_container {
    enum json_kind kind;
    uint8_t *body;            /* the entries that are not in `large` yet; none of them is large */
    struct json_large *large; /* NULL while all entries fit the packed form */
    uint64_t seen[(1u << SEEN_BITS) / 64]; /* of an object: a Bloom filter of its names */
};

static bool parse_value(struct parser *parser);

static bool fail(struct parser *parser, const char *what)
{
    parser->result = TORC_EINVAL;
    parser->what = what;
    return false;
}

static bool check(struct parser *parser, int result)
{
    parser->result = result;
    return result == TORC_OK;
}

/* Skips white space. Returns the next byte, or -1 at the end. */
static inline int peek(struct parser *parser)
{
    for (; parser->at < parser->end; parser->at++) {
        const unsigned char byte = (unsigned char)*parser->at;
        if (TORC_LIKELY(byte > ' ') ||
            (byte != ' ' && byte != '\n' && byte != '\r' && byte != '\t')) {
            return byte;
        }
    }
    return -1;
}

static struct bytes written_since(const struct parser *parser, const uint8_t *from)
{
    return (struct bytes){(const char *)from, (size_t)(parser->out - from)};
}

static void put_pointer(struct parser *parser, uint8_t *value, const struct json_large *large)
{
    json_write_pointer(value, large);
    parser->out = value + JSON_POINTER_SIZE;
}

/* ---- strings ---- */

/* Copies one character, or reads one escape. */
static bool read_character(struct parser *parser)
{
    const struct bytes rest = {parser->at, (size_t)(parser->end - parser->at)};
    if (*rest.data == '\\') {
        struct json_escape escape;
        if (!json_read_escape(rest, &escape)) {
            return fail(parser, "invalid escape");
        }
        memcpy(parser->out, escape.character, sizeof(escape.character));
        parser->out += escape.character_size;
        parser->at += escape.text_size;
        return true;
    }
    if ((unsigned char)*rest.data < 0x20) {
        return fail(parser, "control character (\\u0000-\\u001F) found while parsing a string");
    }
    size_t size = json_character_size(rest);
    if (size == 0) {
        return fail(parser, "invalid unicode code point");
    }
    while (size-- > 0) {
        *parser->out++ = (uint8_t)*parser->at++;
    }
    return true;
}

/* Reads from one quote to the other, and writes the bytes between them. */
static inline bool read_quoted(struct parser *parser)
{
    parser->at++;
    for (;;) {
        const char *at = parser->at;
        uint8_t *out = parser->out;
        for (size_t plain = JSON_WORD_SIZE;
             plain == JSON_WORD_SIZE && (size_t)(parser->end - at) >= JSON_WORD_SIZE;) {
            plain = json_copy_word(out, at, true);
            at += plain;
            out += plain;
        }
        parser->at = at;
        parser->out = out;
        if (TORC_UNLIKELY(at == parser->end)) {
            return fail(parser, "EOF while parsing a string");
        }
        if (TORC_LIKELY(*at == '"')) {
            parser->at++;
            return true;
        }
        if (!read_character(parser)) {
            return false;
        }
    }
}

static bool parse_string(struct parser *parser)
{
    uint8_t *value = parser->out;
    parser->out += JSON_HEAD_SIZE;
    if (!read_quoted(parser)) {
        return false;
    }
    const struct bytes body = written_since(parser, value + JSON_HEAD_SIZE);
    if (TORC_LIKELY(body.size <= JSON_BODY_MAX)) {
        json_write_head(value, JSON_STRING, body.size);
        return true;
    }
    const struct json_large *large = json_large_create(JSON_STRING, body);
    put_pointer(parser, value, large);
    return check(parser, large == NULL ? TORC_ENOMEM : TORC_OK);
}

/* Reads a name and its colon. */
static bool parse_name(struct parser *parser)
{
    const int first = peek(parser);
    if (first != '"') {
        return fail(parser, first < 0 ? "EOF while parsing an object" : "key must be a string");
    }
    uint8_t *entry = parser->out++;
    if (!read_quoted(parser)) {
        return false;
    }
    const uint32_t size = (uint32_t)(parser->out - entry - 1);
    *entry = (uint8_t)(size < JSON_NAME_LONG ? size : JSON_NAME_LONG);
    if (TORC_UNLIKELY(size >= JSON_NAME_LONG)) {
        memmove(entry + 1 + sizeof(size), entry + 1, size);
        memcpy(entry + 1, &size, sizeof(size));
        parser->out += sizeof(size);
    }
    const int colon = peek(parser);
    if (colon != ':') {
        return fail(parser, colon < 0 ? "EOF while parsing an object" : "expected `:`");
    }
    parser->at++;
    return true;
}

/* ---- arrays and objects ---- */

/* Moves the entries up to `end` from the buffer into the large form. */
static int spill(struct open_container *open, const uint8_t *end)
{
    const struct bytes body = {(const char *)open->body, (size_t)(end - open->body)};
    if (open->large != NULL) {
        return json_large_replace(open->large, open->large->runs.total.size, 0, body);
    }
    open->large = json_large_create(open->kind, body);
    return open->large == NULL ? TORC_ENOMEM : TORC_OK;
}

/* Moves the newest entry of a large object there, in place of any member with its name. */
static int put_member(struct json_large *object, struct bytes entry)
{
    struct json_spot old;
    if (!json_large_find(object, json_packed_name((const uint8_t *)entry.data), &old)) {
        return json_large_replace(object, object->runs.total.size, 0, entry);
    }
    const uint8_t *name = old.run->entries + old.at;
    const uint8_t *value = json_entry_value(name, true);
    return json_large_replace(object, old.offset, (uint32_t)(value - name) + json_full_size(value),
                              entry);
}

/* Notes the name of the newest entry. True if an earlier entry in the buffer has that name. */
static inline bool repeats_name(struct open_container *open, const uint8_t *entry)
{
    const struct bytes name = json_packed_name(entry);
    uint64_t hash = name.size;
    if (name.size >= sizeof(uint32_t)) {
        uint32_t first, last;
        memcpy(&first, name.data, sizeof(first));
        memcpy(&last, name.data + name.size - sizeof(last), sizeof(last));
        hash += (uint64_t)first << 32 | last;
    } else {
        for (size_t i = 0; i < name.size; i++) {
            hash = hash << 8 | (unsigned char)name.data[i];
        }
    }
    const uint64_t bit = hash * UINT64_C(0x9e3779b97f4a7c15) >> (64 - SEEN_BITS);
    const bool maybe = (open->seen[bit / 64] >> bit % 64 & 1) != 0;
    open->seen[bit / 64] |= UINT64_C(1) << bit % 64;
    return TORC_UNLIKELY(maybe) && json_find_entry(open->body, entry, name) != NULL;
}

/* Takes in the entry that has just been written. A name that is repeated is so rare that the object
 * simply becomes large until its end. */
static inline bool add_entry(struct parser *parser, struct open_container *open, uint8_t *entry,
                             const uint8_t *value)
{
    const bool is_object = open->kind == JSON_OBJECT;
    if (TORC_LIKELY(*value != JSON_TAG_LARGE &&
                    (size_t)(parser->out - open->body) <= JSON_BODY_MAX &&
                    (!is_object || (open->large == NULL && !repeats_name(open, entry))))) {
        return true;
    }
    int result = !is_object            ? spill(open, parser->out)
                 : open->large == NULL ? spill(open, entry)
                                       : 0;
    if (result == TORC_OK && is_object) {
        result = put_member(open->large, written_since(parser, entry));
    }
    if (result != TORC_OK) {
        json_large_destroy(json_packed_large(value));
    } else if (json_large_size(open->large) > JSON_SIZE_MAX) {
        result = TORC_ETOOBIG;
    }
    parser->out = open->body;
    return check(parser, result);
}

/* Reads up to and including the closing bracket. */
static inline bool parse_entries(struct parser *parser, struct open_container *open)
{
    const bool is_object = open->kind == JSON_OBJECT;
    const int closer = is_object ? '}' : ']';
    for (int next = peek(parser); next != closer;) {
        uint8_t *entry = parser->out;
        if (is_object && !parse_name(parser)) {
            return false;
        }
        const uint8_t *value = parser->out;
        if (!parse_value(parser) || !add_entry(parser, open, entry, value)) {
            return false;
        }
        next = peek(parser);
        if (TORC_LIKELY(next == ',')) {
            parser->at++;
            if (peek(parser) == closer) {
                return fail(parser, "trailing comma");
            }
        } else if (next < 0) {
            return fail(parser,
                        is_object ? "EOF while parsing an object" : "EOF while parsing a list");
        } else if (next != closer) {
            return fail(parser, is_object ? "expected `,` or `}`" : "expected `,` or `]`");
        }
    }
    parser->at++;
    return true;
}

/* Moves an object that was large only because it repeated a name back into the buffer. Left large,
 * it and each value around it would take a hundred bytes more: up to 70 times the text. */
static void pack_again(struct parser *parser, struct open_container *open)
{
    parser->out = open->body;
    for (const struct json_run *run = json_runs_first(&open->large->runs); run != NULL;
         run = json_run_next(run)) {
        memcpy(parser->out, run->entries, run->used);
        parser->out += run->used;
    }
    json_large_destroy(open->large);
    open->large = NULL;
}

static bool parse_container(struct parser *parser, enum json_kind kind)
{
    if (parser->depth == JSON_DEPTH_MAX) {
        return fail(parser, "recursion limit exceeded");
    }
    parser->at++;
    parser->depth++;
    parser->height = parser->depth > parser->height ? parser->depth : parser->height;
    uint8_t *value = parser->out;
    parser->out += JSON_HEAD_SIZE;
    struct open_container open = {.kind = kind, .body = parser->out};
    if (!parse_entries(parser, &open) ||
        (open.large != NULL && !check(parser, spill(&open, parser->out)))) {
        json_large_destroy(open.large);
        return false;
    }
    parser->depth--;
    if (open.large != NULL && open.large->runs.total.size <= JSON_BODY_MAX) {
        pack_again(parser, &open);
    }
    if (open.large != NULL) {
        put_pointer(parser, value, open.large);
    } else {
        json_write_head(value, kind, written_since(parser, open.body).size);
    }
    return true;
}

/* ---- values ---- */

static bool parse_word(struct parser *parser, const char *word, enum json_tag tag)
{
    for (; *word != '\0'; word++, parser->at++) {
        if (parser->at == parser->end) {
            return fail(parser, "EOF while parsing a value");
        }
        if (*parser->at != *word) {
            return fail(parser, "expected ident");
        }
    }
    *parser->out++ = (uint8_t)tag;
    return true;
}

static bool parse_value(struct parser *parser)
{
    const int first = peek(parser);
    switch (first) {
    case '"': return parse_string(parser);
    case '{': return parse_container(parser, JSON_OBJECT);
    case '[': return parse_container(parser, JSON_ARRAY);
    case 't': return parse_word(parser, "true", JSON_TAG_TRUE);
    case 'f': return parse_word(parser, "false", JSON_TAG_FALSE);
    case 'n': return parse_word(parser, "null", JSON_TAG_NULL);
    case -1: return fail(parser, "EOF while parsing a value");
    default: break;
    }
    if (first != '-' && (first < '0' || first > '9')) {
        return fail(parser, "expected value");
    }
    const char *fault = json_number_parse(&parser->at, parser->end, parser->out);
    if (fault != NULL) {
        return fail(parser, fault);
    }
    parser->out += json_packed_size(parser->out);
    return true;
}

int json_parse(struct bytes text, struct json_document *out, struct json_error *error)
{
    *out = (struct json_document){0};
    if (text.size > UINT32_MAX / 2) {
        return TORC_ETOOBIG;
    }
    if (buf_reserve(&out->packed, PACKED_SIZE_MAX(text.size)) != TORC_OK) {
        json_document_deinit(out);
        return TORC_ENOMEM;
    }
    const char *start = text.size == 0 ? "" : text.data;
    uint8_t *root = (uint8_t *)buf_tail(&out->packed);
    struct parser parser = {.at = start, .end = start + text.size, .out = root};
    if (parse_value(&parser)) {
        out->large = json_packed_large(root);
        out->height = parser.height;
        buf_commit(&out->packed, (size_t)(parser.out - root));
        if (peek(&parser) >= 0) {
            (void)fail(&parser, "trailing characters");
        } else if (json_full_size(root) > JSON_SIZE_MAX) {
            parser.result = TORC_ETOOBIG;
        }
    }
    if (parser.result != TORC_OK) {
        *error = (struct json_error){parser.what, (size_t)(parser.at - start)};
        json_document_deinit(out);
    } else if (out->large != NULL) {
        buf_deinit(&out->packed);
    }
    return parser.result;
}

void json_document_deinit(struct json_document *document)
{
    buf_deinit(&document->packed);
    json_large_destroy(document->large);
    document->large = NULL;
}

struct json_value json_document_root(const struct json_document *document)
{
    return (struct json_value){.packed = (const uint8_t *)document->packed.data,
                               .large = document->large};
}
