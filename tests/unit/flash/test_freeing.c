/* What flash frees when memory is short: at a node that is put together in memory, without a file.
 */
#include "node/flash/flash_state.h"

#include "node/replicas/copy_adapter.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/merge.h"
#include "replication/copy_lock.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define SLOT 7

static struct fake_node *fake;
static struct flash *flash;
static struct slot *slot;
static uint64_t clock_reads;

/* Each look at a clock takes a microsecond, and nothing else takes any time. */
int clock_gettime(clockid_t id, struct timespec *now)
{
    (void)id;
    clock_reads++;
    *now = (struct timespec){.tv_sec = (time_t)(1 + clock_reads / 1000000),
                             .tv_nsec = (long)(clock_reads % 1000000 * 1000)};
    return 0;
}

static void setup(void)
{
    fake = fake_node_create();
    slot = &fake->node.slots[SLOT];
    flash = calloc(1, sizeof(*flash) + sizeof(flash->threads[0]));
    ck_assert_ptr_nonnull(flash);
    flash->file.counts.page_shift = 20; /* a value must fit a page to be movable */
    for (size_t side = 0; side < FLASH_SIDES; side++) {
        evictor_init(&flash->threads[0].searches[side].evictor, 1);
    }
}

static void teardown(void)
{
    fake->node.flash = NULL;
    free(flash);
    fake_node_destroy(fake);
}

static void set_movable_value(void)
{
    static char value[64 * 1024];
    memset(value, 'v', sizeof(value) - 1);
    fake_set(fake, SLOT, "key", value, 0);
    fake->node.flash = flash;
}

/* Otherwise a slow refill would hold their memory, and the primaries would evict real keys. */
START_TEST(spare_keys_go_during_a_refill_until_it_relies_on_them)
{
    const bool relies = _i == 1;
    set_movable_value();
    slot->copy.receiving = true;
    slot->merge = relies ? merge_create(slot_keys(slot), slot->incoming) : NULL;
    spare_keys_drop(&fake->node, 1);
    ck_assert_uint_eq(databases_count(slot_keys(slot)), relies ? 1 : 0);
    if (relies) {
        merge_destroy(slot->merge);
    }
}
END_TEST

/* The worker must get back to the requests that end the transaction. */
START_TEST(the_mover_pauses_while_a_transaction_holds_the_only_value)
{
    const struct fake_view alone = {
        .epoch = 5, .copies = 3, .status = {NODE_UP, NODE_DOWN, NODE_DOWN}};
    ck_assert(fake_node_install(fake, &alone));
    fake_node_settle(fake);
    set_movable_value();
    struct lock_request request = {0};
    struct lock_grant grant;
    ck_assert_int_eq(copy_hold(&slot->copy, &fake->worker.adapter->copies, &request, &grant),
                     HOLD_GRANTED);
    ck_assert_int_gt(node_stored_memory(&fake->node), flash->memory_max);

    const uint64_t before = clock_reads;
    flash_step(&fake->worker);
    ck_assert_uint_gt(clock_reads, before);
    ck_assert_uint_lt(clock_reads, before + 100); /* a tenth of what it may take */
    ck_assert(!flash->found_none[SIDE_PRIMARY]);  /* or keys would be evicted meanwhile */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("freeing");
    TCase *tests = tcase_create("freeing");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, spare_keys_go_during_a_refill_until_it_relies_on_them, 0, 2);
    tcase_add_test(tests, the_mover_pauses_while_a_transaction_holds_the_only_value);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
