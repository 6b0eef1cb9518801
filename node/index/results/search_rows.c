#include "node/index/results/search_rows.h"

#include "base/error.h"

#include <math.h>

#define TOTAL_MAX UINT32_MAX /* of one node: an index numbers its entries with 32 bits */

static void write_double(struct buf *out, double number)
{
    uint64_t bits;
    memcpy(&bits, &number, sizeof(bits));
    write_u64(out, bits);
}

struct search_row_writer search_row_begin(struct buf *out, const struct hit *hit)
{
    write_bytes32(out, hit->key);
    write_double(out, hit->score);
    write_double(out, hit->nearness);
    write_u8(out, (uint8_t)hit->sort.kind);
    if (hit->sort.kind == SORT_VALUE_NUMBER) {
        write_double(out, hit->sort.number);
    } else if (hit->sort.kind == SORT_VALUE_TEXT) {
        write_bytes32(out, hit->sort.text);
    }
    const size_t fields_at = buf_size(out);
    write_u32(out, 0);
    return (struct search_row_writer){.out = out, .fields_at = fields_at};
}

void search_row_add_field(struct search_row_writer *writer, struct bytes name, struct bytes value)
{
    write_bytes32(writer->out, name);
    write_bytes32(writer->out, value);
    writer->field_count++;
}

void search_row_end(const struct search_row_writer *writer)
{
    const uint32_t count = htole32(writer->field_count);
    if (!writer->out->failed) {
        memcpy(buf_head(writer->out) + writer->fields_at, &count, sizeof(count));
    }
}

void search_rows_end(struct buf *out, uint64_t total)
{
    write_u64(out, total);
}

/* Refuses NaN, which has no place in an order. */
static double read_double(struct reader *reader)
{
    const uint64_t bits = read_u64(reader);
    double number;
    memcpy(&number, &bits, sizeof(number));
    reader->failed = reader->failed || isnan(number);
    return number;
}

static struct search_row read_row(struct reader *reader)
{
    struct search_row row = {.hit.key = read_bytes32(reader, UINT32_MAX)};
    row.hit.score = read_double(reader);
    row.hit.nearness = read_double(reader);
    const uint8_t kind = read_u8(reader);
    reader->failed = reader->failed || kind > SORT_VALUE_MISSING;
    row.hit.sort.kind = (enum sort_value_kind)kind;
    if (kind == SORT_VALUE_NUMBER) {
        row.hit.sort.number = read_double(reader);
    } else if (kind == SORT_VALUE_TEXT) {
        row.hit.sort.text = read_bytes32(reader, UINT32_MAX);
    }
    row.field_count = read_u32(reader);
    const uint8_t *fields = reader->at;
    for (uint64_t i = 0; i < 2 * (uint64_t)row.field_count && !reader->failed; i++) {
        (void)read_bytes32(reader, UINT32_MAX);
    }
    row.fields = (struct bytes){(const char *)fields, (size_t)(reader->at - fields)};
    return row;
}

int search_rows_decode(struct bytes part, struct meter *meter, struct buf *rows, uint64_t *total)
{
    struct reader reader;
    reader_init(&reader, part);
    while (reader_left(&reader) > sizeof(uint64_t) && !rows->failed) {
        const struct search_row row = read_row(&reader);
        if (!meter_spend(meter,
                         sizeof(row) / METER_STEP_BYTES + (reader.failed ? 0 : row.field_count))) {
            return TORC_ETOOBIG;
        }
        buf_append(rows, &row, sizeof(row));
    }
    const uint64_t matches = read_u64(&reader);
    *total += matches;
    return rows->failed          ? TORC_ENOMEM
           : matches > TOTAL_MAX ? TORC_ECORRUPT
                                 : reader_finish(&reader);
}
