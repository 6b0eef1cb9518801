/* Dumps of Redis, read and written. The long ones were made by redis-server 7.0.15. */
#include "base/codec.h"
#include "base/error.h"
#include "node/store/keys/dump_value.h"
#include "node/store/rdb/rdb_read.h"
#include "node/store/rdb/rdb_record.h"
#include "node/store/table/object.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/stream/stream_blocks.h"
#include "node/store/types/stream/stream_form.h"
#include "node/store/types/stream/stream_groups.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_foreign.h"
#include "rdb/rdb_string.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

static struct buf from_hex(const char *hex)
{
    struct buf out = {0};
    unsigned byte;
    for (; *hex != '\0'; hex += 2) {
        ck_assert_int_eq(sscanf(hex, "%2x", &byte), 1);
        write_u8(&out, (uint8_t)byte);
    }
    return out;
}

static struct bytes sized_value(struct reader *reader)
{
    uint8_t size = read_u8(reader);
    if (size == 254) {
        return read_bytes32(reader, UINT32_MAX);
    }
    reader->at += size;
    return (struct bytes){(const char *)reader->at - size, size};
}

/* "type:value,value", as docs/internals/protocol.md has the portable form; a score stands before
 * its member.
 */
static void describe(struct bytes object, char *out, size_t room)
{
    static const char *const names[] = {"", "string", "list", "hash", "set", "zset"};
    struct reader reader;
    reader_init(&reader, (struct bytes){object.data + 1, object.size - 9});
    uint8_t type = read_u8(&reader);
    size_t size = (size_t)snprintf(out, room, "%s:", names[type]);
    if (type == OBJECT_STRING) {
        ck_assert_uint_eq(read_u8(&reader), 0);
        struct bytes text = read_bytes32(&reader, UINT32_MAX);
        snprintf(out + size, room - size, "%.*s", (int)text.size, text.data);
    } else {
        uint32_t count = read_u32(&reader) * (type == OBJECT_HASH ? 2 : 1);
        for (uint32_t i = 0; i < count; i++) {
            double score = 0;
            if (type == OBJECT_ZSET) {
                uint64_t bits = read_u64(&reader);
                memcpy(&score, &bits, sizeof(bits));
                size += (size_t)snprintf(out + size, room - size, "%g ", score);
            }
            struct bytes value = sized_value(&reader);
            size += (size_t)snprintf(out + size, room - size, "%.*s%s", (int)value.size, value.data,
                                     i + 1 < count ? "," : "");
        }
    }
    ck_assert_int_eq(reader_finish(&reader), 0);
}

static void expect_value(struct buf *dump, const char *expected)
{
    struct buf object = {0};
    char found[1024];
    ck_assert_int_eq(rdb_to_object(buf_bytes(dump), &object), 0);
    describe(buf_bytes(&object), found, sizeof(found));
    ck_assert_str_eq(found, expected);
    buf_deinit(&object);
    buf_deinit(dump);
}

static void expect_dump(const char *hex, const char *expected)
{
    struct buf dump = from_hex(hex);
    expect_value(&dump, expected);
}

/* The same of a value without version and checksum. */
static struct buf seal_as(const char *hex, uint16_t version)
{
    struct buf dump = from_hex(hex);
    write_u16(&dump, version);
    write_u64(&dump, rdb_crc(buf_bytes(&dump)));
    return dump;
}

static struct buf seal(const char *hex)
{
    return seal_as(hex, 6);
}

static void expect_body(const char *hex, const char *expected)
{
    struct buf dump = seal(hex);
    expect_value(&dump, expected);
}

START_TEST(the_checksum)
{
    ck_assert_uint_eq(rdb_crc(BYTES_LITERAL("123456789")), UINT64_C(0xe9c6d914c4b8d9ca));
    char bytes[16 * 1024 + 7];
    uint64_t crc = 0;
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (char)(i * 7);
        crc ^= (uint8_t)bytes[i];
        for (int bit = 0; bit < 8; bit++) {
            crc = crc >> 1 ^ (crc & 1) * UINT64_C(0x95ac9329ac4bc9b5);
        }
    }
    ck_assert_uint_eq(rdb_crc((struct bytes){bytes, sizeof(bytes)}), crc);
}
END_TEST

