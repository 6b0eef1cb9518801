/* Requests and responses on a link, in any order, late, broken and refused. */
#include "node/security/credentials.h"
#include "node/security/datagrams.h"
#include "tests/unit/bus/link_fixture.h"

#include <linux/filter.h>
#include <sys/mman.h>

START_TEST(test_request_and_response)
{
    struct fixture *fixture = setup();
    struct test_request request;
    uint64_t id = begin(fixture, &request);
    peer_responds(fixture, id, RESPONSE_NOT_OWNER, "reply");
    TURN_UNTIL(fixture, request.done == 1);
    ck_assert_int_eq(request.result, TORC_OK);
    ck_assert_uint_eq(request.status, RESPONSE_NOT_OWNER);
    ck_assert_str_eq(request.reply, "reply");
    teardown(fixture);
    ck_assert_uint_eq(request.done, 1);
}
END_TEST

START_TEST(test_answers_in_any_order)
{
    struct fixture *fixture = setup();
    struct test_request first;
    struct test_request *requests = calloc(REQUESTS, sizeof(*requests));
    uint64_t ids[REQUESTS];
    peer_responds(fixture, begin(fixture, &first), 0, "");
    for (size_t i = 0; i < REQUESTS; i++) {
        ck_assert_int_eq(send_request(fixture, &requests[i], (uint16_t)i), TORC_OK);
    }
    transports_send(&fixture->transports);
    struct frame frame;
    size_t used = 0;
    for (size_t i = 0; i < REQUESTS; i++) {
        TURN_UNTIL(fixture, peer_reads(fixture, &frame, &used));
        ck_assert_uint_eq(frame.slot, i); /* sent in order */
        ids[i] = frame.id;
    }
    for (size_t i = 0; i < REQUESTS; i++) {
        size_t at = i * 77 % REQUESTS;
        char reply[16];
        snprintf(reply, sizeof(reply), "%zu", at);
        peer_responds(fixture, ids[at], RESPONSE_DONE, reply);
    }
    for (size_t i = 0; i < REQUESTS; i++) {
        char reply[16];
        snprintf(reply, sizeof(reply), "%zu", i);
        TURN_UNTIL(fixture, requests[i].done == 1);
        ck_assert_str_eq(requests[i].reply, reply);
    }
    free(requests);
    teardown(fixture);
}
END_TEST

START_TEST(test_late_and_foreign_answers_find_nobody)
{
    struct fixture *fixture = setup();
    struct test_request request;
    uint64_t id = begin(fixture, &request);
    link_expire(&fixture->link, 10);
    ck_assert_uint_eq(request.done, 0); /* not past its deadline */
    link_expire(&fixture->link, UINT64_MAX);
    ck_assert_uint_eq(request.done, 1);
    ck_assert_int_eq(request.result, TORC_ETIMEOUT);

    /* The next one takes the same place in the table; the late answer is not for it. */
    struct test_request next;
    ck_assert_int_eq(send_request(fixture, &next, 6), TORC_OK);
    transports_send(&fixture->transports);
    peer_responds(fixture, id, RESPONSE_DONE, "late");
    peer_responds(fixture, next.request.id, RESPONSE_DONE, "in time");
    peer_responds(fixture, next.request.id, RESPONSE_DONE, "twice");
    TURN_UNTIL(fixture, next.done == 1);
    ck_assert_str_eq(next.reply, "in time");
    ck_assert_uint_eq(request.done, 1);
    ck_assert_uint_eq((uint32_t)id, (uint32_t)next.request.id);
    teardown(fixture);
    ck_assert_uint_eq(next.done, 1);
}
END_TEST

