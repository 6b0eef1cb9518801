/* Which rounds of compression eviction waits for, at a node that gets slots. */
#include "node/compression/compression_state.h"
#include "node/memory/memory.h"
#include "node/memory/slot_counts.h"
#include "node/search/search.h"
#include "node/store/keys/observer.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <stdio.h>

#define LIMIT (1u << 20)

static struct fake_node *fake;
static struct node *node;
static uint16_t copied; /* a slot of which the node is a replica */

/* A training keeps the walks from running, so the tick only asks for rounds. */
static void tick(void)
{
    memory_count_slots(node);
    atomic_store(&node->compression->is_training, true);
    compression_tick(&fake->worker, 1000);
    atomic_store(&node->compression->is_training, false);
}

static void grow_to(int fill)
{
    static unsigned number;
    char key[16];
    while (node_stored_memory(node) * 100 < atomic_load(&node->ledger.all_max) * fill) {
        snprintf(key, sizeof(key), "key:%u", number++);
        fake_set(fake, copied, key, "a value that has come without a note, and so is still plain",
                 0);
    }
}

static void end_rounds(void)
{
    for (enum walk_goal goal = 0; goal < WALKS; goal++) {
        atomic_store(&node->compression->walks[goal].next, NEED_NONE);
        atomic_store(&node->compression->walks[goal].present, NEED_NONE);
    }
}

static void setup(void)
{
    fake = fake_node_create();
    node = &fake->node;
    ck_assert(fake_node_install(
        fake, &(struct fake_view){.epoch = 1, .status = {NODE_UP, NODE_UP, NODE_UP}}));
    fake_node_settle(fake);
    for (copied = 0; node->slots[copied].copy.role != COPY_FOLLOWER;) {
        copied++;
    }
    atomic_store(&node->feature_level, FEATURE_LEVEL);
    atomic_store(&node->config.compress, COMPRESS_AUTO);
    atomic_store(&node->config.memory_bytes_max, LIMIT);
    memory_follow_config(node);
    memory_count_slots(node);
    grow_to(FILL_PRIMARY + 1);
    tick();
    end_rounds();
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

/* Arriving values are compressed by their notes. Values that do not shrink would ask for one urgent
 * walk after another. The price: a value whose note was dropped stays plain until a tidy walk. */
START_TEST(growth_by_a_refill_makes_no_walk_urgent)
{
    const bool slots_arrive = _i == 1;
    node->slots[copied].copy.complete = !slots_arrive;
    node->slots[copied].copy.needed = !slots_arrive;
    grow_to(FILL_FULL);
    tick();
    ck_assert(!compression_will_make_room(node, false));
    ck_assert(memory_shortage(node) == 0);
}
END_TEST

START_TEST(an_index_that_is_built_after_a_restart_costs_no_keys)
{
    ck_assert_int_eq(search_create(node), 0);
    tick();
    store_account_derived(node->store, LIMIT / 10);
    tick();
    ck_assert(compression_will_make_room(node, true));
    ck_assert(compression_will_make_room(node, false));
    store_account_derived(node->store, -(int64_t)(LIMIT / 10));
    search_destroy(node);
}
END_TEST

START_TEST(a_node_that_comes_up_compresses_what_it_leads_before_it_evicts)
{
    const bool is_half_way = _i == 1;
    atomic_store(&node->compression->walks[WALK_COPIED].present,
                 is_half_way ? NEED_URGENT : NEED_NONE);
    atomic_fetch_add(&node->epoch, 1);
    tick();
    ck_assert(compression_will_make_room(node, true) == is_half_way);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("compress first");
    TCase *tests = tcase_create("compress first");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, growth_by_a_refill_makes_no_walk_urgent, 0, 2);
    tcase_add_loop_test(tests, a_node_that_comes_up_compresses_what_it_leads_before_it_evicts, 0,
                        2);
    tcase_add_test(tests, an_index_that_is_built_after_a_restart_costs_no_keys);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
