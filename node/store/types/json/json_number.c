#include "node/store/types/json/json_number.h"

#include "node/resp/double_digits.h"
#include "node/resp/number.h"
#include "node/store/types/json/json_packed.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>

#define EXPONENT_SAFE 290 /* 17 digits times such a power of ten neither over- nor underflow */
#define EXPONENT_READ_MAX (1ll << 40) /* more than any text has digits */
#define ROUNDING_DIGITS_MAX 768       /* later digits cannot change which double is nearest */
#define PLAIN_DIGITS_MAX 16 /* a float with more digits before its point gets an exponent */
#define PLAIN_ZEROS_MAX 4   /* and so does a float with more zeros after its point */

/* digits * 10^exponent */
struct decimal {
    uint64_t digits;
    int exponent;
    bool negative;
};

/* ---- the packed form ---- */

static unsigned write_magnitude(uint8_t *out, uint64_t magnitude)
{
    unsigned size = 0;
    do {
        out[size++] = (uint8_t)magnitude;
        magnitude >>= 8;
    } while (magnitude != 0);
    return size;
}

static uint64_t read_magnitude(const uint8_t *at, unsigned size)
{
    uint64_t magnitude = 0;
    while (size > 0) {
        magnitude = magnitude << 8 | at[--size];
    }
    return magnitude;
}

static void pack_integer(uint8_t *out, uint64_t magnitude, bool negative)
{
    if (!negative && magnitude < JSON_TAG_NULL) {
        *out = (uint8_t)magnitude;
    } else {
        *out =
            (uint8_t)(JSON_TAG_INTEGER + 8u * negative + write_magnitude(out + 1, magnitude) - 1);
    }
}

static void pack_float(uint8_t *out, struct decimal decimal)
{
    const bool wide = decimal.exponent < INT8_MIN || decimal.exponent > INT8_MAX;
    out[1] = (uint8_t)decimal.exponent;
    out[2] = (uint8_t)((unsigned)decimal.exponent >> 8);
    const unsigned size = write_magnitude(out + 2 + wide, decimal.digits);
    *out = (uint8_t)(JSON_TAG_FLOAT + 16u * decimal.negative + 8u * wide + size - 1);
}

static struct decimal unpack_decimal(const uint8_t *packed)
{
    const unsigned tag = *packed;
    if (tag < JSON_TAG_NULL) {
        return (struct decimal){.digits = tag};
    }
    const bool flag = (tag & 8) != 0;
    if (tag < JSON_TAG_FLOAT) {
        return (struct decimal){read_magnitude(packed + 1, (tag & 7) + 1), 0, flag};
    }
    return (struct decimal){read_magnitude(packed + 2 + flag, (tag & 7) + 1),
                            flag ? (int16_t)(packed[1] | packed[2] << 8) : (int8_t)packed[1],
                            (tag & 16) != 0};
}

/* ---- doubles ---- */

/* `text` has `size` digits, and room for an exponent after them. */
static double scale_digits(char *text, size_t size, int64_t exponent)
{
    text[size++] = 'e';
    text[size + format_int64(text + size, exponent)] = '\0';
    return strtod(text, NULL);
}

static double decimal_to_double(struct decimal decimal)
{
    double real;
    if (!scale_decimal(decimal.digits, decimal.exponent, &real)) {
        char text[2 * NUMBER_INT64_SIZE];
        real = scale_digits(text, format_uint64(text, decimal.digits), decimal.exponent);
    }
    return decimal.negative ? -real : real;
}

static struct decimal double_to_decimal(double real)
{
    struct decimal decimal = {.negative = signbit(real) != 0};
    char digits[DOUBLE_DIGITS_MAX];
    const size_t count = real == 0 ? 0 : double_digits(digits, fabs(real), &decimal.exponent);
    for (size_t i = 0; i < count; i++) {
        decimal.digits = decimal.digits * 10 + (unsigned)(digits[i] - '0');
    }
    for (; count > 0 && decimal.digits % 10 == 0; decimal.digits /= 10) {
        decimal.exponent++;
    }
    return decimal;
}

