#include "replication/backlog.h"

#include "base/error.h"
#include "replication/shared_value.h"

#include <assert.h>
#include <stdlib.h>

/* Larger than what a refill has in flight while there are clients. A larger append gets its own
 * block. */
#ifndef BACKLOG_BLOCK_BYTES
#define BACKLOG_BLOCK_BYTES (64u * 1024)
#endif

/* A larger block is freed when it is empty. */
#define BACKLOG_BLOCK_KEPT (2 * BACKLOG_BLOCK_BYTES)

struct backlog_block {
    struct backlog_block *next;
    struct buf bytes;           /* never reallocated */
    struct shared_value shared; /* what `bytes` points to; zeroed if the block owns them */
};

static void block_destroy(struct backlog_block *block)
{
    if (block->shared.release != NULL) {
        block->shared.release(block->shared.owner);
    } else {
        buf_deinit(&block->bytes);
    }
    free(block);
}

void backlog_deinit(struct backlog *backlog)
{
    while (backlog->first != NULL) {
        struct backlog_block *next = backlog->first->next;
        block_destroy(backlog->first);
        backlog->first = next;
    }
    *backlog = (struct backlog){0};
}

static void append_block(struct backlog *backlog, struct backlog_block *block)
{
    if (backlog->last != NULL) {
        backlog->last->next = block;
    } else {
        backlog->first = block;
    }
    backlog->last = block;
}

struct buf *backlog_reserve(struct backlog *backlog, size_t size)
{
    if (backlog->last != NULL && buf_room(&backlog->last->bytes) >= size) {
        return &backlog->last->bytes;
    }
    struct backlog_block *block = calloc(1, sizeof(*block));
    if (block == NULL) {
        return NULL;
    }
    size_t capacity = size < BACKLOG_BLOCK_BYTES ? BACKLOG_BLOCK_BYTES : size;
    if (buf_reserve(&block->bytes, capacity) != TORC_OK) {
        free(block);
        return NULL;
    }
    append_block(backlog, block);
    return &block->bytes;
}

int backlog_adopt(struct backlog *backlog, struct buf *bytes)
{
    struct backlog_block *block = bytes->failed ? NULL : calloc(1, sizeof(*block));
    if (block == NULL) {
        return TORC_ENOMEM;
    }
    block->bytes = *bytes;
    buf_init(bytes);
    append_block(backlog, block);
    backlog->size += buf_size(&block->bytes);
    return TORC_OK;
}

int backlog_append_shared(struct backlog *backlog, struct shared_value value)
{
    assert(value.bytes.size > 0);
    struct backlog_block *block = calloc(1, sizeof(*block));
    if (block == NULL) {
        value.release(value.owner);
        return TORC_ENOMEM;
    }
    block->shared = value;
    /* It has no room, so nothing is written to it. */
    block->bytes = (struct buf){.data = (char *)(uintptr_t)value.bytes.data,
                                .end = value.bytes.size,
                                .capacity = value.bytes.size};
    append_block(backlog, block);
    backlog->size += value.bytes.size;
    return TORC_OK;
}

void backlog_commit(struct backlog *backlog, size_t size)
{
    backlog->size += size;
}

struct bytes backlog_at(const struct backlog *backlog, size_t offset)
{
    const struct backlog_block *block = backlog->first;
    assert(offset <= backlog->size);
    while (block != NULL && offset >= buf_size(&block->bytes)) {
        offset -= buf_size(&block->bytes);
        block = block->next;
    }
    if (block == NULL) {
        return (struct bytes){NULL, 0};
    }
    struct bytes all = buf_bytes(&block->bytes);
    return bytes_after(all, offset);
}

void backlog_consume(struct backlog *backlog, size_t size)
{
    assert(size <= backlog->size);
    backlog->size -= size;
    while (size > 0) {
        struct backlog_block *block = backlog->first;
        size_t taken = size < buf_size(&block->bytes) ? size : buf_size(&block->bytes);
        buf_consume(&block->bytes, taken);
        size -= taken;
        if (buf_size(&block->bytes) > 0) {
            return;
        }
        if (block != backlog->last || block->bytes.capacity > BACKLOG_BLOCK_KEPT ||
            block->shared.release != NULL) {
            backlog->first = block->next;
            backlog->last = block == backlog->last ? NULL : backlog->last;
            block_destroy(block);
        }
    }
}
