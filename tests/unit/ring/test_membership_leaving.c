/* Nodes that leave in an orderly way just when the voters come to count on them. */
#include "ring/membership/leavers.h"
#include "ring/membership/voters.h"
#include "ring/view/waits.h"
#include "tests/unit/ring/support/membership_rig.h"

/* Node 1 was taken down, and node 2 left before it knew that: node 1 still has what both held. */
START_TEST(one_that_left_before_it_knew_a_view_served_nothing_under_it)
{
    for (int restarted = 0; restarted < 2; restarted++) {
        struct rig rig;
        rig_init(&rig, 3);
        CHANGE_VIEW(&rig, (view->nodes[0].status = NODE_DOWN, view->nodes[0].last_up = 9));
        rig.states[1].left_epoch = 9;
        rig.states[1].silent = restarted == 0;
        rig.states[1].incarnation = restarted == 0 ? 10 : 11;
        const struct view *next = next_of(&rig);
        ck_assert_int_eq((int)next->nodes[1].status, NODE_DOWN);
        ck_assert_uint_eq(next->nodes[1].last_up, 9);
        size_t shared = 0;
        for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
            uint16_t nodes[COPIES_MAX];
            size_t count = view_last_holders(next, (uint16_t)slot, nodes);
            if (view_owners(next, (uint16_t)slot, nodes) == 0) {
                shared++;
                ck_assert_uint_eq(count, restarted == 0 ? 2 : 1);
            }
        }
        ck_assert_uint_gt(shared, 0);
        rig_deinit(&rig);
    }
}
END_TEST

static size_t count_unserved(const struct view *view)
{
    size_t count = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        count += view_owners(view, (uint16_t)slot, owners) == 0;
    }
    return count;
}

/* Node 5 answers node 4 and crashes, and node 4 leaves. Nobody knows whether node 5 has served on
 * alone, so the slots of these two wait for it. */
START_TEST(slots_wait_for_the_owner_that_a_leaver_relied_on)
{
    struct rig rig;
    rig_init(&rig, 5);
    CHANGE_VIEW(&rig, view->nodes[3].leaving = true);
    rig.states[3].left_epoch = rig.view->epoch;
    rig.states[3].silent = true;
    next_of(&rig);
    rig.states[4].silent = true;
    const size_t shared = count_unserved(next_of(&rig));
    ck_assert_uint_gt(shared, 0);

    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    rig.states[3].heard = true;
    ck_assert_int_eq((int)next_of(&rig)->nodes[3].status, NODE_SYNCING);
    ck_assert_uint_eq(count_unserved(rig.view), shared);
    add_fact(&rig, 5, 11, WEIGHT_UNIT); /* it is back without its keys, and the wait ends */
    ck_assert_uint_eq(count_unserved(next_of(&rig)), 0);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_leaver_that_gives_way_with_last_copies_still_waits_for_the_bad_node)
{
    struct rig rig;
    rig_init(&rig, 4);
    CHANGE_VIEW(&rig, (view->nodes[0].trouble.kind = TROUBLE_SLOW));
    CHANGE_VIEW(&rig, (view->nodes[1].leaving = true, view->nodes[1].status = NODE_SYNCING,
                       view->nodes[1].last_up = 9));
    ck_assert(!leavers_wait_for_bad_node(rig.view, 1)); /* the bad node has its copies */
    CHANGE_VIEW(&rig, (view->nodes[0].status = NODE_SYNCING, view->nodes[0].last_up = 8));
    ck_assert_uint_gt(leavers_count_last_copies(rig.view, 1), 0);
    ck_assert(leavers_wait_for_bad_node(rig.view, 1));
    rig_deinit(&rig);
}
END_TEST

START_TEST(two_that_leave_together_lose_the_slots_that_only_they_have)
{
    struct rig rig;
    rig_init(&rig, 4);
    CHANGE_VIEW(&rig, (view->nodes[0].leaving = true));
    ck_assert_uint_eq(leavers_count_lost_slots(rig.view, 0), 0);
    CHANGE_VIEW(&rig, (view->nodes[1].leaving = true));
    ck_assert_uint_eq(leavers_count_last_copies(rig.view, 0), 0);
    ck_assert_uint_gt(leavers_count_lost_slots(rig.view, 0), 0);
    rig_deinit(&rig);
}
END_TEST

START_TEST(one_that_left_knowing_the_view_was_up_in_it)
{
    struct rig rig;
    rig_init(&rig, 3);
    rig.states[1].left_epoch = 11; /* it repeats its farewell, and knows more by then */
    rig.states[1].silent = true;
    ck_assert_uint_eq(next_of(&rig)->nodes[1].last_up, 10);
    rig_deinit(&rig);
}
END_TEST

