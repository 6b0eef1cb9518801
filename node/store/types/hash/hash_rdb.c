#include "node/store/types/hash/hash_rdb.h"

#include "base/error.h"
#include "node/store/keys/dump_value.h"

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
