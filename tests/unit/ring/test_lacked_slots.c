/* The mark of a node that cannot load all its slots. Three nodes have restarted together. */
#include "ring/feature_level.h"
#include "tests/unit/ring/support/membership_rig.h"

#define NODES 3
#define SLOT 100

static struct rig rig;
static uint16_t first, second; /* the nodes of SLOT, in the order of the ring */

static void report_lack(size_t node)
{
    rig.states[node].report.lacks_slots = true;
    for (size_t i = 0; i < NODES; i++) {
        rig.states[i].report.complete_epoch = 0;
    }
}

static void set_up(void)
{
    uint16_t owners[COPIES_MAX];
    rig_init(&rig, NODES);
    view_owners(rig.view, SLOT, owners);
    first = owners[0];
    second = owners[1];
    CHANGE_VIEW(&rig, {
        view->persistence =
            ((struct persistence){.mode = PERSIST_ALWAYS, .mode_epoch = 2, .on_epoch = 2});
        for (size_t i = 0; i < NODES; i++) {
            view->nodes[i].status = NODE_SYNCING;
            view->nodes[i].last_up = 9;
        }
    });
}

static void tear_down(void)
{
    rig_deinit(&rig);
}

static uint16_t primary_in(const struct view *view)
{
    uint16_t owners[COPIES_MAX];
    ck_assert_uint_eq(view_owners(view, SLOT, owners), 1);
    return owners[0];
}

START_TEST(a_marked_node_gives_way_and_stays_a_holder)
{
    uint16_t holders[COPIES_MAX];
    ck_assert_uint_eq(primary_in(rig.view), first);
    report_lack(first);
    ck_assert_uint_eq(primary_in(next_of(&rig)), second);
    ck_assert_uint_eq(view_holders(rig.view, SLOT, holders), 2);
    ck_assert_uint_eq(view_last_holders(rig.view, SLOT, holders), 2);
    ck_assert(view_is_voter(rig.view, &rig.view->nodes[first].id));
}
END_TEST

START_TEST(it_leads_if_no_unmarked_holder_runs)
{
    CHANGE_VIEW(&rig, view->nodes[first].lacks_slots = view->nodes[second].lacks_slots = true);
    ck_assert_uint_eq(primary_in(rig.view), first);
    CHANGE_VIEW(&rig, view->nodes[second].lacks_slots = false);
    CHANGE_VIEW(&rig, view->nodes[second].status = NODE_DOWN);
    ck_assert_uint_eq(primary_in(rig.view), first);
    CHANGE_VIEW(&rig, view->nodes[second].status = NODE_SYNCING);
    CHANGE_VIEW(&rig, view->nodes[second].last_up = 8);
    ck_assert_uint_eq(primary_in(rig.view), first);
}
END_TEST

START_TEST(the_mark_stays_until_the_node_is_up)
{
    report_lack(first);
    next_of(&rig);
    rig.states[first].report.complete_epoch = 0;
    ck_assert(next_of(&rig)->nodes[first].lacks_slots);
    ck_assert_int_eq(rig.view->nodes[second].status, NODE_UP);
    rig.states[first].report.lacks_slots = true; /* it learns only later that it is up */
    ck_assert(!next_of(&rig)->nodes[first].lacks_slots);
    ck_assert_int_eq(rig.view->nodes[first].status, NODE_UP);
}
END_TEST

START_TEST(a_restart_ends_the_mark)
{
    report_lack(first);
    next_of(&rig);
    report_lack(first); /* by the run before */
    add_fact(&rig, first + 1u, 11, WEIGHT_UNIT);
    ck_assert_uint_eq(primary_in(next_of(&rig)), first);
    ck_assert(!rig.view->nodes[first].lacks_slots);
}
END_TEST

START_TEST(older_readers_never_get_the_mark)
{
    for (uint16_t level = 0; level <= FEATURE_LEVEL; level++) {
        struct buf plain = {0};
        struct buf marked = {0};
        struct view *back;
        CHANGE_VIEW(&rig, view->nodes[first].lacks_slots = false);
        view_encode_for(rig.view, level, &plain);
        CHANGE_VIEW(&rig, view->nodes[first].lacks_slots = true);
        view_encode_for(rig.view, level, &marked);
        const bool gets_it = level_has(level, FEATURE_LACKED_SLOTS);
        ck_assert(bytes_equal(buf_bytes(&plain), buf_bytes(&marked)) == !gets_it);
        ck_assert_int_eq(view_decode(&back, buf_bytes(&marked), NULL), TORC_OK);
        ck_assert(back->nodes[first].lacks_slots == gets_it);
        view_release(back);
        buf_deinit(&plain);
        buf_deinit(&marked);
    }
}
END_TEST

START_TEST(a_bad_list_of_marked_nodes_is_refused)
{
    /* The count and the two indexes, which end a view without persistence. */
    static const uint8_t lists[][6] = {
        {2, 0, 0, 0, 1, 0}, {2, 0, 1, 0, 0, 0}, {2, 0, 1, 0, 1, 0}, {2, 0, 0, 0, NODES, 0}};
    struct buf bytes = {0};
    struct view *back = NULL;
    CHANGE_VIEW(&rig, view->persistence = (struct persistence){0});
    CHANGE_VIEW(&rig, view->nodes[0].lacks_slots = view->nodes[1].lacks_slots = true);
    view_encode(rig.view, &bytes);
    memcpy(buf_head(&bytes) + buf_size(&bytes) - sizeof(lists[0]), lists[_i], sizeof(lists[0]));
    ck_assert_int_eq(view_decode(&back, buf_bytes(&bytes), NULL),
                     _i == 0 ? TORC_OK : TORC_ECORRUPT);
    view_release(back);
    buf_deinit(&bytes);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("lacked_slots");
    TCase *tests = tcase_create("core");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, a_marked_node_gives_way_and_stays_a_holder);
    tcase_add_test(tests, it_leads_if_no_unmarked_holder_runs);
    tcase_add_test(tests, the_mark_stays_until_the_node_is_up);
    tcase_add_test(tests, a_restart_ends_the_mark);
    tcase_add_test(tests, older_readers_never_get_the_mark);
    tcase_add_loop_test(tests, a_bad_list_of_marked_nodes_is_refused, 0, 4);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
