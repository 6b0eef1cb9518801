/* What was read at other nodes, on both sides, of a node that is put together in memory. */
#include "node/tracking/remote_reads.h"

#include "base/error.h"
#include "node/os/clock.h"
#include "node/requests/machine/request.h"
#include "node/resp/request_text.h"
#include "node/tracking/invalidation.h"
#include "node/tracking/tracking.h"
#include "ring/slot.h"
#include "tests/unit/node/support/fake_node.h"

#include <check.h>
#include <ev.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OTHER 1 /* index of the node that is asked */

static struct fake_node *fake;
static struct worker *worker;
static struct bus_connection *bus;
static struct session session;
static char key[16];
static struct bytes words[2];

static void install(uint64_t epoch, enum node_status other)
{
    struct fake_view view = {.epoch = epoch, .copies = 3, .status = {NODE_UP, other, NODE_UP}};
    ck_assert(fake_node_install(fake, &view));
    fake_node_settle(fake);
    worker_follow_view(worker);
}

/* A key that the node of that index leads. */
static void choose_key(size_t index)
{
    uint16_t owners[COPIES_MAX];
    struct node_id id = fake_id(index);
    unsigned number = 0;
    do {
        snprintf(key, sizeof(key), "key%u", number++);
        ck_assert_uint_gt(view_owners(worker->view, slot_of_key(bytes_of(key)), owners), 0);
    } while (!node_id_equal(&worker->view->nodes[owners[0]].id, &id));
    words[0] = bytes_of("GET");
    words[1] = bytes_of(key);
}

static void setup(void)
{
    const struct tracking_options options = {0};
    fake = fake_node_create();
    worker = &fake->worker;
    fake_give_lease(fake);
    bus = fake_bus_open(fake);
    const struct node_id requester = fake_id(FAKE_SELF + 1);
    bus->peer = peers_get(fake->node.peers, &requester);
    peer_retain(bus->peer);
    bus->number = (UINT64_C(1) << 48) + 1;
    bus->session.id = bus->number;
    ck_assert_int_eq(client_index_init(worker->client_index), TORC_OK);
    install(5, NODE_UP);
    choose_key(OTHER);
    session = (struct session){.id = 7, .access = ACCESS_ANY, .protocol = 2};
    ck_assert_int_eq(tracking_begin(&fake->node, &session, &options), TORC_OK);
}

static void teardown(void)
{
    tracking_end(&fake->node, &session);
    bus_connection_close(bus);
    invalidation_discard(worker);
    links_close(worker->links);
    remote_reads_deinit(worker->tracking.remote_reads);
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        tracking_drop(&fake->node, &fake->node.slots[i]);
    }
    client_index_deinit(worker->client_index);
    ev_loop_destroy(worker->loop);
    worker->loop = NULL;
    fake_node_destroy(fake);
}

static uint64_t noted(void)
{
    return striped_sum(&fake->node.tracking->keys);
}

/* Whether something was posted for a client; what was is taken away. */
static bool was_told(void)
{
    bool told = !mailbox_is_empty(&worker->invalidations);
    invalidation_discard(worker);
    return told;
}

static struct request sent(void)
{
    return (struct request){.worker = worker,
                            .command = command_find(fake->node.commands, bytes_of("get")),
                            .slot = slot_of_key(bytes_of(key)),
                            .target_sent = fake_peer(fake, OTHER),
                            .invalidation_stamp = remote_reads_stamp(worker->tracking.remote_reads,
                                                                     slot_of_key(bytes_of(key)))};
}

static void answer(struct request *request, bool is_noted)
{
    read_keys_reset(&request_edit_rare(request)->reads, true);
    read_keys_add_command(&request_edit_rare(request)->reads, request->command, words, 2);
    remote_reads_answered(request, &session, is_noted);
    buf_deinit(&request_edit_rare(request)->reads.list);
}

static void read_key(void)
{
    struct request request = sent();
    answer(&request, true);
    ck_assert_uint_eq(noted(), 1);
    ck_assert(!was_told());
}

static void tell(const char *changed)
{
    struct frame frame = {.kind = FRAME_INVALIDATE, .slot = FRAME_NO_SLOT, .payload = {NULL, 0}};
    if (changed != NULL) {
        frame.payload = bytes_of(changed);
        frame.slot = slot_of_key(frame.payload);
    }
    remote_reads_invalidate(worker, fake_peer(fake, OTHER), &frame);
}

START_TEST(test_told_once)
{
    read_key();
    tell("another");
    ck_assert(!was_told());
    tell(key);
    ck_assert(was_told());
    ck_assert_uint_eq(noted(), 0);
    tell(key);
    ck_assert(!was_told());
    read_key();
    tell(NULL);
    ck_assert(was_told());
    ck_assert_uint_eq(noted(), 0);
}
END_TEST

START_TEST(test_keys_that_are_not_known)
{
    const struct request request = sent();
    remote_reads_answered(&request, &session, true);
    ck_assert(was_told());
}
END_TEST

/* What may not be kept is told to have changed at once. */
START_TEST(test_not_kept)
{
    struct request request = sent();
    answer(&request, false); /* the other node has not noted it */
    ck_assert(was_told());
    tell(key); /* it has overtaken the answer */
    answer(&request, true);
    ck_assert(was_told());
    request = sent();
    tell(NULL);
    answer(&request, true);
    ck_assert(was_told());
    request = sent();
    atomic_store(&fake->node.lease_until_ms, 0);
    answer(&request, true);
    ck_assert(was_told());
    ck_assert_uint_eq(noted(), 0);
}
END_TEST

