#include "node/os/net.h"

#include <check.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool is_old_kernel;

int setsockopt(int fd, int level, int name, const void *value, socklen_t size)
{
    if (is_old_kernel && level == IPPROTO_TCP && name == TCP_RTO_MAX_MS) {
        errno = ENOPROTOOPT;
        return -1;
    }
    return (int)syscall(SYS_setsockopt, fd, level, name, value, size);
}

static int option(int fd, int level, int name)
{
    int value = -1;
    socklen_t size = sizeof(value);
    return getsockopt(fd, level, name, &value, &size) == 0 ? value : -errno;
}

START_TEST(sockets_are_prompt_and_only_the_bus_retransmits_each_second)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(option(fd, IPPROTO_TCP, TCP_NODELAY), 0);
    const int usual_retry_ms = option(fd, IPPROTO_TCP, TCP_RTO_MAX_MS);
    net_tune(fd);
    ck_assert_int_ne(option(fd, IPPROTO_TCP, TCP_NODELAY), 0);
    ck_assert_int_eq(option(fd, SOL_SOCKET, SO_KEEPALIVE), 1);
    ck_assert_int_eq(option(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS), 1);
    /* A lower value would end a client's connection after a short outage. */
    ck_assert_int_eq(option(fd, IPPROTO_TCP, TCP_RTO_MAX_MS), usual_retry_ms);
    net_tune_bus(fd);
    int retry_ms = option(fd, IPPROTO_TCP, TCP_RTO_MAX_MS);
    ck_assert(retry_ms == NET_RETRY_MS_MAX || retry_ms == -ENOPROTOOPT); /* an older kernel */
    close(fd);
}
END_TEST

START_TEST(a_dead_bus_connection_ends_within_a_minute_also_on_an_old_kernel)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    is_old_kernel = true;
    net_tune_bus(fd);
    is_old_kernel = false;
    const int probing_seconds =
        option(fd, IPPROTO_TCP, TCP_KEEPCNT) * option(fd, IPPROTO_TCP, TCP_KEEPINTVL);
    ck_assert_int_le(option(fd, IPPROTO_TCP, TCP_KEEPIDLE) + probing_seconds, 60);
    ck_assert_int_gt(option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT), 0);
    ck_assert_int_le(option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT), 60000);
    close(fd);
}
END_TEST

START_TEST(loopback_is_told_from_other_addresses)
{
    const char *const loopback[] = {"127.0.0.1", "127.0.1.1", "::1"};
    const char *const others[] = {"128.0.0.1", "10.0.0.127", "::2", "7f00::1"};
    struct gossip_address address;
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(net_parse_address(loopback[i], 1, &address), 0);
        ck_assert_msg(net_is_loopback(&address), "%s", loopback[i]);
    }
    for (size_t i = 0; i < 4; i++) {
        ck_assert_int_eq(net_parse_address(others[i], 1, &address), 0);
        ck_assert_msg(!net_is_loopback(&address), "%s", others[i]);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("net");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, sockets_are_prompt_and_only_the_bus_retransmits_each_second);
    tcase_add_test(tests, a_dead_bus_connection_ends_within_a_minute_also_on_an_old_kernel);
    tcase_add_test(tests, loopback_is_told_from_other_addresses);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
