#include "client/import/held_expiry.h"

#include "client/import/plain_command.h"
#include "rdb/aof.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_timed_fields.h"
#include "rdb/rdb_type.h"

#include <assert.h>

#define SHIFT_MS UINT64_C(36000000000000)
#define HELD_MS_MAX UINT64_C(10000000000000) /* larger times and TTLs are not shifted */
/* The range of held expiries. It leaves room for a TTL, to which the node adds the current time. */
#define SPAN_MS (HELD_MS_MAX + UINT64_C(4000000000000))

static_assert(SHIFT_MS + SPAN_MS <= RDB_FIELD_EXPIRY_MS_MAX, "a field can have a held expiry");

void holder_deinit(struct holder *holder)
{
    buf_deinit(&holder->dump);
}

uint64_t held_expiry_hold(uint64_t at_ms)
{
    return at_ms != 0 && at_ms < HELD_MS_MAX ? at_ms + SHIFT_MS : at_ms;
}

uint64_t held_expiry_true(uint64_t at_ms)
{
    return at_ms > SHIFT_MS && at_ms < SHIFT_MS + SPAN_MS ? at_ms - SHIFT_MS : at_ms;
}

/* ---- values ---- */

static void count_field(void *context, const struct rdb_field *field)
{
    (void)field;
    ++*(uint64_t *)context;
}

static void write_held_field(void *context, const struct rdb_field *field)
{
    rdb_write_length(context, held_expiry_hold(field->expire_at_ms));
    rdb_write_string(context, field->name);
    rdb_write_string(context, field->value);
}

/* Writes the hash to holder->dump, with the expiries of its fields shifted. TORC_ECORRUPT: the
 * value is damaged. */
static int hold_fields(struct holder *holder, unsigned type, struct bytes value)
{
    struct buf *out = &holder->dump;
    struct reader in;
    uint64_t count = 0;
    reader_init(&in, value);
    int result = rdb_visit_timed_fields(&in, type, count_field, &count);
    if (result != TORC_OK || reader_left(&in) > 0) {
        return result == TORC_OK ? TORC_ECORRUPT : result;
    }
    buf_reset(out, 0);
    write_u8(out, RDB_HASH_TIMED);
    write_u64(out, 1); /* with 1 as the soonest expiry, each offset equals its expiry */
    rdb_write_length(out, count);
    reader_init(&in, value);
    result = rdb_visit_timed_fields(&in, type, write_held_field, out);
    write_u16(out, RDB_VERSION_OF_REDIS_7_4);
    write_u64(out, 0); /* no checksum */
    holder->has_fields = true;
    return out->failed ? TORC_ENOMEM : result;
}

int held_expiry_rewrite_key(struct holder *holder, struct rdb_record *key, uint16_t *version)
{
    const unsigned type = rdb_type_of(key->type, *version);
    holder->has_keys = holder->has_keys || key->expire_at_ms != 0;
    key->expire_at_ms = held_expiry_hold(key->expire_at_ms);
    if (!rdb_has_timed_fields(type)) {
        return TORC_OK;
    }
    const int result = hold_fields(holder, type, key->value);
    if (result == TORC_OK) {
        const struct bytes dump = buf_bytes(&holder->dump);
        key->type = RDB_HASH_TIMED;
        key->value = (struct bytes){dump.data + 1, dump.size - 1 - RDB_END_SIZE};
        *version = RDB_VERSION_OF_REDIS_7_4;
    }
    return result == TORC_ENOMEM ? result : TORC_OK;
}

static int rewrite_dump(struct holder *holder, struct bytes *dump)
{
    struct reader in;
    if (dump->size <= RDB_END_SIZE) {
        return TORC_OK;
    }
    const unsigned type = rdb_type_of((uint8_t)dump->data[0], rdb_version(*dump));
    if (!rdb_has_timed_fields(type) || rdb_open(*dump, &in) != TORC_OK) {
        return TORC_OK;
    }
    (void)read_u8(&in);
    const int result = hold_fields(holder, type, rdb_read_bytes(&in, reader_left(&in)));
    *dump = result == TORC_OK ? buf_bytes(&holder->dump) : *dump;
    return result == TORC_ENOMEM ? result : TORC_OK;
}

/* ---- commands ---- */

/* The argument of a command that holds its expiry. */
struct place {
    size_t index; /* 0 = nowhere */
    uint64_t unit_ms;
    bool last;      /* only conditions such as NX follow; they are dropped */
    bool of_fields; /* the expiry is for hash fields, not for the key */
};

/* If the option is repeated, the last one counts. */
static struct place find_option(const struct bytes *argv, size_t argc, size_t from)
{
    struct place place = {0};
    for (size_t i = from; i + 1 < argc; i++) {
        if (plain_command_time_unit(argv[i]) != 0) {
            place = (struct place){.index = i + 1, .unit_ms = plain_command_time_unit(argv[i])};
            i++;
        } else if (argv[i].size > 2 && bytes_equal_nocase((struct bytes){argv[i].data, 2}, "if")) {
            i++; /* IFEQ and similar options have a value that may look like an option */
        }
    }
    return place;
}

/* HGETEX is not listed, because servers replicate it as HPEXPIREAT, HPERSIST or HDEL. */
static struct place find_expiry(const struct bytes *argv, size_t argc)
{
    static const struct {
        const char *name;
        struct place place;
    } fixed[] = {
        {"pexpireat", {2, 1, true, false}},  {"expireat", {2, 1000, true, false}},
        {"pexpire", {2, 1, true, false}},    {"expire", {2, 1000, true, false}},
        {"hpexpireat", {2, 1, false, true}}, {"hexpireat", {2, 1000, false, true}},
        {"hpexpire", {2, 1, false, true}},   {"hexpire", {2, 1000, false, true}},
        {"psetex", {2, 1, false, false}},    {"setex", {2, 1000, false, false}},
        {"restore", {2, 1, false, false}},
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
    if (bytes_equal_nocase(argv[0], "hsetex") && argc > 3 &&
        plain_command_time_unit(argv[2]) != 0) {
        return (struct place){3, plain_command_time_unit(argv[2]), false, true};
    }
    for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++) {
        if (bytes_equal_nocase(argv[0], fixed[i].name)) {
            return fixed[i].place;
        }
    }
    return (struct place){0};
}

static void hold_time(struct holder *holder, struct bytes *argument, struct place place)
{
    const uint64_t field_time_max = RDB_FIELD_EXPIRY_MS_MAX / place.unit_ms;
    uint64_t time;
    const bool parsed = aof_parse_number(*argument, &time);
    if (parsed && time != 0 && time < HELD_MS_MAX / place.unit_ms) {
        *argument = link_decimal(time + SHIFT_MS / place.unit_ms, holder->time);
        *(place.of_fields ? &holder->has_fields : &holder->has_keys) = true;
    } else if (place.of_fields && time > field_time_max) {
        /* Only Valkey allows a field to expire this late. This also covers numbers too long to
         * parse. */
        *argument = link_decimal(field_time_max, holder->time);
    }
}

int held_expiry_rewrite(struct holder *holder, struct bytes *argv, size_t *argc)
{
    const struct place place = find_expiry(argv, *argc);
    if (place.index == 0) {
        return TORC_OK;
    }
    *argc = place.last ? place.index + 1 : *argc;
    hold_time(holder, &argv[place.index], place);
    return *argc > 3 && bytes_equal_nocase(argv[0], "restore") ? rewrite_dump(holder, &argv[3])
                                                               : TORC_OK;
}
