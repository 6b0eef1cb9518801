/* When the copies of a node that is down are rebuilt. */
#include "ring/membership/rebuild.h"
#include "tests/unit/ring/support/membership_rig.h"

#include <stdio.h>

#define MB UINT64_C(1000000)
#define ABSENT 2

static struct rig rig;

static void teardown(void)
{
    rig_deinit(&rig);
}

static struct capacity *capacity_of(size_t index)
{
    return &rig.states[index].report.capacity;
}

/* Each node stores so many MB, in room for 100. */
static void report(uint64_t megabytes, uint64_t down_ms)
{
    for (size_t i = 0; i < rig.view->node_count; i++) {
        *capacity_of(i) = (struct capacity){.has_sizes = true,
                                            .stored_bytes = megabytes * MB,
                                            .bytes_max = 107 * MB,
                                            .room_bytes = 100 * MB};
        rig.states[i].knows_options = true;
        rig.states[i].weight_on_return = WEIGHT_UNIT;
    }
    rig.states[ABSENT].down_ms = down_ms;
    rig.input.replace_after_ms = 1000 * (uint64_t)REPLACE_AFTER_DEFAULT_S;
}

static void take_limits_away(void)
{
    for (size_t i = 0; i < rig.view->node_count; i++) {
        capacity_of(i)->bytes_max = 0;
    }
}

static void begin(size_t count, bool shares_machine)
{
    rig_init(&rig, count);
    CHANGE_VIEW(&rig, (view->nodes[ABSENT].status = NODE_DOWN, view->nodes[ABSENT].last_up = 5));
    for (size_t i = 0; i < count && !shares_machine; i++) {
        CHANGE_VIEW(&rig,
                    (void)snprintf(view->nodes[i].host, sizeof(view->nodes[i].host), "host%zu", i));
    }
}

static enum rebuild_state judge(void)
{
    rig.input.rebuild = rebuild_judge(&rig.input);
    return rig.input.rebuild.state;
}

static void expect_move(void)
{
    const struct view *next = next_of(&rig);
    ck_assert(next->changing);
    ck_assert_uint_eq(next->nodes[ABSENT].weight_target, 0);
}

START_TEST(the_share_moves_after_half_a_minute)
{
    begin(3, false);
    report(33, REBUILD_EARLY_MS - 1);
    ck_assert_int_eq(judge(), REBUILD_EARLY);
    ck_assert_uint_eq(rig.input.rebuild.left_ms, 1);
    expect_nothing(&rig);
    rig.states[ABSENT].down_ms++;
    rebuild_count_down(&rig.input, &rig.input.rebuild);
    expect_move();
    ck_assert(!rig.view->nodes[ABSENT].lost); /* its files still count */
    ck_assert_int_eq(judge(), REBUILD_NOT_NEEDED);
}
END_TEST

START_TEST(a_tenth_of_the_room_must_stay_free)
{
    begin(3, false);
    report(58, REBUILD_EARLY_MS);
    ck_assert_int_eq(judge(), REBUILD_EARLY);
    report(62, REBUILD_EARLY_MS);
    ck_assert_int_eq(judge(), REBUILD_WOULD_EVICT);
    ck_assert_double_eq_tol((double)rig.input.rebuild.lacking_bytes, 3.0 * MB, 2.0 * MB);
    ck_assert_uint_eq(rig.input.rebuild.left_ms, rig.input.replace_after_ms - REBUILD_EARLY_MS);
    expect_nothing(&rig);
}
END_TEST

/* By averages, the other node would grow from 30 to only 60 MB. */
START_TEST(a_large_slot_counts_with_its_size)
{
    begin(3, false);
    uint16_t slot = 0;
    uint16_t placed[COPIES_MAX];
    while (view_owners_placed(rig.view, slot, placed) < 2 || placed[0] != 0 ||
           placed[1] != ABSENT) {
        slot++;
    }
    report(30, REBUILD_EARLY_MS);
    capacity_of(0)->stored_bytes += 50 * MB;
    capacity_of(0)->room_bytes = 200 * MB;
    ck_assert_int_eq(judge(), REBUILD_EARLY);
    large_slots_add(&capacity_of(0)->large, (struct large_slot){.slot = slot, .bytes = 50 * MB});
    ck_assert_int_eq(judge(), REBUILD_WOULD_EVICT);
    ck_assert(node_id_equal(&rig.input.rebuild.lacking_node, &rig.view->nodes[1].id));
}
END_TEST

START_TEST(keys_that_cannot_be_evicted_get_no_promise)
{
    begin(3, false);
    report(80, REBUILD_EARLY_MS);
    capacity_of(0)->unevictable_bytes = capacity_of(1)->unevictable_bytes = 80 * MB;
    ck_assert_int_eq(judge(), REBUILD_KEYS_KEPT);
}
END_TEST

START_TEST(an_early_move_gives_up_no_second_node)
{
    const bool is_early = _i == 0;
    rig_init(&rig, 5);
    CHANGE_VIEW(&rig, (view->copies = 3, view->changing = true,
                       view->nodes[ABSENT].status = view->nodes[3].status = NODE_DOWN,
                       view->nodes[ABSENT].last_up = 5, view->nodes[3].last_up = 9,
                       view->nodes[ABSENT].weight_asked = view->nodes[ABSENT].weight_target = 0,
                       view->nodes[ABSENT].lost = view->nodes[ABSENT].removing = !is_early));
    report(10, 2 * REBUILD_EARLY_MS);
    rig.states[3].down_ms = REBUILD_EARLY_MS;
    ck_assert_int_eq(next_of(&rig)->nodes[3].lost, !is_early);
}
END_TEST

