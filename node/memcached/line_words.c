#include "node/memcached/line_words.h"

#include "base/text.h"

#include <limits.h>
#include <openssl/evp.h>

void line_split(struct line *line, struct bytes name, struct bytes rest)
{
    line->words[0] = name;
    for (line->count = 1; line->count < LINE_WORDS_MAX; line->count++) {
        line->words[line->count] = word_take(&rest);
        if (line->words[line->count].size == 0) {
            break;
        }
    }
}

static bool read_digits(struct bytes word, size_t start, uint64_t *out)
{
    return word.size > start && text_parse_digits(bytes_after(word, start), out);
}

bool word_to_uint64(struct bytes word, uint64_t *out)
{
    return read_digits(word, word.size > 0 && word.data[0] == '+', out);
}

bool word_to_uint32(struct bytes word, uint32_t *out)
{
    uint64_t number = 0;
    const bool is_valid = word_to_uint64(word, &number) && number <= UINT32_MAX;
    *out = (uint32_t)number;
    return is_valid;
}

#define WRAPPED_TIMES (365 * 24 * 3600) /* negative times of up to a year, as 32 bits */

bool word_to_time(struct bytes word, int64_t *out)
{
    const bool is_negative = word.size > 0 && word.data[0] == '-';
    uint64_t number = 0;
    if (!(is_negative ? read_digits(word, 1, &number) : word_to_uint64(word, &number)) ||
        number > INT64_MAX) {
        return false;
    }
    const bool has_wrapped = number <= UINT32_MAX && number > UINT32_MAX - WRAPPED_TIMES;
    *out = is_negative ? -(int64_t)number : has_wrapped ? -1 : (int64_t)number;
    return true;
}

bool word_to_size(struct bytes word, size_t *out)
{
    uint32_t size = 0;
    const bool is_valid = word_to_uint32(word, &size) && size <= INT32_MAX - 2;
    *out = size;
    return is_valid;
}

size_t word_decode_base64(struct bytes word, char *out)
{
    if (word.size == 0 || word.size % 4 != 0 || word.size > INT_MAX) {
        return 0;
    }
    const char *end = word.data + word.size;
    const size_t padding = end[-1] != '=' ? 0 : end[-2] != '=' ? 1 : 2;
    const int size =
        EVP_DecodeBlock((unsigned char *)out, (const unsigned char *)word.data, (int)word.size);
    /* OpenSSL skips white space at both ends, and takes '=' for a digit anywhere. */
    const bool is_strict =
        size == (int)(word.size / 4 * 3) && memchr(word.data, '=', word.size - padding) == NULL;
    return is_strict ? (size_t)size - padding : 0;
}
