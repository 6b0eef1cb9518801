#include "node/index/vectors/vector_options.h"

#include <math.h>

#define SHORT_SIGN 0x8000u

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "clients send little-endian vectors");

/* The short types are converted by their bits, since compilers and processors differ in what they
 * have for them. */
struct short_format {
    int fraction_bits, bias;
};

static struct short_format format_of(enum vector_type type)
{
    return type == VECTOR_FLOAT16 ? (struct short_format){10, 15} : (struct short_format){7, 127};
}

static uint32_t infinity_of(struct short_format format)
{
    return (uint32_t)(2 * format.bias + 1) << format.fraction_bits;
}

float vector_short_component(enum vector_type type, const void *vector, size_t index)
{
    uint16_t half;
    memcpy(&half, (const char *)vector + index * sizeof half, sizeof half);
    uint32_t bits = (uint32_t)half << 16;
    float scale = 1;
    if (type == VECTOR_FLOAT16) { /* the same exponent and fraction, with another bias */
        const bool is_finite = (half & ~SHORT_SIGN) < infinity_of(format_of(type));
        bits =
            (half & SHORT_SIGN) << 16 | (half & ~SHORT_SIGN) << 13 | (is_finite ? 0 : 0xffu << 23);
        scale = 0x1p112F;
    }
    float value;
    memcpy(&value, &bits, sizeof value);
    return value * scale;
}

static uint16_t round_to_short(struct short_format format, double value)
{
    uint32_t bits = infinity_of(format);
    if (fabs(value) < ldexp(1, format.bias + 1)) {
        const int least = 1 - format.bias; /* also the exponent of the subnormal numbers */
        const int exponent = fabs(value) < ldexp(1, least) ? least : ilogb(value);
        /* A normal number's leading 1 goes into the exponent, and so does a carry. */
        bits = ((uint32_t)(exponent - least) << format.fraction_bits) +
               (uint32_t)rint(ldexp(fabs(value), format.fraction_bits - exponent));
    }
    return (uint16_t)(signbit(value) ? bits | SHORT_SIGN : bits);
}

void vector_set_component(enum vector_type type, void *vector, size_t index, double value)
{
    if (type == VECTOR_FLOAT32) {
        const float single = (float)value;
        memcpy((char *)vector + index * sizeof single, &single, sizeof single);
    } else if (type == VECTOR_FLOAT64) {
        memcpy((char *)vector + index * sizeof value, &value, sizeof value);
    } else {
        const uint16_t half = round_to_short(format_of(type), value);
        memcpy((char *)vector + index * sizeof half, &half, sizeof half);
    }
}

bool vector_is_valid(const struct vector_options *options, struct bytes vector)
{
    if (vector.size != vector_size(options)) {
        return false;
    }
    for (size_t i = 0; i < options->dimensions; i++) {
        if (!isfinite(vector_component(options->type, vector.data, i))) {
            return false;
        }
    }
    return true;
}
