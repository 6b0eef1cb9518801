/* A command whose reply another thread gives: asked of a node that is put together in memory, of
 * which no thread runs. */
#include "node/requests/replies/async_reply.h"

#include "node/commands/call.h"
#include "node/requests/client/dispatch.h"
#include "node/requests/execute/execute.h"
#include "node/requests/machine/connection.h"
#include "node/requests/machine/request.h"
#include "node/requests/replies/replies.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct fake_node *fake;
static struct worker *worker;
static struct connection *client;
static struct async_reply *pending;

static void begin_late(struct call *call)
{
    pending = async_reply_begin(call);
    if (pending == NULL) {
        reply_error(call->reply, "ERR refused");
    }
}

static void answer_now(struct call *call)
{
    reply_ok(call->reply);
}

static const struct command late_command = {.name = "late",
                                            .arity = 1,
                                            .flags = COMMAND_LOADING,
                                            .route = ROUTE_LOCAL,
                                            .handler = begin_late};
static const struct command now_command = {.name = "now",
                                           .arity = 1,
                                           .flags = COMMAND_LOADING,
                                           .route = ROUTE_LOCAL,
                                           .handler = answer_now};

static void setup(void)
{
    fake = fake_node_create();
    worker = &fake->worker;
    client = calloc(1, sizeof(*client));
    ck_assert_ptr_nonnull(client);
    client->worker = worker;
    client->session.access = ACCESS_ANY;
    client->session.protocol = 2;
    atomic_store(&worker->woken, true); /* so that nobody writes to a loop */
}

static void teardown(void)
{
    async_replies_collect(worker);
    if (client != NULL) {
        ck_assert_ptr_null(client->first);
        buf_deinit(&client->out);
        free(client);
    }
    fake_node_destroy(fake);
}

static void run(const struct command *command)
{
    struct bytes name = bytes_of(command->name);
    struct prepared prepared = {
        .command = command, .argv = &name, .request = {.count = 1}, .slot = FRAME_NO_SLOT};
    worker_begin(worker);
    dispatch(client, &prepared);
    replies_seal(client);
}

static void expect(const char *answers)
{
    ck_assert(bytes_equal(buf_bytes(&client->out), bytes_of(answers)));
    buf_reset(&client->out, 0);
}

static void give(const char *reply)
{
    buf_append_text(&pending->bytes, reply);
    async_reply_give(pending);
    async_replies_collect(worker);
}

START_TEST(the_client_waits_for_it_and_is_answered_in_order)
{
    run(&now_command);
    run(&late_command);
    expect("+OK\r\n");
    ck_assert(client->session.halted); /* what the client sends next is not begun */
    async_replies_collect(worker);
    expect("");
    give("+LATE\r\n");
    expect("+LATE\r\n");
    ck_assert(!client->session.halted);
    run(&now_command);
    expect("+OK\r\n");
}
END_TEST

START_TEST(a_client_that_is_gone_gets_nothing)
{
    run(&late_command);
    client->first->connection = NULL; /* as connection_close has it */
    free(client);
    client = NULL;
    give("+LATE\r\n");
}
END_TEST

START_TEST(a_client_that_wants_no_replies_gets_none)
{
    client->session.reply_mode = REPLY_OFF;
    run(&late_command);
    give("+LATE\r\n");
    client->session.reply_mode = REPLY_ON;
    run(&now_command);
    expect("+OK\r\n");
}
END_TEST

START_TEST(another_node_is_answered_at_once)
{
    const struct bytes name = bytes_of(late_command.name);
    struct answer answer = {0};
    const struct execution execution = {.command = &late_command,
                                        .argv = &name,
                                        .argc = 1,
                                        .session = &worker->peer_session,
                                        .answer = &answer,
                                        .protocol = 2};
    ck_assert_int_eq(execute_local(worker, &execution), EXECUTED);
    ck_assert_ptr_null(pending);
    ck_assert(bytes_equal(buf_bytes(&answer.bytes), bytes_of("-ERR refused\r\n")));
    answer_deinit(&answer);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("async_reply");
    TCase *tcase = tcase_create("async_reply");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, the_client_waits_for_it_and_is_answered_in_order);
    tcase_add_test(tcase, a_client_that_is_gone_gets_nothing);
    tcase_add_test(tcase, a_client_that_wants_no_replies_gets_none);
    tcase_add_test(tcase, another_node_is_answered_at_once);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
