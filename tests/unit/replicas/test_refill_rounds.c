/* Attaching members at a node that is put together in memory: how much is sent at once, and when it
 * rests: for clients, for streams that are full, for --migration-rate. Where that depends on the
 * time, the times in `struct refills` are set far ahead or to 0. */
#include "base/error.h"
#include "node/os/clock.h"
#include "node/replicas/refills.h"
#include "tests/unit/node/support/refill_fixture.h"

#include <check.h>

/* ---- clients come first ---- */

/* Of a slot that takes many rounds, but does not ask its member for room first. */
#define LARGE_KEYS 300

START_TEST(while_clients_ask_a_round_is_short_and_then_it_rests)
{
    begin(2, NODE_UP, NODE_SYNCING);
    fill_first(30, 2);
    uint64_t sent = step_asked();
    ck_assert_uint_ge(sent, ROUND_BYTES_WITH_CLIENTS);
    ck_assert_uint_le(sent, ROUND_BYTES_WITH_CLIENTS + FILLED_BYTES);
    fake_acknowledge(fake_stream(fake, 2));
    look(false); /* or members would be told that they are waited for */
    set_resting(RISK_HIGH, true);
    ck_assert_uint_eq(step_asked(), 0);
    ck_assert(!refills->again);
    stat_add(&worker->stats.changes, 1);
    refills->asked_until_us = 0;
    ck_assert_uint_eq(step(), 0); /* they ask as well */
    set_resting(RISK_HIGH, false);
    sent = step_asked();
    ck_assert_uint_ge(sent, ROUND_BYTES_WITH_CLIENTS);
    ck_assert_uint_le(sent, ROUND_BYTES_WITH_CLIENTS + FILLED_BYTES);
}
END_TEST

/* With one copy wanted, no slot lacks any. */
static void begin_move(void)
{
    begin(2, NODE_UP, NODE_SYNCING);
    atomic_store(&fake->node.config.copies, 1);
}

START_TEST(a_missing_copy_does_not_rest_with_the_moves)
{
    begin(2, NODE_UP, NODE_SYNCING);
    set_resting(RISK_LOW, true);
    ck_assert_uint_ge(step_asked(), ROUND_BYTES_WITH_CLIENTS);
}
END_TEST

START_TEST(a_move_rests_unless_its_node_is_about_to_stop)
{
    begin_move();
    atomic_store(&fake->node.leaving, _i == 1);
    set_resting(RISK_LOW, true);
    ck_assert_int_eq(step_asked() > 0, _i == 1);
}
END_TEST

START_TEST(a_move_that_has_begun_goes_on_like_a_missing_copy)
{
    begin_move();
    const uint16_t slot = next_lacking(0, 2);
    fill(slot, _i == 0 ? 120 : LARGE_KEYS); /* the size does not matter */
    ck_assert_uint_ge(step_asked(), ROUND_BYTES_WITH_CLIENTS);
    ck_assert(is_in(&refills->urgent, slot));
    set_resting(RISK_LOW, true);
    set_resting(RISK_HIGH, true);
    ck_assert_uint_eq(step_asked(), 0);
    ck_assert(!refills->again);
    look(false);
    while (is_in(&refills->urgent, slot)) {
        set_backlog(2, 0);
        set_resting(RISK_LOW, true);
        refills->pace.balance_us[RISK_HIGH] = -1; /* the rest ends with the next step */
        refills->pace.load.now_us -= 1000;
        ck_assert_uint_gt(step_asked(), 0);
    }
    ck_assert_int_eq(find_member(slot, 2)->stage, MEMBER_FOLLOWING);
    ck_assert_uint_eq(told(2, ANY_SLOT).begins, 1);
}
END_TEST

START_TEST(a_large_slot_that_is_not_served_does_not_rest)
{
    begin(2, NODE_UP, NODE_SYNCING);
    const uint16_t slot = next_lacking(0, 2);
    fill(slot, LARGE_KEYS);
    copy_of(slot)->stage = COPY_JOINING;
    copy_of(slot)->members[0].owner = true;
    set_resting(RISK_HIGH, true);
    ck_assert_uint_ge(step_asked(), SLICE_BYTES);
}
END_TEST

START_TEST(while_clients_ask_little_is_put_into_a_stream)
{
    begin(2, NODE_UP, NODE_SYNCING);
    fill_first(30, 2);
    struct replica_stream *stream = fake_stream(fake, 2);
    uint64_t sent;
    do {
        set_resting(RISK_HIGH, false);
        sent = step_asked();
    } while (sent > 0);
    ck_assert_uint_ge(atomic_load(&stream->backlog_size), BACKLOG_ASKED);
    ck_assert_uint_le(atomic_load(&stream->backlog_size), BACKLOG_ASKED + FILLED_BYTES);
    ck_assert_uint_eq(refills_backlog_max(worker), BACKLOG_MAX); /* of clients' writes */
    set_resting(RISK_HIGH, false);
    refills->pace.progress_us = 0; /* for long: it is clients' own writes that fill the stream */
    worker->acks_arrived = true;
    ck_assert_uint_ge(step_asked(), ROUND_BYTES_WITH_CLIENTS);
}
END_TEST

