/* What listeners hear of a transaction that a node applies after a failover: it has only the
 * prepared effects, which may be those of an earlier release. */
#include "node/commands/key_log.h"
#include "node/core/listener.h"
#include "node/transactions/slot_steps.h"
#include "replication/copy_transaction.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>

#define SLOT 7
#define SET_A "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n"
#define SELECT_2 "*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n"
#define MOVE_A "*3\r\n$4\r\nMOVE\r\n$1\r\na\r\n$1\r\n1\r\n"
#define UNLINK_B_C "*3\r\n$6\r\nUNLINK\r\n$1\r\nb\r\n$1\r\nc\r\n"

static struct buf heard;

static void used(struct worker *worker, struct slot *slot, const struct key_log *log,
                 const struct key_user *user)
{
    (void)worker;
    (void)user;
    struct key_log_entry entry;
    for (size_t at = 0; key_log_next(log, &at, &entry);) {
        ck_assert(slot_serves(slot)); /* those who wait can be served */
        ck_assert_int_eq(entry.use, KEY_USE_CHANGE);
        buf_append_format(&heard, "%u%.*s ", entry.database, (int)entry.key.size, entry.key.data);
    }
}

START_TEST(test_listeners_hear_what_counts)
{
    static const struct key_listener listener = {.used = used};
    static const struct key_listener *const listeners[] = {&listener, NULL};
    const bool counts = _i == 1;
    struct fake_node *fake = fake_node_create();
    struct slot *slot = &fake->node.slots[SLOT];
    const struct fake_view view = {
        .epoch = 5, .copies = 3, .status = {NODE_UP, NODE_DOWN, NODE_DOWN}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    const struct prepared_effects prepared = {
        .name = {.run = 1, .number = 1},
        .effects = BYTES_LITERAL(SELECT_2 SET_A SELECT_2 MOVE_A UNLINK_B_C)};
    transactions_prepare(&slot->copy.transactions, &prepared);
    slot->copy.stage = COPY_HELD;
    fake->node.listeners = listeners;
    atomic_store(&fake->node.listened_everywhere, 1);

    const struct transaction_name another = {.run = 1, .number = 2};
    ck_assert(slot_settle(&fake->worker, slot, &another, true));
    ck_assert_uint_eq(buf_size(&heard), 0);
    ck_assert(slot_settle(&fake->worker, slot, &prepared.name, counts));
    buf_append(&heard, "", 1);
    ck_assert_str_eq(buf_head(&heard), counts ? "2a 2a 1a 0b 0c " : "");
    buf_deinit(&heard);
    fake_node_destroy(fake);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("settled keys");
    TCase *tests = tcase_create("all");
    tcase_add_loop_test(tests, test_listeners_hear_what_counts, 0, 2);
    tcase_set_timeout(tests, 60);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
