#include "node/index/results/search_reply.h"

#include "base/error.h"
#include "node/index/results/metered_sort.h"
#include "node/index/results/search_rows.h"
#include "node/resp/number.h"

#include <stdlib.h>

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

static int compare_nearness(const void *a, const void *b, void *context)
{
    (void)context;
    return hit_compare_nearness(&((const struct search_row *)a)->hit,
                                &((const struct search_row *)b)->hit);
}

/* Sorts the rows. For a KNN query, only the k nearest of all nodes are hits. False if the meter has
 * refused. */
static bool choose_page(struct page *page, struct metered_sort rows, struct meter *meter)
{
    const struct search_options *options = page->options;
    if (options->query.has_knn && rows.count > options->query.knn.k) {
        rows.compare = compare_nearness;
        if (!metered_sort(rows, meter)) {
            return false;
        }
        rows.count = options->query.knn.k;
    }
    page->total = options->query.has_knn ? rows.count : page->total;
    if (rows.count <= options->offset) {
        return true;
    }
    struct hit_order order = search_hit_order(options);
    rows.compare = compare_rows;
    rows.context = &order;
    page->rows = (struct search_row *)rows.items + options->offset;
    page->count = rows.count - options->offset < options->limit ? rows.count - options->offset
                                                                : options->limit;
    return metered_sort(rows, meter);
}

int search_reply(const struct search_options *options, const struct bytes *parts, size_t part_count,
                 struct meter *meter, struct reply_writer *reply)
{
    struct buf rows = {0};
    struct page page = {.options = options};
    size_t size = 0;
    int result = TORC_OK;
    for (size_t i = 0; i < part_count && result == TORC_OK; i++) {
        size += parts[i].size;
        result = search_rows_decode(parts[i], meter, &rows, &page.total);
    }
    const struct metered_sort sort = {.items = buf_head(&rows),
                                      .count = buf_size(&rows) / sizeof(struct search_row),
                                      .item_size = sizeof(struct search_row),
                                      .text_bytes = size};
    if (result == TORC_OK && !choose_page(&page, sort, meter)) {
        result = TORC_ETOOBIG;
    }
    if (result == TORC_OK) {
        reply->protocol == 3 ? reply_resp3(&page, reply) : reply_resp2(&page, reply);
    }
    buf_deinit(&rows);
    return result;
}

/* ---- FT.TAGVALS ---- */

static int compare_tags(const void *a, const void *b, void *context)
{
    (void)context;
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static int decode_tags(struct bytes part, struct meter *meter, struct buf *tags)
{
    struct reader reader;
    reader_init(&reader, part);
    while (reader_left(&reader) > 0) {
        const struct bytes tag = read_bytes32(&reader, UINT32_MAX);
        buf_append(tags, &tag, sizeof(tag));
        if (!meter_spend(meter, 1)) {
            return TORC_ETOOBIG;
        }
    }
    return tags->failed ? TORC_ENOMEM : reader_finish(&reader);
}

static void reply_distinct(struct bytes *tags, size_t count, struct reply_writer *reply)
{
    size_t distinct = 0;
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
    struct metered_sort sort = {.item_size = sizeof(struct bytes), .compare = compare_tags};
    int result = TORC_OK;
    for (size_t i = 0; i < part_count && result == TORC_OK; i++) {
        sort.text_bytes += parts[i].size;
        result = decode_tags(parts[i], meter, &tags);
    }
    sort.items = buf_head(&tags);
    sort.count = buf_size(&tags) / sizeof(struct bytes);
    if (result == TORC_OK && !metered_sort(sort, meter)) {
        result = TORC_ETOOBIG;
    }
    if (result == TORC_OK) {
        reply_distinct(sort.items, sort.count, reply);
    }
    buf_deinit(&tags);
    return result;
}
