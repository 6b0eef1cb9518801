#include "node/index/results/search_reply.h"

#include "base/error.h"
#include "node/index/results/search_rows.h"
#include "node/resp/number.h"

#include <stdlib.h>

#define STEP_BYTES 32     /* of a part: so many are decoded and copied in one step of work */
#define STEPS_PER_SORT 16 /* of one item */

struct hit_order search_hit_order(const struct search_options *options)
{
    const enum search_order_kind kind = options->order.kind;
    return (struct hit_order){.kind = kind == SEARCH_BY_FIELD      ? HITS_BY_FIELD
                                      : kind == SEARCH_BY_DISTANCE ? HITS_BY_DISTANCE
                                                                   : HITS_BY_SCORE,
                              .position = options->order.index,
                              .descending = options->order.descending};
}

/* ---- FT.SEARCH ---- */

/* The rows that the client gets. */
struct page {
    const struct search_options *options;
    const struct search_row *rows;
    size_t count;
    uint64_t total;
};

static void reply_fields(const struct search_row *row, struct reply_writer *reply)
{
    struct reader reader;
    reader_init(&reader, row->fields);
    reply_map(reply, row->field_count);
    while (reader_left(&reader) > 0) {
        reply_bulk(reply, read_bytes32(&reader, UINT32_MAX));
    }
}

/* As in Redis, "#" marks a number and "$" a text. */
static void reply_sort_key(const struct sort_value *value, struct reply_writer *reply)
{
    char text[NUMBER_DOUBLE_SIZE];
    if (value->kind == SORT_VALUE_NUMBER) {
        reply_bulk_joined(reply, BYTES_LITERAL("#"),
                          (struct bytes){text, format_double(text, value->number)});
    } else if (value->kind == SORT_VALUE_TEXT) {
        reply_bulk_joined(reply, BYTES_LITERAL("$"), value->text);
    } else {
        reply_null(reply);
    }
}

/* In RESP3 each value of a hit has a name. */
static void reply_name(struct reply_writer *reply, const char *name)
{
    if (reply->protocol == 3) {
        reply_simple(reply, name);
    }
}

static void reply_values(const struct search_options *options, const struct search_row *row,
                         struct reply_writer *reply)
{
    reply_name(reply, "id");
    reply_bulk(reply, row->hit.key);
    if (options->with_scores) {
        reply_name(reply, "score");
        reply_double(reply, row->hit.score);
    }
    if (options->with_sort_keys) {
        reply_name(reply, "sortkey");
        reply_sort_key(&row->hit.sort, reply);
    }
    if (!options->no_content) {
        reply_name(reply, "extra_attributes");
        reply_fields(row, reply);
    }
}

static size_t values_per_row(const struct search_options *options)
{
    return (size_t)1 + options->with_scores + options->with_sort_keys + !options->no_content;
}

static void reply_resp2(const struct page *page, struct reply_writer *reply)
{
    reply_array(reply, 1 + page->count * values_per_row(page->options));
    reply_integer(reply, (int64_t)page->total);
    for (size_t i = 0; i < page->count; i++) {
        reply_values(page->options, &page->rows[i], reply);
    }
}

/* Redis has the empty arrays too, and clients look for them. */
static void reply_resp3(const struct page *page, struct reply_writer *reply)
{
    reply_map(reply, 5);
    reply_simple(reply, "attributes");
    reply_array(reply, 0);
    reply_simple(reply, "format");
    reply_simple(reply, "STRING");
    reply_simple(reply, "results");
    reply_array(reply, page->count);
    for (size_t i = 0; i < page->count; i++) {
        reply_map(reply, values_per_row(page->options) + 1);
        reply_values(page->options, &page->rows[i], reply);
        reply_simple(reply, "values");
        reply_array(reply, 0);
    }
    reply_simple(reply, "total_results");
    reply_integer(reply, (int64_t)page->total);
    reply_simple(reply, "warning");
    reply_array(reply, 0);
}

