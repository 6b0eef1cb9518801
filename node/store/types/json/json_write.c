#include "node/store/types/json/json_write.h"

#include "node/store/types/json/json_character.h"
#include "node/store/types/json/json_number.h"
#include "node/store/types/json/json_packed.h"

#include <assert.h>

#define ESCAPE_SIZE_MAX 6 /* \u001f */
/* The most text for one byte of a packed value: the three bytes of -1e15 give
 * "-1000000000000000.0,". */
#define EXPANSION_MAX 7
#define OVERRUN JSON_NUMBER_TEXT_MAX /* bytes that may be touched behind a text */
static_assert((JSON_HEAD_SIZE + JSON_BODY_MAX) * EXPANSION_MAX + OVERRUN <= JSON_CHUNK_SIZE,
              "the text of a packed value fits into an empty chunk");

void json_sink_to_buf(void *context, struct bytes text)
{
    buf_append(context, text.data, text.size);
}

void json_writer_init(struct json_writer *writer, json_sink *sink, void *context)
{
    writer->layout = NULL;
    writer->size_max = UINT64_MAX;
    writer->sink = sink;
    writer->context = context;
    writer->flushed = 0;
    writer->depth = 0;
    writer->at = writer->chunk;
}

static void pass_on(struct json_writer *writer, struct bytes text)
{
    writer->flushed += text.size;
    if (writer->sink != NULL && text.size > 0) {
        writer->sink(writer->context, text);
    }
}

void json_writer_flush(struct json_writer *writer)
{
    pass_on(writer, (struct bytes){writer->chunk, (size_t)(writer->at - writer->chunk)});
    writer->at = writer->chunk;
}

/* Returns where up to `size` bytes may be written. */
static char *reserve(struct json_writer *writer, size_t size)
{
    if (size + OVERRUN > (size_t)(writer->chunk + JSON_CHUNK_SIZE - writer->at)) {
        json_writer_flush(writer);
    }
    return writer->at;
}

static void write_byte(struct json_writer *writer, char byte)
{
    *reserve(writer, 1) = byte;
    writer->at++;
}

void json_write_raw(struct json_writer *writer, struct bytes text)
{
    if (text.size > JSON_BODY_MAX) {
        json_writer_flush(writer);
        pass_on(writer, text);
    } else if (text.size > 0) {
        memcpy(reserve(writer, text.size), text.data, text.size);
        writer->at += text.size;
    }
}

/* ---- into room that is known to suffice ---- */

