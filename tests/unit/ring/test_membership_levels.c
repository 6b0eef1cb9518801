/* Feature levels: when the cluster's rises, and whom it keeps out. */
#include "ring/feature_level.h"
#include "tests/unit/ring/support/membership_rig.h"

#define MEMBERS 6 /* the last one does not vote */

/* Everybody is known, at that level; the fact of node N is facts[N - 1]. */
static void begin(struct rig *rig, uint16_t cluster_level, uint16_t software_level)
{
    rig_init(rig, MEMBERS);
    CHANGE_VIEW(rig, view->level = cluster_level);
    for (size_t i = 1; i <= MEMBERS; i++) {
        add_fact(rig, i, 10, WEIGHT_UNIT);
        rig->facts[i - 1].level = software_level;
    }
}

static void expect_rise(const struct rig *rig)
{
    struct view *next = membership_next(&rig->input);
    ck_assert_ptr_nonnull(next);
    ck_assert_uint_eq(next->level, 1);
    view_release(next);
}

START_TEST(the_level_rises_in_a_view_of_its_own)
{
    struct rig rig;
    begin(&rig, 0, 1);
    rig.states[5].leaving = true; /* this first */
    ck_assert_uint_eq(next_of(&rig)->level, 0);
    rig.states[0].complete_epoch = 3; /* somebody is still taking over */
    expect_nothing(&rig);
    rig.states[0].complete_epoch = rig.view->epoch;

    struct view *before = view_retain(rig.view);
    const struct view *next = next_of(&rig);
    ck_assert_uint_eq(next->level, 1);
    ck_assert(view_is_like(before, next));
    view_release(before);
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(it_rises_no_further_than_this_software_reads)
{
    struct rig rig;
    begin(&rig, 0, UINT16_MAX);
    ck_assert_uint_eq(next_of(&rig)->level, FEATURE_LEVEL);
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(one_old_member_holds_it_up)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        struct rig rig;
        begin(&rig, 0, 1);
        rig.facts[i].level = 0;
        expect_nothing(&rig);
        rig.facts[i].level = 1;
        rig.facts[i].node.incarnation = 9; /* that was another run */
        expect_nothing(&rig);
        rig.facts[i].node.incarnation = 10;
        expect_rise(&rig);
        rig_deinit(&rig);
    }
}
END_TEST

