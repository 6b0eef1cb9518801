#include "node/store/rdb/rdb_record.h"

#include "node/store/item/item.h"
#include "node/store/keys/keyspace.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/value_type.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_module.h"
#include "rdb/rdb_property.h"
#include "rdb/rdb_string.h"

#include <assert.h>
#include <string.h>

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
        const size_t savepoint = object_begin_read(object);
        format->write_head(writer, object, out);
        object_end_read(savepoint);
    }
}

void rdb_record_begin(struct rdb_record_writer *writer, enum rdb_family family,
                      const struct object *object, uint64_t expire_at_ms, struct buf *out)
{
    const uint32_t client_flags = object_item(object).client_flags;
    if (client_flags != 0) {
        rdb_write_number(out, RDB_PROPERTY_FLAGS, client_flags);
    }
    if (expire_at_ms != 0) {
        write_u8(out, RDB_OPCODE_EXPIRY_MS);
        write_u64(out, expire_at_ms);
    }
    begin_value(writer, family, object, true, out);
}

/* Moves the window's offset over the bytes, and returns those that lie in the window. */
static struct bytes clip(struct rdb_window *window, struct bytes bytes)
{
    const uint64_t at = window->at;
    window->at += bytes.size;
    const uint64_t from = at > window->from ? at : window->from;
    const uint64_t to = window->at < window->to ? window->at : window->to;
    return from < to ? (struct bytes){bytes.data + (from - at), (size_t)(to - from)}
                     : BYTES_LITERAL("");
}

/* Clips what the type has appended to the output by itself. */
static void settle(struct rdb_window *window, struct buf *out)
{
    const size_t size = buf_size(out) - window->settled;
    if (size > 0) {
        char *appended = buf_head(out) + window->settled;
        const struct bytes kept = clip(window, (struct bytes){appended, size});
        if (kept.size < size) {
            memmove(appended, kept.data, kept.size);
            out->end -= size - kept.size;
        }
        window->settled += kept.size;
    }
}

void rdb_write_part(struct rdb_record_writer *writer, struct bytes bytes, struct buf *out)
{
    settle(&writer->window, out);
    const struct bytes kept = clip(&writer->window, bytes);
    buf_append(out, kept.data, kept.size);
    writer->window.settled = buf_size(out);
}

void rdb_write_element(struct rdb_record_writer *writer, struct bytes element, struct buf *out)
{
    rdb_write_length(out, element.size);
    rdb_write_part(writer, element, out);
}

bool rdb_record_continue(struct rdb_record_writer *writer, const struct object *object,
                         size_t budget, struct buf *out)
{
    const struct rdb_record_writer before = *writer;
    struct rdb_window *window = &writer->window;
    const uint64_t from = window->from;
    const uint64_t to = from + 2 * (uint64_t)budget;
    assert(budget > 0);
    *window = (struct rdb_window){.from = from, .to = to, .settled = buf_size(out)};
    const size_t savepoint = object_begin_read(object);
    const bool is_whole = value_type_of(object)->rdb->write_some(writer, object, budget, out);
    object_end_read(savepoint);
    settle(window, out);
    if (window->at > to && !out->failed) {
        *writer = before;
        window->from = to;
        return false;
    }
    /* With a lower budget, a step may end before the bytes that are written already. */
    window->from = from > window->at ? from - window->at : 0;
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
