#include "base/text.h"

#include "base/error.h"
#include "base/whole_file.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <stdint.h>
#include <string.h>

#define UTF8_BOM "\xef\xbb\xbf"

static bool begins_with(struct bytes text, const char *start)
{
    return bytes_begin_with(text, bytes_of(start));
}

static bool ends_with(struct bytes text, const char *end)
{
    const size_t size = strlen(end);
    return text.size >= size && memcmp(text.data + text.size - size, end, size) == 0;
}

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

/* Without a byte-order mark, UTF-16 is recognized by a zero byte in the first character. */
static int convert_if_utf16(struct buf *text)
{
    struct bytes raw = buf_bytes(text);
    const bool marked = begins_with(raw, "\xff\xfe") || begins_with(raw, "\xfe\xff");
    if (!marked && (raw.size < 2 || (raw.data[0] == '\0') == (raw.data[1] == '\0'))) {
        return TORC_OK;
    }
    const bool big_endian = raw.data[0] == (marked ? '\xfe' : '\0');
    raw = marked ? bytes_after(raw, 2) : raw;
    struct buf decoded = {0};
    /* A buffer that grows would leave copies of a password behind. */
    int result = buf_reserve(&decoded, raw.size / 2 * 3 + 1);
    if (result == TORC_OK && !decode_utf16(raw, big_endian, &decoded)) {
        result = TORC_ECORRUPT;
    }
    text_erase(text);
    *text = decoded;
    return result;
}

/* "\r\n" and a '\r' alone become '\n'. A byte-order mark is dropped at the start of any line,
 * because files are joined with cat. In place; returns the new size. */
static size_t unify_lines(char *text, size_t size)
{
    size_t to = 0;
    for (size_t from = 0; from < size; from++) {
        const struct bytes rest = {text + from, size - from};
        const bool line_starts = from == 0 || (to > 0 && text[to - 1] == '\n');
        if (line_starts && begins_with(rest, UTF8_BOM)) {
            from += strlen(UTF8_BOM) - 1;
        } else if (!begins_with(rest, "\r\n")) {
            text[to++] = text[from] == '\r' ? '\n' : text[from];
        }
    }
    return to;
}

int text_decode(struct buf *text)
{
    const int result = convert_if_utf16(text);
    if (result != TORC_OK || buf_size(text) == 0) {
        return result;
    }
    if (memchr(buf_head(text), '\0', buf_size(text)) != NULL) {
        return TORC_ECORRUPT;
    }
    text->end = text->start + unify_lines(buf_head(text), buf_size(text));
    return TORC_OK;
}

/* ---- files ---- */

const char *text_read_file(const char *path, size_t size_max, struct buf *text)
{
    int result = whole_file_read(path, size_max, text);
    if (result == TORC_OK) {
        result = text_decode(text);
    }
    if (result == TORC_OK) {
        return NULL;
    }
    const int error = errno;
    text_erase(text);
    return result == TORC_ECORRUPT  ? TEXT_NOT_TEXT
           : result == TORC_ETOOBIG ? "it is too large, or is not text"
           : result == TORC_ENOMEM  ? torc_strerror(result)
                                    : strerror(error);
}

void text_erase(struct buf *text)
{
    if (text->data != NULL) {
        explicit_bzero(text->data, text->capacity);
    }
    buf_deinit(text);
}

/* ---- lines ---- */

struct bytes text_take(struct bytes *rest, size_t size)
{
    assert(size <= rest->size);
    const struct bytes taken = {rest->data, size};
    *rest = bytes_after(*rest, size);
    return taken;
}

struct bytes text_take_until(struct bytes *rest, char separator)
{
    const char *end = rest->size == 0 ? NULL : memchr(rest->data, separator, rest->size);
    if (end == NULL) {
        const struct bytes last = *rest;
        rest->size = 0;
        return last;
    }
    const struct bytes taken = {rest->data, (size_t)(end - rest->data)};
    *rest = (struct bytes){end + 1, rest->size - taken.size - 1};
    return taken;
}

struct bytes text_take_line(struct bytes *rest)
{
    return text_take_until(rest, '\n');
}

bool text_take_prefix(struct bytes *rest, const char *prefix)
{
    const bool found = begins_with(*rest, prefix);
    if (found) {
        *rest = bytes_after(*rest, strlen(prefix));
    }
    return found;
}

struct bytes text_item(struct bytes list, const char *name)
{
    while (list.size > 0) {
        struct bytes item = text_take_until(&list, ',');
        if (bytes_equal(text_take_until(&item, '='), bytes_of(name))) {
            return item;
        }
    }
    return (struct bytes){NULL, 0};
}

