#include "replication/op.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"

#include <assert.h>

static_assert(OP_MORE == 3, "they are named one by one");

#define OP_SIZE_MIN (OP_HEADER_SIZE - sizeof(uint32_t))

size_t op_size(const struct op *op)
{
    return OP_HEADER_SIZE + op->payload.size + op->more[0].size + op->more[1].size +
           op->more[2].size;
}

void op_encode_header(struct buf *out, const struct op *op)
{
    assert(op_size(op) <= OP_HEADER_SIZE + BUS_FRAME_SIZE_MAX);
    /* A single write, because each write to the buffer would load and store the buffer's end. */
    const struct {
        uint32_t size;
        uint8_t kind, flags;
        uint16_t slot;
        uint64_t view_epoch, epoch, sequence;
    } wire = {htole32((uint32_t)(op_size(op) - sizeof(uint32_t))),
              op->kind,
              op->flags,
              htole16(op->slot),
              htole64(op->view_epoch),
              htole64(op->epoch),
              htole64(op->sequence)};
    static_assert(sizeof(wire) == OP_HEADER_SIZE, "no padding");
    write_fixed(out, &wire, sizeof(wire));
}

void op_encode(struct buf *out, const struct op *op)
{
    op_encode_header(out, op);
    buf_append(out, op->payload.data, op->payload.size);
    buf_append(out, op->more[0].data, op->more[0].size);
    if (TORC_UNLIKELY(op->more[1].size + op->more[2].size > 0)) {
        buf_append(out, op->more[1].data, op->more[1].size);
        buf_append(out, op->more[2].data, op->more[2].size);
    }
}

static inline int decode(struct bytes input, struct op *out, size_t *consumed, bool is_stored)
{
    struct reader reader;
    reader_init(&reader, input);
    if (input.size < OP_HEADER_SIZE) {
        return TORC_EAGAIN;
    }
    size_t size = read_u32(&reader);
    if (size < OP_SIZE_MIN || size > OP_SIZE_MIN + BUS_FRAME_SIZE_MAX) {
        return TORC_ECORRUPT;
    }
    *out = (struct op){.kind = read_u8(&reader)};
    out->flags = read_u8(&reader);
    out->slot = read_u16(&reader);
    out->view_epoch = read_u64(&reader);
    out->epoch = read_u64(&reader);
    out->sequence = read_u64(&reader);
    const bool is_known =
        (out->kind >= OP_EFFECT && out->kind <= (is_stored ? OP_CATCH_UP : OP_REFILL_COMPARE)) ||
        out->kind == OP_REFILL_KEYS ||
        (is_stored && (out->kind == OP_STORED_GONE || out->kind == OP_STORED_RESUME));
    if (!is_known || out->slot >= SLOT_COUNT) {
        return TORC_ECORRUPT;
    }
    if (input.size < sizeof(uint32_t) + size) {
        return TORC_EAGAIN;
    }
    out->payload = (struct bytes){input.data + OP_HEADER_SIZE, size - OP_SIZE_MIN};
    *consumed = sizeof(uint32_t) + size;
    return TORC_OK;
}

int op_decode(struct bytes input, struct op *out, size_t *consumed)
{
    return decode(input, out, consumed, false);
}

int op_decode_stored(struct bytes input, struct op *out, size_t *consumed)
{
    return decode(input, out, consumed, true);
}

void op_encode_refill_key(struct buf *out, struct bytes key, uint64_t expire_at_ms,
                          size_t dump_size)
{
    write_bytes32(out, key);
    write_u64(out, expire_at_ms);
    write_u32(out, (uint32_t)dump_size);
}

int op_decode_refill_key(struct bytes payload, struct bytes *key, uint64_t *expire_at_ms,
                         struct bytes *dump)
{
    struct reader reader;
    reader_init(&reader, payload);
    *key = read_bytes32(&reader, REQUEST_BULK_SIZE_MAX);
    *expire_at_ms = read_u64(&reader);
    *dump = read_bytes32(&reader, BUS_FRAME_SIZE_MAX);
    return reader_finish(&reader);
}

/* A varint has seven bits in each byte, the lowest first. The top bit says that more follow. */
#define VARINT_SIZE_MAX 5
#define VARINT_MORE 0x80u