START_TEST(no_change_follows_an_early_move)
{
    begin(5, false);
    CHANGE_VIEW(&rig, (view->changing = true, view->nodes[3].status = NODE_DOWN,
                       view->nodes[3].last_up = 9, memset(view->moved, 0xff, sizeof(view->moved)),
                       view->nodes[ABSENT].weight_asked = view->nodes[ABSENT].weight_target = 0));
    report(10, 2 * REBUILD_EARLY_MS);
    const struct view *next = next_of(&rig);
    ck_assert(!next->changing && next->nodes[ABSENT].weight_current == 0);
    ck_assert_uint_eq(next->nodes[3].weight_target, WEIGHT_UNIT);
}
END_TEST

/* A node that has restarted without its data is lost at once. */
START_TEST(the_voters_stay_until_replace_after)
{
    begin(3, false);
    CHANGE_VIEW(&rig, (view->nodes[ABSENT].lost = true,
                       view->nodes[ABSENT].weight_asked = view->nodes[ABSENT].weight_current =
                           view->nodes[ABSENT].weight_target = 0));
    report(10, 2 * REBUILD_EARLY_MS);
    expect_nothing(&rig);
    rig.states[ABSENT].down_ms = rig.input.replace_after_ms;
    ck_assert_uint_eq(next_of(&rig)->voter_count, 1);
}
END_TEST

START_TEST(a_last_copy_waits)
{
    rig_init(&rig, 3);
    CHANGE_VIEW(&rig, (view->copies = 1, view->nodes[ABSENT].status = NODE_DOWN,
                       view->nodes[ABSENT].last_up = 5));
    report(10, REBUILD_EARLY_MS);
    ck_assert_int_eq(judge(), REBUILD_LAST_COPY);
    expect_nothing(&rig);
}
END_TEST

START_TEST(a_node_that_was_replaced_before_is_no_second_fault)
{
    begin(5, false);
    CHANGE_VIEW(&rig, (view->nodes[4].status = NODE_DOWN, view->nodes[4].last_up = 4,
                       view->nodes[4].weight_asked = view->nodes[4].weight_current =
                           view->nodes[4].weight_target = 0));
    report(10, REBUILD_EARLY_MS);
    ck_assert_int_eq(judge(), REBUILD_EARLY);
}
END_TEST

START_TEST(a_replacement_must_fit_the_machines)
{
    begin(3, false);
    CHANGE_VIEW(&rig, view->nodes[ABSENT].lost = true);
    report(70, 1000 * (uint64_t)REPLACE_AFTER_DEFAULT_S);
    take_limits_away();
    ck_assert_int_eq(judge(), REBUILD_MACHINE_FULL);
    expect_nothing(&rig);
    capacity_of(0)->room_bytes = capacity_of(1)->room_bytes = 120 * MB;
    ck_assert_int_eq(judge(), REBUILD_EARLY);
    expect_move();
}
END_TEST

START_TEST(an_operator_may_overfill_a_machine)
{
    begin(3, false);
    CHANGE_VIEW(&rig, view->nodes[ABSENT].lost = view->nodes[ABSENT].removing = true);
    report(70, 0);
    take_limits_away();
    ck_assert_int_eq(judge(), REBUILD_NOT_NEEDED);
    expect_move();
}
END_TEST

/* Each node would grow by 25 MB, and sees 50 MB that are available. */
START_TEST(nodes_on_one_machine_share_its_memory)
{
    begin(3, _i == 1);
    report(50, REBUILD_EARLY_MS);
    take_limits_away();
    ck_assert_int_eq(judge(), _i == 1 ? REBUILD_MACHINE_FULL : REBUILD_EARLY);
}
END_TEST

START_TEST(a_bad_node_gets_no_new_share)
{
    rig_init(&rig, 3);
    CHANGE_VIEW(&rig, (view->nodes[ABSENT].weight_asked = view->nodes[ABSENT].weight_current =
                           view->nodes[ABSENT].weight_target = 0,
                       view->nodes[ABSENT].trouble.kind = TROUBLE_SLOW));
    rig.facts[rig.input.fact_count++] =
        (struct member_fact){.node = node_of(ABSENT + 1), .level = FEATURE_LEVEL};
    expect_nothing(&rig);
    CHANGE_VIEW(&rig, view->nodes[ABSENT].trouble.kind = TROUBLE_NONE);
    ck_assert_uint_eq(next_of(&rig)->nodes[ABSENT].weight_target, WEIGHT_UNIT);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("rebuild");
    TCase *tests = tcase_create("rebuild");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, NULL, teardown);
    tcase_add_test(tests, the_share_moves_after_half_a_minute);
    tcase_add_test(tests, a_tenth_of_the_room_must_stay_free);
    tcase_add_test(tests, a_large_slot_counts_with_its_size);
    tcase_add_test(tests, keys_that_cannot_be_evicted_get_no_promise);
    tcase_add_loop_test(tests, an_early_move_gives_up_no_second_node, 0, 2);
    tcase_add_test(tests, no_change_follows_an_early_move);
    tcase_add_test(tests, the_voters_stay_until_replace_after);
    tcase_add_test(tests, a_last_copy_waits);
    tcase_add_test(tests, a_node_that_was_replaced_before_is_no_second_fault);
    tcase_add_test(tests, a_replacement_must_fit_the_machines);
    tcase_add_test(tests, an_operator_may_overfill_a_machine);
    tcase_add_loop_test(tests, nodes_on_one_machine_share_its_memory, 0, 2);
    tcase_add_test(tests, a_bad_node_gets_no_new_share);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
