#include "node/requests/fanout/sized_read.h"

#include "node/core/worker.h"
#include "node/os/allocator.h"

#include <assert.h>
#include <stdlib.h>

/* A turn reads 1/256 of --memory, or one part. Its values exist several times on their way. */
#define TURN_SHARE 256
#define STAGES 32    /* in which doubled_bytes follows the reply */
#define KEY_BYTES 64 /* about what a key takes beside its value */

struct sized_read *sized_read_create(struct worker *worker, const struct split *split)
{
    struct sized_read *read = calloc(1, sizeof(*read) + split->part_count * sizeof(*read->sizes));
    if (read != NULL) {
        read->worker = worker;
        read->split = split;
    }
    return read;
}

void sized_read_destroy(struct sized_read *read)
{
    if (read == NULL) {
        return;
    }
    ledger_stop_waiting(&read->waiter);
    ledger_enter(read->worker->node, ACCOUNT_SIZED_READS, -(int64_t)read->held);
    ledger_release(read->worker->node, &read->reserved);
    free(read);
}

void sized_read_add(struct sized_read *read, size_t index, bool is_local, size_t bytes)
{
    assert(index < read->split->part_count);
    read->sizes[index] = bytes;
    read->bytes += bytes;
    if (is_local && bytes > 0) {
        const size_t key_count = read->split->parts[index].count;
        read->local_bytes += key_count * allocator_block_size(bytes / key_count + KEY_BYTES);
    }
}

/* By how much the read will exceed its reply at most. A part is read for its first key, and freed
 * after its last. Meanwhile its earlier values are in the reply too. */
static size_t doubled_bytes(const struct sized_read *read)
{
    const struct split *split = read->split;
    size_t taken[STAGES] = {0};
    size_t freed[STAGES] = {0};
    for (size_t i = 0; i < split->part_count; i++) {
        const struct split_part *part = &split->parts[i];
        const size_t doubled = read->sizes[i] - read->sizes[i] / part->count;
        taken[(size_t)part->first * STAGES / split->key_count] += read->sizes[i] + doubled;
        freed[(size_t)part->last * STAGES / split->key_count] += doubled;
    }
    size_t bytes = 0;
    size_t peak = 0;
    for (size_t stage = 0; stage < STAGES; stage++) {
        bytes += taken[stage];
        peak = bytes > peak ? bytes : peak;
        bytes -= freed[stage];
    }
    assert(bytes == read->bytes);
    return peak - bytes;
}

enum room sized_read_reserve(struct sized_read *read, size_t reply_size)
{
    assert(read->held == 0); /* or it would wait for itself */
    /* Eviction's bookkeeping counts as keys of primary slots, but remains when all other keys are
     * gone. A plan that asked for those bytes would evict the values of this read. */
    const size_t spared = read->local_bytes + store_eviction_memory(read->worker->node->store);
    const struct need need = {.account = ACCOUNT_SIZED_READS,
                              .kind = NEED_IN_TURN,
                              .bytes = (int64_t)(reply_size + doubled_bytes(read)),
                              .spared = (int64_t)spared};
    return ledger_reserve(read->worker, &read->reserved, &read->waiter, need);
}

size_t sized_read_begin_turn(struct sized_read *read, size_t first)
{
    struct node *node = read->worker->node;
    assert(first < read->split->part_count);
    if (first < read->turn_end) {
        return read->turn_end;
    }
    const uint64_t most = ledger_watermark(node, WATERMARK_LIMIT) / TURN_SHARE;
    uint64_t bytes = 0;
    for (read->turn_end = first; read->turn_end < read->split->part_count && bytes <= most;
         read->turn_end++) {
        bytes += read->sizes[read->turn_end];
    }
    struct reservation turn = ledger_split(&read->reserved, bytes);
    ledger_release(node, &turn);
    return read->turn_end;
}

void sized_read_end_turn(struct sized_read *read, size_t reply_size)
{
    assert(reply_size >= read->held);
    const size_t added = reply_size - read->held;
    read->held = reply_size;
    ledger_enter(read->worker->node, ACCOUNT_SIZED_READS, (int64_t)added);
    ledger_grow(read->worker->node, added);
}
