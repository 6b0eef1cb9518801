#include "client/import/held_expiry.h"

#include "client/import/key_scan.h"
#include "client/rules/reply.h"
#include "rdb/aof.h"

#define SHIFT_MS UINT64_C(36000000000000)
#define HELD_MS_MAX UINT64_C(4000000000000) /* of a time, or of a time to live */
#define SPAN_MS (2 * HELD_MS_MAX)           /* the latter has the present added to it */

uint64_t held_expiry_hold(uint64_t at_ms)
{
    return at_ms != 0 && at_ms < HELD_MS_MAX ? at_ms + SHIFT_MS : at_ms;
}

uint64_t held_expiry_true(uint64_t at_ms)
{
    return at_ms > SHIFT_MS && at_ms < SHIFT_MS + SPAN_MS ? at_ms - SHIFT_MS : at_ms;
}

/* Where a command has its expiry. */
struct place {
    size_t index; /* 0 = nowhere */
    uint64_t unit_ms;
    bool last; /* only conditions follow */
};

static struct place find_option(const struct bytes *argv, size_t argc, size_t from)
{
    for (size_t i = from; i + 1 < argc; i++) {
        if (bytes_equal_nocase(argv[i], "pxat") || bytes_equal_nocase(argv[i], "px")) {
            return (struct place){i + 1, 1, false};
        }
        if (bytes_equal_nocase(argv[i], "exat") || bytes_equal_nocase(argv[i], "ex")) {
            return (struct place){i + 1, 1000, false};
        }
        /* IFEQ and its kin have a value, which may look like an option. */
        i += argv[i].size > 2 && bytes_equal_nocase((struct bytes){argv[i].data, 2}, "if");
    }
    return (struct place){0};
}

static struct place find_expiry(const struct bytes *argv, size_t argc)
{
    static const struct {
        const char *name;
        struct place place;
    } fixed[] = {
        {"pexpireat", {2, 1, true}}, {"expireat", {2, 1000, true}}, {"pexpire", {2, 1, true}},
        {"expire", {2, 1000, true}}, {"psetex", {2, 1, false}},     {"setex", {2, 1000, false}},
        {"restore", {2, 1, false}},
    };
    uint64_t count;
    if (argc < 3) {
        return (struct place){0};
    }
    if (bytes_equal_nocase(argv[0], "set")) {
        return find_option(argv, argc, 3);
    }
    if (bytes_equal_nocase(argv[0], "getex") || bytes_equal_nocase(argv[0], "increx")) {
        return find_option(argv, argc, 2);
    }
    if (bytes_equal_nocase(argv[0], "msetex") && aof_parse_number(argv[1], &count)) {
        return find_option(argv, argc, 2 + 2 * (size_t)count);
    }
    for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++) {
        if (bytes_equal_nocase(argv[0], fixed[i].name)) {
            return fixed[i].place;
        }
    }
    return (struct place){0};
}

bool held_expiry_rewrite(struct bytes *argv, size_t *argc, char text[DECIMAL_SIZE])
{
    const struct place place = find_expiry(argv, *argc);
    uint64_t time;
    if (place.index == 0 || !aof_parse_number(argv[place.index], &time)) {
        return false;
    }
    *argc = place.last ? place.index + 1 : *argc;
    if (time == 0 || time >= HELD_MS_MAX / place.unit_ms) {
        return false;
    }
    argv[place.index] = link_decimal(time + SHIFT_MS / place.unit_ms, text);
    return true;
}

static int release_keys(void *context, uint64_t database, const redisReply *keys)
{
    struct link *link = context;
    size_t due = keys->elements; /* replies */
    int result = TORC_OK;
    (void)database;
    for (size_t i = 0; i < keys->elements; i++) {
        link_put_words(link, "PEXPIRETIME ?", reply_bytes(keys->element[i]));
    }
    for (size_t i = 0; i < due && result == TORC_OK; i++) {
        redisReply *reply = NULL;
        result = link_next(link, &reply);
        if (result == TORC_OK && reply->type != REDIS_REPLY_INTEGER) {
            result = link_fail_reply(link, "to set an expiry", reply);
        }
        const uint64_t at_ms = result == TORC_OK ? (uint64_t)reply->integer : 0;
        if (i < keys->elements && held_expiry_true(at_ms) != at_ms) {
            char text[DECIMAL_SIZE];
            const struct bytes argv[] = {BYTES_LITERAL("PEXPIREAT"), reply_bytes(keys->element[i]),
                                         link_decimal(held_expiry_true(at_ms), text)};
            link_put(link, argv, 3);
            due++;
        }
        torc_reply_free(reply);
    }
    return result;
}

int held_expiry_release(struct link *link)
{
    return key_scan(link, "setting expiries", release_keys, link);
}
