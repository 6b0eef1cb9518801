#include "node/store/algorithms/integer.h"

#include <endian.h>
#include <string.h>

/* Long numbers are converted in groups of eight digits. A group is one word with a digit in each
 * byte, the first digit in the lowest. */
#define GROUP_DIGITS 8
#define GROUP_BASE UINT64_C(100000000)
#define EACH_BYTE(byte) (UINT64_C(0x0101010101010101) * (byte))

#define DIGITS_MAX 19 /* of an int64; any 19 digits fit a uint64 */

static uint64_t magnitude_of(int64_t value)
{
    return value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
}

/* ---- parsing ---- */

/* False if one of the eight bytes is no digit. */
static inline bool parse_group(const char *text, uint64_t *out)
{
    uint64_t word;
    memcpy(&word, text, sizeof(word));
    word = le64toh(word) ^ EACH_BYTE('0');
    if (((word | (word + EACH_BYTE(6))) & EACH_BYTE(0xf0)) != 0) {
        return false; /* a byte is above 9 */
    }
    /* Each step joins neighbours: to numbers of two digits, of four, and of eight. */
    word = (word * 10 + (word >> 8)) & UINT64_C(0x00ff00ff00ff00ff);
    word = (word * 100 + (word >> 16)) & UINT64_C(0x0000ffff0000ffff);
    *out = (word * 10000 + (word >> 32)) & UINT32_MAX;
    return true;
}

/* Appends digits to `value`, and gives the result its sign. */
static inline bool parse_rest(const char *at, const char *end, uint64_t value, bool negative,
                              int64_t *out)
{
    for (; at < end; at++) {
        const unsigned digit = (unsigned char)*at - (unsigned)'0';
        if (digit > 9) {
            return false;
        }
        value = value * 10 + digit;
    }
    if (value > (uint64_t)INT64_MAX + negative) {
        return false;
    }
    *out = negative ? (int64_t)(0 - value) : (int64_t)value;
    return true;
}

/* Not inlined, so that a short number, or another text, needs no stack frame. */
static __attribute__((noinline)) bool parse_long(const char *at, const char *end, bool negative,
                                                 int64_t *out)
{
    uint64_t high, low = 0;
    if (end - at > DIGITS_MAX || !parse_group(at, &high)) {
        return false;
    }
    at += GROUP_DIGITS;
    if (end - at < GROUP_DIGITS) {
        return parse_rest(at, end, high, negative, out);
    }
    return parse_group(at, &low) &&
           parse_rest(at + GROUP_DIGITS, end, high * GROUP_BASE + low, negative, out);
}

bool integer_parse(struct bytes text, int64_t *out)
{
    if (text.size == 0 || text.size > INTEGER_TEXT_SIZE_MAX) {
        return false;
    }
    const bool negative = text.data[0] == '-';
    const char *at = text.data + negative;
    const char *end = text.data + text.size;
    if (at == end || *at < '0' || *at > '9') {
        return false;
    }
    if (*at == '0' && text.size != 1) {
        return false; /* zero is written "0", and no other number starts with one */
    }
    return end - at < GROUP_DIGITS ? parse_rest(at, end, 0, negative, out)
                                   : parse_long(at, end, negative, out);
}

/* ---- formatting ---- */

/* The digits of two numbers below 10000, which are the halves of the word. Each step halves all
 * parts at once. It divides by a multiplication and a shift, which are exact for parts so small. */
static inline uint64_t digits_of(uint64_t word)
{
    uint64_t high = (word * 5243 >> 19) & UINT64_C(0x0000007f0000007f); /* by 100 */
    word = high | (word - high * 100) << 16;
    high = (word * 103 >> 10) & UINT64_C(0x000f000f000f000f); /* by 10 */
    return high | (word - high * 10) << 8;
}

/* The digits of a number below GROUP_BASE. */
static inline uint64_t group_of(uint64_t number)
{
    const uint64_t high = (uint32_t)number / 10000;
    return digits_of(high | (number - high * 10000) << 32);
}

static inline char *put_group(char *at, uint64_t group)
{
    const uint64_t text = htole64(group | EACH_BYTE('0'));
    memcpy(at, &text, sizeof(text));
    return at + GROUP_DIGITS;
}

/* Leaves out the leading zeros of a group that is not 0, but writes eight bytes all the same. */
static inline char *put_first_group(char *at, uint64_t group)
{
    const unsigned zeros = (unsigned)__builtin_ctzll(group) / 8;
    return put_group(at, group >> (8 * zeros)) - zeros;
}

size_t integer_format(int64_t value, char out[INTEGER_TEXT_SIZE_MAX])
{
    const uint64_t number = magnitude_of(value);
    char *at = out;
    if (value < 0) {
        *at++ = '-';
    }
    if (number < 10) {
        *at++ = (char)('0' + number);
    } else if (number < GROUP_BASE) {
        at = put_first_group(at, group_of(number));
    } else if (number < GROUP_BASE * GROUP_BASE) {
        const uint64_t low = group_of(number % GROUP_BASE);
        at = put_group(put_first_group(at, group_of(number / GROUP_BASE)), low);
    } else {
        const uint64_t upper = number / GROUP_BASE;
        const uint64_t low = group_of(number % GROUP_BASE);
        const uint64_t middle = group_of(upper % GROUP_BASE);
        const uint64_t high = digits_of(upper / GROUP_BASE << 32); /* it has at most three */
        at = put_group(put_group(put_first_group(at, high), middle), low);
    }
    return (size_t)(at - out);
}
