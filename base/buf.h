/*
 * A growable byte queue: appended at the end, consumed at the front.
 *
 *      data        start            end       capacity
 *        | consumed  |  readable     |  free     |
 *
 * An append that finds no memory sets `failed` and does nothing, and so does every append after it:
 * write a whole message, then look at `failed` once. One owner, no locking.
 */
#ifndef TORC_BASE_BUF_H
#define TORC_BASE_BUF_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct buf {
    char *data;
    size_t start;    /* first readable byte */
    size_t end;      /* one past the last readable byte */
    size_t capacity; /* bytes allocated */
    bool failed;     /* an append found no memory */
};

/* A zeroed struct buf is a valid, empty buffer that has allocated nothing. */
void buf_init(struct buf *buf);
void buf_deinit(struct buf *buf);

/* Empties it; keeps at most `keep_bytes` of capacity allocated. Clears `failed`. */
void buf_reset(struct buf *buf, size_t keep_bytes);
/* The same, but only if it is empty and has not failed. */
static inline void buf_trim(struct buf *buf, size_t keep_bytes)
{
    if (buf->capacity > keep_bytes && buf->start == buf->end && !buf->failed) {
        buf_reset(buf, keep_bytes);
    }
}

/* Frees the unused room of a short buffer. For texts of which thousands are kept at once. */
void buf_shrink(struct buf *buf);

/* Makes room for `size` more bytes at buf_tail(). 0 or TORC_ENOMEM (also sets failed). */
int buf_reserve(struct buf *buf, size_t size);

void buf_append(struct buf *buf, const void *data, size_t size);
/* Like buf_append, but a large source is destroyed: see consume.h. */
void buf_append_consuming(struct buf *buf, const void *data, size_t size);
void buf_append_text(struct buf *buf, const char *text);
void buf_append_format(struct buf *buf, const char *format, ...) TORC_PRINTF(2, 3);

/* Drops `size` readable bytes from the front; size <= buf_size(). */
void buf_consume(struct buf *buf, size_t size);
/* Like buf_consume, if nothing points to the consumed bytes: a huge buffer gives their pages
 * back. */
void buf_consume_releasing(struct buf *buf, size_t size);

static inline size_t buf_size(const struct buf *buf)
{
    return buf->end - buf->start;
}
/* `data` is NULL until something is allocated, and C forbids adding even zero to NULL. The compiler
 * turns the condition into a plain addition. */
static inline char *buf_head(const struct buf *buf)
{
    return buf->start == 0 ? buf->data : buf->data + buf->start;
}
static inline char *buf_tail(const struct buf *buf)
{
    return buf->end == 0 ? buf->data : buf->data + buf->end;
}
static inline size_t buf_room(const struct buf *buf)
{
    return buf->capacity - buf->end;
}
/* True if `byte` points into the readable bytes. */
static inline bool buf_contains(const struct buf *buf, const char *byte)
{
    return (uintptr_t)byte - (uintptr_t)buf_head(buf) < buf_size(buf);
}
/* Borrowed until the next change of the buffer. */
static inline struct bytes buf_bytes(const struct buf *buf)
{
    return (struct bytes){buf_head(buf), buf_size(buf)};
}
/* Declares `size` bytes at buf_tail(), reserved before, as written. */
static inline void buf_commit(struct buf *buf, size_t size)
{
    buf->end += size;
}

#endif
