#include "client/import/compare.h"

#include "client/engine/clock.h"
#include "client/import/held_expiry.h"
#include "client/import/key_scan.h"
#include "client/import/value_digest.h"
#include "client/rules/reply.h"

#include <stdlib.h>

#define READINGS 3         /* how often a key is read before a difference is reported */
#define CLOCK_SKEW_MS 1000 /* between the servers and this program */

/* What the source or the cluster has under one key. */
struct side {
    bool exists;
    uint64_t expire_at_ms;
    struct value_reading value; /* its type is NULL if the key is absent or of a foreign type */
};

enum { AT_SOURCE, AT_TARGET };

struct compared_key {
    struct bytes key;
    struct side sides[2];
};

struct comparing {
    struct source *source;
    struct link *links[2]; /* to one shard and to the cluster, with the same database selected */
    bool has_field_expiries[2];
    uint64_t horizon_ms; /* keys that expire earlier may be gone on one side already */
    struct comparison *out;
};

static int read_head(const struct source *source, struct link *link, struct side *out)
{
    redisReply *type = NULL;
    redisReply *expiry = NULL;
    int result = link_next(link, &type);
    result = result == TORC_OK ? link_next(link, &expiry) : result;
    if (result == TORC_OK && type->type != REDIS_REPLY_STATUS) {
        result = link_fail_reply(link, "TYPE", type);
    } else if (result == TORC_OK && expiry->type != REDIS_REPLY_INTEGER) {
        result = link_fail_reply(link, "to tell an expiry", expiry);
    } else if (result == TORC_OK) {
        *out = (struct side){.exists = !bytes_equal(reply_bytes(type), BYTES_LITERAL("none")),
                             .value.type = value_type_of(reply_bytes(type)),
                             .expire_at_ms = source_read_expiry(source, expiry)};
    }
    torc_reply_free(type);
    torc_reply_free(expiry);
    return result;
}

/* The keys advance one request at a time in turn, so the replies arrive in the order of the
 * keys. */
static int read_values(struct comparing *comparing, size_t at, struct compared_key *keys,
                       size_t count)
{
    int result = TORC_OK;
    for (size_t i = 0; i < count; i++) {
        struct value_reading *value = &keys[i].sides[at].value;
        value->link = comparing->links[at];
        value->key = keys[i].key;
        value->asks_field_expiries = comparing->has_field_expiries[at];
        value->horizon_ms = comparing->horizon_ms;
        if (value->type != NULL) {
            value_reading_begin(value);
        }
    }
    for (bool more = true; more && result == TORC_OK;) {
        more = false;
        for (size_t i = 0; i < count && result == TORC_OK; i++) {
            struct value_reading *value = &keys[i].sides[at].value;
            result = value_reading_is_pending(value) ? value_reading_continue(value) : TORC_OK;
            more = more || value_reading_is_pending(value);
        }
    }
    for (size_t i = 0; i < count; i++) {
        value_reading_deinit(&keys[i].sides[at].value);
    }
    return result;
}

static int read_side(struct comparing *comparing, size_t at, struct compared_key *keys,
                     size_t count)
{
    struct link *link = comparing->links[at];
    int result = TORC_OK;
    for (size_t i = 0; i < count; i++) {
        link_put_words(link, "TYPE ?", keys[i].key);
        link_put_words(link, source_expiry_words(comparing->source), keys[i].key);
    }
    for (size_t i = 0; i < count && result == TORC_OK; i++) {
        result = read_head(comparing->source, link, &keys[i].sides[at]);
    }
    return result == TORC_OK ? read_values(comparing, at, keys, count) : result;
}

/* Describes how the two sides differ; NULL if they are equal. */
static const char *difference(const struct comparing *comparing, const struct compared_key *key)
{
    const struct side *from = &key->sides[AT_SOURCE];
    const struct side *to = &key->sides[AT_TARGET];
    if (from->exists != to->exists) {
        const struct side *only = from->exists ? from : to;
        if (only->value.expires_soon ||
            (only->expire_at_ms != 0 && only->expire_at_ms < comparing->horizon_ms)) {
            return NULL;
        }
        return from->exists ? "the cluster does not have the key" : "only the cluster has the key";
    }
    if (from->value.type != to->value.type) {
        return "the types differ";
    }
    if (from->value.digest != to->value.digest) {
        return "the values differ";
    }
    if (held_expiry_true(to->expire_at_ms) != to->expire_at_ms &&
        held_expiry_true(from->expire_at_ms) == from->expire_at_ms) {
        return "the expiry is held back by an import that still runs, or was killed";
    }
    if (from->value.field_expiries != to->value.field_expiries) {
        return "the expiries of fields differ";
    }
    const bool same = comparing->source->has_expiry_times
                          ? from->expire_at_ms == to->expire_at_ms
                          : (from->expire_at_ms == 0) == (to->expire_at_ms == 0);
    return same ? NULL : "the expiries differ";
}

/* Reads the keys on both sides, rereads those that differ, and reports the differences that remain.
 * Overwrites the array. */
