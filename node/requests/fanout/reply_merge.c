#include "node/requests/fanout/reply_merge.h"

#include "base/prng.h"
#include "base/text.h"
#include "node/requests/fanout/scan_merge.h"
#include "node/resp/element.h"

#include <stdlib.h>
#include <string.h>

/* Consumes the first line of a reply, and returns its number. An error counts as 0. */
static int64_t take_number(struct buf *reply)
{
    struct bytes body = {NULL, 0};
    const int64_t number = part_is_error(reply) ? 0 : element_number(buf_bytes(reply), &body);
    buf_consume(reply, buf_size(reply) - body.size);
    return number;
}

static bool begins_with(const struct buf *reply, const char *prefix)
{
    return bytes_begin_with(buf_bytes(reply), bytes_of(prefix));
}

static void append(struct reply_writer *writer, const struct buf *reply)
{
    buf_append(writer->out, buf_head(reply), buf_size(reply));
}

static int64_t take_sum(const struct part_replies *parts)
{
    int64_t sum = 0;
    for (size_t i = 0; i < parts->count; i++) {
        sum += take_number(&parts->items[i]);
    }
    return sum;
}

static void write_ok(const struct part_replies *parts, struct reply_writer *writer)
{
    (void)parts;
    reply_ok(writer);
}

static void write_sum(const struct part_replies *parts, struct reply_writer *writer)
{
    reply_integer(writer, take_sum(parts));
}

static void write_arrays(const struct part_replies *parts, struct reply_writer *writer)
{
    reply_array(writer, (size_t)take_sum(parts));
    for (size_t i = 0; i < parts->count; i++) {
        append(writer, &parts->items[i]);
    }
}

void reply_merge_ahead(struct part_replies *parts, size_t ready, struct reply_writer *writer)
{
    while (parts->begun_parts < ready && !part_is_error(&parts->items[parts->begun_parts])) {
        if (parts->begun_parts == 0) {
            reply_array(writer, parts->key_count);
        }
        (void)take_number(&parts->items[parts->begun_parts++]);
    }
    while (parts->merged_keys < parts->key_count &&
           parts->part_of[parts->merged_keys] < parts->begun_parts) {
        struct buf *part = &parts->items[parts->part_of[parts->merged_keys++]];
        const size_t size = element_size(buf_bytes(part));
        buf_append_consuming(writer->out, buf_head(part), size);
        buf_consume(part, size);
        buf_trim(part, 0);
    }
}

/* Each part has the strings of its keys, in their order. */
static void write_by_key(const struct part_replies *parts, struct reply_writer *writer)
{
    if (parts->count != parts->key_count || parts->begun_parts > 0) {
        struct part_replies rest = *parts;
        reply_merge_ahead(&rest, rest.count, writer);
        return;
    }
    /* Each part has one key, so nothing has to be parsed. */
    const size_t one = strlen("*1\r\n");
    reply_array(writer, parts->key_count);
    for (size_t i = 0; i < parts->count; i++) {
        const struct buf *part = &parts->items[parts->part_of[i]];
        const size_t size = buf_size(part);
        buf_append_consuming(writer->out, buf_head(part) + one, size > one ? size - one : 0);
    }
}

static void write_texts(const struct part_replies *parts, struct reply_writer *writer)
{
    struct buf text = {0};
    for (size_t i = 0; i < parts->count; i++) {
        struct buf *part = &parts->items[i];
        const size_t skipped = begins_with(part, "=") ? strlen("txt:") : 0;
        const int64_t size = take_number(part);
        if (size > (int64_t)skipped && (uint64_t)size <= buf_size(part)) {
            buf_append(&text, buf_head(part) + skipped, (size_t)size - skipped);
        }
    }
    if (text.failed) {
        reply_error(writer, "ERR out of memory");
    } else {
        reply_verbatim(writer, "txt", buf_bytes(&text));
    }
    buf_deinit(&text);
}

static void write_ok_or_sum(const struct part_replies *parts, struct reply_writer *writer)
{
    for (size_t i = 0; i < parts->count; i++) {
        if (begins_with(&parts->items[i], "+")) {
            reply_ok(writer);
            return;
        }
    }
    reply_integer(writer, take_sum(parts));
}

static int64_t take_largest(const struct part_replies *parts)
{
    int64_t largest = 0;
    for (size_t i = 0; i < parts->count; i++) {
        const int64_t number = take_number(&parts->items[i]);
        largest = number > largest ? number : largest;
    }
    return largest;
}

static void write_largest(const struct part_replies *parts, struct reply_writer *writer)
{
    const size_t count = (size_t)take_largest(parts);
    reply_array(writer, count);
    for (size_t i = 0; i < count; i++) {
        reply_integer(writer, take_largest(parts));
    }
}

