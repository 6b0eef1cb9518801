#include "replication/disk/disk_index.h"

#include "base/error.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum anchor_kind { ANCHOR_WHOLE, ANCHOR_RESUME, ANCHOR_GONE };

/* An operation at which a slot's chain begins, resumes or ends. */
struct anchor {
    uint64_t place, count; /* of the operation */
    struct disk_target
        from;          /* ANCHOR_WHOLE: where the copy begins. ANCHOR_RESUME: the loaded state */
    uint32_t previous; /* of the same slot, as in `newest` */
    uint8_t kind;      /* enum anchor_kind */
};

/* The part of a chain that lies between two places. */
struct span {
    uint64_t from, to;
    uint64_t limit; /* of the counts of effects; 0 = the span is a full copy */
};

/* An operation that has a batch of its own, and is larger than the reader's usual buffer. */
struct large_op {
    struct op op; /* without its payload */
    uint64_t place, size;
};

/* True for the operations that extend a chain. All others are parts of a full copy. */
static bool follows_whole_copy(const struct op *op)
{
    return op->kind == OP_EFFECT || (op->kind == OP_REFILL_END && (op->flags & OP_FLAG_KEEP) != 0);
}

/* ---- building it ---- */

static void add_damage(struct disk_index *index, struct disk_damage damage)
{
    size_t count;
    const struct disk_damage *known = disk_index_damages(index, &count);
    for (size_t i = 0; i < count; i++) {
        if (disk_place_segment(known[i].place) == disk_place_segment(damage.place)) {
            return;
        }
    }
    buf_append(&index->damages, &damage, sizeof(damage));
}

/* The manifest or a RESUME refers to `place`, so a segment that ends before it is damaged. */
static void expect(struct disk_index *index, uint64_t place)
{
    const uint32_t segment = disk_place_segment(place);
    const uint64_t *ends = (const void *)buf_head(&index->ends);
    if (segment >= index->first &&
        segment - index->first < buf_size(&index->ends) / sizeof(*ends) &&
        ends[segment - index->first] < place) {
        add_damage(index, (struct disk_damage){.place = ends[segment - index->first],
                                               .error = TORC_ECORRUPT});
    }
}

static void add_anchor(struct disk_index *index, const struct op *op, uint64_t place,
                       enum anchor_kind kind, struct disk_target from)
{
    const struct anchor anchor = {place, op->view_epoch, from, index->newest[op->slot],
                                  (uint8_t)kind};
    buf_append(&index->anchors, &anchor, sizeof(anchor));
    index->newest[op->slot] = (uint32_t)(buf_size(&index->anchors) / sizeof(anchor));
    index->begun[op->slot] = 0;
}

static int note_op(struct disk_index *index, const struct op *op, uint64_t place)
{
    if (follows_whole_copy(op)) {
        index->effect_count += op->kind == OP_EFFECT;
    } else if (op->kind == OP_REFILL_BEGIN) {
        index->begun[op->slot] = place;
    } else if (op->kind == OP_REFILL_END) {
        const uint64_t begun = index->begun[op->slot]; /* 0: in a segment that was deleted */
        add_anchor(index, op, place, begun != 0 ? ANCHOR_WHOLE : ANCHOR_GONE,
                   (struct disk_target){begun, 0});
    } else if (op->kind == OP_STORED_GONE) {
        add_anchor(index, op, place, ANCHOR_GONE, (struct disk_target){0});
    } else if (op->kind == OP_STORED_RESUME) {
        if (op->epoch >= place || op->sequence == 0) {
            return TORC_ECORRUPT;
        }
        expect(index, op->epoch);
        add_anchor(index, op, place, ANCHOR_RESUME, (struct disk_target){op->epoch, op->sequence});
    } else {
        index->key_count += op_key_count(op) + (op->kind == OP_REFILL_PIECE);
    }
    return TORC_OK;
}

static int note_ops(struct disk_index *index, const struct read_batch *batch)
{
    const struct bytes all = batch->content;
    size_t size = 0;
    for (size_t at = 0; at < all.size; at += size) {
        struct op op;
        if (op_decode_stored(bytes_after(all, at), &op, &size) != TORC_OK ||
            note_op(index, &op, batch->place + at) != TORC_OK) {
            return TORC_ECORRUPT;
        }
        if (size == all.size && size > DISK_READ_SIZE) {
            op.payload = (struct bytes){NULL, 0};
            const struct large_op large = {op, batch->place, size};
            buf_append(&index->large_ops, &large, sizeof(large));
        }
    }
    return TORC_OK;
}

