#include "node/config/config_file.h"

#include "base/error.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* ---- characters ---- */

static void append_utf8(struct buf *out, uint32_t character)
{
    char bytes[4];
    size_t size = 0;
    if (character < 0x80) {
        bytes[size++] = (char)character;
    } else if (character < 0x800) {
        bytes[size++] = (char)(0xc0 | character >> 6);
        bytes[size++] = (char)(0x80 | (character & 0x3f));
    } else if (character < 0x10000) {
        bytes[size++] = (char)(0xe0 | character >> 12);
        bytes[size++] = (char)(0x80 | (character >> 6 & 0x3f));
        bytes[size++] = (char)(0x80 | (character & 0x3f));
    } else {
        bytes[size++] = (char)(0xf0 | character >> 18);
        bytes[size++] = (char)(0x80 | (character >> 12 & 0x3f));
        bytes[size++] = (char)(0x80 | (character >> 6 & 0x3f));
        bytes[size++] = (char)(0x80 | (character & 0x3f));
    }
    buf_append(out, bytes, size);
}

static uint32_t unit_at(struct bytes text, size_t at, bool big_endian)
{
    uint8_t first = (uint8_t)text.data[at];
    uint8_t second = (uint8_t)text.data[at + 1];
    return big_endian ? (uint32_t)(first << 8 | second) : (uint32_t)(second << 8 | first);
}

/* False: not UTF-16. */
static bool decode_utf16(struct bytes text, bool big_endian, struct buf *out)
{
    if (text.size % 2 != 0) {
        return false;
    }
    for (size_t i = 0; i < text.size; i += 2) {
        uint32_t unit = unit_at(text, i, big_endian);
        if (unit >= 0xd800 && unit < 0xdc00 && i + 3 < text.size) {
            uint32_t low = unit_at(text, i + 2, big_endian);
            unit = 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00);
            i += 2;
            if (low < 0xdc00 || low >= 0xe000) {
                return false;
            }
        } else if (unit >= 0xd800 && unit < 0xe000) {
            return false;
        }
        append_utf8(out, unit);
    }
    return true;
}

/* Skips a byte-order mark. Without one, a zero beside the first character tells UTF-16. */
static bool to_utf8(struct bytes text, struct buf *out)
{
    const struct {
        const char *mark;
        size_t size;
        bool wide, big_endian;
    } marks[] = {{"\xef\xbb\xbf", 3, false, false},
                 {"\xff\xfe", 2, true, false},
                 {"\xfe\xff", 2, true, true}};
    for (size_t i = 0; i < sizeof(marks) / sizeof(marks[0]); i++) {
        if (text.size >= marks[i].size && memcmp(text.data, marks[i].mark, marks[i].size) == 0) {
            struct bytes rest = {text.data + marks[i].size, text.size - marks[i].size};
            if (marks[i].wide) {
                return decode_utf16(rest, marks[i].big_endian, out);
            }
            buf_append(out, rest.data, rest.size);
            return true;
        }
    }
    if (text.size >= 2 && (text.data[0] == '\0') != (text.data[1] == '\0')) {
        return decode_utf16(text, text.data[0] == '\0', out);
    }
    buf_append(out, text.data, text.size);
    return true;
}

/* "\r\n" and a '\r' alone become '\n'. In place; returns the new size. */
static size_t unify_line_ends(char *text, size_t size)
{
    size_t to = 0;
    for (size_t from = 0; from < size; from++) {
        if (text[from] == '\r' && from + 1 < size && text[from + 1] == '\n') {
            continue;
        }
        text[to++] = text[from] == '\r' ? '\n' : text[from];
    }
    return to;
}

int config_file_decode(struct buf *text)
{
    struct buf decoded = {0};
    bool good = buf_size(text) == 0 || to_utf8(buf_bytes(text), &decoded);
    size_t size = buf_size(&decoded);
    good = good && (size == 0 || memchr(buf_head(&decoded), '\0', size) == NULL);
    if (decoded.failed || !good) {
        int result = decoded.failed ? TORC_ENOMEM : TORC_ECORRUPT;
        buf_deinit(&decoded);
        return result;
    }
    if (size > 0) {
        decoded.end = decoded.start + unify_line_ends(buf_head(&decoded), size);
    }
    buf_deinit(text);
    *text = decoded;
    return TORC_OK;
}

/* ---- lines ---- */

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\v' || c == '\f';
}

