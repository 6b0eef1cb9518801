/* When a node of the cluster may be stopped, and what speaks against it. */
#include "node/control/health/stop_check.h"
#include "ring/feature_level.h"
#include "ring/membership/voters.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

static struct view *view;

/* Nodes 1 .. count at 10.0.0.<number>:7001, up, two copies, with the voters that they should have.
 */
static void begin(unsigned count)
{
    view = view_create();
    view->epoch = 10;
    view->copies = 2;
    view->lease_ms = 2000;
    strcpy(view->cluster_name, "test");
    for (unsigned i = 1; i <= count; i++) {
        struct view_node node = {.id = {{(uint8_t)i}},
                                 .incarnation = 1,
                                 .client_port = 7001,
                                 .status = NODE_UP,
                                 .weight_asked = WEIGHT_UNIT,
                                 .weight_current = WEIGHT_UNIT,
                                 .weight_target = WEIGHT_UNIT};
        snprintf(node.host, sizeof(node.host), "10.0.0.%u", i);
        ck_assert_int_eq(view_put_node(view, &node), 0);
    }
    voters_choose(view, NULL);
}

static void set_down(size_t index)
{
    view->nodes[index].status = NODE_DOWN;
    view->nodes[index].last_up = 5;
}

static void expect(const char *reasons)
{
    struct buf text = {0};
    ck_assert_int_eq(view_seal(view), 0);
    stop_check(view, &text);
    buf_append(&text, "", 1);
    ck_assert_str_eq(buf_head(&text), reasons);
    buf_deinit(&text);
    view_release(view);
}

START_TEST(any_node_of_a_whole_cluster_may_stop)
{
    begin(3);
    expect("");
    begin(2);
    expect("");
}
END_TEST

START_TEST(the_only_node_must_stay)
{
    begin(1);
    expect("no other node could take the slots\n");
}
END_TEST

START_TEST(nodes_that_are_not_up_are_named)
{
    begin(4);
    set_down(1);
    view->nodes[2].status = NODE_SYNCING;
    view->nodes[3].leaving = true;
    voters_choose(view, NULL);
    expect("node 02000000 (10.0.0.2:7001) is down\n"
           "node 03000000 (10.0.0.3:7001) is being refilled\n"
           "node 04000000 (10.0.0.4:7001) is leaving\n"
           "no other node could take the slots\n");
}
END_TEST

START_TEST(an_excluded_node_is_not_called_down)
{
    begin(4);
    set_down(1);
    view->level = FEATURE_LEVEL;
    view->nodes[1].trouble = (struct trouble){.kind = TROUBLE_SLOW, .set_aside = true};
    voters_choose(view, NULL);
    expect("node 02000000 (10.0.0.2:7001) is excluded\n");
}
END_TEST

/* It is still a member, but nothing depends on its return. */
START_TEST(a_node_that_was_replaced_does_not_matter)
{
    begin(6);
    set_down(5);
    view->nodes[5].lost = true;
    view->nodes[5].weight_current = view->nodes[5].weight_target = 0;
    voters_choose(view, NULL);
    expect("");
}
END_TEST

START_TEST(a_change_comes_to_its_end_first)
{
    begin(3);
    view->changing = true;
    view->nodes[2].weight_target = 0;
    expect("slots are moving\n");
}
END_TEST

START_TEST(voters_are_replaced_first)
{
    begin(6);
    for (size_t i = 0; i < view->voter_count; i++) {
        if (node_id_equal(&view->voters[i], &view->nodes[0].id)) {
            view->voters[i] = view->voters[--view->voter_count];
        }
    }
    expect("a voter is about to be replaced\n");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stop_check");
    TCase *tcase = tcase_create("stop_check");
    tcase_add_test(tcase, any_node_of_a_whole_cluster_may_stop);
    tcase_add_test(tcase, the_only_node_must_stay);
    tcase_add_test(tcase, nodes_that_are_not_up_are_named);
    tcase_add_test(tcase, an_excluded_node_is_not_called_down);
    tcase_add_test(tcase, a_node_that_was_replaced_does_not_matter);
    tcase_add_test(tcase, a_change_comes_to_its_end_first);
    tcase_add_test(tcase, voters_are_replaced_first);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
