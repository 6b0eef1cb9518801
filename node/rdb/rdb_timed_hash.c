#include "node/rdb/rdb_timed_hash.h"

#include "base/error.h"
#include "node/store/dump_value.h"
#include "node/store/hash.h"
#include "rdb/rdb_string.h"

#include <endian.h>

struct fields {
    struct buf *out;
    uint64_t count;
};

static void add_field(void *context, const struct rdb_field *field)
{
    struct fields *fields = context;
    dump_write_value(fields->out, field->name);
    dump_write_value(fields->out, field->value);
    write_u64(fields->out, field->expire_at_ms);
    fields->count++;
}

void rdb_read_timed_hash(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct fields fields = {.out = out};
    const size_t count_at = buf_size(out);
    write_u32(out, 0);
    if (rdb_visit_timed_fields(in, type, add_field, &fields) == TORC_ENOMEM) {
        out->failed = true;
    }
    in->failed = in->failed || fields.count > UINT32_MAX;
    if (!out->failed) {
        const uint32_t wire = htole32((uint32_t)fields.count);
        memcpy(buf_head(out) + count_at, &wire, sizeof(wire));
    }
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
