/*
 * PFADD, PFMERGE and PFDEBUG are replicated as commands, so every release must produce the same
 * bytes.
 *
 * After the header (hyperloglog.h), encoding 0 has 16 384 registers of 6 bits, the least
 * significant bit first. Encoding 1 has runs: 00llllll and 01llllll llllllll are l + 1 zeros, and
 * 1vvvvvll is l + 1 times the value v + 1. The cached count is stale if its highest bit is set.
 *
 * An element is hashed with MurmurHash64A and the seed 0xadc83b19. The low 14 bits choose the
 * register. That rises to one more than the number of trailing zeros of the other 50 bits.
 *
 * A change splits its run in up to three. Five steps follow, from the run before it: each joins two
 * runs of one nonzero value if they fit in one, or else advances. A value becomes dense when a
 * register exceeds 32, or a split would exceed 3000 bytes.
 */
#include "node/store/algorithms/hyperloglog.h"

#include "base/error.h"

#include <endian.h>

#define ENCODING_AT 4
#define RUN_OF_VALUES 0x80u     /* 1vvvvvll */
#define RUN_OF_MANY_ZEROS 0x40u /* 01llllll llllllll; few zeros are 00llllll */
#define RUN_VALUE_MAX 32
#define RUN_VALUES_MAX 4
#define RUN_FEW_ZEROS_MAX 64
/* Replicas repeat each change, so these two are part of the protocol. Both are Redis's. */
#define SPARSE_SIZE_MAX 3000
#define JOIN_STEPS 5

enum hll_encoding hll_encoding_of(struct bytes text)
{
    if (text.size < HLL_HEADER_SIZE || memcmp(text.data, "HYLL", ENCODING_AT) != 0) {
        return HLL_INVALID;
    }
    if (text.data[ENCODING_AT] == HLL_DENSE && text.size == HLL_DENSE_SIZE) {
        return HLL_DENSE;
    }
    return text.data[ENCODING_AT] == HLL_SPARSE ? HLL_SPARSE : HLL_INVALID;
}

int64_t hll_cache_get(const char *header)
{
    uint64_t count;
    memcpy(&count, header + HLL_CACHE_AT, sizeof(count));
    return (int64_t)le64toh(count);
}

void hll_cache_set(char *header, int64_t count)
{
    const uint64_t stored = htole64((uint64_t)count);
    memcpy(header + HLL_CACHE_AT, &stored, sizeof(stored));
}

void hll_cache_invalidate(char *header)
{
    hll_cache_set(header, hll_cache_get(header) | INT64_MIN);
}

/* ---- runs ---- */

static inline struct hll_run read_run(struct bytes sparse, size_t offset)
{
    if (offset >= sparse.size) {
        return (struct hll_run){0};
    }
    const unsigned byte = (uint8_t)sparse.data[offset];
    if ((byte & RUN_OF_VALUES) != 0) {
        return (struct hll_run){(byte >> 2 & 0x1f) + 1, (byte & 3) + 1, 1};
    }
    if ((byte & RUN_OF_MANY_ZEROS) == 0) {
        return (struct hll_run){0, byte + 1, 1};
    }
    if (offset + 1 == sparse.size) {
        return (struct hll_run){0};
    }
    return (struct hll_run){0, ((byte & 0x3f) << 8 | (uint8_t)sparse.data[offset + 1]) + 1, 2};
}

struct hll_run hll_run_at(struct bytes sparse, size_t offset)
{
    return read_run(sparse, offset);
}

/* Returns the bytes written: none for an empty run. */
static size_t write_run(char *out, unsigned value, unsigned length)
{
    if (length == 0) {
        return 0;
    }
    if (length > RUN_FEW_ZEROS_MAX) {
        out[0] = (char)(RUN_OF_MANY_ZEROS | (length - 1) >> 8);
        out[1] = (char)(length - 1);
        return 2;
    }
    out[0] = (char)((value == 0 ? 0 : RUN_OF_VALUES | (value - 1) << 2) | (length - 1));
    return 1;
}

int hll_merge(struct hll_registers *registers, struct bytes text)
{
    if (text.data[ENCODING_AT] == HLL_DENSE) {
        hll_merge_packed(vector_best(), registers, text.data + HLL_HEADER_SIZE);
        return TORC_OK;
    }
    unsigned index = 0;
    for (size_t offset = HLL_HEADER_SIZE; offset < text.size;) {
        const struct hll_run run = read_run(text, offset);
        if (run.size == 0 || run.length > HLL_REGISTERS - index) {
            return TORC_ECORRUPT;
        }
        for (unsigned i = index; run.value != 0 && i < index + run.length; i++) {
            if (registers->values[i] < run.value) {
                registers->values[i] = (uint8_t)run.value;
            }
        }
        index += run.length;
        offset += run.size;
    }
    return index == HLL_REGISTERS ? TORC_OK : TORC_ECORRUPT;
}

