/* Functions of torc.h for times to live, and torc_compare_and_set. */
#include "torc/torc.h"

#include "base/error.h"
#include "client/api/helper.h"
#include "client/api/last_error.h"
#include "client/api/submit.h"
#include "client/engine/clock.h"
#include "client/rules/reply.h"

#include <inttypes.h>
#include <stdio.h>

int torc_ttl(struct torc *handle, struct torc_bytes key, uint64_t *ttl_ms)
{
    int64_t left_ms = 0;
    int result = helper_begin(handle, ttl_ms != NULL && helper_is_valid(key));
    if (result != TORC_OK) {
        return result;
    }
    *ttl_ms = 0;
    const struct bytes argv[] = {BYTES_LITERAL("PTTL"), helper_bytes(key)};
    result = helper_run_integer(handle, argv, 2, &left_ms);
    if (result == TORC_OK && left_ms == -2) {
        return helper_fail(handle, TORC_ENOTFOUND, "PTTL");
    }
    /* 0 means for ever, so a key in its last millisecond has 1. */
    *ttl_ms = result != TORC_OK || left_ms == -1 ? 0 : left_ms < 1 ? 1 : (uint64_t)left_ms;
    return result;
}

int torc_expire(struct torc *handle, struct torc_bytes key, uint64_t ttl_ms)
{
    char number[24];
    int64_t done = 0;
    int result = helper_begin(handle, helper_is_valid(key));
    if (result != TORC_OK) {
        return result;
    }
    const uint64_t until_ms = clock_now_ms() + handle->options.timeout_ms;
    (void)snprintf(number, sizeof(number), "%" PRIu64, ttl_ms);
    const struct bytes expire[] = {BYTES_LITERAL("PEXPIRE"), helper_bytes(key), bytes_of(number)};
    const struct bytes persist[] = {BYTES_LITERAL("PERSIST"), helper_bytes(key)};
    const struct bytes exists[] = {BYTES_LITERAL("EXISTS"), helper_bytes(key)};
    result = ttl_ms > 0 ? helper_run_integer(handle, expire, 3, &done)
                        : helper_run_integer(handle, persist, 2, &done);
    /* PERSIST says 0 of a key without an expiry too. */
    if (result == TORC_OK && done == 0 && ttl_ms == 0) {
        redisReply *reply = NULL;
        result = helper_run_until(handle, until_ms, exists, 2, &reply);
        done = result == TORC_OK ? reply->integer : 0;
        torc_reply_free(reply);
    }
    return result == TORC_OK && done == 0 ? helper_fail(handle, TORC_ENOTFOUND, expire[0].data)
                                          : result;
}

int torc_compare_and_set(struct torc *handle, struct torc_bytes key, struct torc_bytes expected,
                         struct torc_bytes value, uint64_t ttl_ms)
{
    char ttl[24];
    redisReply *reply = NULL;
    int result = helper_begin(handle, helper_is_valid(key) && helper_is_valid(expected) &&
                                          helper_is_valid(value));
    if (result != TORC_OK) {
        return result;
    }
    const uint64_t until_ms = clock_now_ms() + handle->options.timeout_ms;
    (void)snprintf(ttl, sizeof(ttl), "%" PRIu64, ttl_ms);
    const struct bytes name = helper_bytes(key);
    const struct bytes old = helper_bytes(expected);
    const struct bytes set[] = {BYTES_LITERAL("SET"),  name, helper_bytes(value),
                                BYTES_LITERAL("IFEQ"), old,  BYTES_LITERAL("PX"),
                                bytes_of(ttl)};
    const struct bytes eval[] = {BYTES_LITERAL("EVAL"),
                                 BYTES_LITERAL(SET_IF_EQUAL_SCRIPT),
                                 BYTES_LITERAL("1"),
                                 name,
                                 old,
                                 helper_bytes(value),
                                 bytes_of(ttl)};
    result = submit_bytes(handle, set, ttl_ms > 0 ? 7 : 5, &reply);
    if (result == TORC_OK && reply_is_error(reply, "ERR syntax error")) {
        torc_reply_free(reply);
        result = helper_run_until(handle, until_ms, eval, 7, &reply);
    }
    if (result != TORC_OK) {
        return result;
    }
    if (reply->type == REDIS_REPLY_NIL) {
        result = last_error_set(handle, TORC_EAGAIN, "SET: the key does not hold that value");
    } else if (reply_is_error(reply, "ERR unknown command")) {
        result = helper_fail(handle, TORC_EUNSUPPORTED, "SET IFEQ");
    } else if (reply->type != REDIS_REPLY_STATUS) {
        result = helper_fail_with_reply(handle, "SET", reply);
    }
    torc_reply_free(reply);
    return result;
}
