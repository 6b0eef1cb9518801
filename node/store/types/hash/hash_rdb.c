/* Reads and writes hashes in the RDB format: see rdb/rdb_format.h. */
#include "base/error.h"
#include "node/store/keys/piece.h"
#include "node/store/rdb/rdb_elements.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/hash/hash_form.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_template.h"
#include "rdb/rdb_timed_fields.h"

static void add_timed_field(void *context, const struct rdb_field *field)
{
    struct rdb_elements *fields = context;
    rdb_elements_add(fields, field->name);
    rdb_elements_add(fields, field->value);
    write_u64(fields->out, field->expire_at_ms);
}

static bool read_value(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct rdb_elements fields = rdb_elements_begin(out);
    int result = TORC_OK;
    switch (type) {
    case RDB_HASH: rdb_elements_read_strings(&fields, in, 2 * rdb_read_length(in)); break;
    case RDB_HASH_ZIPMAP: rdb_elements_read_run(&fields, in, RDB_RUN_ZIPMAP); break;
    case RDB_HASH_ZIPLIST: rdb_elements_read_run(&fields, in, RDB_RUN_ZIPLIST); break;
    case RDB_HASH_LISTPACK: rdb_elements_read_run(&fields, in, RDB_RUN_LISTPACK); break;
    case RDB_TEMPLATE_LISTPACK:
    case RDB_TEMPLATE_STRINGS:
        result = rdb_visit_templated(in, type, rdb_elements_add, &fields);
        break;
    default: result = rdb_visit_timed_fields(in, type, add_timed_field, &fields); break;
    }
    out->failed = out->failed || result == TORC_ENOMEM;
    rdb_elements_end(&fields, in, 2);
    return true;
}

static enum rdb_type choose_type(const struct object *object, enum rdb_family family)
{
    return !object_is_timed_hash(object) ? RDB_HASH
           : family == RDB_FOR_VALKEY    ? RDB_VALKEY_HASH_TIMED
                                         : RDB_HASH_TIMED;
}

/* RDB_HASH_TIMED has the soonest expiry, and that of each field relative to it. The writer keeps
 * that time, because the estimate of a large hash may improve between two steps. */
enum { STATE_SOONEST_MS };

static void write_head(struct rdb_record_writer *writer, const struct object *object,
                       struct buf *out)
{
    if (writer->type == RDB_HASH_TIMED) {
        writer->state[STATE_SOONEST_MS] = hash_next_expiry_ms(object);
        write_u64(out, writer->state[STATE_SOONEST_MS]);
    }
    rdb_write_count(writer, object, out);
}

static void write_field(void *context, const struct hash_field *field)
{
    const struct rdb_step *step = context;
    struct rdb_record_writer *writer = step->writer;
    const uint64_t at_ms = field->expire_at_ms;
    if (writer->type == RDB_HASH_TIMED) {
        rdb_write_length(step->out, at_ms == 0 ? 0 : at_ms - writer->state[STATE_SOONEST_MS] + 1);
    }
    rdb_write_element(writer, field->name, step->out);
    rdb_write_element(writer, field->value, step->out);
    if (writer->type == RDB_VALKEY_HASH_TIMED) {
        write_u64(step->out, at_ms == 0 ? UINT64_MAX : at_ms);
    }
}

static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    struct rdb_step step = {writer, out};
    const size_t count = object_elements_within(object, budget);
    writer->cursor = hash_scan_fields(object, writer->cursor, count, write_field, &step);
    return writer->cursor == 0;
}

static const struct rdb_variant variants[] = {
    {.type = RDB_HASH},
    {.type = RDB_HASH_ZIPMAP},
    {.type = RDB_HASH_ZIPLIST},
    {.type = RDB_HASH_LISTPACK},
    {.type = RDB_TEMPLATE_LISTPACK},
    {.type = RDB_TEMPLATE_STRINGS},
    {.type = RDB_HASH_TIMED, .version = RDB_VERSION_OF_REDIS_7_4, .is_extended = true},
    {.type = RDB_HASH_TIMED_LISTPACK, .is_extended = true},
    {.type = RDB_HASH_TIMED_EARLY, .is_extended = true},
    {.type = RDB_HASH_TIMED_LISTPACK_EARLY, .is_extended = true},
    {.type = RDB_VALKEY_HASH_TIMED, .version = RDB_VERSION_OF_VALKEY, .is_extended = true},
    {.type = RDB_DRAGONFLY_HASH_TIMED, .is_extended = true},
};

const struct rdb_format hash_rdb_format = {
    .variants = variants,
    .variant_count = sizeof(variants) / sizeof(*variants),
    .read = read_value,
    .choose_type = choose_type,
    .write_head = write_head,
    .write_some = write_some,
};
