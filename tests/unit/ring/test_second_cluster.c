/* When a lone node stops serving for another cluster's pings, and when it serves again. */
#include "ring/gossip/second_cluster.h"

#include "ring/gossip/gossip_message.h"

#include <check.h>

#define OTHER_TAG 77u

static struct second_cluster second;
static const struct gossip_address sender = {.ip = {[15] = 2}, .port = 2};
static const uint64_t starts_ms[] = {0, 987654321}; /* a monotonic clock may start anywhere */

static void setup(void)
{
    second = (struct second_cluster){0};
}

static struct buf encode(enum gossip_type type, uint8_t subject)
{
    const struct gossip_message message = {
        .type = type, .sender = {.id = {{2}}, .incarnation = 1}, .subject = {{subject}}};
    struct buf datagram = {0};
    gossip_message_encode(&message, OTHER_TAG, &datagram);
    return datagram;
}

static void hear(enum gossip_type type, uint8_t subject, uint64_t now_ms)
{
    struct buf datagram = encode(type, subject);
    second_cluster_hear(&second, &sender, buf_bytes(&datagram), now_ms);
    buf_deinit(&datagram);
}

static void ping(uint64_t now_ms)
{
    hear(GOSSIP_PING, 1, now_ms);
}

static bool must_stop(uint64_t now_ms)
{
    return second_cluster_must_stop(&second, now_ms);
}

START_TEST(a_second_of_pings_stops_it_until_a_minute_of_silence)
{
    const uint64_t start_ms = starts_ms[_i];
    ck_assert(!must_stop(start_ms));
    ping(start_ms + 100);
    ping(start_ms + 600);
    ping(start_ms + 1099);
    ck_assert(!must_stop(start_ms + 1100));
    ping(start_ms + 1100);
    ck_assert(must_stop(start_ms + 1100));
    ck_assert(must_stop(start_ms + 61099));
    ck_assert(!must_stop(start_ms + 61100));
}
END_TEST

START_TEST(a_short_burst_stops_nothing)
{
    for (uint64_t now_ms = 1000; now_ms < 2000; now_ms++) {
        ping(now_ms);
    }
    for (uint64_t now_ms = 2000; now_ms < 70000; now_ms += 100) {
        ck_assert(!must_stop(now_ms));
    }
}
END_TEST

START_TEST(rare_pings_stop_nothing)
{
    for (uint64_t now_ms = 0; now_ms < 100000; now_ms += 2000) {
        ping(now_ms);
        ck_assert(!must_stop(now_ms));
    }
}
END_TEST

START_TEST(two_lost_pings_end_no_series)
{
    ping(1000);
    ping(2500);
    ck_assert(must_stop(2500));
}
END_TEST

START_TEST(each_ping_begins_the_minute_anew)
{
    ping(1000);
    ping(2000);
    ping(61999);
    ck_assert(must_stop(121998));
    ck_assert(!must_stop(121999));
}
END_TEST

START_TEST(after_the_minute_it_takes_a_second_again)
{
    ping(1000);
    ping(2000);
    ping(62000);
    ck_assert(!must_stop(62000));
    ping(63000);
    ck_assert(must_stop(63000));
}
END_TEST

START_TEST(it_knows_whose_address_it_has)
{
    hear(GOSSIP_PING, 7, 1000);
    hear(GOSSIP_PING_REQUEST, 8, 1500);
    ck_assert_uint_eq(second.member.bytes[0], 7);
    ck_assert_uint_eq(second.sender.port, sender.port);
}
END_TEST

START_TEST(answers_and_damaged_datagrams_do_not_count)
{
    struct buf datagram = encode(GOSSIP_PING, 1);
    for (uint64_t now_ms = 0; now_ms <= 2000; now_ms += 500) {
        hear(GOSSIP_ACK, 2, now_ms);
        for (size_t size = 0; size < buf_size(&datagram); size++) {
            const struct bytes part = {buf_head(&datagram), size};
            second_cluster_hear(&second, &sender, part, now_ms);
        }
    }
    ck_assert(!must_stop(2000));
    buf_deinit(&datagram);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("second_cluster");
    TCase *tests = tcase_create("second_cluster");
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_loop_test(tests, a_second_of_pings_stops_it_until_a_minute_of_silence, 0, 2);
    tcase_add_test(tests, a_short_burst_stops_nothing);
    tcase_add_test(tests, rare_pings_stop_nothing);
    tcase_add_test(tests, two_lost_pings_end_no_series);
    tcase_add_test(tests, each_ping_begins_the_minute_anew);
    tcase_add_test(tests, after_the_minute_it_takes_a_second_again);
    tcase_add_test(tests, it_knows_whose_address_it_has);
    tcase_add_test(tests, answers_and_damaged_datagrams_do_not_count);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
