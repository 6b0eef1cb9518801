#include "node/commands/item/item_format.h"
#include "node/resp/reply.h"
#include "node/store/item/item.h"
#include "node/store/keys/dump_value.h"
#include "node/store/keys/piece.h"
#include "tests/unit/commands/support/harness.h"
#include "tests/unit/store/shortcuts.h"

#include <check.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static struct harness h;
static struct item_reply last; /* of ask */

static void setup(void)
{
    harness_init(&h);
}

static void teardown(void)
{
    harness_deinit(&h);
}

/* Runs a request, and describes its reply as memcached would: "HD f7 W X value". */
static TORC_PRINTF(1, 2) const char *ask(const char *format, ...)
{
    static const char *const statuses[] = {"HD", "NS", "EX", "not a number"};
    static char text[256];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    const char *reply = harness_run(&h, text);
    struct bytes bulk;
    if (strcmp(reply, R_NULL) == 0 || !reply_read_bulk(buf_bytes(&h.reply), &bulk)) {
        return strcmp(reply, R_NULL) == 0 ? "miss" : reply;
    }
    ck_assert(item_reply_decode(bulk, &last));
    if (last.status != ITEM_DONE) {
        return statuses[last.status];
    }
    snprintf(text, sizeof(text), "HD f%" PRIu32 "%s%s%s%s%.*s", last.client_flags,
             (last.state & ITEM_WON) != 0 ? " W" : "",
             (last.state & ITEM_WON_BY_OTHER) != 0 ? " Z" : "",
             (last.state & ITEM_STALE) != 0 ? " X" : "", last.value.size > 0 ? " " : "",
             (int)last.value.size, last.value.data);
    return text;
}

#define ANSWERS(expected, ...) ck_assert_str_eq(ask(__VA_ARGS__), expected)

static struct keyspace *keys(void)
{
    return slot_keys(&h.slots[0]);
}

static struct object *find(const char *key)
{
    return keyspace_find(keys(), bytes_of(key), key_hash(bytes_of(key)));
}

START_TEST(options_are_read_as_they_were_written)
{
    const struct item_options all = {.given = 2 * ITEM_TOUCH_FIRST - 1,
                                     .mode = ITEM_PREPEND,
                                     .client_flags = UINT32_MAX,
                                     .expiry = INT64_MIN,
                                     .vivify = INT64_MIN + 1,
                                     .recache = INT64_MIN + 2,
                                     .compare = UINT64_MAX,
                                     .new_token = UINT64_MAX - 1,
                                     .delta = UINT64_MAX - 2,
                                     .initial = UINT64_MAX - 3};
    char text[ITEM_OPTIONS_SIZE_MAX], again[ITEM_OPTIONS_SIZE_MAX];
    const struct bytes written = {text, item_options_format(&all, text)};
    struct item_options read;
    ck_assert(item_options_parse(written, all.given, &read));
    ck_assert(bytes_equal(written, (struct bytes){again, item_options_format(&read, again)}));

    const char *const bad[] = {"F", "F4294967296", "F1 F1", "T1x", "MX", "MSS", "I1", " I", "?"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        ck_assert_msg(!item_options_parse(bytes_of(bad[i]), all.given, &read), "%s", bad[i]);
    }
    ANSWERS(R_SYNTAX, "ITEM.GET a T5");
    ANSWERS(R_SYNTAX, "ITEM.SET a v F1 T5");
}
END_TEST

START_TEST(flags_of_each_size_are_kept_and_redis_sees_only_the_text)
{
    const uint32_t flags[] = {0, 1, 255, 256, 65535, 65536, UINT32_MAX};
    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
        (void)ask("ITEM.SET a 12 F%" PRIu32, flags[i]);
        const uint64_t token = last.token;
        (void)ask("ITEM.GET a");
        ck_assert_uint_eq(last.client_flags, flags[i]);
        ck_assert_uint_eq(last.token, token);
        ck_assert(token != 0 && token <= INT64_MAX);
        EXPECT(&h, "GET a", "$2\r\n12\r\n");
        EXPECT(&h, "STRLEN a", ":2\r\n");
        EXPECT(&h, "TYPE a", "+string\r\n");
    }
    EXPECT_EFFECT(&h, "INCR a", ":13\r\n", "INCR a");
}
END_TEST

