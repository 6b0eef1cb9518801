/* Which writes the views that a node installs may have lost. Its peers have not told their --acks,
 * so they count as answering early. */
#include "node/control/slots/view_install.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>

#define UP NODE_UP
#define SYNCING NODE_SYNCING
#define DOWN NODE_DOWN

static void install(struct fake_node *fake, struct fake_view described, uint64_t settled_epoch)
{
    struct view *view = fake_view_create(&described);
    view->settled_epoch = settled_epoch;
    ck_assert(view_install(&fake->node, &fake->control.thread.adapter, view,
                           fake->control.thread.peers_of_view));
    view_release(view);
}

/* For a write that was forwarded to that node under the view of `epoch`. */
static bool may_be_lost(struct fake_node *fake, size_t index, uint64_t epoch)
{
    const struct session_writes writes = {.unconfirmed_epoch = epoch,
                                          .first_epoch = epoch,
                                          .peers = node_set_of_peer(fake_peer(fake, index))};
    return write_safety_may_have_lost(&fake->node, &writes);
}

START_TEST(test_a_failover_loses_only_the_writes_of_the_failed_node)
{
    struct fake_node *fake = fake_node_create();
    install(fake, (struct fake_view){.epoch = 1, .status = {UP, UP, UP}}, 0);
    ck_assert_uint_eq(atomic_load(&fake->node.write_safety.replicas), 1);
    install(fake, (struct fake_view){.epoch = 2, .status = {UP, UP, DOWN}}, 0);
    ck_assert_uint_eq(atomic_load(&fake->node.write_safety.replicas), 0);
    install(fake, (struct fake_view){.epoch = 3, .status = {UP, UP, UP}}, 2);
    ck_assert(may_be_lost(fake, 2, 1));
    ck_assert(!may_be_lost(fake, 1, 1));
    ck_assert(!may_be_lost(fake, 2, 3));
    fake_node_destroy(fake);
}
END_TEST

/* The second node hands slots to the third, which fails: before that is carried out, or after. */
START_TEST(test_a_failure_during_a_handover_loses_the_writes_of_the_old_primary)
{
    const bool is_carried_out = _i == 1;
    struct fake_node *fake = fake_node_create();
    install(fake, (struct fake_view){.epoch = 1, .status = {UP, UP, SYNCING}}, 0);
    install(fake, (struct fake_view){.epoch = 2, .status = {UP, UP, UP}}, 1);
    ck_assert(atomic_load(&fake->node.write_safety.is_handing_over));
    ck_assert(!may_be_lost(fake, 1, 1));
    install(fake, (struct fake_view){.epoch = 3, .status = {UP, UP, DOWN}}, is_carried_out ? 2 : 1);
    ck_assert(may_be_lost(fake, 1, 1) == !is_carried_out);
    ck_assert(!may_be_lost(fake, 1, 2));
    fake_node_destroy(fake);
}
END_TEST

START_TEST(test_a_node_that_was_not_up_doubts_the_writes_of_all_early_nodes)
{
    struct fake_node *fake = fake_node_create();
    install(fake, (struct fake_view){.epoch = 1, .status = {UP, UP, UP}}, 0);
    struct peer *strict = peers_at(fake->node.peers, fake_peer(fake, 2));
    strict->acks_incarnation = 1;
    strict->has_acks_in_sync = true;
    write_safety_find_early_nodes(&fake->node, fake->node.view, fake->control.thread.peers_of_view);
    install(fake, (struct fake_view){.epoch = 5, .status = {SYNCING, UP, UP}}, 4);
    ck_assert(may_be_lost(fake, 1, 1));
    ck_assert(!may_be_lost(fake, 2, 1));
    fake_node_destroy(fake);
}
END_TEST

/* The third node fails. With --acks primary, it may have taken writes with it. */
START_TEST(test_an_early_node_is_remembered_while_it_is_down)
{
    const bool is_early = _i == 1;
    struct fake_node *fake = fake_node_create();
    install(fake, (struct fake_view){.epoch = 1, .copies = 3, .status = {UP, UP, UP}}, 0);
    for (size_t i = 1; i < FAKE_NODES; i++) {
        struct peer *peer = peers_at(fake->node.peers, fake_peer(fake, i));
        peer->acks_incarnation = 1;
        peer->has_acks_in_sync = i == 1 || !is_early;
    }
    struct view *view =
        fake_view_create(&(struct fake_view){.epoch = 2, .copies = 3, .status = {UP, UP, DOWN}});
    view->nodes[2].last_up = 1;
    write_safety_find_early_nodes(&fake->node, view, fake->control.thread.peers_of_view);
    ck_assert_uint_eq(atomic_load(&fake->node.write_safety.early_nodes), 0);
    ck_assert(atomic_load(&fake->node.write_safety.has_early_member) == is_early);
    view_release(view);
    fake_node_destroy(fake);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("write_safety");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_a_failover_loses_only_the_writes_of_the_failed_node);
    tcase_add_loop_test(tests, test_a_failure_during_a_handover_loses_the_writes_of_the_old_primary,
                        0, 2);
    tcase_add_test(tests, test_a_node_that_was_not_up_doubts_the_writes_of_all_early_nodes);
    tcase_add_loop_test(tests, test_an_early_node_is_remembered_while_it_is_down, 0, 2);
    tcase_set_timeout(tests, 60);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
