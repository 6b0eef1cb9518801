#include "replication/cells.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/min_max.h"

#include <assert.h>

static uint64_t cell_width(struct place_range range, unsigned count)
{
    assert(count > 0);
    const uint64_t width = (range.to - range.from) / count;
    assert(width > 0);
    return width;
}

struct place_range cells_part(struct place_range range, unsigned count, unsigned index)
{
    assert(index < count);
    const uint64_t width = cell_width(range, count);
    const uint64_t from = range.from + index * width;
    return (struct place_range){from, index + 1 == count ? range.to : from + width};
}

void cells_add(struct cells *cells, const struct key_fingerprint *key)
{
    assert(key->place >= cells->range.from);
    assert(key->place < cells->range.to);
    const uint64_t width = cell_width(cells->range, cells->count);
    const uint64_t index = min_u64((key->place - cells->range.from) / width, cells->count - 1);
    const uint64_t cell = UINT64_C(1) << index;
    if (key->fingerprint == 0) {
        cells->listed &= ~cell;
    } else if (cells->key_counts[index] == 0) {
        cells->listed |= cell;
    }
    cells->filled |= cell;
    cells->digests[index] += key->fingerprint;
    cells->key_counts[index]++;
    cells->sizes[index] += key->size;
}

uint64_t cells_to_keep(const struct cells *ours, const struct cells *theirs)
{
    assert(ours->count == theirs->count);
    uint64_t kept = 0;
    for (unsigned i = 0; i < ours->count; i++) {
        const bool is_equal =
            cells_has(ours->listed & theirs->listed, i) && ours->digests[i] == theirs->digests[i];
        if (is_equal || !cells_has(ours->filled, i)) {
            kept |= UINT64_C(1) << i;
        }
    }
    return kept;
}

struct op cells_encode(const struct cells *cells, uint64_t question, struct buf *payload)
{
    write_u64(payload, question);
    write_u8(payload, (uint8_t)cells->count);
    write_u64(payload, cells->listed);
    for (unsigned i = 0; i < cells->count; i++) {
        if (cells_has(cells->listed, i)) {
            write_u64(payload, cells->digests[i]);
        }
    }
    return (struct op){.kind = OP_REFILL_COMPARE,
                       .epoch = cells->range.from,
                       .sequence = cells->range.to,
                       .payload = buf_bytes(payload)};
}

static bool is_valid(const struct cells *cells)
{
    const struct place_range range = cells->range;
    if (range.from >= range.to || range.from >= OP_PLACES_END ||
        range.to > op_database_end(range.from)) {
        return false;
    }
    if (cells->count == 0 || cells->count > min_u64(CELLS_MAX, range.to - range.from)) {
        return false;
    }
    return cells->count == CELLS_MAX || cells->listed >> cells->count == 0;
}

int cells_decode(const struct op *op, struct cells *out, uint64_t *question)
{
    struct reader reader;
    reader_init(&reader, op->payload);
    *question = read_u64(&reader);
    *out = (struct cells){.range = {op->epoch, op->sequence}, .count = read_u8(&reader)};
    out->listed = read_u64(&reader);
    if (!is_valid(out)) {
        return TORC_ECORRUPT;
    }
    for (unsigned i = 0; i < out->count; i++) {
        out->digests[i] = cells_has(out->listed, i) ? read_u64(&reader) : 0;
    }
    return reader_finish(&reader);
}
