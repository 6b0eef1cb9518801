/* Why a write is refused: at a node that is put together in memory. */
#include "node/requests/execute/write_checks.h"

#include "node/requests/execute/execute.h"
#include "node/scripts/script_worker.h"
#include "ring/slot.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <string.h>

static const struct {
    enum disk_takes takes;
    const char *error;
} disks[] = {
    {DISK_TAKES_DELETIONS, "MISCONF persist is always, and a node's disk is full: make room on it, "
                           "or delete keys"},
    {DISK_TAKES_FLUSHES,
     "MISCONF persist is always, and a node's disk is full: make room on it, or flush"},
    {DISK_TAKES_NOTHING, "MISCONF persist is always, and a node cannot write to its disk"},
};

/* The second one says that it writes, so it is refused before it begins. */
static const char *const scripts[] = {"return redis.call('SET', KEYS[1], 'v')",
                                      "#!lua\nreturn redis.call('SET', KEYS[1], 'v')"};

static const struct command *eval;

static void set_disk(struct node *node, enum disk_takes takes)
{
    atomic_store(&node->disk.takes, takes);
    atomic_store(&node->disk.limits_writes, takes != DISK_TAKES_ALL);
}

static void recover_and_evaluate(struct call *call)
{
    set_disk(call->worker->node, DISK_TAKES_ALL);
    eval->handler(call);
}

START_TEST(a_script_hears_of_the_disk_that_refused_it_although_that_has_recovered)
{
    struct fake_node *fake = fake_node_create();
    const struct fake_view alone = {
        .epoch = 5, .copies = 3, .status = {NODE_UP, NODE_DOWN, NODE_DOWN}};
    ck_assert(fake_node_install(fake, &alone));
    fake_node_settle(fake);
    fake_give_lease(fake);
    worker_begin(&fake->worker);
    set_disk(&fake->node, disks[_i / 2].takes);

    const struct bytes key = BYTES_LITERAL("key");
    const struct bytes argv[] = {
        bytes_of("torc.eval"), bytes_of(scripts[_i % 2]), bytes_of("1"), bytes_of("1"), key,
        bytes_of("")};
    eval = command_find(fake->node.commands, argv[0]);
    struct command row = *eval;
    row.handler = recover_and_evaluate;
    struct answer answer = {0};
    const struct execution execution = {.command = &row,
                                        .argv = argv,
                                        .argc = sizeof(argv) / sizeof(*argv),
                                        .hash = key_hash(key),
                                        .session = &fake->worker.peer_session,
                                        .answer = &answer,
                                        .protocol = 2,
                                        .slot = slot_of_key(key)};
    ck_assert_int_eq(execute_in_slot(&fake->worker, &execution), EXECUTED);

    ck_assert(!disks_refuse_data(&fake->node));
    buf_append(&answer.bytes, "", 1);
    ck_assert_msg(strstr(buf_head(&answer.bytes), disks[_i / 2].error) != NULL, "%s",
                  buf_head(&answer.bytes));
    ck_assert_str_eq(fake_get(slot_keys(&fake->node.slots[execution.slot]), "key"), "");
    answer_deinit(&answer);
    script_worker_destroy(&fake->worker);
    fake_node_destroy(fake);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("write_checks");
    TCase *tests = tcase_create("write_checks");
    tcase_set_timeout(tests, 60);
    tcase_add_loop_test(tests,
                        a_script_hears_of_the_disk_that_refused_it_although_that_has_recovered, 0,
                        2 * sizeof(disks) / sizeof(*disks));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
