#include "base/error.h"
#include "bench/torc_bench/options.h"

#include <check.h>
#include <string.h>

#define WORDS_MAX 20

/* Parses "torc-bench <words split by blanks>". */
static int parse(struct bench_options *options, const char *line, char error[OPTIONS_ERROR_SIZE])
{
    static char text[1024];
    static char program[] = "torc-bench";
    char *argv[WORDS_MAX + 1] = {program};
    int argc = 1;
    char *rest = NULL;
    ck_assert_uint_lt(strlen(line), sizeof(text));
    memcpy(text, line, strlen(line) + 1);
    for (char *word = strtok_r(text, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        ck_assert_int_lt(argc, WORDS_MAX);
        argv[argc++] = word;
    }
    return options_parse(options, argc, argv, error);
}

static struct bench_options take(const char *line)
{
    struct bench_options options;
    char error[OPTIONS_ERROR_SIZE] = "";
    ck_assert_msg(parse(&options, line, error) == TORC_OK, "%s: %s", line, error);
    return options;
}

/* The complaint must name the option and what it takes. */
static void refuse(const char *line, const char *names, const char *accepts)
{
    struct bench_options options;
    char error[OPTIONS_ERROR_SIZE] = "";
    ck_assert_msg(parse(&options, line, error) == TORC_EINVAL, "took '%s'", line);
    ck_assert_msg(strstr(error, names) != NULL, "'%s' does not name %s", error, names);
    ck_assert_msg(strstr(error, accepts) != NULL, "'%s' does not say %s", error, accepts);
}

START_TEST(defaults)
{
    struct bench_options options = take("-s h:1");
    ck_assert_uint_eq(options.seeds.count, 1);
    ck_assert_int_eq(options.mode, MODE_ANY);
    ck_assert_uint_eq(options.clients, 32);
    ck_assert_uint_eq(options.threads, 1);
    ck_assert_uint_eq(options.pipeline, 1);
    ck_assert_uint_eq(options.keys, 1000000);
    ck_assert_uint_eq(options.sizes.max, 64);
    ck_assert_uint_eq(options.ratio_set, 1);
    ck_assert_uint_eq(options.ratio_get, 9);
    ck_assert_double_eq_tol(options.zipf_exponent, 0.0, 1e-12);
    ck_assert_double_eq_tol(options.rate, 0.0, 1e-12);
    ck_assert_double_eq_tol(options.seconds, 10.0, 1e-12);
    ck_assert_str_eq(options.key_prefix, "key:");
    ck_assert(options.load);
    ck_assert(!options.only_load);
    ck_assert(!options.quiet);
}
END_TEST

START_TEST(everything_is_taken)
{
    struct bench_options options =
        take("-s a:1,b:2 --mode direct --clients 100 --threads 4 --pipeline 64 --keys 5 --size 0 "
             "--ratio 0:1");
    ck_assert_uint_eq(options.seeds.count, 2);
    ck_assert_int_eq(options.mode, MODE_DIRECT);
    ck_assert_uint_eq(options.clients, 100);
    ck_assert_uint_eq(options.threads, 4);
    ck_assert_uint_eq(options.pipeline, 64);
    ck_assert_uint_eq(options.keys, 5);
    ck_assert_uint_eq(options.sizes.max, 0);
    ck_assert_uint_eq(options.ratio_set, 0);
    ck_assert_uint_eq(options.ratio_get, 1);
    options = take("--server=a:1 --dist zipf:0.99 --rate 1.5e3 --seconds 0.5 --requests 7 --seed 9 "
                   "--key-prefix p --json - --no-load -q");
    ck_assert_double_eq_tol(options.zipf_exponent, 0.99, 1e-12);
    ck_assert_double_eq_tol(options.rate, 1500.0, 1e-9);
    ck_assert_double_eq_tol(options.seconds, 0.5, 1e-12);
    ck_assert_uint_eq(options.requests, 7);
    ck_assert_uint_eq(options.seed, 9);
    ck_assert_str_eq(options.key_prefix, "p");
    ck_assert_str_eq(options.json_path, "-");
    ck_assert(!options.load);
    ck_assert(options.quiet);
}
END_TEST

START_TEST(defaults_that_hang_on_others)
{
    ck_assert_double_eq_tol(take("-s h:1 --requests 5").seconds, 0.0, 1e-12);
    ck_assert(!take("-s h:1 --ratio 1:0").load);
    ck_assert(take("-s h:1 --ratio 1:0 --load").load);
    ck_assert(take("-s h:1 --seconds 0").only_load);
    struct bench_options options = take("-s h:1 --trace f.xz");
    ck_assert_str_eq(options.trace_path, "f.xz");
    ck_assert_str_eq(options.key_prefix, "");
    ck_assert(!options.load);
    ck_assert_double_eq_tol(options.seconds, 0.0, 1e-12);
}
END_TEST

START_TEST(help_and_version_need_nothing_else)
{
    ck_assert(take("--help").help);
    ck_assert(take("-h").help);
    ck_assert(take("--version").version);
}
END_TEST

START_TEST(complaints_name_option_and_values)
{
    refuse("", "-s", "HOST:PORT");
    refuse("-s h", "-s", "65535");
    refuse("-s h:1 --mode proxy", "--mode", "'any' nor 'direct'");
    refuse("-s h:1 --clients 0", "--clients", "from 1 to 100000");
    refuse("-s h:1 --clients -1", "--clients", "from 1 to 100000");
    refuse("-s h:1 --clients 3x", "--clients", "'3x'");
    refuse("-s h:1 --threads 257", "--threads", "256");
    refuse("-s h:1 --clients 2 --threads 3", "--threads", "--clients");
    refuse("-s h:1 --pipeline 10001", "--pipeline", "10000");
    refuse("-s h:1 --keys 0", "--keys", "from 1");
    refuse("-s h:1 --size 99999999999999999999", "--size", "from 0");
    refuse("-s h:1 --ratio 1", "--ratio", "1:9");
    refuse("-s h:1 --ratio 0:0", "--ratio", "1:9");
    refuse("-s h:1 --ratio 1:", "--ratio", "1:9");
    refuse("-s h:1 --ratio 123456789:1", "--ratio", "1:9");
    refuse("-s h:1 --dist normal", "--dist", "zipf:S");
    refuse("-s h:1 --dist zipf:", "--dist", "0.01 to 10");
    refuse("-s h:1 --dist zipf:nan", "--dist", "0.01 to 10");
    refuse("-s h:1 --dist zipf:11", "--dist", "0.01 to 10");
    refuse("-s h:1 --rate 0", "--rate", "0.001");
    refuse("-s h:1 --rate inf", "--rate", "0.001");
    refuse("-s h:1 --rate 5:1", "--rate", "OPS:SECONDS,OPS");
    refuse("-s h:1 --rate 5,6", "--rate", "OPS:SECONDS,OPS");
    refuse("-s h:1 --rate 5:0,6", "--rate", "OPS:SECONDS,OPS");
    refuse("-s h:1 --rate 1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1:1,1",
           "--rate", "up to 16");
    refuse("-s h:1 --memcached --mode direct", "--memcached", "--mode direct");
    refuse("-s h:1 --timeout 0", "--timeout", "from 1");
    refuse("-s h:1 --timeout 9 --trace f", "--timeout", "--trace");
    refuse("-s h:1 --timeout 9 --rate 1 --pipeline 2", "--timeout", "--pipeline");
    refuse("-s h:1 --seconds -1", "--seconds", "from 0");
    refuse("-s h:1 --seconds 0 --no-load", "--seconds", "--load");
    refuse("-s h:1 --trace f --load", "--load", "--trace");
    refuse("-s h:1 --seed x", "--seed", "whole number");
    refuse("-s h:1 --requests 0", "--requests", "from 1");
    refuse("-s h:1 --frob", "--frob", "--help");
    refuse("-s h:1 --seconds", "--seconds", "needs a value");
    refuse("-s h:1 extra", "'extra'", "--help");
}
END_TEST

START_TEST(the_rate_changes_in_steps)
{
    const uint64_t ms = 1000000;
    const struct bench_options options = take("-s h:1 --rate 10:2,1000:0.5,4");
    ck_assert_double_eq_tol(options.rate, 1000.0, 1e-9);
    const uint64_t due_ms[][2] = {{0, 0}, {19, 1900}, {20, 2000}, {519, 2499}, {521, 2750}};
    for (size_t i = 0; i < sizeof(due_ms) / sizeof(due_ms[0]); i++) {
        ck_assert_uint_eq(schedule_due_ns(&options.schedule, due_ms[i][0]), due_ms[i][1] * ms);
        ck_assert_double_eq_tol(schedule_count(&options.schedule, due_ms[i][1] * ms),
                                (double)due_ms[i][0], 1e-6);
    }
}
END_TEST

START_TEST(long_prefix_is_refused)
{
    char line[400] = "-s h:1 --key-prefix ";
    size_t start = strlen(line);
    memset(line + start, 'p', DATASET_PREFIX_SIZE_MAX + 1);
    refuse(line, "--key-prefix", "200");
    line[start + DATASET_PREFIX_SIZE_MAX] = '\0';
    ck_assert_uint_eq(strlen(take(line).key_prefix), DATASET_PREFIX_SIZE_MAX);
}
END_TEST

START_TEST(help_fits_the_terminal_and_names_every_option)
{
    static const char *const names[] = {
        "--server", "--mode",       "--clients", "--threads", "--pipeline", "--keys",    "--size",
        "--ratio",  "--dist",       "--rate",    "--seconds", "--trace",    "--json",    "--help",
        "--seed",   "--key-prefix", "--load",    "--no-load", "--requests", "--version", "--quiet"};
    const char *help = options_help();
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        ck_assert_msg(strstr(help, names[i]) != NULL, "%s is not in --help", names[i]);
    }
    for (const char *line = help; *line != '\0'; line += strcspn(line, "\n") + 1) {
        ck_assert_uint_le(strcspn(line, "\n"), 80);
    }
}
END_TEST

