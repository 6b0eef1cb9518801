#include "node/store/rdb/rdb_record.h"

#include "node/store/keys/piece.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/list/list.h"
#include "node/store/types/set/set.h"
#include "node/store/types/stream/stream.h"
#include "node/store/types/zset/zset.h"
#include "node/store/value_type.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_timed_fields.h"

#include <string.h>

#define WHOLE_VALUE ((size_t)1 << 40) /* as a budget */

struct step {
    struct rdb_record_writer *writer;
    const struct object *object;
    size_t budget;
    struct buf *out;
};

static uint64_t write_text(struct step *step)
{
    char scratch[OBJECT_SCRATCH_SIZE];
    const struct bytes text = object_string(step->object, scratch);
    const size_t from = (size_t)step->writer->cursor;
    const size_t size = text.size - from < step->budget ? text.size - from : step->budget;
    buf_append(step->out, text.data + from, size);
    return from + size < text.size ? from + size : 0;
}

static uint64_t write_values(struct step *step)
{
    struct list_cursor walk;
    struct bytes value;
    uint64_t index = step->writer->cursor;
    list_cursor_init(&walk, step->object, (size_t)index, LIST_TAIL);
    for (size_t size = 0; size < step->budget && list_next(&walk, &value); index++) {
        rdb_write_string(step->out, value);
        size += 1 + value.size;
    }
    return index < list_count(step->object) ? index : 0;
}

static void write_field(void *context, const struct hash_field *field)
{
    const struct step *step = context;
    const struct rdb_record_writer *writer = step->writer;
    const uint64_t at_ms = field->expire_at_ms;
    if (writer->soonest_ms != 0 && writer->family == RDB_FOR_REDIS) {
        rdb_write_length(step->out, at_ms == 0 ? 0 : at_ms - writer->soonest_ms + 1);
    }
    rdb_write_string(step->out, field->name);
    rdb_write_string(step->out, field->value);
    if (writer->soonest_ms != 0 && writer->family == RDB_FOR_VALKEY) {
        write_u64(step->out, at_ms == 0 ? UINT64_MAX : at_ms);
    }
}

static void write_member(void *context, struct bytes member, struct bytes value)
{
    (void)value;
    rdb_write_string(context, member);
}

static void write_scored(void *context, struct bytes member, struct bytes held)
{
    const double score = zset_held_score(held);
    uint64_t bits;
    memcpy(&bits, &score, sizeof(bits));
    rdb_write_string(context, member);
    write_u64(context, bits);
}

static enum rdb_type type_of(const struct rdb_record_writer *writer, const struct object *object)
{
    switch (object_type(object)) {
    case OBJECT_STRING: return RDB_STRING;
    case OBJECT_LIST: return RDB_LIST;
    case OBJECT_SET: return RDB_SET;
    case OBJECT_ZSET: return RDB_ZSET;
    case OBJECT_STREAM: return rdb_stream_type(object_stream(object));
    case OBJECT_HASH: break;
    }
    return writer->soonest_ms == 0           ? RDB_HASH
           : writer->family == RDB_FOR_REDIS ? RDB_HASH_TIMED
                                             : RDB_VALKEY_HASH_TIMED;
}

/* Appends the type, the key unless it is for a dump, and the count. */
static enum rdb_type begin_value(struct rdb_record_writer *writer, enum rdb_family family,
                                 const struct object *object, bool with_key, struct buf *out)
{
    *writer = (struct rdb_record_writer){.family = family,
                                         .soonest_ms = object_next_field_expiry_ms(object)};
    const enum rdb_type type = writer->stream.type = type_of(writer, object);
    write_u8(out, (uint8_t)(type % RDB_VALKEY));
    if (with_key) {
        rdb_write_string(out, object_key(object));
    }
    if (type == RDB_HASH_TIMED) {
        write_u64(out, writer->soonest_ms);
    }
    if (object_type(object) != OBJECT_STREAM) {
        rdb_write_length(out, value_type_of(object)->count(object));
    }
    return type;
}

void rdb_record_begin(struct rdb_record_writer *writer, enum rdb_family family,
                      const struct object *object, uint64_t expire_at_ms, struct buf *out)
{
    if (expire_at_ms != 0) {
        write_u8(out, RDB_OPCODE_EXPIRY_MS);
        write_u64(out, expire_at_ms);
    }
    (void)begin_value(writer, family, object, true, out);
}

bool rdb_record_continue(struct rdb_record_writer *writer, const struct object *object,
                         size_t budget, struct buf *out)
{
    struct step step = {writer, object, budget, out};
    const uint64_t from = writer->cursor;
    switch (object_type(object)) {
    case OBJECT_STRING: writer->cursor = write_text(&step); break;
    case OBJECT_LIST: writer->cursor = write_values(&step); break;
    case OBJECT_HASH:
        writer->cursor = hash_scan_fields(object, from, object_elements_within(object, budget),
                                          write_field, &step);
        break;
    case OBJECT_SET:
        writer->cursor =
            set_scan(object, from, object_elements_within(object, budget), write_member, out);
        break;
    case OBJECT_ZSET:
        writer->cursor =
            zset_scan(object, from, object_elements_within(object, budget), write_scored, out);
        break;
    case OBJECT_STREAM:
        return rdb_write_stream_part(&writer->stream, object_stream(object), budget, out);
    }
    return writer->cursor == 0;
}

/* The oldest one, so that as many servers as possible take the dump. */
static uint16_t version_with(enum rdb_type type)
{
    enum { REDIS_4_0 = 8, REDIS_7_0 = 10, REDIS_7_2 = 11 };
    switch (type) {
    case RDB_STREAM_7_0: return REDIS_7_0;
    case RDB_STREAM_7_2: return REDIS_7_2;
    case RDB_HASH_TIMED: return RDB_VERSION_OF_TIMED_HASHES;
    default: return REDIS_4_0;
    }
}

void rdb_write_dump(const struct object *object, struct buf *out)
{
    const size_t begin = buf_size(out);
    struct rdb_record_writer writer;
    const enum rdb_type type = begin_value(&writer, RDB_FOR_REDIS, object, false, out);
    while (!rdb_record_continue(&writer, object, WHOLE_VALUE, out)) {
    }
    rdb_close(out, begin, version_with(type));
}
