/* The portable form of a value. Normative: docs/protocol.md. */
#include "base/codec.h"
#include "base/error.h"
#include "node/store/dump_value.h"
#include "node/store/hash.h"
#include "node/store/hash_form.h"
#include "node/store/list_form.h"
#include "node/store/object.h"
#include "node/store/set_form.h"
#include "node/store/stream_form.h"
#include "node/store/zset_form.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define DUMP_VERSION 1
#define DUMP_CHECKSUM_SIZE 8

/* Numbers of the format, not of the program: they never change. */
enum dump_form {
    DUMP_TEXT = 0,
    DUMP_INTEGER = 1,
};

static uint64_t checksum(const char *data, size_t size)
{
    return XXH3_64bits(data, size);
}

void dump_write_string(struct buf *out, struct bytes text)
{
    write_u8(out, DUMP_TEXT);
    write_bytes32(out, text);
}

static void string_dump(const struct object *object, struct buf *out)
{
    if (object_encoding(object) == ENCODING_INTEGER) {
        write_u8(out, DUMP_INTEGER);
        write_u64(out, (uint64_t)object_stored_integer(object));
    } else {
        dump_write_string(out, object_value(object));
    }
}

uint8_t dump_type(const struct object *object)
{
    return object_is_timed_hash(object) ? DUMP_TIMED_HASH : (uint8_t)object_type(object);
}

void dump_begin(struct buf *out, uint8_t type)
{
    write_u8(out, DUMP_VERSION);
    write_u8(out, type);
}

void dump_seal(struct buf *out, size_t begin)
{
    if (!out->failed) {
        size_t size = buf_size(out) - begin;
        write_u64(out, checksum(buf_tail(out) - size, size));
    }
}

void object_dump(const struct object *object, struct buf *out)
{
    size_t before = buf_size(out);
    dump_begin(out, dump_type(object));
    switch (object_type(object)) {
    case OBJECT_STRING: string_dump(object, out); break;
    case OBJECT_LIST: list_dump(object, out); break;
    case OBJECT_HASH: hash_dump(object, out); break;
    case OBJECT_SET: set_dump(object, out); break;
    case OBJECT_ZSET: zset_dump(object, out); break;
    case OBJECT_STREAM: stream_dump(object, out); break;
    }
    dump_seal(out, before);
}

int dump_open(struct bytes dump, uint8_t *type, struct reader *payload)
{
    if (dump.size <= DUMP_CHECKSUM_SIZE) {
        return TORC_ECORRUPT;
    }
    struct bytes body = {dump.data, dump.size - DUMP_CHECKSUM_SIZE};
    reader_init(payload, (struct bytes){dump.data + body.size, DUMP_CHECKSUM_SIZE});
    if (read_u64(payload) != checksum(body.data, body.size)) {
        return TORC_ECORRUPT;
    }
    reader_init(payload, body);
    uint8_t version = read_u8(payload);
    *type = read_u8(payload);
    return version == DUMP_VERSION ? 0 : TORC_EVERSION;
}

struct bytes dump_read_string(struct reader *payload, char scratch[INTEGER_TEXT_SIZE_MAX])
{
    if (read_u8(payload) == DUMP_INTEGER) {
        return (struct bytes){scratch, integer_format((int64_t)read_u64(payload), scratch)};
    }
    return read_bytes32(payload, OBJECT_SIZE_MAX);
}

static int string_restore(struct keyspace *keys, struct bytes key, uint64_t hash,
                          struct reader *payload, uint64_t expire_at_ms)
{
    uint8_t form = read_u8(payload);
    if (form == DUMP_INTEGER) {
        uint64_t value = read_u64(payload);
        int result = reader_finish(payload);
        return result != 0
                   ? result
                   : keyspace_set_integer(keys, key, hash, (int64_t)value, expire_at_ms, NULL);
    }
    if (form != DUMP_TEXT) {
        return TORC_ECORRUPT;
    }
    struct bytes text = read_bytes32(payload, OBJECT_SIZE_MAX);
    int result = reader_finish(payload);
    return result != 0 ? result : keyspace_set_string(keys, key, hash, text, expire_at_ms, NULL);
}

int keyspace_restore(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes dump,
                     uint64_t expire_at_ms)
{
    struct reader reader;
    uint8_t type = 0;
    int result = dump_open(dump, &type, &reader);
    if (result != 0) {
        return result;
    }
    switch (type) {
    case OBJECT_STRING: return string_restore(keys, key, hash, &reader, expire_at_ms);
    case OBJECT_LIST: return list_restore(keys, key, hash, &reader, expire_at_ms);
    case OBJECT_HASH:
    case DUMP_TIMED_HASH:
        return hash_restore(keys, key, hash, &reader, type == DUMP_TIMED_HASH, expire_at_ms);
    case OBJECT_SET: return set_restore(keys, key, hash, &reader, expire_at_ms);
    case OBJECT_ZSET: return zset_restore(keys, key, hash, &reader, expire_at_ms);
    case OBJECT_STREAM: return stream_restore(keys, key, hash, &reader, expire_at_ms);
    default: return TORC_ECORRUPT;
    }
}