START_TEST(so_does_one_that_is_down_unless_it_is_given_up)
{
    struct rig rig;
    begin(&rig, 0, 1);
    CHANGE_VIEW(&rig, (view->nodes[5].status = NODE_DOWN, view->nodes[5].last_up = 4));
    rig.facts[5].gone = true;
    expect_rise(&rig); /* its last run is remembered */
    rig.facts[5].level = 0;
    expect_nothing(&rig);
    rig.input.fact_count--; /* and now it is not */
    expect_nothing(&rig);

    rig.input.replace_after_ms = 1000;
    CHANGE_VIEW(&rig, (view->nodes[5].lost = true, view->nodes[5].weight_asked = 0,
                       view->nodes[5].weight_current = view->nodes[5].weight_target = 0));
    rig.states[5].down_ms = 999;
    expect_nothing(&rig);
    rig.states[5].down_ms = 1000;
    expect_rise(&rig);
    rig.input.replace_after_ms = 0;
    expect_nothing(&rig);

    /* To be removed, as soon as its slots have moved. */
    bool looked = true;
    rig.input.looked = &looked;
    CHANGE_VIEW(&rig, (view->changing = true, view->nodes[5].weight_current = WEIGHT_UNIT));
    expect_nothing(&rig);
    CHANGE_VIEW(&rig, view->nodes[5].removing = true);
    expect_rise(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(one_that_votes_is_waited_for_even_if_it_is_given_up)
{
    struct rig rig;
    begin(&rig, 0, 1);
    rig.input.replace_after_ms = 1000;
    /* No other node can take its vote. */
    CHANGE_VIEW(&rig, (view->nodes[0].status = view->nodes[5].status = NODE_DOWN,
                       view->nodes[0].lost = true, view->nodes[0].weight_asked = 0,
                       view->nodes[0].weight_current = view->nodes[0].weight_target = 0,
                       view->nodes[0].last_up = view->nodes[5].last_up = 4));
    rig.states[0].down_ms = 1000;
    rig.facts[0].gone = rig.facts[5].gone = true;
    expect_rise(&rig);
    rig.facts[0].level = 0;
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_joiner_that_is_too_old_is_not_admitted)
{
    struct rig rig;
    begin(&rig, 1, 1);
    add_fact(&rig, 7, 1, WEIGHT_UNIT);
    rig.facts[6].level = 0;
    expect_nothing(&rig);
    rig.facts[6].level = 1;
    rig.facts[6].gone = true;
    expect_nothing(&rig);
    rig.facts[6].gone = false;
    ck_assert_uint_eq(next_of(&rig)->node_count, 7);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_member_that_restarts_with_old_software_stays_down)
{
    struct rig rig;
    begin(&rig, 1, 1);
    rig.facts[2].node.incarnation = 11;
    rig.facts[2].level = 0;
    expect_nothing(&rig);
    rig.states[2].incarnation = 11;
    const struct view *next = next_of(&rig);
    ck_assert_int_eq((int)next->nodes[2].status, NODE_DOWN);
    ck_assert(next->nodes[2].lost);
    ck_assert_uint_eq(next->level, 1);
    rig.states[2].incarnation = 11;
    rig.states[2].heard = true;
    expect_nothing(&rig);

    rig.facts[2].node.incarnation = 12; /* and once more, with the right one */
    rig.facts[2].level = 1;
    next = next_of(&rig);
    ck_assert_int_eq((int)next->nodes[2].status, NODE_SYNCING);
    ck_assert_uint_eq(next->nodes[2].incarnation, 12);
    rig_deinit(&rig);
}
END_TEST

START_TEST(one_that_was_given_up_comes_back_only_if_it_reads_the_view)
{
    struct rig rig;
    begin(&rig, 1, 1);
    CHANGE_VIEW(&rig, (view->nodes[5].status = NODE_DOWN, view->nodes[5].last_up = 4));
    rig.states[5].heard = true;
    rig.facts[5].level = 0;
    expect_nothing(&rig);
    rig.input.fact_count--;
    expect_nothing(&rig); /* gossip will tell */
    rig.input.fact_count++;
    rig.facts[5].level = 1;
    ck_assert_int_eq((int)next_of(&rig)->nodes[5].status, NODE_SYNCING);
    rig_deinit(&rig);
}
END_TEST

START_TEST(tls_ports_enter_the_view_with_level_1)
{
    struct rig rig;
    begin(&rig, 0, 1);
    rig.facts[2].node.tls_port = 6380;
    rig.facts[2].node.tls_direct_port = 7380;
    ck_assert_uint_eq(next_of(&rig)->nodes[2].tls_direct_port, 7380);
    rig_deinit(&rig);
}
END_TEST

START_TEST(replica_ports_enter_the_view_at_level_3_and_stay)
{
    struct rig rig;
    begin(&rig, 2, 2);
    rig.facts[2].node.replica_port = 11001;
    expect_nothing(&rig);
    CHANGE_VIEW(&rig, view->level = 3);
    for (size_t i = 0; i < MEMBERS; i++) {
        rig.facts[i].level = 3;
    }
    ck_assert_uint_eq(next_of(&rig)->nodes[2].replica_port, 11001);
    rig.facts[2].node.replica_port = 0; /* a new leader has not heard of the port yet */
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("membership_levels");
    TCase *tests = tcase_create("core");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, the_level_rises_in_a_view_of_its_own);
    tcase_add_test(tests, it_rises_no_further_than_this_software_reads);
    tcase_add_test(tests, one_old_member_holds_it_up);
    tcase_add_test(tests, so_does_one_that_is_down_unless_it_is_given_up);
    tcase_add_test(tests, one_that_votes_is_waited_for_even_if_it_is_given_up);
    tcase_add_test(tests, a_joiner_that_is_too_old_is_not_admitted);
    tcase_add_test(tests, a_member_that_restarts_with_old_software_stays_down);
    tcase_add_test(tests, one_that_was_given_up_comes_back_only_if_it_reads_the_view);
    tcase_add_test(tests, tls_ports_enter_the_view_with_level_1);
    tcase_add_test(tests, replica_ports_enter_the_view_at_level_3_and_stay);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
