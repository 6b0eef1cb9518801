/* When the slots of a decided transaction commit, at a node that is put together in memory. */
#include "base/codec.h"
#include "node/core/helpers.h"
#include "node/os/clock.h"
#include "node/replicas/copy_adapter.h"
#include "node/replicas/propagate.h"
#include "node/requests/machine/advance.h"
#include "node/transactions/commit/settling.h"
#include "node/transactions/commit/slot_steps.h"
#include "replication/copy_transaction.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <ev.h>

#define FEW_SLOTS 256 /* the most that commit at once */
#define QUERY_MS 200  /* between two queries of a waiting slot */

static struct fake_node *fake;
static struct worker *worker;
static struct transaction_head head;
static struct buf prepared; /* slots, u16 each */

/* With one copy, nothing waits for a replica. */
static void create_node(uint8_t copies)
{
    const struct fake_view view = {
        .epoch = 5, .copies = copies, .status = {NODE_UP, NODE_UP, NODE_UP}};
    fake = fake_node_create();
    worker = &fake->worker;
    fake_give_lease(fake);
    (void)fake_bus_open(fake);
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    worker_follow_view(worker);
    atomic_store(&fake->node.feature_level, FEATURE_LEVEL);
    atomic_store(&fake->node.config.proxy_timeout_ms, FAKE_LONG_MS);
    worker_begin(worker);
}

static void teardown(void)
{
    buf_deinit(&prepared);
    requests_abandon(worker);
    bus_connection_close(worker->bus_connections);
    ev_loop_destroy(worker->loop);
    worker->loop = NULL;
    fake_node_destroy(fake);
}

static uint16_t next_own_slot(uint16_t after)
{
    uint16_t index = after;
    do {
        index++;
    } while (!slot_serves(&fake->node.slots[index]));
    return index;
}

static uint64_t lock(struct slot *slot)
{
    struct lock_request request = {.name = head.name};
    uint64_t hold;
    ck_assert_int_eq(slot_lock_for(worker, slot, &request, &hold), HOLD_GRANTED);
    return hold;
}

/* A transaction of the node with that run is prepared in `count` slots, and then decided. */
static void decide(uint64_t run, size_t count)
{
    const struct copy_host *host = &worker->adapter->copies;
    head = (struct transaction_head){.name = {.run = run, .number = 1, .home = next_own_slot(0)}};
    struct slot *home = &fake->node.slots[head.name.home];
    const uint64_t home_hold = lock(home);
    uint16_t index = head.name.home;
    for (size_t i = 0; i < count; i++) {
        index = next_own_slot(index);
        struct slot *slot = &fake->node.slots[index];
        const uint64_t hold = lock(slot);
        ck_assert_int_eq(copy_prepare(&slot->copy, host, &head.name, hold, true), VOTE_PREPARED);
        write_u16(&prepared, index);
    }
    ck_assert(copy_decide(&home->copy, host, &head.name, home_hold, buf_bytes(&prepared), NULL,
                          (struct bytes){NULL, 0}));
}

static size_t waiting_slots(void)
{
    size_t count = 0;
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        count += copy_has_writer(&fake->node.slots[i].copy);
    }
    return count;
}

START_TEST(a_commit_to_few_slots_is_sent_at_once)
{
    create_node(1);
    decide(node_run(&fake->node), FEW_SLOTS);
    settling_commit(worker, &head, buf_bytes(&prepared), &(struct answer){0});
    ck_assert_uint_eq(waiting_slots(), 0);
}
END_TEST

/* The client's request is freed in between. */
START_TEST(a_commit_to_many_slots_is_sent_in_the_next_round)
{
    create_node(1);
    decide(node_run(&fake->node), FEW_SLOTS + 1);
    settling_commit(worker, &head, buf_bytes(&prepared), &(struct answer){0});
    ck_assert_uint_eq(waiting_slots(), FEW_SLOTS + 1);
    helpers_collect(worker);
    ck_assert_uint_eq(waiting_slots(), 0);
}
END_TEST

/* A worker that stops has no next round. */
START_TEST(a_commit_whose_wait_is_abandoned_ends_at_once)
{
    struct answer decision = {0};
    create_node(2);
    decide(node_run(&fake->node), FEW_SLOTS + 1);
    slot_collect_all_acks(&fake->node.slots[head.name.home], &decision.acks);
    ck_assert_uint_eq(decision.acks.count, 1);
    settling_commit(worker, &head, buf_bytes(&prepared), &decision);
    answer_deinit(&decision);
    requests_abandon(worker);
    ck_assert(mailbox_is_empty(&worker->tasks_done));
    ck_assert_uint_eq(waiting_slots(), FEW_SLOTS + 1);
}
END_TEST

/* No commit is sent: the home slot repeats one to so many slots only after three intervals.
 * _i: 0, another node is the coordinator; 1, this node is. */
START_TEST(a_query_leaves_the_first_turn_to_the_coordinator_on_its_node)
{
    const size_t count = 2 * (size_t)FEW_SLOTS;
    create_node(1);
    struct settling *settling = settling_create(worker);
    uint64_t now_ms = clock_monotonic_ms();
    decide(node_run(&fake->node) + (_i == 0), count);
    settling_tick(settling, now_ms);
    ck_assert_uint_eq(waiting_slots(), count);

    now_ms += QUERY_MS;
    settling_tick(settling, now_ms);
    ck_assert_uint_eq(waiting_slots(), _i == 0 ? 0 : count);

    now_ms += QUERY_MS;
    settling_tick(settling, now_ms);
    ck_assert_uint_eq(waiting_slots(), 0);
    settling_destroy(settling);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("transactions/settling");
    TCase *tests = tcase_create("settling");
    tcase_add_checked_fixture(tests, NULL, teardown);
    tcase_set_timeout(tests, 30);
    tcase_add_test(tests, a_commit_to_few_slots_is_sent_at_once);
    tcase_add_test(tests, a_commit_to_many_slots_is_sent_in_the_next_round);
    tcase_add_test(tests, a_commit_whose_wait_is_abandoned_ends_at_once);
    tcase_add_loop_test(tests, a_query_leaves_the_first_turn_to_the_coordinator_on_its_node, 0, 2);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
