/* Reads and writes lists in the RDB format: see rdb/rdb_format.h. */
#include "node/store/rdb/rdb_elements.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/types/list/list.h"
#include "node/store/types/list/list_form.h"
#include "rdb/rdb_string.h"

/* From Redis 3.2 on a list consists of packed runs. From 7.0 on, a long value stands alone. */
static void read_quicklist(struct rdb_elements *values, struct reader *in, enum rdb_run kind)
{
    enum { ALONE = 1, PACKED = 2 };
    uint64_t count = rdb_read_length(in);
    for (uint64_t i = 0; i < count && !in->failed && !values->out->failed; i++) {
        uint64_t container = kind == RDB_RUN_LISTPACK ? rdb_read_length(in) : PACKED;
        if (container == ALONE) {
            rdb_elements_read_strings(values, in, 1);
        } else if (container == PACKED) {
            rdb_elements_read_run(values, in, kind);
        } else {
            in->failed = true;
        }
    }
}

static bool read_value(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct rdb_elements values = rdb_elements_begin(out);
    switch (type) {
    case RDB_LIST_ZIPLIST: rdb_elements_read_run(&values, in, RDB_RUN_ZIPLIST); break;
    case RDB_LIST_ZIPLISTS: read_quicklist(&values, in, RDB_RUN_ZIPLIST); break;
    case RDB_LIST_LISTPACKS: read_quicklist(&values, in, RDB_RUN_LISTPACK); break;
    default: rdb_elements_read_strings(&values, in, rdb_read_length(in)); break;
    }
    rdb_elements_end(&values, in, 1);
    return true;
}

static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    struct list_cursor walk;
    struct number_scratch scratch;
    struct bytes value;
    list_cursor_init(&walk, object, (size_t)writer->cursor, LIST_TAIL);
    for (size_t size = 0; size < budget && list_next(&walk, &scratch, &value); writer->cursor++) {
        rdb_write_element(writer, value, out);
        size += 1 + value.size;
    }
    return writer->cursor >= list_count(object);
}

static const struct rdb_variant variants[] = {
    {.type = RDB_LIST},
    {.type = RDB_LIST_ZIPLIST},
    {.type = RDB_LIST_ZIPLISTS},
    {.type = RDB_LIST_LISTPACKS},
};

const struct rdb_format list_rdb_format = {
    .variants = variants,
    .variant_count = sizeof(variants) / sizeof(*variants),
    .read = read_value,
    .write_head = rdb_write_count,
    .write_some = write_some,
};
