/*
 * What replicas are told is enough: any sequence of commands on a primary leaves a replica, which
 * applies the effects under a clock of its own, with the same keys, values and expiries.
 */
#include "tests/unit/commands/support/harness.h"
#include "tests/unit/commands/support/random_request.h"

#include "base/prng.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/snapshot.h"
#include "tests/unit/seeds.h"
#include "tests/unit/store/shortcuts.h"

#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ROUNDS 20
#define STEPS 3750
#define COMPARE_EVERY 4 /* steps: it takes longer than all else */

static struct harness primary;
static struct harness replica;
static struct prng prng;

static void setup(void)
{
    harness_init(&primary);
    harness_init(&replica);
}

static void teardown(void)
{
    harness_deinit(&primary);
    harness_deinit(&replica);
}

static const char *key(void)
{
    return random_key(&prng);
}

static uint64_t absolute(void)
{
    return random_time(&prng, primary.now_ms);
}

static void write_request(struct buf *out)
{
    random_request(out, &prng, primary.now_ms);
}

/* RESTORE takes bytes that cannot be written down: a dump of what is there. */
static void restore_step(void)
{
    char request[64];
    snprintf(request, sizeof(request), "DUMP %s", key());
    const char *reply = harness_run(&primary, request);
    if (reply[1] == '-') {
        return;
    }
    size_t header = (size_t)(strchr(reply, '\n') - reply) + 1;
    size_t size = buf_size(&primary.reply) - 1 - header - 2;
    char *dump = malloc(size);
    ck_assert_ptr_nonnull(dump);
    memcpy(dump, reply + header, size);
    bool at = prng_below(&prng, 2) == 0;
    char time[32];
    snprintf(time, sizeof(time), "%" PRIu64, at ? absolute() : prng_below(&prng, 10));
    struct bytes argv[] = {BYTES_LITERAL("RESTORE"), bytes_of(key()),
                           bytes_of(time),           {dump, size},
                           BYTES_LITERAL("REPLACE"), BYTES_LITERAL("ABSTTL")};
    /* The dump may have found its key expired: that effect comes first. */
    harness_apply(&replica, buf_bytes(&primary.effects));
    harness_run_arguments(&primary, at ? 6 : 5, argv);
    free(dump);
}

static void compare(uint64_t seed, int step, const char *request)
{
    char *ours = harness_content(&primary);
    char *theirs = harness_content(&replica);
    ck_assert_msg(strcmp(ours, theirs) == 0,
                  "seed %" PRIu64 " step %d, the last of some, after %s:\n%s---\n%s", seed, step,
                  request, ours, theirs);
    free(ours);
    free(theirs);
}

START_TEST(a_replica_ends_up_the_same)
{
    uint64_t seed = (uint64_t)_i + 1;
    size_t effects = 0;
    struct buf request = {0};
    buf_append(&request, "", 1);
    prng_init(&prng, seed);
    for (int step = 0; step < STEPS; step++) {
        primary.now_ms += prng_below(&prng, 3);
        replica.now_ms = primary.now_ms - 20 + prng_below(&prng, 40);
        primary.database = prng_below(&prng, 10) == 0 ? random_database(&prng) : primary.database;
        if (prng_below(&prng, 20) == 0) {
            restore_step();
        } else {
            write_request(&request);
            harness_run(&primary, buf_head(&request));
        }
        effects += buf_size(&primary.effects) > 0;
        ck_assert_uint_eq(primary.call.changes > 0, buf_size(&primary.effects) > 0);
        harness_apply(&replica, buf_bytes(&primary.effects));
        if (step % COMPARE_EVERY == 0) {
            compare(seed, step, buf_head(&request));
        }
    }
    ck_assert_uint_gt(effects, STEPS / 5); /* most commands meet a key of another type */
    buf_deinit(&request);
}
END_TEST

static bool is_logged(unsigned database, char key)
{
    struct key_log_entry entry;
    bool found = false;
    for (size_t at = 0; key_log_next(&primary.call.log, &at, &entry);) {
        found = found || (key_use_changes_key(entry.use) && entry.database == database &&
                          bytes_equal(entry.key, (struct bytes){&key, 1}));
    }
    return found;
}

/* Both are from harness_content. Each key whose line is only in the first must be in the log. */
static void expect_logged(const char *content, const char *other, const char *request)
{
    for (const char *line = content; line != NULL && *line != 0; line = strchr(line, '\n') + 1) {
        const size_t size = strcspn(line, "\n") + 1;
        char *key;
        const unsigned database = (unsigned)strtoul(line, &key, 10);
        ck_assert_msg(memmem(other, strlen(other), line, size) != NULL ||
                          is_logged(database, key[1]),
                      "%s has changed %c of database %u", request, key[1], database);
    }
}

