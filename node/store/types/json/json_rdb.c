/* Reads and writes JSON documents in the RDB format: see rdb/rdb_format.h. The value is one string:
 * the text, or CBOR. */
#include "base/error.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/types/json/json.h"
#include "node/store/types/json/json_cbor.h"
#include "rdb/rdb_module.h"
#include "rdb/rdb_string.h"

static bool read_value(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct buf scratch = {0};
    const struct bytes value = type == RDB_DRAGONFLY_JSON ? rdb_read_string(in, &scratch)
                                                          : rdb_module_read_string(in, &scratch);
    int result = TORC_OK;
    if (type != RDB_JSON_CBOR) {
        buf_append(out, value.data, value.size);
    } else {
        struct json_writer writer;
        json_writer_init(&writer, json_sink_to_buf, out);
        result = json_write_cbor(&writer, value);
        json_writer_flush(&writer);
    }
    out->failed = out->failed || scratch.failed;
    buf_deinit(&scratch);
    /* CBOR that seems damaged may as well be a variant that Torc does not know. */
    return result == TORC_OK;
}

/* Writes the text of about `budget` bytes of the document, and moves the offset *at behind them. */
static void write_part(struct json_writer *text, struct json_value root, uint64_t *at,
                       size_t budget)
{
    const uint32_t from = (uint32_t)*at;
    *at = budget < json_size(root) - from ? from + budget + 1 : json_size(root);
    json_write_part(text, root, from, (uint32_t)*at);
}

/* write_part splits strings, but not the names of members. */
static void sink_to_step(void *context, struct bytes text)
{
    const struct rdb_step *step = context;
    rdb_write_part(step->writer, text, step->out);
}

/* The size of the text precedes the text, so the first steps only measure. */
static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    const struct json_value root = json_root(object);
    uint64_t *measured_offset = &writer->state[0];
    uint64_t *text_size = &writer->state[1];
    struct json_writer text;
    if (*measured_offset < json_size(root)) {
        json_writer_init(&text, NULL, NULL);
        write_part(&text, root, measured_offset, budget);
        *text_size += json_writer_size(&text);
        if (*measured_offset < json_size(root)) {
            return false;
        }
        rdb_module_begin_string(out, *text_size);
    }
    struct rdb_step step = {writer, out};
    json_writer_init(&text, sink_to_step, &step);
    write_part(&text, root, &writer->cursor, budget);
    json_writer_flush(&text);
    return writer->cursor == json_size(root);
}

static const struct rdb_variant variants[] = {
    {.type = RDB_JSON_TEXT},
    {.type = RDB_JSON_CBOR},
    {.type = RDB_DRAGONFLY_JSON},
};

const struct rdb_format json_rdb_format = {
    .variants = variants,
    .variant_count = sizeof(variants) / sizeof(*variants),
    .read = read_value,
    .write_some = write_some,
};
