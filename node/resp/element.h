/* Finds the end of a RESP reply that this node or another one has written. Pure. */
#ifndef TORC_NODE_RESP_ELEMENT_H
#define TORC_NODE_RESP_ELEMENT_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The size of the reply at the front of `text`, with all that it contains. 0: it is cut short, or
 * not RESP 2 or 3. */
size_t element_size(struct bytes text);
/* The number in the first line of a reply, as ":12", "*3" or "$5". *body is what follows the line.
 * A text without a number counts as 0, one that is cut short as empty. */
int64_t element_number(struct bytes text, struct bytes *body);
/* Removes the first reply from *rest, and returns it. Size 0: there is no complete one. */
struct bytes element_take(struct bytes *rest);
/* The contents of a bulk string; data is NULL for any other reply. */
struct bytes element_text(struct bytes element);

static inline bool element_is_error(struct bytes element)
{
    return element.size > 0 && *element.data == '-';
}

#endif
