/* A connection breaks while the thread that has written to it is still in its system call. */
#include "tests/unit/client/support/script.h"

#include <check.h>
#include <semaphore.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static _Thread_local bool is_slow; /* this thread's next send returns only after a shutdown */
static sem_t was_shut_down;

static ssize_t end_send(ssize_t size)
{
    if (is_slow) {
        is_slow = false;
        ck_assert_int_eq(sem_wait(&was_shut_down), 0);
    }
    return size;
}

ssize_t send(int fd, const void *buf, size_t n, int flags)
{
    return end_send(syscall(SYS_sendto, fd, buf, n, flags, NULL, 0));
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    return end_send(syscall(SYS_sendmsg, fd, message, flags));
}

int shutdown(int fd, int how)
{
    (void)sem_post(&was_shut_down);
    return (int)syscall(SYS_shutdown, fd, how);
}

static void ignore_reply(struct torc *torc, int error, redisReply *reply, void *context)
{
    (void)torc;
    (void)error;
    (void)reply;
    (void)context;
}

/* Answers no GET, and closes the connection at an INCR. */
static bool count_and_close(struct fake *fake, unsigned connection,
                            const struct arguments *arguments, struct buf *out)
{
    _Atomic(unsigned) *count = fake->context;
    (void)connection;
    if (fake_introduce(arguments, NULL, out) || !fake_said(arguments, 0, "incr")) {
        return true;
    }
    (*count)++;
    return false;
}

START_TEST(a_write_that_was_sent_is_not_repeated)
{
    const struct torc_options options = {.timeout_ms = 60000};
    _Atomic(unsigned) count = 0;
    struct fake node;
    ck_assert_int_eq(sem_init(&was_shut_down, 0, 0), 0);
    fake_start(&node, count_and_close, &count);
    struct torc *torc = connect_to(&node, &options);
    /* The library's thread waits for this reply, and so sees the connection break. */
    ck_assert_int_eq(torc_async(torc, ignore_reply, NULL, "GET other"), 0);
    is_slow = true;
    ck_assert_ptr_null(torc_command(torc, "INCR " KEY));
    ck_assert_int_eq(torc_error_code(torc), TORC_ECLOSED);
    ck_assert_uint_eq(count, 1);
    torc_close(torc);
    fake_stop(&node);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("slow_send");
    tcase_add_test(tests, a_write_that_was_sent_is_not_repeated);
    Suite *suite = suite_create("client/slow_send");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
