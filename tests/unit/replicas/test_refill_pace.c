/* How many round trips a join takes: a sender that is put together in memory sends what it may, and
 * the test acknowledges it. */
#include "node/bus/links.h"
#include "node/core/peers.h"
#include "node/requests/fanout/room_request.h"
#include "node/requests/machine/advance.h"
#include "tests/unit/node/support/refill_fixture.h"

#include <check.h>

#define MEMORY (UINT64_C(1) << 30)
#define WINDOW_BYTES_MIN (512u * 1024) /* as in node/replicas/refills.c */
#define SLOTS 400                      /* that are filled: 4 MB */
#define JOINER 2

static void begin_join(void)
{
    begin(2, NODE_UP, NODE_SYNCING);
    fill_first(SLOTS, JOINER);
    atomic_store(&fake->node.config.memory_bytes_max, MEMORY);
    ledger_review(&fake->node);
}

static uint64_t keys_sent(void)
{
    return stat_read(&worker->stats.refill_keys);
}

/* `counter` grows by `commands` in each round trip. Any rest lasts until the next one. */
static unsigned count_round_trips(_Atomic uint64_t *counter, unsigned commands)
{
    unsigned trips = 0;
    for (; keys_sent() < SLOTS * KEYS; trips++) {
        stat_add(counter, commands);
        set_resting(RISK_HIGH, false);
        (void)run();
        fake_acknowledge(fake_stream(fake, JOINER));
        worker->acks_arrived = true;
        ck_assert_uint_lt(trips, SLOTS);
    }
    return trips;
}

static void give_credit(int64_t bytes)
{
    struct replica_room *room = &peers_at(fake->node.peers, fake_peer(fake, JOINER))->room;
    atomic_store(&room->credit, bytes);
    atomic_store(&room->credit_until_ms, UINT64_MAX);
}

static void give_disk_credit(int64_t bytes)
{
    give_credit(bytes);
    atomic_store(&fake->node.config.persist, PERSIST_EVERYSEC);
    atomic_store(&peers_at(fake->node.peers, fake_peer(fake, JOINER))->room.is_paced, true);
}

START_TEST(without_credit_the_window_is_small)
{
    begin_join();
    ck_assert_uint_ge(count_round_trips(&worker->stats.commands, 0),
                      SLOTS * KEYS * KEY_BYTES / WINDOW_BYTES_MIN);
}
END_TEST

/* Either slowed a join down to one short round in each round trip. */
START_TEST(a_monitor_and_the_credits_are_no_clients)
{
    begin_join();
    give_credit(MEMORY / 4);
    _Atomic uint64_t *counter = _i ? &worker->stats.commands : &worker->stats.commands_from_peers;
    ck_assert_uint_le(count_round_trips(counter, 4), SLOTS * FILLED_BYTES / BACKLOG_MAX + 1);
}
END_TEST

START_TEST(any_use_of_keys_and_many_other_commands_are_clients)
{
    _Atomic uint64_t *const counters[] = {&worker->stats.hits, &worker->stats.misses,
                                          &worker->stats.changes, &worker->stats.commands,
                                          &worker->stats.commands_from_peers};
    begin_join();
    stat_add(counters[_i], _i < 3 ? 1 : 100);
    ck_assert_uint_le(step(), ROUND_BYTES_WITH_CLIENTS + FILLED_BYTES);
}
END_TEST

START_TEST(the_window_slides)
{
    begin_join();
    struct replica_stream *stream = fake_stream(fake, JOINER);
    (void)run();
    const uint64_t window_keys = keys_sent();
    ck_assert_uint_le(window_keys * KEY_BYTES, WINDOW_BYTES_MIN + FILLED_BYTES);
    atomic_store(&stream->acked, stream->stream.acked + atomic_load(&stream->backlog_size) / 2);
    worker->acks_arrived = true;
    (void)run();
    ck_assert_uint_ge(keys_sent() - window_keys, window_keys / 4);
    ck_assert_uint_le(keys_sent() - window_keys, window_keys / 2 + KEYS);
}
END_TEST

/* Clients wait for a slot whose owner is not attached. */
START_TEST(a_disk_paces_each_slice_of_a_learner_but_not_of_an_owner)
{
    const unsigned keys = 4 * SLICE_BYTES / KEY_BYTES;
    begin(2, NODE_UP, NODE_SYNCING);
    const uint16_t slot = next_lacking(0, JOINER);
    struct copy *copy = copy_of(slot);
    fill(slot, keys);
    copy->is_logged = true;
    give_disk_credit(1);
    (void)run();
    ck_assert_uint_gt(keys_sent(), 0);
    ck_assert_uint_lt(keys_sent(), keys / 2);

    copy->members[find_member(slot, JOINER) - copy->members].owner = true;
    worker->acks_arrived = true;
    (void)run();
    ck_assert_uint_eq(keys_sent(), keys);
}
END_TEST

/* Memory has a small window because its credit is large. The credit of a disk is small itself. */
START_TEST(the_credit_of_a_disk_may_all_be_under_way)
{
    begin_join();
    give_disk_credit(4 * BACKLOG_MAX);
    (void)run();
    ck_assert_uint_ge(keys_sent() * FILLED_BYTES / KEYS, BACKLOG_MAX);
}
END_TEST

START_TEST(a_node_gives_credit_even_if_all_its_slots_fit)
{
    begin_join();
    room_request_tick(worker, 1, INT64_MAX);
    ck_assert_uint_eq(fake->node.memory_watch.credit_at_ms, 0);
    fake->node.ledger.slots.awaited = 1;
    room_request_tick(worker, 1, INT64_MAX);
    ck_assert_uint_gt(fake->node.memory_watch.credit_at_ms, 0);
    links_close(worker->links);
    requests_abandon(worker); /* the credits */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("refill_pace");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, refills_setup, refills_teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, without_credit_the_window_is_small);
    tcase_add_loop_test(tests, a_monitor_and_the_credits_are_no_clients, 0, 2);
    tcase_add_loop_test(tests, any_use_of_keys_and_many_other_commands_are_clients, 0, 5);
    tcase_add_test(tests, the_window_slides);
    tcase_add_test(tests, a_disk_paces_each_slice_of_a_learner_but_not_of_an_owner);
    tcase_add_test(tests, the_credit_of_a_disk_may_all_be_under_way);
    tcase_add_test(tests, a_node_gives_credit_even_if_all_its_slots_fit);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
