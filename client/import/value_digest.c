#include "client/import/value_digest.h"

#include "client/rules/reply.h"

#include <stdlib.h>
#include <xxhash.h>

static uint64_t add_bytes(uint64_t digest, struct bytes bytes)
{
    return XXH3_64bits_withSeed(bytes.data, bytes.size, digest);
}

/* Of a reply that may be anything. */
static size_t count_of(const redisReply *reply)
{
    return reply != NULL && reply->type == REDIS_REPLY_ARRAY ? reply->elements : 0;
}

static uint64_t add_texts(uint64_t digest, const redisReply *array, size_t from, size_t count)
{
    for (size_t i = from; i < from + count && i < count_of(array); i++) {
        digest = add_bytes(digest, reply_bytes(array->element[i]));
    }
    return digest;
}

/* A HyperLogLog's head has a cached count, which reading it changes. */
static uint64_t digest_string(const redisReply *reply)
{
    enum { CACHE_AT = 8, HEAD_SIZE = 16 };
    const struct bytes text = reply_bytes(reply);
    if (text.size < HEAD_SIZE || memcmp(text.data, "HYLL", 4) != 0) {
        return add_bytes(0, text);
    }
    return add_bytes(add_bytes(0, (struct bytes){text.data, CACHE_AT}),
                     (struct bytes){text.data + HEAD_SIZE, text.size - HEAD_SIZE});
}

static uint64_t digest_list(const redisReply *reply)
{
    return add_texts(0, reply, 0, count_of(reply));
}

/* Of groups of so many texts, in any order. */
static uint64_t sum_of(const redisReply *reply, size_t group)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < count_of(reply); i += group) {
        sum += add_texts(0, reply, i, group);
    }
    return sum;
}

static uint64_t digest_set(const redisReply *reply)
{
    return sum_of(reply, 1);
}

static uint64_t digest_hash(const redisReply *reply)
{
    return sum_of(reply, 2);
}

/* Servers differ in how they write a score. */
static uint64_t digest_zset(const redisReply *reply)
{
    uint64_t digest = 0;
    for (size_t i = 0; i + 1 < count_of(reply); i += 2) {
        const redisReply *text = reply->element[i + 1];
        double score = text->type == REDIS_REPLY_STRING ? strtod(text->str, NULL) : 0;
        score = score == 0 ? 0 : score; /* not -0 */
        digest = add_texts(digest, reply, i, 1);
        digest = add_bytes(digest, (struct bytes){(const char *)&score, sizeof(score)});
    }
    return digest;
}

/* Of names and values in turn. NULL: there is none. */
static const redisReply *field(const redisReply *map, const char *name)
{
    for (size_t i = 0; i + 1 < count_of(map); i += 2) {
        if (bytes_equal(reply_bytes(map->element[i]), bytes_of(name))) {
            return map->element[i + 1];
        }
    }
    return NULL;
}

static uint64_t add_field(uint64_t digest, const redisReply *map, const char *name)
{
    const redisReply *value = field(map, name);
    return value == NULL ? digest : add_bytes(digest, reply_bytes(value));
}

/* Without times and numbers of deliveries: a source does not tell its replicas all of those. */
static uint64_t digest_stream(const redisReply *reply)
{
    const redisReply *entries = field(reply, "entries");
    const redisReply *groups = field(reply, "groups");
    uint64_t digest = add_field(0, reply, "last-generated-id");
    for (size_t i = 0; i < count_of(entries); i++) {
        const redisReply *entry = entries->element[i];
        digest = add_texts(digest, entry, 0, 1);
        digest += count_of(entry) == 2 ? digest_list(entry->element[1]) : 0;
    }
    for (size_t i = 0; i < count_of(groups); i++) {
        const redisReply *pending = field(groups->element[i], "pending");
        digest = add_field(digest, groups->element[i], "name");
        digest = add_field(digest, groups->element[i], "last-delivered-id");
        for (size_t k = 0; k < count_of(pending); k++) {
            digest = add_texts(digest, pending->element[k], 0, 2); /* id and consumer */
        }
    }
    return digest;
}

const struct value_reading *value_reading_of(struct bytes type)
{
    static const struct value_reading readings[] = {
        {"string", "GET ?", digest_string},
        {"list", "LRANGE ? 0 -1", digest_list},
        {"set", "SMEMBERS ?", digest_set},
        {"hash", "HGETALL ?", digest_hash},
        {"zset", "ZRANGE ? 0 -1 WITHSCORES", digest_zset},
        {"stream", "XINFO STREAM ? FULL COUNT 0", digest_stream},
    };
    for (size_t i = 0; i < sizeof(readings) / sizeof(readings[0]); i++) {
        if (bytes_equal(type, bytes_of(readings[i].type))) {
            return &readings[i];
        }
    }
    return NULL;
}
