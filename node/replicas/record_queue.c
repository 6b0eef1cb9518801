#include "node/replicas/record_queue.h"

#include "base/codec.h"
#include "base/linked_list.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

#include <limits.h>
#include <stdlib.h>

#define BLOCK_FULL (16u * 1024) /* records that would exceed this size go to a new block */
#define NO_DATABASE UINT_MAX

enum block_kind {
    BLOCK_RECORDS, /* ends with the end of a record */
    BLOCK_PIECE,   /* the record goes on in the next block */
    BLOCK_OPEN_END,
};

struct record_block {
    struct record_block *next, *previous;
    enum block_kind kind;
    unsigned database; /* selected at the end of `bytes` */
    struct buf bytes;
    size_t size, memory; /* as the queue has counted them */
};

/* Updates the queue's totals after the block's bytes have changed. */
static void count(struct record_queue *queue, struct record_block *block)
{
    const size_t memory = sizeof(*block) + block->bytes.capacity;
    queue->size += buf_size(&block->bytes) - block->size;
    queue->memory += memory - block->memory;
    queue->failed = queue->failed || block->bytes.failed;
    block->size = buf_size(&block->bytes);
    block->memory = memory;
}

/* Inserts a block before `later`, or at the end if `later` is NULL. NULL without memory. */
static struct record_block *add_block(struct record_queue *queue, enum block_kind kind,
                                      struct record_block *later)
{
    struct record_block *block = malloc(sizeof(*block));
    if (block == NULL) {
        queue->failed = true;
        return NULL;
    }
    *block = (struct record_block){.kind = kind, .database = NO_DATABASE};
    struct record_block *earlier = later == NULL           ? LIST_LAST(queue->first, previous)
                                   : later == queue->first ? NULL
                                                           : later->previous;
    LIST_INSERT(queue->first, earlier, block, next, previous);
    return block;
}

static void drop_first(struct record_queue *queue)
{
    struct record_block *block = queue->first;
    LIST_REMOVE(queue->first, block, next, previous);
    queue->size -= block->size;
    queue->memory -= block->memory;
    buf_deinit(&block->bytes);
    free(block);
}

/* Each block selects its database itself, because blocks of other queues may come in between. */
static void select_database(struct record_block *block, unsigned database)
{
    if (block->database != database) {
        write_u8(&block->bytes, RDB_OPCODE_DATABASE);
        rdb_write_length(&block->bytes, database);
        block->database = database;
    }
}

void record_queue_deinit(struct record_queue *queue)
{
    while (queue->first != NULL) {
        drop_first(queue);
    }
    *queue = (struct record_queue){0};
}

void record_queue_add(struct record_queue *queue, unsigned database, struct bytes record)
{
    struct record_block *last = LIST_LAST(queue->first, previous);
    if (last == NULL || last->kind != BLOCK_RECORDS || last->size + record.size > BLOCK_FULL) {
        last = add_block(queue, BLOCK_RECORDS, NULL);
    }
    if (last != NULL) {
        select_database(last, database);
        buf_append(&last->bytes, record.data, record.size);
        count(queue, last);
    }
}

struct record_block *record_queue_open(struct record_queue *queue, unsigned database)
{
    struct record_block *head = add_block(queue, BLOCK_PIECE, NULL);
    if (head == NULL) {
        return NULL;
    }
    select_database(head, database);
    count(queue, head);
    return add_block(queue, BLOCK_OPEN_END, NULL);
}

void record_queue_add_piece(struct record_queue *queue, struct record_block *end, struct buf *piece,
                            bool is_last)
{
    struct record_block *block = is_last ? end : add_block(queue, BLOCK_PIECE, end);
    if (block == NULL) {
        buf_deinit(piece);
        return;
    }
    block->kind = is_last ? BLOCK_RECORDS : BLOCK_PIECE;
    block->bytes = *piece;
    buf_init(piece);
    count(queue, block);
}

bool record_queue_awaits(const struct record_queue *queue, const struct record_block *end)
{
    return end != NULL && queue->first == end;
}

void record_queue_take(struct record_queue *queue, size_t size_max, struct buf *out)
{
    const bool was_within = queue->within_record;
    size_t left = size_max;
    for (struct record_block *block = queue->first;
         block != NULL && block->kind != BLOCK_OPEN_END && left > 0; block = queue->first) {
        if (block->size > left && left < size_max) {
            return; /* rather than end in the middle of a record */
        }
        const size_t size = block->size < left ? block->size : left;
        buf_append(out, buf_head(&block->bytes), size);
        left -= size;
        queue->within_record = size < block->size || block->kind == BLOCK_PIECE;
        if (size < block->size) {
            buf_consume(&block->bytes, size);
            count(queue, block);
        } else {
            drop_first(queue);
        }
        if (was_within && !queue->within_record) {
            return; /* the record is complete: let other queues have their turn */
        }
    }
}
