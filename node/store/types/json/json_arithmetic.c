#include "node/store/types/json/json_arithmetic.h"

#include <math.h>

static __int128 whole(struct json_number number)
{
    return number.form == JSON_NUMBER_SIGNED ? (__int128)number.integer
                                             : (__int128)number.above_int64;
}

static struct json_number real(double value)
{
    return (struct json_number){JSON_NUMBER_REAL, .real = value};
}

static struct json_number narrow(__int128 value)
{
    return value < INT64_MIN || value > UINT64_MAX ? real((double)value)
           : value > INT64_MAX
               ? (struct json_number){JSON_NUMBER_UNSIGNED, .above_int64 = (uint64_t)value}
               : (struct json_number){JSON_NUMBER_SIGNED, .integer = (int64_t)value};
}

/* The product of the magnitudes fits into 128 bits, but only without a sign. */
static struct json_number multiply(__int128 a, __int128 b)
{
    const unsigned __int128 magnitude =
        (unsigned __int128)(a < 0 ? -a : a) * (unsigned __int128)(b < 0 ? -b : b);
    const int sign = (a < 0) != (b < 0) ? -1 : 1;
    return magnitude > UINT64_MAX ? real(sign * (double)magnitude)
                                  : narrow(sign * (__int128)magnitude);
}

/* False if the result is no integer of 64 bits. */
static bool exact_power(__int128 base, __int128 exponent, struct json_number *out)
{
    if (exponent < 0) {
        return false;
    }
    if (base >= -1 && base <= 1 && exponent > 2) {
        exponent = 2 - exponent % 2;
    }
    for (*out = narrow(1); exponent > 0 && out->form != JSON_NUMBER_REAL; exponent--) {
        *out = multiply(whole(*out), base);
    }
    return out->form != JSON_NUMBER_REAL;
}

bool json_calculate(enum json_operation operation, struct json_number a, struct json_number b,
                    struct json_number *out)
{
    const bool are_integers = a.form != JSON_NUMBER_REAL && b.form != JSON_NUMBER_REAL;
    const double x = json_number_real(a);
    const double y = json_number_real(b);
    switch (operation) {
    case JSON_ADD: *out = are_integers ? narrow(whole(a) + whole(b)) : real(x + y); break;
    case JSON_MULTIPLY: *out = are_integers ? multiply(whole(a), whole(b)) : real(x * y); break;
    case JSON_POWER:
        if (!are_integers || !exact_power(whole(a), whole(b), out)) {
            *out = real(pow(x, y));
        }
        break;
    }
    return out->form != JSON_NUMBER_REAL || isfinite(out->real);
}
