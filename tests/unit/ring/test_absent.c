/* Changes of the ring while a member is down. */
#include "ring/membership/absent.h"
#include "tests/unit/ring/support/membership_rig.h"

/* Nodes 1 .. count; the last one is down since a moment ago. */
static void rig_with_one_down(struct rig *rig, size_t count)
{
    rig_init(rig, count);
    CHANGE_VIEW(rig,
                (view->nodes[count - 1].status = NODE_DOWN, view->nodes[count - 1].last_up = 5));
}

/* Moves every slot whose primary may say so, until the change is over; returns the last view.
 * Nodes that are down have been waited for. */
static const struct view *finish_change(struct rig *rig)
{
    for (unsigned i = 0; i < 10 && rig->view->changing; i++) {
        for (size_t node = 0; node < rig->view->node_count; node++) {
            const bool is_down = rig->view->nodes[node].status == NODE_DOWN;
            rig->states[node].down_ms = is_down ? 3 * rig->view->lease_ms : 0;
        }
        ready_all(rig);
        next_of(rig);
    }
    ck_assert(!rig->view->changing);
    return rig->view;
}

static size_t slots_short(const struct view *view)
{
    size_t found = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        found += view_owners(view, (uint16_t)slot, owners) < view->copies;
    }
    return found;
}

START_TEST(a_joiner_takes_the_place_of_a_node_that_is_down)
{
    struct rig rig;
    rig_with_one_down(&rig, 3);
    expect_nothing(&rig); /* two would have to hold what three did */
    ck_assert_uint_gt(slots_short(rig.view), 0);
    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    const struct view *next = next_of(&rig);
    ck_assert(next->changing);
    ck_assert_uint_eq(next->nodes[2].weight_target, 0);
    ck_assert_uint_eq(next->nodes[3].weight_target, WEIGHT_UNIT);
    ck_assert_uint_eq(slots_short(finish_change(&rig)), 0);

    /* Back again it gets its share, as one that asks for the first time. */
    CHANGE_VIEW(&rig, (view->nodes[2].status = NODE_UP, view->nodes[2].last_up = 0));
    rig.input.fact_count = 0;
    add_fact(&rig, 3, 10, WEIGHT_UNIT);
    next = next_of(&rig);
    ck_assert(next->changing);
    ck_assert_uint_eq(next->nodes[2].weight_target, WEIGHT_UNIT);
    rig_deinit(&rig);
}
END_TEST

START_TEST(what_a_leaving_node_holds_alone_goes_to_nodes_that_are_up)
{
    struct rig rig;
    rig_with_one_down(&rig, 4);
    rig.states[0].report.leaving = true;
    next_of(&rig);
    rig.states[0].report.leaving = true;
    const struct view *next = next_of(&rig);
    ck_assert(next->changing);
    ck_assert_uint_eq(next->nodes[0].weight_target, 0);
    ck_assert_uint_eq(next->nodes[3].weight_target, 0);
    ck_assert_uint_eq(slots_short(finish_change(&rig)), 0);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_change_goes_on_without_a_node_that_goes_down)
{
    struct rig rig;
    rig_init(&rig, 3);
    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    next_of(&rig);
    CHANGE_VIEW(&rig, (view->nodes[1].status = NODE_DOWN, view->nodes[1].last_up = 10,
                       view->voters[1] = id_of(4)));
    bool looked = true;
    rig.input.looked = &looked;
    rig.states[1].down_ms = 3 * rig.view->lease_ms - 1;
    expect_nothing(&rig);
    rig.states[1].down_ms++;
    ck_assert(next_of(&rig)->nodes[1].lost);
    const struct view *last = finish_change(&rig);
    ck_assert_uint_eq(last->nodes[1].weight_current, 0);
    ck_assert_uint_eq(slots_short(last), 0);
    rig_deinit(&rig);
}
END_TEST

START_TEST(a_change_waits_for_the_only_copy)
{
    struct rig rig;
    rig_init(&rig, 3);
    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    next_of(&rig);
    for (size_t i = 0; i < 2; i++) { /* some slots were theirs alone */
        CHANGE_VIEW(&rig, (view->nodes[i].status = NODE_DOWN, view->nodes[i].last_up = 10));
    }
    rig.states[0].down_ms = rig.states[1].down_ms = 1000000;
    struct view *next = membership_next(&rig.input);
    for (size_t i = 0; next != NULL && i < next->node_count; i++) {
        ck_assert(!next->nodes[i].lost);
    }
    view_release(next);
    rig_deinit(&rig);
}
END_TEST

