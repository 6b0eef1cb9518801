#include "node/resp/number.h"

#include "base/text.h"
#include "node/resp/double_digits.h"

#include <assert.h>
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define UINT64_DIGITS_MAX 20
/* Any 19 digits fit uint64; only the twentieth needs the check. */
#define UINT64_DIGITS_SAFE 19
#define DECIMALS_MAX 17  /* that put_fixed writes, and INCRBYFLOAT */
#define FRACTION_BITS 70 /* such a fraction, times 10^DECIMALS_MAX, fits 128 bits */

static const char digit_pairs[] = "00010203040506070809101112131415161718192021222324"
                                  "25262728293031323334353637383940414243444546474849"
                                  "50515253545556575859606162636465666768697071727374"
                                  "75767778798081828384858687888990919293949596979899";

/* All of these are exact as doubles. */
static const double powers_of_ten[] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                       1e8,  1e9,  1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
                                       1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};

static_assert(sizeof(digit_pairs) == 201, "two characters for each number below a hundred");
static_assert(LDBL_MAX_10_EXP + 32 < (int)NUMBER_LONG_DOUBLE_SIZE,
              "the largest long double, written out, fits");

bool parse_uint64(struct bytes text, uint64_t *out)
{
    if (text.size == 0 || text.size > UINT64_DIGITS_MAX) {
        return false;
    }
    if (text.data[0] == '0' && text.size > 1) {
        return false;
    }
    uint64_t value = 0;
    size_t safe = text.size < UINT64_DIGITS_SAFE ? text.size : UINT64_DIGITS_SAFE;
    for (size_t i = 0; i < safe; i++) {
        unsigned digit = (unsigned char)text.data[i] - (unsigned)'0';
        if (digit > 9) {
            return false;
        }
        value = value * 10 + digit;
    }
    if (text.size > UINT64_DIGITS_SAFE) {
        unsigned digit = (unsigned char)text.data[UINT64_DIGITS_SAFE] - (unsigned)'0';
        if (digit > 9 || value > (UINT64_MAX - digit) / 10) {
            return false;
        }
        value = value * 10 + digit;
    }
    *out = value;
    return true;
}

bool parse_int64(struct bytes text, int64_t *out)
{
    bool negative = text.size > 1 && text.data[0] == '-';
    if (negative) {
        text.data++;
        text.size--;
    }
    uint64_t value = 0;
    if (!parse_uint64(text, &value)) {
        return false;
    }
    if (!negative) {
        if (value > INT64_MAX) {
            return false;
        }
        *out = (int64_t)value;
        return true;
    }
    if (value == 0 || value > (uint64_t)INT64_MAX + 1) {
        return false;
    }
    /* Through value - 1, because -INT64_MIN does not exist. */
    *out = -(int64_t)(value - 1) - 1;
    return true;
}

/* If both operands are exact, one operation rounds correctly (Clinger: How to Read Floating Point
 * Numbers Accurately, 1990). */
bool scale_decimal(uint64_t digits, int exponent, double *out)
{
    const size_t power = (size_t)abs(exponent);
    if (digits >> DBL_MANT_DIG != 0 || power >= sizeof(powers_of_ten) / sizeof(*powers_of_ten)) {
        return false;
    }
    *out = exponent < 0 ? (double)digits / powers_of_ten[power]
                        : (double)digits * powers_of_ten[power];
    return true;
}

/* The usual form of a number: digits, perhaps with a minus and a point. */
struct plain_number {
    uint64_t digits;
    size_t digit_count, decimal_count;
    size_t size; /* of its text */
    bool negative;
};

/* Reads the beginning of the text. False: it has another form, or too many digits. */
static inline bool read_plain(struct bytes text, struct plain_number *number)
{
    *number = (struct plain_number){.negative = text.size > 0 && *text.data == '-'};
    bool has_point = false;
    size_t at = number->negative;
    for (; at < text.size && number->digit_count <= UINT64_DIGITS_SAFE; at++) {
        const unsigned digit = (unsigned char)text.data[at] - (unsigned)'0';
        if (digit <= 9) {
            number->digits = 10 * number->digits + digit;
            number->digit_count++;
            number->decimal_count += has_point;
        } else if (text.data[at] == '.' && !has_point) {
            has_point = true;
        } else {
            break;
        }
    }
    number->size = at;
    const int next = at < text.size ? text.data[at] | 0x20 : 0; /* in lower case */
    return number->digit_count > 0 && number->digit_count <= UINT64_DIGITS_SAFE && next != 'e' &&
           next != 'x';
}

/* Reads the beginning of the text. Returns the bytes read; 0 = it takes strtod. */
static size_t read_plain_double(struct bytes text, double *out)
{
    struct plain_number number;
    if (!read_plain(text, &number) ||
        !scale_decimal(number.digits, -(int)number.decimal_count, out)) {
        return 0;
    }
    *out = number.negative ? -*out : *out;
    return number.size;
}

