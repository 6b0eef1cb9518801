/* Writes values as Redis dumps them, in the forms that every version since 4.0 reads; streams
 * as 7.0 has them, and hashes whose fields expire as 7.4 has. */
#include "base/codec.h"
#include "base/error.h"
#include "node/rdb/rdb.h"
#include "node/rdb/rdb_crc.h"
#include "node/rdb/rdb_stream.h"
#include "node/rdb/rdb_string.h"
#include "node/rdb/rdb_timed_hash.h"
#include "node/rdb/rdb_type.h"
#include "node/store/dump_value.h"

#include <assert.h>

static void write_members(struct reader *in, enum object_type type, struct buf *out)
{
    uint32_t count = read_u32(in);
    rdb_write_length(out, count);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t score = type == OBJECT_ZSET ? read_u64(in) : 0;
        rdb_write_string(out, dump_read_value(in));
        if (type == OBJECT_HASH) {
            rdb_write_string(out, dump_read_value(in));
        } else if (type == OBJECT_ZSET) {
            write_u64(out, score);
        }
    }
}

void rdb_from_object(struct bytes object, struct buf *out)
{
    static const uint8_t types[] = {
        [OBJECT_STRING] = RDB_STRING, [OBJECT_LIST] = RDB_LIST, [OBJECT_HASH] = RDB_HASH,
        [OBJECT_SET] = RDB_SET,       [OBJECT_ZSET] = RDB_ZSET, [OBJECT_STREAM] = RDB_STREAM_7_0};
    size_t before = buf_size(out);
    struct reader in;
    uint8_t type = 0;
    int result = dump_open(object, &type, &in);
    assert(result == TORC_OK);
    uint16_t version = RDB_VERSION_WRITTEN;
    write_u8(out, type == DUMP_TIMED_HASH ? RDB_HASH_TIMED : types[type]);
    if (type == OBJECT_STRING) {
        char scratch[INTEGER_TEXT_SIZE_MAX];
        const struct bytes string = dump_read_string(&in, scratch);
        rdb_write_length(out, string.size);
        buf_append_spent(out, string.data, string.size);
    } else if (type == OBJECT_STREAM) {
        rdb_write_stream(&in, out);
        version = RDB_VERSION_OF_STREAMS;
    } else if (type == DUMP_TIMED_HASH) {
        rdb_write_timed_hash(&in, out);
        version = RDB_VERSION_OF_TIMED_HASHES;
    } else {
        write_members(&in, type, out);
    }
    result = reader_finish(&in);
    assert(result == TORC_OK || out->failed);
    rdb_close(out, before, version);
}
