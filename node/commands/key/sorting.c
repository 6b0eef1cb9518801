#include "node/commands/key/sorting.h"

#include "base/limits.h"
#include "node/commands/common.h"
#include "node/commands/key_options.h"
#include "node/resp/number.h"
#include "node/store/algorithms/partial_sort.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

static_assert(sizeof(struct bytes) <= SORT_COPIED_MAX, "a borrowed text fits the room of a copy");

static struct sort_text text_of(struct bytes bytes)
{
    struct sort_text text = {.size = SORT_COPIED_MAX + 1};
    if (bytes.data != NULL && bytes.size <= SORT_COPIED_MAX) {
        memcpy(text.room, bytes.data, bytes.size);
        text.size = (uint8_t)bytes.size;
    } else {
        memcpy(text.room, &bytes, sizeof(bytes));
    }
    return text;
}

/* Valid until the item moves. */
static struct bytes text_bytes(const struct sort_text *text)
{
    struct bytes bytes = {text->room, text->size};
    if (text->size > SORT_COPIED_MAX) {
        memcpy(&bytes, text->room, sizeof(bytes));
    }
    return bytes;
}

static bool memory_ok(struct call *call, bool ok)
{
    if (!ok) {
        call_reply_no_memory(call);
    }
    return ok;
}

/* SORT key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE key] */
bool sorting_parse(struct sorting *sorting, struct call *call)
{
    *sorting = (struct sorting){.limit = -1};
    for (size_t i = 2; i < call->argc; i++) {
        if (call_argument_is(call, i, "asc") || call_argument_is(call, i, "desc")) {
            sorting->descending = call_argument_is(call, i, "desc");
        } else if (call_argument_is(call, i, "alpha")) {
            sorting->alpha = true;
        } else if (option_is(call, i, "limit", 2)) {
            if (!call_argument_int64(call, i + 1, &sorting->offset) ||
                !call_argument_int64(call, i + 2, &sorting->limit)) {
                return false;
            }
            i += 2;
        } else if (option_is(call, i, "store", 1) &&
                   (call->command->flags & COMMAND_KEY_STORE) != 0) {
            sorting->store = ++i;
        } else if (option_is(call, i, "by", 1)) {
            struct key_pattern pattern;
            sorting->by = call->argv[++i];
            sorting->unsorted = sorting->unsorted || !key_pattern_parse(sorting->by, &pattern);
        } else if (option_is(call, i, "get", 1)) {
            buf_append(&sorting->gets, &call->argv[++i], sizeof(struct bytes));
        } else {
            call_reply_syntax_error(call);
            return false;
        }
    }
    if (sorting->unsorted) {
        sorting->by.size = 0;
    }
    return memory_ok(call, !sorting->gets.failed) && store_key_ok(call, sorting->store);
}

void sorting_drop_items(struct sorting *sorting)
{
    free(sorting->items);
    free(sorting->values);
    sorting->items = NULL;
    sorting->values = NULL;
}

void sorting_deinit(struct sorting *sorting)
{
    buf_deinit(&sorting->gets);
    buf_deinit(&sorting->key);
    sorting_drop_items(sorting);
}

size_t sorting_window(const struct sorting *sorting, size_t total, size_t *first)
{
    const uint64_t offset = sorting->offset < 0 ? 0 : (uint64_t)sorting->offset;
    *first = offset < total ? (size_t)offset : total;
    const size_t rest = total - *first;
    return sorting->limit >= 0 && (uint64_t)sorting->limit < rest ? (size_t)sorting->limit : rest;
}

bool sorting_reserve(struct sorting *sorting, struct call *call, size_t count)
{
    const size_t size = (count + 1) * sizeof(*sorting->items);
    return allocation_ok(call, size) && !call_defer_memory(call, size) &&
           memory_ok(call, (sorting->items = malloc(size)) != NULL);
}

void sorting_add(struct sorting *sorting, struct bytes element)
{
    assert(sorting->count <= UINT32_MAX);
    const struct sort_text text = text_of(element);
    sorting->items[sorting->count] =
        (struct sort_item){.position = (uint32_t)sorting->count, .element = text, .weight = text};
    sorting->count++;
}

/* Replaces *value, an element, by what the pattern names with it. False: the meter has stopped the
 * call. */
static bool look_up(struct sorting *sorting, struct call *call, const struct key_pattern *pattern,
                    sort_lookup *lookup, void *context, struct bytes *value)
{
    struct buf *key = &sorting->key;
    const size_t size = pattern->prefix.size + value->size + pattern->suffix.size;
    if (!meter_spend(call_meter(call),
                     METER_MEMBER_STEPS + (size + pattern->field.size) / METER_STEP_BYTES)) {
        return false;
    }
    buf_consume(key, buf_size(key));
    buf_append(key, pattern->prefix.data, pattern->prefix.size);
    buf_append(key, value->data, value->size);
    buf_append(key, pattern->suffix.data, pattern->suffix.size);
    *value = key->failed
                 ? (struct bytes){NULL, 0}
                 : lookup(context, size == 0 ? BYTES_LITERAL("") : buf_bytes(key), pattern->field);
    return true;
}

