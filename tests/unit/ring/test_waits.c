/* Which nodes a cluster waits for. */
#include "ring/membership/absent.h"
#include "ring/view/waits.h"
#include "tests/unit/ring/support/membership_rig.h"

static struct waits waits[NODES_USED];

static uint32_t slots(size_t node, enum wait_reason reason)
{
    return waits[node].slots[reason];
}

START_TEST(a_whole_cluster_waits_for_nobody)
{
    struct rig rig;
    rig_init(&rig, 3);
    waits_count(rig.view, waits);
    for (size_t i = 0; i < 3; i++) {
        for (int reason = 0; reason < WAIT_REASONS; reason++) {
            ck_assert_uint_eq(waits[i].slots[reason], 0);
        }
    }
    ck_assert_int_eq(waits_find_gravest(rig.view, waits), -1);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_copy_lacks_while_a_node_is_down)
{
    struct rig rig;
    rig_init(&rig, 3);
    CHANGE_VIEW(&rig, (view->nodes[1].status = NODE_DOWN, view->nodes[1].last_up = 5));
    waits_count(rig.view, waits);
    ck_assert_uint_eq(slots(1, WAIT_TO_BE_SERVED), 0);
    ck_assert_uint_gt(slots(1, WAIT_FOR_COPY), SLOT_COUNT / 2);
    ck_assert_uint_eq(slots(0, WAIT_FOR_COPY), 0);
    ck_assert_int_eq(waits_find_gravest(rig.view, waits), -1);
    rig_deinit(&rig);
}
END_TEST

/* The node that went down last has the newest copy; once that is lost, nobody is waited for. */
START_TEST(slots_wait_for_the_node_that_went_down_last)
{
    struct rig rig;
    rig_init(&rig, 3);
    CHANGE_VIEW(&rig, (view->nodes[1].status = NODE_DOWN, view->nodes[1].last_up = 5,
                       view->nodes[2].status = NODE_DOWN, view->nodes[2].last_up = 8));
    waits_count(rig.view, waits);
    uint32_t both = slots(2, WAIT_TO_BE_SERVED);
    ck_assert_uint_gt(both, 0);
    ck_assert_uint_eq(slots(1, WAIT_TO_BE_SERVED), 0);
    ck_assert_int_eq(waits_find_gravest(rig.view, waits), 2);

    CHANGE_VIEW(&rig, view->nodes[2].status = NODE_SYNCING);
    waits_count(rig.view, waits);
    ck_assert_uint_eq(slots(2, WAIT_TO_BE_SERVED), both);

    CHANGE_VIEW(&rig, (view->nodes[2].status = NODE_DOWN, view->nodes[2].lost = true));
    waits_count(rig.view, waits);
    ck_assert_int_eq(waits_find_gravest(rig.view, waits), -1);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_change_waits_for_the_node_that_is_to_have_the_slots)
{
    struct rig rig;
    rig_init(&rig, 3);
    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    ck_assert(next_of(&rig)->changing);
    waits_count(rig.view, waits);
    ck_assert_int_eq(waits_find_gravest(rig.view, waits), -1);
    CHANGE_VIEW(&rig, (view->nodes[3].status = NODE_DOWN, view->nodes[3].last_up = 10));
    waits_count(rig.view, waits);
    ck_assert_int_eq(waits_find_gravest(rig.view, waits), 3);
    ck_assert_uint_gt(slots(3, WAIT_TO_MOVE), SLOT_COUNT / 4);
    rig_deinit(&rig);
}
END_TEST

/* Goes to the next view, in which the node has that state. Returns how many slots begin empty. */
static uint32_t emptied_by(struct rig *rig, size_t index, enum node_status status, bool lost,
                           bool removing)
{
    const struct view *before = view_retain(rig->view);
    const struct view_node *was = &before->nodes[index];
    const uint64_t last_up = was->status == NODE_UP ? before->epoch : was->last_up;
    CHANGE_VIEW(rig, (view->epoch = before->epoch + 1, view->nodes[index].status = status,
                      view->nodes[index].lost = lost, view->nodes[index].removing = removing,
                      view->nodes[index].last_up = status == NODE_UP ? 0 : last_up));
    const uint32_t count = waits_count_emptied(before, rig->view);
    view_release(before);
    return count;
}

/* The slots that only nodes 1 and 2 hold. */
static uint32_t count_shared(const struct view *view)
{
    uint32_t count = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        count += !view_list_has(owners, view_owners(view, (uint16_t)slot, owners), 0);
    }
    ck_assert_uint_gt(count, 0);
    return count;
}

START_TEST(slots_begin_empty_once_when_their_last_copy_restarts)
{
    struct rig rig;
    rig_init(&rig, 3);
    const uint32_t shared = count_shared(rig.view);
    ck_assert_uint_eq(emptied_by(&rig, 1, NODE_SYNCING, true, false), 0);
    ck_assert_uint_eq(emptied_by(&rig, 2, NODE_DOWN, false, false), 0);
    ck_assert_uint_eq(emptied_by(&rig, 2, NODE_SYNCING, true, false), shared);
    ck_assert_uint_eq(emptied_by(&rig, 1, NODE_DOWN, true, false), 0);
    ck_assert_uint_eq(emptied_by(&rig, 2, NODE_UP, false, false), 0);
    rig_deinit(&rig);
}
END_TEST

