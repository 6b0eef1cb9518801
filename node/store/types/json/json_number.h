/*
 * JSON numbers between their text, their packed form (json_packed.h) and a double. A float keeps
 * its decimal digits, up to 17 of them. So it comes back as it went in, and neither parsing nor
 * writing has to convert it. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_NUMBER_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_NUMBER_H

#include "node/store/types/json/json_value.h"

#define JSON_NUMBER_PACKED_MAX 11
#define JSON_NUMBER_TEXT_MAX 32

/* Packs the number whose text begins at *at, and moves *at behind it, or to the fault. Returns
 * NULL, or the reason why the text is no number. `out` needs JSON_NUMBER_PACKED_MAX bytes. */
const char *json_number_parse(const char **at, const char *end, uint8_t *out);
struct json_number json_number_unpack(const uint8_t *packed);

/* These two functions write a number as Redis does, such as 1, 1.0, 0.001 and 1e21, without a
 * terminating zero. They return the size. */
size_t json_number_write_packed(const uint8_t *packed, char out[JSON_NUMBER_TEXT_MAX]);
size_t json_number_write(struct json_number number, char out[JSON_NUMBER_TEXT_MAX]);

#endif
