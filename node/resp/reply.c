#include "node/resp/reply.h"

#include "base/consume.h"
#include "node/resp/number.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define LINE_SIZE_MAX (1 + NUMBER_INT64_SIZE + 2) /* type byte, number, CR and LF */

static __attribute__((noinline)) bool grow(struct reply_writer *writer, size_t size)
{
    struct buf *out = writer->out;
    struct meter *meter = writer->meter;
    const bool is_dropping = writer->dropped > 0;
    const uint64_t total = buf_size(out) + writer->dropped + size;
    if (meter != NULL && (is_dropping || (!out->failed && total >= METER_BYTES_SMALL)) &&
        (!meter->check(meter, METER_REPLY, total) || is_dropping)) {
        /* Most numbers are short. */
        writer->dropped += size >= LINE_SIZE_MAX ? size - NUMBER_INT64_SIZE + 2 : size;
        out->failed = true;
    }
    return buf_reserve(out, size) == 0;
}

/* Room for `size` bytes at the end, or NULL when there is no memory (the buffer says so itself). */
static inline char *make_room(struct reply_writer *writer, size_t size)
{
    struct buf *out = writer->out;
    if (TORC_UNLIKELY(out->failed || buf_room(out) < size) && !grow(writer, size)) {
        return NULL;
    }
    return buf_tail(out);
}

void reply_drop(struct reply_writer *writer, size_t size)
{
    struct buf *out = writer->out;
    out->failed = out->failed && writer->dropped == 0;
    out->end = out->start + size;
    writer->dropped = 0;
}

static inline char *put_line_end(char *at)
{
    memcpy(at, "\r\n", 2);
    return at + 2;
}

static inline char *put_bytes(char *at, const char *data, size_t size)
{
    if (size > 0) {
        memcpy(at, data, size);
    }
    return at + size;
}

/* "<type><number>\r\n"; most lengths have one or two digits. */
static inline char *put_number_line(char *at, char type, uint64_t number)
{
    *at++ = type;
    if (TORC_LIKELY(number < 10)) {
        *at++ = (char)('0' + number);
    } else if (number < 100) {
        *at++ = (char)('0' + (unsigned)number / 10);
        *at++ = (char)('0' + (unsigned)number % 10);
    } else {
        at += format_uint64(at, number);
    }
    return put_line_end(at);
}

/* Not inlined, so that the usual case needs no stack frame. */
static __attribute__((noinline)) void grow_and_append(struct reply_writer *writer, const char *text,
                                                      size_t size)
{
    if (grow(writer, size)) {
        buf_append(writer->out, text, size);
    }
}

/* A line known when the program is written, its end included. */
static inline void append_literal(struct reply_writer *writer, const char *text, size_t size)
{
    struct buf *out = writer->out;
    if (TORC_UNLIKELY(out->failed || buf_room(out) < size)) {
        grow_and_append(writer, text, size);
        return;
    }
    memcpy(buf_tail(out), text, size);
    buf_commit(out, size);
}
#define APPEND_LITERAL(writer, text) append_literal((writer), (text), sizeof(text) - 1)

static void append_number_line(struct reply_writer *writer, char type, uint64_t number)
{
    char *start = make_room(writer, LINE_SIZE_MAX);
    if (start != NULL) {
        buf_commit(writer->out, (size_t)(put_number_line(start, type, number) - start));
    }
}

void reply_simple(struct reply_writer *writer, const char *text)
{
    size_t size = strlen(text);
    assert(memchr(text, '\r', size) == NULL);
    assert(memchr(text, '\n', size) == NULL);
    char *at = make_room(writer, size + 3);
    if (at != NULL) {
        *at = '+';
        put_line_end(put_bytes(at + 1, text, size));
        buf_commit(writer->out, size + 3);
    }
}

void reply_ok(struct reply_writer *writer)
{
    APPEND_LITERAL(writer, "+OK\r\n");
}

/* Prints at `at`, which has room for `size` bytes and a terminating zero. */
static void print_at(char *at, size_t size, const char *format, va_list arguments)
{
    int written = vsnprintf(at, size + 1, format, arguments);
    assert(written == (int)size);
}

/* Leaves `arguments` unread. */
static size_t measure(const char *format, va_list arguments)
{
    va_list copy;
    va_copy(copy, arguments);
    int size = vsnprintf(NULL, 0, format, copy);
    va_end(copy);
    assert(size >= 0);
    return (size_t)size;
}

void reply_error(struct reply_writer *writer, const char *format, ...)
{
    writer->errors++;
    va_list arguments;
    va_start(arguments, format);
    size_t size = measure(format, arguments);
    char *at = make_room(writer, size + 3);
    if (at != NULL) {
        *at++ = '-';
        print_at(at, size, format, arguments);
        for (size_t i = 0; i < size; i++) {
            if (at[i] == '\r' || at[i] == '\n') {
                at[i] = ' ';
            }
        }
        put_line_end(at + size);
        buf_commit(writer->out, size + 3);
    }
    va_end(arguments);
}

int reply_shown_size(struct bytes argument)
{
    return (int)(argument.size < 128 ? argument.size : 128);
}

void reply_integer(struct reply_writer *writer, int64_t value)
{
    char *start = make_room(writer, LINE_SIZE_MAX);
    if (start == NULL) {
        return;
    }
    char *at = start;
    *at++ = ':';
    at += format_int64(at, value);
    buf_commit(writer->out, (size_t)(put_line_end(at) - start));
}

void reply_named_count(struct reply_writer *writer, const char *name, uint64_t count)
{
    reply_bulk_text(writer, name);
    reply_integer(writer, (int64_t)count);
}

