/* What listeners and subscribers hear of a transaction that a slot has voted for. After a failover
 * the node has only the prepared effects, which may be those of an earlier release. */
#include "node/commands/held_messages.h"
#include "node/commands/key_log.h"
#include "node/core/hooks/key_listener.h"
#include "node/core/slots/held_events.h"
#include "node/transactions/commit/slot_steps.h"
#include "replication/copy_transaction.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>

#define SLOT 7
#define SET_A "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n"
#define SELECT_2 "*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n"
#define MOVE_A "*3\r\n$4\r\nMOVE\r\n$1\r\na\r\n$1\r\n1\r\n"
#define UNLINK_B_C "*3\r\n$6\r\nUNLINK\r\n$1\r\nb\r\n$1\r\nc\r\n"
#define EFFECTS SELECT_2 SET_A SELECT_2 MOVE_A UNLINK_B_C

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

static const struct prepared_effects prepared = {.name = {.run = 1, .number = 1},
                                                 .effects = {EFFECTS, sizeof(EFFECTS) - 1}};
static const struct transaction_name another = {.run = 1, .number = 2};

static struct fake_node *create_prepared_node(void)
{
    struct fake_node *fake = fake_node_create();
    struct slot *slot = &fake->node.slots[SLOT];
    const struct fake_view view = {
        .epoch = 5, .copies = 3, .status = {NODE_UP, NODE_DOWN, NODE_DOWN}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    transactions_prepare(&slot->copy.transactions, &prepared);
    slot->copy.stage = COPY_HELD;
    return fake;
}

START_TEST(test_listeners_hear_what_counts)
{
    static const struct key_listener listener = {.used = used};
    static const struct key_listener *const listeners[] = {&listener, NULL};
    const bool counts = _i == 1;
    struct fake_node *fake = create_prepared_node();
    struct slot *slot = &fake->node.slots[SLOT];
    fake->node.listeners = listeners;
    atomic_store(&fake->node.listened_everywhere, 1);

    ck_assert(slot_settle(&fake->worker, slot, &another, true, 0));
    ck_assert_uint_eq(buf_size(&heard), 0);
    ck_assert(slot_settle(&fake->worker, slot, &prepared.name, counts, 0));
    buf_append(&heard, "", 1);
    ck_assert_str_eq(buf_head(&heard), counts ? "2a 2a 1a 0b 0c " : "");
    buf_deinit(&heard);
    fake_node_destroy(fake);
}
END_TEST

static const struct {
    bool executed_here, counts;
    const char *events;
} outcomes[] = {
    {true, true, "raised "},
    {true, false, ""},
    {false, true, "set move_from move_to del del "},
    {false, false, ""},
};

START_TEST(test_events_leave_once_if_it_counts)
{
    struct fake_node *fake = create_prepared_node();
    struct worker *worker = &fake->worker;
    struct slot *slot = &fake->node.slots[SLOT];
    atomic_store(&fake->node.config.event_classes, EVENT_ALL | EVENT_ON_KEYSPACE);
    worker_begin(worker);
    fake_set(fake, SLOT, "b", "1", 0);
    fake_set(fake, SLOT, "c", "1", 0);
    if (outcomes[_i].executed_here) {
        key_event_add(held_events_open(worker, slot), 0, EVENT_GENERIC, "raised", bytes_of("a"));
    }

    struct answer *queued = &worker->node->event_queue.events;
    ck_assert(slot_settle(worker, slot, &another, true, 0));
    ck_assert_uint_eq(buf_size(&worker->new_events.messages) + buf_size(&queued->messages), 0);
    for (int repeated = 0; repeated < 2; repeated++) {
        ck_assert(slot_settle(worker, slot, &prepared.name, outcomes[_i].counts, 0));
    }
    ck_assert_ptr_null(slot->held_events);
    struct message message;
    struct reader reader;
    reader_init(&reader, buf_bytes(&queued->messages));
    while (message_next(&reader, &message)) {
        buf_append_format(&heard, "%.*s ", (int)message.payload.size, message.payload.data);
    }
    buf_append(&heard, "", 1);
    ck_assert_str_eq(buf_head(&heard), outcomes[_i].events);
    buf_deinit(&heard);
    answer_deinit(&worker->new_events);
    answer_deinit(queued);
    fake_node_destroy(fake);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("settled keys");
    TCase *tests = tcase_create("all");
    tcase_add_loop_test(tests, test_listeners_hear_what_counts, 0, 2);
    tcase_add_loop_test(tests, test_events_leave_once_if_it_counts, 0,
                        sizeof(outcomes) / sizeof(*outcomes));
    tcase_set_timeout(tests, 60);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