/* As ready_all, but for slots that have nobody to go to. */
static void ready_where_somebody_is(struct rig *rig)
{
    ready_all(rig);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t others[COPIES_MAX];
        size_t count = view_owners_other(rig->view, (uint16_t)slot, others);
        bool any = false;
        for (size_t i = 0; i < count; i++) {
            any = any || rig->view->nodes[others[i]].status != NODE_DOWN;
        }
        for (size_t i = 0; i < rig->view->node_count && !any; i++) {
            rig->ready[i][slot / 8] &= (uint8_t) ~(1u << slot % 8);
        }
    }
}

/* Nodes 3 and 4 were to have some slots, and some others came from them. */
START_TEST(a_change_that_can_go_neither_way_leaves_out_who_is_lost)
{
    struct rig rig;
    rig_init(&rig, 6);
    CHANGE_VIEW(&rig, {
        view->changing = true;
        view->nodes[4].weight_current = 4 * WEIGHT_UNIT;
        view->nodes[5].weight_target = 4 * WEIGHT_UNIT;
        for (uint32_t slot = 0; slot < SLOT_COUNT; slot += 2) {
            view_set_slot_moved(view, (uint16_t)slot);
        }
        for (size_t i = 2; i < 4; i++) {
            view->nodes[i].status = NODE_DOWN;
            view->nodes[i].last_up = 5;
            view->nodes[i].lost = true;
        }
    });
    size_t left_out = 0;
    for (unsigned i = 0; i < 20 && rig.view->changing; i++) {
        ready_where_somebody_is(&rig);
        rig.states[2].down_ms = rig.states[3].down_ms = 1000000;
        const struct view *next = next_of(&rig);
        left_out += next->nodes[2].left_out && next->nodes[3].left_out;
        rig.states[2].heard = true; /* it is back, and has to wait */
        ck_assert(!next->nodes[2].left_out || next->nodes[2].status == NODE_DOWN);
    }
    ck_assert_uint_gt(left_out, 0);
    ck_assert(!rig.view->changing);
    ck_assert_uint_eq(slots_short(rig.view), 0);
    /* It comes back with what it asks for itself. */
    add_fact(&rig, 3, 10, 3 * WEIGHT_UNIT);
    for (unsigned i = 0; i < 5 && !rig.view->changing; i++) {
        rig.states[2].heard = true;
        next_of(&rig);
    }
    ck_assert_int_eq(rig.view->nodes[2].status, NODE_UP);
    ck_assert_uint_eq(rig.view->nodes[2].weight_target, 3 * WEIGHT_UNIT);
    rig_deinit(&rig);
}
END_TEST

START_TEST(one_that_comes_at_the_address_of_another_replaces_it)
{
    struct rig rig;
    rig_init(&rig, 3);
    add_fact(&rig, 4, 10, WEIGHT_UNIT);
    strcpy(rig.facts[0].node.host, rig.view->nodes[2].host);
    rig.facts[0].node.bus_port = rig.view->nodes[2].bus_port;
    rig.facts[0].waits = true;
    expect_nothing(&rig); /* the voters have not noticed yet that the other one has ended */
    CHANGE_VIEW(&rig, (view->nodes[2].status = NODE_DOWN, view->nodes[2].last_up = 5));
    const struct view *next = next_of(&rig);
    ck_assert_uint_eq(next->nodes[2].weight_target, 0);
    ck_assert_uint_eq(next->nodes[3].weight_target, WEIGHT_UNIT);
    finish_change(&rig);
    next = next_of(&rig); /* nothing is left to remember */
    ck_assert_uint_eq(next->node_count, 3);
    ck_assert_int_eq(view_find(next, &(struct node_id){{3, 1}}), -1);
    ck_assert(!view_was_removed(next, &(struct node_id){{3, 1}}));
    expect_nothing(&rig);
    rig_deinit(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("absent");
    TCase *tcase = tcase_create("absent");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, a_joiner_takes_the_place_of_a_node_that_is_down);
    tcase_add_test(tcase, what_a_leaving_node_holds_alone_goes_to_nodes_that_are_up);
    tcase_add_test(tcase, a_change_goes_on_without_a_node_that_goes_down);
    tcase_add_test(tcase, a_change_waits_for_the_only_copy);
    tcase_add_test(tcase, a_change_that_can_go_neither_way_leaves_out_who_is_lost);
    tcase_add_test(tcase, one_that_comes_at_the_address_of_another_replaces_it);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