START_TEST(modes)
{
    ANSWERS("NS", "ITEM.SET a v MR");
    ANSWERS("NS", "ITEM.SET a v MA");
    ANSWERS("miss", "ITEM.SET a v C1");
    ANSWERS("HD f3", "ITEM.SET a v 'ME F3 T100'");
    ANSWERS("NS", "ITEM.SET a w ME");
    ANSWERS("HD f3", "ITEM.SET a > 'MA F9 T5'");
    ANSWERS("HD f3", "ITEM.SET a < 'MP d'");
    ck_assert_uint_eq(last.details.size, 3);
    ck_assert_int_eq(last.details.ttl_s, 100);
    ANSWERS("EX", "ITEM.SET a < 'MP C1'");
    ANSWERS("HD f3 <v>", "ITEM.GET a");
    ANSWERS("HD f0", "ITEM.SET b v 'MA N7 T9'");
    EXPECT(&h, "TTL b", ":7\r\n");
}
END_TEST

START_TEST(times_follow_memcached)
{
    (void)ask("ITEM.SET a v T2592000");
    EXPECT(&h, "TTL a", ":2592000\r\n");
    (void)ask("ITEM.SET a v T%" PRIu64, HARNESS_NOW_MS / 1000 + 9);
    EXPECT(&h, "TTL a", ":9\r\n");
    h.now_ms += 1;
    ANSWERS("HD f0", "ITEM.GETEX a 'T0 n d'");
    ck_assert_int_eq(last.details.ttl_before_s, 9);
    ck_assert_int_eq(last.details.ttl_s, ITEM_NO_TTL);
    ANSWERS("HD f0 v", "ITEM.GETEX a T-1");
    ck_assert_str_eq(harness_effects(&h), "DEL a");
    (void)ask("ITEM.SET a v");
    ANSWERS("HD f0", "ITEM.SET a w T2592001");
    ck_assert_str_eq(harness_effects(&h), "DEL a");
    (void)ask("ITEM.SET a v T9223372036854775807");
    ANSWERS("HD f0 v", "ITEM.GET a");
}
END_TEST

START_TEST(keys_of_other_types_are_misses)
{
    (void)harness_run(&h, "RPUSH a v");
    const char *const misses[] = {"ITEM.GET a c", "ITEM.GETEX a 'N5 T5'", "ITEM.DEL a",
                                  "ITEM.INCR a", "ITEM.SET a v C1"};
    for (size_t i = 0; i < sizeof(misses) / sizeof(misses[0]); i++) {
        EXPECT(&h, misses[i], R_NULL);
    }
    ANSWERS("NS", "ITEM.SET a v ME");
    ANSWERS("NS", "ITEM.SET a v MR");
    ANSWERS("NS", "ITEM.SET a v 'MA N5'");
    ANSWERS("NS", "ITEM.INCR a N5");
    EXPECT(&h, "ITEM.MGETS a b", "*2\r\n" R_NULL R_NULL);
    EXPECT(&h, "LLEN a", ":1\r\n");
    ANSWERS("HD f0", "ITEM.SET a v");
}
END_TEST

static const struct {
    const char *first, *second;
    bool keeps_flags;
} writes[] = {
    {"SET a 1", NULL, false},
    {"APPEND a ''", NULL, false},
    {"SETRANGE a 0 1", NULL, false},
    {"SETBIT a 0 0", NULL, false},
    {"BITFIELD a INCRBY u4 0 0", NULL, false},
    {"BITOP OR a a", NULL, false},
    {"INCRBY a 0", NULL, false},
    {"RENAME a b", "RENAME b a", true},
    {"COPY a b", "COPY b a REPLACE", true},
    {"ITEM.SET a 1 F7", NULL, true},
    {"ITEM.SET a '' MA", NULL, true},
    {"ITEM.INCR a D0", NULL, true},
};

START_TEST(any_write_defeats_the_token_even_if_the_text_stays)
{
    (void)ask("ITEM.SET a 1 F7");
    const uint64_t token = last.token;
    (void)harness_run(&h, writes[_i].first);
    ck_assert_str_ne(harness_effects(&h), "");
    if (writes[_i].second != NULL) {
        (void)harness_run(&h, writes[_i].second);
    }
    ANSWERS("EX", "ITEM.SET a 2 C%" PRIu64, token);
    ANSWERS("EX", "ITEM.SET a 2 C0");
    ANSWERS(writes[_i].keeps_flags ? "HD f7 1" : "HD f0 1", "ITEM.GET a c");
    ck_assert_uint_ne(last.token, token);
    ANSWERS("HD f0", "ITEM.SET a 2 C%" PRIu64, last.token);
}
END_TEST