void reply_bulk(struct reply_writer *writer, struct bytes bytes)
{
    assert(bytes.size <= SIZE_MAX / 2);
    char *start = make_room(writer, LINE_SIZE_MAX + bytes.size + 2);
    if (start == NULL) {
        return;
    }
    char *at = put_number_line(start, '$', bytes.size);
    put_line_end(at + bytes.size);
    buf_commit(writer->out, (size_t)(at - start) + bytes.size + 2);
    put_bytes(at, bytes.data, bytes.size); /* last, so that nothing is kept across memcpy */
}

void reply_bulk_joined(struct reply_writer *writer, struct bytes first, struct bytes second)
{
    const size_t size = first.size + second.size;
    assert(size <= SIZE_MAX / 2);
    char *start = make_room(writer, LINE_SIZE_MAX + size + 2);
    if (start == NULL) {
        return;
    }
    char *at = put_bytes(put_number_line(start, '$', size), first.data, first.size);
    at = put_line_end(put_bytes(at, second.data, second.size));
    buf_commit(writer->out, (size_t)(at - start));
}

void reply_bulk_begin(struct reply_writer *writer, size_t size)
{
    assert(size <= SIZE_MAX / 2);
    if (make_room(writer, LINE_SIZE_MAX + size + 2) != NULL) {
        append_number_line(writer, '$', size);
    }
}

void reply_bulk_end(struct reply_writer *writer)
{
    APPEND_LITERAL(writer, "\r\n");
}

void reply_bulk_consuming(struct reply_writer *writer, struct bytes bytes)
{
    char *start = make_room(writer, LINE_SIZE_MAX + bytes.size + 2);
    if (start == NULL) {
        return;
    }
    char *at = put_number_line(start, '$', bytes.size);
    bytes_consume(at, bytes.data, bytes.size);
    buf_commit(writer->out, (size_t)(put_line_end(at + bytes.size) - start));
}

void reply_bulk_text(struct reply_writer *writer, const char *text)
{
    reply_bulk(writer, bytes_of(text));
}

void reply_bulk_integer(struct reply_writer *writer, int64_t value)
{
    char text[NUMBER_INT64_SIZE];
    reply_bulk(writer, (struct bytes){text, format_int64(text, value)});
}

void reply_bulk_format(struct reply_writer *writer, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    size_t size = measure(format, arguments);
    char *start = make_room(writer, LINE_SIZE_MAX + size + 2);
    if (start != NULL) {
        char *at = put_number_line(start, '$', size);
        print_at(at, size, format, arguments);
        at = put_line_end(at + size);
        buf_commit(writer->out, (size_t)(at - start));
    }
    va_end(arguments);
}

void reply_null(struct reply_writer *writer)
{
    if (writer->protocol >= 3) {
        APPEND_LITERAL(writer, "_\r\n");
    } else {
        APPEND_LITERAL(writer, "$-1\r\n");
    }
}

void reply_null_array(struct reply_writer *writer)
{
    if (writer->protocol >= 3) {
        APPEND_LITERAL(writer, "_\r\n");
    } else {
        APPEND_LITERAL(writer, "*-1\r\n");
    }
}

void reply_array(struct reply_writer *writer, size_t count)
{
    append_number_line(writer, '*', count);
}

void reply_map(struct reply_writer *writer, size_t pairs)
{
    assert(pairs <= SIZE_MAX / 2);
    if (writer->protocol >= 3) {
        append_number_line(writer, '%', pairs);
    } else {
        append_number_line(writer, '*', 2 * pairs);
    }
}

void reply_set(struct reply_writer *writer, size_t count)
{
    append_number_line(writer, writer->protocol >= 3 ? '~' : '*', count);
}

void reply_push(struct reply_writer *writer, size_t count)
{
    append_number_line(writer, writer->protocol >= 3 ? '>' : '*', count);
}

void reply_boolean(struct reply_writer *writer, bool value)
{
    if (writer->protocol < 3) {
        append_number_line(writer, ':', value ? 1 : 0);
    } else if (value) {
        APPEND_LITERAL(writer, "#t\r\n");
    } else {
        APPEND_LITERAL(writer, "#f\r\n");
    }
}

void reply_double(struct reply_writer *writer, double value)
{
    char text[NUMBER_DOUBLE_SIZE];
    reply_double_text(writer, (struct bytes){text, format_double(text, value)});
}

void reply_double_text(struct reply_writer *writer, struct bytes text)
{
    const size_t size = text.size;
    if (writer->protocol < 3) {
        reply_bulk(writer, text);
        return;
    }
    char *at = make_room(writer, size + 3);
    if (at != NULL) {
        *at = ',';
        put_line_end(put_bytes(at + 1, text.data, size));
        buf_commit(writer->out, size + 3);
    }
}

void reply_verbatim(struct reply_writer *writer, const char *format3, struct bytes text)
{
    assert(strlen(format3) == 3);
    assert(text.size <= SIZE_MAX / 2);
    if (writer->protocol < 3) {
        reply_bulk(writer, text);
        return;
    }
    char *start = make_room(writer, LINE_SIZE_MAX + text.size + 6);
    if (start == NULL) {
        return;
    }
    char *at = put_number_line(start, '=', text.size + 4);
    at = put_bytes(at, format3, 3);
    *at++ = ':';
    at = put_line_end(put_bytes(at, text.data, text.size));
    buf_commit(writer->out, (size_t)(at - start));
}

bool reply_read_bulk(struct bytes reply, struct bytes *out)
{
    const char *end = reply.size == 0 ? NULL : memchr(reply.data, '\n', reply.size);
    if (end == NULL || reply.data[0] != '$' || reply.data[1] == '-') {
        return false;
    }
    out->size = strtoull(reply.data + 1, NULL, 10);
    out->data = end + 1;
    return true;
}
