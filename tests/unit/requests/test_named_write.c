/* A write with a name that another node asks for is made once, and answered the same each time:
 * asked of a node that is put together in memory, of which no thread runs. */
#include "base/error.h"
#include "base/linked_list.h"
#include "node/bus/link.h"
#include "node/core/headroom.h"
#include "node/core/ledger.h"
#include "node/core/streams.h"
#include "node/os/clock.h"
#include "node/requests/machine/advance.h"
#include "node/requests/machine/outcome_upkeep.h"
#include "node/requests/machine/request.h"
#include "node/requests/machine/requester.h"
#include "node/requests/peer/bus_server.h"
#include "node/requests/replies/replies.h"
#include "node/resp/request_text.h"
#include "replication/outcome_pool.h"
#include "ring/slot.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <ev.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ORIGIN 77

static struct fake_node *fake;
static struct worker *worker;
static struct bus_connection *bus;
static uint64_t origin; /* of the writes that the peer asks for */
static char key[16];    /* in a slot that this node leads */

static void setup(void)
{
    origin = ORIGIN;
    fake = fake_node_create();
    worker = &fake->worker;
    fake_give_lease(fake);
    bus = fake_bus_open(fake);
}

static void teardown(void)
{
    links_close(worker->links);
    requests_abandon(worker);
    if (worker->bus_connections != NULL) {
        bus_connection_close(bus);
    }
    ev_loop_destroy(worker->loop);
    worker->loop = NULL;
    fake_node_destroy(fake);
}

/* It leads every slot, alone; or all three nodes have a copy of each. */
static void lead(enum node_status others)
{
    struct fake_view view = {.epoch = 5, .copies = 3, .status = {NODE_UP, others, others}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    unsigned number = 0;
    do {
        snprintf(key, sizeof(key), "key%u", number++);
    } while (!slot_serves(&fake->node.slots[slot_of_key(bytes_of(key))]));
}

static struct slot *slot(void)
{
    return &fake->node.slots[slot_of_key(bytes_of(key))];
}

static const char *value(void)
{
    return fake_get(slot_keys(slot()), key);
}

/* The peer asks: `verb` with the key and perhaps a value. id 0: without a name. */
static void ask_flagged(uint8_t flags, uint64_t id, uint64_t settled, const char *verb,
                        const char *argument)
{
    struct request_id request_id = {.origin = origin, .id = id, .settled = settled};
    struct buf payload = {0};
    if (id != 0) {
        request_id_encode(&payload, &request_id);
    }
    if ((flags & FRAME_FLAG_KEYS) != 0) { /* only for a retry */
        key_terms_encode(&payload, &(struct key_terms){.repeat_epoch = 5});
    }
    buf_append_format(&payload, "*%d\r\n$%zu\r\n%s\r\n$%zu\r\n%s\r\n", argument == NULL ? 2 : 3,
                      strlen(verb), verb, strlen(key), key);
    if (argument != NULL) {
        buf_append_format(&payload, "$%zu\r\n%s\r\n", strlen(argument), argument);
    }
    flags |= id != 0 ? FRAME_FLAG_NAMED : 0;
    struct frame frame = {.kind = FRAME_REQUEST,
                          .flags = flags,
                          .slot = slot_of_key(bytes_of(key)),
                          .id = 1,
                          .payload = buf_bytes(&payload)};
    frame_encode(&bus->in, &frame);
    buf_deinit(&payload);
    bus_set_hold(bus, BUS_HELD); /* as if it had waited for a view: it is looked at */
    bus_connections_tick(worker, clock_monotonic_ms());
}

static void ask(uint64_t id, uint64_t settled, const char *verb, const char *argument)
{
    ask_flagged(0, id, settled, verb, argument);
}

static void expect_nothing(void)
{
    ck_assert_uint_eq(buf_size(&bus->out), 0);
}

/* The peer was answered with what begins so, and nothing else. */
static void expect(enum response_status status, const char *reply)
{
    struct frame frame;
    size_t consumed = 0;
    ck_assert_int_eq(frame_decode(buf_bytes(&bus->out), &frame, &consumed), TORC_OK);
    ck_assert_uint_eq(frame.flags, status);
    ck_assert_msg(frame.payload.size >= strlen(reply) &&
                      memcmp(frame.payload.data, reply, strlen(reply)) == 0,
                  "%.*s", (int)frame.payload.size, frame.payload.data);
    buf_consume(&bus->out, consumed);
    expect_nothing();
}

static void acknowledge_all(void)
{
    for (size_t i = 1; i < FAKE_NODES; i++) {
        fake_acknowledge(fake_stream(fake, i));
    }
    requests_check_acks(worker);
}

/* Otherwise the retry would be executed after the later write, once the disk has room again. */
START_TEST(test_a_refusal_for_a_full_disk_is_remembered)
{
    static const char full[] = "-MISCONF persist is always, and a node's disk is full: make room "
                               "on it, or delete keys\r\n";
    lead(NODE_DOWN);
    const uint64_t sequence = slot()->copy.sequence;
    atomic_store(&fake->node.disk.takes, DISK_TAKES_DELETIONS);
    atomic_store(&fake->node.disk.limits_writes, true);
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, full);
    ck_assert_uint_eq(slot()->copy.sequence, sequence); /* nothing for the disk */
    atomic_store(&fake->node.disk.takes, DISK_TAKES_ALL);
    atomic_store(&fake->node.disk.limits_writes, false);
    ask(2, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, full);
}
END_TEST

