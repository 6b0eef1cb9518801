/* The replies to the parts of a command, merged by each route. */
#include "base/prng.h"
#include "node/requests/fanout/reply_merge.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define PARTS 3

struct example {
    enum command_route route;
    const struct reply_merge *merge;
    const char *replies[PARTS];
    const char *merged;
};

static const struct example examples[] = {
    {ROUTE_SPLIT, &merge_sum, {":1\r\n", ":0\r\n", ":20\r\n"}, ":21\r\n"},
    {ROUTE_SPLIT, &merge_ok, {"+OK\r\n", "+OK\r\n", "+OK\r\n"}, "+OK\r\n"},
    {ROUTE_SPLIT,
     &merge_by_key,
     {"*2\r\n$2\r\n\r\n\r\n$-1\r\n", "*1\r\n_\r\n", "*1\r\n$0\r\n\r\n"},
     "*4\r\n$0\r\n\r\n$2\r\n\r\n\r\n_\r\n$-1\r\n"},
    {ROUTE_ALL_SLOTS,
     &merge_arrays,
     {"*1\r\n$1\r\na\r\n", "*0\r\n", "*1\r\n$1\r\nb\r\n"},
     "*2\r\n$1\r\na\r\n$1\r\nb\r\n"},
    /* These need every part, so the first error is the reply. */
    {ROUTE_ALL_SLOTS, &merge_sum, {":1\r\n", "-ERR one\r\n", "-ERR two\r\n"}, "-ERR one\r\n"},
    {ROUTE_SPLIT, &merge_ok, {"+OK\r\n", "", "+OK\r\n"}, "-ERR out of memory\r\n"},
    {ROUTE_ALL_SLOTS, &merge_random, {"$1\r\na\r\n", "-ERR no\r\n", "$-1\r\n"}, "-ERR no\r\n"},
    /* For these one part is enough. */
    {ROUTE_ALL_NODES,
     &merge_texts,
     {"$2\r\na\n\r\n", "-ERR no\r\n", "=6\r\ntxt:b\n\r\n"},
     "$4\r\na\nb\n\r\n"},
    {ROUTE_ALL_NODES, &merge_texts, {"-ERR one\r\n", "-ERR two\r\n", ""}, "-ERR one\r\n"},
    {ROUTE_ALL_NODES, &merge_ok_or_sum, {":2\r\n", "-1 error\r\n", ":3\r\n"}, ":5\r\n"},
    {ROUTE_ALL_NODES, &merge_ok_or_sum, {"-NOTBUSY\r\n", "+OK\r\n", "-NOTBUSY\r\n"}, "+OK\r\n"},
    {ROUTE_ALL_NODES,
     &merge_ok_or_sum,
     {"-NOTBUSY\r\n", "-UNKILLABLE\r\n", "-NOTBUSY\r\n"},
     "-UNKILLABLE\r\n"},
    {ROUTE_ALL_NODES,
     &merge_largest,
     {"*2\r\n:0\r\n:1\r\n", "*2\r\n:1\r\n:0\r\n", "-ERR no\r\n"},
     "*2\r\n:1\r\n:1\r\n"},
    {ROUTE_ALL_NODES, &merge_first, {"$-1\r\n", "$1\r\na\r\n", "$1\r\nb\r\n"}, "$1\r\na\r\n"},
    {ROUTE_ALL_NODES, &merge_first, {"$-1\r\n", "-ERR no\r\n", "_\r\n"}, "$-1\r\n"},
    {ROUTE_ALL_NODES,
     &merge_union,
     {"*2\r\n$1\r\nb\r\n$0\r\n\r\n", "-ERR no\r\n", "*2\r\n$2\r\nab\r\n$1\r\nb\r\n"},
     "*3\r\n$0\r\n\r\n$2\r\nab\r\n$1\r\nb\r\n"},
    {ROUTE_ALL_NODES, &merge_union, {"*0\r\n", "*0\r\n", ""}, "*0\r\n"},
    {ROUTE_ALL_NODES,
     &merge_counts,
     {"*4\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n:0\r\n", "-ERR no\r\n",
      "*4\r\n$1\r\na\r\n:20\r\n$1\r\nb\r\n:5\r\n"},
     "*4\r\n$1\r\na\r\n:21\r\n$1\r\nb\r\n:5\r\n"},
};

