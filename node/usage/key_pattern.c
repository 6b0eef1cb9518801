#include "node/usage/key_pattern.h"

#include "base/text.h"

#include <stdint.h>

#define ID_DIGITS_MIN 3 /* "v2", "s3" and "i18n" are words */
#define WORD_SIZE_MAX 31
#define UUID_SIZE 36
#define MIXED_WORD_SIZE_MAX 15 /* of a word with a digit */

enum { COLON = 1, MINOR = 2, DIGIT = 4, FOREIGN = 8 };

/* A table, since a sample must cost little. No word has a FOREIGN character. */
static const uint8_t classes[256] = {
    [':'] = COLON, ['.'] = MINOR, ['/'] = MINOR,   ['_'] = MINOR,   ['-'] = MINOR,
    ['|'] = MINOR, ['#'] = MINOR, ['0'] = DIGIT,   ['1'] = DIGIT,   ['2'] = DIGIT,
    ['3'] = DIGIT, ['4'] = DIGIT, ['5'] = DIGIT,   ['6'] = DIGIT,   ['7'] = DIGIT,
    ['8'] = DIGIT, ['9'] = DIGIT, ['@'] = FOREIGN, ['\0'] = FOREIGN};

static unsigned class_of(char c)
{
    return classes[(uint8_t)c];
}

static unsigned separator_of(struct bytes text)
{
    return text.size > 0 && memchr(text.data, ':', text.size) != NULL ? COLON : MINOR;
}

/* How much of a part stays before a *. SIZE_MAX: it is a word, and stays whole. */
static size_t stem_size(struct bytes part, bool is_last)
{
    if (part.size > 0 && class_of(part.data[0]) == DIGIT) {
        return 0;
    }
    size_t stem = 0;
    unsigned seen = 0;
    for (; stem < part.size && class_of(part.data[stem]) != DIGIT; stem++) {
        seen |= class_of(part.data[stem]);
    }
    if ((seen & FOREIGN) != 0 || stem > WORD_SIZE_MAX) {
        return 0;
    }
    if (stem == part.size) {
        return SIZE_MAX;
    }
    if (stem == 1 && part.data[0] == '{') {
        return 0;
    }
    size_t digits = 0;
    for (size_t at = stem; at < part.size; at++) {
        digits += class_of(part.data[at]) == DIGIT;
        seen |= class_of(part.data[at]);
    }
    const bool ends_tag = part.data[part.size - 1] == '}';
    const bool is_numbered = stem + digits + ends_tag == part.size;
    if (is_numbered && (is_last || ends_tag || digits >= ID_DIGITS_MIN)) {
        return stem;
    }
    if (digits < ID_DIGITS_MIN && part.size <= MIXED_WORD_SIZE_MAX && (seen & FOREIGN) == 0) {
        return SIZE_MAX;
    }
    /* In "sess_a7f3c9e1:data", the word before the id stays. */
    while (stem > 0 && class_of(part.data[stem - 1]) != MINOR) {
        stem--;
    }
    return stem;
}

static size_t end_of_part(struct bytes name, size_t start, unsigned separator)
{
    if (separator == COLON) {
        const char *colon = memchr(name.data + start, ':', name.size - start);
        return colon == NULL ? name.size : (size_t)(colon - name.data);
    }
    while (start < name.size && class_of(name.data[start]) != MINOR) {
        start++;
    }
    return start;
}

/* Its groups would count as parts, and some of them as words. */
static bool begins_with_uuid(struct bytes name, size_t start)
{
    const char *at = name.data + start;
    return name.size - start >= UUID_SIZE && at[8] == '-' && at[13] == '-' && at[18] == '-' &&
           at[23] == '-' && text_hex_value(at[0]) >= 0 && text_hex_value(at[7]) >= 0 &&
           text_hex_value(at[UUID_SIZE - 1]) >= 0;
}

size_t key_pattern_of(struct bytes name, char out[PATTERN_SIZE_MAX])
{
    const bool is_cut = name.size >= PATTERN_SIZE_MAX;
    name.size = is_cut ? PATTERN_SIZE_MAX - 1 : name.size;
    const size_t first_colon = name.size == 0 ? 0 : end_of_part(name, 0, COLON);
    const unsigned separator = first_colon < name.size ? COLON : MINOR;
    size_t size = 0;
    for (size_t start = 0, end = 0; start < name.size || is_cut; start = ++end) {
        const bool is_uuid = begins_with_uuid(name, start);
        end = start == 0 && separator == COLON
                  ? first_colon
                  : end_of_part(name, is_uuid && separator == MINOR ? start + UUID_SIZE : start,
                                separator);
        const struct bytes part = {name.data + start, end - start};
        const bool is_last = end == name.size;
        const size_t stem = is_uuid || (is_last && is_cut) ? 0 : stem_size(part, is_last);
        for (size_t i = 0; i < (stem == SIZE_MAX ? part.size : stem); i++) {
            out[size++] = part.data[i];
        }
        if (stem != SIZE_MAX) {
            out[size++] = '*';
        }
        if (is_last) {
            break;
        }
        out[size++] = name.data[end];
    }
    return size;
}

size_t key_pattern_of_prefix(struct bytes prefix, char out[PATTERN_SIZE_MAX])
{
    if (prefix.size == 0 || prefix.size + 1 >= PATTERN_SIZE_MAX) {
        return key_pattern_of(prefix, out);
    }
    char name[PATTERN_SIZE_MAX];
    memcpy(name, prefix.data, prefix.size);
    name[prefix.size] = separator_of(prefix) == COLON ? ':' : '.';
    return key_pattern_of((struct bytes){name, prefix.size + 1}, out) - 1;
}

size_t key_pattern_parent(struct bytes pattern)
{
    const unsigned separator = separator_of(pattern);
    size_t size = pattern.size > 0 ? pattern.size - 1 : 0;
    while (size > 0 && class_of(pattern.data[size - 1]) != separator) {
        size--;
    }
    return size;
}

size_t key_pattern_kind(struct bytes pattern, size_t from)
{
    const unsigned separator = separator_of(pattern);
    size_t at = from;
    while (at < pattern.size &&
           (pattern.data[at] == '*' || class_of(pattern.data[at]) == separator)) {
        at++;
    }
    size_t size = 0; /* up to the last separator behind a word */
    for (; at < pattern.size && pattern.data[at] != '*'; at++) {
        size = class_of(pattern.data[at]) == separator ? at + 1 : size;
    }
    if (size == 0 && at == pattern.size) { /* ids tell nothing */
        while (at > from && pattern.data[at - 1] == '*') {
            at--;
        }
    }
    return size > 0 ? size : at;
}
