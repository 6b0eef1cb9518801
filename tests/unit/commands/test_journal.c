/*
 * Whatever commands a transaction has executed, undoing it brings back every key with its value and
 * expiry, and leaves no memory behind. Until then, the committed view shows the keys as they were.
 */
#include "tests/unit/commands/support/harness.h"
#include "tests/unit/commands/support/random_request.h"

#include "node/store/keys/databases.h"
#include "node/store/keys/key_view.h"
#include "node/store/keys/keyspace.h"
#include "tests/unit/seeds.h"
#include "tests/unit/store/shortcuts.h"

#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ROUNDS 20
#define TRANSACTIONS 150
#define TOGETHER_MAX 40
#define FILLED_AT_ONCE 20 /* by one command */
#define ELEMENTS 700      /* more than a small container holds */

static struct harness harness;
static struct prng prng;

static void setup(void)
{
    harness_init(&harness);
}

static struct keyspace *keys(void)
{
    return store_keyspace(harness.store, 0);
}

static void teardown(void)
{
    databases_discard(keys());
    while (store_free_some(harness.store, SIZE_MAX) > 0) {
    }
    ck_assert_uint_eq(store_memory(harness.store), 0);
    harness_deinit(&harness);
}

static void run_and_reset(struct buf *request)
{
    buf_append(request, "", 1);
    const char *reply = harness_run(&harness, buf_head(request));
    ck_assert_msg(reply[0] != '-', "%s: %s", buf_head(request), reply);
    buf_reset(request, SIZE_MAX);
}

/* A group that has much pending, also of what random requests name. */
static void fill_group(const char *key, struct buf *request)
{
    static const char *const consumers[] = {"1", "-7", "x"};
    buf_append_format(request, "XGROUP CREATE %s g 0 MKSTREAM", key);
    run_and_reset(request);
    for (int i = 0; i < ELEMENTS; i++) {
        buf_append_format(request, "XADD %s %" PRIu64 " f %d", key,
                          harness.now_ms - ELEMENTS + 1 + (uint64_t)i, i);
        run_and_reset(request);
        if (i % 100 == 0 || i == ELEMENTS - 1) {
            buf_append_format(request, "XREADGROUP GROUP g %s STREAMS %s >", consumers[i % 3], key);
            run_and_reset(request);
        }
    }
}

/* Makes a key large, of a random type, with elements that random requests name. */
static void fill(void)
{
    static const char *const commands[] = {"RPUSH", "HSET", "SADD", "ZADD", "", "XADD"};
    static const char *const known[] = {"1", "-7", "x", "1.5", "3"};
    const char *key = random_key(&prng);
    uint64_t type = prng_below(&prng, 7);
    struct buf request = {0};
    buf_append_format(&request, "DEL %s", key);
    run_and_reset(&request);
    if (type == 4) {
        buf_append_format(&request, "SETRANGE %s %d end", key, 10 * ELEMENTS);
        run_and_reset(&request);
    }
    if (type == 6) {
        fill_group(key, &request);
    }
    for (int i = 0; i < ELEMENTS && type != 4 && type != 6; i++) {
        char other[32];
        snprintf(other, sizeof(other), type == 0 ? "%030d" : "%d", 1000 + i);
        const char *element = i % 10 < 5 && (type == 0 || i < 5) ? known[i % 10] : other;
        if (i % FILLED_AT_ONCE == 0) {
            buf_append_format(&request, "%s %s%s", commands[type], key, type == 5 ? " *" : "");
        }
        buf_append_format(&request, type == 3 ? " %d %s" : " %.0d%s", type == 3 ? i : 0, element);
        buf_append_text(&request, type == 1 || type == 5 ? " value" : "");
        if (i % FILLED_AT_ONCE == FILLED_AT_ONCE - 1 || i == ELEMENTS - 1) {
            run_and_reset(&request);
        }
    }
    buf_deinit(&request);
}

