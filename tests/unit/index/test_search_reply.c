/* The parts of the nodes merge into one reply, however the keys are divided among them. */
#include "node/index/results/metered_sort.h"
#include "node/index/results/search_reply.h"

#include "base/error.h"
#include "node/index/results/part_messages.h"
#include "node/index/results/search_rows.h"

#include <check.h>
#include <math.h>
#include <stdlib.h>

#define PARTS 3

static const struct sample {
    const char *key;
    double score, nearness, price; /* a negative price is missing */
} samples[] = {
    {"d", 1, 0.5, 7}, {"b", 2, 0.5, -1}, {"a", 1, 0.9, 7}, {"e", 3, 0.1, 9}, {"c", 1, 0.5, 2}};
#define SAMPLES (sizeof(samples) / sizeof(samples[0]))

static void add_row(struct buf *out, const struct sample *sample)
{
    const struct hit hit = {
        .key = bytes_of(sample->key),
        .score = sample->score,
        .nearness = sample->nearness,
        .sort = {.kind = sample->price < 0 ? SORT_VALUE_MISSING : SORT_VALUE_NUMBER,
                 .number = sample->price}};
    struct search_row_writer row = search_row_begin(out, &hit);
    search_row_add_field(&row, BYTES_LITERAL("name"), hit.key);
    search_row_end(&row);
}

/* `division` has a digit for each sample, in base PARTS. Each part has 10 matches without a row. */
static void write_parts(unsigned division, struct buf parts[PARTS])
{
    uint64_t totals[PARTS] = {10, 10, 10};
    for (size_t i = 0; i < SAMPLES; i++, division /= PARTS) {
        add_row(&parts[division % PARTS], &samples[i]);
        totals[division % PARTS]++;
    }
    for (size_t i = 0; i < PARTS; i++) {
        search_rows_end(&parts[i], totals[i]);
    }
}

/* Compares with blanks in place of the ends of lines. */
static void expect_text(struct buf *reply, const char *expected)
{
    struct buf text = {0};
    for (size_t i = 0; i < buf_size(reply); i++) {
        const char *byte = buf_head(reply) + i;
        buf_append(&text, *byte == '\n' ? " " : byte, *byte != '\r');
    }
    buf_append(&text, "", 1);
    ck_assert_str_eq(buf_head(&text), expected);
    buf_deinit(&text);
    buf_deinit(reply);
}

static void expect_reply(struct search_options options, int protocol, const char *expected)
{
    for (unsigned division = 0; division < 243; division++) {
        struct buf parts[PARTS] = {0}, out = {0};
        struct reply_writer reply = {.out = &out, .protocol = protocol};
        write_parts(division, parts);
        const struct bytes all[] = {buf_bytes(&parts[0]), buf_bytes(&parts[1]),
                                    buf_bytes(&parts[2])};
        ck_assert_int_eq(search_reply(&options, all, PARTS, &METER_UNLIMITED, &reply), TORC_OK);
        expect_text(&out, expected);
        for (size_t i = 0; i < PARTS; i++) {
            buf_deinit(&parts[i]);
        }
    }
}

START_TEST(ties_are_broken_by_key_and_missing_values_come_last)
{
    struct search_options options = {.limit = 10, .no_content = true};
    expect_reply(options, 2, "*6 :35 $1 e $1 b $1 a $1 c $1 d ");
    options.order.kind = SEARCH_BY_FIELD;
    expect_reply(options, 2, "*6 :35 $1 c $1 a $1 d $1 e $1 b ");
    options.order.descending = true;
    expect_reply(options, 2, "*6 :35 $1 e $1 a $1 d $1 c $1 b ");
}
END_TEST

START_TEST(a_page_is_cut_from_the_merged_order)
{
    expect_reply((struct search_options){.offset = 1, .limit = 2, .no_content = true}, 2,
                 "*3 :35 $1 b $1 a ");
    expect_reply((struct search_options){.offset = 5, .limit = 2}, 2, "*1 :35 ");
    expect_reply((struct search_options){.limit = 0}, 2, "*1 :35 ");
}
END_TEST

START_TEST(the_nearest_are_chosen_before_they_are_sorted)
{
    struct search_options options = {
        .limit = 10, .no_content = true, .order.kind = SEARCH_BY_FIELD};
    options.query = (struct query){.has_knn = true, .knn.k = 3};
    expect_reply(options, 2, "*4 :3 $1 c $1 e $1 b ");
    options.query.knn.k = 100;
    options.limit = 0;
    expect_reply(options, 2, "*1 :5 ");
}
END_TEST

START_TEST(both_protocols_have_the_shape_that_clients_parse)
{
    const struct search_options options = {.limit = 1, .with_scores = true, .with_sort_keys = true};
    expect_reply(options, 2, "*5 :35 $1 e $1 3 $2 #9 *2 $4 name $1 e ");
    expect_reply(
        options, 3,
        "%5 +attributes *0 +format +STRING +results *1 %5 +id $1 e +score ,3 +sortkey $2 #9 "
        "+extra_attributes %1 $4 name $1 e +values *0 +total_results :35 +warning *0 ");
}
END_TEST

