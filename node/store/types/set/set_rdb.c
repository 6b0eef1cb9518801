/* Reads and writes sets in the RDB format: see rdb/rdb_format.h. */
#include "node/store/keys/piece.h"
#include "node/store/rdb/rdb_elements.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/types/set/set.h"
#include "node/store/types/set/set_form.h"
#include "rdb/rdb_string.h"

static bool read_value(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct rdb_elements members = rdb_elements_begin(out);
    switch (type) {
    case RDB_SET_INTSET: rdb_elements_read_run(&members, in, RDB_RUN_INTSET); break;
    case RDB_SET_LISTPACK: rdb_elements_read_run(&members, in, RDB_RUN_LISTPACK); break;
    default: rdb_elements_read_strings(&members, in, rdb_read_length(in)); break;
    }
    rdb_elements_end(&members, in, 1);
    return true;
}

static void write_member(void *context, struct bytes member, struct bytes value)
{
    const struct rdb_step *step = context;
    (void)value;
    rdb_write_element(step->writer, member, step->out);
}

static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    struct rdb_step step = {writer, out};
    const size_t count = object_elements_within(object, budget);
    writer->cursor = set_scan(object, writer->cursor, count, write_member, &step);
    return writer->cursor == 0;
}

static const struct rdb_variant variants[] = {
    {.type = RDB_SET},
    {.type = RDB_SET_INTSET},
    {.type = RDB_SET_LISTPACK},
};

const struct rdb_format set_rdb_format = {
    .variants = variants,
    .variant_count = sizeof(variants) / sizeof(*variants),
    .read = read_value,
    .write_head = rdb_write_count,
    .write_some = write_some,
};