START_TEST(the_log_names_every_key_that_has_changed)
{
    struct buf request = {0};
    prng_init(&prng, (uint64_t)_i + 1);
    char *before = harness_content(&primary);
    for (int step = 0; step < STEPS; step++) {
        primary.now_ms += prng_below(&prng, 3);
        primary.database = prng_below(&prng, 10) == 0 ? random_database(&prng) : primary.database;
        write_request(&request);
        harness_run(&primary, buf_head(&request));
        char *after = harness_content(&primary);
        ck_assert_uint_eq(primary.call.changes > 0, primary.call.log.size > 0);
        if (strstr(buf_head(&request), "FLUSH") == NULL &&
            strstr(buf_head(&request), "swap") == NULL) {
            expect_logged(before, after, buf_head(&request));
            expect_logged(after, before, buf_head(&request));
        }
        free(before);
        before = after;
    }
    free(before);
    buf_deinit(&request);
}
END_TEST

struct saved {
    struct snapshot_sink sink; /* first, so that one is the other */
    uint64_t sum;              /* of the digests */
    int64_t bytes;
};

static bool save(struct snapshot_sink *sink, struct keyspace *keys, const struct object *object)
{
    const uint64_t digest = object_digest(object, keyspace_expire_at_ms(keys, object));
    ((struct saved *)sink)->sum += digest * (2 * keyspace_number(keys) + 1);
    return true;
}

static bool charge(struct snapshot_sink *sink, int64_t bytes)
{
    ((struct saved *)sink)->bytes += bytes;
    return true;
}

START_TEST(a_snapshot_gets_each_key_as_it_was)
{
    struct buf request = {0};
    struct keyspace *all = store_keyspace(primary.store, 0);
    prng_init(&prng, (uint64_t)_i + 1);
    for (int step = 0; step < STEPS; step++) {
        struct saved saved = {.sink = {.save = save, .charge = charge}};
        struct keyspace_digest before;
        databases_digest_range(all, (struct digest_place){0}, (struct digest_place){0}, &before);
        for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
            size_t budget = prng_below(&prng, 100);
            keyspace_snapshot_begin(keys, &saved.sink);
            if (keyspace_has_snapshot(keys) && budget > 50) {
                (void)keyspace_snapshot_step(keys, &budget);
            }
        }
        primary.now_ms += prng_below(&prng, 3);
        primary.database = prng_below(&prng, 10) == 0 ? random_database(&prng) : primary.database;
        write_request(&request);
        harness_run(&primary, buf_head(&request));
        for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys)) {
            while (keyspace_has_snapshot(keys)) {
                const struct object *big = keyspace_snapshot_step(keys, &(size_t){1});
                if (big != NULL && save(&saved.sink, keys, big)) {
                    keyspace_snapshot_skip(keys, object_key(big));
                }
            }
        }
        ck_assert_msg(saved.sum == before.sum && saved.bytes == 0, "%s", buf_head(&request));
    }
    buf_deinit(&request);
}
END_TEST

/* Commands with conditions, relative times or sums never reach a replica as they were sent. */
START_TEST(effects_are_deterministic)
{
    struct buf request = {0};
    prng_init(&prng, 99);
    for (int step = 0; step < STEPS; step++) {
        primary.now_ms += prng_below(&prng, 3);
        write_request(&request);
        harness_run(&primary, buf_head(&request));
        const char *told = harness_effects(&primary);
        static const char *const never[] = {
            "INCRBYFLOAT", "GETEX",        "GETSET", "GETDEL",  "SETEX",   "PSETEX",
            " PX ",        " EX ",         " NX",    " XX",     "EXPIRE ", "RENAMENX",
            "LMPOP",       "HINCRBYFLOAT", "SPOP",   "ZINCRBY", "ZPOP",    "ZMPOP",
            " GT ",        " LT ",         " FNX",   "INCREX",  "DELEX"};
        for (size_t i = 0; i < sizeof(never) / sizeof(never[0]); i++) {
            const char *found = strstr(told, never[i]);
            const bool hsetex =
                found != NULL && found > told && strncmp(found - 1, "HSETEX", 6) == 0;
            ck_assert_msg(found == NULL || hsetex, "%s was told as %s", buf_head(&request), told);
        }
    }
    buf_deinit(&request);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("commands/effects");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 120);
    tcase_add_loop_test(tests, a_replica_ends_up_the_same, 0, SEEDS(ROUNDS));
    tcase_add_loop_test(tests, the_log_names_every_key_that_has_changed, 0, ROUNDS / 4);
    tcase_add_loop_test(tests, a_snapshot_gets_each_key_as_it_was, 0, ROUNDS / 2);
    tcase_add_test(tests, effects_are_deterministic);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
