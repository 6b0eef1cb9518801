/* Growth that is too much for one write to evict. */
#include "node/memory/memory.h"

#include "node/memory/slot_counts.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define KEYS 200000
#define LUMP 300 /* keys; one eviction takes at most 64 */
#define UNPAID_BYTES_MAX (64 * 1024)
#define WRITES 10

static struct fake_node *fake;
static uint16_t primary_slot;

static void add_keys(unsigned from, unsigned count)
{
    for (unsigned i = from; i < from + count; i++) {
        char key[16];
        snprintf(key, sizeof(key), "many:%06u", i);
        fake_set(fake, primary_slot, key, "value", 0);
    }
}

static void admit_write(void)
{
    const struct bytes word = BYTES_LITERAL("key");
    ck_assert_int_eq(memory_admit(&fake->worker, primary_slot, &word, 1, 0), ADMITS_ALL);
}

static void setup(void)
{
    fake = fake_node_create();
    struct node *node = &fake->node;
    struct fake_view view = {.epoch = 1, .copies = 1, .status = {NODE_UP, NODE_UP, NODE_UP}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    for (primary_slot = 0; node->slots[primary_slot].copy.role != COPY_PRIMARY;) {
        primary_slot++;
    }
    fake->worker.has_lease = true;
    add_keys(0, KEYS);
    atomic_store(&node->config.eviction, EVICTION_RANDOM);
    /* The keys stay within the gap. Beyond it the node is full, and has another rule. */
    atomic_store(&node->config.memory_bytes_max, node_memory(node) / 100 * 103);
    memory_follow_config(node);
    memory_count_slots(node);
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

START_TEST(the_next_writes_evict_what_one_write_could_not)
{
    admit_write();
    const int64_t before = node_primary_memory(&fake->node);
    add_keys(KEYS, LUMP);
    for (unsigned i = 0; i < WRITES; i++) {
        admit_write();
    }
    ck_assert(!ledger_is_full(&fake->node));
    ck_assert_int_le(node_primary_memory(&fake->node), before);
}
END_TEST

START_TEST(writes_that_each_add_a_lump_do_not_outrun_eviction)
{
    admit_write();
    const int64_t before = node_primary_memory(&fake->node);
    for (unsigned i = 0; i < 4 * WRITES; i++) {
        add_keys(KEYS + i * LUMP, LUMP);
        admit_write();
    }
    ck_assert_int_le(node_primary_memory(&fake->node), before + 2 * UNPAID_BYTES_MAX);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("unpaid growth");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, the_next_writes_evict_what_one_write_could_not);
    tcase_add_test(tests, writes_that_each_add_a_lump_do_not_outrun_eviction);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
