#include "replication/disk/disk_log.h"

#include "base/error.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define SPARE_MAX 4

/* ---- batches ---- */

static struct disk_batch *create_empty(size_t capacity)
{
    struct disk_batch *batch = calloc(1, sizeof(*batch));
    if (batch == NULL || buf_reserve(&batch->bytes, capacity) != TORC_OK) {
        free(batch);
        return NULL;
    }
    return batch;
}

static void begin_batch(struct disk_batch *batch, enum batch_kind kind)
{
    batch->kind = (uint8_t)kind;
    buf_reset(&batch->bytes, SIZE_MAX);
    buf_commit(&batch->bytes, BATCH_HEADER_SIZE);
}

struct disk_batch *disk_batch_create(const struct op *op, bool is_lent)
{
    struct disk_batch *batch =
        create_empty(BATCH_HEADER_SIZE + (is_lent ? OP_HEADER_SIZE : op_size(op)));
    if (batch == NULL) {
        return NULL;
    }
    begin_batch(batch, BATCH_OPS);
    (is_lent ? op_encode_header : op_encode)(&batch->bytes, op);
    if (is_lent) {
        batch->lent[0] = op->payload;
        memcpy(batch->lent + 1, op->more, sizeof(op->more));
    }
    return batch;
}

uint64_t disk_batch_size(const struct disk_batch *batch)
{
    uint64_t size = buf_size(&batch->bytes);
    for (size_t i = 0; i <= OP_MORE; i++) {
        size += batch->lent[i].size;
    }
    return size;
}

void disk_batch_destroy(struct disk_batch *batch)
{
    if (batch != NULL) {
        buf_deinit(&batch->bytes);
        free(batch);
    }
}

static void enqueue(struct disk_log *log, struct disk_batch *batch)
{
    batch->next = NULL;
    batch->segment = log->segment;
    *(log->last == NULL ? &log->first : &log->last->next) = batch;
    log->last = batch;
    log->end = batch->end = log->position;
    log->queued += buf_size(&batch->bytes);
    log->held += batch->bytes.capacity;
}

/* Counts what was appended to the last batch since it was as `before`. */
static void count_growth(struct disk_log *log, const struct buf *before)
{
    log->end = log->last->end = log->position;
    log->queued += buf_size(&log->last->bytes) - buf_size(before);
    log->held += log->last->bytes.capacity - before->capacity;
    if (log->last->bytes.failed) {
        disk_log_break(log);
    }
}

/* False: the log is broken. */
static bool add_batch(struct disk_log *log, enum batch_kind kind)
{
    struct disk_batch *batch = log->spare;
    if (batch != NULL) {
        log->spare = batch->next;
        log->spare_count--;
    } else {
        batch = create_empty(DISK_BATCH_SIZE);
    }
    if (batch == NULL) {
        disk_log_break(log);
        return false;
    }
    begin_batch(batch, kind);
    enqueue(log, batch);
    return true;
}

struct disk_batch *disk_log_take(struct disk_log *log)
{
    struct disk_batch *batch = log->first;
    log->first = batch == NULL ? NULL : batch->next;
    log->last = log->first == NULL ? NULL : log->last;
    return batch;
}

struct disk_batch *disk_log_give_back(struct disk_log *log, struct disk_batch *batch)
{
    assert(log->queued >= buf_size(&batch->bytes));
    assert(log->held >= batch->bytes.capacity);
    log->queued -= buf_size(&batch->bytes);
    log->held -= batch->bytes.capacity;
    log->done = batch->end > log->done ? batch->end : log->done;
    if (!disk_log_is_open(log) || log->spare_count == SPARE_MAX ||
        batch->bytes.capacity != DISK_BATCH_SIZE) {
        return batch;
    }
    assert(disk_batch_size(batch) == buf_size(&batch->bytes));
    batch->next = log->spare;
    log->spare = batch;
    log->spare_count++;
    return NULL;
}

/* ---- opening and closing ---- */

