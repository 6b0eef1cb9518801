/* For a buffer (buf.h) of which there are thousands at once, and which is mostly written only once.
 * The least capacity of an ordinary buffer would be several times its bytes. */
#ifndef TORC_BASE_TIGHT_BUF_H
#define TORC_BASE_TIGHT_BUF_H

#include "base/buf.h"

#include <stdlib.h>

/* Gives a buffer that has no memory yet room for exactly `size` bytes. It grows as usual
 * afterwards. Without memory it does nothing, and the next append fails. */
static inline void buf_begin_tight(struct buf *buf, size_t size)
{
    if (buf->data == NULL && size > 0) {
        buf->data = malloc(size);
        buf->capacity = buf->data == NULL ? 0 : size;
    }
}

#endif
