/*
 * Arrays of floats with less precision than a double, as the option FPHA of JSON.SET asks for, and
 * as CBOR has them. Torc stores such a float like any other, by its decimal digits. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_FLOATS_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_FLOATS_H

#include "node/store/types/json/json_write.h"

/* Rounding makes a text at most about so many times as long: "1," becomes "1.0,". */
#define JSON_ROUNDING_EXPANSION 2

struct json_float_type {
    const char *name; /* lower case */
    int precision;    /* bits */
    int exponent_max; /* every value is below 2 to this power */
};

/* FP16, BF16, FP32 or FP64, in any case; otherwise NULL. */
const struct json_float_type *json_float_type_find(struct bytes name);

/* Writes a finite number with the fewest digits that give the same number in 32 bits. */
void json_write_float32(struct json_writer *writer, float number);

/* As json_write, but rounds each array that has only numbers, and at least one float. False if a
 * number is too large for the type. */
bool json_write_rounded(struct json_writer *writer, struct json_value value,
                        const struct json_float_type *type);

#endif
