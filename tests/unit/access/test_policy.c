/* Rate limits under a virtual clock, and users that another release has stored. */
#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"
#include "base/prng.h"
#include "node/access/draft.h"
#include "node/access/token_cache.h"

#include <check.h>
#include <stdlib.h>

#define SECOND_NS UINT64_C(1000000000)
#define RATE 100000

static struct command_table *table;
static struct policy *policy;
static struct draft draft;
static struct token_caches caches;

/* Takes the settings over. */
static void install(struct settings *settings)
{
    struct policy *before = policy;
    token_caches_flush(&caches, UINT64_MAX);
    policy = policy_create(table, settings, before);
    policy_release(before);
    settings_release(settings);
    draft = (struct draft){.table = table, .settings = policy->settings};
}

static void setup(void)
{
    static const struct command rows[] = {
        {.name = "get", .arity = 2, .first_key = 1, .last_key = 1, .key_step = 1}, {0}};
    static const struct command *const families[] = {rows, NULL};
    table = command_table_create(families);
    policy = NULL;
    install(settings_create());
}

static void teardown(void)
{
    draft_deinit(&draft);
    token_caches_flush(&caches, UINT64_MAX);
    policy_release(policy);
    command_table_destroy(table);
}

static void commit(void)
{
    struct settings *after = NULL;
    ck_assert(!draft_failed(&draft));
    ck_assert_int_eq(settings_change(draft.settings, draft.settings->number, 1, draft.edits,
                                     draft.count, &after),
                     TORC_OK);
    draft_deinit(&draft);
    install(after);
}

static void limit_prefix(struct bytes prefix, uint32_t burst)
{
    (void)draft_set_limit(&draft, false, prefix, (struct bucket_rate){RATE, burst});
}

static bool passes_at(unsigned worker, const char *key)
{
    const struct bytes argv[] = {BYTES_LITERAL("get"), bytes_of(key)};
    const struct invocation request = {command_find(table, argv[0]), argv, 2, 0};
    uint64_t wait_ns = 0;
    const struct token_charge charge = {worker, policy, NULL, &request, SECOND_NS};
    return token_caches_charge(&caches, &charge, &wait_ns) == NULL;
}

static bool passes(const char *key)
{
    return passes_at(0, key);
}

/* The model counts tokens in billionths. */
START_TEST(test_a_bucket_agrees_with_counting_tokens)
{
    static const struct bucket_rate rates[] = {{1, 1}, {1000, 7}, {BUCKET_RATE_MAX, 100}};
    const struct bucket_rate rate = rates[_i];
    const uint64_t full = rate.burst * SECOND_NS;
    struct bucket bucket = {0};
    struct prng prng;
    uint64_t tokens = full;
    uint64_t now_ns = 0;
    prng_init(&prng, 1);
    for (unsigned i = 0; i < 5000; i++) {
        const uint64_t pause_ns =
            prng_next(&prng) % (i % 500 == 0 ? 3 * full : SECOND_NS) / rate.per_second;
        now_ns += pause_ns;
        tokens += pause_ns * rate.per_second;
        tokens = tokens < full ? tokens : full;
        const uint64_t wait_ns = tokens >= SECOND_NS ? 0 : (SECOND_NS - tokens) / rate.per_second;
        ck_assert_uint_eq(bucket_take(&bucket, rate, now_ns), wait_ns);
        tokens -= wait_ns == 0 ? SECOND_NS : 0;
    }
}
END_TEST

START_TEST(test_a_refusal_costs_nothing_and_other_changes_refill_nothing)
{
    limit_prefix(BYTES_LITERAL("a"), 2);
    limit_prefix(BYTES_LITERAL("ab"), 1);
    commit();
    ck_assert(passes("ab"));
    ck_assert(!passes("ab"));
    ck_assert(passes("a"));
    limit_prefix(BYTES_LITERAL("other"), 1);
    commit();
    ck_assert(!passes("a"));
}
END_TEST

START_TEST(test_prefixes_are_bounded)
{
    for (unsigned i = 0; i < PREFIX_LIMITS_MAX; i++) {
        limit_prefix((struct bytes){(const char *)&i, sizeof(i)}, 1);
    }
    commit();
    limit_prefix(BYTES_LITERAL("more"), 1);
    ck_assert_str_eq(draft_error(&draft), "there can be at most 256 limits on prefixes");
}
END_TEST

