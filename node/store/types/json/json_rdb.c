/* Reads and writes JSON documents in the RDB format: see rdb/rdb_format.h. The value is one string:
 * the text, or CBOR. */
#include "base/error.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/types/json/json.h"
#include "node/store/types/json/json_cbor.h"
#include "rdb/rdb_module.h"

static bool read_value(struct reader *in, enum rdb_type type, struct buf *out)
{
    struct buf scratch = {0};
    const struct bytes value = rdb_module_read_string(in, &scratch);
    int result = TORC_OK;
    if (type == RDB_JSON_TEXT) {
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

static void write_head(struct rdb_record_writer *writer, const struct object *object,
                       struct buf *out)
{
    (void)writer;
    struct json_writer measure;
    json_writer_init(&measure, NULL, NULL);
    json_write(&measure, json_root(object));
    rdb_module_begin_string(out, json_writer_size(&measure));
}

/* The cursor is an offset in the document. */
static bool write_some(struct rdb_record_writer *writer, const struct object *object, size_t budget,
                       struct buf *out)
{
    const uint32_t size = json_size(json_root(object));
    const uint32_t from = (uint32_t)writer->cursor;
    writer->cursor = budget < size - from ? from + budget + 1 : size;
    struct json_writer text;
    json_writer_init(&text, json_sink_to_buf, out);
    json_write_part(&text, json_root(object), from, (uint32_t)writer->cursor);
    json_writer_flush(&text);
    return writer->cursor == size;
}

static const struct rdb_variant variants[] = {
    {.type = RDB_JSON_TEXT},
    {.type = RDB_JSON_CBOR},
};

const struct rdb_format json_rdb_format = {
    .variants = variants,
    .variant_count = sizeof(variants) / sizeof(*variants),
    .read = read_value,
    .write_head = write_head,
    .write_some = write_some,
};