/* ---- drafts ---- */

int hll_draft_init(struct hll_draft *draft, struct bytes text)
{
    if (text.size > HLL_SIZE_MAX) {
        return TORC_ECORRUPT;
    }
    if (text.size == 0) {
        text = BYTES_LITERAL("HYLL\1\0\0\0\0\0\0\0\0\0\0\0\x7f\xff");
    }
    memcpy(draft->data, text.data, text.size);
    draft->size = text.size;
    draft->changed = false;
    draft->hint_offset = HLL_HEADER_SIZE;
    draft->hint_index = 0;
    return TORC_OK;
}

int hll_draft_make_dense(struct hll_draft *draft)
{
    if (draft->data[ENCODING_AT] == HLL_DENSE) {
        return TORC_OK;
    }
    struct hll_registers registers = {{0}};
    const int error = hll_merge(&registers, hll_draft_bytes(draft));
    if (error == TORC_OK) {
        draft->data[ENCODING_AT] = HLL_DENSE;
        draft->size = HLL_DENSE_SIZE;
        hll_pack(vector_best(), &registers, draft->data + HLL_HEADER_SIZE);
    }
    return error;
}

static int raise_dense(struct hll_draft *draft, struct hll_register entry)
{
    char *packed = draft->data + HLL_HEADER_SIZE;
    const int error = hll_draft_make_dense(draft);
    if (error == TORC_OK && hll_packed_get(packed, entry.index) < entry.value) {
        hll_packed_set(packed, entry);
        draft->changed = true;
    }
    return error;
}

static void replace(struct hll_draft *draft, size_t offset, size_t size, struct bytes with)
{
    char *at = draft->data + offset;
    memmove(at + with.size, at + size, draft->size - offset - size);
    memcpy(at, with.data, with.size);
    draft->size = draft->size - size + with.size;
}

/* Joins neighbouring runs of one value, from that offset on. */
static void join_runs(struct hll_draft *draft, size_t offset)
{
    for (unsigned step = 0; step < JOIN_STEPS; step++) {
        const struct hll_run run = read_run(hll_draft_bytes(draft), offset);
        const struct hll_run next = read_run(hll_draft_bytes(draft), offset + run.size);
        const unsigned length = run.length + next.length;
        if (run.value != 0 && run.value == next.value && length <= RUN_VALUES_MAX) {
            char joined[2];
            replace(draft, offset, 2, (struct bytes){joined, write_run(joined, run.value, length)});
        } else {
            offset += run.size;
        }
    }
}

int hll_draft_raise(struct hll_draft *draft, struct hll_register entry)
{
    if (draft->data[ENCODING_AT] == HLL_DENSE || entry.value > RUN_VALUE_MAX) {
        return raise_dense(draft, entry);
    }
    const struct bytes text = hll_draft_bytes(draft);
    const bool after_hint =
        entry.index >= draft->hint_index + read_run(text, draft->hint_offset).length;
    size_t offset = after_hint ? draft->hint_offset : HLL_HEADER_SIZE;
    unsigned index = after_hint ? draft->hint_index : 0;
    struct hll_run run, previous = {0};
    while ((run = read_run(text, offset)).size != 0 && index + run.length <= entry.index) {
        previous = run;
        offset += run.size;
        index += run.length;
    }
    if (run.size == 0) {
        return TORC_ECORRUPT;
    }
    draft->hint_offset = offset - previous.size;
    draft->hint_index = index - previous.length;
    if (run.value >= entry.value) {
        return TORC_OK;
    }
    char split[3 * 2];
    size_t size = write_run(split, run.value, entry.index - index);
    size += write_run(split + size, entry.value, 1);
    size += write_run(split + size, run.value, index + run.length - entry.index - 1);
    if (size > run.size && draft->size + size - run.size > SPARSE_SIZE_MAX) {
        return raise_dense(draft, entry);
    }
    replace(draft, offset, run.size, (struct bytes){split, size});
    join_runs(draft, draft->hint_offset);
    draft->changed = true;
    return TORC_OK;
}

int hll_draft_assign(struct hll_draft *draft, const struct hll_registers *registers)
{
    int error = TORC_OK;
    for (unsigned i = 0; i < HLL_REGISTERS && error == TORC_OK; i++) {
        if (draft->data[ENCODING_AT] == HLL_DENSE) {
            hll_pack(vector_best(), registers, draft->data + HLL_HEADER_SIZE);
            break;
        }
        if (registers->values[i] != 0) {
            error = hll_draft_raise(draft, (struct hll_register){i, registers->values[i]});
        }
    }
    return error;
}