static void run_some(struct buf *log)
{
    struct buf request = {0};
    for (uint64_t left = 1 + prng_below(&prng, TOGETHER_MAX); left > 0; left--) {
        random_request(&request, &prng, harness.now_ms);
        if (prng_below(&prng, 10) == 0) {
            harness.database = random_database(&prng);
            buf_append_format(log, "SELECT %u; ", harness.database);
        }
        if (prng_below(&prng, 200) == 0) {
            keyspace_discard(keys()); /* FLUSHALL */
            buf_append_text(log, "FLUSHALL; ");
        }
        harness_run(&harness, buf_head(&request));
        buf_append_format(log, "%s; ", buf_head(&request));
    }
    buf_deinit(&request);
}

static uint64_t hash_of_key(const struct viewed_key *key)
{
    return key_hash(key->name) * (key_hash(bytes_of(key->type)) + key->expire_at_ms);
}

static void add_key(void *context, const struct viewed_key *key)
{
    struct keyspace_digest *digest = context;
    digest->count++;
    digest->sum += hash_of_key(key);
}

/* A digest of what the committed view shows, in all databases. */
static uint64_t view_committed(void)
{
    uint64_t sum = 0;
    for (struct keyspace *at = keys(); at != NULL; at = keyspace_next(at)) {
        struct keyspace_digest digest = {0};
        struct key_view view;
        uint64_t cursor = 0;
        ck_assert_int_eq(key_view_init_committed(&view, at), 0);
        do {
            cursor = key_view_scan(&view, cursor, 1, add_key, &digest);
        } while (cursor != 0);
        ck_assert_uint_eq(digest.count, view.count);
        if (view.count == 1) {
            const struct viewed_key only = key_view_random(&view, &prng);
            ck_assert_uint_eq(hash_of_key(&only), digest.sum);
        }
        sum += digest.sum * (keyspace_number(at) + 1);
        key_view_deinit(&view);
    }
    return sum;
}

START_TEST(undoing_leaves_no_trace)
{
    prng_init(&prng, (uint64_t)_i + 1);
    for (int i = 0; i < TRANSACTIONS; i++) {
        struct buf log = {0};
        if (prng_below(&prng, 3) == 0) {
            fill();
        }
        run_some(&log);
        buf_reset(&log, SIZE_MAX);
        char *before = harness_content(&harness);
        size_t expiring = databases_expiry_count(keys());
        const uint64_t committed = view_committed();
        ck_assert_int_eq(keyspace_journal_begin(keys()), 0);
        run_some(&log);
        ck_assert_uint_eq(view_committed(), committed);
        ck_assert_uint_ge(store_memory(harness.store) + 4096, keyspace_journal_memory(keys()));
        if (prng_below(&prng, 4) == 0) {
            char *changed = harness_content(&harness);
            keyspace_journal_end(keys());
            char *after = harness_content(&harness);
            ck_assert_str_eq(changed, after);
            free(changed);
            free(after);
        } else {
            keyspace_journal_undo(keys());
            char *after = harness_content(&harness);
            buf_append(&log, "", 1);
            size_t same = 0;
            while (before[same] != '\0' && before[same] == after[same]) {
                same++;
            }
            ck_assert_msg(before[same] == after[same], "seed %d, transaction %d: %.2000s", _i + 1,
                          i, buf_head(&log));
            ck_assert_uint_eq(databases_expiry_count(keys()), expiring);
            free(after);
        }
        free(before);
        buf_deinit(&log);
    }
}
END_TEST

START_TEST(what_is_put_aside_counts)
{
    EXPECT_EFFECT(&harness, "SETRANGE a 49999 x", ":50000\r\n", "SETRANGE a 49999 x");
    ck_assert_int_eq(keyspace_journal_begin(keys()), 0);
    EXPECT_EFFECT(&harness, "DEL a", ":1\r\n", "DEL a");
    ck_assert_uint_ge(keyspace_journal_memory(keys()), 50000);
    ck_assert_uint_ge(store_memory(harness.store), 50000);
    keyspace_journal_undo(keys());
    ck_assert_uint_eq(keyspace_journal_memory(keys()), 0);
    ck_assert_int_eq(keyspace_journal_begin(keys()), 0);
    keyspace_discard(keys());
    ck_assert_uint_ge(keyspace_journal_memory(keys()), 50000);
    keyspace_journal_end(keys());
    EXPECT(&harness, "EXISTS a", ":0\r\n");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("commands/journal");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, what_is_put_aside_counts);
    tcase_add_loop_test(tests, undoing_leaves_no_trace, 0, SEEDS(ROUNDS));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