/* No view shows these slots without an owner. */
START_TEST(slots_begin_empty_at_a_node_that_stands_in)
{
    struct rig rig;
    rig_init(&rig, 3);
    const uint32_t shared = count_shared(rig.view);
    ck_assert_uint_eq(emptied_by(&rig, 1, NODE_DOWN, true, true), 0);
    ck_assert_uint_eq(emptied_by(&rig, 2, NODE_DOWN, false, false), 0);
    ck_assert_uint_eq(emptied_by(&rig, 2, NODE_DOWN, true, true), shared);
    ck_assert(view_serves_all_slots(rig.view));
    rig_deinit(&rig);
}
END_TEST

/* A node that has missed views must not take a rolling restart for a loss. */
START_TEST(no_slot_begins_empty_if_its_nodes_restart_in_turn)
{
    struct rig rig;
    rig_init(&rig, 3);
    const struct view *first = view_retain(rig.view);
    ck_assert_uint_eq(emptied_by(&rig, 1, NODE_SYNCING, true, false), 0);
    ck_assert_uint_eq(emptied_by(&rig, 1, NODE_UP, false, false), 0);
    ck_assert_uint_eq(emptied_by(&rig, 2, NODE_SYNCING, true, false), 0);
    ck_assert_uint_eq(waits_count_emptied(first, rig.view), 0);
    view_release(first);
    rig_deinit(&rig);
}
END_TEST

START_TEST(no_slot_begins_empty_if_an_older_copy_is_kept)
{
    struct rig rig;
    rig_init(&rig, 3);
    CHANGE_VIEW(&rig, (view->keeps_older = true));
    ck_assert_uint_eq(emptied_by(&rig, 1, NODE_DOWN, false, false), 0);
    ck_assert_uint_eq(emptied_by(&rig, 2, NODE_SYNCING, true, false), 0);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_restart_costs_the_slots_of_which_no_other_copy_is_current)
{
    struct rig rig;
    struct slot_set current = {0};
    const bool last[] = {false, false, true};
    const bool both[] = {false, true, true};
    rig_init(&rig, 3);
    const uint32_t shared = count_shared(rig.view);
    ck_assert_uint_eq(waits_count_restart(rig.view, last, &current).lost, 0);
    ck_assert_uint_eq(waits_count_restart(rig.view, both, &current).lost, shared);
    (void)emptied_by(&rig, 1, NODE_SYNCING, false, false);
    (void)emptied_by(&rig, 2, NODE_DOWN, false, false);
    ck_assert_uint_eq(waits_count_restart(rig.view, last, &current).lost, shared);
    ck_assert_uint_eq(waits_count_restart(rig.view, last, &current).older, shared);
    ck_assert_uint_eq(waits_count_restart(rig.view, both, &current).older, 0);
    uint16_t slot = 0;
    while (view_slot_is_served(rig.view, slot)) {
        slot++;
    }
    slot_set_put(&current, slot, true);
    ck_assert_uint_eq(waits_count_restart(rig.view, last, &current).lost, shared - 1);
    rig_deinit(&rig);
}
END_TEST

START_TEST(last_copy_lost_may_change_until_a_last_copy_is_lost)
{
    const struct persistence_proposal older = {PROPOSE_LAST_COPY_LOST, true};
    const struct persistence_proposal empty = {PROPOSE_LAST_COPY_LOST, false};
    struct rig rig;
    rig_init(&rig, 3);
    ck_assert(!absent_changes_rule(rig.view, &empty));
    (void)emptied_by(&rig, 1, NODE_SYNCING, false, false);
    (void)emptied_by(&rig, 2, NODE_DOWN, false, false);
    ck_assert(absent_changes_rule(rig.view, &older));
    (void)emptied_by(&rig, 2, NODE_SYNCING, true, false);
    ck_assert(!absent_changes_rule(rig.view, &older));
    CHANGE_VIEW(&rig, view->keeps_older = true);
    ck_assert(!absent_changes_rule(rig.view, &empty));
    rig_deinit(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("waits");
    TCase *tcase = tcase_create("waits");
    tcase_add_test(tcase, slots_begin_empty_once_when_their_last_copy_restarts);
    tcase_add_test(tcase, slots_begin_empty_at_a_node_that_stands_in);
    tcase_add_test(tcase, no_slot_begins_empty_if_its_nodes_restart_in_turn);
    tcase_add_test(tcase, no_slot_begins_empty_if_an_older_copy_is_kept);
    tcase_add_test(tcase, a_restart_costs_the_slots_of_which_no_other_copy_is_current);
    tcase_add_test(tcase, last_copy_lost_may_change_until_a_last_copy_is_lost);
    tcase_add_test(tcase, a_whole_cluster_waits_for_nobody);
    tcase_add_test(tcase, a_copy_lacks_while_a_node_is_down);
    tcase_add_test(tcase, slots_wait_for_the_node_that_went_down_last);
    tcase_add_test(tcase, a_change_waits_for_the_node_that_is_to_have_the_slots);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