START_TEST(strings)
{
    expect_dump("000568656c6c6f0a006372df766534200a", "string:hello");
    expect_dump("00c0fb0a0049c4c6f4d7263f68", "string:-5");
    expect_dump("00c12c010a00954261f265825c10", "string:300");
    expect_dump("00c290eefeff0a002875de7b13eb2800", "string:-70000");
    expect_dump("000a353030303030303030300a0069a90fd57e0ff425", "string:5000000000");
    char repeated[200] = "string:";
    for (int i = 0; i < 60; i++) {
        strcat(repeated, "abc");
    }
    expect_dump("00c30b40b40361626361e0a5020162630a002b5b6bac6c26c36d", repeated);
}
END_TEST

START_TEST(lists)
{
    expect_dump(
        "120102c324406412640000000500816102dfff02f1881303e04678e03c000648f4351cdcdf02205d010"
        "9ff0a00920bd84bc568c0d1",
        "list:a,-1,5000,xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"
        "xx,12345678901");
    expect_dump(
        "1203020d0d0000000200816102816202ff020d0d0000000200816302816402ff020a0a0000000100816"
        "502ff0a00ec5236a76020a1db",
        "list:a,b,c,d,e");
    expect_body("0102016101"
                "62",
                "list:a,b");
    expect_body("1202"
                "0103"
                "787979"
                "02"
                "0a0a0000000100816502ff",
                "list:xyy,e");
}
END_TEST

START_TEST(sets)
{
    expect_dump("0b0e0200000003000000feff01002c010a005b0aa862f794600a", "set:-2,1,300");
    expect_dump("0b10040000000200000001000000701101000a002735436efd6656c4", "set:1,70000");
    expect_dump("0b180800000002000000010000000000000000f2052a010000000a0054f5a26ae707b5fc",
                "set:1,5000000000");
    expect_dump("020101610a006296e97e44d21a6d", "set:a");
    expect_body("140a0a0000000100816502ff", "set:e");
}
END_TEST

START_TEST(hashes)
{
    expect_dump("10121200000004008161020101816202817802ff0a0078074c6bd9d7051f", "hash:a,1,b,x");
    expect_dump("0402016201780161c0010a000b1bd48fa0f78dfb", "hash:b,x,a,1");
    /* A zipmap: a -> xy, with one unused byte behind it. */
    expect_body("09090101610201"
                "78797aff",
                "hash:a,xy");
}
END_TEST

START_TEST(sorted_sets)
{
    expect_dump(
        "111d1d0000000600816202dffe0281610283312e350481630283696e6604ff0a007356ad6cc2484ad0",
        "zset:-2 b,1.5 a,inf c");
    expect_dump(
        "05030163000000000000f07f0161000000000000f83f016200000000000000c00a00170b8c461df7aee"
        "4",
        "zset:-2 b,1.5 a,inf c");
    expect_body("03030162"
                "03312e35"
                "0161"
                "03312e35"
                "0163"
                "ff",
                "zset:-inf c,1.5 a,1.5 b");
}
END_TEST

/* Ziplists, which Redis wrote until version 6, with each of their encodings. */
START_TEST(ziplists)
{
    const char *header = "0a2c2c000000000000000800";
    const char *entries = "000161"       /* a text of 1 byte */
                          "03c00001"     /* 256 in 2 */
                          "04f00000ff"   /* -65536 in 3 */
                          "05d000000080" /* -2147483648 in 4 */
                          "06fe80"       /* -128 in 1 */
                          "03f1"         /* 0 and 12 in none */
                          "02fd"
                          "fe0200000040017a" /* a text with a length of 14 bits */
                          "ff";
    char body[256];
    snprintf(body, sizeof(body), "%s%s", header, entries);
    expect_body(body, "list:a,256,-65536,-2147483648,-128,0,12,z");
}
END_TEST

/* Of redis-server 7.0.15: four entries, of which one was deleted, and a group that has two of the
 * others pending. */