START_TEST(test_asked_twice_is_made_once)
{
    lead(NODE_DOWN);
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    uint64_t sequence = slot()->copy.sequence;
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    ck_assert_str_eq(value(), "1");
    ck_assert_uint_eq(slot()->copy.sequence, sequence);
    ask(2, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":2\r\n");
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n"); /* as it was then */
    ask(0, 0, "INCR", NULL);
    ask(0, 0, "INCR", NULL);
    ck_assert_str_eq(value(), "4"); /* those without a name are made each time */
}
END_TEST

START_TEST(test_one_effect_goes_to_the_members)
{
    struct op op;
    lead(NODE_UP);
    ask(1, 1, "INCR", NULL);
    expect_nothing();
    for (size_t i = 1; i < FAKE_NODES; i++) {
        struct replica_stream *stream = fake_stream(fake, i);
        ck_assert(fake_next_op(stream, &op));
        ck_assert_uint_eq(op.kind, OP_EFFECT);
        ck_assert_uint_eq(op.flags, OP_FLAG_ONCE);
        struct request_id request_id;
        struct bytes payload = op.payload;
        ck_assert_int_eq(request_id_decode(&payload, &request_id), TORC_OK);
        ck_assert_uint_eq(request_id.origin, ORIGIN);
        ck_assert_uint_eq(request_id.id, 1);
    }
    uint64_t appended = fake_stream(fake, 1)->stream.appended;
    ask(1, 1, "INCR", NULL);
    ck_assert_uint_eq(fake_stream(fake, 1)->stream.appended, appended);
    expect_nothing(); /* it waits for the members like the first one */
    acknowledge_all();
    struct frame frame;
    size_t consumed = 0;
    for (size_t i = 0; i < 2; i++) {
        ck_assert_int_eq(frame_decode(buf_bytes(&bus->out), &frame, &consumed), TORC_OK);
        ck_assert_uint_eq(frame.flags, RESPONSE_DONE);
        ck_assert(bytes_equal(frame.payload, BYTES_LITERAL(":1\r\n")));
        buf_consume(&bus->out, consumed);
    }
    expect_nothing();
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    ck_assert_str_eq(value(), "1");
}
END_TEST