static char *put_varint(char *at, size_t number)
{
    for (; number >= VARINT_MORE; number >>= 7) {
        *at++ = (char)(number | VARINT_MORE);
    }
    *at++ = (char)number;
    return at;
}

static inline uint64_t read_varint(struct reader *reader)
{
    uint64_t number = 0;
    for (unsigned i = 0; i < VARINT_SIZE_MAX; i++) {
        const uint8_t byte = read_u8(reader);
        number |= (uint64_t)(byte & ~VARINT_MORE) << (7 * i);
        if (byte < VARINT_MORE) {
            return number;
        }
    }
    reader->failed = true;
    return 0;
}

static char *put_bytes(char *at, struct bytes bytes)
{
    return bytes.size == 0 ? at : mempcpy(at, bytes.data, bytes.size);
}

void op_pack_key(struct buf *out, struct bytes key, uint64_t expire_at_ms, struct bytes dump)
{
    const uint64_t expiry = htole64(expire_at_ms);
    const size_t most = VARINT_SIZE_MAX + key.size + sizeof(expiry) + VARINT_SIZE_MAX + dump.size;
    if (buf_reserve(out, most) != TORC_OK) {
        return;
    }
    char *at = put_bytes(put_varint(buf_tail(out), 2 * key.size + (expire_at_ms != 0)), key);
    if (expire_at_ms != 0) {
        at = mempcpy(at, &expiry, sizeof(expiry));
    }
    at = put_bytes(put_varint(at, dump.size), dump);
    buf_commit(out, (size_t)(at - buf_tail(out)));
}

int op_unpack_key(struct bytes *payload, struct bytes *key, uint64_t *expire_at_ms,
                  struct bytes *dump)
{
    struct reader reader;
    reader_init(&reader, *payload);
    const uint64_t head = read_varint(&reader);
    *key = (struct bytes){(const char *)reader_take(&reader, head / 2), head / 2};
    *expire_at_ms = head % 2 != 0 ? read_u64(&reader) : 0;
    dump->size = read_varint(&reader);
    dump->data = (const char *)reader_take(&reader, dump->size);
    *payload = (struct bytes){(const char *)reader.at, reader_left(&reader)};
    return reader.failed || key->size > REQUEST_BULK_SIZE_MAX ? TORC_ECORRUPT : TORC_OK;
}

static void write_place(struct buf *out, struct op_place place)
{
    write_u64(out, place.key);
    write_u64(out, place.part);
}

static struct op_place read_place(struct reader *reader)
{
    uint64_t key = read_u64(reader);
    return (struct op_place){key, read_u64(reader)};
}

static bool is_place(struct op_place place)
{
    return place.part <= OP_PLACE_MAX && place.key / (OP_PLACE_MAX + 1) < DATABASES_MAX;
}

/* True if the range goes forward. A range that covers part of some values must end within or right
 * after those values. */
static bool is_range(struct op_place from, struct op_place to)
{
    if (to.key == from.key && to.part != 0) {
        return to.part > from.part;
    }
    bool within = from.part != 0 || to.part != 0;
    bool last = (from.key & OP_PLACE_MAX) == OP_PLACE_MAX; /* the last place of its database */
    return within ? to.part == 0 && (to.key == from.key + 1 || (last && to.key == 0))
                  : op_place_is_end(to) || to.key > from.key;
}

void op_encode_check(struct buf *out, uint64_t run, const struct op_range *range)
{
    write_u64(out, run);
    write_place(out, range->from);
    write_place(out, range->to);
    write_u64(out, range->count);
    write_u64(out, range->digest);
}

int op_decode_check(struct bytes payload, uint64_t *run, struct op_range *range)
{
    struct reader reader;
    reader_init(&reader, payload);
    *run = read_u64(&reader);
    range->from = read_place(&reader);
    range->to = read_place(&reader);
    range->count = read_u64(&reader);
    range->digest = read_u64(&reader);
    if (!is_place(range->from) || !is_place(range->to) || !is_range(range->from, range->to)) {
        return TORC_ECORRUPT;
    }
    return reader_finish(&reader);
}