#define STREAM_DUMP                                                                                \
    "13011000000000000000050000000000000001c34057409c129c0000001f000301010102018161028162020020"   \
    "09000020010901018474657874050501401d090001f290eefe04e04678e03c00014805205180000a856f746865"   \
    "7206817902062079050201dfff02022072020501ff0307000501060104010167060281ffffffffffffffff0200"   \
    "000000000000050000000000000001ff2b4f9da20100000100000000000000060000000000000002ff2b4f9da2"   \
    "01000001010163ff2b4f9da2010000020000000000000005000000000000000100000000000000060000000000"   \
    "0000020a0033033fa41715808c"

static void check_stream(struct bytes object)
{
    struct reader payload;
    struct stream *stream;
    uint8_t type;
    ck_assert_int_eq(dump_open(object, &type, &payload), 0);
    ck_assert_int_eq(type, OBJECT_STREAM);
    ck_assert_int_eq(stream_read(&payload, &stream), 0);
    ck_assert_uint_eq(stream->count, 3);
    ck_assert_uint_eq(stream->entries_added, 4);
    ck_assert_uint_eq(stream->last_id.ms, 7);
    ck_assert_uint_eq(stream->max_deleted_id.ms, 6);
    struct stream_entry entry;
    struct bytes field, value;
    ck_assert(stream_find(stream, (struct stream_id){6, 2}, &entry));
    stream_entry_next(&entry, &field, &value);
    ck_assert(bytes_equal(field, BYTES_LITERAL("other")));
    ck_assert(bytes_equal(value, BYTES_LITERAL("y")));
    const struct stream_group *group = groups_find(stream->groups, BYTES_LITERAL("g"));
    ck_assert_ptr_nonnull(group);
    ck_assert_uint_eq(group->pending.count, 2);
    struct group_pending pending;
    ck_assert(group_find_pending(group, (struct stream_id){5, 1}, &pending));
    ck_assert(bytes_equal(consumer_name(pending.consumer), BYTES_LITERAL("c")));
    stream_destroy(stream);
}

/* Steps of any size give the same bytes as one step, and none has more than twice its budget. */
static void check_steps(const struct object *object)
{
    struct rdb_record_writer writer;
    struct buf whole = {0};
    rdb_record_begin(&writer, RDB_FOR_REDIS, object, 0, &whole);
    ck_assert(rdb_record_continue(&writer, object, (size_t)1 << 30, &whole));
    for (size_t most = 1; most < 2000; most *= 3) {
        struct buf stepped = {0};
        bool is_whole = false;
        rdb_record_begin(&writer, RDB_FOR_REDIS, object, 0, &stepped);
        for (size_t step = 0; !is_whole; step++) {
            const size_t budget = step % 3 == 0 ? most : most / 4 + 1;
            const size_t before = buf_size(&stepped);
            is_whole = rdb_record_continue(&writer, object, budget, &stepped);
            if (buf_size(&stepped) - before > 2 * budget + is_whole /* a module's end */) {
                ck_abort_msg("a step has %zu bytes", buf_size(&stepped) - before);
            }
        }
        ck_assert(bytes_equal(buf_bytes(&stepped), buf_bytes(&whole)));
        buf_deinit(&stepped);
    }
    buf_deinit(&whole);
}

static void dump_through_store(struct bytes object, struct buf *out)
{
    const struct bytes key = BYTES_LITERAL("key");
    struct store *store = store_create();
    struct keyspace *keys = store_keyspace(store, 0);
    ck_assert_int_eq(keyspace_restore(keys, key, key_hash(key), object, 0), 0);
    rdb_write_dump(keyspace_find(keys, key, key_hash(key)), out);
    check_steps(keyspace_find(keys, key, key_hash(key)));
    store_destroy(store);
}

START_TEST(a_stream_goes_there_and_back)
{
    struct buf dump = from_hex(STREAM_DUMP);
    for (int i = 0; i < 3; i++) {
        struct buf object = {0};
        ck_assert_int_eq(rdb_to_object(buf_bytes(&dump), &object), 0);
        check_stream(buf_bytes(&object));
        buf_reset(&dump, 0);
        dump_through_store(buf_bytes(&object), &dump);
        ck_assert(!dump.failed);
        buf_deinit(&object);
    }
    buf_deinit(&dump);
}
END_TEST