/* A client that is told of all changes needs no note of what it reads at another node, if it hears
 * of changes there. One of the direct port does not: its request was held until the slot had moved.
 */
START_TEST(test_with_broadcast)
{
    const struct tracking_options options = {
        .flags = SESSION_BCAST, .prefixes = &BYTES_LITERAL(""), .prefix_count = 1};
    for (int direct = 0; direct < 2; direct++) {
        tracking_end(&fake->node, &session);
        session.access = direct ? ACCESS_DIRECT : ACCESS_ANY;
        ck_assert_int_eq(tracking_begin(&fake->node, &session, &options), TORC_OK);
        struct request request = sent();
        answer(&request, true);
        ck_assert_int_eq(was_told(), direct);
        remote_reads_overtaken(worker, slot_of_key(words[1]));
        answer(&request, true);
        ck_assert(was_told());
        tracking_tell_everywhere(worker, words[1], 0);
        ck_assert_int_eq(was_told(), !direct);
        ck_assert_uint_eq(noted(), 0);
    }
}
END_TEST

START_TEST(test_another_node_leads_it)
{
    read_key();
    install(6, NODE_UP);
    ck_assert(!was_told());
    ck_assert_uint_eq(noted(), 1);
    install(7, NODE_DOWN);
    ck_assert(was_told());
    ck_assert_uint_eq(noted(), 0);
}
END_TEST

/* It is asked whether it is there, and cannot be. */
START_TEST(test_silence)
{
    remote_reads_tick(worker, clock_monotonic_ms());
    ck_assert_ptr_null(
        worker->links->by_peer[fake_peer(fake, OTHER)]); /* about nothing it is not asked */
    read_key();
    remote_reads_tick(worker, clock_monotonic_ms());
    ck_assert(was_told());
    ck_assert_uint_eq(noted(), 0);
}
END_TEST

START_TEST(test_forget_any)
{
    ck_assert(!remote_reads_forget_any(worker));
    read_key();
    ck_assert(remote_reads_forget_any(worker));
    ck_assert(was_told());
    ck_assert(!remote_reads_forget_any(worker));
}
END_TEST

/* ---- the node that is asked ---- */

/* The next frame that it sent. */
static struct frame next_frame(void)
{
    struct frame frame;
    size_t consumed = 0;
    ck_assert_int_eq(frame_decode(buf_bytes(&bus->out), &frame, &consumed), TORC_OK);
    buf_consume(&bus->out, consumed);
    return frame;
}

static void ask(uint8_t flags)
{
    struct buf payload = {0};
    request_append(&payload, 2, words);
    struct frame frame = {.kind = FRAME_REQUEST,
                          .flags = flags,
                          .slot = slot_of_key(words[1]),
                          .id = 3,
                          .payload = buf_bytes(&payload)};
    frame_encode(&bus->in, &frame);
    buf_deinit(&payload);
    bus_set_hold(bus, BUS_HELD); /* as if it had waited for a view: it is looked at */
    bus_connections_tick(worker, clock_monotonic_ms());
}

static void change(void)
{
    struct slot *slot = &fake->node.slots[slot_of_key(words[1])];
    ck_assert(slot_try_lock(slot));
    tracking_key_gone(worker, slot, slot_keys(slot), words[1], key_hash(words[1]));
    slot_unlock(slot);
    invalidation_collect(worker);
}

START_TEST(test_notes_for_a_peer)
{
    choose_key(FAKE_SELF);
    ask(0);
    ck_assert_uint_eq(next_frame().flags, RESPONSE_DONE);
    ck_assert_uint_eq(noted(), 0);
    ask(FRAME_FLAG_TRACKED);
    ck_assert_uint_eq(next_frame().flags, RESPONSE_NOTED);
    ck_assert_uint_eq(noted(), 1);
    change();
    struct frame frame = next_frame();
    ck_assert_uint_eq(frame.kind, FRAME_INVALIDATE);
    ck_assert_uint_eq(frame.slot, slot_of_key(words[1]));
    ck_assert(bytes_equal(frame.payload, words[1]));
    change();
    ck_assert_uint_eq(buf_size(&bus->out), 0);
}
END_TEST

START_TEST(test_lease_ends_with_peers_alone)
{
    choose_key(FAKE_SELF);
    tracking_end(&fake->node, &session);
    ask(FRAME_FLAG_TRACKED);
    ck_assert_uint_eq(next_frame().flags, RESPONSE_NOTED);
    atomic_store(&fake->node.lease_until_ms, 0);
    tracking_follow_lease(&fake->node, worker);
    tracking_follow_lease(&fake->node, worker); /* it is told once */
    invalidation_collect(worker);
    struct frame frame = next_frame();
    ck_assert_uint_eq(frame.kind, FRAME_INVALIDATE);
    ck_assert_uint_eq(frame.slot, FRAME_NO_SLOT);
    ck_assert_uint_eq(buf_size(&bus->out), 0);
    ck_assert_uint_eq(noted(), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("far");
    TCase *tests = tcase_create("far");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, test_told_once);
    tcase_add_test(tests, test_not_kept);
    tcase_add_test(tests, test_keys_that_are_not_known);
    tcase_add_test(tests, test_with_broadcast);
    tcase_add_test(tests, test_another_node_leads_it);
    tcase_add_test(tests, test_silence);
    tcase_add_test(tests, test_forget_any);
    tcase_add_test(tests, test_notes_for_a_peer);
    tcase_add_test(tests, test_lease_ends_with_peers_alone);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