START_TEST(a_new_expiry_keeps_the_token)
{
    (void)ask("ITEM.SET a v F7");
    const uint64_t token = last.token;
    (void)harness_run(&h, "EXPIRE a 5");
    (void)harness_run(&h, "GETEX a PERSIST");
    ANSWERS("HD f7 v", "ITEM.GETEX a T9");
    ck_assert_str_eq(harness_effects(&h), "PEXPIREAT a 1700000009000");
    ANSWERS("EX", "ITEM.DEL a C1");
    ANSWERS("HD f0", "ITEM.DEL a C%" PRIu64, token);
    ANSWERS("miss", "ITEM.GET a");
}
END_TEST

START_TEST(only_the_first_gets_of_a_plain_string_writes)
{
    (void)harness_run(&h, "SET a 5 EX 9");
    ANSWERS("HD f0 5", "ITEM.GET a w");
    ck_assert_uint_eq(h.call.changes, 0);
    h.from_replica = true;
    ANSWERS("HD f0 5", "ITEM.GET a c");
    ck_assert_uint_eq(h.call.changes, 0);
    ck_assert_uint_ne(last.token, 0);
    h.from_replica = false;
    ANSWERS("EX", "ITEM.SET a 6 C%" PRIu64, last.token);
    (void)harness_run(&h, "ITEM.MGETS a a");
    ck_assert_uint_eq(h.call.changes, 1);
    ANSWERS("HD f0 5", "ITEM.GET a c");
    ck_assert_uint_eq(h.call.changes, 0);
    EXPECT(&h, "TTL a", ":9\r\n");
    ANSWERS("HD f0", "ITEM.SET a 6 C%" PRIu64, last.token);
}
END_TEST

START_TEST(a_read_whose_reply_is_deferred_wins_only_when_it_runs_again)
{
    enum { SIZE = METER_BYTES_SMALL - 24 }; /* only with its framing is the reply not small */
    static char value[SIZE];
    const struct bytes argv[] = {BYTES_LITERAL("SET"), BYTES_LITERAL("a"), {value, SIZE}};
    ck_assert_str_eq(harness_run_arguments(&h, 3, argv), "+OK\r\n");
    ANSWERS("HD f0", "ITEM.DEL a I");
    buf_reset(&h.reply, 0);
    h.may_defer = h.under_pressure = true;
    ck_assert_str_eq(harness_run(&h, "ITEM.GET a w"), "");
    ck_assert(call_is_deferred(&h.call));
    h.may_defer = false;
    (void)ask("ITEM.GET a w");
    ck_assert_uint_eq(last.state & ITEM_WON, ITEM_WON);
}
END_TEST

START_TEST(one_client_wins)
{
    ANSWERS("HD f0 W", "ITEM.GETEX a 'N30 w'");
    ANSWERS("HD f0 Z", "ITEM.GETEX a 'N30 w'");
    ANSWERS("HD f2", "ITEM.SET a v 'F2 T100'");
    ANSWERS("HD f2 v", "ITEM.GETEX a R100");
    ANSWERS("HD f2 v", "ITEM.GETEX a 'R50 T40'");
    ANSWERS("HD f2 W v", "ITEM.GETEX a 'R30 T20 r'");
    const uint64_t token = last.token;
    EXPECT(&h, "TTL a", ":20\r\n");
    ANSWERS("HD f2 Z v", "ITEM.GETEX a R30");

    ANSWERS("HD f2", "ITEM.DEL a 'I T60'");
    ANSWERS("HD f2 X v", "ITEM.GET a");
    ANSWERS("HD f2 W X v", "ITEM.GET a w");
    const uint64_t newer = last.token;
    ANSWERS("HD f2 Z X v", "ITEM.GET a w");
    ANSWERS("EX", "ITEM.SET a late C%" PRIu64, token);
    ANSWERS("HD f0", "ITEM.SET a late 'I T5 C%" PRIu64 "'", token);
    ANSWERS("HD f0 Z X late", "ITEM.GET a w");
    EXPECT(&h, "TTL a", ":60\r\n");
    ck_assert_uint_ne(last.token, newer);
    ANSWERS("HD f0", "ITEM.SET a fresh C%" PRIu64, last.token);
    ANSWERS("HD f0 fresh", "ITEM.GET a w");
    ANSWERS("HD f0", "ITEM.DEL a 'x I'");
    ANSWERS("HD f0 W X", "ITEM.GET a w");
}
END_TEST