static void expect_refused(struct buf dump, int error)
{
    struct buf object = {0};
    ck_assert_int_eq(rdb_to_object(buf_bytes(&dump), &object), error);
    buf_deinit(&object);
    buf_deinit(&dump);
}

START_TEST(refusals)
{
    expect_refused(from_hex("000568656c6c6f0a006372df766534200b"), TORC_ENOTFOUND);
    expect_refused(from_hex("00"), TORC_ENOTFOUND);
    expect_refused(seal("000561"), TORC_ECORRUPT);
    expect_refused(seal("00016161"), TORC_ECORRUPT);   /* something is left over */
    expect_refused(seal("0401016101"), TORC_ECORRUPT); /* a field without value */
    expect_refused(seal("00c303bfffffff200061"), TORC_ECORRUPT);
    expect_refused(seal("0301016103787878"), TORC_ECORRUPT); /* a score that is no number */
}
END_TEST

START_TEST(any_version_will_do_and_no_checksum)
{
    static const uint16_t versions[] = {6, 13, 14, 79, 80, 81, UINT16_MAX};
    for (size_t i = 0; i < sizeof(versions) / sizeof(versions[0]); i++) {
        struct buf dump = seal_as("000161", versions[i]);
        expect_value(&dump, "string:a");
    }
    expect_dump("0001610e000000000000000000", "string:a");
}
END_TEST

/* Of Redis 8.8: consumer c has read two entries and released the first; i has never read. */
#define RELEASED_STREAM                                                                            \
    "1b01100000000000000001000000000000000128280000000f00020100010101816102000102010001000181"     \
    "620204010201010100018162020401ff02020101010000020101670201020200000000000000010000000000"     \
    "0000010000000000000000817fffffffffffffff00000000000000020000000000000001db5cc4b5a2010000"     \
    "01020163db5cc4b5a2010000db5cc4b5a201000001000000000000000200000000000000010169db5cc4b5a2"     \
    "010000ffffffffffffffff00010000000000000001000000000000000140644064000000"
/* Of Redis 8.8, after XADD IDMP. */
#define IDEMPOTENT_STREAM                                                                          \
    "1b0110000001a2b5c3401d00000000000000001d1d0000000a00010100010101816602000102010001000181"     \
    "76020401ff0181000001a2b5c3401d0081000001a2b5c3401d000000010040644064010870726f6475636572"     \
    "0102696481000001a2b5c3401d000100"
/* Of Valkey 9.1, and in the forms before Redis 7.4: the field a expires, b does not. */
#define VALKEY_HASH "16020161c001000084e2506ce67c0162c002ffffffffffffffff"
#define EARLY_HASH "160281000003bb2cc3d800016101310001620132"
#define EARLY_LISTPACK "171d1d00000006008161020101f400d8c32cbb0300000981620202010001ff"

/* Frees the dump. *payload is borrowed from *object. */
static uint8_t translate(struct buf dump, struct buf *object, struct reader *payload)
{
    uint8_t type;
    ck_assert_int_eq(rdb_to_object(buf_bytes(&dump), object), 0);
    ck_assert_int_eq(dump_open(buf_bytes(object), &type, payload), 0);
    buf_deinit(&dump);
    return type;
}

static void expect_expiry(struct buf dump, uint64_t at_ms)
{
    struct buf object = {0};
    struct reader payload;
    ck_assert_uint_eq(translate(dump, &object, &payload), DUMP_TIMED_HASH);
    ck_assert_uint_eq(read_u32(&payload), 2);
    for (size_t i = 0; i < 2; i++) {
        ck_assert(bytes_equal(dump_read_value(&payload), bytes_of(i == 0 ? "a" : "b")));
        ck_assert(bytes_equal(dump_read_value(&payload), bytes_of(i == 0 ? "1" : "2")));
        ck_assert_uint_eq(read_u64(&payload), i == 0 ? at_ms : 0);
    }
    buf_deinit(&object);
}