START_TEST(test_a_later_run_of_the_node_is_elsewhere)
{
    struct fixture *fixture = setup();
    struct test_request request;
    begin(fixture, &request);
    link_expire(&fixture->link, 10);
    ck_assert_int_eq(fixture->link.state, LINK_OPEN);
    atomic_store(&fixture->peer->incarnation, 1); /* the one that has answered is 0 */
    link_expire(&fixture->link, 10);
    ck_assert_int_eq(request.result, TORC_ECLOSED);
    ck_assert_int_eq(fixture->link.state, LINK_IDLE);

    fixture->link.retry_at_ms = 0;
    ck_assert_int_eq(send_request(fixture, &request, 5), TORC_OK);
    close(fixture->connection);
    TURN_UNTIL(fixture, peer_accepts(fixture));
    peer_welcomes(fixture, 2);
    TURN_UNTIL(fixture, request.done == 1);
    ck_assert_int_eq(request.result, TORC_ECONNECT); /* it is still the old one */
    teardown(fixture);
}
END_TEST

START_TEST(test_deadlines)
{
    struct fixture *fixture = setup();
    struct test_request requests[5];
    peer_responds(fixture, begin(fixture, &requests[0]), 0, "");
    TURN_UNTIL(fixture, requests[0].done == 1);
    for (size_t i = 0; i < 5; i++) {
        ck_assert_int_eq(send_request(fixture, &requests[i], 1), TORC_OK);
        requests[i].request.deadline_ms = i % 2 == 0 ? 100 : 200;
    }
    requests[2].again = &fixture->link;
    link_expire(&fixture->link, 100);
    for (size_t i = 0; i < 5; i++) {
        ck_assert_uint_eq(requests[i].done,
                          i == 2 ? 2 : i % 2 == 0); /* 2 was sent again, in vain */
    }
    link_expire(&fixture->link, 200);
    for (size_t i = 0; i < 5; i++) {
        ck_assert_uint_eq(requests[i].done, i == 2 ? 2 : 1);
        ck_assert_int_eq(requests[i].result, TORC_ETIMEOUT);
    }
    teardown(fixture);
}
END_TEST

#ifndef TORC_TINY_LIMITS /* the sockets would take all that fits one frame */
/* The time of a request that the socket has not taken yet counts from when bytes last moved. The
 * bulk stands before the command, because a large command would be sent in parts. */
START_TEST(test_a_large_request)
{
    enum { SIZE = 64 << 20, LIMIT = 1000, PART = 8 << 20 };
    struct fixture *fixture = setup();
    struct test_request first;
    struct test_request large = {.request = {.deadline_ms = 100, .done = on_done}};
    struct test_request small = large;
    struct bytes none = {NULL, 0};
    atomic_store(&fixture->node.config.proxy_timeout_ms, LIMIT);
    peer_responds(fixture, begin(fixture, &first), 0, "");
    TURN_UNTIL(fixture, first.done == 1);
    char *command = calloc(1, SIZE);
    ck_assert_int_eq(link_send(&fixture->link, &large.request, 1, 0, (struct bytes){command, SIZE},
                               BYTES_LITERAL("large")),
                     TORC_OK);
    ck_assert_int_eq(link_send(&fixture->link, &small.request, 1, 0, none, BYTES_LITERAL("small")),
                     TORC_OK);
    transports_send(&fixture->transports);
    link_expire(&fixture->link, 500);
    ck_assert_uint_eq(large.done + small.done, 0);
    for (ssize_t got = 0, total = 0; total<PART; total += got> 0 ? got : 0) {
        turn(fixture);
        got = recv(fixture->connection, command, SIZE, 0);
    }
    link_expire(&fixture->link, 500 + LIMIT);
    link_expire(&fixture->link, 500 + 2 * LIMIT - 1);
    ck_assert_uint_eq(large.done + small.done, 0);
    link_expire(&fixture->link, 500 + 2 * LIMIT); /* the peer has read no more */
    ck_assert_int_eq(large.result, TORC_ETIMEOUT);
    ck_assert_int_eq(small.result, TORC_ETIMEOUT);
    free(command);
    teardown(fixture);
}
END_TEST
#endif

/* What the test marked so. */
static bool is_gone(void *context, const struct link_request *request)
{
    return request->deadline_ms == *(const uint64_t *)context;
}

