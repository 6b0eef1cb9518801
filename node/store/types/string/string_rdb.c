/* Reads and writes strings in the RDB format: see rdb/rdb_format.h. */
#include "node/store/rdb/rdb_format.h"
#include "node/store/types/string/string_form.h"
#include "rdb/rdb_string.h"

static bool read_value(struct reader *in, enum rdb_type type, struct buf *out)
{
    (void)type;
    struct buf scratch = {0};
    dump_write_string(out, rdb_read_string(in, &scratch));
    out->failed = out->failed || scratch.failed;
    buf_deinit(&scratch);
    return true;
}

static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    writer->cursor = string_piece(object, writer->cursor, budget, out);
    return writer->cursor == 0;
}

static const struct rdb_variant variants[] = {
    {.type = RDB_STRING},
};

const struct rdb_format string_rdb_format = {
    .variants = variants,
    .variant_count = sizeof(variants) / sizeof(*variants),
    .read = read_value,
    .write_head = rdb_write_count,
    .write_some = write_some,
};