START_TEST(the_family_decides_what_a_type_means)
{
    expect_expiry(seal_as(VALKEY_HASH, 80), FIELD_EXPIRY_MS_MAX);
    expect_expiry(seal_as(EARLY_HASH, 12), UINT64_C(4102444800000));
    expect_expiry(seal_as(EARLY_LISTPACK, 12), UINT64_C(4102444800000));
    expect_refused(seal_as(VALKEY_HASH, 12), TORC_ECORRUPT);
    expect_refused(seal_as(EARLY_LISTPACK, 81), TORC_EUNSUPPORTED);
}
END_TEST

START_TEST(released_entries_stay_pending)
{
    struct buf object = {0};
    struct reader payload;
    struct stream *stream;
    struct group_pending pending;
    ck_assert_uint_eq(translate(seal_as(RELEASED_STREAM, 14), &object, &payload),
                      DUMP_EXTENDED | OBJECT_STREAM);
    ck_assert_int_eq(stream_read(&payload, &stream), 0);
    const struct stream_group *group = groups_find(stream->groups, BYTES_LITERAL("g"));
    ck_assert(group_find_pending(group, (struct stream_id){1, 1}, &pending));
    ck_assert_ptr_null(pending.consumer);
    ck_assert_ptr_null(stream->producers);
    ck_assert_uint_eq(pending.delivered_ms, 0);
    ck_assert_uint_eq(pending.deliveries, DELIVERIES_MAX);
    ck_assert_uint_eq(group_find_consumer(group, BYTES_LITERAL("c"))->pending.count, 1);
    ck_assert_uint_eq(group_find_consumer(group, BYTES_LITERAL("i"))->active_ms, 0);
    stream_destroy(stream);
    buf_deinit(&object);
}
END_TEST

START_TEST(producers_are_kept)
{
    struct buf object = {0};
    struct reader payload;
    struct stream *stream;
    struct sent_message message = {BYTES_LITERAL("producer"), BYTES_LITERAL("id"), {0}};
    ck_assert_uint_eq(translate(seal_as(IDEMPOTENT_STREAM, 14), &object, &payload),
                      DUMP_EXTENDED | OBJECT_STREAM);
    ck_assert_int_eq(stream_read(&payload, &stream), 0);
    ck_assert(producers_find(stream->producers, &message));
    ck_assert_int_eq(stream_id_compare(message.id, stream->last_id), 0);
    ck_assert_uint_eq(stream->producers->added, 1);
    stream_destroy(stream);
    buf_deinit(&object);
}
END_TEST