/* Requests to a node that does not lead their slots any more: each ends, also one that is sent
 * again on the way, and their answers find nobody. */
START_TEST(test_giving_up)
{
    struct fixture *fixture = setup();
    struct test_request requests[4];
    uint64_t mark = 100;
    uint64_t id = begin(fixture, &requests[0]);
    for (size_t i = 1; i < 4; i++) {
        ck_assert_int_eq(send_request(fixture, &requests[i], 1), TORC_OK);
    }
    requests[0].request.deadline_ms = mark;
    requests[2].request.deadline_ms = mark;
    requests[2].again = &fixture->link;
    link_give_up(&fixture->link, is_gone, &mark);
    for (size_t i = 0; i < 4; i++) {
        ck_assert_uint_eq(requests[i].done, i == 2 ? 2 : i == 0);
    }
    ck_assert_int_eq(requests[0].result, TORC_ECLOSED);
    peer_responds(fixture, id, RESPONSE_DONE, "late");
    peer_responds(fixture, requests[1].request.id, RESPONSE_DONE, "in time");
    TURN_UNTIL(fixture, requests[1].done == 1);
    ck_assert_str_eq(requests[1].reply, "in time");
    ck_assert_uint_eq(requests[0].done, 1);
    ck_assert_int_eq(fixture->link.state, LINK_OPEN);
    teardown(fixture);
}
END_TEST

START_TEST(test_connection_breaks)
{
    struct fixture *fixture = setup();
    struct test_request request;
    begin(fixture, &request);
    const uint64_t closed_ms = clock_monotonic_ms();
    close(fixture->connection);
    fixture->connection = -1;
    TURN_UNTIL(fixture, request.done == 1);
    ck_assert_int_eq(request.result, TORC_ECLOSED);
    ck_assert_int_eq(fixture->link.state, LINK_IDLE);
    ck_assert_uint_gt(fixture->link.retry_at_ms, closed_ms + 10);
    fixture->link.retry_at_ms += LIMIT_MS; /* the test may be preempted for longer than the delay */
    ck_assert_int_eq(send_request(fixture, &request, 1), TORC_ECONNECT); /* too soon */

    /* A while later it connects again. */
    fixture->link.retry_at_ms = 0;
    buf_reset(&fixture->in, 0);
    peer_responds(fixture, begin(fixture, &request), 0, "back");
    TURN_UNTIL(fixture, request.done == 1);
    ck_assert_str_eq(request.reply, "back");
    teardown(fixture);
}
END_TEST

START_TEST(test_nobody_listens)
{
    struct fixture *fixture = setup();
    struct test_request request;
    close(fixture->listener);
    fixture->listener = -1;
    int result = send_request(fixture, &request, 1);
    if (result == TORC_OK) {
        TURN_UNTIL(fixture, request.done == 1);
        result = request.result;
    }
    ck_assert_int_eq(result, TORC_ECONNECT);
    teardown(fixture);
}
END_TEST

START_TEST(test_unknown_address)
{
    struct fixture *fixture = setup();
    struct test_request request;
    struct gossip_address unknown = {.port = 0};
    peer_set_address(fixture->peer, &unknown);
    ck_assert_int_eq(send_request(fixture, &request, 1), TORC_ECONNECT);
    ck_assert_uint_eq(request.done, 0);
    teardown(fixture);
}
END_TEST

/* Sends one request and has the peer answer the hello with these bytes. */
static int greet_with(struct buf *answer)
{
    struct fixture *fixture = setup();
    struct test_request request;
    ck_assert_int_eq(send_request(fixture, &request, 5), TORC_OK);
    TURN_UNTIL(fixture, peer_accepts(fixture));
    TURN_UNTIL(fixture, fixture->link.state == LINK_GREETING);
    peer_writes(fixture, answer);
    TURN_UNTIL(fixture, request.done == 1);
    teardown(fixture);
    return request.result;
}