static void enter(struct disk_log *log, enum disk_log_state next)
{
    assert(next != DISK_LOG_OPEN || log->state != DISK_LOG_OPEN);
    log->state = next;
    for (; next != DISK_LOG_OPEN && log->spare != NULL; log->spare_count--) {
        struct disk_batch *batch = log->spare;
        log->spare = batch->next;
        disk_batch_destroy(batch);
    }
}

void disk_log_open(struct disk_log *log, uint32_t segment)
{
    enter(log, DISK_LOG_OPEN);
    log->opening++;
    log->chained = (struct slot_set){0};
    log->segment = segment;
    log->claim_segment = 0;
}

void disk_log_close(struct disk_log *log)
{
    if (disk_log_is_open(log)) {
        enter(log, DISK_LOG_CLOSED);
    }
}

void disk_log_break(struct disk_log *log)
{
    enter(log, DISK_LOG_BROKEN);
    while (log->first != NULL) {
        disk_batch_destroy(disk_log_give_back(log, disk_log_take(log)));
    }
    log->done = log->end; /* also ends a loan that the writer has begun to copy */
}

void disk_log_reset(struct disk_log *log)
{
    disk_log_break(log);
    enter(log, DISK_LOG_CLOSED);
}

void disk_log_deinit(struct disk_log *log)
{
    disk_log_break(log);
}

/* ---- operations ---- */

/* Updates the slot's chain for the operation. False: the operation is not to be logged. */
static bool follow(struct disk_log *log, const struct op *op, enum disk_cause cause)
{
    struct disk_chain *chain = &log->chains[op->slot];
    const bool goes_on = slot_set_has(&log->chained, op->slot);
    if (op->kind == OP_EFFECT || (op->kind == OP_REFILL_END && (op->flags & OP_FLAG_KEEP) != 0)) {
        if ((op->flags & OP_FLAG_MISSED) != 0) {
            chain->since_count = op->view_epoch; /* the effect was made at a lower count */
        }
        return goes_on;
    }
    if (op->kind == OP_STORED_GONE) {
        *chain = (struct disk_chain){0};
        slot_set_put(&log->chained, op->slot, false);
        return true;
    }
    if (op->kind == OP_REFILL_BEGIN) {
        chain->refill_opening = (op->flags & OP_FLAG_LAST) == 0 ? log->opening : 0;
        chain->refill_segment = log->segment;
        return chain->refill_opening != 0;
    }
    if (chain->refill_opening != log->opening) {
        assert(!goes_on || cause == DISK_CHECKPOINT); /* no chain begins during a refill */
        return false;
    }
    if (op->kind == OP_REFILL_END) {
        const bool is_same = goes_on && cause == DISK_CHECKPOINT;
        slot_set_put(&log->chained, op->slot, true);
        *chain = (struct disk_chain){.base_segment = chain->refill_segment,
                                     .since_count = is_same ? chain->since_count : op->view_epoch,
                                     .base_count = op->view_epoch};
    }
    return true;
}

/* Counts an operation that is about to be queued. False: the queue is too long, and has broken. */
static bool admit(struct disk_log *log, const struct op *op, size_t size)
{
    if (log->queued > log->queued_max) {
        disk_log_break(log);
        return false;
    }
    log->effect_bytes += op->kind == OP_EFFECT ? size : 0;
    log->highest_count = op->view_epoch > log->highest_count ? op->view_epoch : log->highest_count;
    return true;
}

/* Sees to it that the last batch takes so many bytes of operations. False: the log is broken. */
static bool make_room(struct disk_log *log, size_t size)
{
    const struct disk_batch *last = log->last;
    const bool fits = last != NULL && last->kind == BATCH_OPS && last->segment == log->segment &&
                      last->bytes.capacity == DISK_BATCH_SIZE && buf_room(&last->bytes) >= size;
    return fits || add_batch(log, BATCH_OPS);
}

static void append(struct disk_log *log, const struct op *op, struct disk_batch **large)
{
    if (!admit(log, op, op_size(op))) {
        return;
    }
    if (large != NULL && *large != NULL) {
        enqueue(log, *large);
        *large = NULL;
    } else if (make_room(log, op_size(op))) {
        const struct buf before = log->last->bytes;
        op_encode(&log->last->bytes, op);
        count_growth(log, &before);
    }
}

