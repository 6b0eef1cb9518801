#include "node/replicas/piece_effect.h"

#include "node/commands/bitmap.h"
#include "node/commands/expired_fields.h"
#include "node/resp/number.h"
#include "node/store/types/list/list.h"

/* Commands that change each member or field independently of the others. Members that were sent are
 * changed at the receiver too; the others are sent later with their new value. */
static const char *const by_member[] = {
    "hset", "hmset", "hsetnx",  "hdel", "hincrby",          "hincrbyfloat",   "sadd",
    "srem", "zadd",  "zincrby", "zrem", "zremrangebyscore", "zremrangebylex", NULL};
/* The same for the entries of a stream, which effects name by id. */
static const char *const by_id[] = {"xadd",   "xdel",         "xtrim",      "xsetid", "xack",
                                    "xgroup", "torc.deliver", "torc.xtrim", NULL};
/* The same for the expiry of fields. */
static const char *const by_field[] = {"hpexpireat", "hpersist", "hsetex", EFFECT_FIELDS_EXPIRED,
                                       NULL};
/* Commands that do not change the value. */
static const char *const by_key[] = {"expire", "pexpire", "expireat", "pexpireat", "persist", NULL};

static bool is_among(struct bytes name, const char *const *names)
{
    for (size_t i = 0; names[i] != NULL; i++) {
        if (bytes_equal_nocase(name, names[i])) {
            return true;
        }
    }
    return false;
}

/* How many values a pop removes: argv[2], or one. */
static uint64_t pop_count(const struct bytes *argv, size_t argc)
{
    uint64_t count = 1;
    if (argc > 2 && !parse_uint64(argv[2], &count)) {
        return UINT64_MAX;
    }
    return count;
}

/* For a list the cursor is the number of values that were sent, from the head on. */
static enum piece_verdict list_effect(const struct object *list, const struct bytes *argv,
                                      size_t argc, uint64_t *cursor)
{
    if (bytes_equal_nocase(argv[0], "rpush") || bytes_equal_nocase(argv[0], "rpushx")) {
        return PIECE_SKIP; /* it changes only what comes after that */
    }
    if (bytes_equal_nocase(argv[0], "lpush") || bytes_equal_nocase(argv[0], "lpushx")) {
        *cursor += argc - 2;
        return PIECE_TELL;
    }
    if (bytes_equal_nocase(argv[0], "lpop") && pop_count(argv, argc) < *cursor) {
        *cursor -= pop_count(argv, argc);
        return PIECE_TELL;
    }
    if (bytes_equal_nocase(argv[0], "rpop") && list_count(list) > *cursor) {
        return PIECE_SKIP;
    }
    uint64_t index = 0;
    if (bytes_equal_nocase(argv[0], "lset") && argc == 4 && parse_uint64(argv[2], &index)) {
        return index < *cursor ? PIECE_TELL : PIECE_SKIP;
    }
    return PIECE_BEGIN;
}

/* For a change of the bytes from `first` to before `end`. */
static enum piece_verdict range_effect(uint64_t first, uint64_t end, uint64_t sent)
{
    return first >= sent ? PIECE_SKIP : end <= sent ? PIECE_TELL : PIECE_BEGIN;
}

/* For a string the cursor is the number of bytes that were sent. */
static enum piece_verdict string_effect(const struct bytes *argv, size_t argc,
                                        const uint64_t *cursor)
{
    uint64_t offset = 0;
    if (bytes_equal_nocase(argv[0], "append")) {
        return PIECE_SKIP; /* it changes only what comes after that */
    }
    if (bytes_equal_nocase(argv[0], "setrange") && argc == 4 && parse_uint64(argv[2], &offset)) {
        return range_effect(offset, offset + argv[3].size, *cursor);
    }
    if (bytes_equal_nocase(argv[0], "setbit") && parse_uint64(argv[2], &offset)) {
        return range_effect(offset / 8, offset / 8 + 1, *cursor);
    }
    if (bytes_equal_nocase(argv[0], "bitfield")) {
        const struct bit_range bits = bitfield_written(argv, argc);
        return range_effect(bits.first / 8, (bits.end + 7) / 8, *cursor);
    }
    return PIECE_BEGIN;
}

bool piece_effect_has_company(struct bytes name)
{
    return bytes_equal(name, BYTES_LITERAL(EFFECT_FIELDS_EXPIRED)) || is_among(name, by_id);
}

enum piece_verdict piece_effect(const struct object *object, const struct bytes *argv, size_t argc,
                                uint64_t *cursor)
{
    if (object == NULL) {
        return PIECE_BEGIN; /* and then there is nothing left to send */
    }
    if (is_among(argv[0], by_key) ||
        (object_type(object) == OBJECT_HASH && is_among(argv[0], by_field))) {
        return PIECE_TELL;
    }
    switch (object_type(object)) {
    case OBJECT_STRING: return string_effect(argv, argc, cursor);
    case OBJECT_LIST: return list_effect(object, argv, argc, cursor);
    case OBJECT_STREAM: return is_among(argv[0], by_id) ? PIECE_TELL : PIECE_BEGIN;
    default: return is_among(argv[0], by_member) ? PIECE_TELL : PIECE_BEGIN;
    }
}
