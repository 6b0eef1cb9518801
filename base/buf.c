#include "base/buf.h"

#include "base/consume.h"
#include "base/error.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define BUF_CAPACITY_MIN 256
#define FORMAT_SIZE_USUAL 2048 /* a longer text is formatted twice: first to measure it */

void buf_init(struct buf *buf)
{
    *buf = (struct buf){0};
}

void buf_deinit(struct buf *buf)
{
    if (buf->data != NULL) { /* most buffers of a transaction or an answer stay empty */
        free(buf->data);
    }
    *buf = (struct buf){0};
}

void buf_reset(struct buf *buf, size_t keep_bytes)
{
    if (buf->capacity > keep_bytes) {
        free(buf->data);
        buf->data = NULL;
        buf->capacity = 0;
    }
    buf->start = 0;
    buf->end = 0;
    buf->failed = false;
}

void buf_shrink(struct buf *buf)
{
    char *data = buf->end > 0 && buf->end < BUF_CAPACITY_MIN ? realloc(buf->data, buf->end) : NULL;
    if (data != NULL) {
        buf->data = data;
        buf->capacity = buf->end;
    }
}

/* Moves the readable bytes to the front when that alone makes the room, so that a queue which is
 * consumed as fast as it is filled never grows. Only when at least a quarter as many were consumed
 * before them: so a byte that passes through costs at most four moved ones. */
static bool buf_compact(struct buf *buf, size_t size)
{
    size_t readable = buf_size(buf);
    if (buf->start == 0 || buf->start < readable / 4 || buf->capacity - readable < size) {
        return false;
    }
    memmove(buf->data, buf->data + buf->start, readable);
    buf->start = 0;
    buf->end = readable;
    return true;
}

/* Doubling would waste up to half of a large value; past a mebibyte grow by a quarter. */
static size_t grown(size_t capacity)
{
    return capacity + (capacity < (1u << 20) ? capacity : capacity / 4);
}

int buf_reserve(struct buf *buf, size_t size)
{
    if (buf->failed) {
        return TORC_ENOMEM;
    }
    if (buf_room(buf) >= size || buf_compact(buf, size)) {
        return TORC_OK;
    }
    size_t readable = buf_size(buf);
    if (size > SIZE_MAX / 2 - readable) {
        buf->failed = true;
        return TORC_ENOMEM;
    }
    /* At least one step up, also when compaction would have made the room: a buffer that is full
     * and not worth compacting would else be copied for every few bytes. */
    size_t capacity = BUF_CAPACITY_MIN;
    if (buf->data != NULL) {
        capacity = grown(buf->capacity);
    } else if (size > capacity) {
        capacity = size; /* many buffers are written once: no more than that */
    }
    while (capacity - readable < size) {
        capacity = grown(capacity);
    }
    char *data = NULL;
    /* realloc also copies, and so fills, what was reserved and not written. And it would have the
     * bytes twice for a moment. */
    if (buf->data != NULL && buf->start == 0 && readable >= buf->capacity / 2 &&
        readable < CONSUME_SIZE_MIN) {
        data = realloc(buf->data, capacity);
    } else {
        data = malloc(capacity);
        if (data != NULL && readable > 0) {
            bytes_consume(data, buf->data + buf->start, readable);
        }
        if (data != NULL) {
            free(buf->data);
        }
    }
    if (data == NULL) {
        buf->failed = true;
        return TORC_ENOMEM;
    }
    buf->data = data;
    buf->start = 0;
    buf->end = readable;
    buf->capacity = capacity;
    return TORC_OK;
}

void buf_append(struct buf *buf, const void *data, size_t size)
{
    if (size == 0) {
        return;
    }
    /* After a failure also what would fit is left out: a message with a hole is worse than none. */
    if ((buf->failed || buf_room(buf) < size) && buf_reserve(buf, size) != TORC_OK) {
        return;
    }
    memcpy(buf_tail(buf), data, size);
    buf->end += size;
}

void buf_append_consuming(struct buf *buf, const void *data, size_t size)
{
    if (size < CONSUME_SIZE_MIN) {
        buf_append(buf, data, size);
    } else if (buf_reserve(buf, size) == TORC_OK) {
        bytes_consume(buf_tail(buf), data, size);
        buf->end += size;
    }
}

void buf_append_text(struct buf *buf, const char *text)
{
    buf_append(buf, text, strlen(text));
}

void buf_append_format(struct buf *buf, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char text[FORMAT_SIZE_USUAL];
    va_list first;
    va_copy(first, arguments);
    const int size = vsnprintf(text, sizeof(text), format, first);
    va_end(first);
    assert(size >= 0);
    if (buf_reserve(buf, (size_t)size + 1) == TORC_OK) {
        if ((size_t)size < sizeof(text)) {
            memcpy(buf_tail(buf), text, (size_t)size + 1);
        } else {
            vsnprintf(buf_tail(buf), (size_t)size + 1, format, arguments);
        }
        buf->end += (size_t)size;
    }
    va_end(arguments);
}

void buf_consume(struct buf *buf, size_t size)
{
    assert(size <= buf_size(buf));
    buf->start += size;
    if (buf->start == buf->end) {
        buf->start = 0;
        buf->end = 0;
    }
}

void buf_consume_releasing(struct buf *buf, size_t size)
{
    if (buf->capacity >= BLOCK_HUGE) {
        block_consume(buf->data, buf->start, size);
    }
    buf_consume(buf, size);
}