static void note_claim(struct disk_index *index, const struct disk_claim *claim, uint64_t place)
{
    if (index->claim_count == DISK_CLAIMS_KEPT) {
        const size_t dropped = index->claims[0].claim.cut == claim->durable ? 1 : 0;
        index->claim_count--;
        memmove(&index->claims[dropped], &index->claims[dropped + 1],
                (index->claim_count - dropped) * sizeof(index->claims[0]));
    }
    index->claims[index->claim_count++] = (struct placed_claim){*claim, place};
}

/* Sets index->end to where the reading has stopped. */
static int scan_segment(struct disk_index *index, struct segment_reader *reader,
                        const struct disk_source *source, uint32_t segment)
{
    struct disk_claim claim = {0};
    struct read_batch batch;
    index->end = disk_place(segment, 0);
    int result = segment_reader_open(reader, source, segment);
    while (result == TORC_OK) {
        index->end = disk_place(segment, reader->offset);
        result = segment_reader_next(reader, &batch);
        if (result != TORC_OK || batch.kind == 0) {
            break;
        }
        index->bytes += BATCH_HEADER_SIZE + batch.content.size;
        if (batch.kind == BATCH_OPS) {
            result = note_ops(index, &batch);
        } else if (batch.kind == BATCH_CLAIM &&
                   disk_claim_decode(batch.content, &claim) == TORC_OK) {
            note_claim(index, &claim, batch.place);
        } else {
            result = TORC_ECORRUPT;
        }
    }
    return result;
}

int disk_index_create(const struct disk_source *source, uint32_t first, uint32_t last,
                      uint64_t synced, struct disk_index **out)
{
    assert(first > 0 && last <= SEGMENT_NUMBER_MAX);
    struct disk_index *index = calloc(1, sizeof(*index));
    struct segment_reader reader = {0};
    int result = index == NULL ? TORC_ENOMEM : TORC_OK;
    if (index != NULL) {
        index->first = first;
        index->last = last;
    }
    for (uint32_t segment = first; segment <= last && result == TORC_OK; segment++) {
        result = scan_segment(index, &reader, source, segment);
        buf_append(&index->ends, &index->end, sizeof(index->end));
        if (segment_error_is_damage(result)) {
            const uint64_t offset = disk_place_offset(index->end);
            add_damage(index, (struct disk_damage){.place = index->end,
                                                   .error = result,
                                                   .has_good_checksum =
                                                       offset != 0 && reader.offset > offset});
            result = TORC_OK;
        }
    }
    segment_reader_deinit(&reader);
    if (result == TORC_OK) {
        expect(index, synced);
        const bool has_failed = index->anchors.failed || index->damages.failed ||
                                index->ends.failed || index->large_ops.failed;
        result = has_failed ? TORC_ENOMEM : TORC_OK;
    }
    if (result != TORC_OK) {
        disk_index_destroy(index);
        index = NULL;
    }
    *out = index;
    return result;
}

void disk_index_assume_cut(struct disk_index *index, uint64_t cut)
{
    struct disk_claim claim = {.cut = cut};
    bool is_new = true;
    for (size_t i = 0; i < index->claim_count; i++) {
        const struct disk_claim *known = &index->claims[i].claim;
        is_new = is_new && known->cut != cut && known->durable < cut;
    }
    if (is_new) {
        memset(&claim.slots, UINT8_MAX, sizeof(claim.slots));
        note_claim(index, &claim, index->end);
        index->assumes_cut = true;
    }
}

void disk_index_destroy(struct disk_index *index)
{
    if (index != NULL) {
        buf_deinit(&index->damages);
        buf_deinit(&index->anchors);
        buf_deinit(&index->ends);
        buf_deinit(&index->large_ops);
        free(index);
    }
}

size_t disk_index_memory(const struct disk_index *index)
{
    return sizeof(*index) + index->damages.capacity + index->anchors.capacity +
           index->ends.capacity + index->large_ops.capacity;
}

/* ---- what it can give ---- */

const struct disk_damage *disk_index_damages(const struct disk_index *index, size_t *count)
{
    *count = buf_size(&index->damages) / sizeof(struct disk_damage);
    return (const void *)buf_head(&index->damages);
}