START_TEST(tokens_of_clients_are_ordered)
{
    ANSWERS("HD f0", "ITEM.SET a v E10");
    ck_assert_uint_eq(last.token, 10);
    ANSWERS("EX", "ITEM.SET a w 'I C11'");
    ANSWERS("HD f0", "ITEM.SET a w 'I C9'");
    ANSWERS("HD f0 X w", "ITEM.GET a");
}
END_TEST

START_TEST(counters)
{
    ANSWERS("miss", "ITEM.INCR a");
    ANSWERS("HD f0 5", "ITEM.INCR a 'N9 J5'");
    ANSWERS("HD f0 6", "ITEM.INCR a 'N1 J5'");
    EXPECT(&h, "TTL a", ":9\r\n");
    ANSWERS("EX", "ITEM.INCR a C1");
    ANSWERS("HD f0 0", "ITEM.INCR a '- D7'");
    (void)ask("ITEM.SET a ' 18446744073709551615 ' F4");
    ANSWERS("HD f4 1", "ITEM.INCR a D2");
    const char *const bad[] = {"", "-1", "1x", "18446744073709551616", "1.5"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        (void)ask("ITEM.SET a '%s'", bad[i]);
        ANSWERS("not a number", "ITEM.INCR a");
    }
}
END_TEST

/* Sets `a` to an item of that many letters. */
static void set_large(size_t size)
{
    char *text = malloc(size);
    for (size_t i = 0; i < size; i++) {
        text[i] = (char)('a' + i % 23);
    }
    const struct bytes argv[] = {
        bytes_of("ITEM.SET"), bytes_of("a"), {text, size}, bytes_of("F70000")};
    (void)harness_run_arguments(&h, 4, argv);
    free(text);
}

/* Around 256 and 65536 bytes, the trailer alone decides how wide the object's lengths are. */
static const size_t sizes[] = {1, 242, 243, 250, 255, 5000, 65530};

START_TEST(an_edit_shows_nothing_of_the_trailer)
{
    const size_t size = sizes[_i];
    set_large(size);
    ANSWERS(":0\r\n", "SETBIT a 0 0");
    ck_assert(!object_is_item(find("a")));
    ck_assert_uint_eq(object_string_size(find("a")), size);
    set_large(size);
    (void)ask("SETRANGE a %zu x", size + 20);
    ANSWERS(":0\r\n", "BITCOUNT a %zu %zu", size, size + 19);
}
END_TEST

START_TEST(changes_of_an_item_are_undone)
{
    const char *const changes[] = {"APPEND a x",      "SETBIT a 1 0",      "ITEM.SET a x MA",
                                   "ITEM.SET a x MP", "ITEM.DEL a 'I T5'", "RENAME a b",
                                   "ITEM.GETEX a c",  "ITEM.SET a x"};
    const size_t count = sizeof(changes) / sizeof(changes[0]);
    for (size_t i = 0; i < 2 * count * count; i++) {
        set_large(sizes[_i]);
        if (i >= count * count) {
            (void)harness_run(&h, "APPEND a plain");
        }
        char *before = harness_content(&h);
        const uint64_t digest = object_digest(find("a"), 0);
        ck_assert_int_eq(keyspace_journal_begin(keys()), 0);
        (void)harness_run(&h, changes[i % count]);
        (void)harness_run(&h, changes[i / count % count]);
        keyspace_journal_undo(keys());
        char *after = harness_content(&h);
        ck_assert(strcmp(before, after) == 0);
        ck_assert_uint_eq(object_digest(find("a"), 0), digest);
        free(before);
        free(after);
    }
}
END_TEST

START_TEST(digests_and_dumps_have_the_trailer)
{
    const char *const requests[] = {"SET a v",           "ITEM.SET a v E1",
                                    "ITEM.SET a v E2",   "ITEM.SET a v 'E2 F1'",
                                    "ITEM.DEL a 'E2 I'", "ITEM.GET a w"};
    uint64_t before = 0;
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        (void)harness_run(&h, requests[i]);
        const uint64_t digest = object_digest(find("a"), 0);
        ck_assert_uint_ne(digest, before);
        before = digest;
        struct buf dump = {0};
        object_dump(find("a"), &dump);
        (void)harness_run(&h, "DEL a");
        const struct bytes key = bytes_of("a");
        ck_assert_int_eq(keyspace_restore(keys(), key, key_hash(key), buf_bytes(&dump), 0), 0);
        ck_assert_uint_eq(object_digest(find("a"), 0), digest);
        buf_deinit(&dump);
    }
}
END_TEST

