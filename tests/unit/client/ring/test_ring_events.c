#include "base/error.h"
#include "client/ring/render/events.h"

#include <check.h>

static const struct view_node nodes[] = {{.host = "a", .client_port = 1},
                                         {.host = "::1", .client_port = 2}};

static void check_merged(const char *first, const char *second, const char *expected)
{
    struct events events = {0};
    struct buf text = {0};
    ck_assert_int_eq(events_add(&events, &nodes[0], bytes_of(first)), TORC_OK);
    ck_assert_int_eq(events_add(&events, &nodes[1], bytes_of(second)), TORC_OK);
    events_merge(&events);
    events_render(&text, &events, (struct look){0});
    buf_append(&text, "", 1);
    ck_assert_str_eq(buf_head(&text), expected);
    buf_deinit(&text);
    events_deinit(&events);
}

START_TEST(a_late_report_is_the_same_event_and_a_repetition_is_not)
{
    check_merged("# Events\r\n"
                 "event0:3000 node warning 6 7 x is down\r\n"
                 "event1:2000 node info 5 6 x is up\r\n"
                 "event2:1000 node warning 4 5 x is down\r\n",
                 "event0:9000 node warning 4 9 x is down\r\n",
                 "1970-01-01 (UTC)\n"
                 "00:00:01    node: x is down\n"
                 "00:00:02    node: x is up\n"
                 "00:00:03    node: x is down\n");
}
END_TEST

START_TEST(own_events_keep_their_node_and_their_order)
{
    check_merged("event0:5 lease info 0 0 second\r\nevent1:5 lease info 0 0 lost\r\n",
                 "event0:86400000 lease info 0 0 lost\r\nevent1:cut\r\n",
                 "1970-01-01 (UTC)\n"
                 "00:00:00   lease: at a:1: lost\n"
                 "00:00:00   lease: at a:1: second\n"
                 "1970-01-02 (UTC)\n"
                 "00:00:00   lease: at [::1]:2: lost\n");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ring_events");
    TCase *tcase = tcase_create("ring_events");
    tcase_add_test(tcase, a_late_report_is_the_same_event_and_a_repetition_is_not);
    tcase_add_test(tcase, own_events_keep_their_node_and_their_order);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
