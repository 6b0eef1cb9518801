/* Calls for which the program does not wait, or waits late. Run under ThreadSanitizer too. */
#include "tests/unit/client/support/script.h"
#include "torc/torc.h"

#include <check.h>
#include <poll.h>
#include <semaphore.h>

#define CALL_COUNT 10
#define TIMEOUT_MS 200

static struct fake server;
static struct torc *torc;

static void set_up(void)
{
    begin_script(false);
    fake_start(&server, answer, NULL);
    torc = connect_to(&server, &(struct torc_options){.timeout_ms = 3600000});
}

static void tear_down(void)
{
    torc_close(torc);
    fake_stop(&server);
}

static unsigned counter(void)
{
    pthread_mutex_lock(&script.lock);
    const unsigned count = script.counter;
    pthread_mutex_unlock(&script.lock);
    return count;
}

START_TEST(a_reply_that_came_in_time_is_delivered_after_the_deadline)
{
    /* With an event loop, no thread of the library reads meanwhile. */
    struct pollfd loop = {.fd = torc_fd(torc), .events = POLLIN};
    const struct torc_call_options options = {.timeout_ms = TIMEOUT_MS};
    struct torc_future *future =
        torc_submit_with(torc, &options, 2, (const char *[]){"INCR", KEY}, NULL);
    while (counter() == 0) {
        (void)poll(NULL, 0, 1);
    }
    /* The server has one thread: when it greets another client, it has sent that reply. */
    torc_close(connect_to(&server, NULL));
    (void)poll(NULL, 0, TIMEOUT_MS + 50);
    ck_assert_int_eq(poll(&loop, 1, 0), 1);
    redisReply *reply;
    ck_assert_msg(torc_wait(future, -1, &reply) == 0, "%s", torc_error(torc));
    ck_assert_int_eq(reply->integer, 1);
    torc_reply_free(reply);
    torc_future_free(future);
}
END_TEST

START_TEST(futures_are_sent_and_retried_while_the_program_works)
{
    struct torc_future *futures[CALL_COUNT];
    refuse_next("-TRYAGAIN later\r\n");
    for (size_t i = 0; i < CALL_COUNT; i++) {
        futures[i] = torc_submit(torc, "INCR key%d", (int)i);
    }
    for (size_t i = 0; i < CALL_COUNT; i++) {
        while (!torc_future_done(futures[i])) {
            (void)poll(NULL, 0, 1);
        }
        torc_future_free(futures[i]);
    }
    ck_assert_uint_eq(counter(), CALL_COUNT);
}
END_TEST

enum ending { GOES_ON_WORKING, CLOSES, CLOSES_WITH_A_LOOP, ENDING_COUNT };

START_TEST(the_command_of_a_freed_future_is_executed)
{
    if (_i == CLOSES_WITH_A_LOOP) {
        ck_assert_int_ge(torc_fd(torc), 0);
    }
    refuse_next("-TRYAGAIN later\r\n");
    for (int i = 0; i < CALL_COUNT; i++) {
        torc_future_free(torc_submit(torc, "INCR key%d", i));
    }
    while (_i == GOES_ON_WORKING && counter() < CALL_COUNT) {
        (void)poll(NULL, 0, 1);
    }
    torc_close(torc);
    torc = NULL;
    ck_assert_uint_eq(counter(), CALL_COUNT);
}
END_TEST

static void post_timeout(struct torc *handle, int error, redisReply *reply, void *called)
{
    (void)handle;
    (void)reply;
    ck_assert_int_eq(error, TORC_ETIMEOUT);
    sem_post(called);
}

START_TEST(a_callback_hears_of_a_timeout_without_a_further_event)
{
    const struct torc_call_options options = {.timeout_ms = 20};
    sem_t called;
    sem_init(&called, 0, 0);
    script.silent = true;
    ck_assert_int_eq(torc_async_with(torc, &options, post_timeout, &called, 2,
                                     (const char *[]){"GET", KEY}, NULL),
                     0);
    ck_assert_int_eq(sem_wait(&called), 0);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("futures");
    tcase_add_checked_fixture(tests, set_up, tear_down);
    tcase_add_test(tests, a_reply_that_came_in_time_is_delivered_after_the_deadline);
    tcase_add_test(tests, futures_are_sent_and_retried_while_the_program_works);
    tcase_add_loop_test(tests, the_command_of_a_freed_future_is_executed, 0, ENDING_COUNT);
    tcase_add_test(tests, a_callback_hears_of_a_timeout_without_a_further_event);
    Suite *suite = suite_create("client/futures");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