int text_order(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

struct bytes text_trim(struct bytes text)
{
    while (text.size > 0 && text_is_space(text.data[0])) {
        text = bytes_after(text, 1);
    }
    while (text.size > 0 && text_is_space(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

/* ---- passwords ---- */

/* Checks only the lengths of sequences: enough to tell UTF-8 from Latin-1. */
static bool looks_like_utf8(struct bytes text)
{
    size_t missing = 0;
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t byte = (uint8_t)text.data[i];
        if (((byte & 0xc0) == 0x80) != (missing > 0)) {
            return false;
        }
        missing =
            missing > 0 ? missing - 1 : (size_t)(byte >= 0xc0) + (byte >= 0xe0) + (byte >= 0xf0);
    }
    return missing == 0;
}

const char *text_password_doubt(struct bytes password)
{
    /* Text copied from a web page may have a no-break space, zero-width space or byte-order
     * mark. */
    static const char *const blanks[] = {" ", "\t", "\xc2\xa0", "\xe2\x80\x8b", UTF8_BOM};
    static const char *const quotes[][2] = {{"\"", "\""},
                                            {"'", "'"},
                                            {"\xe2\x80\x9c", "\xe2\x80\x9d"},
                                            {"\xe2\x80\x98", "\xe2\x80\x99"}};
    for (size_t i = 0; i < sizeof(blanks) / sizeof(blanks[0]); i++) {
        if (ends_with(password, blanks[i])) {
            return "ends with a blank";
        }
        if (begins_with(password, blanks[i])) {
            return "begins with a blank";
        }
    }
    for (size_t i = 0; i < sizeof(quotes) / sizeof(quotes[0]); i++) {
        if (begins_with(password, quotes[i][0]) && ends_with(password, quotes[i][1])) {
            return "includes the quotes around it";
        }
    }
    return looks_like_utf8(password) ? NULL : "is not in UTF-8";
}

void text_append_shell_word(struct buf *out, const char *word)
{
    bool plain = *word != '\0';
    for (const char *at = word; *at != '\0'; at++) {
        plain = plain && (isalnum((unsigned char)*at) || strchr("_-.:/", *at) != NULL);
    }
    buf_append_text(out, plain ? "" : "'");
    for (; *word != '\0'; word++) {
        buf_append(out, *word == '\'' ? "'\\''" : word, *word == '\'' ? 4 : 1);
    }
    buf_append_text(out, plain ? "" : "'");
}

#define SIZE_FRACTION_MAX 6 /* digits behind the point: more would overflow below */

struct bytes text_take_digits(struct bytes *rest)
{
    struct bytes digits = {rest->data, 0};
    for (; rest->size > 0 && text_is_digit(*rest->data); digits.size++) {
        *rest = bytes_after(*rest, 1);
    }
    return digits;
}

/* The digits behind a point, as a part of the unit. */
static uint64_t part_of(struct bytes fraction, uint64_t unit)
{
    uint64_t part = 0;
    uint64_t worth = 1;
    for (size_t i = 0; i < fraction.size; i++) {
        part = part * 10 + (uint64_t)(fraction.data[i] - '0');
        worth *= 10;
    }
    return part * unit / worth;
}

/* 0 if it is no unit. */
static uint64_t bytes_of_unit(struct bytes unit)
{
    if (unit.size == 0 || bytes_equal_nocase(unit, "b")) {
        return 1;
    }
    const struct bytes ending = bytes_after(unit, 1);
    const bool is_binary = bytes_equal_nocase(ending, "b") || bytes_equal_nocase(ending, "i") ||
                           bytes_equal_nocase(ending, "ib");
    if (!is_binary && ending.size > 0) {
        return 0;
    }
    uint64_t bytes = 1;
    for (const char *letter = "kmgt"; *letter != '\0'; letter++) {
        bytes *= is_binary ? 1024 : 1000;
        if ((unit.data[0] | 0x20) == *letter) {
            return bytes;
        }
    }
    return 0;
}

bool text_parse_size(struct bytes text, uint64_t *out)
{
    struct bytes unit = text;
    const struct bytes whole = text_take_digits(&unit);
    const bool has_point = text_take_prefix(&unit, ".");
    const struct bytes fraction = text_take_digits(&unit);
    uint64_t number = 0;
    if (!text_parse_digits(whole, &number) || (whole.size > 1 && whole.data[0] == '0') ||
        (has_point && fraction.size == 0) || fraction.size > SIZE_FRACTION_MAX) {
        return false;
    }
    while (unit.size > 1 && unit.data[0] == ' ') {
        unit = bytes_after(unit, 1);
    }
    const uint64_t unit_bytes = bytes_of_unit(unit);
    if (unit_bytes == 0 || (unit_bytes == 1 && has_point)) {
        return false;
    }
    return !__builtin_mul_overflow(number, unit_bytes, out) &&
           !__builtin_add_overflow(*out, part_of(fraction, unit_bytes), out);
}