static int compare_rows(const void *a, const void *b, void *order)
{
    return hit_compare(order, &((const struct search_row *)a)->hit,
                       &((const struct search_row *)b)->hit);
}

static int compare_nearness(const void *a, const void *b)
{
    return hit_compare_nearness(&((const struct search_row *)a)->hit,
                                &((const struct search_row *)b)->hit);
}

/* Sorts the rows. For a KNN query, only the k nearest of all nodes are hits. */
static struct page choose_page(const struct search_options *options, struct search_row *rows,
                               size_t count, uint64_t total)
{
    if (options->query.has_knn && count > options->query.knn.k) {
        qsort(rows, count, sizeof(*rows), compare_nearness);
        count = options->query.knn.k;
    }
    struct page page = {.options = options, .total = options->query.has_knn ? count : total};
    if (count > options->offset) {
        struct hit_order order = search_hit_order(options);
        qsort_r(rows, count, sizeof(*rows), compare_rows, &order);
        count -= options->offset;
        page.rows = rows + options->offset;
        page.count = count < options->limit ? count : options->limit;
    }
    return page;
}

int search_reply(const struct search_options *options, const struct bytes *parts, size_t part_count,
                 struct meter *meter, struct reply_writer *reply)
{
    struct buf rows = {0};
    uint64_t total = 0;
    int result = TORC_OK;
    for (size_t i = 0; i < part_count && result == TORC_OK; i++) {
        result = meter_spend(meter, parts[i].size / STEP_BYTES)
                     ? search_rows_decode(parts[i], &rows, &total)
                     : TORC_ETOOBIG;
    }
    const size_t count = buf_size(&rows) / sizeof(struct search_row);
    if (result == TORC_OK && !meter_spend(meter, count * STEPS_PER_SORT)) {
        result = TORC_ETOOBIG;
    }
    if (result == TORC_OK) {
        const struct page page = choose_page(options, (void *)buf_head(&rows), count, total);
        reply->protocol == 3 ? reply_resp3(&page, reply) : reply_resp2(&page, reply);
    }
    buf_deinit(&rows);
    return result;
}

/* ---- FT.TAGVALS ---- */

static int compare_tags(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static int decode_tags(struct bytes part, struct meter *meter, struct buf *tags)
{
    struct reader reader;
    reader_init(&reader, part);
    while (reader_left(&reader) > 0) {
        const struct bytes tag = read_bytes32(&reader, UINT32_MAX);
        buf_append(tags, &tag, sizeof(tag));
        if (!meter_spend(meter, STEPS_PER_SORT + tag.size / STEP_BYTES)) {
            return TORC_ETOOBIG;
        }
    }
    return tags->failed ? TORC_ENOMEM : reader_finish(&reader);
}

static void reply_distinct(struct bytes *tags, size_t count, struct reply_writer *reply)
{
    size_t distinct = 0;
    if (count > 0) {
        qsort(tags, count, sizeof(*tags), compare_tags);
    }
    for (size_t i = 0; i < count; i++) {
        if (distinct == 0 || !bytes_equal(tags[i], tags[distinct - 1])) {
            tags[distinct++] = tags[i];
        }
    }
    reply_set(reply, distinct);
    for (size_t i = 0; i < distinct; i++) {
        reply_bulk(reply, tags[i]);
    }
}

int tag_values_reply(const struct bytes *parts, size_t part_count, struct meter *meter,
                     struct reply_writer *reply)
{
    struct buf tags = {0};
    int result = TORC_OK;
    for (size_t i = 0; i < part_count && result == TORC_OK; i++) {
        result = decode_tags(parts[i], meter, &tags);
    }
    if (result == TORC_OK) {
        reply_distinct((void *)buf_head(&tags), buf_size(&tags) / sizeof(struct bytes), reply);
    }
    buf_deinit(&tags);
    return result;
}
