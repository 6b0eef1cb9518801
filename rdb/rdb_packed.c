#include "rdb/rdb_packed.h"

#include "base/codec.h"
#include "rdb/rdb_string.h"

#include <endian.h>

#define RUN_END 0xff

struct run {
    struct reader reader;
    rdb_value_visitor *visit;
    void *context;
};

static void visit_integer(struct run *run, int64_t value)
{
    char text[RDB_INTEGER_TEXT_SIZE];
    if (!run->reader.failed) {
        run->visit(run->context, rdb_integer_text(value, text));
    }
}

static void visit_bytes(struct run *run, uint64_t size)
{
    struct bytes value = rdb_read_bytes(&run->reader, size);
    if (!run->reader.failed) {
        run->visit(run->context, value);
    }
}

static int64_t read_int24(struct reader *reader)
{
    int32_t low = read_u16(reader);
    return rdb_read_int8(reader) * 65536 + low;
}

/* ---- intset: u32 width, u32 count, then the integers ---- */

static void visit_intset(struct run *run)
{
    struct reader *reader = &run->reader;
    uint32_t width = read_u32(reader);
    uint32_t count = read_u32(reader);
    if ((width != 2 && width != 4 && width != 8) ||
        reader_left(reader) != (uint64_t)width * count) {
        reader->failed = true;
    }
    for (uint32_t i = 0; i < count && !reader->failed; i++) {
        visit_integer(run, width == 2   ? (int16_t)read_u16(reader)
                           : width == 4 ? (int32_t)read_u32(reader)
                                        : (int64_t)read_u64(reader));
    }
}

/* ---- ziplist: u32 size, u32 offset of the last entry, u16 count, entries, 0xff ---- */

/* An entry: the size of the one before it, in 1 byte or in 0xfe and 4; an encoding; the data. */
static void visit_ziplist_entry(struct run *run)
{
    struct reader *reader = &run->reader;
    if (read_u8(reader) == 0xfe) {
        read_u32(reader);
    }
    uint8_t encoding = read_u8(reader);
    switch (encoding >> 6) {
    case 0: visit_bytes(run, encoding & 0x3f); return;
    case 1: visit_bytes(run, (uint64_t)(encoding & 0x3f) << 8 | read_u8(reader)); return;
    case 2: visit_bytes(run, be32toh(htole32(read_u32(reader)))); return;
    default: break;
    }
    switch (encoding) {
    case 0xc0: visit_integer(run, (int16_t)read_u16(reader)); return;
    case 0xd0: visit_integer(run, (int32_t)read_u32(reader)); return;
    case 0xe0: visit_integer(run, (int64_t)read_u64(reader)); return;
    case 0xf0: visit_integer(run, read_int24(reader)); return;
    case 0xfe: visit_integer(run, rdb_read_int8(reader)); return;
    default: break;
    }
    if (encoding < 0xf1 || encoding > 0xfd) {
        reader->failed = true;
    }
    visit_integer(run, (encoding & 0x0f) - 1);
}

/* ---- listpack: u32 size, u16 count, entries, 0xff ---- */

/* Each entry is followed by its size, at 7 bits a byte. Up to Redis 8.6, an extra zero byte
 * precedes the sizes 2^14 - 1, 2^21 - 1 and 2^28 - 1. */
static void skip_back_length(struct reader *reader, size_t entry_size)
{
    if (reader_left(reader) > 0 && *reader->at == 0) {
        read_u8(reader);
    }
    do {
        read_u8(reader);
        entry_size >>= 7;
    } while (entry_size > 0);
}

static void visit_listpack_entry(struct run *run)
{
    struct reader *reader = &run->reader;
    const uint8_t *begin = reader->at;
    uint8_t encoding = read_u8(reader);
    if (encoding < 0x80) {
        visit_integer(run, encoding);
    } else if (encoding < 0xc0) {
        visit_bytes(run, encoding & 0x3f);
    } else if (encoding < 0xe0) {
        int value = (encoding & 0x1f) << 8 | read_u8(reader);
        visit_integer(run, value >= 1 << 12 ? value - (1 << 13) : value);
    } else if (encoding < 0xf0) {
        visit_bytes(run, (uint64_t)(encoding & 0x0f) << 8 | read_u8(reader));
    } else {
        switch (encoding) {
        case 0xf0: visit_bytes(run, read_u32(reader)); break;
        case 0xf1: visit_integer(run, (int16_t)read_u16(reader)); break;
        case 0xf2: visit_integer(run, read_int24(reader)); break;
        case 0xf3: visit_integer(run, (int32_t)read_u32(reader)); break;
        case 0xf4: visit_integer(run, (int64_t)read_u64(reader)); break;
        default: reader->failed = true; break;
        }
    }
    skip_back_length(reader, (size_t)(reader->at - begin));
}

/* The entries of a ziplist or listpack, up to the end mark, which is the last byte. */
static void visit_entries(struct run *run, void (*visit_entry)(struct run *run))
{
    while (reader_left(&run->reader) > 1 && *run->reader.at != RUN_END) {
        visit_entry(run);
    }
    run->reader.failed = run->reader.failed || read_u8(&run->reader) != RUN_END;
}

/* ---- zipmap: u8 count, then fields and values, 0xff ---- */

static uint64_t read_zipmap_size(struct reader *reader)
{
    uint8_t size = read_u8(reader);
    reader->failed = reader->failed || size == RUN_END;
    return size == 0xfe ? read_u32(reader) : size;
}

/* A value consists of its size, the number of padding bytes, the data, and the padding. */
static void visit_zipmap_pair(struct run *run)
{
    visit_bytes(run, read_zipmap_size(&run->reader));
    uint64_t size = read_zipmap_size(&run->reader);
    uint8_t unused = read_u8(&run->reader);
    visit_bytes(run, size);
    rdb_read_bytes(&run->reader, unused);
}

int rdb_run_visit(enum rdb_run kind, struct bytes bytes, rdb_value_visitor *visit, void *context)
{
    struct run run = {.visit = visit, .context = context};
    reader_init(&run.reader, bytes);
    switch (kind) {
    case RDB_RUN_INTSET: visit_intset(&run); break;
    case RDB_RUN_ZIPLIST:
        rdb_read_bytes(&run.reader, 10);
        visit_entries(&run, visit_ziplist_entry);
        break;
    case RDB_RUN_LISTPACK:
        rdb_read_bytes(&run.reader, 6);
        visit_entries(&run, visit_listpack_entry);
        break;
    case RDB_RUN_ZIPMAP:
        read_u8(&run.reader);
        visit_entries(&run, visit_zipmap_pair);
        break;
    }
    return reader_finish(&run.reader);
}