/* The names come before and after "default", which is stored only at times. */
START_TEST(test_a_change_reads_only_the_changed_user_again)
{
    static const char *const names[] = {"a", "ab", "default", "defaults", "z"};
    const size_t name_count = sizeof(names) / sizeof(names[0]);
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned step = 0; step < 500; step++) {
        struct policy *before = policy_retain(policy);
        const struct bytes changed = bytes_of(names[prng_below(&prng, name_count)]);
        const struct user *old = policy_user(before, changed);
        const bool removes = old != NULL && prng_below(&prng, 2) == 0;
        const bool enables = old == NULL || !old->enabled;
        const struct bytes rule = bytes_of(enables ? "on" : "off");
        if (removes) {
            ck_assert(draft_put(&draft, "user:", changed, BYTES_LITERAL("")));
        } else {
            draft_set_user(&draft, changed, &rule, 1);
        }
        commit();
        ck_assert_ptr_eq(policy->default_user, policy_user(policy, USER_DEFAULT));
        for (size_t i = 0; i < name_count; i++) {
            const struct bytes name = bytes_of(names[i]);
            const struct user *user = policy_user(policy, name);
            if (!bytes_equal(name, changed)) {
                ck_assert_ptr_eq(user, policy_user(before, name));
            } else if (removes) {
                ck_assert(user == NULL ? !bytes_equal(name, USER_DEFAULT) : user_is_open(user));
            } else {
                ck_assert(user != NULL && user->enabled == enables);
            }
        }
        policy_release(before);
    }
}
END_TEST

START_TEST(test_rules_of_a_newer_release)
{
    static const char *const cases[][2] = {
        {"on nopass +@all -future", "on nopass sanitize-payload resetchannels +@all -future"},
        {"on nopass +@all future=1", "off sanitize-payload resetchannels -@all"},
    };
    struct buf text = {0};
    write_u64(&text, 0);
    write_bytes32(&text, bytes_of(cases[_i][0]));
    ck_assert(draft_put(&draft, "user:", USER_DEFAULT, buf_bytes(&text)));
    commit();
    buf_reset(&text, 0);
    user_describe(policy->default_user, &text);
    ck_assert(bytes_equal(buf_bytes(&text), bytes_of(cases[_i][1])));
    buf_deinit(&text);
}
END_TEST

START_TEST(test_limits_are_exact_whichever_workers_hold_their_tokens)
{
    enum { LIMITS = TOKEN_CACHE_LIMITS + 4, BURST = 300, FOR_ALL = LIMITS * BURST - 100 };
    for (unsigned i = 0; i < LIMITS; i++) {
        limit_prefix((struct bytes){(const char[]){'k', (char)('a' + i)}, 2}, BURST);
    }
    limit_prefix(BYTES_LITERAL("k"), FOR_ALL);
    commit();
    struct prng prng;
    prng_init(&prng, 1);
    unsigned passed[LIMITS] = {0};
    unsigned all = 0;
    for (unsigned i = 0; i < 2 * FOR_ALL; i++) {
        const uint64_t limit = prng_below(&prng, LIMITS);
        const bool expected = passed[limit] < BURST && all < FOR_ALL;
        const char key[] = {'k', (char)('a' + limit), '\0'};
        ck_assert_int_eq(passes_at((unsigned)prng_below(&prng, WORKERS_MAX), key), expected);
        passed[limit] += expected;
        all += expected;
    }
    token_caches_flush(&caches, UINT64_MAX);
    ck_assert_uint_eq(atomic_load(&caches.refused), FOR_ALL);
}
END_TEST

START_TEST(test_a_batch_writes_a_bucket_once_and_returns_the_rest)
{
    limit_prefix(BYTES_LITERAL("a"), 1000);
    commit();
    const struct bucket *bucket = &policy->prefix_limits.items[0].bucket;
    ck_assert(passes("a"));
    const uint64_t full_at_ns = atomic_load(&bucket->full_at_ns);
    for (unsigned i = 1; i < 32; i++) {
        ck_assert(passes("a"));
    }
    ck_assert_uint_eq(atomic_load(&bucket->full_at_ns), full_at_ns);
    token_caches_flush(&caches, 1);
    ck_assert_uint_eq(atomic_load(&bucket->full_at_ns), SECOND_NS + 32 * SECOND_NS / RATE);
}
END_TEST

START_TEST(test_no_worker_holds_tokens_of_a_low_rate)
{
    (void)draft_set_limit(&draft, false, BYTES_LITERAL("a"), (struct bucket_rate){500, 100});
    commit();
    ck_assert(passes("a"));
    ck_assert_uint_eq(atomic_load(&policy->prefix_limits.items[0].bucket.full_at_ns),
                      SECOND_NS + SECOND_NS / 500);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("policy");
    TCase *tests = tcase_create("policy");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, test_a_bucket_agrees_with_counting_tokens, 0, 3);
    tcase_add_test(tests, test_a_refusal_costs_nothing_and_other_changes_refill_nothing);
    tcase_add_test(tests, test_prefixes_are_bounded);
    tcase_add_test(tests, test_limits_are_exact_whichever_workers_hold_their_tokens);
    tcase_add_test(tests, test_a_batch_writes_a_bucket_once_and_returns_the_rest);
    tcase_add_test(tests, test_no_worker_holds_tokens_of_a_low_rate);
    tcase_add_test(tests, test_a_change_reads_only_the_changed_user_again);
    tcase_add_loop_test(tests, test_rules_of_a_newer_release, 0, 2);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