static char *put_escape(char *out, unsigned char byte)
{
    static const char letters[] = {['"'] = '"',  ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f',
                                   ['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't'};
    static const char digits[] = "0123456789abcdef";
    const char escape[] = {'\\',
                           letters[byte] != 0 ? letters[byte] : 'u',
                           '0',
                           '0',
                           digits[byte >> 4],
                           digits[byte & 0xf]};
    memcpy(out, escape, sizeof(escape));
    return out + (letters[byte] != 0 ? 2 : ESCAPE_SIZE_MAX);
}

/* The bytes up to `readable` may be read, even behind the string. */
static inline char *put_escaped(char *out, struct bytes string, const void *readable)
{
    const char *at = string.data;
    const char *end = at + string.size;
    while (at < end) {
        if (TORC_LIKELY((size_t)((const char *)readable - at) >= JSON_WORD_SIZE)) {
            const size_t plain = json_copy_word(out, at, false);
            if (plain >= (size_t)(end - at)) {
                return out + (end - at);
            }
            at += plain;
            out += plain;
            if (TORC_LIKELY(plain == JSON_WORD_SIZE)) {
                continue;
            }
        }
        if (json_needs_escape((unsigned char)*at)) {
            out = put_escape(out, (unsigned char)*at++);
        } else {
            *out++ = *at++;
        }
    }
    return out;
}

static inline char *put_string(char *out, struct bytes string, const void *readable)
{
    *out = '"';
    out = put_escaped(out + 1, string, readable);
    *out = '"';
    return out + 1;
}

static char *put_packed(char *out, const uint8_t *value, const uint8_t *readable);

static char *put_container(char *out, const uint8_t *value, const uint8_t *readable)
{
    const bool is_object = *value >= JSON_TAG_OBJECT;
    const uint8_t *at = value + JSON_HEAD_SIZE;
    const uint8_t *end = at + json_body_size(value);
    *out = is_object ? '{' : '[';
    while (at < end) {
        out++; /* over the bracket or the comma */
        if (is_object) {
            out = put_string(out, json_packed_name(at), readable);
            *out++ = ':';
            at = json_entry_value(at, true);
        }
        out = put_packed(out, at, readable);
        at += json_packed_size(at);
        *out = ',';
    }
    out += json_body_size(value) == 0;
    *out = is_object ? '}' : ']';
    return out + 1;
}

static inline char *put_packed(char *out, const uint8_t *value, const uint8_t *readable)
{
    static const char words[][8] = {"null", "false", "true"};
    if (*value >= JSON_TAG_ARRAY) {
        return put_container(out, value, readable);
    }
    if (*value >= JSON_TAG_STRING) {
        const struct bytes string = {(const char *)value + JSON_HEAD_SIZE, json_body_size(value)};
        return put_string(out, string, readable);
    }
    if (*value < JSON_TAG_NULL || *value >= JSON_TAG_INTEGER) {
        return out + json_number_write_packed(value, out);
    }
    memcpy(out, words[*value - JSON_TAG_NULL], sizeof(*words));
    return out + 4 + (*value == JSON_TAG_FALSE);
}

/* ---- values of any size ---- */

static void write_escaped(struct json_writer *writer, struct bytes string)
{
    for (size_t done = 0; done < string.size && writer->flushed <= writer->size_max;
         done += JSON_BODY_MAX) {
        const size_t size = string.size - done < JSON_BODY_MAX ? string.size - done : JSON_BODY_MAX;
        writer->at =
            put_escaped(reserve(writer, size * ESCAPE_SIZE_MAX),
                        (struct bytes){string.data + done, size}, string.data + string.size);
    }
}

void json_write_string(struct json_writer *writer, struct bytes string)
{
    write_byte(writer, '"');
    write_escaped(writer, string);
    write_byte(writer, '"');
}

void json_write_number(struct json_writer *writer, struct json_number number)
{
    char *out = reserve(writer, JSON_NUMBER_TEXT_MAX);
    writer->at = out + json_number_write(number, out);
}

static void begin_line(struct json_writer *writer)
{
    const struct json_layout *layout = writer->layout;
    if (layout != NULL) {
        json_write_raw(writer, layout->newline);
        for (uint32_t i = 0; i < writer->depth && layout->indent.size > 0; i++) {
            json_write_raw(writer, layout->indent);
        }
    }
}

void json_write_open(struct json_writer *writer, enum json_kind kind)
{
    write_byte(writer, kind == JSON_OBJECT ? '{' : '[');
    writer->depth++;
}

void json_write_child(struct json_writer *writer, bool is_first, struct bytes name)
{
    if (!is_first) {
        write_byte(writer, ',');
    }
    begin_line(writer);
    if (name.data != NULL) {
        json_write_string(writer, name);
        write_byte(writer, ':');
        if (writer->layout != NULL) {
            json_write_raw(writer, writer->layout->space);
        }
    }
}

void json_write_close(struct json_writer *writer, enum json_kind kind, bool is_empty)
{
    writer->depth--;
    if (!is_empty) {
        begin_line(writer);
    }
    write_byte(writer, kind == JSON_OBJECT ? '}' : ']');
}

void json_write(struct json_writer *writer, struct json_value value)
{
    if (writer->flushed > writer->size_max) {
        return;
    }
    if (value.packed != NULL && (writer->layout == NULL || *value.packed < JSON_TAG_ARRAY)) {
        const size_t size = json_packed_size(value.packed);
        writer->at =
            put_packed(reserve(writer, size * EXPANSION_MAX), value.packed, value.packed + size);
        return;
    }
    const enum json_kind kind = json_kind(value);
    if (kind == JSON_STRING) {
        json_write_string(writer, json_string_bytes(value));
        return;
    }
    struct json_cursor cursor;
    struct json_value child;
    bool is_empty = true;
    json_write_open(writer, kind);
    json_cursor_init(&cursor, value, 0);
    for (; writer->flushed <= writer->size_max && json_next(&cursor, &child); is_empty = false) {
        json_write_child(writer, is_empty, json_name(child));
        json_write(writer, child);
    }
    json_write_close(writer, kind, is_empty);
}

/* A comma and a name belong to the first offset of their entry. A scalar, and an opening bracket or
 * quote, belong to the first offset of the value. A closing one belongs to its last offset. */
void json_write_part(struct json_writer *writer, struct json_value value, uint32_t from,
                     uint32_t to)
{
    assert(writer->layout == NULL);
    const enum json_kind kind = json_kind(value);
    const uint32_t body = value.offset + JSON_HEAD_SIZE;
    const uint32_t end = json_end_offset(value);
    const bool has_start = from <= value.offset && value.offset < to;
    if (has_start && (end <= to || kind < JSON_STRING)) {
        json_write(writer, value);
        return;
    }
    if (kind < JSON_STRING || to <= value.offset || from >= end) {
        return;
    }
    if (has_start) {
        write_byte(writer, "\"[{"[kind - JSON_STRING]);
    }
    if (kind == JSON_STRING) {
        const uint32_t first = from > body ? from : body;
        const uint32_t last = to < end ? to : end;
        write_escaped(writer, (struct bytes){json_string_bytes(value).data + (first - body),
                                             last > first ? last - first : 0});
    } else {
        struct json_cursor cursor;
        struct json_value child;
        json_cursor_seek(&cursor, value, from);
        while (json_next(&cursor, &child) && json_entry_offset(child) < to) {
            if (json_entry_offset(child) >= from) {
                json_write_child(writer, json_entry_offset(child) == body, json_name(child));
            }
            json_write_part(writer, child, from, to);
        }
    }
    if (end <= to) {
        write_byte(writer, "\"]}"[kind - JSON_STRING]);
    }
}
