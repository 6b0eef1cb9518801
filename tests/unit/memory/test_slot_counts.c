/* When a node with a limit counts its slots. */
#include "node/memory/slot_counts.h"

#include "node/memory/memory.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define LIMIT (64u << 20)

static struct fake_node *fake;
static uint16_t primary_slot;

static void setup(void)
{
    fake = fake_node_create();
    struct fake_view view = {.epoch = 1, .copies = 1, .status = {NODE_UP, NODE_UP, NODE_UP}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    for (primary_slot = 0; fake->node.slots[primary_slot].copy.role != COPY_PRIMARY;) {
        primary_slot++;
    }
    atomic_store(&fake->node.config.memory_bytes_max, LIMIT);
    memory_follow_config(&fake->node);
    ledger_pin(&fake->node, 0);
    memory_count_slots(&fake->node);
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

static bool is_wanted_after(uint64_t time_ms)
{
    return memory_count_is_wanted(&fake->node, fake->node.last_count.at_ms + time_ms);
}

static void write_value(const char *key, size_t size)
{
    static char value[LIMIT];
    memset(value, 'x', size);
    value[size] = '\0';
    fake_set(fake, primary_slot, key, value, 0);
    stat_add(&fake->worker.stats.changes, 1);
}

START_TEST(far_from_the_limit_counts_follow_the_writes)
{
    ck_assert(!is_wanted_after(4000));
    ck_assert(is_wanted_after(5000));
    write_value("small", 10);
    ck_assert(!is_wanted_after(100));
    ck_assert(is_wanted_after(1000));
    write_value("large", LIMIT / 100);
    ck_assert(is_wanted_after(100));
}
END_TEST

START_TEST(near_the_limit_each_write_makes_a_count_due)
{
    write_value("large", LIMIT / 2);
    write_value("small", 10);
    memory_count_slots(&fake->node);
    ck_assert(!is_wanted_after(100));
    write_value("small", 10);
    ck_assert(is_wanted_after(100));
}
END_TEST

START_TEST(a_new_policy_a_busy_slot_and_a_hand_over_make_a_count_due)
{
    struct slot *slot = &fake->node.slots[primary_slot];
    atomic_store(&fake->node.config.eviction, EVICTION_TTL);
    ck_assert(is_wanted_after(100));

    ck_assert(slot_try_lock(slot));
    slot_is_long(slot);
    memory_count_slots(&fake->node);
    slot_unlock_long(slot);
    ck_assert(is_wanted_after(100));
    memory_count_slots(&fake->node);
    ck_assert(!is_wanted_after(100));

    slot->copy.acting = true;
    memory_count_slots(&fake->node);
    ck_assert(is_wanted_after(100));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slot counts");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, far_from_the_limit_counts_follow_the_writes);
    tcase_add_test(tests, near_the_limit_each_write_makes_a_count_due);
    tcase_add_test(tests, a_new_policy_a_busy_slot_and_a_hand_over_make_a_count_due);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