/* Executed again, it would come after the DEL. */
START_TEST(test_what_changed_nothing_is_kept)
{
    lead(NODE_DOWN);
    ask(1, 1, "SET", "text");
    expect(RESPONSE_DONE, "+OK\r\n");
    ask(2, 1, "SETNX", "other");
    expect(RESPONSE_DONE, ":0\r\n");
    ask(3, 1, "DEL", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    ask(2, 1, "SETNX", "other");
    expect(RESPONSE_DONE, ":0\r\n");
    ask(3, 1, "DEL", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    ck_assert_str_eq(value(), "");
}
END_TEST

START_TEST(test_members_hear_of_what_changed_nothing)
{
    struct op op;
    lead(NODE_UP);
    ask(1, 1, "DEL", NULL);
    expect(RESPONSE_DONE, ":0\r\n"); /* without waiting for them */
    ck_assert(fake_next_op(fake_stream(fake, 1), &op));
    ck_assert_uint_eq(op.flags, OP_FLAG_ONCE);
    ck_assert_uint_eq(op.payload.size, REQUEST_ID_SIZE + sizeof(uint32_t) + strlen(":0\r\n"));
}
END_TEST

static size_t take_responses(void)
{
    size_t count = 0;
    struct frame frame;
    for (size_t size = 0; buf_size(&bus->out) > 0; buf_consume(&bus->out, size), count++) {
        ck_assert_int_eq(frame_decode(buf_bytes(&bus->out), &frame, &size), TORC_OK);
    }
    return count;
}

/* After a failover between the two replies, the retry might change what the read has seen. */
START_TEST(test_a_read_does_not_pass_a_write_that_changed_nothing)
{
    const bool is_refused = _i == 1;
    lead(NODE_UP);
    char tag[8];
    strcpy(tag, key);
    snprintf(key, sizeof(key), "{%s}busy", tag);
    ask(1, 1, "SET", "text");
    snprintf(key, sizeof(key), "{%s}key", tag);
    ask(0, 0, "GET", NULL);
    expect(RESPONSE_DONE, "$-1"); /* the write of another key does not hold it */

    atomic_store(&fake->node.disk.takes, is_refused ? DISK_TAKES_DELETIONS : DISK_TAKES_ALL);
    atomic_store(&fake->node.disk.limits_writes, is_refused);
    ask(2, 1, is_refused ? "INCR" : "DEL", NULL);
    ask(0, 0, "GET", NULL);
    expect_nothing();
    snprintf(key, sizeof(key), "{%s}other", tag);
    ask(0, 0, "GET", NULL);
    expect(RESPONSE_DONE, "$-1");
    acknowledge_all();
    ck_assert_uint_eq(take_responses(), 3);
}
END_TEST

/* The reply to a refusal waits for its own outcome, even in an idle slot. */
START_TEST(test_a_read_does_not_pass_a_refusal)
{
    lead(NODE_UP);
    atomic_store(&fake->node.config.min_replicas, FAKE_NODES);
    atomic_store(&fake->node.config.min_replicas_lag_s, 10);
    ask(1, 1, "SET", "text");
    ask(0, 0, "GET", NULL);
    expect_nothing();
    acknowledge_all();
    ck_assert_uint_eq(take_responses(), 2);
    ck_assert_str_eq(value(), "");
}
END_TEST

/* Its node passes the error on, so only a lost reply brings the same name again. */
START_TEST(test_a_refused_write_of_a_node_stays_refused)
{
    lead(NODE_UP);
    struct replica_stream *stream = fake_stream(fake, 1);
    atomic_store(&stream->backlog_size, STREAM_BACKLOG_SIZE_MAX + 1);
    ask(1, 1, "SET", "text");
    atomic_store(&stream->backlog_size, 0);
    ask(1, 1, "SET", "text");
    ck_assert_str_eq(value(), "");
}
END_TEST

/* It is executed again for its reply, unless it would come after a later write. */
START_TEST(test_long_reply_of_what_changed_nothing)
{
    char text[OUTCOME_REPLY_SIZE_MAX + 1] = "";
    memset(text, 'x', OUTCOME_REPLY_SIZE_MAX);
    lead(NODE_DOWN);
    ask(1, 1, "SET", text);
    expect(RESPONSE_DONE, "+OK\r\n");
    for (uint64_t i = 0; i < 4; i++) {
        ask(2 + i % 2, 1, "GETEX", NULL);
        expect(RESPONSE_DONE, "$1024\r\nxxx");
    }
    ask(4, 1, "DEL", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    ask(2, 1, "GETEX", NULL);
    expect(RESPONSE_DONE, "-UNCERTAIN the write was made");
}
END_TEST

START_TEST(test_reply_too_long_to_keep)
{
    char *text = calloc(1, OUTCOME_REPLY_SIZE_MAX + 1);
    memset(text, 'x', OUTCOME_REPLY_SIZE_MAX);
    lead(NODE_DOWN);
    ask(1, 1, "SET", text);
    expect(RESPONSE_DONE, "+OK\r\n");
    ask(2, 1, "GETDEL", NULL);
    expect(RESPONSE_DONE, "$1024\r\nxxx");
    ask(3, 1, "SET", "kept");
    expect(RESPONSE_DONE, "+OK\r\n");
    ask(2, 1, "GETDEL", NULL);
    expect(RESPONSE_DONE, "-UNCERTAIN the write was made");
    ck_assert_str_eq(value(), "kept");
    free(text);
}
END_TEST

/* The same request, from a connection that had been given up long ago. */
START_TEST(test_settled_is_not_made_again)
{
    lead(NODE_DOWN);
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    ask(2, 2, "INCR", NULL);
    expect(RESPONSE_DONE, ":2\r\n");
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, "-UNCERTAIN ");
    ck_assert_str_eq(value(), "2");
}
END_TEST

#define MINUTE_MS 60000

/* Runs the worker's ticks for so long, one each second. */
static void let_pass(uint64_t *now_ms, uint64_t time_ms)
{
    for (const uint64_t end_ms = *now_ms + time_ms; *now_ms < end_ms; *now_ms += 1000) {
        outcome_upkeep_tick(worker, *now_ms);
    }
}

START_TEST(test_ids_beyond_their_memory_are_refused_and_given_back)
{
    const struct outcome_pool *pool = fake->node.outcome_pool;
    uint64_t now_ms = 1;
    lead(NODE_DOWN);
    atomic_store(&fake->node.config.memory_bytes_max, 1 << 20);
    let_pass(&now_ms, 1000);
    atomic_store(&fake->node.config.memory_bytes_max, 0); /* only the pool knows a limit */
    origin = ORIGIN | REQUEST_ID_OF_CLIENT;
    uint64_t id = 1;
    for (; !outcome_pool_is_full(pool); id++) {
        ck_assert_uint_lt(id, 10000);
        ask(id, 1, "INCR", NULL);
        expect(RESPONSE_DONE, ":");
    }
    ask(id, 1, "INCR", NULL);
    expect(RESPONSE_DONE, "-ONCEFULL ");
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    /* The first attempt of a retry may be on its way. So the retry must keep its ID. */
    ask_flagged(FRAME_FLAG_KEYS, id + 1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":");
    origin = ORIGIN; /* a node cannot write without an ID */
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":");

    atomic_store(&fake->node.config.memory_bytes_max, 1 << 20);
    origin = ORIGIN | REQUEST_ID_OF_CLIENT;
    let_pass(&now_ms, 2 * MINUTE_MS);
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    let_pass(&now_ms, 3 * MINUTE_MS);
    ck_assert_uint_eq(outcome_pool_bytes(pool), 0);
    ck_assert(!outcome_pool_is_full(pool));
}
END_TEST

START_TEST(test_a_crowded_node_forgets_settled_ids_in_idle_slots)
{
    struct outcome_pool *pool = fake->node.outcome_pool;
    uint64_t now_ms = 1;
    lead(NODE_DOWN);
    for (uint64_t id = 1; id <= 3 * SLOT_COUNT; id++) {
        const struct request_id request_id = {.origin = ORIGIN, .id = id, .settled = 1};
        struct outcomes **outcomes = &fake->node.slots[id % SLOT_COUNT].copy.outcomes;
        ck_assert_int_eq(outcomes_note(outcomes, pool, &request_id, BYTES_LITERAL("x")), TORC_OK);
    }
    ask(4 * SLOT_COUNT, 4 * SLOT_COUNT, "INCR", NULL);
    const uint64_t before = outcome_pool_bytes(pool);
    atomic_store(&fake->node.config.memory_bytes_max, 25 * before);
    let_pass(&now_ms, 20000);
    ck_assert_uint_lt(outcome_pool_bytes(pool), before);
    ck_assert(!outcome_pool_is_crowded(pool));
}
END_TEST

/* The answer is unknown to this node; asked again it says what it was. */
START_TEST(test_uncertain_and_asked_again)
{
    lead(NODE_UP);
    ask(1, 1, "INCR", NULL);
    expect_nothing();
    requests_tick(worker, clock_monotonic_ms() + FAKE_LONG_MS); /* the members do not answer */
    expect(RESPONSE_UNCERTAIN, "-UNCERTAIN ");
    ask(1, 1, "INCR", NULL);
    expect_nothing();
    acknowledge_all();
    expect(RESPONSE_DONE, ":1\r\n");

    ask(2, 1, "INCR", NULL);
    atomic_fetch_add(&fake->node.term, 1); /* this node may have been deposed */
    requests_check_acks(worker);
    expect(RESPONSE_UNCERTAIN, "-UNCERTAIN ");
    worker_begin(worker);
    acknowledge_all();
    ask(2, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":2\r\n");
    ck_assert_str_eq(value(), "2");
}
END_TEST

START_TEST(test_held_and_made_later)
{
    lead(NODE_DOWN);
    slot()->copy.stage = COPY_JOINING; /* being taken over */
    ask(1, 1, "INCR", NULL);
    ask(1, 1, "INCR", NULL); /* a broken connection later */
    expect_nothing();
    slot()->copy.stage = COPY_SERVING;
    worker_begin(worker);
    fake_retry_held(fake);
    ck_assert_str_eq(value(), "1");
    struct frame frame;
    size_t consumed = 0;
    for (size_t i = 0; i < 2; i++) {
        ck_assert_int_eq(frame_decode(buf_bytes(&bus->out), &frame, &consumed), TORC_OK);
        ck_assert(bytes_equal(frame.payload, BYTES_LITERAL(":1\r\n")));
        buf_consume(&bus->out, consumed);
    }
    expect_nothing();
}
END_TEST

START_TEST(test_not_the_owner)
{
    struct fake_view down = {.epoch = 6, .copies = 3, .status = {NODE_DOWN, NODE_UP, NODE_UP}};
    lead(NODE_UP);
    ck_assert(fake_node_install(fake, &down));
    ask(1, 1, "INCR", NULL);
    expect(RESPONSE_NOT_OWNER, "");
    ck_assert_str_eq(value(), "");
}
END_TEST

/* It leads the slot again before those have arrived that were sent behind a refused one. */
START_TEST(test_nothing_overtakes_what_was_refused)
{
    struct fake_view down = {.epoch = 6, .copies = 3, .status = {NODE_DOWN, NODE_UP, NODE_UP}};
    struct fake_view alone = {.epoch = 8, .copies = 3, .status = {NODE_UP, NODE_DOWN, NODE_DOWN}};
    lead(NODE_UP);
    ck_assert(fake_node_install(fake, &down));
    ask_flagged(FRAME_FLAG_FIRST, 1, 1, "INCR", NULL);
    expect(RESPONSE_NOT_OWNER, "");
    ck_assert(fake_node_install(fake, &alone));
    fake_node_settle(fake);
    worker_begin(worker);
    ask(2, 1, "INCR", NULL);
    expect(RESPONSE_NOT_OWNER, "");
    ask_flagged(FRAME_FLAG_FIRST, 1, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":1\r\n");
    ask(2, 1, "INCR", NULL);
    expect(RESPONSE_DONE, ":2\r\n");
}
END_TEST

START_TEST(test_names_that_are_refused)
{
    static const struct bytes payloads[] = {
        BYTES_LITERAL("*2\r\n$4\r\nINCR\r\n"), /* cut short */
        BYTES_LITERAL(
            "0123456\0\0\0\0\0\0\0\0\00001234567*2\r\n$4\r\nINCR\r\n$1\r\na\r\n"), /* id 0 */
    };
    for (size_t i = 0; i < sizeof(payloads) / sizeof(payloads[0]); i++) {
        lead(NODE_DOWN);
        struct frame frame = {.kind = FRAME_REQUEST,
                              .flags = FRAME_FLAG_NAMED,
                              .slot = slot_of_key(BYTES_LITERAL("a")),
                              .id = 1,
                              .payload = payloads[i]};
        frame_encode(&bus->in, &frame);
        bus_set_hold(bus, BUS_HELD);
        bus_connections_tick(worker, clock_monotonic_ms());
        ck_assert_ptr_null(worker->bus_connections); /* closed */
        teardown();
        setup();
    }
}
END_TEST

/* ---- the asking side ---- */

/* A write of a client that is gone meanwhile. */
static struct request *begin_write(void)
{
    struct request *request = request_create(worker, &client_requester);
    ck_assert_ptr_nonnull(request);
    request->command = command_find(fake->node.commands, BYTES_LITERAL("incr"));
    request->slot = slot_of_key(bytes_of(key));
    struct bytes argv[] = {BYTES_LITERAL("INCR"), bytes_of(key)};
    request_append(&request->text, 2, argv);
    request_start(request);
    return request;
}

/* To whom the slot's writes are sent; nothing leaves it. */
static struct link *open_link(size_t node)
{
    struct link *link = links_get(worker->links, fake_peer(fake, node));
    ck_assert_ptr_nonnull(link);
    link->state = LINK_GREETING;
    peer_retain(link->peer);
    link->opened_ms = clock_monotonic_ms();
    return link;
}

static bool is_this(void *context, const struct link_request *request)
{
    return request == context;
}

/* The primary has answered the later one first, that it cannot vouch for it. */
START_TEST(test_sent_again_in_order)
{
    struct fake_view down = {.epoch = 6, .copies = 3, .status = {NODE_SYNCING, NODE_UP, NODE_DOWN}};
    lead(NODE_UP);
    ck_assert(fake_node_install(fake, &down));
    worker_follow_view(worker);
    struct link *link = open_link(1);
    struct request *requests[] = {begin_write(), begin_write(), begin_write()};
    ck_assert_ptr_eq(link->first, &requests[0]->link_request);
    ck_assert_ptr_eq(LIST_LAST(link->first, previous), &requests[2]->link_request);

    link_give_up(link, is_this, &requests[2]->link_request);
    link_give_up(link, is_this, &requests[1]->link_request);
    requests_tick(worker, clock_monotonic_ms());
    struct request *late = begin_write();
    ck_assert_ptr_eq(LIST_LAST(link->first, previous),
                     &requests[0]->link_request); /* the others wait for it */

    link_give_up(link, is_this, &requests[0]->link_request);
    buf_reset(&link->out, 0);
    fake_retry_held(fake);
    for (size_t i = 0; i < 4; i++) {
        struct frame frame;
        size_t consumed = 0;
        ck_assert_int_eq(frame_decode(buf_bytes(&link->out), &frame, &consumed), TORC_OK);
        const unsigned repeated = i < 3 ? FRAME_FLAG_KEYS : 0; /* for its repeat_epoch */
        ck_assert_uint_eq(frame.flags,
                          FRAME_FLAG_NAMED | repeated | (i == 0 ? FRAME_FLAG_FIRST : 0));
        buf_consume(&link->out, consumed);
    }
    const struct link_request *sent = link->first;
    for (size_t i = 0; i < 3; i++, sent = sent->next) {
        ck_assert_ptr_eq(sent, &requests[i]->link_request);
        ck_assert_uint_eq(requests[i]->request_id.id, i + 1); /* the same name */
    }
    ck_assert_ptr_eq(sent, &late->link_request);
    ck_assert_ptr_null(sent->next);
}
END_TEST

static struct buf delivered;

static void keep_reply(struct request *request)
{
    buf_append(&delivered, buf_head(&request->answer.bytes), buf_size(&request->answer.bytes));
    request_destroy(request);
}

static void take_nothing(struct link_request *request, int result, const struct frame *frame)
{
    (void)request;
    (void)result;
    (void)frame;
}

/* Does what the link does when the response comes. */
static void respond(struct link *link, struct link_request *request, const struct frame *frame)
{
    const struct link_request sent = *request;
    request->done = take_nothing;
    link_give_up(link, is_this, request);
    sent.done(request, TORC_OK, frame);
}

/* The first primary may have made the write. The second cannot tell, and must not say that nobody
 * has. */
START_TEST(test_a_refusal_after_a_lost_reply_is_uncertain)
{
    static const struct requester requester = {.deliver = keep_reply};
    static const char *const refusals[] = {"CLUSTERDOWN no owner", "TRYAGAIN later", "BUSY script",
                                           LEDGER_ERROR, HEADROOM_ERROR};
    struct fake_view down = {.epoch = 6, .copies = 3, .status = {NODE_SYNCING, NODE_UP, NODE_DOWN}};
    lead(NODE_UP);
    ck_assert(fake_node_install(fake, &down));
    worker_follow_view(worker);
    struct link *link = open_link(1);
    for (size_t i = 0; i < 2 * sizeof(refusals) / sizeof(*refusals); i++) {
        const bool is_lost = i % 2 == 1;
        struct request *request = begin_write();
        request->requester = &requester;
        if (is_lost) {
            link_give_up(link, is_this, &request->link_request);
            requests_tick(worker, clock_monotonic_ms());
        }
        struct buf reply = {0};
        buf_append_format(&reply, "-%s\r\n", refusals[i / 2]);
        const struct frame frame = {.flags = RESPONSE_DONE, .payload = buf_bytes(&reply)};
        respond(link, &request->link_request, &frame);
        const struct bytes expected = is_lost ? BYTES_LITERAL("-UNCERTAIN ") : buf_bytes(&reply);
        ck_assert_uint_ge(buf_size(&delivered), expected.size);
        ck_assert_mem_eq(buf_head(&delivered), expected.data, expected.size);
        buf_deinit(&delivered);
        buf_deinit(&reply);
    }
}
END_TEST

START_TEST(test_nothing_that_was_held_overtakes_what_was_refused)
{
    struct fake_view down = {.epoch = 6, .copies = 3, .status = {NODE_DOWN, NODE_UP, NODE_UP}};
    struct fake_view alone = {.epoch = 8, .copies = 3, .status = {NODE_UP, NODE_DOWN, NODE_DOWN}};
    lead(NODE_UP);
    atomic_store(&fake->node.lease_until_ms, 0);
    worker_begin(worker);
    ask_flagged(FRAME_FLAG_FIRST, 1, 1, "INCR", NULL);
    ask(2, 1, "INCR", NULL);
    expect_nothing();
    ck_assert(fake_node_install(fake, &down));
    ck_assert(worker_take_view(worker));
    struct request *second = bus->first;
    request_wake_any(second); /* as if the worker stood still between the two retries */
    requests_tick(worker, clock_monotonic_ms());
    expect(RESPONSE_NOT_OWNER, "");
    ck_assert(fake_node_install(fake, &alone));
    fake_give_lease(fake);
    fake_node_settle(fake);
    worker_begin(worker);
    request_start(second);
    expect(RESPONSE_NOT_OWNER, "");
    ck_assert_str_eq(value(), "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("once");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, test_asked_twice_is_made_once);
    tcase_add_test(tests, test_a_refusal_for_a_full_disk_is_remembered);
    tcase_add_test(tests, test_one_effect_goes_to_the_members);
    tcase_add_test(tests, test_what_changed_nothing_is_kept);
    tcase_add_test(tests, test_members_hear_of_what_changed_nothing);
    tcase_add_loop_test(tests, test_a_read_does_not_pass_a_write_that_changed_nothing, 0, 2);
    tcase_add_test(tests, test_a_read_does_not_pass_a_refusal);
    tcase_add_test(tests, test_a_refused_write_of_a_node_stays_refused);
    tcase_add_test(tests, test_long_reply_of_what_changed_nothing);
    tcase_add_test(tests, test_reply_too_long_to_keep);
    tcase_add_test(tests, test_settled_is_not_made_again);
    tcase_add_test(tests, test_ids_beyond_their_memory_are_refused_and_given_back);
    tcase_add_test(tests, test_a_crowded_node_forgets_settled_ids_in_idle_slots);
    tcase_add_test(tests, test_uncertain_and_asked_again);
    tcase_add_test(tests, test_held_and_made_later);
    tcase_add_test(tests, test_not_the_owner);
    tcase_add_test(tests, test_nothing_overtakes_what_was_refused);
    tcase_add_test(tests, test_names_that_are_refused);
    tcase_add_test(tests, test_sent_again_in_order);
    tcase_add_test(tests, test_a_refusal_after_a_lost_reply_is_uncertain);
    tcase_add_test(tests, test_nothing_that_was_held_overtakes_what_was_refused);
    tcase_set_timeout(tests, 60);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
