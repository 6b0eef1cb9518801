/*
 * Reads and writes numbers as Redis clients expect them: which texts count as numbers, and how a
 * number is printed. Pure functions without allocation; any thread.
 */
#ifndef TORC_NODE_RESP_NUMBER_H
#define TORC_NODE_RESP_NUMBER_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NUMBER_INT64_SIZE 24  /* enough for any int64 */
#define NUMBER_DOUBLE_SIZE 32 /* enough for any double by format_double */
/* Room for any long double written out in full; also the longest text that is read as a floating
 * point number. */
#define NUMBER_LONG_DOUBLE_SIZE 5120u

/*
 * True, with the number in *out, if the whole text is a canonical decimal number of the type:
 * digits, for int64 perhaps after a '-'; no '+', space, leading zero or "-0", and no overflow.
 * Otherwise *out is unchanged. So a value that was parsed is printed as the same bytes again.
 */
bool parse_int64(struct bytes text, int64_t *out) TORC_MUST_USE;
bool parse_uint64(struct bytes text, uint64_t *out) TORC_MUST_USE;

/*
 * True, with the number in *out, if the whole text is a floating point number as strtod(3) reads it
 * in the C locale; hexadecimal, "inf" and "infinity" are allowed. As in Redis these are refused: an
 * empty text, leading white space, NaN, overflow, and numbers so small that they become zero.
 */
bool parse_double(struct bytes text, double *out) TORC_MUST_USE;
bool parse_long_double(struct bytes text, long double *out) TORC_MUST_USE;

/* As strtod(3), but quick for the usual numbers. `end` is not NULL. */
double read_double(const char *text, const char **end);
/* True, with the double nearest to digits * 10^exponent in *out, if one operation yields that. */
bool scale_decimal(uint64_t digits, int exponent, double *out) TORC_MUST_USE;

/* Writes decimal text without a terminating zero. Returns its size, at most 20. */
size_t format_int64(char out[NUMBER_INT64_SIZE], int64_t value);
size_t format_uint64(char out[NUMBER_INT64_SIZE], uint64_t value);

/*
 * Writes a double as Redis does since 7.2: text that parse_double reads back as the same value,
 * with hardly ever a digit more than that takes (see double_digits.h), and an exponent only where
 * it spares zeros or follows many digits: "0.1", "1e+20", "1e-7". "inf", "-inf", "nan", "-0".
 * Without a terminating zero; returns its size.
 */
size_t format_double(char out[NUMBER_DOUBLE_SIZE], double value);

/* Prints as "%.*g" does, with 1 to 14 digits. Without a terminating zero; returns its size. */
size_t format_significant(char out[NUMBER_DOUBLE_SIZE], double value, int precision);

/*
 * Prints as INCRBYFLOAT does: no exponent, 17 digits after the point, without trailing zeros or a
 * trailing point, never "-0". Without a terminating zero; returns its size.
 */
size_t format_long_double_human(char out[NUMBER_LONG_DOUBLE_SIZE], long double value);

#endif
