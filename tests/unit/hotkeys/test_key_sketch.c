#include "node/hotkeys/key_sketch.h"

#include "base/prng.h"
#include "node/hotkeys/hot_keys.h"
#include "node/hotkeys/profile.h"

#include <check.h>
#include <stdlib.h>

#define KEYS 1000

static struct key_sample sample_of(const uint64_t *id, uint64_t weight)
{
    return (struct key_sample){.key = {(const char *)id, sizeof(*id)}, .id = *id, .weight = weight};
}

static uint64_t weight_in(const struct key_ranking *ranking, uint64_t id)
{
    for (size_t i = 0; i < ranking->count; i++) {
        if (ranking->keys[i].id == id) {
            ck_assert(bytes_equal(key_name_bytes(&ranking->keys[i].name), sample_of(&id, 0).key));
            return ranking->keys[i].weight;
        }
    }
    return 0;
}

/* The guarantee of Space-Saving, against exact counts. The heavy keys come when it is full. */
START_TEST(estimates_are_never_too_high_and_at_most_a_share_too_low)
{
    struct key_sketch sketch = {0};
    struct key_ranking ranking = {0};
    uint64_t exact[KEYS] = {0};
    uint64_t total = 0;
    struct prng prng;
    prng_init(&prng, (uint64_t)_i);
    for (size_t i = 0; i < 5000; i++) {
        const bool heavy = i > 1000 && prng_below(&prng, 3) == 0;
        const uint64_t id = prng_below(&prng, heavy ? 3 : KEYS);
        const struct key_sample sample = sample_of(&id, 1 + prng_below(&prng, 200));
        key_sketch_add(&sketch, &sample);
        exact[id] += sample.weight;
        total += sample.weight;
    }
    key_sketch_rank(&sketch, 1, &ranking);
    for (uint64_t id = 0; id < KEYS; id++) {
        const uint64_t estimate = weight_in(&ranking, id);
        ck_assert(estimate <= exact[id] && exact[id] - estimate <= total / SKETCH_KEYS);
    }
}
END_TEST

START_TEST(a_ranking_keeps_the_heaviest_and_adds_up_equal_keys)
{
    struct key_ranking ranking = {0};
    for (uint64_t i = 0; i < KEYS; i++) {
        const uint64_t id = i * 377 % KEYS; /* every id once, out of order */
        key_ranking_add(&ranking, &(struct ranked_key){.id = id, .weight = id});
    }
    ck_assert_uint_eq(ranking.count, RANKING_KEYS_MAX);
    for (size_t i = 0; i < ranking.count; i++) {
        ck_assert_uint_eq(ranking.keys[i].id, KEYS - 1 - i);
    }
    key_ranking_add(&ranking, &(struct ranked_key){.id = 990, .weight = 50});
    ck_assert_uint_eq(ranking.keys[0].weight, 1040);
    ck_assert_uint_eq(ranking.keys[10].id, 989);
}
END_TEST

START_TEST(a_hot_key_has_its_rate_until_it_cools)
{
    struct hot_keys *hot = calloc(1, sizeof(*hot));
    struct key_ranking ranking;
    const uint64_t hot_id = 7;
    uint64_t now_ms = 0;
    for (; now_ms < 32000; now_ms++) {
        const uint64_t cold_id = 100 + now_ms;
        const struct key_sample sample = sample_of(now_ms % 100 == 0 ? &hot_id : &cold_id, 128);
        hot_keys_add(hot, &sample, now_ms);
    }
    hot_keys_rank(hot, now_ms, &ranking);
    ck_assert_uint_eq(ranking.count, 1);
    ck_assert_uint_eq(weight_in(&ranking, hot_id), 1280);
    hot_keys_rank(hot, now_ms + 2 * HOT_KEYS_PERIOD_MS, &ranking);
    ck_assert_uint_eq(ranking.count, 0);
    free(hot);
}
END_TEST

static void record_everywhere(struct profile *profile)
{
    for (unsigned part = 0; part < PROFILE_PARTS; part++) {
        for (uint64_t id = 1; id <= 10; id++) {
            profile_record(
                profile, part,
                &(struct profile_use){.key = sample_of(&id, 0).key, .hash = id, .cost = {id}});
        }
    }
}

START_TEST(a_session_adds_up_what_all_threads_have_recorded)
{
    static struct profile profile;
    static struct profile_report report;
    ck_assert(profile_start(
        &profile, &(struct profile_options){.metrics = {true}, .sample_ratio = 1, .slots = {1}}));
    record_everywhere(&profile);
    ck_assert(profile_read(&profile, &report));
    ck_assert_uint_eq(weight_in(&report.rankings[PROFILE_CPU], 7), 7 * PROFILE_PARTS);
    record_everywhere(&profile);
    ck_assert(profile_stop(&profile));
    record_everywhere(&profile);
    ck_assert_ptr_null(profile.parts[0].counts);
    ck_assert(profile_read(&profile, &report));
    ck_assert_uint_eq(weight_in(&report.rankings[PROFILE_CPU], 7), 2 * 7 * PROFILE_PARTS);
    ck_assert_uint_eq(report.totals[PROFILE_CPU][SCOPE_SAMPLED], 2 * 55 * PROFILE_PARTS);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("key_sketch");
    TCase *tests = tcase_create("all");
    tcase_add_loop_test(tests, estimates_are_never_too_high_and_at_most_a_share_too_low, 0, 10);
    tcase_add_test(tests, a_ranking_keeps_the_heaviest_and_adds_up_equal_keys);
    tcase_add_test(tests, a_hot_key_has_its_rate_until_it_cools);
    tcase_add_test(tests, a_session_adds_up_what_all_threads_have_recorded);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