static int compare_keys(struct comparing *comparing, uint64_t database, struct compared_key *keys,
                        size_t count)
{
    int result = TORC_OK;
    uint64_t took_ms = 0;
    for (int reading = 0; reading < READINGS && result == TORC_OK; reading++) {
        const uint64_t begun_ms = clock_now_ms();
        size_t kept = 0;
        comparing->horizon_ms = job_unix_ms() + CLOCK_SKEW_MS + 2 * took_ms;
        result = read_side(comparing, AT_SOURCE, keys, count);
        result = result == TORC_OK ? read_side(comparing, AT_TARGET, keys, count) : result;
        for (size_t i = 0; i < count; i++) {
            if (difference(comparing, &keys[i]) != NULL) {
                keys[kept++] = keys[i];
            }
        }
        count = kept;
        took_ms = clock_now_ms() - begun_ms;
    }
    for (size_t i = 0; i < count && result == TORC_OK; i++) {
        const char *what = difference(comparing, &keys[i]);
        if (what != NULL) {
            tally_add_reason(&comparing->out->differences, what,
                             (struct tally_place){database, keys[i].key});
        }
    }
    return result;
}

static int visit_source(void *context, uint64_t database, const redisReply *keys)
{
    struct comparing *comparing = context;
    struct compared_key *batch = calloc(keys->elements + 1, sizeof(*batch));
    bool has = false;
    if (batch == NULL) {
        return job_fail_memory(comparing->source->job);
    }
    int result = key_scan_select(comparing->links[AT_TARGET], database, &has);
    comparing->out->source_keys += keys->elements;
    for (size_t i = 0; i < keys->elements && result == TORC_OK; i++) {
        batch[i].key = reply_bytes(keys->element[i]);
        if (!has) {
            tally_add_reason(&comparing->out->differences, "the cluster does not have the database",
                             (struct tally_place){database, batch[i].key});
        }
    }
    result = has ? compare_keys(comparing, database, batch, keys->elements) : result;
    free(batch);
    return result;
}

/* Among these keys of the cluster, reports the ones that belong to this shard but are missing
 * there. */
static int find_surplus(struct comparing *comparing, size_t shard, uint64_t database,
                        const redisReply *keys, struct compared_key *batch)
{
    struct link *link = comparing->links[AT_SOURCE] = &comparing->source->shards[shard].link;
    size_t asked = 0, missing = 0;
    bool has = false;
    int result = key_scan_select(link, database, &has);
    for (size_t i = 0; i < keys->elements && result == TORC_OK; i++) {
        const struct bytes key = reply_bytes(keys->element[i]);
        if (!source_shard_has(comparing->source, shard, key)) {
            continue;
        }
        if (has) {
            batch[asked++].key = key;
            link_put_words(link, "EXISTS ?", key);
        } else {
            tally_add_reason(&comparing->out->differences, "only the cluster has the database",
                             (struct tally_place){database, key});
        }
    }
    for (size_t i = 0; i < asked && result == TORC_OK; i++) {
        redisReply *reply = NULL;
        result = link_next(link, &reply);
        if (result == TORC_OK && (reply->type != REDIS_REPLY_INTEGER || reply->integer == 0)) {
            batch[missing++].key = batch[i].key;
        }
        torc_reply_free(reply);
    }
    return result == TORC_OK ? compare_keys(comparing, database, batch, missing) : result;
}

static int visit_target(void *context, uint64_t database, const redisReply *keys)
{
    struct comparing *comparing = context;
    struct compared_key *batch = calloc(keys->elements + 1, sizeof(*batch));
    int result = TORC_OK;
    if (batch == NULL) {
        return job_fail_memory(comparing->source->job);
    }
    comparing->out->target_keys += keys->elements;
    for (size_t shard = 0; shard < comparing->source->count && result == TORC_OK; shard++) {
        result = find_surplus(comparing, shard, database, keys, batch);
    }
    free(batch);
    return result;
}

/* Hash fields can expire from Redis 7.4 and Valkey 9.0 on. */
static int ask_for_field_expiries(struct link *link, bool *has)
{
    redisReply *reply = NULL;
    link_put_words(link, "HPEXPIRETIME", BYTES_LITERAL(""));
    const int result = link_next(link, &reply);
    *has = result == TORC_OK && !reply_is_error(reply, "ERR unknown command");
    torc_reply_free(reply);
    return result;
}

int compare(struct source *source, struct target *target, struct comparison *out)
{
    struct link link;
    struct comparing comparing = {.source = source, .links[AT_TARGET] = &link, .out = out};
    int result = target_open_link(target, &link);
    if (result == TORC_OK) {
        result = ask_for_field_expiries(&link, &comparing.has_field_expiries[AT_TARGET]);
    }
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        comparing.links[AT_SOURCE] = &source->shards[i].link;
        result = ask_for_field_expiries(comparing.links[AT_SOURCE],
                                        &comparing.has_field_expiries[AT_SOURCE]);
        if (result == TORC_OK) {
            result =
                key_scan_source(comparing.links[AT_SOURCE], "comparing", visit_source, &comparing);
        }
    }
    if (result == TORC_OK) {
        result = key_scan(&link, "looking for other keys", NULL, visit_target, &comparing);
    }
    link_close(&link);
    return result == TORC_OK ? source_check_unchanged(source) : result;
}