static struct bytes trim(struct bytes text)
{
    while (text.size > 0 && is_space(text.data[0])) {
        text = (struct bytes){text.data + 1, text.size - 1};
    }
    while (text.size > 0 && is_space(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

/* Cuts the comment off: a '#' after a space, from `from` on. */
static struct bytes without_comment(struct bytes text, size_t from)
{
    for (size_t i = from; i < text.size; i++) {
        if (i > 0 && text.data[i] == '#' && is_space(text.data[i - 1])) {
            text.size = i;
        }
    }
    return trim(text);
}

static bool has_space(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (is_space(text.data[i])) {
            return true;
        }
    }
    return false;
}

static int hex_digit(char c)
{
    const char *digits = "0123456789abcdef";
    const char *found = c == '\0' ? NULL : strchr(digits, c >= 'A' && c <= 'F' ? c + 32 : c);
    return found == NULL ? -1 : (int)(found - digits);
}

/* Appends what the escape behind a backslash means, as in redis.conf; returns its size. */
static size_t append_escape(struct bytes text, struct buf *out)
{
    static const char names[] = "nrtba";
    static const char meanings[] = "\n\r\t\b\a";
    if (text.size >= 3 && text.data[0] == 'x' && hex_digit(text.data[1]) >= 0 &&
        hex_digit(text.data[2]) >= 0) {
        char byte = (char)(hex_digit(text.data[1]) << 4 | hex_digit(text.data[2]));
        buf_append(out, &byte, 1);
        return 3;
    }
    const char *name = text.data[0] == '\0' ? NULL : strchr(names, text.data[0]);
    buf_append(out, name == NULL ? text.data : &meanings[name - names], 1);
    return 1;
}

/* Reads a value that begins with a quote. Returns its size with both quotes; 0: it is not closed.
 */
static size_t unquote(struct bytes text, struct buf *out)
{
    const char quote = text.data[0];
    size_t at = 1;
    buf_reset(out, SIZE_MAX);
    while (at < text.size && text.data[at] != quote) {
        bool escapes = quote == '"' || (at + 1 < text.size && text.data[at + 1] == quote);
        if (text.data[at] == '\\' && escapes && at + 1 < text.size) {
            at += 1 + append_escape((struct bytes){text.data + at + 1, text.size - at - 1}, out);
        } else {
            buf_append(out, &text.data[at++], 1);
        }
    }
    return at < text.size ? at + 1 : 0;
}

/* As in Redis, one word is a value even if it begins with '#'. */
static void read_plain(struct bytes text, struct config_line *line)
{
    line->value = without_comment(text, 0);
    if (has_space(line->value) && line->value.data[0] == '#') {
        line->value.size = 0;
        line->doubt = CONFIG_DOUBT_EMPTIED;
    } else if (line->value.size < text.size) {
        line->doubt = CONFIG_DOUBT_CUT;
    }
}

static int read_value(struct config_reader *reader, struct bytes text, struct config_line *line)
{
    if (text.size == 0 || (text.data[0] != '"' && text.data[0] != '\'')) {
        read_plain(text, line);
        return 1;
    }
    const size_t quoted = unquote(text, &reader->scratch);
    if (quoted == 0) {
        return TORC_EINVAL;
    }
    const bool comment_touches = quoted < text.size && text.data[quoted] == '#';
    line->value = without_comment(text, quoted);
    const bool whole = line->value.size == quoted; /* else the quotes belong to the value */
    if (comment_touches || (!whole && line->value.size < text.size)) {
        line->doubt = CONFIG_DOUBT_CUT;
    }
    if (whole || comment_touches) {
        line->value = buf_bytes(&reader->scratch);
    }
    return reader->scratch.failed ? TORC_ENOMEM : 1;
}

static struct bytes take_line(struct config_reader *reader)
{
    struct bytes *rest = &reader->rest;
    const char *newline = memchr(rest->data, '\n', rest->size);
    struct bytes line = {rest->data, newline == NULL ? rest->size : (size_t)(newline - rest->data)};
    size_t taken = line.size + (newline != NULL);
    *rest = (struct bytes){rest->data + taken, rest->size - taken};
    reader->number++;
    return trim(line);
}

int config_file_next(struct config_reader *reader, struct config_line *line)
{
    while (reader->rest.size > 0) {
        struct bytes text = take_line(reader);
        if (text.size == 0 || text.data[0] == '#' || text.data[0] == ';') {
            continue;
        }
        size_t size = 0;
        while (size < text.size && !is_space(text.data[size]) && text.data[size] != '=') {
            size++;
        }
        *line = (struct config_line){.number = reader->number, .name = {text.data, size}};
        const bool spaced = size < text.size && is_space(text.data[size]);
        text = trim((struct bytes){text.data + size, text.size - size});
        if (text.size > 0 && text.data[0] == '=') {
            if (spaced && (text.size == 1 || !is_space(text.data[1]))) {
                line->doubt = CONFIG_DOUBT_EQUALS;
            }
            text = trim((struct bytes){text.data + 1, text.size - 1});
        }
        return read_value(reader, text, line);
    }
    return 0;
}