void disk_log_add(struct disk_log *log, const struct op *op, enum disk_cause cause,
                  struct disk_batch **large)
{
    log->position += op_size(op);
    if (disk_log_is_open(log) && follow(log, op, cause)) {
        append(log, op, large);
    }
}

/* Queues operations that were admitted. */
static void append_encoded(struct disk_log *log, struct bytes ops)
{
    log->position += ops.size;
    if (ops.size > 0 && disk_log_is_open(log) && make_room(log, ops.size)) {
        const struct buf before = log->last->bytes;
        buf_append(&log->last->bytes, ops.data, ops.size);
        count_growth(log, &before);
    }
}

void disk_log_add_effects(struct disk_log *log, struct bytes effects)
{
    assert(BATCH_HEADER_SIZE + effects.size <= DISK_BATCH_SIZE);
    struct bytes admitted = {effects.data, 0};
    while (effects.size > 0) {
        struct op op;
        size_t size = 0;
        const int result = op_decode_stored(effects, &op, &size);
        assert(result == TORC_OK);
        effects = bytes_after(effects, size);
        if (disk_log_has_chain(log, op.slot) && admit(log, &op, size)) {
            admitted.size += size;
        } else {
            append_encoded(log, admitted);
            admitted = (struct bytes){effects.data, 0};
            log->position += size;
        }
    }
    append_encoded(log, admitted);
}

void disk_log_resume(struct disk_log *log, const struct op *op, uint32_t base_segment)
{
    assert(op->kind == OP_STORED_RESUME);
    log->position += op_size(op);
    if (disk_log_is_open(log)) {
        slot_set_put(&log->chained, op->slot, true);
        log->chains[op->slot] = (struct disk_chain){.base_segment = base_segment,
                                                    .since_count = op->view_epoch,
                                                    .base_count = op->view_epoch};
        append(log, op, NULL);
    }
}

void disk_log_end_chains(struct disk_log *log, const struct slot_set *slots)
{
    for (size_t i = 0; i < sizeof(slots->bits); i++) {
        log->chained.bits[i] &= (uint8_t)~slots->bits[i];
    }
}

/* ---- cuts ---- */

void disk_log_claim(struct disk_log *log, const struct disk_claim *claim)
{
    log->position += BATCH_HEADER_SIZE;
    if (!disk_log_is_open(log) || !add_batch(log, BATCH_CLAIM)) {
        return;
    }
    const bool same_sets =
        log->claim_segment == log->segment &&
        memcmp(&claim->slots, &log->claim.slots, sizeof(claim->slots)) == 0 &&
        memcmp(&claim->left_out, &log->claim.left_out, sizeof(claim->left_out)) == 0;
    const struct buf before = log->last->bytes;
    disk_claim_encode(claim, same_sets, &log->last->bytes);
    log->claim = *claim;
    log->claim_segment = log->segment;
    count_growth(log, &before);
}

bool disk_log_can_claim(const struct disk_log *log, const struct slot_set *slots, uint64_t cut)
{
    bool can = disk_log_is_open(log);
    for (unsigned slot = 0; slot < SLOT_COUNT && can; slot++) {
        can = !slot_set_has(slots, slot) ||
              (disk_log_has_chain(log, slot) && log->chains[slot].since_count < cut);
    }
    return can;
}

uint32_t disk_log_needs(const struct disk_log *log, uint64_t cut)
{
    uint32_t oldest = disk_log_is_open(log) ? log->segment : 0;
    for (unsigned slot = 0; slot < SLOT_COUNT && oldest > 0; slot++) {
        const struct disk_chain *chain = &log->chains[slot];
        if (disk_log_has_chain(log, slot) && chain->base_count >= cut && chain->since_count < cut) {
            oldest = 0;
        } else if (disk_log_has_chain(log, slot) && chain->base_segment < oldest) {
            oldest = chain->base_segment;
        }
        if (chain->refill_opening == log->opening && chain->refill_segment < oldest) {
            oldest = chain->refill_segment;
        }
    }
    return oldest;
}