START_TEST(test_not_welcome)
{
    struct buf out = {0};
    struct welcome other = {.version = BUS_PROTOCOL_VERSION, .node_id = {{3}}};
    struct welcome newer = {.version = BUS_PROTOCOL_VERSION + 1, .node_id = {{2}}};
    struct frame refused = {.kind = FRAME_REFUSED,
                            .flags = 0,
                            .slot = FRAME_NO_SLOT,
                            .id = 0,
                            .payload = BYTES_LITERAL("another cluster")};
    struct frame early = {.kind = FRAME_RESPONSE,
                          .flags = 0,
                          .slot = FRAME_NO_SLOT,
                          .id = 0,
                          .payload = BYTES_LITERAL("+OK\r\n")};
    frame_encode(&out, &refused);
    ck_assert_int_eq(greet_with(&out), TORC_ECONNECT);
    welcome_encode(&out, &other); /* another node has this address by now */
    ck_assert_int_eq(greet_with(&out), TORC_ECONNECT);
    welcome_encode(&out, &newer);
    ck_assert_int_eq(greet_with(&out), TORC_ECONNECT);
    frame_encode(&out, &early);
    ck_assert_int_eq(greet_with(&out), TORC_ECONNECT);
    buf_append_text(&out, "HTTP/1.1 400 Bad Request\r\n\r\n");
    ck_assert_int_eq(greet_with(&out), TORC_ECONNECT);
}
END_TEST

/* After the welcome, whatever is no response breaks the link. */
START_TEST(test_nonsense_later)
{
    for (unsigned i = 0; i < 3; i++) {
        struct fixture *fixture = setup();
        struct test_request request;
        struct buf out = {0};
        struct frame wrong = {.kind = FRAME_REQUEST,
                              .flags = 0,
                              .slot = FRAME_NO_SLOT,
                              .id = 0,
                              .payload = BYTES_LITERAL("*1\r\n")};
        uint64_t id = begin(fixture, &request);
        wrong.id = i == 0 ? id : 1u << 19; /* no such place in the table */
        wrong.kind = i == 0 ? FRAME_REQUEST : FRAME_RESPONSE;
        frame_encode(&out, &wrong);
        if (i == 2) {
            memset(buf_head(&out), 0xff, FRAME_HEADER_SIZE);
        }
        peer_writes(fixture, &out);
        TURN_UNTIL(fixture, request.done == 1);
        ck_assert_int_eq(request.result, TORC_ECLOSED);
        teardown(fixture);
    }
}
END_TEST

START_TEST(test_deinit_ends_what_is_under_way)
{
    struct fixture *fixture = setup();
    struct test_request requests[3];
    begin(fixture, &requests[0]);
    for (size_t i = 1; i < 3; i++) {
        ck_assert_int_eq(send_request(fixture, &requests[i], 1), TORC_OK);
    }
    teardown(fixture);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_uint_eq(requests[i].done, 1);
        ck_assert_int_eq(requests[i].result, TORC_ECLOSED);
    }
}
END_TEST

/* ---- giving up ---- */

static bool has_deadline(void *context, const struct link_request *request)
{
    const uint64_t *deadline_ms = context; /* which tells them apart here */
    return request->deadline_ms == *deadline_ms;
}

START_TEST(test_give_up_on_nothing)
{
    struct fixture *fixture = setup();
    struct test_request request;
    uint64_t other = 1;
    link_give_up(&fixture->link, has_deadline, &other); /* nothing was ever sent */
    uint64_t id = begin(fixture, &request);
    link_give_up(&fixture->link, has_deadline, &other);
    ck_assert_uint_eq(request.done, 0);
    peer_responds(fixture, id, RESPONSE_DONE, "reply");
    TURN_UNTIL(fixture, request.done == 1);
    ck_assert_int_eq(request.result, TORC_OK);
    teardown(fixture);
}
END_TEST

