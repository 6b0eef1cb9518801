/* Which slots a command on all keys locks. A slot that the test has locked defers such a command.
 */
#include "node/requests/execute/slot_visit.h"

#include "node/control/slots/view_install.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <stdlib.h>

#define DEFERRED SIZE_MAX

static struct fake_node *fake;
static struct slot *primary, *followed;
static struct call call;

static struct slot *find_slot(enum copy_role role)
{
    struct slot *slot = &fake->node.slots[100];
    while (slot->copy.role != role) {
        slot++;
    }
    return slot;
}

static size_t count_range(uint32_t first, uint32_t end)
{
    struct slot_visit visit = {.call = &call};
    size_t count;
    return slot_visit_count(&visit, first, end, &count) ? count : DEFERRED;
}

static size_t count_while_locked(struct slot *slot)
{
    ck_assert(slot_try_lock(slot));
    slot_is_long(slot);
    const size_t count = count_range(0, SLOT_COUNT);
    slot_unlock_long(slot);
    return count;
}

static uint32_t next_slot(uint32_t from)
{
    return slot_visit_next(&(struct slot_visit){.call = &call}, from);
}

static void setup(void)
{
    fake = fake_node_create();
    struct fake_view view = {.epoch = 1, .status = {NODE_UP, NODE_UP, NODE_UP}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    (void)worker_take_view(&fake->worker);
    call = (struct call){.worker = &fake->worker};
    primary = find_slot(COPY_PRIMARY);
    followed = find_slot(COPY_FOLLOWER);
    fake_set(fake, primary->copy.index, "a", "value", 0);
    fake_set(fake, primary->copy.index, "b", "value", 0);
    fake_set(fake, followed->copy.index, "c", "value", 0);
    ck_assert_uint_eq(count_range(0, SLOT_COUNT), 2);
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

START_TEST(a_slot_is_locked_only_after_keys_were_added_or_removed)
{
    ck_assert_uint_eq(count_while_locked(followed), 2);
    fake_set(fake, primary->copy.index, "a", "another value", 0);
    ck_assert_uint_eq(count_while_locked(primary), 2);
    fake_set(fake, primary->copy.index, "new", "value", 0);
    ck_assert_uint_eq(count_while_locked(primary), DEFERRED);
    ck_assert_uint_eq(count_range(0, SLOT_COUNT), 3);
    ck_assert_uint_eq(count_while_locked(primary), 3);
}
END_TEST

START_TEST(a_range_has_its_first_slot_but_not_its_end)
{
    const uint32_t index = primary->copy.index;
    ck_assert_uint_eq(count_range(index, index + 1), 2);
    ck_assert_uint_eq(count_range(0, index), 0);
    ck_assert_uint_eq(count_range(index + 1, SLOT_COUNT), 0);
    ck_assert_uint_eq(next_slot(0), index);
    ck_assert_uint_eq(next_slot(index), index);
    ck_assert_uint_eq(next_slot(index + 1), SLOT_COUNT);
}
END_TEST

START_TEST(the_keys_of_a_slot_that_is_no_longer_primary_do_not_count)
{
    primary->copy.role = COPY_FOLLOWER;
    slot_roles_note(&fake->node.slot_roles, primary);
    ck_assert_uint_eq(count_range(0, SLOT_COUNT), 0);
    primary->copy.role = COPY_PRIMARY;
}
END_TEST

enum work { TRANSACTION, HELPER, HAND_OVER, TAKEOVER, NEWER_VIEW, WORK_KINDS };

static void cause(enum work work)
{
    struct node *node = &fake->node;
    switch (work) {
    case TRANSACTION:
        atomic_store(&node->transacting[primary->copy.index / 64], UINT64_C(1)
                                                                       << primary->copy.index % 64);
        break;
    case HELPER: node_count_task(node, primary, 1); break;
    case HAND_OVER: primary->copy.acting = true; break;
    case TAKEOVER: primary->copy.stage = COPY_JOINING; break;
    default:
        ck_assert(fake_node_install(
            fake, &(struct fake_view){.epoch = 2, .status = {NODE_UP, NODE_UP, NODE_UP}}));
    }
    slot_roles_note(&node->slot_roles, primary);
}

START_TEST(a_slot_that_looks_empty_is_visited_unless_it_is_quiet)
{
    keyspace_clear(slot_keys(primary));
    ck_assert_uint_eq(count_range(0, SLOT_COUNT), 0);
    ck_assert_uint_eq(next_slot(0), SLOT_COUNT);
    cause((enum work)_i);
    ck_assert_uint_eq(next_slot(primary->copy.index), primary->copy.index);
    ck_assert_uint_eq(count_while_locked(primary), DEFERRED);
}
END_TEST

START_TEST(no_slot_is_skipped_while_one_lacks_the_view)
{
    ck_assert(slot_try_lock(primary));
    slot_is_long(primary);
    ck_assert(fake_node_install(
        fake, &(struct fake_view){.epoch = 2, .status = {NODE_UP, NODE_UP, NODE_UP}}));
    ck_assert(worker_take_view(&fake->worker));
    slot_unlock_long(primary);
    ck_assert_uint_eq(next_slot(0), 0);
    const uint16_t peers[] = {PEER_NONE, fake_peer(fake, 1), fake_peer(fake, 2)};
    view_install_late(&fake->node, &fake->control.thread.adapter, peers);
    ck_assert_uint_eq(next_slot(0), primary->copy.index);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slot visit");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, a_slot_is_locked_only_after_keys_were_added_or_removed);
    tcase_add_test(tests, a_range_has_its_first_slot_but_not_its_end);
    tcase_add_test(tests, the_keys_of_a_slot_that_is_no_longer_primary_do_not_count);
    tcase_add_loop_test(tests, a_slot_that_looks_empty_is_visited_unless_it_is_quiet, 0,
                        WORK_KINDS);
    tcase_add_test(tests, no_slot_is_skipped_while_one_lacks_the_view);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
