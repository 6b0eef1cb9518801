/*
 * Reads the text files that people write: options, users, passwords, secrets and traces. An editor
 * may save such a file with a byte-order mark, in UTF-16, or with any line ends. Callers always get
 * UTF-8 with '\n' line ends. Any thread; only text_read_file touches the disk.
 */
#ifndef TORC_BASE_TEXT_H
#define TORC_BASE_TEXT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#define TEXT_NOT_TEXT "it is not a text file in UTF-8 or UTF-16"

/* Reads and decodes a file of at most `size_max` bytes into the empty *text. Returns NULL, or what
 * is wrong (static storage); *text is empty then. */
const char *text_read_file(const char *path, size_t size_max, struct buf *text) TORC_MUST_USE;
/* Replaces a file's bytes by its text. Bytes that are not UTF-8 stay as they are. 0; TORC_ECORRUPT:
 * it has zero bytes, or is broken UTF-16; TORC_ENOMEM. */
int text_decode(struct buf *text) TORC_MUST_USE;
/* Like buf_deinit, but first overwrites the memory: for files with passwords. */
void text_erase(struct buf *text);

/* Takes `size` bytes from the front of *rest, which must have them, and returns them. */
struct bytes text_take(struct bytes *rest, size_t size);
/* Takes the text up to the next separator, and the separator, from the front of *rest. Returns the
 * text before the separator; all of *rest if there is no separator. */
struct bytes text_take_until(struct bytes *rest, char separator);
/* Takes the next line from the front of *rest, and returns it without its '\n'. */
struct bytes text_take_line(struct bytes *rest);
/* Space, tab, line end, vertical tab or form feed, in every locale. */
static inline bool text_is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}
struct bytes text_trim(struct bytes text);
/* Takes the prefix from the front of *rest. False, and nothing is taken, if it is not there. */
bool text_take_prefix(struct bytes *rest, const char *prefix);
/* The value of an item in a list such as "keys=3,expires=1". Its data is NULL if there is none. */
struct bytes text_item(struct bytes list, const char *name);
/* bytes_compare for qsort and its relatives, whose elements begin with a struct bytes. */
int text_order(const void *a, const void *b);

static inline bool text_is_digit(char c)
{
    return c >= '0' && c <= '9';
}
/* Takes all decimal digits from the front of *rest, and returns them. */
struct bytes text_take_digits(struct bytes *rest);
/* Reads one or more digits, with or without leading zeros. False if the text has anything else, or
 * overflows; *out is unchanged then. */
static inline bool text_parse_digits(struct bytes text, uint64_t *out)
{
    uint64_t number = 0;
    for (size_t i = 0; i < text.size; i++) {
        const unsigned digit = (unsigned char)text.data[i] - (unsigned)'0';
        if (digit > 9 || __builtin_mul_overflow(number, 10, &number) ||
            __builtin_add_overflow(number, digit, &number)) {
            return false;
        }
    }
    if (text.size > 0) {
        *out = number;
    }
    return text.size > 0;
}
/* Reads a number of bytes, with or without a unit: "512mb", "512 MB", "0.5gb", "2Gi". As in Redis,
 * k, m, g and t are powers of 1000. With b, i or ib behind them they are powers of 1024. */
bool text_parse_size(struct bytes text, uint64_t *out) TORC_MUST_USE;
/* The value of a hexadecimal digit in either case; -1 for any other character. */
static inline int text_hex_value(char c)
{
    const int lower = c | 0x20;
    return c >= '0' && c <= '9' ? c - '0' : lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/* Appends the word, in quotes if a shell needs them. */
void text_append_shell_word(struct buf *out, const char *word);

/* Looks for a likely mistake in a password, which is never trimmed. Returns NULL, or words for a
 * warning that follow "the password", such as "ends with a blank". Static storage. */
const char *text_password_doubt(struct bytes password);

#endif
