#include "base/error.h"
#include "bench/torc_bench/dataset.h"

#include <check.h>
#include <math.h>

#define KEYS 50000

static struct dataset make(const char *sizes, uint64_t seed)
{
    struct dataset dataset;
    struct dataset_options options = {.prefix = bytes_of("k"), .key_count = KEYS, .seed = seed};
    ck_assert_ptr_null(sizes_parse(&options.sizes, bytes_of(sizes)));
    ck_assert_int_eq(dataset_init(&dataset, &options), TORC_OK);
    return dataset;
}

static double share_up_to(const struct dataset *dataset, double size)
{
    double count = 0;
    for (uint64_t key = 0; key < KEYS; key++) {
        count += (double)dataset_value(dataset, key).size <= size;
    }
    return count / KEYS;
}

START_TEST(a_range_includes_both_ends)
{
    struct dataset dataset = make("1021-1kb", 1);
    for (int step = 0; step <= 4; step++) {
        ck_assert_double_eq_tol(share_up_to(&dataset, 1020 + step), step / 4.0, 0.01);
    }
    dataset_deinit(&dataset);
}
END_TEST

START_TEST(lognormal_sizes_have_their_quantiles_and_mean)
{
    struct dataset dataset = make("lognormal:2kb:1.5:50000", 1);
    ck_assert_double_eq_tol(share_up_to(&dataset, 2048 * exp(-1.5)), 0.1587, 0.01);
    ck_assert_double_eq_tol(share_up_to(&dataset, 2048), 0.5, 0.01);
    ck_assert_double_eq_tol(share_up_to(&dataset, 2048 * exp(2 * 1.5)), 0.9772, 0.003);
    ck_assert_double_ge(share_up_to(&dataset, 50000), 1);
    double total = 0;
    for (uint64_t key = 0; key < KEYS; key++) {
        total += (double)dataset_value(&dataset, key).size;
    }
    ck_assert_double_eq_tol(total / KEYS / (double)dataset.mean_size, 1, 0.03);
    dataset_deinit(&dataset);
}
END_TEST

static bool seeds_agree(const char *sizes, uint64_t first, uint64_t second)
{
    struct dataset a = make(sizes, first);
    struct dataset b = make(sizes, second);
    const bool agree = bytes_equal(dataset_value(&a, 7), dataset_value(&b, 7));
    dataset_deinit(&a);
    dataset_deinit(&b);
    return agree;
}

START_TEST(only_a_shared_value_follows_the_seed)
{
    ck_assert(seeds_agree("1000", 1, 1));
    ck_assert(!seeds_agree("1000", 1, 2));
    ck_assert(seeds_agree("100-1000", 1, 2));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("dataset");
    TCase *tcase = tcase_create("dataset");
    tcase_add_test(tcase, a_range_includes_both_ends);
    tcase_add_test(tcase, lognormal_sizes_have_their_quantiles_and_mean);
    tcase_add_test(tcase, only_a_shared_value_follows_the_seed);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
