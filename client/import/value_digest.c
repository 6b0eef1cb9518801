#include "client/import/value_digest.h"

#include "client/import/key_scan.h"
#include "client/rules/reply.h"
#include "rdb/rdb_timed_fields.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* The first piece is small, because the first pieces of many keys are requested at once. */
#define FIRST_ELEMENTS 128
#define LATER_ELEMENTS 2048
#define BYTES_PER_ELEMENT 512 /* for the pieces of a string */
#define ID_TEXT_SIZE (2 * DECIMAL_SIZE)

typedef void reading_step(struct value_reading *reading, const redisReply *reply);

struct value_type {
    const char *name;
    void (*ask)(struct value_reading *reading);
};

static uint64_t add_bytes(uint64_t digest, struct bytes bytes)
{
    return XXH3_64bits_withSeed(bytes.data, bytes.size, digest);
}

static uint64_t add_number(uint64_t digest, uint64_t number)
{
    return add_bytes(digest, (struct bytes){(const char *)&number, sizeof(number)});
}

/* 0 if the reply is not an array. */
static size_t count_of(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ARRAY ? reply->elements : 0;
}

static uint64_t add_texts(uint64_t digest, const redisReply *array, size_t from, size_t count)
{
    for (size_t i = from; i < from + count && i < count_of(array); i++) {
        digest = add_bytes(digest, reply_bytes(array->element[i]));
    }
    return digest;
}

static uint64_t next_piece(struct value_reading *reading, uint64_t unit)
{
    reading->wanted = unit * (reading->wanted == 0 ? FIRST_ELEMENTS : LATER_ELEMENTS);
    return reading->wanted;
}

/* ---- by index ---- */

/* `option` may be NULL. */
static void ask_range(struct value_reading *reading, const char *command, uint64_t unit,
                      const char *option)
{
    char first[DECIMAL_SIZE], last[DECIMAL_SIZE];
    const struct bytes argv[] = {
        bytes_of(command), reading->key, link_decimal(reading->position, first),
        link_decimal(reading->position + next_piece(reading, unit) - 1, last),
        bytes_of(option != NULL ? option : "")};
    link_put(reading->link, argv, option != NULL ? 5 : 4);
}

static void advance(struct value_reading *reading, uint64_t got)
{
    reading->position += got;
    if (got == reading->wanted) {
        reading->type->ask(reading);
    }
}

/* The header of a HyperLogLog caches the count, which PFCOUNT changes, so the digest skips that
 * part. */
static void take_string(struct value_reading *reading, const redisReply *reply)
{
    enum { CACHE_AT = 8, HEAD_SIZE = 16 };
    const struct bytes text = reply_bytes(reply);
    if (reading->position == 0 && text.size >= HEAD_SIZE && memcmp(text.data, "HYLL", 4) == 0) {
        reading->digest = add_bytes(add_bytes(0, (struct bytes){text.data, CACHE_AT}),
                                    bytes_after(text, HEAD_SIZE));
    } else {
        reading->digest = add_bytes(reading->digest, text);
    }
    advance(reading, text.size);
}

static void ask_string(struct value_reading *reading)
{
    ask_range(reading, "GETRANGE", BYTES_PER_ELEMENT, NULL);
    reading->step = take_string;
}

static void take_list(struct value_reading *reading, const redisReply *reply)
{
    reading->digest = add_texts(reading->digest, reply, 0, count_of(reply));
    advance(reading, count_of(reply));
}

static void ask_list(struct value_reading *reading)
{
    ask_range(reading, "LRANGE", 1, NULL);
    reading->step = take_list;
}

/* Servers differ in how they write a score. */
static void take_zset(struct value_reading *reading, const redisReply *reply)
{
    for (size_t i = 0; i + 1 < count_of(reply); i += 2) {
        const redisReply *text = reply->element[i + 1];
        double score = text->type == REDIS_REPLY_STRING ? strtod(text->str, NULL) : 0;
        score = score == 0 ? 0 : score; /* not -0 */
        reading->digest = add_bytes(add_texts(reading->digest, reply, i, 1),
                                    (struct bytes){(const char *)&score, sizeof(score)});
    }
    advance(reading, count_of(reply) / 2);
}

