/* Reads the words of a line of memcached's text protocol: names, numbers and base64 keys. Pure. */
#ifndef TORC_NODE_MEMCACHED_LINE_WORDS_H
#define TORC_NODE_MEMCACHED_LINE_WORDS_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

#define LINE_WORDS_MAX 20 /* one more than any command but a get may have */

struct line {
    struct bytes words[LINE_WORDS_MAX];
    size_t count; /* further words are left out; below the maximum, words[count] is empty */
};

/* Takes the first word off the text. Only spaces separate words. Empty if there is none. */
static inline struct bytes word_take(struct bytes *text)
{
    const char *end = text->data + text->size;
    const char *start = text->data;
    while (start < end && *start == ' ') {
        start++;
    }
    const char *at = start;
    while (at < end && *at != ' ') {
        at++;
    }
    *text = (struct bytes){at, (size_t)(end - at)};
    return (struct bytes){start, (size_t)(at - start)};
}

/* Splits a line whose first word was taken off already. */
void line_split(struct line *line, struct bytes name, struct bytes rest);

/* Read decimal numbers. As in memcached, a plus sign and leading zeros are allowed. */
bool word_to_uint64(struct bytes word, uint64_t *out) TORC_MUST_USE;
bool word_to_uint32(struct bytes word, uint32_t *out) TORC_MUST_USE;
/* Reads an expiry, which may be negative. pylibmc sends -1 as 4294967295, and memcached takes that
 * for -1 again. Other times keep all their bits, so that they work after 2038. */
bool word_to_time(struct bytes word, int64_t *out) TORC_MUST_USE;
/* Reads the size of a value. memcached does not skip a value whose size is beyond 31 bits. */
bool word_to_size(struct bytes word, size_t *out) TORC_MUST_USE;

/* Decodes base64 with padding into `out`, which has room for word.size bytes. Returns the size; 0
 * if the word is not base64. */
size_t word_decode_base64(struct bytes word, char *out);

#endif
