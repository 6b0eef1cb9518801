#include "replication/effect_history.h"

#include "base/codec.h"
#include "base/error.h"
#include "replication/thinning.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#ifndef HISTORY_BLOCK_BYTES
#define HISTORY_BLOCK_BYTES (16u * 1024) /* a larger effect has a block of its own */
#endif
#define TRIM_BLOCKS_MAX 1024
#define FLAGS_KEPT (OP_FLAG_ONCE | OP_FLAG_TRANSACTION) /* they say how to read the payload */

/* An effect is stored as its head, a uint32_t, and its payload. */
#define HEAD_SIZE sizeof(uint32_t)
#define HEAD_FLAGS_SHIFT 24 /* the lower bits hold the size of the payload */

static_assert(HISTORY_EFFECT_SIZE_MAX < 1u << HEAD_FLAGS_SHIFT, "a size fits into a head");

struct block {
    struct effect_id last;
    uint32_t used, capacity;
    char *bytes; /* owned */
};

static struct block *blocks_of(const struct effect_history *history)
{
    return (void *)buf_head(&history->blocks);
}

static size_t block_count(const struct effect_history *history)
{
    return buf_size(&history->blocks) / sizeof(struct block);
}

struct effect_history *effect_history_create(struct effect_id base)
{
    struct effect_history *history = calloc(1, sizeof(*history));
    if (history != NULL) {
        history->base = base;
    }
    return history;
}

void effect_history_restart(struct effect_history *history, struct effect_id base)
{
    for (size_t i = 0; i < block_count(history); i++) {
        free(blocks_of(history)[i].bytes);
    }
    buf_deinit(&history->blocks);
    history->size = 0;
    history->base = base;
}

void effect_history_destroy(struct effect_history *history)
{
    if (history != NULL) {
        effect_history_restart(history, history->base);
        free(history);
    }
}

void effect_history_trim(struct effect_history *history, size_t limit)
{
    for (size_t i = 0; i < TRIM_BLOCKS_MAX && history->size > limit; i++) {
        const struct block oldest = blocks_of(history)[0];
        buf_consume(&history->blocks, sizeof(oldest));
        history->base = oldest.last;
        history->size -= oldest.capacity;
        free(oldest.bytes);
    }
}

/* ---- appending ---- */

/* Returns an empty block at the end, with room for `size` bytes; NULL without memory. */
static struct block *add_block(struct effect_history *history, size_t size)
{
    struct block block = {.capacity =
                              (uint32_t)(size < HISTORY_BLOCK_BYTES ? HISTORY_BLOCK_BYTES : size)};
    block.bytes = malloc(block.capacity);
    if (block.bytes == NULL || buf_reserve(&history->blocks, sizeof(block)) != TORC_OK) {
        free(block.bytes);
        return NULL;
    }
    buf_append(&history->blocks, &block, sizeof(block));
    history->size += block.capacity;
    return &blocks_of(history)[block_count(history) - 1];
}

static void put(struct block *block, struct bytes bytes)
{
    if (bytes.size > 0) {
        memcpy(block->bytes + block->used, bytes.data, bytes.size);
        block->used += (uint32_t)bytes.size;
    }
}

bool effect_history_append(struct effect_history *history, const struct op *op)
{
    const struct effect_id id = {op->epoch, op->sequence};
    const size_t size = op_size(op) - OP_HEADER_SIZE;
    const size_t count = block_count(history);
    struct block *block = count == 0 ? NULL : &blocks_of(history)[count - 1];
    assert(id.sequence == (block == NULL ? history->base : block->last).sequence + 1);
    const bool grows = block == NULL || block->last.epoch != id.epoch ||
                       block->capacity - block->used < HEAD_SIZE + size;
    if (grows) {
        block = size > HISTORY_EFFECT_SIZE_MAX ? NULL : add_block(history, HEAD_SIZE + size);
    }
    if (block == NULL) {
        effect_history_restart(history, id);
        return false;
    }
    const uint32_t head = (uint32_t)size | (uint32_t)(op->flags & FLAGS_KEPT) << HEAD_FLAGS_SHIFT;
    put(block, (struct bytes){(const char *)&head, HEAD_SIZE});
    put(block, op->payload);
    for (size_t i = 0; i < OP_MORE; i++) {
        put(block, op->more[i]);
    }
    block->last = id;
    return grows;
}

/* ---- reading ---- */

/* The index of the first block that ends at or after the sequence. */
static size_t find_block(const struct effect_history *history, uint64_t sequence)
{
    size_t low = 0;
    size_t high = block_count(history);
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (blocks_of(history)[middle].last.sequence < sequence) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint64_t effect_history_read(const struct effect_history *history, uint64_t from, size_t budget,
                             effect_visitor *visit, void *context)
{
    assert(from > history->base.sequence);
    const struct block *blocks = blocks_of(history);
    size_t visited = 0;
    for (size_t i = find_block(history, from); i < block_count(history) && visited < budget; i++) {
        struct op op = {.kind = OP_EFFECT,
                        .epoch = blocks[i].last.epoch,
                        .sequence = (i == 0 ? history->base : blocks[i - 1].last).sequence};
        for (size_t at = 0; at < blocks[i].used; at += HEAD_SIZE + op.payload.size) {
            uint32_t head;
            memcpy(&head, blocks[i].bytes + at, HEAD_SIZE);
            op.sequence++;
            op.flags = (uint8_t)(head >> HEAD_FLAGS_SHIFT);
            op.payload = (struct bytes){blocks[i].bytes + at + HEAD_SIZE,
                                        head & ((1u << HEAD_FLAGS_SHIFT) - 1)};
            if (op.sequence == from) {
                visit(context, &op);
                visited += op_size(&op);
                from++;
            }
        }
    }
    return from;
}

/* ---- outlines ---- */

static void write_id(struct buf *out, struct effect_id id)
{
    write_u64(out, id.epoch);
    write_u64(out, id.sequence);
}

static struct effect_id read_id(struct reader *reader)
{
    const uint64_t epoch = read_u64(reader);
    return (struct effect_id){epoch, read_u64(reader)};
}

void effect_history_outline(const struct effect_history *history, struct buf *out)
{
    const struct block *blocks = blocks_of(history);
    const size_t count = block_count(history);
    write_id(out, history->base);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 == count || blocks[i + 1].last.epoch != blocks[i].last.epoch) {
            write_id(out, blocks[i].last);
        }
    }
}

int effect_outline_find(struct bytes outline, uint64_t sequence, struct effect_id *out)
{
    struct reader reader;
    reader_init(&reader, outline);
    struct effect_id last = read_id(&reader);
    *out = last;
    while (!reader.failed && reader_left(&reader) > 0) {
        const struct effect_id next = read_id(&reader);
        if (next.sequence <= last.sequence || next.epoch < thinning_plain_epoch(last.epoch)) {
            return TORC_ECORRUPT;
        }
        if (sequence > last.sequence) {
            *out =
                (struct effect_id){next.epoch, sequence < next.sequence ? sequence : next.sequence};
        }
        last = next;
    }
    if (reader.failed) {
        return TORC_ECORRUPT;
    }
    return out->sequence == sequence ? TORC_OK : TORC_ENOTFOUND;
}