/* A scan that takes so long, once. */
static uint64_t scan_us;
static uint64_t (*scan)(void *context, uint16_t slot, uint64_t cursor, size_t budget,
                        copy_key_visitor *visit, void *visitor_context);

static uint64_t scan_slowly(void *context, uint16_t slot, uint64_t cursor, size_t budget,
                            copy_key_visitor *visit, void *visitor_context)
{
    uint64_t until_us = clock_monotonic_us() + scan_us;
    while (clock_monotonic_us() < until_us) {
    }
    scan_us = 0;
    return scan(context, slot, cursor, budget, visit, visitor_context);
}

START_TEST(the_time_of_a_round_is_charged)
{
    begin(2, NODE_UP, NODE_SYNCING);
    fill_first(30, 2);
    scan = worker->adapter->copies.data_scan;
    worker->adapter->copies.data_scan = scan_slowly;
    scan_us = 10000; /* more than can be saved up */
    ck_assert_uint_gt(step_asked(), 0);
    ck_assert(!refill_pace_allows(&refills->pace, RISK_HIGH));
    ck_assert(!refills->again);
}
END_TEST

START_TEST(without_clients_it_does_not_rest)
{
    begin(2, NODE_UP, NODE_SYNCING);
    fill_first(200, 2);
    fill(next_lacking(0, 2), 120); /* what is left of this one leaves less for others */
    uint64_t most = ROUND_BYTES + SLICE_BYTES;
    for (unsigned i = 0; i < 3; i++) {
        set_resting(RISK_HIGH, true);
        uint64_t sent = step();
        ck_assert_uint_ge(sent, ROUND_BYTES);
        ck_assert_uint_le(sent, most);
        ck_assert(refills->again);
        most = ROUND_BYTES + FILLED_BYTES;
    }
    struct replica_stream *stream = fake_stream(fake, 2);
    set_resting(RISK_HIGH, true);
    run(); /* until the stream is full */
    ck_assert_uint_ge(atomic_load(&stream->backlog_size), BACKLOG_MAX);
    ck_assert_uint_le(atomic_load(&stream->backlog_size), BACKLOG_MAX + FILLED_BYTES);
    ck_assert_uint_gt(count_below(2, MEMBER_REFILLING), 0);
    while (count_below(2, MEMBER_REFILLING) > 0) {
        fake_acknowledge(stream);
        worker->acks_arrived = true;
        set_resting(RISK_HIGH, true);
        ck_assert_uint_gt(step(), 0);
    }
    ck_assert_uint_eq(stat_read(&worker->stats.refill_keys), 199 * KEYS + 120);
}
END_TEST

/* ---- streams that are full ---- */

static unsigned times_asked; /* whether the second node's stream has room */
static bool (*has_room)(void *context, struct replica_stream *stream);

static bool ask_for_room(void *context, struct replica_stream *stream)
{
    times_asked += stream == fake_stream(fake, 1);
    return has_room(context, stream);
}

START_TEST(slots_of_a_peer_without_room_do_not_hold_up_others)
{
    begin(2, NODE_SYNCING, NODE_SYNCING);
    size_t second = count_below(1, MEMBER_ATTACHED);
    size_t third = count_below(2, MEMBER_ATTACHED);
    ck_assert_uint_gt(second, 2 * ROUND_IDLE_MAX);
    fill_first(20, 1);
    fill_first(20, 2);
    has_room = worker->adapter->copies.stream_has_room;
    worker->adapter->copies.stream_has_room = ask_for_room;
    set_backlog(1, BACKLOG_MAX);
    unsigned steps = run();
    ck_assert_uint_eq(told(2, ANY_SLOT).ends, third);
    ck_assert_uint_eq(told(1, ANY_SLOT).begins, 0);
    ck_assert_uint_eq(count_below(1, MEMBER_REFILLING), second);
    ck_assert_uint_le(times_asked, steps); /* and not for each slot */
    ck_assert_uint_gt(times_asked, 0);

    set_backlog(1, 0);
    look(false);
    ck_assert_uint_eq(step(), 0); /* nothing tells that there is room */
    worker->acks_arrived = true;
    run();
    ck_assert_uint_eq(told(1, ANY_SLOT).ends, second);
    ck_assert_uint_eq(count_below(1, MEMBER_FOLLOWING), 0);
}
END_TEST

START_TEST(a_round_in_which_nothing_can_be_sent_is_short)
{
    begin(3, NODE_SYNCING, NODE_SYNCING); /* each slot lacks both */
    set_backlog(1, BACKLOG_MAX);
    set_backlog(2, BACKLOG_MAX);
    has_room = worker->adapter->copies.stream_has_room;
    worker->adapter->copies.stream_has_room = ask_for_room;
    unsigned steps = 0;
    do {
        times_asked = 0;
        look(false);
        ck_assert_uint_eq(step(), 0);
        ck_assert_uint_eq(times_asked, ROUND_IDLE_MAX);
        steps++;
    } while (refills->again);
    ck_assert_uint_eq(steps, SLOT_COUNT / ROUND_IDLE_MAX);
    ck_assert_uint_eq(refills->pending.count, SLOT_COUNT);
    set_backlog(2, 0);
    worker->acks_arrived = true;
    ck_assert_uint_gt(step(), 0); /* one of them has room */
    ck_assert_uint_gt(told(2, ANY_SLOT).begins, 0);
}
END_TEST