struct json_number json_number_unpack(const uint8_t *packed)
{
    const struct decimal decimal = unpack_decimal(packed);
    if (*packed >= JSON_TAG_FLOAT) {
        return (struct json_number){JSON_NUMBER_REAL, .real = decimal_to_double(decimal)};
    }
    if (!decimal.negative && decimal.digits > INT64_MAX) {
        return (struct json_number){JSON_NUMBER_UNSIGNED, .above_int64 = decimal.digits};
    }
    return (struct json_number){JSON_NUMBER_SIGNED,
                                .integer =
                                    (int64_t)(decimal.negative ? -decimal.digits : decimal.digits)};
}

double json_number_real(struct json_number number)
{
    return number.form == JSON_NUMBER_REAL     ? number.real
           : number.form == JSON_NUMBER_SIGNED ? (double)number.integer
                                               : (double)number.above_int64;
}

int json_number_compare(struct json_number a, struct json_number b)
{
    const double x = json_number_real(a);
    const double y = json_number_real(b);
    if (x != y || (a.form == JSON_NUMBER_REAL && b.form == JSON_NUMBER_REAL)) {
        return (x > y) - (x < y);
    }
    /* Both round to the same whole number, of at most 2^64. */
    __int128 whole[2];
    for (size_t i = 0; i < 2; i++) {
        const struct json_number number = i == 0 ? a : b;
        whole[i] = number.form == JSON_NUMBER_REAL     ? (__int128)number.real
                   : number.form == JSON_NUMBER_SIGNED ? (__int128)number.integer
                                                       : (__int128)number.above_int64;
    }
    return (whole[0] > whole[1]) - (whole[0] < whole[1]);
}

/* ---- parsing ---- */

/* A number's text, taken apart. */
struct numeral {
    const char *first, *end; /* of the digits, with the point if there is one */
    int64_t exponent;        /* of the last digit */
    bool negative, is_integer;
};

static bool is_digit(const char *at, const char *end)
{
    return at < end && (unsigned)(*at - '0') < 10;
}

/* False if there is no digit. */
static bool skip_digits(const char **at, const char *end)
{
    const char *first = *at;
    const char *digit = first;
    while (is_digit(digit, end)) {
        digit++;
    }
    *at = digit;
    return digit > first;
}

static bool read_numeral(const char **at, const char *end, struct numeral *out)
{
    *out = (struct numeral){.negative = **at == '-', .is_integer = true};
    *at += out->negative;
    out->first = *at;
    if (!skip_digits(at, end)) {
        return false;
    }
    if (*out->first == '0' && *at > out->first + 1) {
        *at = out->first + 1;
        return false;
    }
    if (*at < end && **at == '.') {
        const char *fraction = ++*at;
        if (!skip_digits(at, end)) {
            return false;
        }
        out->is_integer = false;
        out->exponent = fraction - *at;
    }
    out->end = *at;
    if (*at == end || (**at | 0x20) != 'e') {
        return true;
    }
    out->is_integer = false;
    const bool down = ++*at < end && **at == '-';
    *at += down || (*at < end && **at == '+');
    const bool has_digits = is_digit(*at, end);
    int64_t exponent = 0;
    for (; is_digit(*at, end); ++*at) {
        exponent = exponent < EXPONENT_READ_MAX ? exponent * 10 + (**at - '0') : exponent;
    }
    out->exponent += down ? -exponent : exponent;
    return has_digits;
}

/* False if the number needs more than 64 bits, or is -0. */
static bool pack_as_integer(const struct numeral *numeral, uint8_t *out)
{
    uint64_t magnitude = 0;
    for (const char *at = numeral->first; at < numeral->end; at++) {
        if (__builtin_mul_overflow(magnitude, 10u, &magnitude) ||
            __builtin_add_overflow(magnitude, (unsigned)(*at - '0'), &magnitude)) {
            return false;
        }
    }
    if (numeral->negative && magnitude - 1 > INT64_MAX) {
        return false;
    }
    pack_integer(out, magnitude, numeral->negative);
    return true;
}

