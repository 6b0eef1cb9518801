#include "node/store/rdb/rdb_record.h"

#include "node/store/keys/keyspace.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/value_type.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_module.h"
#include "rdb/rdb_string.h"

#define WHOLE_VALUE ((size_t)1 << 40) /* as a budget */

static struct rdb_record_writer writer_for(const struct object *object, enum rdb_family family)
{
    const struct rdb_format *format = value_type_of(object)->rdb;
    const struct rdb_variant *variant =
        format->choose_type == NULL ? &format->variants[0]
                                    : rdb_find_variant(format, format->choose_type(object, family));
    return (struct rdb_record_writer){.type = variant->type,
                                      .version = variant->version == 0 ? RDB_VERSION_OF_REDIS_4_0
                                                                       : variant->version};
}

struct survey {
    enum rdb_family family;
    uint16_t version;
    size_t count; /* of keys */
};

static void raise_version(struct survey *survey, uint16_t version)
{
    survey->version = version > survey->version ? version : survey->version;
}

static void survey_object(void *context, const struct object *object)
{
    struct survey *survey = context;
    survey->count++;
    raise_version(survey, writer_for(object, survey->family).version);
}

/* Only timed hashes and streams need more than the lowest version, and a keyspace knows whether it
 * may have those. Its count of timed hashes includes streams whose messages expire. */
uint64_t rdb_survey(struct keyspace *keys, enum rdb_family family, uint64_t cursor, size_t *budget,
                    uint16_t *version)
{
    const uint16_t of_hashes =
        family == RDB_FOR_VALKEY ? RDB_VERSION_OF_VALKEY : RDB_VERSION_OF_REDIS_7_4;
    const uint16_t highest = family == RDB_FOR_REDIS    ? RDB_VERSION_OF_REDIS_8_8
                             : keys->timed_hashes > 0   ? of_hashes
                             : family == RDB_FOR_VALKEY ? RDB_VERSION_OF_REDIS_7_2
                                                        : RDB_VERSION_OF_REDIS_7_0;
    struct survey survey = {.family = family, .version = *version};
    if (keys->timed_hashes > 0 && !keys->had_stream) {
        raise_version(&survey, of_hashes);
    }
    cursor = keys->had_stream && survey.version < highest
                 ? keyspace_scan(keys, cursor, *budget, survey_object, &survey)
                 : 0;
    *budget -= survey.count < *budget ? survey.count : *budget;
    *version = survey.version;
    return cursor;
}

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
    *writer = writer_for(object, family);
    write_u8(out, rdb_type_byte(writer->type));
    if (with_key) {
        rdb_write_string(out, object_key(object));
    }
    if (rdb_type_byte(writer->type) == RDB_MODULE) {
        rdb_module_write_id(out, writer->type);
    }
    if (format->write_head != NULL) {
        const size_t mark = object_begin_read(object);
        format->write_head(writer, object, out);
        object_end_read(mark);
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
    const size_t mark = object_begin_read(object);
    const bool is_whole = value_type_of(object)->rdb->write_some(writer, object, budget, out);
    object_end_read(mark);
    if (is_whole && rdb_type_byte(writer->type) == RDB_MODULE) {
        rdb_module_write_end(out);
    }
    return is_whole;
}

void rdb_write_dump(const struct object *object, struct buf *out)
{
    const size_t begin = buf_size(out);
    struct rdb_record_writer writer;
    begin_value(&writer, RDB_FOR_REDIS, object, false, out);
    while (!rdb_record_continue(&writer, object, WHOLE_VALUE, out)) {
    }
    /* The oldest possible version, so that as many servers as possible accept the payload. */
    rdb_close(out, begin, writer.version);
}