/* The watcher of node 1 has reported its death. Node 2 was last heard before that. */
START_TEST(with_persistence_a_death_waits_for_news_of_the_other_nodes)
{
    enum { HEARD_SINCE, SILENT, DIED_TOO };
    struct rig rig;
    rig_init(&rig, 5);
    CHANGE_VIEW(&rig, (view->persistence = (struct persistence){
                           .mode = PERSIST_ALWAYS, .mode_epoch = 2, .on_epoch = 2}));
    for (size_t i = 2; i < 5; i++) {
        rig.states[i].heard_ms = 1000;
    }
    rig.states[0] = (struct member_state){.incarnation = 10, .silent = true, .died_ms = 1000};
    rig.states[1].heard_ms = 999;
    expect_nothing(&rig);
    rig.states[1].heard_ms += _i == HEARD_SINCE;
    rig.states[1].silent = _i != HEARD_SINCE;
    if (_i == DIED_TOO) {
        rig.states[1].died_ms = 1005;
        expect_nothing(&rig); /* the later death counts */
        for (size_t i = 2; i < 5; i++) {
            rig.states[i].heard_ms = 1005;
        }
    }
    const struct view *next = next_of(&rig);
    ck_assert_uint_eq(next->nodes[0].last_up, 10);
    ck_assert_uint_eq(next->nodes[1].last_up, _i == HEARD_SINCE ? 0 : 10);
    rig_deinit(&rig);
}
END_TEST

/* Its keys did not fit the other nodes, which would evict keys to rebuild its copies. */
START_TEST(with_persistence_a_node_that_could_not_be_drained_is_not_replaced)
{
    struct rig rig;
    rig_init(&rig, 4);
    CHANGE_VIEW(&rig, (view->nodes[3].status = NODE_DOWN, view->nodes[3].last_up = 5,
                       view->nodes[3].weight_asked = 0));
    CHANGE_VIEW(&rig, (view->persistence = (struct persistence){
                           .mode = PERSIST_ALWAYS, .mode_epoch = 2, .on_epoch = 2}));
    rig.input.replace_after_ms = rig.states[3].down_ms = 5000;
    expect_nothing(&rig);
    CHANGE_VIEW(&rig, (view->nodes[3].weight_asked = WEIGHT_UNIT));
    rig.states[3].down_ms = 5000;
    ck_assert(next_of(&rig)->nodes[3].lost);
    rig_deinit(&rig);
}
END_TEST

/* Node 4 joins with one copy a slot, and leaves again while it gets its slots. */
START_TEST(no_slot_moves_to_a_node_that_may_be_gone)
{
    struct rig rig;
    rig_init(&rig, 3);
    CHANGE_VIEW(&rig, view->copies = 1);
    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    next_of(&rig);
    CHANGE_VIEW(&rig, (view->nodes[3].leaving = true, view->voters[0] = id_of(1)));
    ready_all(&rig);
    const struct view *next = next_of(&rig); /* other slots move */
    size_t moving = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        bool goes = next->target->owners[0][slot] == 3;
        moving += goes;
        ck_assert(!goes || !view_slot_moved(next, (uint16_t)slot));
    }
    ck_assert_uint_gt(moving, 0);

    /* One that leads a slot cannot leave before it knows the next view. */
    uint16_t first = 0;
    while (next->target->owners[0][first] != 3) {
        first++;
    }
    CHANGE_VIEW(&rig, view_set_slot_moved(view, first));
    ready_all(&rig);
    next = next_of(&rig);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        ck_assert(view_slot_moved(next, (uint16_t)slot));
    }
    rig_deinit(&rig);
}
END_TEST

/* Node 1 is given up, so one of the other two is to vote alone. */
START_TEST(the_vote_does_not_go_to_a_node_that_may_be_gone)
{
    struct rig rig;
    rig_init(&rig, 3);
    CHANGE_VIEW(&rig, (view->nodes[0].status = NODE_DOWN, view->nodes[0].last_up = 9,
                       view->nodes[0].removing = true));
    rig.states[0].heard = false;
    rig.states[1].heard = _i != 0;
    rig.states[1].late = _i == 1;
    struct view *next = membership_next(&rig.input);
    const struct view *result = next != NULL ? next : rig.input.view;
    const struct node_id second = id_of(2);
    ck_assert_uint_eq(result->voter_count, _i == 2 ? 1 : 3);
    ck_assert(view_is_voter(result, &second));
    view_release(next);
    rig_deinit(&rig);
}
END_TEST

static void rig_persisting(struct rig *rig, size_t count, uint8_t copies)
{
    rig_init(rig, count);
    CHANGE_VIEW(rig, {
        view->copies = copies;
        view->persistence =
            ((struct persistence){.mode = PERSIST_EVERYSEC, .mode_epoch = 2, .on_epoch = 2});
    });
}

/* False if the cluster stops with that node. */
static bool stop_in_order(struct rig *rig, size_t index)
{
    rig->states[index].report.leaving = true;
    if (voters_stop_with_leavers(next_of(rig))) {
        return false;
    }
    rig->states[index].silent = true;
    ck_assert_int_eq((int)next_of(rig)->nodes[index].status, NODE_DOWN);
    return true;
}

