/* Writes values as Redis dumps them, in the forms that every version since 4.0 reads; streams
 * as 7.0 or 7.2 has them, and hashes whose fields expire as 7.4 has. */
#include "base/codec.h"
#include "base/error.h"
#include "node/rdb/rdb.h"
#include "node/rdb/rdb_stream.h"
#include "node/rdb/rdb_timed_hash.h"
#include "node/store/dump_value.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

#include <assert.h>

static void write_string(struct reader *in, struct buf *out)
{
    char scratch[INTEGER_TEXT_SIZE_MAX];
    const struct bytes string = dump_read_string(in, scratch);
    rdb_write_length(out, string.size);
    buf_append_consuming(out, string.data, string.size);
}

static uint32_t copy_count(struct reader *in, struct buf *out)
{
    const uint32_t count = read_u32(in);
    rdb_write_length(out, count);
    return count;
}

static void write_values(struct reader *in, struct buf *out)
{
    for (uint32_t left = copy_count(in, out); left > 0; left--) {
        rdb_write_string(out, dump_read_value(in));
    }
}

static void write_pairs(struct reader *in, struct buf *out)
{
    for (uint32_t left = copy_count(in, out); left > 0; left--) {
        rdb_write_string(out, dump_read_value(in));
        rdb_write_string(out, dump_read_value(in));
    }
}

static void write_scored(struct reader *in, struct buf *out)
{
    for (uint32_t left = copy_count(in, out); left > 0; left--) {
        const uint64_t score = read_u64(in);
        rdb_write_string(out, dump_read_value(in));
        write_u64(out, score);
    }
}

/* Translates the payload of a portable dump. */
struct translation {
    uint8_t rdb;      /* enum rdb_type */
    uint16_t version; /* the oldest that has it */
    void (*write)(struct reader *in, struct buf *out);
};

/* For each type of value: its first format, and its extended one. */
static const struct translation translations[][2] = {
    [OBJECT_STRING] = {{RDB_STRING, RDB_VERSION_WRITTEN, write_string}},
    [OBJECT_LIST] = {{RDB_LIST, RDB_VERSION_WRITTEN, write_values}},
    [OBJECT_HASH] = {{RDB_HASH, RDB_VERSION_WRITTEN, write_pairs},
                     {RDB_HASH_TIMED, RDB_VERSION_OF_TIMED_HASHES, rdb_write_timed_hash}},
    [OBJECT_SET] = {{RDB_SET, RDB_VERSION_WRITTEN, write_values}},
    [OBJECT_ZSET] = {{RDB_ZSET, RDB_VERSION_WRITTEN, write_scored}},
    [OBJECT_STREAM] = {{0}}, /* its content decides: see rdb_write_stream */
};
static_assert(sizeof(translations) / sizeof(translations[0]) == OBJECT_TYPE_LAST + 1,
              "each type of value has a row");

void rdb_from_object(struct bytes object, struct buf *out)
{
    size_t before = buf_size(out);
    struct reader in;
    uint8_t type = 0;
    int result = dump_open(object, &type, &in);
    assert(result == TORC_OK);
    const struct translation *translation =
        &translations[type & ~DUMP_EXTENDED][(type & DUMP_EXTENDED) != 0];
    uint16_t version = translation->version;
    if (type == OBJECT_STREAM) {
        version = rdb_write_stream(&in, out);
    } else {
        write_u8(out, translation->rdb);
        translation->write(&in, out);
    }
    result = reader_finish(&in);
    assert(result == TORC_OK || out->failed);
    rdb_close(out, before, version);
}
