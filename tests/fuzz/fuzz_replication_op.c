/*
 * The input is what arrives on a stream connection. Read in one piece and in every pair of pieces
 * it must give the same operations; each encodes again to the same bytes, and so do the key in it
 * that a refill carries, the range that a check does, and the steps of transactions. A sender's
 * stream that appends them gives out the same bytes.
 */
#include "base/error.h"
#include "base/limits.h"
#include "replication/cells.h"
#include "replication/op.h"
#include "replication/replication_stream.h"
#include "replication/transactions.h"

#include <assert.h>

#define SPLITS_MAX 64 /* of long inputs only the first few places are tried */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_refill_key(struct bytes payload)
{
    struct bytes key;
    struct bytes dump;
    uint64_t expire_at_ms;
    if (op_decode_refill_key(payload, &key, &expire_at_ms, &dump) == TORC_OK) {
        struct buf out = {0};
        op_encode_refill_key(&out, key, expire_at_ms, dump.size);
        buf_append(&out, dump.data, dump.size);
        assert(bytes_equal(buf_bytes(&out), payload));
        buf_deinit(&out);
    }
}

/* A size may come in more bytes than it needs, so the keys are compared, and not their bytes. */
static void check_packed_keys(struct bytes payload)
{
    struct bytes key, dump, same_key, same_dump;
    uint64_t expire_at_ms, same_expire_at_ms;
    while (op_unpack_key(&payload, &key, &expire_at_ms, &dump) == TORC_OK) {
        struct buf out = {0};
        op_pack_key(&out, key, expire_at_ms, dump);
        struct bytes packed = buf_bytes(&out);
        const int result = op_unpack_key(&packed, &same_key, &same_expire_at_ms, &same_dump);
        assert(result == TORC_OK && packed.size == 0 && expire_at_ms == same_expire_at_ms);
        assert(bytes_equal(key, same_key) && bytes_equal(dump, same_dump));
        buf_deinit(&out);
    }
}

static void check_range(struct bytes payload)
{
    uint64_t run;
    struct op_range range;
    if (op_decode_check(payload, &run, &range) == TORC_OK) {
        struct buf out = {0};
        struct op_place from = range.from, to = range.to;
        const uint64_t keys_max = DATABASES_MAX * (OP_PLACE_MAX + 1) - 1;
        assert(from.key <= keys_max && from.part <= OP_PLACE_MAX);
        assert(to.key <= keys_max && to.part <= OP_PLACE_MAX);
        assert((to.key == 0 && to.part == 0) || to.key > from.key ||
               (to.key == from.key && to.part > from.part));
        bool parts = from.part != 0 || to.part != 0;
        bool last = (from.key & OP_PLACE_MAX) == OP_PLACE_MAX; /* of its database */
        bool next = to.part == 0 && (to.key == from.key + 1 || (last && to.key == 0));
        assert(!parts || (to.key == from.key && to.part != 0) || next);
        op_encode_check(&out, run, &range);
        assert(bytes_equal(buf_bytes(&out), payload));
        buf_deinit(&out);
    }
}

/* The cells must cover their range, and a key must count in the cell that has its place. */
static void check_cells(const struct op *op)
{
    struct cells cells;
    uint64_t question;
    if (cells_decode(op, &cells, &question) != TORC_OK) {
        return;
    }
    struct buf out = {0};
    const struct op same = cells_encode(&cells, question, &out);
    assert(same.epoch == op->epoch && same.sequence == op->sequence);
    assert(bytes_equal(same.payload, op->payload));
    buf_deinit(&out);
    uint64_t place = cells.range.from;
    for (unsigned i = 0; i < cells.count; i++) {
        const struct place_range part = cells_part(cells.range, cells.count, i);
        assert(part.from == place && part.to > place);
        cells_add(&cells, &(struct key_fingerprint){.place = part.from});
        cells_add(&cells, &(struct key_fingerprint){.place = part.to - 1});
        assert(cells.key_counts[i] == 2);
        place = part.to;
    }
    assert(place == cells.range.to && place <= op_database_end(cells.range.from));
    assert(place <= OP_PLACES_END);
}

/* What a step of a transaction has behind its first byte. */
static void check_step(struct bytes payload)
{
    struct prepared_effects prepared;
    struct decided decided;
    struct bytes rest = payload;
    struct buf out = {0};
    if (prepared_decode(payload, &prepared) == TORC_OK) {
        prepared_encode(&out, &prepared);
        assert(bytes_equal(buf_bytes(&out), payload));
    }
    buf_reset(&out, SIZE_MAX);
    if (decided_decode(&rest, &decided) == TORC_OK) {
        decided_encode(&out, &decided);
        buf_append(&out, rest.data, rest.size);
        assert(bytes_equal(buf_bytes(&out), payload));
    }
    buf_deinit(&out);
}

/* Reads operations from `used` to `limit`, into the stream if there is one; *end is what stopped
 * it. Returns how far it came. */
static size_t read_ops(struct bytes input, size_t used, size_t limit,
                       struct replication_stream *stream, int *end)
{
    while (*end != TORC_ECORRUPT) {
        struct op op;
        size_t consumed = 0;
        struct bytes left = {input.data + used, limit - used};
        *end = op_decode(left, &op, &consumed);
        if (*end != TORC_OK) {
            break;
        }
        assert(consumed == OP_HEADER_SIZE + op.payload.size);
        assert(consumed <= left.size);
        used += consumed;
        if (stream != NULL) {
            uint64_t position = 0;
            int result = stream_append(stream, &op, &position);
            assert(result == TORC_OK);
            assert(position == used);
            check_refill_key(op.payload);
            check_packed_keys(op.payload);
            check_range(op.payload);
            check_cells(&op);
            check_step(op.payload);
        }
    }
    return used;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = {(const char *)data, size};
    struct replication_stream stream;
    int whole_end = TORC_OK;
    stream_init(&stream);
    size_t whole = read_ops(input, 0, size, &stream, &whole_end);
    assert(bytes_equal(stream_to_send(&stream), (struct bytes){input.data, whole}));
    stream_deinit(&stream);
    for (size_t split = 0; split <= size && split < SPLITS_MAX; split++) {
        int end = TORC_OK;
        size_t used = read_ops(input, 0, split, NULL, &end);
        used = read_ops(input, used, size, NULL, &end);
        assert(used == whole);
        assert(end == whole_end);
    }
    check_refill_key(input);
    check_packed_keys(input);
    check_range(input);
    check_step(input);
    return 0;
}
