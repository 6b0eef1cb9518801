/* Two workers connect to each other at once, and only one of their trunks is welcomed. */
#include "tests/unit/bus/link_fixture.h"

#include <poll.h>

#define LOWER_ID 1 /* than the peer's */
#define HIGHER_ID 3

/* The fixture's `connection` is the peer's end of the trunk that the node has opened. */
struct crossing {
    struct fixture *fixture;
    int opened;   /* the peer's end of the trunk that the peer has opened */
    int accepted; /* the node's end of that trunk */
    struct hello hello;
};

/* Both sides have connected, and neither has sent its hello. */
static struct crossing connect_both(uint8_t id)
{
    struct fixture *fixture = setup();
    fixture->node.id.bytes[0] = id;
    fixture->trunks.accept = accept_no_channel;
    struct gossip_address address;
    ck_assert(peer_address(fixture->peer, &address));
    struct crossing crossing = {.fixture = fixture, .hello = {.generation = address.port}};
    ck_assert_int_eq(net_connect(&address, &crossing.opened), TORC_OK);
    TURN_UNTIL(fixture, peer_accepts(fixture));
    crossing.accepted = fixture->connection;
    ck_assert(!link_is_open(&fixture->link));
    struct pollfd listener = {.fd = fixture->listener, .events = POLLIN};
    ck_assert_int_eq(poll(&listener, 1, LIMIT_MS), 1); /* a turn would send the hello */
    ck_assert(peer_accepts(fixture));
    return crossing;
}

static void send_own_hello(const struct crossing *crossing)
{
    struct fixture *fixture = crossing->fixture;
    struct frame frame;
    size_t used = 0;
    TURN_UNTIL(fixture, peer_reads(fixture, &frame, &used));
    ck_assert_uint_eq(frame.kind, FRAME_HELLO);
}

static void take_peer_hello(const struct crossing *crossing)
{
    struct fixture *fixture = crossing->fixture;
    trunks_accept(&fixture->trunks, fixture->peer, &crossing->hello, crossing->accepted, NULL);
    turn(fixture);
}

/* What the peer could read now; 0 = the node has closed the socket; negative = nothing. */
static ssize_t readable(int fd)
{
    char bytes[256];
    return recv(fd, bytes, sizeof(bytes), MSG_PEEK | MSG_DONTWAIT);
}

static ssize_t welcome_size(void)
{
    struct buf welcome = {0};
    welcome_encode(&welcome, &(struct welcome){0});
    const ssize_t size = (ssize_t)buf_size(&welcome);
    buf_deinit(&welcome);
    return size;
}

/* The node's link has moved to the peer's trunk, so its channel follows the welcome. */
static void expect_node_gives_way(const struct crossing *crossing)
{
    struct fixture *fixture = crossing->fixture;
    TURN_UNTIL(fixture, readable(crossing->opened) > welcome_size());
    TURN_UNTIL(fixture, readable(fixture->connection) == 0);
    ck_assert_int_eq(fixture->link.state, LINK_GREETING);
}

static void end(const struct crossing *crossing)
{
    close(crossing->opened);
    trunks_close(&crossing->fixture->trunks);
    teardown(crossing->fixture);
}

START_TEST(test_the_higher_id_gives_way)
{
    const struct crossing crossing = connect_both(HIGHER_ID);
    send_own_hello(&crossing);
    take_peer_hello(&crossing);
    expect_node_gives_way(&crossing);
    end(&crossing);
}
END_TEST

START_TEST(test_the_lower_id_gives_way_if_its_hello_is_unsent)
{
    const struct crossing crossing = connect_both(LOWER_ID);
    take_peer_hello(&crossing);
    expect_node_gives_way(&crossing);
    end(&crossing);
}
END_TEST

static struct crossing delay_welcome(void)
{
    const struct crossing crossing = connect_both(LOWER_ID);
    send_own_hello(&crossing);
    take_peer_hello(&crossing);
    ck_assert_int_lt(readable(crossing.opened), 0);
    ck_assert_int_lt(readable(crossing.fixture->connection), 0);
    return crossing;
}

START_TEST(test_the_lower_id_waits_until_the_peer_has_given_way)
{
    const struct crossing crossing = delay_welcome();
    struct fixture *fixture = crossing.fixture;
    ck_assert_int_eq(shutdown(crossing.opened, SHUT_WR), 0);
    TURN_UNTIL(fixture, readable(crossing.opened) == 0);
    peer_welcomes(fixture, 2);
    TURN_UNTIL(fixture, readable(fixture->connection) > 0);
    end(&crossing);
}
END_TEST

/* Behind NAT, the peer cannot tell that both trunks join the same two workers. */
START_TEST(test_a_peer_that_keeps_its_trunk_is_welcomed_too)
{
    const struct crossing crossing = delay_welcome();
    peer_welcomes(crossing.fixture, 2);
    TURN_UNTIL(crossing.fixture, readable(crossing.opened) == welcome_size());
    TURN_UNTIL(crossing.fixture, readable(crossing.fixture->connection) > 0);
    end(&crossing);
}
END_TEST

START_TEST(test_the_peer_is_welcomed_if_the_own_trunk_breaks)
{
    const struct crossing crossing = delay_welcome();
    ck_assert_int_eq(shutdown(crossing.fixture->connection, SHUT_WR), 0);
    TURN_UNTIL(crossing.fixture, readable(crossing.opened) == welcome_size());
    end(&crossing);
}
END_TEST

START_TEST(test_the_peer_is_welcomed_if_the_own_trunk_gets_no_answer)
{
    const struct crossing crossing = delay_welcome();
    trunks_tick(&crossing.fixture->trunks, clock_monotonic_ms() + 60000);
    TURN_UNTIL(crossing.fixture, readable(crossing.opened) == welcome_size());
    end(&crossing);
}
END_TEST

/* The peer has given up the first trunk, but this node has not heard of that. */
START_TEST(test_an_open_trunk_delays_no_welcome)
{
    const struct crossing crossing = connect_both(LOWER_ID);
    send_own_hello(&crossing);
    peer_welcomes(crossing.fixture, 2);
    TURN_UNTIL(crossing.fixture, readable(crossing.fixture->connection) > 0);
    take_peer_hello(&crossing);
    TURN_UNTIL(crossing.fixture, readable(crossing.opened) == welcome_size());
    end(&crossing);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("trunks");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_the_higher_id_gives_way);
    tcase_add_test(tests, test_the_lower_id_gives_way_if_its_hello_is_unsent);
    tcase_add_test(tests, test_the_lower_id_waits_until_the_peer_has_given_way);
    tcase_add_test(tests, test_a_peer_that_keeps_its_trunk_is_welcomed_too);
    tcase_add_test(tests, test_the_peer_is_welcomed_if_the_own_trunk_breaks);
    tcase_add_test(tests, test_the_peer_is_welcomed_if_the_own_trunk_gets_no_answer);
    tcase_add_test(tests, test_an_open_trunk_delays_no_welcome);
    tcase_set_timeout(tests, 60);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