START_TEST(a_real_load_is_described)
{
    struct bench_options options =
        take("-s h:1 --size lognormal:2kb:1.5 --ttl 5-60 --fill-misses --warmup 2.5s");
    ck_assert_uint_eq(options.sizes.median, 2048);
    ck_assert_uint_eq(options.sizes.max, 4 << 20);
    ck_assert_uint_eq(options.ttl.min_s, 5);
    ck_assert_uint_eq(options.ttl.max_s, 60);
    ck_assert_double_eq_tol(options.warmup.seconds, 2.5, 1e-9);
    ck_assert(!options.load);
    ck_assert_uint_eq(take("-s h:1 --size 064").sizes.min, 64);
}
END_TEST

START_TEST(a_wrong_description_is_refused)
{
    refuse("-s h:1 --size 5-", "--size", "MIN-MAX");
    refuse("-s h:1 --size -5", "--size", "MIN-MAX");
    refuse("-s h:1 --size 9-5", "--size", "smaller");
    refuse("-s h:1 --size 1-1gb", "--size", "512mb");
    refuse("-s h:1 --size lognormal:2kb", "--size", "SIGMA");
    refuse("-s h:1 --size lognormal:2kb:1:", "--size", "MAX");
    refuse("-s h:1 --size lognormal:2kb:inf", "--size", "0.01 to 10");
    refuse("-s h:1 --size lognormal:5mb:1", "--size", "MAX is 4mb");
    refuse("-s h:1 --size 1-2 --values f", "--size", "--values");
    refuse("-s h:1 --ttl 0", "--ttl", "from 1");
    refuse("-s h:1 --ttl 9-5", "--ttl", "MIN-MAX");
    refuse("-s h:1 --warmup 5ms", "--warmup", "10s");
    refuse("-s h:1 --warmup 5 --seconds 0", "--warmup", "only loads");
    refuse("-s h:1 --command A --weight 1 --command B", "--weight", "before");
    refuse("-s h:1 --weight 1 --command A --weight 1", "--weight", "before");
    refuse("-s h:1 --weight 1 --weight 2 --command A", "--weight", "before");
    refuse("-s h:1 --trace f --trace-sizes 2", "--trace-sizes", "--trace-column");
    refuse("-s h:1 --trace f --trace-column 1 --trace-sizes 2 --size 5", "--trace-sizes", "--size");
    refuse("-s h:1 --json f --html f", "--html", "another file");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("options");
    TCase *tcase = tcase_create("options");
    tcase_add_test(tcase, defaults);
    tcase_add_test(tcase, everything_is_taken);
    tcase_add_test(tcase, defaults_that_hang_on_others);
    tcase_add_test(tcase, help_and_version_need_nothing_else);
    tcase_add_test(tcase, complaints_name_option_and_values);
    tcase_add_test(tcase, the_rate_changes_in_steps);
    tcase_add_test(tcase, long_prefix_is_refused);
    tcase_add_test(tcase, help_fits_the_terminal_and_names_every_option);
    tcase_add_test(tcase, a_real_load_is_described);
    tcase_add_test(tcase, a_wrong_description_is_refused);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
