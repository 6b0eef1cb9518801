/* A transaction over two slots, at a node that is put together in memory. The other slot's node
 * never answers. */
#include "base/error.h"
#include "node/os/clock.h"
#include "node/requests/execute/write_checks.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/request.h"
#include "node/requests/machine/requester.h"
#include "node/requests/replies/replies.h"
#include "node/resp/request_text.h"
#include "node/transactions/batch/batch.h"
#include "node/transactions/commit/coordinator.h"
#include "node/transactions/commit/slot_steps.h"
#include "node/transactions/multi/transaction.h"
#include "node/transactions/plan/transaction_plan.h"
#include "replication/copy_lock.h"
#include "ring/slot.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <ev.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define KEY_SIZE 16

static struct fake_node *fake;
static struct worker *worker;
static char own_key[KEY_SIZE], remote_key[KEY_SIZE];
static struct link *remote_link; /* nothing leaves it */

static struct slot *slot_of(const char *key)
{
    return &fake->node.slots[slot_of_key(bytes_of(key))];
}

static void find_key(char key[KEY_SIZE], bool served_here)
{
    unsigned number = 0;
    do {
        snprintf(key, KEY_SIZE, "key%u", number++);
    } while (slot_serves(slot_of(key)) != served_here);
}

static void setup(void)
{
    const struct fake_view view = {.epoch = 5, .status = {NODE_UP, NODE_UP, NODE_DOWN}};
    fake = fake_node_create();
    worker = &fake->worker;
    fake_give_lease(fake);
    (void)fake_bus_open(fake);
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    worker_follow_view(worker);
    atomic_store(&fake->node.feature_level, FEATURE_LEVEL);
    atomic_store(&fake->node.config.proxy_timeout_ms, FAKE_LONG_MS);
    find_key(own_key, true);
    find_key(remote_key, false);
    remote_link = links_get(worker->links, fake_peer(fake, 1));
    remote_link->state = LINK_GREETING;
    peer_retain(remote_link->peer);
}

static void teardown(void)
{
    links_close(worker->links);
    requests_abandon(worker);
    coordinators_destroy(worker);
    bus_connection_close(worker->bus_connections);
    ev_loop_destroy(worker->loop);
    worker->loop = NULL;
    fake_node_destroy(fake);
}

/* MULTI; INCR own_key; INCR remote_key; EXEC. */
static void begin_transaction(void)
{
    const struct command *incr = command_find(fake->node.commands, BYTES_LITERAL("incr"));
    struct transaction *batch = transaction_create();
    const char *const keys[] = {own_key, remote_key};
    for (size_t i = 0; i < 2; i++) {
        const struct bytes words[] = {BYTES_LITERAL("INCR"), bytes_of(keys[i])};
        ck_assert_int_eq(transaction_queue(batch, incr, words, 2), TORC_OK);
    }
    size_t argc = 0;
    struct bytes *argv =
        transaction_arguments(batch, batch_name(batch->flags, transaction_has_keys(batch)), &argc);
    struct request *request = request_create(worker, &client_requester);
    request->command = command_find(fake->node.commands, argv[0]);
    request->slot = slot_of_key(bytes_of(own_key));
    request->protocol = 2;
    request_append(&request->text, argc, argv);
    free(argv);
    transaction_destroy(batch);
    ck_assert(transaction_coordinate(request));
}

static bool is_any(void *context, const struct link_request *request)
{
    (void)context;
    (void)request;
    return true;
}

static void turn(void)
{
    usleep(1000);
    coordinators_go_on(worker);
}

static void turn_until_next_request(void)
{
    const uint64_t sent = buf_size(&remote_link->out);
    while (buf_size(&remote_link->out) == sent) {
        turn();
    }
}

/* The other slot gets its abort at once, so the attempt must not go on when the home slot is free
 * again. */
