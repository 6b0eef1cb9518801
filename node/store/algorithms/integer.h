/*
 * Converts 64-bit integers to decimal text and back, without locale or allocation. Only canonical
 * text counts as an integer: exactly what would be printed for the number. So a value that is
 * stored as a number reads back as the same bytes. Any thread.
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_INTEGER_H
#define TORC_NODE_STORE_ALGORITHMS_INTEGER_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INTEGER_TEXT_SIZE_MAX 20 /* "-9223372036854775808" */

/* False for "", "+1", "01", "-0", blanks, and numbers that are too large; *out is then
 * unchanged. */
bool integer_parse(struct bytes text, int64_t *out);
/* Returns how many bytes it wrote. There is no terminating zero. */
size_t integer_format(int64_t value, char out[INTEGER_TEXT_SIZE_MAX]);

#endif
