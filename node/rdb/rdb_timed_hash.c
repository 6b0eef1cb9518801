#include "node/rdb/rdb_timed_hash.h"

#include "base/error.h"
#include "node/rdb/rdb_packed.h"
#include "node/resp/number.h"
#include "node/store/dump_value.h"
#include "node/store/hash.h"
#include "rdb/rdb_string.h"

#define PER_FIELD 3 /* values of a listpack */

static uint64_t copy_count(struct reader *in, struct buf *out)
{
    const uint64_t count = rdb_read_length(in);
    in->failed = in->failed || count > UINT32_MAX;
    write_u32(out, (uint32_t)count);
    return count;
}

/* Valkey takes any time as an expiry; Redis and Torc none after the year 4199. */
static void read_valkey_table(struct reader *in, struct buf *scratch, struct buf *out)
{
    const uint64_t count = copy_count(in, out);
    for (uint64_t i = 0; i < count && !in->failed && !out->failed; i++) {
        dump_write_value(out, rdb_read_string(in, scratch));
        dump_write_value(out, rdb_read_string(in, scratch));
        const uint64_t at_ms = read_u64(in);
        in->failed = in->failed || (at_ms > INT64_MAX && at_ms != UINT64_MAX);
        write_u64(out, at_ms == UINT64_MAX           ? 0
                       : at_ms > FIELD_EXPIRY_MS_MAX ? FIELD_EXPIRY_MS_MAX
                       : at_ms == 0                  ? 1
                                                     : at_ms);
    }
}

static void read_table(struct reader *in, uint64_t soonest_ms, struct buf *scratch, struct buf *out)
{
    const uint64_t count = copy_count(in, out);
    for (uint64_t i = 0; i < count && !in->failed && !out->failed; i++) {
        const uint64_t offset = rdb_read_length(in);
        uint64_t expire_at_ms = 0;
        if (offset != 0 && __builtin_add_overflow(soonest_ms, offset - 1, &expire_at_ms)) {
            in->failed = true;
        }
        dump_write_value(out, rdb_read_string(in, scratch));
        dump_write_value(out, rdb_read_string(in, scratch));
        write_u64(out, expire_at_ms);
    }
}

struct listpack_walk {
    struct buf fields;
    uint64_t count; /* values */
    bool invalid;
};

static void add_value(void *context, struct bytes value)
{
    struct listpack_walk *walk = context;
    uint64_t expire_at_ms;
    if (++walk->count % PER_FIELD != 0) {
        dump_write_value(&walk->fields, value);
    } else if (parse_uint64(value, &expire_at_ms)) {
        write_u64(&walk->fields, expire_at_ms);
    } else {
        walk->invalid = true;
    }
}

static void read_listpack(struct reader *in, struct buf *scratch, struct buf *out)
{
    struct listpack_walk walk = {0};
    const struct bytes run = rdb_read_string(in, scratch);
    in->failed = in->failed || rdb_run_visit(RDB_RUN_LISTPACK, run, add_value, &walk) != TORC_OK ||
                 walk.invalid || walk.count % PER_FIELD != 0;
    write_u32(out, (uint32_t)(walk.count / PER_FIELD));
    buf_append(out, buf_head(&walk.fields), buf_size(&walk.fields));
    out->failed = out->failed || walk.fields.failed;
    buf_deinit(&walk.fields);
}

void rdb_read_timed_hash(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct buf scratch = {0};
    const bool has_soonest = type == RDB_HASH_TIMED || type == RDB_HASH_TIMED_LISTPACK;
    const uint64_t soonest_ms = has_soonest ? read_u64(in) : 1;
    if (type == RDB_VALKEY_HASH_TIMED) {
        read_valkey_table(in, &scratch, out);
    } else if (type == RDB_HASH_TIMED || type == RDB_HASH_TIMED_EARLY) {
        read_table(in, soonest_ms, &scratch, out);
    } else {
        read_listpack(in, &scratch, out);
    }
    out->failed = out->failed || scratch.failed;
    buf_deinit(&scratch);
}

static struct hash_field read_field(struct reader *in)
{
    struct hash_field field = {.name = dump_read_value(in)};
    field.value = dump_read_value(in);
    field.expire_at_ms = dump_read_expiry(in);
    return field;
}

void rdb_write_timed_hash(struct reader *in, struct buf *out)
{
    const uint32_t count = read_u32(in);
    struct reader ahead = *in;
    uint64_t soonest_ms = FIELD_EXPIRY_MS_MAX;
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t at_ms = read_field(&ahead).expire_at_ms;
        soonest_ms = at_ms != 0 && at_ms < soonest_ms ? at_ms : soonest_ms;
    }
    write_u64(out, soonest_ms);
    rdb_write_length(out, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct hash_field field = read_field(in);
        rdb_write_length(out, field.expire_at_ms == 0 ? 0 : field.expire_at_ms - soonest_ms + 1);
        rdb_write_string(out, field.name);
        rdb_write_string(out, field.value);
    }
}