/* The others go on: the connection is not touched. */
START_TEST(test_give_up_on_some)
{
    struct fixture *fixture = setup();
    struct test_request first;
    struct test_request requests[6];
    uint64_t given_up = 5000;
    peer_responds(fixture, begin(fixture, &first), 0, "");
    TURN_UNTIL(fixture, first.done == 1);
    for (size_t i = 0; i < 6; i++) {
        ck_assert_int_eq(send_request(fixture, &requests[i], (uint16_t)i), TORC_OK);
        requests[i].request.deadline_ms = i % 2 == 0 ? given_up : given_up + 1;
    }
    transports_send(&fixture->transports);
    link_give_up(&fixture->link, has_deadline, &given_up);
    for (size_t i = 0; i < 6; i++) {
        ck_assert_uint_eq(requests[i].done, i % 2 == 0);
        ck_assert(i % 2 != 0 || requests[i].result == TORC_ECLOSED);
    }
    ck_assert_int_eq(fixture->link.state, LINK_OPEN);
    /* One that is sent now takes the place of one that was given up; the late answer to that finds
     * nobody. */
    struct test_request next;
    ck_assert_int_eq(send_request(fixture, &next, 9), TORC_OK);
    transports_send(&fixture->transports);
    for (size_t i = 0; i < 6; i++) {
        peer_responds(fixture, requests[i].request.id, RESPONSE_DONE, i % 2 == 0 ? "late" : "good");
    }
    peer_responds(fixture, next.request.id, RESPONSE_DONE, "next");
    TURN_UNTIL(fixture, next.done == 1);
    ck_assert_str_eq(next.reply, "next");
    for (size_t i = 0; i < 6; i++) {
        ck_assert_uint_eq(requests[i].done, 1);
        ck_assert_str_eq(requests[i].reply, i % 2 == 0 ? "" : "good");
    }
    teardown(fixture);
    ck_assert_uint_eq(requests[0].done, 1);
}
END_TEST

static struct test_request *ended[8];
static size_t ended_count;

static void on_ended(struct link_request *link_request, int result, const struct frame *frame)
{
    ended[ended_count++] = (struct test_request *)link_request;
    on_done(link_request, result, frame);
}

/* So that whoever asks again asks in the same order. */
START_TEST(test_give_up_in_order)
{
    struct fixture *fixture = setup();
    struct test_request first;
    struct test_request requests[4];
    uint64_t given_up = 5000;
    peer_responds(fixture, begin(fixture, &first), 0, "");
    TURN_UNTIL(fixture, first.done == 1);
    ended_count = 0;
    for (size_t i = 0; i < 4; i++) {
        ck_assert_int_eq(send_request(fixture, &requests[i], 1), TORC_OK);
        requests[i].request.deadline_ms = given_up;
        requests[i].request.done = on_ended;
    }
    link_give_up(&fixture->link, has_deadline, &given_up);
    ck_assert_uint_eq(ended_count, 4);
    for (size_t i = 0; i < 4; i++) {
        ck_assert_ptr_eq(ended[i], &requests[i]);
        ck_assert_int_eq(requests[i].result, TORC_ECLOSED);
    }
    ck_assert_ptr_null(fixture->link.first);
    teardown(fixture);
}
END_TEST

static bool is_not_done(void *context, const struct link_request *request)
{
    const struct test_request *asked = (const struct test_request *)request;
    (void)context;
    return asked->done == 0;
}

START_TEST(test_give_up_while_done_sends)
{
    struct fixture *fixture = setup();
    struct test_request requests[3];
    begin(fixture, &requests[0]);
    for (size_t i = 1; i < 3; i++) {
        ck_assert_int_eq(send_request(fixture, &requests[i], 1), TORC_OK);
    }
    for (size_t i = 0; i < 3; i++) {
        requests[i].again = &fixture->link;
    }
    link_give_up(&fixture->link, is_not_done, NULL);
    size_t under_way = 0;
    for (const struct link_request *at = fixture->link.first; at != NULL; at = at->next) {
        ck_assert_ptr_eq(at, &requests[under_way].request);
        under_way++;
    }
    ck_assert_uint_eq(under_way, 3);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_uint_eq(requests[i].done, 1);
        ck_assert_int_eq(requests[i].result, TORC_OK); /* of sending again */
        peer_responds(fixture, requests[i].request.id, RESPONSE_DONE, "again");
    }
    TURN_UNTIL(fixture, requests[2].done == 2);
    ck_assert_uint_eq(requests[0].done, 2);
    ck_assert_str_eq(requests[0].reply, "again");
    teardown(fixture);
}
END_TEST

