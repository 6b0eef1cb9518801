#include "node/store/rdb/rdb_record.h"

#include "node/store/rdb/rdb_format.h"
#include "node/store/value_type.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_string.h"

#define WHOLE_VALUE ((size_t)1 << 40) /* as a budget */
#define VERSION_OF_REDIS_4_0 8

void rdb_write_count(struct rdb_record_writer *writer, const struct object *object, struct buf *out)
{
    (void)writer;
    rdb_write_length(out, value_type_of(object)->count(object));
}

/* Appends the type, the key (a DUMP payload has none), and the head of the value. */
static void begin_value(struct rdb_record_writer *writer, enum rdb_family family,
                        const struct object *object, bool with_key, struct buf *out)
{
    const struct rdb_format *format = value_type_of(object)->rdb;
    *writer = (struct rdb_record_writer){.type = format->choose_type == NULL
                                                     ? format->variants[0].type
                                                     : format->choose_type(object, family)};
    write_u8(out, (uint8_t)(writer->type % RDB_VALKEY));
    if (with_key) {
        rdb_write_string(out, object_key(object));
    }
    if (format->write_head != NULL) {
        format->write_head(writer, object, out);
    }
}

void rdb_record_begin(struct rdb_record_writer *writer, enum rdb_family family,
                      const struct object *object, uint64_t expire_at_ms, struct buf *out)
{
    if (expire_at_ms != 0) {
        write_u8(out, RDB_OPCODE_EXPIRY_MS);
        write_u64(out, expire_at_ms);
    }
    begin_value(writer, family, object, true, out);
}

bool rdb_record_continue(struct rdb_record_writer *writer, const struct object *object,
                         size_t budget, struct buf *out)
{
    return value_type_of(object)->rdb->write_some(writer, object, budget, out);
}

void rdb_write_dump(const struct object *object, struct buf *out)
{
    const size_t begin = buf_size(out);
    struct rdb_record_writer writer;
    begin_value(&writer, RDB_FOR_REDIS, object, false, out);
    while (!rdb_record_continue(&writer, object, WHOLE_VALUE, out)) {
    }
    /* The oldest possible version, so that as many servers as possible accept the payload. */
    const uint16_t version = rdb_find_variant(value_type_of(object)->rdb, writer.type)->version;
    rdb_close(out, begin, version == 0 ? VERSION_OF_REDIS_4_0 : version);
}
