/* Feature levels: when the cluster's rises, and whom it keeps out. */
#include "ring/feature_level.h"
#include "tests/unit/ring/support/membership_rig.h"

#define MEMBERS 6 /* the last one does not vote */
#define OLD FEATURE_LEVEL_OLDEST
#define NEW FEATURE_LEVEL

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
    ck_assert_uint_eq(next->level, NEW);
    view_release(next);
}

START_TEST(the_level_rises_in_a_view_of_its_own)
{
    struct rig rig;
    begin(&rig, OLD, NEW);
    rig.states[5].report.leaving = true; /* this first */
    ck_assert_uint_eq(next_of(&rig)->level, OLD);
    rig.states[0].report.complete_epoch = 3; /* somebody is still taking over */
    expect_nothing(&rig);
    rig.states[0].report.complete_epoch = rig.view->epoch;

    struct view *before = view_retain(rig.view);
    const struct view *next = next_of(&rig);
    ck_assert_uint_eq(next->level, NEW);
    ck_assert(view_is_like(before, next));
    view_release(before);
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(it_rises_no_further_than_this_software_reads)
{
    struct rig rig;
    begin(&rig, OLD, UINT16_MAX);
    ck_assert_uint_eq(next_of(&rig)->level, FEATURE_LEVEL);
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(one_old_member_holds_it_up)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        struct rig rig;
        begin(&rig, OLD, NEW);
        rig.facts[i].level = OLD;
        expect_nothing(&rig);
        rig.facts[i].level = NEW;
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
    begin(&rig, OLD, NEW);
    CHANGE_VIEW(&rig, (view->nodes[5].status = NODE_DOWN, view->nodes[5].last_up = 4));
    rig.facts[5].gone = true;
    expect_rise(&rig); /* its last run is remembered */
    rig.facts[5].level = OLD;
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
    begin(&rig, OLD, NEW);
    rig.input.replace_after_ms = 1000;
    /* No other node can take its vote. */
    CHANGE_VIEW(&rig, (view->nodes[0].status = view->nodes[5].status = NODE_DOWN,
                       view->nodes[0].lost = true, view->nodes[0].weight_asked = 0,
                       view->nodes[0].weight_current = view->nodes[0].weight_target = 0,
                       view->nodes[0].last_up = view->nodes[5].last_up = 4));
    rig.states[0].down_ms = 1000;
    rig.facts[0].gone = rig.facts[5].gone = true;
    expect_rise(&rig);
    rig.facts[0].level = OLD;
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_joiner_that_is_too_old_is_not_admitted)
{
    struct rig rig;
    begin(&rig, NEW, NEW);
    add_fact(&rig, 7, 1, WEIGHT_UNIT);
    rig.facts[6].level = OLD;
    expect_nothing(&rig);
    rig.facts[6].level = NEW;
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
    begin(&rig, NEW, NEW);
    rig.facts[2].node.incarnation = 11;
    rig.facts[2].level = OLD;
    expect_nothing(&rig);
    rig.states[2].incarnation = 11;
    const struct view *next = next_of(&rig);
    ck_assert_int_eq((int)next->nodes[2].status, NODE_DOWN);
    ck_assert(next->nodes[2].lost);
    ck_assert_uint_eq(next->level, NEW);
    rig.states[2].incarnation = 11;
    rig.states[2].heard = true;
    expect_nothing(&rig);

    rig.facts[2].node.incarnation = 12; /* and once more, with the right one */
    rig.facts[2].level = NEW;
    next = next_of(&rig);
    ck_assert_int_eq((int)next->nodes[2].status, NODE_SYNCING);
    ck_assert_uint_eq(next->nodes[2].incarnation, 12);
    rig_deinit(&rig);
}
END_TEST

START_TEST(one_that_was_given_up_comes_back_only_if_it_reads_the_view)
{
    struct rig rig;
    begin(&rig, NEW, NEW);
    CHANGE_VIEW(&rig, (view->nodes[5].status = NODE_DOWN, view->nodes[5].last_up = 4));
    rig.states[5].heard = true;
    rig.facts[5].level = OLD;
    expect_nothing(&rig);
    rig.input.fact_count--;
    expect_nothing(&rig); /* gossip will tell */
    rig.input.fact_count++;
    rig.facts[5].level = NEW;
    ck_assert_int_eq((int)next_of(&rig)->nodes[5].status, NODE_SYNCING);
    rig_deinit(&rig);
}
END_TEST

/* ---- the floor ---- */

/* All nodes have started again, from the stored view. */
static void restart_all(struct rig *rig)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        rig->facts[i].node.incarnation = rig->states[i].incarnation = 11;
        rig->states[i].report.complete_epoch = 0;
    }
}

