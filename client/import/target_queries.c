/* The requests to the target whose reply is awaited at once. They use no lane. */
#include "client/import/target_state.h"

#include "client/engine/clock.h"
#include "client/import/key_scan.h"
#include "client/rules/reply.h"

#include <inttypes.h>

/* Reconnects if the link was idle: its node may have closed it, or may be down. */
static int renew_queries(struct target *target)
{
    if (clock_now_ms() < target->queries.heard_ms + KEEP_ALIVE_MS) {
        return TORC_OK;
    }
    link_close(&target->queries);
    return target_open_link(target, &target->queries);
}

int target_check_database(struct target *target, uint64_t database)
{
    if (database < DATABASES_MAX && target->has_database[database]) {
        return TORC_OK;
    }
    char text[DECIMAL_SIZE];
    redisReply *reply = NULL;
    int result = renew_queries(target);
    link_put_words(&target->queries, "SELECT ?", link_decimal(database, text));
    if (result == TORC_OK) {
        result = link_next(&target->queries, &reply);
    }
    result = target_note_link_result(target, result);
    if (result == TORC_OK && (reply->type == REDIS_REPLY_ERROR || database >= DATABASES_MAX)) {
        result = job_fail(target->options.job, TORC_EREPLY,
                          "the source uses database %" PRIu64 ", and the cluster refuses that: %s; "
                          "see torc-node --databases",
                          database, reply->type == REDIS_REPLY_ERROR ? reply->str : "too high");
    } else if (result == TORC_OK) {
        target->has_database[database] = true;
    }
    torc_reply_free(reply);
    return result;
}

size_t target_databases(const struct target *target, uint16_t out[DATABASES_MAX])
{
    size_t count = 0;
    for (uint16_t database = 0; database < DATABASES_MAX; database++) {
        if (target->has_database[database]) {
            out[count++] = database;
        }
    }
    return count;
}

int target_count_keys(struct target *target, uint64_t *out)
{
    const int result = renew_queries(target);
    return result == TORC_OK ? key_count(&target->queries, 0, out) : result;
}

int target_count_keys_outside_database_0(struct target *target, uint64_t *out)
{
    const int result = renew_queries(target);
    return result == TORC_OK ? key_count(&target->queries, 1, out) : result;
}

/* A node checks permissions and its own state before it looks at the arguments, so these requests
 * are refused as the real ones would be. Otherwise they fail with ERR, or with OOM, which the flush
 * will cure. The key has no prefix that a user might be limited to. */
int target_check_writes(struct target *target)
{
    static const struct {
        const char *name, *words;
    } probes[] = {{"RESTORE of any key", "RESTORE ? 0 ?"},
                  {"FUNCTION FLUSH", "FUNCTION FLUSH ?"},
                  {"FUNCTION LOAD", "FUNCTION LOAD ?"}};
    int result = renew_queries(target);
    for (size_t i = 0; i < sizeof(probes) / sizeof(probes[0]) && result == TORC_OK; i++) {
        redisReply *reply = NULL;
        link_put_words(&target->queries, probes[i].words, BYTES_LITERAL("\1probe"));
        result = link_next(&target->queries, &reply);
        if (result == TORC_OK && !reply_is_error(reply, "ERR") && !reply_is_error(reply, "OOM")) {
            result = link_fail_reply(&target->queries, probes[i].name, reply);
        }
        torc_reply_free(reply);
    }
    return result;
}

int target_empty(struct target *target)
{
    int result = renew_queries(target);
    /* The event of the flush shows this name. Unlike CLIENT SETNAME, HELLO needs no permission. */
    if (result == TORC_OK) {
        result = link_call(&target->queries, NULL, "HELLO 2 SETNAME torc-ring-import");
    }
    result = result == TORC_OK ? link_call(&target->queries, NULL, "FLUSHALL") : result;
    return result == TORC_OK ? link_call(&target->queries, NULL, "FUNCTION FLUSH") : result;
}