int disk_damage_recheck(const struct disk_damage *damage, const struct disk_source *source,
                        bool *is_gone)
{
    const uint64_t offset = disk_place_offset(damage->place);
    struct segment_reader reader = {.only_checks = true};
    int result = segment_reader_open(&reader, source, disk_place_segment(damage->place));
    *is_gone = false;
    if (offset == 0) {
        *is_gone = damage->error == TORC_ENOTFOUND ? result != TORC_ENOTFOUND : result == TORC_OK;
    } else if (result == TORC_OK && !damage->has_good_checksum) {
        struct read_batch batch;
        segment_reader_skip(&reader, offset - reader.offset);
        result = segment_reader_next(&reader, &batch);
        *is_gone = result == TORC_OK && batch.kind != 0;
    }
    segment_reader_deinit(&reader);
    return segment_error_is_damage(result) ? TORC_OK : result;
}

/* The first damage in [from, to); `to` if there is none. */
static uint64_t find_damage(const struct disk_index *index, uint64_t from, uint64_t to)
{
    size_t count;
    const struct disk_damage *damages = disk_index_damages(index, &count);
    for (size_t i = 0; i < count; i++) {
        to = damages[i].place >= from && damages[i].place < to ? damages[i].place : to;
    }
    return to;
}

static bool is_damaged(const struct disk_index *index, uint64_t from, uint64_t to)
{
    return find_damage(index, from, to) != to;
}

struct disk_target disk_index_all(const struct disk_index *index)
{
    return (struct disk_target){index->end + is_damaged(index, index->end, UINT64_MAX), UINT64_MAX};
}

struct disk_target disk_index_before_damage(const struct disk_index *index)
{
    return (struct disk_target){find_damage(index, 0, index->end), UINT64_MAX};
}

struct disk_target disk_index_cut(const struct disk_index *index, uint16_t slot, uint64_t cut)
{
    for (size_t i = index->claim_count; i > 0; i--) {
        const struct placed_claim *at = &index->claims[i - 1];
        if (at->claim.cut == cut && slot_set_has(&at->claim.slots, slot) &&
            !is_damaged(index, at->place, UINT64_MAX)) {
            return (struct disk_target){at->place, cut};
        }
    }
    return (struct disk_target){0};
}

static const struct anchor *find_anchor(const struct disk_index *index, uint16_t slot,
                                        struct disk_target target)
{
    const struct anchor *anchors = (const void *)buf_head(&index->anchors);
    for (uint32_t at = index->newest[slot]; at != 0; at = anchors[at - 1].previous) {
        if (anchors[at - 1].place < target.place && anchors[at - 1].count < target.limit) {
            return &anchors[at - 1];
        }
    }
    return NULL;
}

static void add_span(struct buf *spans, struct span span)
{
    if (spans != NULL) {
        buf_append(spans, &span, sizeof(span));
    }
}

/* Returns the place where the chain begins; 0 = there is none. Appends its spans, the latest
 * first, unless `spans` is NULL. */
static uint64_t follow_chain(const struct disk_index *index, uint16_t slot,
                             struct disk_target target, struct buf *spans)
{
    for (;;) {
        const struct anchor *anchor = find_anchor(index, slot, target);
        if (anchor == NULL || anchor->kind == ANCHOR_GONE ||
            is_damaged(index, anchor->kind == ANCHOR_WHOLE ? anchor->from.place : anchor->place,
                       target.place)) {
            return 0;
        }
        add_span(spans, (struct span){anchor->place + 1, target.place, target.limit});
        if (anchor->kind == ANCHOR_WHOLE) {
            add_span(spans, (struct span){anchor->from.place, anchor->place + 1, 0});
            return anchor->from.place;
        }
        target = anchor->from;
    }
}

uint32_t disk_index_needs(const struct disk_index *index, uint16_t slot, struct disk_target target)
{
    return disk_place_segment(follow_chain(index, slot, target, NULL));
}

/* ---- visiting ---- */

struct walk {
    struct buf spans;
    uint32_t first[SLOT_COUNT]; /* index of the slot's latest span */
    uint32_t left[SLOT_COUNT];  /* how many have not been passed */
    uint64_t from, to;          /* of all of them */
    const struct disk_target *targets;
    struct bytes large_ops; /* those that have not been passed; struct large_op each */
    disk_op_visitor *visit;
    void *context;
};