static void ask_zset(struct value_reading *reading)
{
    ask_range(reading, "ZRANGE", 1, "WITHSCORES");
    reading->step = take_zset;
}

/* ---- by cursor. Members arrive in any order, so their digests are summed. A member arrives twice
 * only if its table shrinks meanwhile; the caller then sees a difference, and reads the key again.
 * ---- */

static void ask_page(struct value_reading *reading, const char *command)
{
    char cursor[DECIMAL_SIZE], count[DECIMAL_SIZE];
    const struct bytes argv[] = {bytes_of(command), reading->key,
                                 link_decimal(reading->position, cursor), BYTES_LITERAL("COUNT"),
                                 link_decimal(next_piece(reading, 1), count)};
    link_put(reading->link, argv, 5);
}

static void turn_page(struct value_reading *reading)
{
    if (reading->position != 0) {
        reading->type->ask(reading);
    }
}

static void take_set(struct value_reading *reading, const redisReply *reply)
{
    if (key_scan_read_page(reply, &reading->position)) {
        for (size_t i = 0; i < reply->element[1]->elements; i++) {
            reading->digest += add_texts(0, reply->element[1], i, 1);
        }
        turn_page(reading);
    }
}

static void ask_set(struct value_reading *reading)
{
    ask_page(reading, "SSCAN");
    reading->step = take_set;
}

/* `at_ms` is a result of HPEXPIRETIME: -1 = no expiry, -2 = no such field. */
static void add_field(struct value_reading *reading, uint64_t digest, long long at_ms)
{
    if (at_ms != -1 && (at_ms < 0 || (uint64_t)at_ms < reading->horizon_ms)) {
        return;
    }
    reading->digest += digest;
    reading->expires_soon = false;
    if (at_ms != -1) {
        const bool too_late = (uint64_t)at_ms > RDB_FIELD_EXPIRY_MS_MAX;
        reading->field_expiries +=
            add_number(digest, too_late ? RDB_FIELD_EXPIRY_MS_MAX : (uint64_t)at_ms);
    }
}

static void take_field_expiries(struct value_reading *reading, const redisReply *reply)
{
    for (size_t i = 0; buf_size(&reading->kept) > 0; i++) {
        uint64_t digest;
        memcpy(&digest, buf_head(&reading->kept), sizeof(digest));
        buf_consume(&reading->kept, sizeof(digest));
        if (i < count_of(reply)) {
            add_field(reading, digest, reply->element[i]->integer);
        }
    }
    turn_page(reading);
}

static void take_hash(struct value_reading *reading, const redisReply *reply)
{
    if (!key_scan_read_page(reply, &reading->position)) {
        return;
    }
    const redisReply *pairs = reply->element[1];
    for (size_t i = 0; i + 1 < pairs->elements; i += 2) {
        const uint64_t digest = add_texts(0, pairs, i, 2);
        if (reading->asks_field_expiries) {
            buf_append(&reading->kept, &digest, sizeof(digest));
        } else {
            add_field(reading, digest, -1);
        }
    }
    if (buf_size(&reading->kept) > 0) {
        link_put_fields(reading->link, "HPEXPIRETIME", reading->key, pairs, 2);
        reading->step = take_field_expiries;
    } else {
        turn_page(reading);
    }
}

static void ask_hash(struct value_reading *reading)
{
    reading->expires_soon = reading->expires_soon || reading->wanted == 0;
    ask_page(reading, "HSCAN");
    reading->step = take_hash;
}

/* ---- streams: the last ID, the entries, the groups, and their pending entries. Delivery times and
 * counts are left out, because a source does not replicate all of them. ---- */

/* The ID at which the next piece begins; empty after the last piece. It is computed, because Redis
 * 6.0 has no exclusive range "(id". */
static struct bytes next_id(const struct value_reading *reading, const redisReply *rows,
                            char text[ID_TEXT_SIZE])
{
    const redisReply *last =
        count_of(rows) == reading->wanted ? rows->element[rows->elements - 1] : NULL;
    char *end = NULL;
    if (last == NULL || count_of(last) == 0 || last->element[0]->type != REDIS_REPLY_STRING) {
        return BYTES_LITERAL("");
    }
    uint64_t ms = strtoull(last->element[0]->str, &end, 10);
    const uint64_t sequence = strtoull(end + (*end == '-'), NULL, 10) + 1;
    if (sequence == 0 && ++ms == 0) {
        return BYTES_LITERAL("");
    }
    (void)snprintf(text, ID_TEXT_SIZE, "%" PRIu64 "-%" PRIu64, ms, sequence);
    return bytes_of(text);
}