double read_double(const char *text, const char **end)
{
    double value;
    /* The terminating zero ends the number. */
    const size_t size = read_plain_double((struct bytes){text, SIZE_MAX}, &value);
    if (size > 0) {
        *end = text + size;
        return value;
    }
    char *rest;
    value = strtod(text, &rest);
    *end = rest;
    return value;
}

/* strtod wants a terminating zero that borrowed bytes do not have. */
static bool copy_text(struct bytes text, char out[NUMBER_LONG_DOUBLE_SIZE])
{
    if (text.size == 0 || text.size >= NUMBER_LONG_DOUBLE_SIZE || text_is_space(text.data[0])) {
        return false;
    }
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return true;
}

bool parse_double(struct bytes text, double *out)
{
    double value;
    if (text.size > 0 && read_plain_double(text, &value) == text.size) {
        *out = value;
        return true;
    }
    char copy[NUMBER_LONG_DOUBLE_SIZE];
    if (!copy_text(text, copy)) {
        return false;
    }
    char *end = NULL;
    errno = 0;
    value = strtod(copy, &end);
    /* A denormal also sets ERANGE, but is a number nevertheless. */
    bool out_of_range = errno == ERANGE && (isinf(value) || value == 0);
    if ((size_t)(end - copy) != text.size || out_of_range || isnan(value)) {
        return false;
    }
    *out = value;
    return true;
}

bool parse_long_double(struct bytes text, long double *out)
{
    struct plain_number number;
    if (read_plain(text, &number) && number.size == text.size && number.digit_count <= LDBL_DIG) {
        /* Both operands are exact, as in scale_decimal. */
        const long double size = (long double)number.digits / powers_of_ten[number.decimal_count];
        *out = number.negative ? -size : size;
        return true;
    }
    char copy[NUMBER_LONG_DOUBLE_SIZE];
    if (!copy_text(text, copy)) {
        return false;
    }
    char *end = NULL;
    errno = 0;
    long double value = strtold(copy, &end);
    bool out_of_range = errno == ERANGE && (isinf(value) || value == 0);
    if ((size_t)(end - copy) != text.size || out_of_range || isnan(value)) {
        return false;
    }
    *out = value;
    return true;
}

static size_t count_digits(uint64_t value)
{
    size_t count = 1;
    while (value >= 10000) {
        value /= 10000;
        count += 4;
    }
    return count + (value >= 10) + (value >= 100) + (value >= 1000);
}

static size_t put_digits(char *out, uint64_t value)
{
    if (value < 10) {
        out[0] = (char)('0' + value);
        return 1;
    }
    size_t size = count_digits(value);
    char *at = out + size;
    while (value >= 100) {
        at -= 2;
        memcpy(at, &digit_pairs[2 * (value % 100)], 2);
        value /= 100;
    }
    if (value >= 10) {
        memcpy(out, &digit_pairs[2 * value], 2);
    } else {
        out[0] = (char)('0' + value);
    }
    return size;
}

size_t format_uint64(char out[NUMBER_INT64_SIZE], uint64_t value)
{
    return put_digits(out, value);
}

size_t format_int64(char out[NUMBER_INT64_SIZE], int64_t value)
{
    if (value >= 0) {
        return put_digits(out, (uint64_t)value);
    }
    out[0] = '-';
    return 1 + put_digits(out + 1, 0 - (uint64_t)value);
}

static size_t format_not_finite(char *out, bool nan, bool negative)
{
    const char *text = nan ? "nan" : (negative ? "-inf" : "inf");
    size_t size = strlen(text);
    memcpy(out, text, size);
    return size;
}

/* An exponent has a sign, and no leading zeros: "1e+20", "1e-7". */
static size_t put_exponent(char *out, int exponent)
{
    out[0] = 'e';
    out[1] = exponent < 0 ? '-' : '+';
    return 2 + put_digits(out + 2, (uint64_t)abs(exponent));
}

/* Writes digits * 10^exponent. When there is an exponent follows Redis: its rules look at the
 * number of digits too, so 1234.5678901 has none, and 12345.6789012 is 1.23456789012e+4. */
static size_t put_decimal(char *out, const char *digits, size_t count, int exponent)
{
    int first = exponent + (int)count - 1; /* of the first digit */
    if (exponent >= 0 && first < (int)count + 7) {
        memcpy(out, digits, count);
        memset(out + count, '0', (size_t)exponent);
        return count + (size_t)exponent;
    }
    if (exponent < 0 && (exponent > -7 || abs(first) < 4)) {
        size_t zeros = first < 0 ? (size_t)-first : 0; /* the one before the point included */
        size_t whole = first < 0 ? 1 : (size_t)first + 1;
        char padded[DOUBLE_DIGITS_MAX + 8];
        memset(padded, '0', zeros);
        memcpy(padded + zeros, digits, count);
        memcpy(out, padded, whole);
        out[whole] = '.';
        memcpy(out + whole + 1, padded + whole, zeros + count - whole);
        return zeros + count + 1;
    }
    size_t size = 1;
    out[0] = digits[0];
    if (count > 1) {
        out[1] = '.';
        memcpy(out + 2, digits + 1, count - 1);
        size += count;
    }
    return size + put_exponent(out + size, first);
}