START_TEST(a_bad_part_or_a_lack_of_time_writes_nothing)
{
    const struct search_options options = {.limit = 10};
    struct buf part = {0}, out = {0};
    struct reply_writer reply = {.out = &out, .protocol = 2};
    add_row(&part, &samples[0]);
    search_rows_end(&part, 1);
    struct bytes whole = buf_bytes(&part);
    ck_assert_int_eq(search_reply(&options, &whole, 1, &(struct meter){0}, &reply), TORC_ETOOBIG);
    while (whole.size-- > 0) {
        ck_assert_int_eq(search_reply(&options, &whole, 1, &METER_UNLIMITED, &reply),
                         TORC_ECORRUPT);
    }
    buf_reset(&part, 0);
    add_row(&part, &(struct sample){"a", NAN, 0, 0});
    search_rows_end(&part, 1);
    whole = buf_bytes(&part);
    ck_assert_int_eq(search_reply(&options, &whole, 1, &METER_UNLIMITED, &reply), TORC_ECORRUPT);
    ck_assert_uint_eq(buf_size(&out), 0);
    buf_deinit(&part);
}
END_TEST

START_TEST(each_tag_comes_once)
{
    const struct bytes parts[] = {BYTES_LITERAL("\1\0\0\0b\1\0\0\0c"), BYTES_LITERAL(""),
                                  BYTES_LITERAL("\1\0\0\0a\1\0\0\0c")};
    struct buf out = {0};
    struct reply_writer reply = {.out = &out, .protocol = 3};
    ck_assert_int_eq(tag_values_reply(parts, 3, &METER_UNLIMITED, &reply), TORC_OK);
    expect_text(&out, "~3 $1 a $1 b $1 c ");
}
END_TEST

/* Adds a part for the slots from `first` up to `end`, after encoding and decoding it. */
static void cover(struct part_coverage *coverage, unsigned first, unsigned end, uint32_t switches)
{
    struct slot_set slots = {0};
    for (unsigned slot = first; slot < end; slot++) {
        slot_set_put(&slots, slot, true);
    }
    struct buf encoded = {0};
    struct part_reply reply = {switches, &slots, BYTES_LITERAL("body")};
    part_reply_encode(&reply, &encoded);
    ck_assert_int_eq(part_reply_decode(buf_bytes(&encoded), &reply), TORC_OK);
    ck_assert(bytes_equal(reply.body, BYTES_LITERAL("body")));
    part_coverage_add(coverage, &reply);
    buf_deinit(&encoded);
}

START_TEST(parts_must_cover_each_slot_once)
{
    struct part_coverage coverage = {.group_switches = 4};
    cover(&coverage, 0, 100, 4);
    cover(&coverage, 101, SLOT_COUNT, 4);
    ck_assert(!part_coverage_is_exact(&coverage, SLOT_COUNT));
    ck_assert(!part_coverage_is_exact(&coverage, 100));
    ck_assert(part_coverage_is_exact(&coverage, 99));

    struct part_coverage exact = coverage, doubled = coverage, regrouped = coverage;
    cover(&exact, 100, 101, 4);
    cover(&doubled, 100, 102, 4);
    cover(&regrouped, 100, 101, 5);
    ck_assert(part_coverage_is_exact(&exact, SLOT_COUNT));
    ck_assert(!part_coverage_is_exact(&doubled, SLOT_COUNT));
    ck_assert(!part_coverage_is_exact(&regrouped, SLOT_COUNT));
}
END_TEST

static int count_comparison(const void *a, const void *b, void *comparisons)
{
    ++*(size_t *)comparisons;
    return *(const int *)a - *(const int *)b;
}

START_TEST(a_sort_compares_nothing_once_its_meter_has_refused)
{
    static int items[1000];
    size_t comparisons = 0;
    for (size_t i = 0; i < 1000; i++) {
        items[i] = (int)(i * 7 % 1000);
    }
    const struct metered_sort sort = {.items = items,
                                      .count = 1000,
                                      .item_size = sizeof(*items),
                                      .compare = count_comparison,
                                      .context = &comparisons};
    ck_assert(!metered_sort(sort, &(struct meter){.steps_left = 100}));
    ck_assert_uint_eq(comparisons, 100);
    ck_assert(metered_sort(sort, &METER_UNLIMITED));
    for (int i = 0; i < 1000; i++) {
        ck_assert_int_eq(items[i], i);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("search_reply");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, ties_are_broken_by_key_and_missing_values_come_last);
    tcase_add_test(tests, a_page_is_cut_from_the_merged_order);
    tcase_add_test(tests, the_nearest_are_chosen_before_they_are_sorted);
    tcase_add_test(tests, both_protocols_have_the_shape_that_clients_parse);
    tcase_add_test(tests, a_bad_part_or_a_lack_of_time_writes_nothing);
    tcase_add_test(tests, each_tag_comes_once);
    tcase_add_test(tests, parts_must_cover_each_slot_once);
    tcase_add_test(tests, a_sort_compares_nothing_once_its_meter_has_refused);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
