/* What the owners of a walk over all keys (core/key_walk.h) do at a slot that a long command holds.
 */
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/compression/walks.h"
#include "node/hotkeys/key_stats.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <string.h>

#define BUSY_SLOT 7
#define FREE_SLOT 9

static struct fake_node *fake;
static struct slot *busy;

static void setup(void)
{
    fake = fake_node_create();
    const struct fake_view view = {
        .epoch = 5, .copies = 3, .status = {NODE_UP, NODE_DOWN, NODE_DOWN}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    static char value[BIG_KEY_BYTES_MIN + 1];
    memset(value, 'x', BIG_KEY_BYTES_MIN);
    fake_set(fake, BUSY_SLOT, "busy", value, 0);
    fake_set(fake, FREE_SLOT, "free", value, 0);
    busy = &fake->node.slots[BUSY_SLOT];
    ck_assert(slot_try_lock(busy));
    slot_is_long(busy);
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

START_TEST(the_search_for_big_keys_skips_it_until_the_next_round)
{
    struct node *node = &fake->node;
    struct big_key_list list;
    big_keys_report(&node->key_stats->big, node->slots, NULL, &list);
    ck_assert_uint_eq(list.count, 1);
    ck_assert_ptr_nonnull(big_key_list_find(&list, 0, bytes_of("free")));
    slot_unlock_long(busy);
    unsigned reports = 1;
    for (; big_key_list_find(&list, 0, bytes_of("busy")) == NULL; reports++) {
        ck_assert_uint_lt(reports, 100);
        big_keys_report(&node->key_stats->big, node->slots, NULL, &list);
    }
    ck_assert_uint_gt(reports, 2); /* it has not stayed at the slot */
}
END_TEST

START_TEST(compression_skips_it_and_counts_the_miss)
{
    atomic_store(&fake->node.config.memory_bytes_max, 1u << 30);
    struct walk *walk = &fake->node.compression->walks[WALK_EXPAND];
    struct compressor *compressor = compressor_begin(&fake->worker);
    ck_assert_ptr_nonnull(compressor);
    walk_ask(walk, NEED_TIDY);
    ck_assert_int_eq(walk_some(compressor, WALK_EXPAND, 1, INT64_MAX), 0);
    compressor_end(compressor);
    ck_assert_uint_eq(walk->place.slot, BUSY_SLOT + 1);
    ck_assert_int_gt(walk->skipped_bytes, 0);
    slot_unlock_long(busy);
}
END_TEST

static enum call_outcome ask_group_size(struct buf *out)
{
    const struct bytes argv[] = {bytes_of("TORC.GROUP"), bytes_of("SIZE"), bytes_of("name"),
                                 bytes_of("b")};
    struct reply_writer reply = {.out = out, .protocol = 2};
    struct call call = {.argv = argv, .argc = 4, .reply = &reply, .worker = &fake->worker};
    torc_group_size_command(&call);
    return call.outcome;
}

START_TEST(a_worker_that_measures_a_group_stops_without_a_reply)
{
    struct buf reply = {0};
    ck_assert_int_eq(ask_group_size(&reply), CALL_TAKES_LONG);
    ck_assert_uint_eq(buf_size(&reply), 0);
    slot_unlock_long(busy);
    ck_assert_int_eq(ask_group_size(&reply), CALL_REPLIED);
    const struct bytes one_key = bytes_of("*4\r\n:1\r\n");
    ck_assert_uint_gt(buf_size(&reply), one_key.size);
    ck_assert_mem_eq(buf_head(&reply), one_key.data, one_key.size);
    buf_deinit(&reply);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("busy_walks");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, the_search_for_big_keys_skips_it_until_the_next_round);
    tcase_add_test(tests, compression_skips_it_and_counts_the_miss);
    tcase_add_test(tests, a_worker_that_measures_a_group_stops_without_a_reply);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
