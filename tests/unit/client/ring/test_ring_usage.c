#include "client/ring/render/render_usage.h"

#include <check.h>
#include <stdlib.h>

static void assert_has(struct buf *text, const char *part)
{
    ck_assert_msg(memmem(buf_head(text), buf_size(text), part, strlen(part)) != NULL, "%.*s",
                  (int)buf_size(text), buf_head(text));
}

START_TEST(the_prefixes_of_nodes_add_up)
{
    struct prefix_list list = {0};
    struct buf text = {0};
    ck_assert(!prefix_list_read(&list, BYTES_LITERAL("")));
    for (int i = 0; i < 2; i++) {
        ck_assert(prefix_list_read(
            &list, BYTES_LITERAL("# Prefixes\r\nprefixes:period_ms=9000,sampled_keys=5,name=\r\n"
                                 "prefix0:keys=1,bytes=10,reads=8,hits=2,name=1b5bff3a\r\n"
                                 "prefix1:keys=4,bytes=90,lasting=1,writes=3,name=613a\r\n")));
    }
    prefix_list_finish(&list);
    render_prefixes(&text, &list, (struct look){0});
    assert_has(&text,
               "\na:                            8   180   90%       25%     0    -      6  ");
    assert_has(&text,
               "\n\\x1b[\\xff:                    2    20   10%        0%    16  25%      0  ");
    assert_has(&text, "estimates from samples of 10 keys");
    json_t *json = render_prefixes_json(&list);
    const json_t *odd = json_array_get(json_object_get(json, "prefixes"), 1);
    ck_assert_str_eq(json_string_value(json_object_get(odd, "prefix")), "\\x1b[\\xff:");
    ck_assert_double_eq(json_real_value(json_object_get(odd, "hit_ratio")), 0.25);
    json_decref(json);
    buf_deinit(&text);
    buf_deinit(&list.kinds);
}
END_TEST

START_TEST(a_small_busy_prefix_is_listed_among_many_large_ones)
{
    struct prefix_list list = {0};
    struct buf text = {0};
    for (int i = 0; i < 40; i++) {
        buf_append_format(&text, "prefix%d:keys=1,bytes=%d,reads=%d,name=%02x\r\n", i, 100 - i,
                          i == 39, 'A' + i);
    }
    (void)prefix_list_read(&list, buf_bytes(&text));
    prefix_list_finish(&list);
    buf_reset(&text, 0);
    render_prefixes(&text, &list, (struct look){0});
    assert_has(&text, "\nh  ");
    assert_has(&text, "\n(all others)                 27 ");
    buf_deinit(&text);
    buf_deinit(&list.kinds);
}
END_TEST

static const struct {
    int memory, reads, has_enough_keys;
    const char *summary;
} curves[] = {
    {1000, 10000, 1,
     "Half the memory would cost 2 points, and twice the memory would gain 1 point."},
    {1000, 4000, 1, "not seen enough yet: 8000 of 10000 reads."},
    {1000, 10000, 0, "not seen enough yet: each needs"},
    {0, 10000, 1, "No node has --memory"},
};

START_TEST(the_curves_of_nodes_add_up)
{
    struct curve curve = {0};
    struct buf text = {0};
    ck_assert(!curve_read(&curve, BYTES_LITERAL("")));
    for (int i = 0; i < 2; i++) {
        buf_append_format(&text,
                          "curve_memory:%d\r\ncurve_reads:%d\r\ncurve_misses:1000\r\n"
                          "curve_has_enough_keys:%d\r\n"
                          "curve_point0:factor=0.5,memory=500,extra_misses=%d\r\n"
                          "curve_point1:factor=1,memory=1000,extra_misses=0\r\n"
                          "curve_point2:factor=2,memory=2000,extra_misses=-100\r\n",
                          curves[_i].memory, curves[_i].reads, curves[_i].has_enough_keys, 400 * i);
        ck_assert(curve_read(&curve, buf_bytes(&text)));
        buf_reset(&text, 0);
    }
    render_curve(&text, &curve, (struct look){0});
    assert_has(&text, curves[_i].summary);
    json_t *json = render_curve_json(&curve);
    const json_t *points = json_object_get(json, "points");
    ck_assert_uint_eq(json_array_size(points), _i == 0 ? 3 : 0);
    if (_i == 0) {
        const json_t *half = json_array_get(points, 0);
        ck_assert_int_eq(json_integer_value(json_object_get(half, "memory")), 500);
        ck_assert_double_eq(json_real_value(json_object_get(half, "hit_ratio")), 0.88);
        assert_has(&text, " today\n");
    }
    json_decref(json);
    buf_deinit(&text);
}
END_TEST

START_TEST(one_node_whose_kept_keys_do_not_fit_marks_the_size)
{
    struct curve curve = {0};
    struct buf text = {0};
    static const char *const ends[] = {",fits=1", ",fits=0", ""}; /* the last is an older node */
    for (size_t i = 0; i < 3; i++) {
        buf_append_format(&text,
                          "curve_memory:1000\r\ncurve_reads:10000\r\n"
                          "curve_point0:factor=0.5,memory=500,extra_misses=0%s\r\n"
                          "curve_point1:factor=1,memory=1000,extra_misses=0\r\n",
                          ends[i]);
        ck_assert(curve_read(&curve, buf_bytes(&text)));
        buf_reset(&text, 0);
    }
    render_curve(&text, &curve, (struct look){0});
    assert_has(&text, "x0.5        - the kept keys would not fit");
    assert_has(&text, "x1     100.0% #");
    assert_has(&text, "Half the memory would not hold the kept keys");
    buf_deinit(&text);
}
END_TEST

static const struct {
    const char *name, *shown;
    size_t columns;
    bool escapes_utf8;
} names[] = {
    {"订单:", "订单:", 5, false},
    {"ö:", "\\xc3\\xb6:", 9, true},
    {"\x1b[2J\xc2\x9b\xe8\xae", "\\x1b[2J\\xc2\\x9b\\xe8\\xae", 23, false},
    {"\xe2\x80\x8b", "\\xe2\\x80\\x8b", 12, false}, /* a space without a width */
    {"App\\User\\x41", "App\\User\\x5cx41", 15, false},
};

START_TEST(a_name_is_harmless_and_can_be_typed_back)
{
    struct buf shown = {0};
    struct buf read = {0};
    const struct look look = {.escapes_utf8 = names[_i].escapes_utf8};
    ck_assert_uint_eq(cells_name(&shown, bytes_of(names[_i].name), look), names[_i].columns);
    ck_assert(bytes_equal(buf_bytes(&shown), bytes_of(names[_i].shown)));
    cells_read_name(&read, names[_i].shown, false);
    ck_assert(bytes_equal(buf_bytes(&read), bytes_of(names[_i].name)));
    buf_deinit(&shown);
    buf_deinit(&read);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ring_usage");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, the_prefixes_of_nodes_add_up);
    tcase_add_test(tests, a_small_busy_prefix_is_listed_among_many_large_ones);
    tcase_add_loop_test(tests, the_curves_of_nodes_add_up, 0, sizeof(curves) / sizeof(curves[0]));
    tcase_add_test(tests, one_node_whose_kept_keys_do_not_fit_marks_the_size);
    tcase_add_loop_test(tests, a_name_is_harmless_and_can_be_typed_back, 0,
                        sizeof(names) / sizeof(names[0]));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
