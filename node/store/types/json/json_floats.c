#include "node/store/types/json/json_floats.h"

#include <float.h>
#include <math.h>

static const struct json_float_type types[] = {
    {"fp16", 11, 16},
    {"bf16", 8, FLT_MAX_EXP},
    {"fp32", FLT_MANT_DIG, FLT_MAX_EXP},
    {"fp64", DBL_MANT_DIG, DBL_MAX_EXP},
};

const struct json_float_type *json_float_type_find(struct bytes name)
{
    for (size_t i = 0; i < sizeof(types) / sizeof(*types); i++) {
        if (bytes_equal_nocase(name, types[i].name)) {
            return &types[i];
        }
    }
    return NULL;
}

void json_write_float32(struct json_writer *writer, float number)
{
    const int first = number == 0 ? 0 : (int)floor(log10(fabs((double)number)));
    double shortest = number;
    /* Fewer than FLT_DIG digits are found too: they are followed by zeros. */
    for (int digits = FLT_DIG; digits <= FLT_DECIMAL_DIG; digits++) {
        const int shift = digits - 1 - first;
        const long double power = powl(10, shift < 0 ? -shift : shift);
        const double rounded =
            (double)(shift < 0 ? rintl(number / power) * power : rintl(number * power) / power);
        if ((float)rounded == number) {
            shortest = rounded;
            break;
        }
    }
    json_write_number(writer, (struct json_number){JSON_NUMBER_REAL, .real = shortest});
}

static bool write_rounded_number(struct json_writer *writer, double number,
                                 const struct json_float_type *type)
{
    if (type->precision == DBL_MANT_DIG) {
        json_write_number(writer, (struct json_number){JSON_NUMBER_REAL, .real = number});
        return true;
    }
    int exponent;
    (void)frexp(number, &exponent);
    const int exponent_min = 3 - type->exponent_max; /* below it the type loses precision */
    const int unit = (exponent > exponent_min ? exponent : exponent_min) - type->precision;
    const double rounded = ldexp(rint(ldexp(number, -unit)), unit);
    if (fabs(rounded) >= ldexp(1, type->exponent_max)) {
        return false;
    }
    json_write_float32(writer, (float)rounded);
    return true;
}

static bool is_array_of_floats(struct json_value container)
{
    struct json_cursor cursor;
    struct json_value child;
    bool has_float = false;
    json_cursor_init(&cursor, container, 0);
    while (json_next(&cursor, &child)) {
        if (json_kind(container) != JSON_ARRAY || !json_is_number(child)) {
            return false;
        }
        has_float = has_float || json_kind(child) == JSON_FLOAT;
    }
    return has_float;
}

bool json_write_rounded(struct json_writer *writer, struct json_value value,
                        const struct json_float_type *type)
{
    if (!json_is_container(value)) {
        json_write(writer, value);
        return true;
    }
    const bool rounds = is_array_of_floats(value);
    struct json_cursor cursor;
    struct json_value child;
    bool is_empty = true;
    json_write_open(writer, json_kind(value));
    for (json_cursor_init(&cursor, value, 0); json_next(&cursor, &child); is_empty = false) {
        json_write_child(writer, is_empty, json_name(child));
        if (rounds ? !write_rounded_number(writer, json_number_real(json_number(child)), type)
                   : !json_write_rounded(writer, child, type)) {
            return false;
        }
    }
    json_write_close(writer, json_kind(value), is_empty);
    return true;
}
