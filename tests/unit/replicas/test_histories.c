/* Which slots keep a history, and how much memory it may take. */
#include "node/replicas/histories.h"

#include "node/store/keys/databases.h"
#include "replication/copy_catch_up.h"
#include "replication/copy_sink.h"
#include "tests/unit/node/support/refill_fixture.h"

#include "node/replicas/copy_adapter.h"

#include <check.h>

#define MIB (UINT64_C(1) << 20)

static uint64_t now_ms;

static void look_at_all(void)
{
    for (unsigned i = 0; i < 64; i++) {
        histories_tick(worker, now_ms += 100);
    }
}

static uint16_t next_served(unsigned slot)
{
    while (!copy_serves(copy_of(slot))) {
        slot++;
    }
    return (uint16_t)slot;
}

START_TEST(only_a_large_slot_has_a_history_and_the_ledger_has_its_size)
{
    static const char text[1000];
    begin(2, NODE_UP, NODE_UP);
    const uint16_t large = next_served(0);
    const uint16_t small = next_served(large + 1u);
    fill(large, 1000);
    fill(small, 100);
    look_at_all();
    ck_assert(copy_of(large)->has_history);
    ck_assert(!copy_of(small)->has_history);

    for (unsigned i = 0; i < 500; i++) {
        copy_publish(copy_of(large), &worker->adapter->copies,
                     &(struct effects){.text = {text, sizeof(text)}});
    }
    look_at_all();
    const uint64_t entered = atomic_load(&fake->node.ledger.histories);
    ck_assert_uint_gt(entered, 0);
    ck_assert_uint_le(entered, databases_memory(slot_keys(&fake->node.slots[large])) / 64);

    databases_discard(slot_keys(&fake->node.slots[large]));
    look_at_all();
    ck_assert(!copy_of(large)->has_history);
    ck_assert_uint_eq(atomic_load(&fake->node.ledger.histories), 0);
}
END_TEST

START_TEST(a_long_history_takes_only_memory_that_is_free)
{
    struct node *node = &fake->node;
    begin(2, NODE_UP, NODE_UP);
    fill(next_served(0), 4000);
    const uint64_t bytes = node_memory(node);
    atomic_store(&node->config.memory_bytes_max, 0);
    ck_assert_uint_eq(histories_limits(node, bytes).needed, bytes / 4);
    ck_assert_uint_eq(histories_limits(node, 2048 * MIB).usual, 2 * MIB);
    ck_assert_uint_eq(histories_limits(node, 2048 * MIB).needed, 256 * MIB);

    atomic_store(&node->config.memory_bytes_max, 4 * bytes);
    ledger_review(node);
    ck_assert_uint_le(histories_limits(node, bytes).needed, 4 * bytes / 32);
    ck_assert_uint_gt(histories_limits(node, bytes).needed, 4 * bytes / 33);

    atomic_store(&node->config.memory_bytes_max, bytes);
    ledger_review(node);
    ck_assert_uint_eq(histories_limits(node, bytes).needed, bytes / 64 * 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("histories");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, refills_setup, refills_teardown);
    tcase_add_test(tests, only_a_large_slot_has_a_history_and_the_ledger_has_its_size);
    tcase_add_test(tests, a_long_history_takes_only_memory_that_is_free);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