static reading_step take_pending, take_entries;

/* The name of the next group to read. Each name in `kept` is preceded by its size. */
static struct bytes first_group(const struct value_reading *reading)
{
    struct bytes name = {.data = buf_head(&reading->kept) + sizeof(name.size)};
    memcpy(&name.size, buf_head(&reading->kept), sizeof(name.size));
    return name;
}

static void ask_pending(struct value_reading *reading, struct bytes from)
{
    char count[DECIMAL_SIZE];
    if (buf_size(&reading->kept) > 0 && !reading->kept.failed) {
        const struct bytes argv[] = {
            BYTES_LITERAL("XPENDING"), reading->key,
            first_group(reading),      from,
            BYTES_LITERAL("+"),        link_decimal(next_piece(reading, 1), count)};
        link_put(reading->link, argv, 6);
        reading->step = take_pending;
    }
}

static void take_pending(struct value_reading *reading, const redisReply *reply)
{
    char text[ID_TEXT_SIZE];
    for (size_t i = 0; i < count_of(reply); i++) {
        reading->digest = add_texts(reading->digest, reply->element[i], 0, 2); /* id and consumer */
    }
    const struct bytes from = next_id(reading, reply, text);
    if (from.size == 0) {
        const struct bytes name = first_group(reading);
        reading->digest = add_bytes(reading->digest, name);
        buf_consume(&reading->kept, sizeof(name.size) + name.size);
    }
    ask_pending(reading, from.size > 0 ? from : BYTES_LITERAL("-"));
}

static void take_groups(struct value_reading *reading, const redisReply *reply)
{
    for (size_t i = 0; i < count_of(reply); i++) {
        const struct bytes name = reply_bytes(reply_field(reply->element[i], "name"));
        reading->digest = add_bytes(
            reading->digest, reply_bytes(reply_field(reply->element[i], "last-delivered-id")));
        buf_append(&reading->kept, &name.size, sizeof(name.size));
        buf_append(&reading->kept, name.data, name.size);
    }
    ask_pending(reading, BYTES_LITERAL("-"));
}

static void ask_entries(struct value_reading *reading, struct bytes from)
{
    char count[DECIMAL_SIZE];
    const struct bytes argv[] = {BYTES_LITERAL("XRANGE"),
                                 reading->key,
                                 from,
                                 BYTES_LITERAL("+"),
                                 BYTES_LITERAL("COUNT"),
                                 link_decimal(next_piece(reading, 1), count)};
    link_put(reading->link, argv, 6);
    reading->step = take_entries;
}

static void take_entries(struct value_reading *reading, const redisReply *reply)
{
    char text[ID_TEXT_SIZE];
    for (size_t i = 0; i < count_of(reply); i++) {
        const redisReply *entry = reply->element[i];
        reading->digest = add_texts(reading->digest, entry, 0, 1);
        if (count_of(entry) == 2) {
            reading->digest =
                add_texts(reading->digest, entry->element[1], 0, count_of(entry->element[1]));
        }
    }
    const struct bytes from = next_id(reading, reply, text);
    if (from.size > 0) {
        ask_entries(reading, from);
    } else {
        link_put_words(reading->link, "XINFO GROUPS ?", reading->key);
        reading->step = take_groups;
    }
}

static void take_stream(struct value_reading *reading, const redisReply *reply)
{
    reading->digest = add_bytes(0, reply_bytes(reply_field(reply, "last-generated-id")));
    ask_entries(reading, BYTES_LITERAL("-"));
}

static void ask_stream(struct value_reading *reading)
{
    link_put_words(reading->link, "XINFO STREAM ?", reading->key);
    reading->step = take_stream;
}

/* ---- JSON documents ---- */

/* Each of these adds the token that begins at `at` to the digest, and returns the token's end. */

