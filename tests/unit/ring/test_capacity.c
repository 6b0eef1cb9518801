/* Ring changes that the nodes have no memory for. */
#include "ring/membership/capacity.h"
#include "tests/unit/ring/support/membership_rig.h"

#define SLOT_BYTES 1000

static struct rig rig;
static struct shortage shortage;

/* Every node that is up reports its slots, and has room for so many percent of them. */
static void report(unsigned percent)
{
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        for (size_t i = view_owners(rig.view, (uint16_t)slot, owners); i > 0; i--) {
            rig.states[owners[i - 1]].report.capacity.unevictable_bytes += SLOT_BYTES;
        }
    }
    for (size_t i = 0; i < rig.view->node_count; i++) {
        struct capacity *capacity = &rig.states[i].report.capacity;
        capacity->bytes_max = capacity->unevictable_bytes * percent / 100;
    }
    shortage = (struct shortage){0};
    rig.input.shortage = &shortage;
}

static void teardown(void)
{
    rig_deinit(&rig);
}

static void forget_the_fourth(void)
{
    rig_init(&rig, 4);
    CHANGE_VIEW(&rig, (view->nodes[3].status = NODE_DOWN, view->nodes[3].last_up = 5,
                       view->nodes[3].lost = view->nodes[3].removing = true));
}

START_TEST(copies_are_made_anew_only_if_they_fit)
{
    forget_the_fourth();
    report(110);
    expect_nothing(&rig);
    ck_assert_uint_gt(shortage.bytes, SLOT_BYTES * SLOT_COUNT / 10);
    ck_assert_uint_lt(shortage.bytes, SLOT_BYTES * SLOT_COUNT / 6);
    refresh(&rig);
    report(145);
    ck_assert(next_of(&rig)->changing);
    ck_assert_uint_eq(shortage.bytes, 0);
}
END_TEST

START_TEST(keys_that_may_be_evicted_hold_nothing_back)
{
    forget_the_fourth();
    report(100);
    for (size_t i = 0; i < rig.view->node_count; i++) {
        rig.states[i].report.capacity.unevictable_bytes /= 2;
    }
    ck_assert(next_of(&rig)->changing);
}
END_TEST

START_TEST(a_new_node_ends_the_shortage)
{
    forget_the_fourth();
    report(110);
    expect_nothing(&rig);
    add_fact(&rig, 5, 10, WEIGHT_UNIT);
    ck_assert(next_of(&rig)->changing);
}
END_TEST

START_TEST(a_new_node_that_is_too_small_joins_and_asks_again)
{
    forget_the_fourth();
    report(105);
    add_fact(&rig, 5, 10, WEIGHT_UNIT / 10);
    ck_assert(!next_of(&rig)->changing);
    ck_assert_uint_eq(rig.view->node_count, 5);
    report(105);
    expect_nothing(&rig);
    refresh(&rig);
    report(145);
    ck_assert_uint_eq(next_of(&rig)->nodes[4].weight_target, WEIGHT_UNIT / 10);
}
END_TEST

START_TEST(nodes_that_are_too_full_may_be_relieved)
{
    rig_init(&rig, 3);
    report(50);
    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    ck_assert(next_of(&rig)->changing);
}
END_TEST

START_TEST(a_node_is_not_drained_into_full_ones)
{
    struct ring_proposal_node drained = {.id = id_of(4)};
    rig_init(&rig, 4);
    const struct ring_proposal proposal = {
        .tag = view_ring_tag(rig.view), .count = 1, .nodes = &drained};
    rig.input.ring = &proposal;
    report(110);
    expect_nothing(&rig);
    ck_assert_uint_gt(shortage.bytes, 0);
}
END_TEST

/* A node that goes down during a change loses its share at the end of it. */
START_TEST(no_change_follows_another_if_it_does_not_fit)
{
    rig_init(&rig, 4);
    CHANGE_VIEW(&rig, (view->changing = true, memset(view->moved, 0xff, sizeof(view->moved)),
                       view->nodes[0].weight_current = WEIGHT_UNIT / 2,
                       view->nodes[3].status = NODE_DOWN, view->nodes[3].last_up = 5));
    report(_i == 0 ? 110 : 145);
    ck_assert_int_eq(next_of(&rig)->changing, _i == 1);
}
END_TEST

START_TEST(a_node_gets_a_view_to_drop_slots_that_have_moved)
{
    rig_init(&rig, 3);
    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    next_of(&rig);
    const uint64_t epoch = next_of(&rig)->epoch; /* slots that stay where they are have moved */
    expect_nothing(&rig);
    rig.states[0].report.capacity.holds_moved_slots = true;
    ck_assert_uint_eq(next_of(&rig)->settled_epoch, epoch);
    expect_nothing(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("capacity");
    TCase *tests = tcase_create("capacity");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, NULL, teardown);
    tcase_add_test(tests, copies_are_made_anew_only_if_they_fit);
    tcase_add_test(tests, keys_that_may_be_evicted_hold_nothing_back);
    tcase_add_test(tests, a_new_node_ends_the_shortage);
    tcase_add_test(tests, a_new_node_that_is_too_small_joins_and_asks_again);
    tcase_add_test(tests, nodes_that_are_too_full_may_be_relieved);
    tcase_add_test(tests, a_node_is_not_drained_into_full_ones);
    tcase_add_loop_test(tests, no_change_follows_another_if_it_does_not_fit, 0, 2);
    tcase_add_test(tests, a_node_gets_a_view_to_drop_slots_that_have_moved);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
