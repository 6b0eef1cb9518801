/*
 * Reads one character of a string, as documents and paths write it: in UTF-8, or as an escape of
 * RFC 8259. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_CHARACTER_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_CHARACTER_H

#include "base/bytes.h"

#include <endian.h>
#include <stdint.h>

/* The size of the first character of `text`, which is not empty. 0 if that is not valid UTF-8. */
size_t json_character_size(struct bytes text);

struct json_escape {
    char character[4]; /* UTF-8 */
    uint8_t character_size;
    uint8_t text_size; /* of the escape; never less than character_size */
};

/* `text` begins with a backslash. False if no valid escape follows, or half of a surrogate pair. */
bool json_read_escape(struct bytes text, struct json_escape *out);

#define JSON_WORD_SIZE sizeof(uint64_t)
#define JSON_EACH_BYTE(byte) (UINT64_C(0x0101010101010101) * (byte))

/* The text must have an escape for such a byte. */
static inline bool json_needs_escape(unsigned char byte)
{
    return byte < 0x20 || byte == '"' || byte == '\\';
}

/* Copies a word, and returns how many of its bytes come before the first byte that needs an escape.
 * With `only_ascii`, a byte above 127 ends the count too. */
static inline size_t json_copy_word(void *to, const char *from, bool only_ascii)
{
    uint64_t word;
    memcpy(&word, from, sizeof(word));
    memcpy(to, &word, sizeof(word));
    word = le64toh(word);
    /* Flipping one bit makes '"' the smallest byte after the control characters. A borrow can only
     * mark bytes after the first match. */
    uint64_t marks = (((word ^ JSON_EACH_BYTE(0x02)) - JSON_EACH_BYTE(0x21)) |
                      ((word ^ JSON_EACH_BYTE('\\')) - JSON_EACH_BYTE(1)));
    marks = (only_ascii ? marks | word : marks & ~word) & JSON_EACH_BYTE(0x80);
    return marks == 0 ? JSON_WORD_SIZE : (size_t)__builtin_ctzll(marks) / 8;
}

#endif
