#include "client/import/expiry_release.h"

#include "client/import/key_scan.h"
#include "client/rules/reply.h"

#include <stdlib.h>

/* Reads `count` replies, and fails if one is an error. */
static int await_replies(struct link *link, size_t count)
{
    int result = TORC_OK;
    for (; count > 0 && result == TORC_OK; count--) {
        redisReply *reply = NULL;
        result = link_next(link, &reply);
        if (result == TORC_OK && reply->type == REDIS_REPLY_ERROR) {
            result = link_fail_reply(link, "to set an expiry", reply);
        }
        torc_reply_free(reply);
    }
    return result;
}

/* The true expiry for a reply to PEXPIRETIME or HPEXPIRETIME. Empty if the expiry is not held. */
static struct bytes true_time(const redisReply *reply, char text[DECIMAL_SIZE])
{
    const uint64_t at_ms = reply->type == REDIS_REPLY_INTEGER ? (uint64_t)reply->integer : 0;
    return held_expiry_true(at_ms) != at_ms ? link_decimal(held_expiry_true(at_ms), text)
                                            : BYTES_LITERAL("");
}

static int release_keys(void *context, uint64_t database, const redisReply *keys)
{
    struct link *link = context;
    size_t changes = 0;
    int result = TORC_OK;
    (void)database;
    for (size_t i = 0; i < keys->elements; i++) {
        link_put_words(link, "PEXPIRETIME ?", reply_bytes(keys->element[i]));
    }
    for (size_t i = 0; i < keys->elements && result == TORC_OK; i++) {
        redisReply *reply = NULL;
        result = link_next(link, &reply);
        if (result == TORC_OK && reply->type != REDIS_REPLY_INTEGER) {
            result = link_fail_reply(link, "to tell an expiry", reply);
        } else if (result == TORC_OK) {
            char text[DECIMAL_SIZE];
            const struct bytes argv[] = {BYTES_LITERAL("PEXPIREAT"), reply_bytes(keys->element[i]),
                                         true_time(reply, text)};
            if (argv[2].size > 0) {
                link_put(link, argv, 3);
                changes++;
            }
        }
        torc_reply_free(reply);
    }
    return result == TORC_OK ? await_replies(link, changes) : result;
}

/* ---- fields ---- */

struct hash {
    struct bytes key;
    uint64_t cursor;
    redisReply *page; /* the last reply to HSCAN */
};

static int read_names(struct link *link, struct hash *hash)
{
    int result = link_next(link, &hash->page);
    if (result == TORC_OK && !key_scan_read_page(hash->page, &hash->cursor)) {
        result = link_fail_reply(link, "HSCAN", hash->page);
    }
    if (result == TORC_OK && hash->page->element[1]->elements > 0) {
        link_put_fields(link, "HPEXPIRETIME", hash->key, hash->page->element[1], 1);
    }
    return result;
}

static int release_names(struct link *link, const struct hash *hash, size_t *changes)
{
    const redisReply *names = hash->page->element[1];
    redisReply *times = NULL;
    if (names->elements == 0) {
        return TORC_OK;
    }
    int result = link_next(link, &times);
    if (result == TORC_OK &&
        (times->type != REDIS_REPLY_ARRAY || times->elements != names->elements)) {
        result = link_fail_reply(link, "HPEXPIRETIME", times);
    }
    for (size_t i = 0; i < names->elements && result == TORC_OK; i++) {
        char text[DECIMAL_SIZE];
        const struct bytes argv[] = {
            BYTES_LITERAL("HPEXPIREAT"), hash->key,          true_time(times->element[i], text),
            BYTES_LITERAL("FIELDS"),     BYTES_LITERAL("1"), reply_bytes(names->element[i])};
        if (argv[2].size > 0) {
            link_put(link, argv, 6);
            ++*changes;
        }
    }
    torc_reply_free(times);
    return result;
}

/* Releases the expiries in one HSCAN page of each hash. Only the hashes that have more pages stay
 * in the array. */
static int release_pages(struct link *link, struct hash *hashes, size_t *count)
{
    size_t changes = 0, kept = 0;
    int result = TORC_OK;
    for (size_t i = 0; i < *count; i++) {
        char text[DECIMAL_SIZE];
        const struct bytes argv[] = {
            BYTES_LITERAL("HSCAN"), hashes[i].key,        link_decimal(hashes[i].cursor, text),
            BYTES_LITERAL("COUNT"), BYTES_LITERAL("250"), BYTES_LITERAL("NOVALUES")};
        link_put(link, argv, 6);
    }
    for (size_t i = 0; i < *count && result == TORC_OK; i++) {
        result = read_names(link, &hashes[i]);
    }
    for (size_t i = 0; i < *count; i++) {
        result = result == TORC_OK ? release_names(link, &hashes[i], &changes) : result;
        torc_reply_free(hashes[i].page);
        if (hashes[i].cursor != 0) {
            hashes[kept++] = (struct hash){hashes[i].key, hashes[i].cursor, NULL};
        }
    }
    *count = kept;
    return result == TORC_OK ? await_replies(link, changes) : result;
}

static int release_fields(void *context, uint64_t database, const redisReply *keys)
{
    struct link *link = context;
    size_t count = keys->elements;
    struct hash *hashes = calloc(count + 1, sizeof(*hashes));
    int result = TORC_OK;
    (void)database;
    if (hashes == NULL) {
        return job_fail_memory(link->job);
    }
    for (size_t i = 0; i < count; i++) {
        hashes[i].key = reply_bytes(keys->element[i]);
    }
    while (count > 0 && result == TORC_OK) {
        result = release_pages(link, hashes, &count);
    }
    free(hashes);
    return result;
}

int expiry_release(struct holder *holder, struct link *link)
{
    int result = TORC_OK;
    if (holder->has_keys) {
        result = key_scan(link, "setting expiries", NULL, release_keys, link);
        holder->has_keys = result != TORC_OK;
    }
    if (holder->has_fields && result == TORC_OK) {
        result = key_scan(link, "setting expiries of fields", "hash", release_fields, link);
        holder->has_fields = result != TORC_OK;
    }
    return result;
}