/* Servers differ in the case of the digits of an escape such as \u001f. */
static const char *add_json_string(uint64_t *digest, const char *at)
{
    size_t size = 1;
    while (at[size] != '\0' && at[size] != '"') {
        if (strncmp(at + size, "\\u", 2) == 0 && strnlen(at + size, 6) == 6) {
            char digits[5] = "";
            memcpy(digits, at + size + 2, 4);
            *digest = add_bytes(*digest, (struct bytes){at, size});
            *digest = add_number(*digest, strtoul(digits, NULL, 16));
            at += size + 6;
            size = 0;
        } else {
            size += at[size] == '\\' && at[size + 1] != '\0' ? 2 : 1;
        }
    }
    size += at[size] == '"';
    *digest = add_bytes(*digest, (struct bytes){at, size});
    return at + size;
}

/* Servers differ in how they write a number that has a fraction or an exponent, so the digest takes
 * the value of such a number instead of its text. */
static const char *add_json_number(uint64_t *digest, const char *at)
{
    const size_t size = strspn(at, "-+.eE0123456789");
    if (strspn(at, "-0123456789") == size) {
        *digest = add_bytes(*digest, (struct bytes){at, size});
    } else {
        const double number = strtod(at, NULL);
        *digest = add_bytes(*digest, (struct bytes){(const char *)&number, sizeof(number)});
    }
    return at + size;
}

static void take_json(struct value_reading *reading, const redisReply *reply)
{
    const char *at = reply->type == REDIS_REPLY_STRING ? reply->str : "";
    while (*at != '\0') {
        const size_t other = strcspn(at, "\"-0123456789");
        reading->digest = add_bytes(reading->digest, (struct bytes){at, other});
        at += other;
        if (*at != '\0') {
            at = (*at == '"' ? add_json_string : add_json_number)(&reading->digest, at);
        }
    }
}

static void ask_json(struct value_reading *reading)
{
    link_put_words(reading->link, "JSON.GET ?", reading->key);
    reading->step = take_json;
}

/* ---- Bloom filters. The filters of Redis are never imported, so only those of another Torc can be
 * equal. ---- */

static void take_bloom(struct value_reading *reading, const redisReply *reply)
{
    if (count_of(reply) == 2 && reply->element[0]->integer != 0) {
        reading->digest = add_texts(reading->digest, reply, 1, 1);
        reading->position = (uint64_t)reply->element[0]->integer;
        reading->type->ask(reading);
    }
}

static void ask_bloom(struct value_reading *reading)
{
    char cursor[DECIMAL_SIZE];
    const struct bytes argv[] = {BYTES_LITERAL("BF.SCANDUMP"), reading->key,
                                 link_decimal(reading->position, cursor)};
    link_put(reading->link, argv, 3);
    reading->step = take_bloom;
}

/* ---- all types ---- */

const struct value_type *value_type_of(struct bytes name)
{
    static const struct value_type types[] = {
        {"string", ask_string},  {"list", ask_list},       {"set", ask_set},
        {"hash", ask_hash},      {"zset", ask_zset},       {"stream", ask_stream},
        {"ReJSON-RL", ask_json}, {"MBbloom--", ask_bloom},
    };
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        if (bytes_equal(name, bytes_of(types[i].name))) {
            return &types[i];
        }
    }
    return NULL;
}

void value_reading_begin(struct value_reading *reading)
{
    reading->type->ask(reading);
}

static bool shows_change(const redisReply *error)
{
    return reply_is_error(error, "WRONGTYPE") || reply_is_error(error, "ERR no such key") ||
           reply_is_error(error, "NOGROUP") || reply_is_error(error, "ERR not found");
}

int value_reading_continue(struct value_reading *reading)
{
    reading_step *step = reading->step;
    redisReply *reply = NULL;
    int result = link_next(reading->link, &reply);
    reading->step = NULL;
    if (result == TORC_OK && reply->type != REDIS_REPLY_ERROR) {
        step(reading, reply);
    } else if (result == TORC_OK && !shows_change(reply)) {
        result = link_fail_reply(reading->link, "to read a value", reply);
    }
    torc_reply_free(reply);
    return reading->kept.failed ? job_fail_memory(reading->link->job) : result;
}

void value_reading_deinit(struct value_reading *reading)
{
    buf_deinit(&reading->kept);
}
