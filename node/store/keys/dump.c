/* Torc's own serialization of a value, which nodes exchange and store. Source of the format:
 * docs/internals/protocol.md. */
#include "base/codec.h"
#include "base/error.h"
#include "node/store/keys/dump_value.h"
#include "node/store/value_type.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define DUMP_VERSION 1
#define DUMP_CHECKSUM_SIZE 8

static uint64_t checksum(const char *data, size_t size)
{
    return XXH3_64bits(data, size);
}

uint8_t dump_type(const struct object *object)
{
    const struct value_type *type = value_type_of(object);
    const bool is_extended = type->is_extended != NULL && type->is_extended(object);
    return (uint8_t)(object_type(object) | (is_extended ? DUMP_EXTENDED : 0u));
}

void dump_begin(struct buf *out, uint8_t type)
{
    write_u8(out, DUMP_VERSION);
    write_u8(out, type);
}

void dump_mark_extended(struct buf *out)
{
    if (!out->failed) {
        ((uint8_t *)buf_tail(out))[-1] |= DUMP_EXTENDED;
    }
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
    const uint8_t type = dump_type(object);
    const size_t savepoint = object_begin_read(object);
    dump_begin(out, type);
    value_format_find(type)->dump(object, out);
    object_end_read(savepoint);
    dump_seal(out, before);
}

int dump_unseal(struct bytes dump, struct reader *content)
{
    if (dump.size <= DUMP_CHECKSUM_SIZE) {
        return TORC_ECORRUPT;
    }
    struct bytes body = {dump.data, dump.size - DUMP_CHECKSUM_SIZE};
    reader_init(content, (struct bytes){dump.data + body.size, DUMP_CHECKSUM_SIZE});
    if (read_u64(content) != checksum(body.data, body.size)) {
        return TORC_ECORRUPT;
    }
    reader_init(content, body);
    return TORC_OK;
}

int dump_open(struct bytes dump, uint8_t *type, struct reader *payload)
{
    if (dump_unseal(dump, payload) != TORC_OK) {
        return TORC_ECORRUPT;
    }
    uint8_t version = read_u8(payload);
    *type = read_u8(payload);
    return version == DUMP_VERSION ? 0 : TORC_EVERSION;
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
    const struct value_format *format = value_format_find(type);
    return format == NULL ? TORC_ECORRUPT : format->restore(keys, key, hash, &reader, expire_at_ms);
}
