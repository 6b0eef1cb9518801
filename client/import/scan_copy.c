#include "client/import/scan_copy.h"

#include "client/import/key_scan.h"
#include "client/import/load.h"
#include "client/rules/reply.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_functions.h"

struct copying {
    struct pass *pass;
    struct source *source;
    struct link *link;
};

static int copy_dump(struct copying *copying, uint64_t database, struct rdb_record *key,
                     const redisReply *reply)
{
    const struct bytes dump = reply_bytes(reply);
    if (reply->type != REDIS_REPLY_STRING || !rdb_record_of_dump(dump, key)) {
        return link_fail_reply(copying->link, "DUMP", reply);
    }
    return load_key(copying->pass, database, key, rdb_version(dump));
}

static int copy_keys(void *context, uint64_t database, const redisReply *keys)
{
    struct copying *copying = context;
    struct link *link = copying->link;
    int result = TORC_OK;
    /* The expiry is read first: a key that expires between the two reads then has no dump, instead
     * of being copied without an expiry. */
    for (size_t i = 0; i < keys->elements; i++) {
        link_put_words(link, source_expiry_words(copying->source), reply_bytes(keys->element[i]));
        link_put_words(link, "DUMP ?", reply_bytes(keys->element[i]));
    }
    for (size_t i = 0; i < keys->elements && result == TORC_OK; i++) {
        redisReply *expiry = NULL;
        redisReply *dump = NULL;
        result = link_next(link, &expiry);
        result = result == TORC_OK ? link_next(link, &dump) : result;
        if (result == TORC_OK && expiry->type != REDIS_REPLY_INTEGER) {
            result = link_fail_reply(link, "to tell an expiry", expiry);
        } else if (result == TORC_OK && dump->type != REDIS_REPLY_NIL) {
            struct rdb_record key = {.name = reply_bytes(keys->element[i]),
                                     .expire_at_ms = source_read_expiry(copying->source, expiry),
                                     .idle_s = -1,
                                     .frequency = -1};
            result = copy_dump(copying, database, &key, dump);
        }
        torc_reply_free(expiry);
        torc_reply_free(dump);
    }
    return result;
}

static int copy_libraries(struct pass *pass, struct link *link)
{
    struct buf scratch = {0};
    struct reader in = {0};
    redisReply *reply = NULL;
    link_put_words(link, "FUNCTION DUMP", BYTES_LITERAL(""));
    int result = link_next(link, &reply);
    if (result == TORC_OK && !reply_is_error(reply, "ERR unknown command") &&
        rdb_open(reply_bytes(reply), &in) != TORC_OK) {
        tally_add_reason(pass->tally, "the source refuses FUNCTION DUMP, and may have libraries",
                         (struct tally_place){0});
    }
    while (result == TORC_OK && reader_left(&in) > 0) {
        struct bytes text;
        if (rdb_read_library(&in, &scratch, &text) != TORC_OK) {
            result = link_fail_reply(link, "FUNCTION DUMP", reply);
        } else {
            result = load_library(pass, text);
        }
    }
    buf_deinit(&scratch);
    torc_reply_free(reply);
    return result;
}

int scan_copy(struct pass *pass, struct source *source)
{
    int result = copy_libraries(pass, &source->shards[0].link);
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        struct copying copying = {pass, source, &source->shards[i].link};
        result = key_scan_source(copying.link, "scanning", copy_keys, &copying);
    }
    result = result == TORC_OK ? target_flush(pass->target) : result;
    return result == TORC_OK ? source_check_unchanged(source) : result;
}