/* The caller frees the text. */
static char *merge(const struct example *example, uint64_t *weights, struct prng *prng)
{
    struct buf items[PARTS] = {0};
    struct buf out = {0};
    struct reply_writer writer = {.out = &out, .protocol = 2};
    uint32_t part_of[] = {2, 0, 1, 0};
    struct part_replies parts = {.route = example->route,
                                 .merge = example->merge,
                                 .items = items,
                                 .count = PARTS,
                                 .part_of = part_of,
                                 .key_count = 4,
                                 .prng = prng};
    parts.weights = weights;
    for (size_t i = 0; i < PARTS; i++) {
        buf_append_text(&items[i], example->replies[i]);
    }
    reply_merge(&parts, &writer);
    for (size_t i = 0; i < PARTS; i++) {
        buf_deinit(&items[i]);
    }
    buf_append(&out, "", 1);
    return out.data;
}

START_TEST(each_merge_has_its_rule)
{
    char *merged = merge(&examples[_i], NULL, NULL);
    ck_assert_str_eq(merged, examples[_i].merged);
    free(merged);
}
END_TEST

START_TEST(what_is_whole_counts_however_a_reply_is_cut)
{
    char text[] = "*2\r\n$3\r\nabc\r\n$1\r\nd\r\n";
    for (size_t size = sizeof(text) - 2; size > 0; size--) {
        text[size] = '\0';
        const struct example cut = {
            ROUTE_ALL_NODES, &merge_union, {text, "*0\r\n", "*0\r\n"}, NULL};
        char *merged = merge(&cut, NULL, NULL);
        ck_assert_str_eq(merged,
                         strstr(text, "abc\r\n") != NULL ? "*1\r\n$3\r\nabc\r\n" : "*0\r\n");
        free(merged);
    }
}
END_TEST

START_TEST(a_random_key_comes_more_often_from_a_fuller_node)
{
    const struct example keys = {
        ROUTE_ALL_SLOTS, &merge_random, {"$1\r\na\r\n", "$-1\r\n", "$1\r\nb\r\n"}, NULL};
    uint64_t weights[PARTS] = {99, 1000, 899};
    struct prng prng;
    unsigned from_first = 0;
    prng_init(&prng, 1);
    for (unsigned i = 0; i < 1000; i++) {
        char *merged = merge(&keys, weights, &prng);
        ck_assert_int_eq(merged[1], '1');
        from_first += merged[4] == 'a';
        free(merged);
    }
    ck_assert_uint_gt(from_first, 50);
    ck_assert_uint_lt(from_first, 150);
}
END_TEST

/* The last part comes after the others were merged. With _i, it is an error. */
START_TEST(a_reply_is_merged_as_its_parts_come)
{
    static const uint32_t parts_of_keys[] = {0, 1, 2, 1};
    struct buf items[PARTS] = {0};
    struct buf out = {0};
    struct reply_writer writer = {.out = &out, .protocol = 2};
    struct part_replies parts = {.route = ROUTE_SPLIT,
                                 .merge = &merge_by_key,
                                 .items = items,
                                 .count = PARTS,
                                 .part_of = parts_of_keys,
                                 .key_count = 4};
    buf_append_text(&items[0], "*1\r\n:1\r\n");
    buf_append_text(&items[1], "*2\r\n:2\r\n:4\r\n");
    reply_merge_ahead(&parts, 2, &writer);
    ck_assert(bytes_equal(buf_bytes(&out), bytes_of("*4\r\n:1\r\n:2\r\n")));
    ck_assert_ptr_null(items[0].data);

    buf_append_text(&items[2], _i ? "-ERR late\r\n" : "*1\r\n:3\r\n");
    reply_merge_ahead(&parts, PARTS, &writer);
    reply_merge(&parts, &writer);
    ck_assert(bytes_equal(buf_bytes(&out),
                          bytes_of(_i ? "-ERR late\r\n" : "*4\r\n:1\r\n:2\r\n:3\r\n:4\r\n")));
    buf_deinit(&items[1]);
    buf_deinit(&items[2]);
    buf_deinit(&out);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("requests/reply_merge");
    TCase *cases = tcase_create("all");
    tcase_add_loop_test(cases, each_merge_has_its_rule, 0, sizeof(examples) / sizeof(examples[0]));
    tcase_add_test(cases, what_is_whole_counts_however_a_reply_is_cut);
    tcase_add_loop_test(cases, a_reply_is_merged_as_its_parts_come, 0, 2);
    tcase_add_test(cases, a_random_key_comes_more_often_from_a_fuller_node);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