START_TEST(with_persistence_the_last_two_nodes_serve_and_three_voters_stay)
{
    const size_t count = (size_t)_i;
    struct rig rig;
    rig_persisting(&rig, count, 2);
    for (size_t i = 0; i < count - 1; i++) {
        ck_assert(stop_in_order(&rig, i) == (i < count - 2));
    }
    ck_assert_uint_eq(rig.view->voter_count, 3);
    for (size_t i = count - 3; i < count; i++) {
        ck_assert(view_is_voter(rig.view, &rig.view->nodes[i].id));
    }
    rig_deinit(&rig);
}
END_TEST

/* By three copies, or by a zone of its own and half of the weight. */
START_TEST(with_persistence_a_node_with_every_slot_becomes_the_only_voter)
{
    struct rig rig;
    rig_persisting(&rig, 3, _i == 0 ? 3 : 2);
    CHANGE_VIEW(&rig, {
        for (size_t i = 0; i < 3 && _i == 1; i++) {
            view->nodes[i].zone[0] = i < 2 ? 'a' : 'b';
            view->nodes[i].weight_current *= i < 2 ? 1 : 2;
            view->nodes[i].weight_target = view->nodes[i].weight_current;
        }
    });
    ck_assert(stop_in_order(&rig, 0));
    ck_assert(stop_in_order(&rig, 1));
    ck_assert_uint_eq(rig.view->voter_count, 1);
    ck_assert(view_serves_all_slots(rig.view));
    rig_deinit(&rig);
}
END_TEST

START_TEST(the_cluster_does_not_stop_while_other_nodes_could_vote)
{
    struct rig rig;
    rig_persisting(&rig, 8, 2);
    CHANGE_VIEW(&rig,
                view->nodes[0].leaving = view->nodes[1].leaving = view->nodes[2].leaving = true);
    ck_assert(!voters_stop_with_leavers(rig.view));
    rig_deinit(&rig);
}
END_TEST

static size_t count_without_holder(const struct view *view)
{
    size_t count = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t holders[COPIES_MAX];
        count += !view_slot_is_served(view, (uint16_t)slot) &&
                 view_last_holders(view, (uint16_t)slot, holders) == 0;
    }
    return count;
}

START_TEST(older_copies_count_only_on_request)
{
    struct rig rig;
    struct waits waits[3];
    rig_persisting(&rig, 3, 2);
    CHANGE_VIEW(&rig, (view->nodes[0].status = NODE_DOWN, view->nodes[0].last_up = 5,
                       view->nodes[2].status = NODE_DOWN, view->nodes[2].last_up = 8));
    waits_count(rig.view, waits);
    ck_assert_uint_gt(waits[2].emptied, SLOT_COUNT / 4);
    ck_assert_uint_eq(waits[2].older, waits[2].emptied);
    ck_assert_uint_eq(waits[0].emptied, 0);
    for (uint64_t not_down = 1; not_down <= 3; not_down += 2) {
        rig.input.persistence = (struct persistence_proposal){PROPOSE_KEEP_OLDER, not_down};
        expect_nothing(&rig);
    }
    const struct node_id lost = rig.view->nodes[2].id;
    rig.input.persistence = (struct persistence_proposal){_i ? PROPOSE_KEEP_OLDER : 0, 2};
    rig.input.forget = _i ? NULL : &lost;
    ck_assert(view_node_is_given_up(&next_of(&rig)->nodes[2]));
    ck_assert_uint_eq(count_without_holder(rig.view), _i ? 0 : waits[2].emptied);
    ck_assert(!rig.view->keeps_older);
    rig_deinit(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("membership_leaving");
    TCase *tcase = tcase_create("membership_leaving");
    tcase_add_test(tcase, one_that_left_before_it_knew_a_view_served_nothing_under_it);
    tcase_add_test(tcase, slots_wait_for_the_owner_that_a_leaver_relied_on);
    tcase_add_test(tcase, a_leaver_that_gives_way_with_last_copies_still_waits_for_the_bad_node);
    tcase_add_test(tcase, two_that_leave_together_lose_the_slots_that_only_they_have);
    tcase_add_test(tcase, one_that_left_knowing_the_view_was_up_in_it);
    tcase_add_test(tcase, with_persistence_a_node_that_could_not_be_drained_is_not_replaced);
    tcase_add_loop_test(tcase, with_persistence_a_death_waits_for_news_of_the_other_nodes, 0, 3);
    tcase_add_test(tcase, no_slot_moves_to_a_node_that_may_be_gone);
    tcase_add_loop_test(tcase, the_vote_does_not_go_to_a_node_that_may_be_gone, 0, 3);
    tcase_add_loop_test(tcase, with_persistence_the_last_two_nodes_serve_and_three_voters_stay, 3,
                        NODES_USED);
    tcase_add_loop_test(tcase, with_persistence_a_node_with_every_slot_becomes_the_only_voter, 0,
                        2);
    tcase_add_test(tcase, the_cluster_does_not_stop_while_other_nodes_could_vote);
    tcase_add_loop_test(tcase, older_copies_count_only_on_request, 0, 2);
    tcase_set_timeout(tcase, 60);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