/* The numeral has no zeros at either end. */
static double nearest_double(const struct numeral *numeral)
{
    char text[ROUNDING_DIGITS_MAX + 2 + NUMBER_INT64_SIZE];
    size_t size = 0;
    int64_t exponent = numeral->exponent;
    for (const char *at = numeral->first; at < numeral->end; at++) {
        if (*at != '.' && size <= ROUNDING_DIGITS_MAX) {
            text[size++] = *at;
        } else if (*at != '.') {
            text[size - 1] = '1'; /* stands for all digits that are left out */
            exponent++;
        }
    }
    const double real = scale_digits(text, size, exponent);
    return numeral->negative ? -real : real;
}

/* False if the number is too large for a double. */
static bool pack_as_float(struct numeral numeral, uint8_t *out)
{
    while (numeral.first < numeral.end && (*numeral.first == '0' || *numeral.first == '.')) {
        numeral.first++;
    }
    while (numeral.first < numeral.end && (numeral.end[-1] == '0' || numeral.end[-1] == '.')) {
        numeral.exponent += *--numeral.end == '0';
    }
    struct decimal decimal = {.negative = numeral.negative};
    size_t count = 0;
    for (const char *at = numeral.first; at < numeral.end; at++) {
        if (*at != '.') {
            decimal.digits = decimal.digits * 10 + (unsigned)(*at - '0');
            count++;
        }
    }
    decimal.exponent = count == 0 ? 0 : (int)numeral.exponent;
    if (count > DOUBLE_DIGITS_MAX || (count > 0 && llabs(numeral.exponent) > EXPONENT_SAFE)) {
        const double real = nearest_double(&numeral);
        if (isinf(real)) {
            return false;
        }
        if (count > DOUBLE_DIGITS_MAX || real == 0) {
            decimal = double_to_decimal(real);
        }
    }
    pack_float(out, decimal);
    return true;
}

const char *json_number_parse(const char **at, const char *end, uint8_t *out)
{
    assert(*at < end);
    struct numeral numeral;
    if (!read_numeral(at, end, &numeral)) {
        return "invalid number";
    }
    if ((numeral.is_integer && pack_as_integer(&numeral, out)) || pack_as_float(numeral, out)) {
        return NULL;
    }
    --*at;
    return "number out of range";
}

/* ---- writing ---- */

static char *put(char *at, const char *text, int size)
{
    memcpy(at, text, (size_t)size);
    return at + size;
}

static size_t write_float(struct decimal decimal, char *out)
{
    static const char zeros[] = "0000000000000000";
    char digits[NUMBER_INT64_SIZE];
    const int count = (int)format_uint64(digits, decimal.digits);
    const int point = count + decimal.exponent; /* digits before the point */
    char *at = put(out, "-", decimal.negative);
    if (point > PLAIN_DIGITS_MAX || point < -PLAIN_ZEROS_MAX) {
        at = put(put(put(at, digits, 1), ".", count > 1), digits + 1, count - 1);
        *at++ = 'e';
        at = put(at, digits, (int)format_int64(digits, point - 1));
    } else if (point >= count) {
        at = put(put(put(at, digits, count), zeros, point - count), ".0", 2);
    } else if (point > 0) {
        at = put(put(put(at, digits, point), ".", 1), digits + point, count - point);
    } else {
        at = put(put(put(at, "0.", 2), zeros, -point), digits, count);
    }
    return (size_t)(at - out);
}

size_t json_number_write_packed(const uint8_t *packed, char out[JSON_NUMBER_TEXT_MAX])
{
    const struct decimal decimal = unpack_decimal(packed);
    if (*packed >= JSON_TAG_FLOAT) {
        return write_float(decimal, out);
    }
    *out = '-';
    return decimal.negative + format_uint64(out + decimal.negative, decimal.digits);
}

size_t json_number_write(struct json_number number, char out[JSON_NUMBER_TEXT_MAX])
{
    return number.form == JSON_NUMBER_REAL     ? write_float(double_to_decimal(number.real), out)
           : number.form == JSON_NUMBER_SIGNED ? format_int64(out, number.integer)
                                               : format_uint64(out, number.above_int64);
}