static bool is_wanted(struct walk *walk, const struct op *op, uint64_t place)
{
    for (uint32_t *left = &walk->left[op->slot]; *left > 0; (*left)--) {
        const struct span *spans = (const void *)buf_head(&walk->spans);
        const struct span *span = &spans[walk->first[op->slot] + *left - 1];
        if (place < span->to) {
            return place >= span->from && walk->targets[op->slot].place != 0 &&
                   (follows_whole_copy(op) ? op->view_epoch < span->limit : span->limit == 0);
        }
    }
    return false;
}

static int visit_ops(struct walk *walk, const struct read_batch *batch)
{
    const struct bytes all = batch->content;
    size_t size = 0;
    for (size_t at = 0; at < all.size; at += size) {
        struct op op;
        if (op_decode_stored(bytes_after(all, at), &op, &size) != TORC_OK) {
            return TORC_ECORRUPT;
        }
        if (is_wanted(walk, &op, batch->place + at)) {
            walk->visit(walk->context, &op);
        }
    }
    return TORC_OK;
}

/* Passes over the next batch if it is a large operation that no target needs. Reading the batch
 * would take its size in memory. */
static bool skips_large_op(struct walk *walk, struct segment_reader *reader)
{
    const uint64_t place = disk_place(reader->header.number, reader->offset + BATCH_HEADER_SIZE);
    while (walk->large_ops.size > 0) {
        const struct large_op *large = (const void *)walk->large_ops.data;
        if (large->place > place) {
            break;
        }
        walk->large_ops.data += sizeof(*large);
        walk->large_ops.size -= sizeof(*large);
        if (large->place == place && !is_wanted(walk, &large->op, place)) {
            segment_reader_skip(reader, BATCH_HEADER_SIZE + large->size);
            return true;
        }
    }
    return false;
}

/* Up to `end`, which disk_index_create has reached. */
static int visit_segment(struct walk *walk, struct segment_reader *reader,
                         const struct disk_source *source, uint64_t end)
{
    if (disk_place_offset(end) <= SEGMENT_BATCHES_AT) {
        return TORC_OK;
    }
    int result = segment_reader_open(reader, source, disk_place_segment(end));
    while (result == TORC_OK && reader->offset < disk_place_offset(end)) {
        if (skips_large_op(walk, reader)) {
            continue;
        }
        struct read_batch batch;
        result = segment_reader_next(reader, &batch);
        if (result == TORC_OK && batch.kind != BATCH_CLAIM) {
            result = batch.kind == BATCH_OPS ? visit_ops(walk, &batch) : TORC_ECORRUPT;
        }
    }
    return result;
}

int disk_index_visit(const struct disk_index *index, const struct disk_source *source,
                     const struct disk_target targets[SLOT_COUNT], disk_op_visitor *visit,
                     void *context)
{
    struct walk *walk = calloc(1, sizeof(*walk));
    if (walk == NULL) {
        return TORC_ENOMEM;
    }
    walk->from = UINT64_MAX;
    walk->targets = targets;
    walk->large_ops = buf_bytes(&index->large_ops);
    walk->visit = visit;
    walk->context = context;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        if (targets[slot].place != 0) {
            walk->first[slot] = (uint32_t)(buf_size(&walk->spans) / sizeof(struct span));
            const uint64_t from = follow_chain(index, (uint16_t)slot, targets[slot], &walk->spans);
            assert(from != 0);
            walk->left[slot] =
                (uint32_t)(buf_size(&walk->spans) / sizeof(struct span)) - walk->first[slot];
            walk->from = from < walk->from ? from : walk->from;
            walk->to = targets[slot].place > walk->to ? targets[slot].place : walk->to;
        }
    }
    const uint64_t *ends = (const void *)buf_head(&index->ends);
    struct segment_reader reader = {0};
    int result = walk->spans.failed ? TORC_ENOMEM : TORC_OK;
    for (uint32_t segment = disk_place_segment(walk->from);
         segment <= disk_place_segment(walk->to) && segment <= index->last && result == TORC_OK;
         segment++) {
        result = visit_segment(walk, &reader, source, ends[segment - index->first]);
    }
    segment_reader_deinit(&reader);
    buf_deinit(&walk->spans);
    free(walk);
    return result;
}
