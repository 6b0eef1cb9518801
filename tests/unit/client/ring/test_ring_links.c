#include "client/ring/render/links.h"
#include "tests/unit/client/support/made.h"
#include "tests/unit/client/support/shown.h"

#include <check.h>
#include <string.h>

#define NODES 5

static struct view *view;
static struct buf infos[NODES];
static struct bytes texts[NODES];
static struct buf text;

/* Node 5 is down. The others probe, and have measured nothing yet. */
static void begin(void)
{
    struct view *made = made_view(3, NODES, 2, NODES);
    view = view_clone(made);
    view_release(made);
    for (size_t i = 0; i < NODES - 1; i++) {
        buf_append_text(&infos[i], "# Links\r\nprobing:1\r\n");
        texts[i] = buf_bytes(&infos[i]);
    }
}

static void end(void)
{
    for (size_t i = 0; i < NODES; i++) {
        buf_deinit(&infos[i]);
        texts[i] = (struct bytes){NULL, 0};
    }
    buf_deinit(&text);
    view_release(view);
}

static void add_link(size_t from, size_t to, const char *items)
{
    char id[NODE_ID_TEXT_SIZE];
    node_id_format(&view->nodes[to].id, id);
    buf_append_format(&infos[from], "link0:id=%s,address=[::1]:1,%s\r\n", id, items);
    texts[from] = buf_bytes(&infos[from]);
}

static const char *render(void)
{
    links_render(&text, &(struct link_replies){view, texts}, (struct look){0});
    const char *shown = shown_text(&text);
    shown_expect_fits(shown);
    return shown;
}

static bool has_problem(void)
{
    return links_have_problem(&(struct link_replies){view, texts});
}

START_TEST(shows_the_delays_in_the_order_of_the_nodes)
{
    add_link(0, 2, "state=ok,small_usec=210,small_usual_usec=12345,disk_usec=0,new_usec=5");
    ck_assert(!has_problem());
    add_link(0, 1,
             "state=slow,small_usec=103000,small_usual_usec=200,large_usec=104000,"
             "large_usual_usec=350,disk_usec=90000");
    ck_assert(has_problem());
    shown_expect(render(), "from    to      small usual large usual  disk state\n"
                           "n1:7001 n2:7002   103  0.20   104  0.35  90.0 slow\n"
                           "n1:7001 n3:7003  0.21  12.3     -     -     - ok\n");
    json_t *json = links_render_json(&(struct link_replies){view, texts});
    json_t *first = json_array_get(json_object_get(json, "nodes"), 0);
    json_t *link = json_array_get(json_object_get(first, "links"), 0);
    ck_assert_int_eq(json_integer_value(json_object_get(link, "port")), 7003);
    ck_assert_int_eq(json_integer_value(json_object_get(link, "small_us")), 210);
    ck_assert(json_is_null(json_object_get(link, "large_us")));
    json_decref(json);
}
END_TEST

START_TEST(names_the_nodes_that_have_measured_nothing)
{
    texts[0] = texts[1] = BYTES_LITERAL("# Links\r\nprobing:1\r\n");
    ck_assert(!has_problem());
    texts[2] = (struct bytes){NULL, 0};
    ck_assert(has_problem());
    ck_assert_str_eq(render(), "No node has measured a link.\n\n"
                               "note: n3:7003 does not answer\n"
                               "note: n5:7005 is down\n");
}
END_TEST

START_TEST(an_excluded_node_is_asked)
{
    ck_assert(!links_should_ask(&view->nodes[4]));
    view->nodes[4].trouble = (struct trouble){.kind = TROUBLE_SLOW, .set_aside = true};
    ck_assert(links_should_ask(&view->nodes[4]));
}
END_TEST

START_TEST(the_widest_row_fits_and_bad_lines_are_passed_over)
{
    memset(view->nodes[0].host, 'h', HOST_SIZE_MAX);
    add_link(0, 1,
             "state=\033[31mfailing,small_usec=4294967295,small_usual_usec=99998999,"
             "large_usec=9999,large_usual_usec=99999,disk_usec=x");
    add_link(0, 2, "small_usec=1");
    buf_append_text(&infos[0], "link1:id=12,state=ok\r\nlink\r\nlink2:,,,");
    texts[0] = buf_bytes(&infos[0]);
    shown_expect(render(), " >99s 99999 10.00 100.0     - ?[31mf\n\n");
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("ring_links");
    tcase_add_checked_fixture(tests, begin, end);
    tcase_add_test(tests, shows_the_delays_in_the_order_of_the_nodes);
    tcase_add_test(tests, names_the_nodes_that_have_measured_nothing);
    tcase_add_test(tests, an_excluded_node_is_asked);
    tcase_add_test(tests, the_widest_row_fits_and_bad_lines_are_passed_over);
    Suite *suite = suite_create("client/ring_links");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