START_TEST(a_malformed_trailer_is_refused)
{
    const struct bytes bad[] = {BYTES_LITERAL(""),
                                BYTES_LITERAL("1234567\x00"),
                                BYTES_LITERAL("12345678\x20"),
                                BYTES_LITERAL("12345678\x08"),
                                BYTES_LITERAL("12345678\x00\x20"),
                                BYTES_LITERAL("12345678abc\x60"),
                                BYTES_LITERAL("12345678abcdefg\xe0")};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct buf dump = {0};
        dump_begin(&dump, DUMP_ITEM);
        buf_append(&dump, bad[i].data, bad[i].size);
        dump_seal(&dump, 0);
        ck_assert_int_ne(keyspace_restore(keys(), bytes_of("a"), 1, buf_bytes(&dump), 0), 0);
        buf_deinit(&dump);
    }
    ck_assert_uint_eq(keyspace_count(keys()), 0);
}
END_TEST

/* The writes come between two pieces, and none of them makes the sender begin again. */
START_TEST(pieces_follow_a_changing_item)
{
    const char *const changes[] = {"ITEM.DEL a I", "ITEM.GET a w", "ITEM.SET a x MA", "APPEND a y",
                                   "ITEM.GETEX a c"};
    struct store *other = store_create();
    struct keyspace *copy = store_keyspace(other, 0);
    const struct bytes key = bytes_of("a");
    set_large(1000);
    uint64_t cursor = 0;
    int step = 0;
    do {
        struct buf piece = {0};
        const bool first = cursor == 0;
        cursor = object_piece(find("a"), cursor, 100, &piece);
        ck_assert_int_eq(keyspace_add_piece(copy, key, key_hash(key), buf_bytes(&piece), 0, first),
                         0);
        buf_deinit(&piece);
        if (step < _i) {
            (void)harness_run(&h, changes[step++]);
        }
    } while (cursor != 0);
    ck_assert_uint_eq(object_digest(keyspace_find(copy, key, key_hash(key)), 0),
                      object_digest(find("a"), 0));
    for (int edit = ITEM_EDIT_REPLACE; edit <= ITEM_EDIT_PREPEND; edit++) {
        const char byte = (char)edit;
        const struct bytes effect[] = {bytes_of("torc.item"), key, {&byte, 1}, key};
        cursor = 100;
        ck_assert_int_eq(piece_effect(find("a"), effect, 4, &cursor),
                         edit == ITEM_EDIT_APPEND ? PIECE_EFFECT_SKIP : PIECE_EFFECT_RESTART);
    }
    store_destroy(other);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("commands/item");
    TCase *tests = tcase_create("item");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, options_are_read_as_they_were_written);
    tcase_add_test(tests, flags_of_each_size_are_kept_and_redis_sees_only_the_text);
    tcase_add_test(tests, modes);
    tcase_add_test(tests, times_follow_memcached);
    tcase_add_test(tests, keys_of_other_types_are_misses);
    tcase_add_loop_test(tests, any_write_defeats_the_token_even_if_the_text_stays, 0,
                        sizeof(writes) / sizeof(writes[0]));
    tcase_add_test(tests, a_new_expiry_keeps_the_token);
    tcase_add_test(tests, only_the_first_gets_of_a_plain_string_writes);
    tcase_add_test(tests, a_read_whose_reply_is_deferred_wins_only_when_it_runs_again);
    tcase_add_test(tests, one_client_wins);
    tcase_add_test(tests, tokens_of_clients_are_ordered);
    tcase_add_test(tests, counters);
    tcase_add_loop_test(tests, an_edit_shows_nothing_of_the_trailer, 0,
                        sizeof(sizes) / sizeof(sizes[0]));
    tcase_add_loop_test(tests, changes_of_an_item_are_undone, 0, sizeof(sizes) / sizeof(sizes[0]));
    tcase_add_test(tests, digests_and_dumps_have_the_trailer);
    tcase_add_test(tests, a_malformed_trailer_is_refused);
    tcase_add_loop_test(tests, pieces_follow_a_changing_item, 0, 6);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
