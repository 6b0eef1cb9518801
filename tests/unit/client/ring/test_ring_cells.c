#include "client/ring/shared/cells.h"
#include "tests/unit/client/support/made.h"
#include "tests/unit/client/support/shown.h"

#include <check.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

START_TEST(short_numbers)
{
    static const struct {
        double number;
        unsigned step;
        const char *shown;
    } cases[] = {
        {0, 1000, "0"},         {999, 1000, "999"},      {1000, 1000, "1.0k"},
        {99949, 1000, "99.9k"}, {99999, 1000, "100k"},   {999499, 1000, "999k"},
        {999500, 1000, "1.0M"}, {1048576, 1024, "1.0M"}, {18446744073709551615.0, 1000, "18.4E"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char shown[CELL_SIZE];
        cells_number(shown, cases[i].number, cases[i].step);
        ck_assert_str_eq(shown, cases[i].shown);
    }
}
END_TEST

START_TEST(excess)
{
    static const struct {
        double fraction;
        const char *shown;
    } cases[] = {{0, "+0.0%"},     {0.0211, "+2.1%"}, {0.0999, "+10%"},
                 {1.234, "+123%"}, {10, ">999%"},     {-0.5, "-50%"},
                 {-2, "-"},        {NAN, "-"},        {INFINITY, ">999%"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char shown[CELL_SIZE];
        cells_excess(shown, cases[i].fraction);
        ck_assert_str_eq(shown, cases[i].shown);
    }
}
END_TEST

START_TEST(durations)
{
    static const struct {
        double seconds;
        const char *shown;
    } cases[] = {{0, "0.0 s"},    {2.54, "2.5 s"},  {12.4, "12 s"},  {89, "89 s"},
                 {90, "1.5 min"}, {3600, "60 min"}, {5400, "1.5 h"}, {864000, "10 days"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char shown[CELL_SIZE];
        cells_duration(shown, cases[i].seconds);
        ck_assert_str_eq(shown, cases[i].shown);
    }
}
END_TEST

START_TEST(weights)
{
    char shown[CELL_SIZE];
    cells_weight(shown, 1000);
    ck_assert_str_eq(shown, "1");
    cells_weight(shown, 99999);
    ck_assert_str_eq(shown, "99.999");
    cells_weight(shown, 500);
    ck_assert_str_eq(shown, "0.5");
}
END_TEST

static void expect_bar(double fraction, bool ground, bool unicode, const char *bar)
{
    struct buf text = {0};
    cells_bar(&text, fraction, 4, ground, (struct look){.unicode = unicode});
    ck_assert_str_eq(shown_text(&text), bar);
    buf_deinit(&text);
}

START_TEST(bars)
{
    expect_bar(0, false, true, "    ");
    expect_bar(0.5, false, true, "██  ");
    expect_bar(1, false, true, "████");
    expect_bar(1.5, false, true, "████");
    expect_bar(-1, true, true, "░░░░");
    expect_bar(NAN, false, true, "    ");
    expect_bar(1.0 / 32, false, true, "▏   ");
    expect_bar(15.0 / 32, true, true, "█▉░░");
    expect_bar(0.5, true, false, "##..");
    expect_bar(1.0 / 32, false, false, "#   "); /* something is not nothing */
}
END_TEST

/* Each row has a node's host, and its cell. */
static void expect_addresses(const char *const rows[][2], unsigned count)
{
    struct view *made = made_view(3, count, 1, 0);
    struct view *view = view_clone(made);
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(view->nodes[i].host, sizeof(view->nodes[i].host), "%s", rows[i][0]);
        view->nodes[i].client_port = 7001;
    }
    for (size_t i = 0; i < count; i++) {
        char shown[CELL_SIZE];
        cells_address(shown, view, i);
        ck_assert_str_eq(shown, rows[i][1]);
        ck_assert_uint_le(strlen(shown), ADDRESS_WIDTH_MAX);
    }
    view_release(view);
    view_release(made);
}

#define EXPECT_ADDRESSES(...)                                                                      \
    do {                                                                                           \
        static const char *const rows[][2] = {__VA_ARGS__};                                        \
        expect_addresses(rows, sizeof(rows) / sizeof(rows[0]));                                    \
    } while (0)

START_TEST(addresses)
{
    EXPECT_ADDRESSES({"10.0.0.1", "10.0.0.1:7001"}, {"::1", "[::1]:7001"},
                     {"sixteen-letters0", "sixteen-letters0:7001"},
                     {"seventeen-letters", "seventeen-lette~:7001"});
    EXPECT_ADDRESSES({"2001:db8:1234:5678::1", "[~:1234:5678::1]:7001"},
                     {"2001:db8:1234:5678::12", "[~1234:5678::12]:7001"});
    EXPECT_ADDRESSES({"2001:db8:a:0:1111:2222:3333:1", "[~b8:a:0:1111:~]:7001"},
                     {"2001:db8:b:0:1111:2222:3333:1", "[~b8:b:0:1111:~]:7001"});
    EXPECT_ADDRESSES({"torc-0.torc-nodes.default.svc", "torc-0.torc-nod~:7001"},
                     {"torc-1.torc-nodes.default.svc", "torc-1.torc-nod~:7001"});
    EXPECT_ADDRESSES({"production-cache-torc-1.nodes.svc", "~-cache-torc-1.~:7001"},
                     {"production-cache-torc-12.nodes.svc", "~cache-torc-12.~:7001"});
    EXPECT_ADDRESSES({"cache.example.internal.a", "~mple.internal.a:7001"},
                     {"cache.example.internal.b", "~mple.internal.b:7001"});
    /* Its beginning is that of one host, and all the rest is that of another. */
    EXPECT_ADDRESSES({"a.cache.example.internal.a", "01ab0000"},
                     {"a.cache.example.internal.b", "~mple.internal.b:7001"},
                     {"b.cache.example.internal.a", "b.cache.example~:7001"});
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("ring_cells");
    tcase_add_test(tests, short_numbers);
    tcase_add_test(tests, excess);
    tcase_add_test(tests, durations);
    tcase_add_test(tests, weights);
    tcase_add_test(tests, bars);
    tcase_add_test(tests, addresses);
    Suite *suite = suite_create("client/ring_cells");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
