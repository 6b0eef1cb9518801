#include "client/import/key_scan.h"

#include "base/limits.h"
#include "base/text.h"
#include "client/rules/reply.h"

#include <inttypes.h>
#include <stdlib.h>

/* Reads the next line such as "db3:keys=5,expires=0" from INFO. The text must be
 * zero-terminated. */
static bool next_database(struct bytes *info, uint64_t *database, uint64_t *keys)
{
    static const char between[] = ":keys=";
    while (info->size > 0) {
        const struct bytes line = text_take_line(info);
        char *end = NULL;
        if (line.size > 2 && memcmp(line.data, "db", 2) == 0) {
            *database = strtoull(line.data + 2, &end, 10);
        }
        if (end != NULL && strncmp(end, between, strlen(between)) == 0) {
            *keys = strtoull(end + strlen(between), NULL, 10);
            return true;
        }
    }
    return false;
}

static uint64_t count_keys(struct bytes info, uint64_t first_database)
{
    uint64_t total = 0;
    for (uint64_t database, keys; next_database(&info, &database, &keys);) {
        total += database >= first_database ? keys : 0;
    }
    return total;
}

int key_count(struct link *link, uint64_t first_database, uint64_t *out)
{
    redisReply *info = NULL;
    const int result = link_call(link, &info, "INFO keyspace");
    *out = result == TORC_OK ? count_keys(reply_bytes(info), first_database) : 0;
    torc_reply_free(info);
    return result;
}

bool key_scan_read_page(const redisReply *reply, uint64_t *cursor)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 ||
        reply->element[0]->type != REDIS_REPLY_STRING ||
        reply->element[1]->type != REDIS_REPLY_ARRAY) {
        return false;
    }
    *cursor = strtoull(reply->element[0]->str, NULL, 10);
    return true;
}

int key_scan_select(struct link *link, uint64_t database, bool *exists)
{
    char text[DECIMAL_SIZE];
    redisReply *reply = NULL;
    link_put_words(link, "SELECT ?", link_decimal(database, text));
    int result = link_next(link, &reply);
    if (result == TORC_OK && reply->type == REDIS_REPLY_ERROR && !reply_is_error(reply, "ERR")) {
        result = link_fail_reply(link, "SELECT", reply); /* such as NOPERM: it may exist */
    }
    /* A server without SELECT still has database 0. */
    *exists = result == TORC_OK && (reply->type != REDIS_REPLY_ERROR || database == 0);
    torc_reply_free(reply);
    return result;
}

/* The database is selected already. */
static int scan_database(struct link *link, uint64_t database, const char *type, key_visitor *visit,
                         void *context)
{
    uint64_t cursor = 0;
    int result = TORC_OK;
    for (bool more = true; more && result == TORC_OK; more = cursor != 0) {
        redisReply *reply = NULL;
        result = link_call(link, &reply, "SCAN %" PRIu64 " COUNT 250%s%s", cursor,
                           type != NULL ? " TYPE " : "", type != NULL ? type : "");
        if (result == TORC_OK && !key_scan_read_page(reply, &cursor)) {
            result = link_fail_reply(link, "SCAN", reply);
        } else if (result == TORC_OK) {
            link->job->done += reply->element[1]->elements;
            result = visit(context, database, reply->element[1]);
        }
        torc_reply_free(reply);
        result = result == TORC_OK ? job_check(link->job) : result;
    }
    return result;
}

/* *listed_count is the number of databases that INFO lists. */
static int scan_listed(struct link *link, const char *activity, const char *type,
                       key_visitor *visit, void *context, size_t *listed_count)
{
    redisReply *info = NULL;
    int result = link_call(link, &info, "INFO keyspace");
    if (result != TORC_OK) {
        return result;
    }
    struct bytes rest = reply_bytes(info);
    job_begin(link->job, activity, type == NULL ? count_keys(rest, 0) : 0);
    for (uint64_t database, keys; result == TORC_OK && next_database(&rest, &database, &keys);) {
        bool exists = false;
        (*listed_count)++;
        result = key_scan_select(link, database, &exists);
        if (result == TORC_OK) {
            result = exists ? scan_database(link, database, type, visit, context)
                            : job_fail(link->job, TORC_EREPLY, "%s refuses SELECT %" PRIu64,
                                       link->name, database);
        }
    }
    torc_reply_free(info);
    return result;
}

int key_scan(struct link *link, const char *activity, const char *type, key_visitor *visit,
             void *context)
{
    return scan_listed(link, activity, type, visit, context, &(size_t){0});
}

int key_scan_source(struct link *link, const char *activity, key_visitor *visit, void *context)
{
    size_t listed_count = 0;
    int result = scan_listed(link, activity, NULL, visit, context, &listed_count);
    bool exists = listed_count == 0;
    /* The limit is for a server that accepts any number. */
    for (uint64_t database = 0; database < DATABASES_MAX && exists && result == TORC_OK;
         database++) {
        result = key_scan_select(link, database, &exists);
        result = exists ? scan_database(link, database, NULL, visit, context) : result;
    }
    return result;
}
