/* Nodes that stand in for those that were lost during a ring change. */
#include "base/prng.h"
#include "ring/view/view_places.h"
#include "tests/unit/ring/support/membership_rig.h"

/* Nodes 1 .. 7, of which the last has just joined; some slots have moved already. Two are down
 * since long, `lost` of them lost. */
static void rig_in_change(struct rig *rig, struct prng *prng, size_t copies, size_t lost)
{
    rig_init(rig, 7);
    size_t down = (size_t)prng_below(prng, 7);
    CHANGE_VIEW(rig, {
        view->copies = (uint8_t)copies;
        view->changing = true;
        view->nodes[6].weight_current = 0;
        view->nodes[prng_below(prng, 6)].weight_target *= 3;
        for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
            if (prng_below(prng, 2) == 0) {
                view_set_slot_moved(view, (uint16_t)slot);
            }
        }
        for (size_t i = 0; i < 2; i++) {
            struct view_node *node = &view->nodes[(down + i) % 7];
            node->status = NODE_DOWN;
            node->last_up = 5 + prng_below(prng, 2);
            node->lost = i < lost;
        }
    });
}

static bool contains(const uint16_t *nodes, size_t count, uint16_t node)
{
    bool found = false;
    for (size_t i = 0; i < count; i++) {
        found = found || nodes[i] == node;
    }
    return found;
}

/* Nobody owns a slot that did not before, unless all that it had is lost. */
static void expect_no_new_owners(const struct view *before, const struct view *now)
{
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t had[COPIES_MAX];
        uint16_t has[COPIES_MAX];
        size_t had_count = view_owners(before, (uint16_t)slot, had);
        size_t has_count = view_owners(now, (uint16_t)slot, has);
        uint16_t holders[COPIES_MAX];
        bool lost = had_count == 0 && view_last_holders(before, (uint16_t)slot, holders) == 0;
        ck_assert(lost || has_count == had_count);
        for (size_t i = 0; i < has_count && !lost; i++) {
            ck_assert(contains(had, had_count, has[i]));
        }
    }
}

START_TEST(nobody_becomes_an_owner_of_what_it_does_not_hold)
{
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct rig rig;
        struct prng prng;
        prng_init(&prng, seed);
        rig_in_change(&rig, &prng, 1 + seed % 3, 1 + seed / 3 % 2);
        struct view *next = view_clone(rig.view);
        ck_assert(places_leave_out_missing(next, rig.view));
        ck_assert(!places_leave_out_missing(next, rig.view)); /* there are no others */
        ck_assert_int_eq(view_seal(next), 0);
        expect_no_new_owners(rig.view, next);
        size_t moving = 0;
        for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
            uint16_t targets[COPIES_MAX];
            if (!view_slot_moved(next, (uint16_t)slot)) {
                moving++;
                ck_assert_uint_eq(view_owners_target(next, (uint16_t)slot, targets), next->copies);
            }
        }
        ck_assert_uint_gt(moving, 0);

        /* Once they have moved, the ring changes again: everybody stays where it is. */
        struct view *moved = view_clone(next);
        for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
            if (!view_slot_moved(moved, (uint16_t)slot)) {
                view_set_slot_moved(moved, (uint16_t)slot);
            }
        }
        ck_assert_int_eq(view_seal(moved), 0);
        struct view *finished = view_clone(moved);
        view_finish_change(finished);
        ck_assert_int_eq(view_seal(finished), 0);
        expect_no_new_owners(moved, finished);
        view_release(finished);
        view_release(moved);
        view_release(next);
        rig_deinit(&rig);
    }
}
END_TEST

START_TEST(other_nodes_read_the_same_owners)
{
    struct rig rig;
    struct prng prng;
    struct buf bytes = {0};
    struct view *read = NULL;
    prng_init(&prng, 1);
    rig_in_change(&rig, &prng, 3, 1);
    struct view *next = view_clone(rig.view);
    ck_assert(places_leave_out_missing(next, rig.view));
    ck_assert_int_eq(view_seal(next), 0);
    view_encode(next, &bytes);
    ck_assert_int_eq(view_decode(&read, buf_bytes(&bytes), NULL), TORC_OK);
    ck_assert_mem_eq(read->owners, next->owners, SLOT_COUNT * sizeof(*next->owners));
    ck_assert_mem_eq(read->gaps, next->gaps, sizeof(next->gaps));
    buf_deinit(&bytes);
    view_release(read);
    view_release(next);
    rig_deinit(&rig);
}
END_TEST

/* Node 4 holds what node 1 had, as its stand-in, and what came since. Node 2 has an older copy. */
START_TEST(the_newest_copy_is_not_forgotten)
{
    struct rig rig;
    rig_init(&rig, 4);
    CHANGE_VIEW(&rig, {
        view->changing = true;
        view->nodes[3].weight_target *= 2;
        view->nodes[0].status = NODE_DOWN;
        view->nodes[0].last_up = 3;
        view->nodes[0].lost = true;
        view->nodes[0].left_out = true;
    });
    CHANGE_VIEW(&rig, {
        for (size_t i = 1; i < 4; i++) {
            view->nodes[i].status = NODE_DOWN;
            view->nodes[i].last_up = i == 1 ? 5 : 7;
            view->nodes[i].lost = i != 1;
        }
    });
    struct view *next = view_clone(rig.view);
    ck_assert(!places_leave_out_missing(next, rig.view));
    ck_assert(!next->nodes[3].left_out);
    view_release(next);
    rig_deinit(&rig);
}
END_TEST

static size_t count_up(const struct view *view, uint32_t slot)
{
    uint16_t owners[COPIES_MAX];
    size_t count = view_owners(view, (uint16_t)slot, owners);
    return count > 0 && view->nodes[owners[0]].status == NODE_UP ? count : 0;
}

/* A node is lost while slots move, and stays away: nobody gives up a copy for that. */
START_TEST(no_slot_moves_to_fewer_copies)
{
    struct rig rig;
    rig_init(&rig, 5);
    add_fact(&rig, 6, 10, WEIGHT_UNIT);
    next_of(&rig);
    CHANGE_VIEW(&rig, {
        view->nodes[5].status = NODE_DOWN; /* the one that joins */
        view->nodes[5].last_up = 10;
        view->nodes[5].lost = true;
    });
    size_t stood_in = 0;
    for (unsigned i = 0; i < 20 && rig.view->changing; i++) {
        const struct view *before = view_retain(rig.view);
        ready_all(&rig);
        rig.states[5].down_ms = 1000000;
        const struct view *next = next_of(&rig);
        for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
            ck_assert_uint_ge(count_up(next, slot), count_up(before, slot));
        }
        stood_in += next->nodes[5].left_out;
        view_release(before);
    }
    ck_assert_uint_gt(stood_in, 0);
    ck_assert(!rig.view->changing);
    ck_assert_uint_eq(rig.view->nodes[5].weight_current, 0);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        ck_assert_uint_eq(count_up(rig.view, slot), 2);
    }
    rig_deinit(&rig);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stand_ins");
    TCase *tcase = tcase_create("stand_ins");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, nobody_becomes_an_owner_of_what_it_does_not_hold);
    tcase_add_test(tcase, other_nodes_read_the_same_owners);
    tcase_add_test(tcase, the_newest_copy_is_not_forgotten);
    tcase_add_test(tcase, no_slot_moves_to_fewer_copies);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