static void give_secret(struct node *node)
{
    const int fd = memfd_create("secret", 0);
    ck_assert_int_gt(dprintf(fd, "a secret that is long enough\n"), 0);
    snprintf(node->config.secret_file, sizeof(node->config.secret_file), "/proc/self/fd/%d", fd);
    node->credentials = credentials_create(&node->config, &node->log, "host");
    ck_assert_ptr_nonnull(node->credentials);
    datagrams_start(node->credentials, -1, &node->id);
    close(fd);
}

enum peer_condition { BUSY, UNREACHABLE, RESTARTED, CUT_OFF };

/* The node's socket. A trunk keeps it private, so it is found by its address. */
static int own_end(const struct fixture *fixture)
{
    char wanted[64], name[64];
    net_peer_name(fixture->connection, wanted, sizeof(wanted));
    for (int fd = 0;; fd++) {
        ck_assert_int_lt(fd, 1024);
        net_local_name(fd, name, sizeof(name));
        if (strcmp(name, wanted) == 0) {
            return fd;
        }
    }
}

/* The peer's kernel drops what comes from now on. */
static void cut_off(struct fixture *fixture)
{
    struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
    const struct sock_fprog filter = {1, &drop};
    ck_assert_int_eq(
        setsockopt(fixture->connection, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)), 0);
    const int fd = own_end(fixture);
    ck_assert_int_eq(write(fd, "x", 1), 1);
    struct net_state state;
    TURN_UNTIL(fixture, net_ask_state(fd, &state) && state.is_retransmitting);
}

/* The link's channel is then opened anew on a trunk that has answered before. */
static void welcome_trunk(struct fixture *fixture)
{
    struct buf out = {0};
    welcome_encode(&out, &(struct welcome){.version = BUS_PROTOCOL_VERSION,
                                           .node_id = fixture->peer->id,
                                           .incarnation = fixture->peer->incarnation});
    peer_writes(fixture, &out);
    struct frame hello;
    size_t used = 0;
    TURN_UNTIL(fixture, peer_reads(fixture, &hello, &used));
    buf_consume(&fixture->in, used);
    /* The bytes of channels follow the welcome. */
    TURN_UNTIL(fixture, buf_size(&fixture->in) > 0 || net_has_input(fixture->connection));
    link_deinit(&fixture->link);
    link_init(&fixture->link, &fixture->node, fixture->peer, &fixture->trunks);
    ck_assert(!link_is_open(&fixture->link));
}

enum connection_kind { OWN_SOCKET, NEW_TRUNK, OPEN_TRUNK };

struct silence {
    enum connection_kind kind;
    enum peer_condition peer;
    bool is_plain;
    uint32_t lease_ms;
};

