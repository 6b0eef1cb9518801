/* Who gets a broadcast, and when. The test ends each request itself. */
#include "link_fixture.h"
#include "node/bus/broadcast.h"
#include "node/bus/links.h"

static struct fixture *fixture;
static struct links links;
static struct broadcast *broadcast;
static struct buf events; /* w: written, r: a reply, f: a failure, l: left */

static bool write_ping(struct recipient *recipient, struct reply_writer *writer, uint64_t now_ms)
{
    (void)now_ms;
    buf_append_text(recipient->broadcast->owner, "w");
    reply_bulk_text(writer, "ping");
    return true;
}

static void take_reply(struct recipient *recipient, const struct bytes *reply)
{
    buf_append_text(recipient->broadcast->owner, reply != NULL ? "r" : "f");
}

static void left(struct recipient *recipient)
{
    buf_append_text(recipient->broadcast->owner, "l");
}

static const struct broadcast_type pings = {.recipient_size = sizeof(struct recipient),
                                            .timeout_ms = LIMIT_MS,
                                            .write = write_ping,
                                            .take_reply = take_reply,
                                            .left = left};

static void start(void)
{
    fixture = setup();
    links = (struct links){.trunks = {.node = &fixture->node, .transports = &fixture->transports}};
    broadcast = broadcast_create(&pings, &links, &events);
}

static void stop(void)
{
    broadcast_destroy(broadcast);
    links_close(&links);
    buf_deinit(&events);
    teardown(fixture);
}

/* This node, which is up, and the fixture's peer. */
static struct view *view_with_peer(uint64_t epoch, enum node_status status)
{
    const struct view *own = fixture->node.view;
    struct view *view = view_clone(own);
    struct view_node peer = own->nodes[0];
    peer.id = fixture->peer->id;
    peer.status = status;
    view->epoch = epoch;
    ck_assert_int_eq(view_put_node(view, &peer), TORC_OK);
    ck_assert_int_eq(view_seal(view), TORC_OK);
    return view;
}

static void follow(uint64_t epoch, enum node_status status)
{
    struct view *view = view_with_peer(epoch, status);
    broadcast_follow_view(broadcast, view, TO_OTHERS_ALIVE);
    view_release(view);
}

#define EXPECT_EVENTS(text) ck_assert(bytes_equal(buf_bytes(&events), BYTES_LITERAL(text)))

static size_t count_recipients(enum node_status status, enum broadcast_scope scope)
{
    struct view *view = view_with_peer(2, status);
    struct recipients all = {.node = &fixture->node, .view = view, .scope = scope};
    size_t count = 0;
    while (recipients_next(&all)) {
        ck_assert_ptr_eq(all.peer, node_id_equal(all.id, &fixture->node.id) ? NULL : fixture->peer);
        count++;
    }
    view_release(view);
    return count;
}

START_TEST(the_scope_says_who_gets_it)
{
    ck_assert_uint_eq(count_recipients(NODE_UP, TO_ALL_UP), 2);
    ck_assert_uint_eq(count_recipients(NODE_SYNCING, TO_ALL_UP), 1);
    ck_assert_uint_eq(count_recipients(NODE_UP, TO_OTHERS_UP), 1);
    ck_assert_uint_eq(count_recipients(NODE_SYNCING, TO_OTHERS_UP), 0);
    ck_assert_uint_eq(count_recipients(NODE_SYNCING, TO_OTHERS_ALIVE), 1);
    ck_assert_uint_eq(count_recipients(NODE_DOWN, TO_OTHERS_ALIVE), 0);
}
END_TEST

START_TEST(one_request_is_in_flight_and_a_failure_delays_the_next)
{
    const uint64_t now_ms = clock_monotonic_ms();
    struct frame frame = {0};
    size_t used = 0;
    follow(2, NODE_UP);
    broadcast_send(broadcast, now_ms);
    broadcast_send(broadcast, now_ms);
    EXPECT_EVENTS("w");
    TURN_UNTIL(fixture, peer_accepts(fixture));
    TURN_UNTIL(fixture, peer_reads(fixture, &frame, &used));
    peer_welcomes(fixture, 2);
    TURN_UNTIL(fixture,
               (transports_send(&fixture->transports), peer_reads(fixture, &frame, &used)));
    ck_assert(bytes_equal(frame.payload, BYTES_LITERAL("$4\r\nping\r\n")));
    peer_responds(fixture, frame.id, RESPONSE_DONE, "+PONG\r\n");
    TURN_UNTIL(fixture, broadcast->in_flight == 0);

    broadcast_send(broadcast, now_ms);
    links_expire(&links, now_ms + 10 * LIMIT_MS);
    broadcast_send(broadcast, now_ms);
    EXPECT_EVENTS("wrwf");
    broadcast_send(broadcast, clock_monotonic_ms() + BROADCAST_RETRY_MS);
    ck_assert_int_eq(buf_head(&events)[4], 'w');
}
END_TEST

START_TEST(a_node_that_is_down_gets_nothing_until_it_is_back)
{
    const uint64_t later_ms = clock_monotonic_ms() + 10 * LIMIT_MS;
    follow(2, NODE_UP);
    broadcast_send(broadcast, later_ms);
    follow(3, NODE_DOWN);
    broadcast_send(broadcast, later_ms);
    EXPECT_EVENTS("wfl");
    follow(4, NODE_SYNCING);
    broadcast_send(broadcast, later_ms);
    EXPECT_EVENTS("wflw");
}
END_TEST

START_TEST(a_request_may_outlive_its_broadcast)
{
    follow(2, NODE_UP);
    broadcast_send(broadcast, clock_monotonic_ms());
    broadcast_destroy(broadcast);
    broadcast = NULL;
    links_close(&links);
    EXPECT_EVENTS("w");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("bus/broadcast");
    TCase *tests = tcase_create("broadcast");
    tcase_add_checked_fixture(tests, start, stop);
    tcase_set_timeout(tests, 30);
    tcase_add_test(tests, the_scope_says_who_gets_it);
    tcase_add_test(tests, one_request_is_in_flight_and_a_failure_delays_the_next);
    tcase_add_test(tests, a_node_that_is_down_gets_nothing_until_it_is_back);
    tcase_add_test(tests, a_request_may_outlive_its_broadcast);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