bool sorting_weigh(struct sorting *sorting, struct call *call, sort_lookup *lookup, void *context)
{
    struct key_pattern pattern;
    uint64_t size = 0;
    const bool has_weights = key_pattern_parse(sorting->by, &pattern);
    for (size_t i = 0; has_weights && i < sorting->count; i++) {
        struct sort_item *item = &sorting->items[i];
        struct bytes weight = text_bytes(&item->element);
        if (!look_up(sorting, call, &pattern, lookup, context, &weight)) {
            return false;
        }
        item->weight = text_of(weight);
        size += weight.size;
    }
    /* All elements may name one large value, and nothing can stop the sort once it has begun. */
    if (size > SORT_RESULT_SIZE_MAX) {
        reply_error(call->reply, "ERR the weights of SORT would exceed %u MiB",
                    SORT_RESULT_SIZE_MAX >> 20);
        return false;
    }
    return !call_defer_bytes(call, size) && memory_ok(call, !sorting->key.failed);
}

/* ---- the order ---- */

/* Laxer than other numbers, as in Redis: empty means 0, and white space may lead. */
static bool parse_weight(struct bytes text, double *out)
{
    int64_t integer;
    if (parse_int64(text, &integer)) { /* common, and much faster */
        *out = (double)integer;
        return true;
    }
    while (text.size > 1 && isspace((unsigned char)text.data[0])) {
        text = bytes_after(text, 1);
    }
    *out = 0;
    return text.size == 0 || parse_double(text, out);
}

static int by_score(const void *left, const void *right)
{
    const struct sort_item *a = left, *b = right;
    if (a->score < b->score || a->score > b->score) {
        return a->score < b->score ? -1 : 1;
    }
    return bytes_compare(text_bytes(&a->element), text_bytes(&b->element));
}

static int by_score_descending(const void *a, const void *b)
{
    return by_score(b, a);
}

/* Missing weights are the least. Equal ones keep their order, in both directions. */
static int compare_texts(const struct sort_item *a, const struct sort_item *b, int direction)
{
    const struct bytes left = text_bytes(&a->weight), right = text_bytes(&b->weight);
    int order = (left.data != NULL) - (right.data != NULL);
    order = order != 0 ? order : bytes_compare(left, right);
    if (order != 0) {
        return order < 0 ? -direction : direction;
    }
    return (a->position > b->position) - (a->position < b->position);
}

static int by_text(const void *a, const void *b)
{
    return compare_texts(a, b, 1);
}

static int by_text_descending(const void *a, const void *b)
{
    return compare_texts(a, b, -1);
}

bool sorting_order(struct sorting *sorting, struct call *call)
{
    static int (*const orders[2][2])(const void *, const void *) = {{by_score, by_score_descending},
                                                                    {by_text, by_text_descending}};
    struct sort_item *items = sorting->items;
    size_t first;
    const size_t count = sorting_window(sorting, sorting->count, &first);
    if (!sorting->unsorted) {
        for (size_t i = 0; i < sorting->count && !sorting->alpha; i++) {
            double score;
            if (!parse_weight(text_bytes(&items[i].weight), &score)) {
                reply_error(call->reply, "ERR One or more scores can't be converted into double");
                return false;
            }
            items[i].score = score;
        }
        const size_t memory = partial_sort_memory(sorting->count, sizeof(*items), first + count);
        if (call_defer_memory(call, memory)) {
            return false;
        }
        partial_sort(items, sorting->count, sizeof(*items), first + count,
                     orders[sorting->alpha][sorting->descending]);
    }
    memmove(items, items + first, count * sizeof(*items));
    sorting->count = count;
    return true;
}

/* ---- the result ---- */

/* A short request can ask for a value many times. */
static bool result_ok(struct call *call, uint64_t size)
{
    if (size > SORT_RESULT_SIZE_MAX) {
        reply_error(call->reply, "ERR the result of SORT would exceed %u MiB; use LIMIT",
                    SORT_RESULT_SIZE_MAX >> 20);
        return false;
    }
    return allocation_ok(call, size) && !call_defer_memory(call, size);
}

bool sorting_project(struct sorting *sorting, struct call *call, sort_lookup *lookup, void *context)
{
    const struct bytes itself = BYTES_LITERAL("#");
    const bool has_gets = sorting_get_count(sorting) > 0;
    const struct bytes *gets = has_gets ? (const void *)buf_head(&sorting->gets) : &itself;
    const size_t columns = has_gets ? sorting_get_count(sorting) : 1;
    sorting->value_count = sorting->count * columns;
    sorting->result_size = (sorting->value_count + 1) * sizeof(struct bytes);
    if (sorting->values == NULL &&
        (!result_ok(call, sorting->result_size) ||
         !memory_ok(call, (sorting->values = malloc(sorting->result_size)) != NULL))) {
        return false;
    }
    for (size_t column = 0; column < columns; column++) {
        struct key_pattern pattern;
        const bool names_keys = key_pattern_parse(gets[column], &pattern);
        for (size_t i = 0; i < sorting->count; i++) {
            struct bytes value = text_bytes(&sorting->items[i].element);
            if (names_keys && !look_up(sorting, call, &pattern, lookup, context, &value)) {
                return false;
            }
            if (!names_keys && !bytes_equal(gets[column], itself)) {
                value = (struct bytes){NULL, 0};
            }
            sorting->values[i * columns + column] = value;
            sorting->result_size += value.size;
        }
    }
    return memory_ok(call, !sorting->key.failed) && result_ok(call, sorting->result_size);
}

void sorting_reply(const struct sorting *sorting, struct call *call)
{
    reply_array(call->reply, sorting->value_count);
    for (size_t i = 0; i < sorting->value_count; i++) {
        const struct bytes value = sorting->values[i];
        value.data == NULL ? reply_null(call->reply) : reply_bulk(call->reply, value);
    }
}
