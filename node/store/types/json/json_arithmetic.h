/* Arithmetic on JSON numbers. Two integers give an exact integer if the result fits into 64 bits,
 * signed or not. All other results are floats. Pure. */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_ARITHMETIC_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_ARITHMETIC_H

#include "base/attributes.h"
#include "node/store/types/json/json_value.h"

enum json_operation { JSON_ADD, JSON_MULTIPLY, JSON_POWER };

/* False if the result is infinite or not a number. */
bool json_calculate(enum json_operation operation, struct json_number a, struct json_number b,
                    struct json_number *out) TORC_MUST_USE;

#endif