size_t format_double(char out[NUMBER_DOUBLE_SIZE], double value)
{
    const double whole_max = 0x1p62; /* up to here Redis writes whole numbers as integers */
    if (!isfinite(value)) {
        return format_not_finite(out, isnan(value), value < 0);
    }
    if (fabs(value) <= whole_max && value == (double)(int64_t)value &&
        (value != 0 || !signbit(value))) {
        return format_int64(out, (int64_t)value);
    }
    size_t sign = signbit(value) ? 1 : 0;
    out[0] = '-';
    if (value == 0) {
        out[1] = '0';
        return 2;
    }
    char digits[DOUBLE_DIGITS_MAX];
    int exponent = 0;
    size_t count = double_digits(digits, fabs(value), &exponent);
    return sign + put_decimal(out + sign, digits, count, exponent);
}

/* Writes the value as "%.*Lf" does, but without trailing zeros, a trailing point or "-0". Returns
 * the size; 0 = the value is too large, or its fraction has too many bits. */
static size_t put_fixed(char *out, long double value, size_t decimals)
{
    assert(decimals <= DECIMALS_MAX);
    const long double magnitude = fabsl(value);
    if (!(magnitude < 0x1p62L)) {
        return 0;
    }
    const unsigned __int128 one = (unsigned __int128)1 << FRACTION_BITS;
    uint64_t whole = (uint64_t)(int64_t)magnitude;
    /* The fraction is taken in two halves, because converting to 128 bits is slow. */
    const long double half = INT64_C(1) << FRACTION_BITS / 2;
    const long double high = (magnitude - (int64_t)whole) * half;
    const long double low = (high - (int64_t)high) * half;
    if (low != (int64_t)low) {
        return 0;
    }
    const unsigned __int128 fraction =
        (unsigned __int128)(int64_t)high << FRACTION_BITS / 2 | (uint64_t)(int64_t)low;
    const uint64_t unit = (uint64_t)powers_of_ten[decimals];
    const unsigned __int128 rest = fraction * unit % one;
    uint64_t digits = (uint64_t)(fraction * unit / one);
    const bool is_odd = (decimals == 0 ? whole : digits) % 2 == 1;
    digits += rest > one / 2 || (rest == one / 2 && is_odd);
    if (digits == unit) {
        whole++;
        digits = 0;
    }
    out[0] = '-';
    size_t size = value < 0 && (whole > 0 || digits > 0);
    size += put_digits(out + size, whole);
    if (digits == 0) {
        return size;
    }
    /* The unit brings the leading zeros, and the point replaces its 1. */
    char *point = out + size;
    size += put_digits(point, unit + digits);
    *point = '.';
    while (out[size - 1] == '0') {
        size--;
    }
    return size;
}

size_t format_significant(char out[NUMBER_DOUBLE_SIZE], double value, int precision)
{
    assert(precision >= 1);
    assert(precision <= DECIMALS_MAX - 3);
    const double magnitude = fabs(value);
    size_t size = 0;
    if (value == 0) {
        size = format_double(out, value);
    } else if (magnitude >= 1e-4 && magnitude <= powers_of_ten[precision] - 1) { /* no exponent */
        const uint64_t whole = (uint64_t)magnitude;
        const size_t zeros = (size_t)(magnitude < 0.1) + (magnitude < 0.01) + (magnitude < 0.001);
        const size_t decimals = (size_t)precision + zeros - (whole > 0 ? count_digits(whole) : 0);
        size = (double)whole == magnitude ? format_int64(out, (int64_t)value)
                                          : put_fixed(out, value, decimals);
    }
    return size > 0 ? size : (size_t)snprintf(out, NUMBER_DOUBLE_SIZE, "%.*g", precision, value);
}

size_t format_long_double_human(char out[NUMBER_LONG_DOUBLE_SIZE], long double value)
{
    if (!isfinite(value)) {
        return format_not_finite(out, isnan(value), value < 0);
    }
    size_t size = put_fixed(out, value, DECIMALS_MAX);
    if (size > 0) {
        return size;
    }
    int written = snprintf(out, NUMBER_LONG_DOUBLE_SIZE, "%.*Lf", DECIMALS_MAX, value);
    assert(written > 0);
    assert((size_t)written < NUMBER_LONG_DOUBLE_SIZE);
    size = (size_t)written;
    while (out[size - 1] == '0') {
        size--;
    }
    if (out[size - 1] == '.') {
        size--;
    }
    if (size == 2 && out[0] == '-' && out[1] == '0') {
        out[0] = '0';
        size = 1;
    }
    return size;
}