static void expect_floor(const struct rig *rig)
{
    struct view *next = membership_next(&rig->input);
    ck_assert_ptr_nonnull(next);
    ck_assert_uint_eq(next->level, OLD);
    view_release(next);
}

static void expect_same_but_for_level(const struct view *before, const struct view *after)
{
    struct view *lowered = view_clone(after);
    lowered->level = before->level;
    lowered->epoch = before->epoch;
    ck_assert_int_eq(view_seal(lowered), TORC_OK);
    struct buf bytes[2] = {{0}, {0}};
    view_encode(before, &bytes[0]);
    view_encode(lowered, &bytes[1]);
    ck_assert(bytes_equal(buf_bytes(&bytes[0]), buf_bytes(&bytes[1])));
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[2][COPIES_MAX];
        const size_t count = view_owners(before, (uint16_t)slot, owners[0]);
        ck_assert(view_owners(after, (uint16_t)slot, owners[1]) == count &&
                  memcmp(owners[0], owners[1], count * sizeof(uint16_t)) == 0);
    }
    buf_deinit(&bytes[0]);
    buf_deinit(&bytes[1]);
    view_release(lowered);
}

/* _i: the level of the stored view, which is in the middle of a ring change. */
START_TEST(an_old_view_rises_to_the_floor_before_anything_else_changes)
{
    struct rig rig;
    begin(&rig, (uint16_t)_i, NEW);
    CHANGE_VIEW(&rig, {
        view->changing = true;
        view->nodes[1].weight_target = 2 * WEIGHT_UNIT;
        view_set_slot_moved(view, 7);
        view->nodes[5].status = NODE_DOWN;
        view->nodes[5].last_up = 4;
    });
    restart_all(&rig);
    add_fact(&rig, 7, 1, WEIGHT_UNIT);

    struct view *before = view_retain(rig.view);
    ck_assert_uint_eq(next_of(&rig)->level, OLD);
    expect_same_but_for_level(before, rig.view);
    view_release(before);

    restart_all(&rig);
    const struct view *next = next_of(&rig);
    ck_assert_uint_eq(next->nodes[0].incarnation, 11);
    ck_assert_int_eq((int)next->nodes[0].status, NODE_SYNCING);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_running_member_below_the_floor_stops_every_change)
{
    struct rig rig;
    begin(&rig, OLD - 1, NEW);
    restart_all(&rig);
    rig.facts[_i].level = OLD - 1;
    expect_nothing(&rig);
    rig.facts[_i].level = OLD;
    expect_floor(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(the_rise_to_the_floor_waits_until_gossip_describes_each_running_member)
{
    struct rig rig;
    begin(&rig, OLD - 1, NEW);
    restart_all(&rig);
    rig.states[5].incarnation = 12; /* this run may have any software */
    expect_nothing(&rig);
    rig.input.fact_count--;
    expect_nothing(&rig);
    rig.states[5].heard = false;
    expect_floor(&rig);
    rig_deinit(&rig);
}
END_TEST

START_TEST(the_rise_to_the_floor_needs_a_majority_and_waits_for_no_absent_member)
{
    struct rig rig;
    begin(&rig, OLD - 1, NEW);
    restart_all(&rig);
    for (size_t i = 0; i < 3; i++) {
        expect_floor(&rig);
        rig.facts[i].level = OLD - 1;
        rig.facts[i].gone = true;
        rig.states[i].heard = false;
    }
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
    tcase_add_loop_test(tests, an_old_view_rises_to_the_floor_before_anything_else_changes, 0, OLD);
    tcase_add_loop_test(tests, a_running_member_below_the_floor_stops_every_change, 0, MEMBERS);
    tcase_add_test(tests, the_rise_to_the_floor_waits_until_gossip_describes_each_running_member);
    tcase_add_test(tests, the_rise_to_the_floor_needs_a_majority_and_waits_for_no_absent_member);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