/* Consumes a bulk string, which stays valid. False: there is none, and the reply is at its end. */
static bool take_string(struct buf *reply, struct bytes *string)
{
    const size_t size = element_size(buf_bytes(reply));
    const bool found = reply_read_bulk((struct bytes){buf_head(reply), size}, string);
    buf_consume(reply, found ? size : buf_size(reply));
    return found;
}

static void write_union(const struct part_replies *parts, struct reply_writer *writer)
{
    const int64_t sum = take_sum(parts);
    const size_t announced = sum > 0 ? (size_t)sum : 0;
    struct bytes *names = calloc(announced + 1, sizeof(*names));
    size_t count = 0;
    size_t kept = 0;
    if (names == NULL) {
        reply_error(writer, "ERR out of memory");
        return;
    }
    for (size_t i = 0; i < parts->count; i++) {
        while (count < announced && take_string(&parts->items[i], &names[count])) {
            count++;
        }
    }
    qsort(names, count, sizeof(*names), text_order);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || !bytes_equal(names[kept - 1], names[i])) {
            names[kept++] = names[i];
        }
    }
    reply_array(writer, kept);
    for (size_t i = 0; i < kept; i++) {
        reply_bulk(writer, names[i]);
    }
    free(names);
}

/* Each part has the same names in the same order, each followed by an integer. */
static void write_counts(const struct part_replies *parts, struct reply_writer *writer)
{
    const size_t count = (size_t)take_largest(parts) / 2;
    reply_array(writer, 2 * count);
    for (size_t i = 0; i < count; i++) {
        struct bytes name = {"", 0};
        for (size_t part = 0; part < parts->count; part++) {
            (void)take_string(&parts->items[part], &name);
        }
        reply_bulk(writer, name);
        reply_integer(writer, take_sum(parts));
    }
}

/* Picks one of the replies that are strings. `prng` NULL: the first. */
static void pick_string(const struct part_replies *parts, struct prng *prng,
                        struct reply_writer *writer)
{
    const struct buf *picked = NULL;
    uint64_t sum = 0;
    for (size_t i = 0; i < parts->count; i++) {
        const struct buf *part = &parts->items[i];
        if (begins_with(part, "$") && !begins_with(part, "$-")) {
            const uint64_t weight = parts->weights == NULL ? 1 : parts->weights[i] + 1;
            sum += weight;
            if (picked == NULL || (prng != NULL && prng_below(prng, sum) < weight)) {
                picked = part;
            }
        }
    }
    picked == NULL ? reply_null(writer) : append(writer, picked);
}

static void write_first(const struct part_replies *parts, struct reply_writer *writer)
{
    pick_string(parts, NULL, writer);
}

static void write_random(const struct part_replies *parts, struct reply_writer *writer)
{
    pick_string(parts, parts->prng, writer);
}

static void write_scan(const struct part_replies *parts, struct reply_writer *writer)
{
    scan_merge(parts->groups, parts->page_size, parts->items, parts->count, writer);
}

const struct reply_merge merge_ok = {.write = write_ok};
const struct reply_merge merge_sum = {.write = write_sum};
const struct reply_merge merge_ok_or_sum = {.write = write_ok_or_sum};
const struct reply_merge merge_by_key = {.write = write_by_key, .may_take_long = true};
const struct reply_merge merge_arrays = {.write = write_arrays, .may_take_long = true};
const struct reply_merge merge_union = {.write = write_union};
const struct reply_merge merge_largest = {.write = write_largest};
const struct reply_merge merge_counts = {.write = write_counts};
const struct reply_merge merge_texts = {.write = write_texts};
const struct reply_merge merge_first = {.write = write_first};
const struct reply_merge merge_random = {.write = write_random, .needs_weights = true};
const struct reply_merge merge_scan = {.write = write_scan};

/* The error that is the reply to the whole command; NULL: there is none. */
static const struct buf *find_error(const struct part_replies *parts)
{
    const struct buf *error = NULL;
    for (size_t i = parts->begun_parts; i < parts->count; i++) {
        const struct buf *part = &parts->items[(parts->own + i) % parts->count];
        if (!part_is_error(part)) {
            if (parts->route == ROUTE_ALL_NODES) {
                return NULL;
            }
        } else if (error == NULL || begins_with(error, "-NOTBUSY")) {
            error = part; /* for SCRIPT KILL, any other error says more than -NOTBUSY */
        }
    }
    return error;
}

void reply_merge(const struct part_replies *parts, struct reply_writer *writer)
{
    const struct buf *error = find_error(parts);
    if (error != NULL) {
        if (parts->begun_parts > 0) {
            buf_reset(writer->out, 0);
        }
        buf_size(error) == 0 ? reply_error(writer, "ERR out of memory") : append(writer, error);
        return;
    }
    parts->merge->write(parts, writer);
}