/* ---- --migration-rate ---- */

static void set_rate(uint64_t rate)
{
    atomic_store(&fake->node.config.migration_rate, rate);
}

START_TEST(the_rate_bounds_what_is_sent_of_slots_that_are_served)
{
    begin(2, NODE_UP, NODE_SYNCING);
    uint16_t big = next_lacking(0, 2);
    uint16_t unserved = next_lacking(big + 1, 2);
    fill(big, 60);
    fill(unserved, 120);
    set_rate(1000);
    uint64_t sent = step();
    ck_assert_uint_ge(sent, SLICE_BYTES);
    ck_assert_uint_le(sent, SLICE_BYTES + FILLED_BYTES);
    ck_assert_uint_eq(told(2, ANY_SLOT).begins, 1);
    ck_assert(is_in(&refills->urgent, big));
    ck_assert_uint_eq(step(), 0); /* for a minute */
    ck_assert(!refills->again);
    ck_assert_int_eq(find_member(big, 2)->stage, MEMBER_REFILLING);

    struct copy *copy = copy_of(unserved);
    copy->stage = COPY_JOINING; /* for want of that one */
    copy->members[0].owner = true;
    refills_note_due(&fake->node, unserved);
    run();
    expect_told(2, ANY_SLOT, (struct told){.begins = 1, .keys = 120, .ends = 1});
    ck_assert(copy_serves(copy));
    ck_assert_int_eq(find_member(big, 2)->stage, MEMBER_REFILLING);

    refills->allowance = 1; /* after that minute */
    worker->acks_arrived = true;
    sent = step();
    ck_assert_uint_ge(sent, SLICE_BYTES);
    ck_assert_uint_le(sent, SLICE_BYTES + FILLED_BYTES);
    set_rate(0);
    run();
    ck_assert_uint_eq(count_below(2, MEMBER_FOLLOWING), 0);
}
END_TEST

START_TEST(a_low_rate_is_kept_however_often_it_is_looked_at)
{
    begin(2, NODE_UP, NODE_SYNCING);
    set_resting(RISK_HIGH, true);
    ck_assert_uint_eq(step_asked(), 0); /* there is something to send, and it is not time to */
    set_rate(1000);
    refills->allowance = -1000;
    uint64_t began_us = refills->allowed_us = clock_monotonic_us();
    while (refills->allowed_us < began_us + 20000) {
        ck_assert_uint_eq(step_asked(), 0);
    }
    ck_assert(refills->allowance > -1000 + 19);
    ck_assert(refills->allowance < 0);
}
END_TEST

/* Exact, for what is not used is saved up for a tenth of a second, and no longer. */
START_TEST(each_worker_has_its_part_of_the_rate)
{
    begin(2, NODE_UP, NODE_SYNCING);
    set_resting(RISK_HIGH, true);
    set_rate(1000000);
    refills->allowance = -1000000;
    ck_assert_uint_eq(step_asked(), 0);
    ck_assert(refills->allowance > -900000.5 && refills->allowance < -899999.5);
    fake->node.workers = (struct worker *[]){worker, worker, worker, worker};
    fake->node.worker_count = 4;
    refills->allowed_us = 0;
    ck_assert_uint_eq(step_asked(), 0);
    ck_assert(refills->allowance > -875000.5 && refills->allowance < -874999.5);
    set_rate(1); /* and not none for each */
    refills->allowed_us = 0;
    ck_assert_uint_eq(step_asked(), 0);
    ck_assert(refills->allowance < 0);
    fake->node.workers = fake->workers;
    fake->node.worker_count = 1;
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("refill_rounds");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, refills_setup, refills_teardown);
    tcase_add_test(tests, while_clients_ask_a_round_is_short_and_then_it_rests);
    tcase_add_test(tests, a_missing_copy_does_not_rest_with_the_moves);
    tcase_add_loop_test(tests, a_move_rests_unless_its_node_is_about_to_stop, 0, 2);
    tcase_add_loop_test(tests, a_move_that_has_begun_goes_on_like_a_missing_copy, 0, 2);
    tcase_add_test(tests, a_large_slot_that_is_not_served_does_not_rest);
    tcase_add_test(tests, while_clients_ask_little_is_put_into_a_stream);
    tcase_add_test(tests, the_time_of_a_round_is_charged);
    tcase_add_test(tests, without_clients_it_does_not_rest);
    tcase_add_test(tests, slots_of_a_peer_without_room_do_not_hold_up_others);
    tcase_add_test(tests, a_round_in_which_nothing_can_be_sent_is_short);
    tcase_add_test(tests, the_rate_bounds_what_is_sent_of_slots_that_are_served);
    tcase_add_test(tests, a_low_rate_is_kept_however_often_it_is_looked_at);
    tcase_add_test(tests, each_worker_has_its_part_of_the_rate);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