START_TEST(what_torc_does_not_have_is_named)
{
    static const struct {
        const char *body;
        uint16_t version;
        const char *name;
    } cases[] = {
        {"0781bde72da2bb1eb40000", 14, "no values of type vectorset"},
        {"07", 9, "no modules"},
        {"078145e25238df912c0200", 9, "type ReJSON-RL, in encoding 2"},
        {"07813016e5a289bef80400", 9, "another hash than those of type MBbloom--"},
        {"1c010000030178", 14, "no arrays"},
        {"1e00", 15, "template is in its file"},
        {"f301", 13, "no metadata of keys"},
        {"2000", 9, "sets whose members expire"},
        {"2400", 17, "no rate limiters"},
        {"170101700101660176", 81, "no path hashes"},
        {"2500", 17, "type 37 of Redis's RDB version 17"},
        {"1800", 81, "type 24 of Valkey's RDB version 81"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char foreign[RDB_FOREIGN_SIZE];
        struct buf dump = seal_as(cases[i].body, cases[i].version);
        rdb_name_foreign(buf_bytes(&dump), foreign);
        ck_assert_msg(strstr(foreign, cases[i].name) != NULL, "%s", foreign);
        expect_refused(dump, TORC_EUNSUPPORTED);
    }
}
END_TEST

START_TEST(a_value_that_is_cut_is_refused)
{
    static const struct {
        const char *body;
        uint16_t version;
    } cases[] = {{RELEASED_STREAM, 14},
                 {IDEMPOTENT_STREAM, 14},
                 {VALKEY_HASH, 80},
                 {EARLY_HASH, 12},
                 {EARLY_LISTPACK, 12}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        for (size_t size = 0; size < strlen(cases[i].body); size += 2) {
            char cut[1024];
            snprintf(cut, sizeof(cut), "%.*s", (int)size, cases[i].body);
            expect_refused(seal_as(cut, cases[i].version), TORC_ECORRUPT);
        }
    }
}
END_TEST

/* What is written is read back as the same value. */
START_TEST(there_and_back)
{
    static const char *const dumps[] = {
        "000568656c6c6f0a006372df766534200a",
        "020101610a006296e97e44d21a6d",
        "0b0e0200000003000000feff01002c010a005b0aa862f794600a",
        "0402016201780161c0010a000b1bd48fa0f78dfb",
        "111d1d0000000600816202dffe0281610283312e350481630283696e6604ff0a007356ad6cc2484ad0",
    };
    for (size_t i = 0; i < sizeof(dumps) / sizeof(dumps[0]); i++) {
        struct buf dump = from_hex(dumps[i]);
        struct buf object = {0};
        struct buf written = {0};
        struct buf again = {0};
        ck_assert_int_eq(rdb_to_object(buf_bytes(&dump), &object), 0);
        dump_through_store(buf_bytes(&object), &written);
        ck_assert_int_eq(rdb_to_object(buf_bytes(&written), &again), 0);
        ck_assert(bytes_equal(buf_bytes(&object), buf_bytes(&again)));
        buf_deinit(&again);
        buf_deinit(&written);
        buf_deinit(&object);
        buf_deinit(&dump);
    }
}
END_TEST

START_TEST(long_elements_are_written_in_pieces)
{
    static const enum rdb_type types[] = {RDB_LIST, RDB_SET, RDB_HASH, RDB_ZSET};
    enum { COUNT = 600, LONG = 5000 };
    static char text[LONG];
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        struct buf dump = {0};
        struct buf object = {0};
        write_u8(&dump, rdb_type_byte(types[i]));
        rdb_write_length(&dump, COUNT);
        for (unsigned n = 0; n < (types[i] == RDB_HASH ? 2 * COUNT : COUNT); n++) {
            memset(text, 'a' + (int)(n % 26), sizeof(text));
            const size_t size = (size_t)snprintf(text, sizeof(text), "element %u", n);
            rdb_write_string(&dump, (struct bytes){text, n % 250 < 2 ? LONG : size});
            if (types[i] == RDB_ZSET) {
                write_u64(&dump, n);
            }
        }
        rdb_close(&dump, 0, RDB_VERSION_OF_REDIS_4_0);
        ck_assert_int_eq(rdb_to_object(buf_bytes(&dump), &object), 0);
        buf_reset(&dump, 0);
        dump_through_store(buf_bytes(&object), &dump);
        buf_deinit(&object);
        buf_deinit(&dump);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("rdb");
    TCase *tcase = tcase_create("rdb");
    tcase_add_test(tcase, the_checksum);
    tcase_add_test(tcase, strings);
    tcase_add_test(tcase, lists);
    tcase_add_test(tcase, sets);
    tcase_add_test(tcase, hashes);
    tcase_add_test(tcase, sorted_sets);
    tcase_add_test(tcase, ziplists);
    tcase_add_test(tcase, a_stream_goes_there_and_back);
    tcase_add_test(tcase, refusals);
    tcase_add_test(tcase, any_version_will_do_and_no_checksum);
    tcase_add_test(tcase, the_family_decides_what_a_type_means);
    tcase_add_test(tcase, released_entries_stay_pending);
    tcase_add_test(tcase, producers_are_kept);
    tcase_add_test(tcase, what_torc_does_not_have_is_named);
    tcase_add_test(tcase, a_value_that_is_cut_is_refused);
    tcase_add_test(tcase, there_and_back);
    tcase_add_test(tcase, long_elements_are_written_in_pieces);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