START_TEST(a_silent_attempt_is_undone_although_the_home_slot_was_busy)
{
    struct slot *home = slot_of(own_key);
    begin_transaction();
    turn_until_next_request();
    link_give_up(remote_link, is_any, NULL); /* the second attempt asks for no early votes */
    turn_until_next_request();
    ck_assert_uint_eq(worker->stats.transactions_restarted, 1);
    ck_assert_str_eq(fake_get(home->keys, own_key), "1");

    ck_assert(slot_try_lock(home));
    slot_is_long(home);
    turn_until_next_request(); /* the abort */
    slot_unlock_long(home);
    while (copy_has_writer(&home->copy)) {
        turn();
    }
    for (int i = 0; i < 50; i++) { /* several looks, while that attempt's requests are unanswered */
        turn();
        ck_assert(!copy_has_writer(&home->copy));
    }
    link_give_up(remote_link, is_any, NULL);
    turn_until_next_request();
    ck_assert_str_eq(fake_get(home->keys, own_key), "1");
    ck_assert_uint_eq(worker->stats.transactions_restarted, 2);
}
END_TEST

/* A release wakes its waiters only once, and before the slot is unlocked. */
START_TEST(a_queued_transaction_looks_again_if_the_released_slot_was_busy)
{
    struct slot *home = slot_of(own_key);
    struct lock_request older = {.name = {.run = 1, .number = 1}};
    uint64_t hold;
    worker_begin(worker);
    ck_assert_int_eq(slot_lock_for(worker, home, &older, &hold), HOLD_GRANTED);
    begin_transaction();
    while (!copy_has_queue(&home->copy)) {
        turn();
    }

    ck_assert(slot_try_lock(home));
    slot_is_long(home);
    slot_release(worker, home, &older.name);
    requests_tick(worker, clock_monotonic_ms());
    turn();
    slot_unlock_long(home);
    ck_assert(!copy_has_writer(&home->copy));
    turn();
    ck_assert(copy_has_writer(&home->copy));
}
END_TEST

/* Gives each step of the round the reply for its slot. */
static enum plan_state answer_round(struct plan *plan, const char *own, const char *remote)
{
    for (struct step *step = plan_steps(plan); step != NULL; step = step->next) {
        buf_append_text(&step->reply, step->slot == slot_of_key(bytes_of(own_key)) ? own : remote);
    }
    return plan_next(plan, worker);
}

/* _i: 0, the push has no memory; 1, it succeeds. */
START_TEST(a_move_is_undone_if_its_push_has_no_memory)
{
    const struct bytes argv[] = {BYTES_LITERAL("RPOPLPUSH"), bytes_of(own_key),
                                 bytes_of(remote_key)};
    struct transaction_clock clock = {.now_us = clock_wall_us(), .same_until_us = UINT64_MAX};
    const struct plan_origin origin = {.worker = worker,
                                       .home = slot_of_key(argv[1]),
                                       .protocol = 2,
                                       .clock = &clock,
                                       .limits = &(struct write_limits){0}};
    struct plan *plan = transaction_plan_create(&origin, argv, 3);
    ck_assert_int_eq(plan_next(plan, worker), PLAN_STEPS);
    ck_assert_int_eq(answer_round(plan, "*1\r\n$1\r\nv\r\n", "*1\r\n+none\r\n"), PLAN_STEPS);
    ck_assert_int_eq(
        answer_round(plan, "*1\r\n$1\r\nv\r\n", _i == 0 ? "*1\r\n-OOM no\r\n" : "*1\r\n:1\r\n"),
        _i == 0 ? PLAN_FAILED : PLAN_DONE);
    ck_assert_int_eq(*buf_head(plan_reply(plan)), _i == 0 ? '-' : '$');
    transaction_plan_destroy(plan);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("transactions/coordinator");
    TCase *tests = tcase_create("coordinator");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 30);
    tcase_add_test(tests, a_silent_attempt_is_undone_although_the_home_slot_was_busy);
    tcase_add_test(tests, a_queued_transaction_looks_again_if_the_released_slot_was_busy);
    tcase_add_loop_test(tests, a_move_is_undone_if_its_push_has_no_memory, 0, 2);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