/* The seconds after which the node closes a connection on which a hello gets no answer. */
static unsigned seconds_until_given_up(struct silence silence)
{
    struct fixture *fixture = setup();
    const bool has_trunks = silence.kind != OWN_SOCKET;
    if (!silence.is_plain) {
        give_secret(&fixture->node);
    }
    ((struct view *)fixture->node.view)->lease_ms = silence.lease_ms;
    fixture->peer->incarnation = 5;
    fixture->trunks.accept = has_trunks ? accept_no_channel : NULL;
    if (silence.peer == UNREACHABLE) { /* a listener with a full queue drops further attempts */
        struct gossip_address address;
        ck_assert_int_eq(listen(fixture->listener, 0), 0);
        ck_assert(peer_address(fixture->peer, &address));
        ck_assert_int_eq(net_connect(&address, &fixture->connection), TORC_OK);
        TURN_UNTIL(fixture, net_peer_address(fixture->connection, &address));
    }
    struct test_request request;
    ck_assert_int_eq(send_request(fixture, &request, 5), TORC_OK);
    TURN_UNTIL(fixture, silence.peer == UNREACHABLE || peer_accepts(fixture));
    if (silence.kind == OPEN_TRUNK) {
        welcome_trunk(fixture);
    }
    fixture->peer->incarnation += silence.peer == RESTARTED;
    if (silence.peer == CUT_OFF) {
        cut_off(fixture);
    }
    const uint64_t opened_ms = fixture->link.opened_ms;
    unsigned seconds = 0;
    while (has_trunks ? fixture->trunks.first != NULL : fixture->link.state != LINK_IDLE) {
        ck_assert_uint_lt(++seconds, 60);
        link_expire(&fixture->link, opened_ms + seconds * UINT64_C(1000) + 1);
        trunks_tick(&fixture->trunks, opened_ms + seconds * UINT64_C(1000) + 1);
    }
    credentials_destroy(fixture->node.credentials);
    teardown(fixture);
    return seconds;
}

START_TEST(test_a_busy_peer_has_time_for_its_handshake)
{
    for (enum connection_kind kind = OWN_SOCKET; kind <= NEW_TRUNK; kind++) {
        ck_assert_uint_eq(seconds_until_given_up((struct silence){kind, BUSY, false, 2000}), 10);
        ck_assert_uint_eq(seconds_until_given_up((struct silence){kind, BUSY, false, 20000}), 20);
    }
}
END_TEST

START_TEST(test_a_stopped_peer_keeps_its_connections_for_a_lease)
{
    for (enum connection_kind kind = OWN_SOCKET; kind <= OPEN_TRUNK; kind++) {
        ck_assert_uint_eq(seconds_until_given_up((struct silence){kind, BUSY, true, 8000}), 8);
        ck_assert_uint_eq(seconds_until_given_up((struct silence){kind, BUSY, true, 500}), 2);
    }
}
END_TEST

START_TEST(test_a_peer_out_of_reach_is_soon_tried_again)
{
    const struct silence cases[] = {
        {OWN_SOCKET, UNREACHABLE, false, 8000}, {NEW_TRUNK, UNREACHABLE, false, 8000},
        {OWN_SOCKET, RESTARTED, false, 8000},   {NEW_TRUNK, RESTARTED, false, 8000},
        {OWN_SOCKET, CUT_OFF, false, 8000},     {OPEN_TRUNK, CUT_OFF, true, 8000}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        ck_assert_uint_eq(seconds_until_given_up(cases[i]), 2);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("link");
    TCase *tests = tcase_create("all");
    tcase_add_test(tests, test_request_and_response);
    tcase_add_test(tests, test_answers_in_any_order);
    tcase_add_test(tests, test_late_and_foreign_answers_find_nobody);
    tcase_add_test(tests, test_a_later_run_of_the_node_is_elsewhere);
    tcase_add_test(tests, test_deadlines);
#ifndef TORC_TINY_LIMITS
    tcase_add_test(tests, test_a_large_request);
#endif
    tcase_add_test(tests, test_giving_up);
    tcase_add_test(tests, test_connection_breaks);
    tcase_add_test(tests, test_nobody_listens);
    tcase_add_test(tests, test_unknown_address);
    tcase_add_test(tests, test_not_welcome);
    tcase_add_test(tests, test_nonsense_later);
    tcase_add_test(tests, test_deinit_ends_what_is_under_way);
    tcase_add_test(tests, test_give_up_on_nothing);
    tcase_add_test(tests, test_give_up_on_some);
    tcase_add_test(tests, test_give_up_in_order);
    tcase_add_test(tests, test_give_up_while_done_sends);
    tcase_add_test(tests, test_a_busy_peer_has_time_for_its_handshake);
    tcase_add_test(tests, test_a_stopped_peer_keeps_its_connections_for_a_lease);
    tcase_add_test(tests, test_a_peer_out_of_reach_is_soon_tried_again);
    tcase_set_timeout(tests, 60);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
