/* One slot's part in a transaction: who may have it, what is undone, and what its members know. */
#include "base/codec.h"
#include "replication/ballot.h"
#include "replication/copy_transaction.h"
#include "tests/unit/replication/support/fake_cluster.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define HOME 7 /* some other slot */

static struct fake_cluster cluster;
static struct view *view; /* nodes 0, 1, 2 up, two copies, epoch 5 */
static uint16_t slot;     /* primary 0, replica 1; key 'a' holds '1' */

static const struct transaction_name first = {.run = 1, .number = 1, .home = HOME};
static const struct transaction_name second = {.run = 2, .number = 1, .home = HOME};
static const struct transaction_age old = {.count = 3, .run = 1};
static const struct transaction_age young = {.count = 4, .run = 1};

static struct copy *copy_at(uint16_t node)
{
    return fake_copy(&cluster, node, slot);
}

static const struct copy_host *host_at(uint16_t node)
{
    return &cluster.nodes[node]->host;
}

static char value(uint16_t node)
{
    return cluster.nodes[node]->data[slot][0];
}

static void setup(void)
{
    view = fake_lead(&cluster, 2, &slot);
    fake_join(&cluster, 0, slot);
    fake_write(&cluster, 0, slot, 'a', '1');
    fake_deliver_all(&cluster);
}

static void teardown(void)
{
    view_release(view);
    fake_cluster_deinit(&cluster);
}

static uint64_t hold(const struct transaction_name *name, const struct transaction_age *age)
{
    struct lock_request request = {.name = *name, .age = *age};
    struct lock_grant grant;
    ck_assert_int_eq(copy_hold(copy_at(0), host_at(0), &request, &grant), HOLD_GRANTED);
    ck_assert(copy_leads(copy_at(0)) && !copy_serves(copy_at(0)));
    return grant.number;
}

/* The transaction leaves the queue again. */
static void expect_to_wait(const struct transaction_name *name, const struct transaction_age *age)
{
    struct lock_request request = {.name = *name, .age = *age};
    struct lock_grant grant;
    ck_assert_int_eq(copy_hold(copy_at(0), host_at(0), &request, &grant), HOLD_WAITS);
    copy_release(copy_at(0), host_at(0), name);
}

/* A transaction that is `age` old, and has a home slot of its own. */
static struct lock_request aged(uint16_t age, enum lock_mode mode)
{
    return (struct lock_request){.name = {.run = 9, .number = age, .home = (uint16_t)(slot + age)},
                                 .age = {.count = age},
                                 .mode = mode};
}

static enum hold_result ask(struct lock_request *request)
{
    struct lock_grant grant;
    const enum hold_result result = copy_hold(copy_at(0), host_at(0), request, &grant);
    request->is_queued = result == HOLD_WAITS;
    return result;
}

static enum transaction_vote vote(const struct lock_request *request)
{
    return copy_prepare(copy_at(0), host_at(0), &request->name, 0, false);
}

static bool may_read(uint16_t node, const char *key)
{
    return copy_may_read(copy_at(node), bytes_of(key));
}

static void count_first(void *count, const struct transaction_name *name)
{
    *(int *)count += transaction_name_equal(name, &first);
}

static bool awaits_first(uint16_t node)
{
    int count = 0;
    copy_each_awaited(copy_at(node), count_first, &count);
    return count == 1;
}

/* The transaction that has the slot sets a key. */
static void execute(const char *effect)
{
    const struct bytes key = {effect, 1};
    const struct effects effects = {.text = bytes_of(effect), .keys = &key, .key_count = 1};
    ck_assert(host_at(0)->data_apply(host_at(0)->context, slot, effects.text) == APPLY_DONE);
    copy_note_effects(copy_at(0), &effects, false);
}

static void expect_open(char expected)
{
    fake_deliver_all(&cluster);
    ck_assert(copy_serves(copy_at(0)));
    ck_assert_int_eq(value(0), expected);
    ck_assert_int_eq(value(1), expected);
    fake_expect_equal(&cluster, 0, 1, slot);
    for (uint16_t node = 0; node < 2; node++) {
        ck_assert(transactions_empty(copy_at(node)->transactions));
    }
}

START_TEST(prepared_effects_are_applied_when_it_counts)
{
    const uint64_t number = hold(&first, &old);
    execute("a2");
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, number, false), VOTE_PREPARED);
    fake_deliver_all(&cluster);
    ck_assert_int_eq(value(0), '1'); /* nobody has applied them */
    ck_assert_int_eq(value(1), '1');
    ck_assert(!copy_serves(copy_at(0)));
    ck_assert(awaits_first(0));
    ck_assert(copy_settle(copy_at(0), host_at(0), &second, false)); /* another one: nothing to do */
    ck_assert(!copy_serves(copy_at(0)));
    ck_assert(copy_settle(copy_at(0), host_at(0), &first, _i == 0));
    expect_open(_i == 0 ? '2' : '1');
    ck_assert(copy_settle(copy_at(0), host_at(0), &first, true)); /* told again */
    expect_open(_i == 0 ? '2' : '1');
}
END_TEST

START_TEST(a_slot_that_was_only_read_is_free_after_its_vote)
{
    const uint64_t number = hold(&first, &old);
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, number, false), VOTE_READ);
    expect_open('1');
}
END_TEST

START_TEST(a_slot_that_votes_early_waits_even_if_it_was_only_read)
{
    (void)hold(&second, &young);
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, 0, true), VOTE_NO);
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &second, 0, true), VOTE_PREPARED);
    ck_assert(!copy_serves(copy_at(0)));
    expect_to_wait(&first, &old);
    ck_assert(copy_settle(copy_at(0), host_at(0), &second, _i == 0));
    expect_open('1');
}
END_TEST

START_TEST(an_older_transaction_takes_the_slot)
{
    const uint64_t lost = hold(&second, &young);
    execute("a9");
    const uint64_t taken = hold(&first, &old);
    ck_assert_int_eq(value(0), '1'); /* undone */
    ck_assert(!copy_is_held(copy_at(0), &second, lost));
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &second, lost, false), VOTE_NO);
    expect_to_wait(&second, &young);
    execute("a2");
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, taken, false), VOTE_PREPARED);
    const struct transaction_age oldest = {.count = 1};
    expect_to_wait(&second, &oldest);
    ck_assert(copy_settle(copy_at(0), host_at(0), &first, true));
    expect_open('2');
}
END_TEST

START_TEST(a_hold_that_was_lost_and_taken_again_is_another_one)
{
    const uint64_t before = hold(&first, &old);
    copy_release(copy_at(0), host_at(0), &first);
    const uint64_t after = hold(&first, &old);
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, before, false), VOTE_NO);
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, after, false), VOTE_READ);
}
END_TEST

START_TEST(another_clock_undoes_what_was_executed_and_keeps_the_slot)
{
    const uint64_t number = hold(&first, &old);
    copy_set_hold_clock(copy_at(0), host_at(0), &first, 100);
    execute("a2");
    copy_set_hold_clock(copy_at(0), host_at(0), &first, 100);
    copy_set_hold_clock(copy_at(0), host_at(0), &second, 200); /* it does not have the slot */
    ck_assert_int_eq(value(0), '2');
    copy_set_hold_clock(copy_at(0), host_at(0), &first, 200);
    ck_assert_int_eq(value(0), '1');
    ck_assert(copy_is_held(copy_at(0), &first, number));
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, number, false), VOTE_READ);
    expect_open('1');
}
END_TEST

START_TEST(a_fixed_hold_stays)
{
    const uint64_t kept = hold(&second, &young);
    ck_assert(copy_fix_hold(copy_at(0), &second, kept));
    expect_to_wait(&first, &old);
    copy_release(copy_at(0), host_at(0), &second);
    ck_assert(!copy_fix_hold(copy_at(0), &second, kept));
    expect_open('1');
}
END_TEST

START_TEST(a_primary_that_is_replaced_undoes_what_was_not_prepared)
{
    const uint64_t number = hold(&first, &old);
    execute("a2");
    if (_i == 1) {
        ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, number, false),
                         VOTE_PREPARED);
        fake_deliver_all(&cluster);
    }
    struct view *next = fake_next(view);
    next->nodes[0].status = NODE_DOWN;
    fake_seal(next);
    for (uint16_t i = 0; i < 3; i++) {
        fake_install(&cluster, i, next, slot, i == 0);
    }
    ck_assert_int_eq(value(0), '1');
    ck_assert(!copy_leads(copy_at(0)));
    const struct copy_answers nothing = {.best_peer = COPY_PEER_NONE};
    ck_assert(copy_resolve(copy_at(1), host_at(1), &nothing));
    fake_join(&cluster, 1, slot);
    /* The successor knows what was prepared, and waits for the decision. */
    ck_assert(copy_leads(copy_at(1)));
    ck_assert_int_eq(copy_serves(copy_at(1)), _i == 0);
    ck_assert_int_eq(awaits_first(1), _i == 1);
    ck_assert(_i == 0 || (!may_read(1, "a") && may_read(1, "b")));
    ck_assert(copy_settle(copy_at(1), host_at(1), &first, true));
    ck_assert(copy_serves(copy_at(1)));
    ck_assert_int_eq(value(1), _i == 0 ? '1' : '2');
    view_release(next);
}
END_TEST

START_TEST(a_slot_that_must_refill_an_owner_drops_its_hold)
{
    const uint64_t number = hold(&first, &old);
    execute("a2");
    ck_assert(_i == 0 || copy_fix_hold(copy_at(0), &first, number));
    fake_break_stream(&cluster, 0, 1);
    fake_join(&cluster, 0, slot);
    expect_open('1');
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, number, false), VOTE_NO);
}
END_TEST

START_TEST(a_refill_brings_what_is_prepared_and_decided)
{
    struct decided decided;
    const struct transaction_name own = {.run = 1, .number = 2, .home = slot};
    struct buf slots = {0};
    write_u16(&slots, HOME);
    uint64_t number = hold(&own, &old);
    execute("a2");
    ck_assert(copy_decide(copy_at(0), host_at(0), &own, number, buf_bytes(&slots), NULL,
                          (struct bytes){NULL, 0}));
    number = hold(&first, &old);
    execute("a3");
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, number, false), VOTE_PREPARED);
    fake_break_stream(&cluster, 0, 1);
    fake_join(&cluster, 0, slot);
    ck_assert_int_eq(value(1), '2');
    ck_assert(transactions_decided(copy_at(1)->transactions, &own, &decided));
    ck_assert(bytes_equal(decided.slots, buf_bytes(&slots)));
    ck_assert_int_eq(copy_find_transaction(copy_at(0), &own), TRANSACTION_DECIDED);
    ck_assert_int_eq(copy_find_transaction(copy_at(0), &second), TRANSACTION_UNKNOWN);
    ck_assert_int_eq(copy_find_transaction(copy_at(1), &own), TRANSACTION_ELSEWHERE);
    ck_assert(copy_settle(copy_at(0), host_at(0), &first, true));
    copy_forget(copy_at(0), host_at(0), &own);
    expect_open('3');
    buf_deinit(&slots);
}
END_TEST

START_TEST(reads_pass_unless_their_key_is_unfinished)
{
    const uint64_t number = hold(&first, &old);
    ck_assert(may_read(0, "a") && copy_may_read_all(copy_at(0)));
    execute("a2");
    ck_assert(!may_read(0, "a") && may_read(0, "b") && !copy_may_read_all(copy_at(0)));
    execute("b2");
    ck_assert(!may_read(0, "b") && may_read(0, "c"));
    ck_assert_int_eq(copy_prepare(copy_at(0), host_at(0), &first, number, false), VOTE_PREPARED);
    ck_assert(!may_read(0, "a") && !may_read(0, "b") && may_read(0, "c"));
    ck_assert(!copy_may_read_all(copy_at(0)));
}
END_TEST

START_TEST(reads_overtake_a_transaction_at_most_twice)
{
    (void)hold(&first, &old);
    copy_set_hold_clock(copy_at(0), host_at(0), &first, 100);
    execute("a2");
    ck_assert(may_read(0, "b"));
    execute("a3");
    ck_assert(!copy_was_overtaken(copy_at(0), &first)); /* no read has seen that key */
    execute("b2");
    ck_assert(copy_was_overtaken(copy_at(0), &first));
    copy_set_hold_clock(copy_at(0), host_at(0), &first, 200);
    ck_assert(!may_read(0, "b") && may_read(0, "c"));
    execute("b2");
    ck_assert(!copy_was_overtaken(copy_at(0), &first));
    execute("c2");
    ck_assert(copy_was_overtaken(copy_at(0), &first));
    copy_set_hold_clock(copy_at(0), host_at(0), &first, 300);
    ck_assert(!may_read(0, "d"));
}
END_TEST

START_TEST(readers_share_a_slot_and_a_younger_writer_waits)
{
    struct lock_request readers[] = {aged(1, LOCK_SHARED), aged(2, LOCK_SHARED)};
    struct lock_request writer = aged(3, LOCK_EXCLUSIVE);
    struct lock_request late = aged(4, LOCK_SHARED);
    ck_assert(ask(&readers[1]) == HOLD_GRANTED && ask(&readers[0]) == HOLD_GRANTED);
    ck_assert(!copy_serves(copy_at(0)) && may_read(0, "a"));
    ck_assert(ask(&writer) == HOLD_WAITS && ask(&late) == HOLD_WAITS);
    ck_assert(vote(&readers[0]) == VOTE_READ && ask(&writer) == HOLD_WAITS);
    ck_assert(vote(&readers[1]) == VOTE_READ && ask(&late) == HOLD_WAITS);
    ck_assert(ask(&writer) == HOLD_GRANTED && vote(&writer) == VOTE_READ);
    ck_assert(ask(&late) == HOLD_GRANTED && vote(&late) == VOTE_READ);
    expect_open('1');
    ck_assert_ptr_null(copy_at(0)->claims);
}
END_TEST

START_TEST(an_older_writer_ends_the_shares)
{
    struct lock_request reader = aged(2, LOCK_SHARED);
    struct lock_request writer = aged(1, LOCK_EXCLUSIVE);
    ck_assert(ask(&reader) == HOLD_GRANTED && ask(&writer) == HOLD_GRANTED);
    ck_assert_int_eq(vote(&reader), VOTE_NO);
}
END_TEST

START_TEST(a_share_beside_a_hold_lasts_until_that_writes)
{
    struct lock_request writer = aged(1, LOCK_EXCLUSIVE);
    struct lock_request reader = aged(2, LOCK_SHARED_BESIDE);
    ck_assert_int_eq(ask(&writer), HOLD_GRANTED);
    execute("a2");
    ck_assert_int_eq(ask(&reader), HOLD_GRANTED);
    if (_i == 1) {
        execute("b2");
    }
    ck_assert_int_eq(vote(&reader), _i == 1 ? VOTE_NO : VOTE_READ);
    ck_assert_int_eq(vote(&writer), VOTE_PREPARED);
    ck_assert_int_eq(ask(&reader), HOLD_WAITS);
}
END_TEST

START_TEST(the_oldest_in_the_queue_is_next)
{
    struct lock_request all[] = {aged(1, LOCK_EXCLUSIVE), aged(2, LOCK_EXCLUSIVE),
                                 aged(3, LOCK_EXCLUSIVE), aged(4, LOCK_EXCLUSIVE)};
    ck_assert_int_eq(ask(&all[0]), HOLD_GRANTED);
    ck_assert(ask(&all[3]) == HOLD_WAITS && ask(&all[1]) == HOLD_WAITS);
    ck_assert_int_eq(vote(&all[0]), VOTE_READ);
    ck_assert(ask(&all[2]) == HOLD_WAITS && ask(&all[3]) == HOLD_WAITS);
    copy_release(copy_at(0), host_at(0), &all[1].name);
    ck_assert_int_ne(ask(&all[1]), HOLD_GRANTED); /* it has been given up */
    ck_assert(ask(&all[3]) == HOLD_WAITS && ask(&all[2]) == HOLD_GRANTED);
}
END_TEST

START_TEST(one_that_has_voted_waits_only_for_its_predecessor)
{
    struct lock_request before = aged(1, LOCK_EXCLUSIVE);
    struct lock_request next = aged(2, LOCK_EXCLUSIVE);
    ck_assert_int_eq(ask(&before), HOLD_GRANTED);
    execute("a2");
    ck_assert_int_eq(vote(&before), VOTE_PREPARED);
    next.has_voted = true;
    ck_assert_int_eq(ask(&next), HOLD_REFUSED);
    next.name.home = before.name.home;
    ck_assert_int_eq(ask(&next), HOLD_WAITS);
    ck_assert(copy_settle(copy_at(0), host_at(0), &before.name, true));
    ck_assert_int_eq(ask(&next), HOLD_GRANTED);
}
END_TEST

START_TEST(a_transaction_gives_way_to_commands_unless_they_wait_for_a_younger_one)
{
    struct lock_request all[] = {aged(1, LOCK_SHARED), aged(2, LOCK_SHARED), aged(3, LOCK_SHARED)};
    all[0].gives_way = all[1].gives_way = all[2].gives_way = true;
    ck_assert_int_eq(ask(&all[1]), HOLD_WAITS);
    ck_assert(copy_serves(copy_at(0)));
    all[1].gives_way = false;
    ck_assert_int_eq(ask(&all[1]), HOLD_GRANTED);
    ck_assert(ask(&all[2]) == HOLD_WAITS && ask(&all[0]) == HOLD_GRANTED);
}
END_TEST

START_TEST(those_that_wait_at_home_follow_as_one_group)
{
    struct lock_request all[] = {aged(1, LOCK_EXCLUSIVE), aged(2, LOCK_EXCLUSIVE),
                                 aged(3, LOCK_EXCLUSIVE), aged(4, LOCK_EXCLUSIVE)};
    const struct bytes none = {NULL, 0};
    all[0].name.home = all[2].name.home = all[3].name.home = slot;
    ck_assert_int_eq(ask(&all[0]), HOLD_GRANTED);
    ck_assert(ask(&all[1]) == HOLD_WAITS && ask(&all[2]) == HOLD_WAITS);
    ck_assert(
        copy_decide(copy_at(0), host_at(0), &all[0].name, copy_at(0)->last_hold, none, NULL, none));
    ck_assert(ask(&all[1]) == HOLD_WAITS && ask(&all[2]) == HOLD_GRANTED);
    ck_assert(all[2].follows && all[2].age.count == 1);
    ck_assert_int_eq(ask(&all[3]), HOLD_WAITS); /* it has come too late */
    ck_assert(
        copy_decide(copy_at(0), host_at(0), &all[2].name, copy_at(0)->last_hold, none, NULL, none));
    ck_assert(ask(&all[3]) == HOLD_WAITS && ask(&all[1]) == HOLD_GRANTED);
}
END_TEST

START_TEST(it_is_decided_when_all_have_voted_yes)
{
    struct ballot ballot = {0};
    struct buf prepared = {0};
    ck_assert_int_eq(ballot_result(&ballot), BALLOT_YES);
    ck_assert_int_eq(ballot_add(&ballot, 3, 30), 0);
    ck_assert_int_eq(ballot_add(&ballot, 4, 40), 0);
    ck_assert_uint_eq(ballot_find(&ballot, 4)->hold, 40);
    ck_assert_ptr_null(ballot_find(&ballot, 5));
    ballot_vote(&ballot, 3, VOTE_READ);
    ballot_vote(&ballot, 5, VOTE_NO); /* it does not take part */
    ck_assert_int_eq(ballot_result(&ballot), BALLOT_OPEN);
    ballot_vote(&ballot, 4, _i == 0 ? VOTE_PREPARED : VOTE_NO);
    ck_assert_int_eq(ballot_result(&ballot), _i == 0 ? BALLOT_YES : BALLOT_NO);
    ballot_prepared(&ballot, &prepared);
    ck_assert_uint_eq(buf_size(&prepared), _i == 0 ? sizeof(uint16_t) : 0);
    buf_deinit(&prepared);
    ballot_deinit(&ballot);
}
END_TEST

START_TEST(malformed_steps_are_refused)
{
    const struct prepared_effects effects = {.name = first,
                                             .key_count = 1,
                                             .keys = BYTES_LITERAL("\1\0\0\0a"),
                                             .effects = BYTES_LITERAL("a2")};
    const struct decided decided = {first, BYTES_LITERAL("\1\0\2\0")};
    struct buf encoded[2] = {{0}};
    prepared_encode(&encoded[0], &effects);
    decided_encode(&encoded[1], &decided);
    for (size_t size = 0; size < buf_size(&encoded[0]); size++) {
        struct prepared_effects out;
        const int result = prepared_decode((struct bytes){buf_head(&encoded[0]), size}, &out);
        ck_assert_int_eq(result == 0, size >= buf_size(&encoded[0]) - 2);
    }
    for (size_t size = 0; size < buf_size(&encoded[1]); size++) {
        struct decided out;
        struct bytes input = {buf_head(&encoded[1]), size};
        ck_assert_int_ne(decided_decode(&input, &out), 0);
    }
    buf_deinit(&encoded[0]);
    buf_deinit(&encoded[1]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("copy_transaction");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, prepared_effects_are_applied_when_it_counts, 0, 2);
    tcase_add_test(tests, a_slot_that_was_only_read_is_free_after_its_vote);
    tcase_add_loop_test(tests, a_slot_that_votes_early_waits_even_if_it_was_only_read, 0, 2);
    tcase_add_test(tests, an_older_transaction_takes_the_slot);
    tcase_add_test(tests, a_hold_that_was_lost_and_taken_again_is_another_one);
    tcase_add_test(tests, another_clock_undoes_what_was_executed_and_keeps_the_slot);
    tcase_add_test(tests, a_fixed_hold_stays);
    tcase_add_loop_test(tests, a_slot_that_must_refill_an_owner_drops_its_hold, 0, 2);
    tcase_add_loop_test(tests, a_primary_that_is_replaced_undoes_what_was_not_prepared, 0, 2);
    tcase_add_test(tests, a_refill_brings_what_is_prepared_and_decided);
    tcase_add_test(tests, reads_pass_unless_their_key_is_unfinished);
    tcase_add_test(tests, reads_overtake_a_transaction_at_most_twice);
    tcase_add_test(tests, readers_share_a_slot_and_a_younger_writer_waits);
    tcase_add_test(tests, an_older_writer_ends_the_shares);
    tcase_add_loop_test(tests, a_share_beside_a_hold_lasts_until_that_writes, 0, 2);
    tcase_add_test(tests, the_oldest_in_the_queue_is_next);
    tcase_add_test(tests, one_that_has_voted_waits_only_for_its_predecessor);
    tcase_add_test(tests, a_transaction_gives_way_to_commands_unless_they_wait_for_a_younger_one);
    tcase_add_test(tests, those_that_wait_at_home_follow_as_one_group);
    tcase_add_loop_test(tests, it_is_decided_when_all_have_voted_yes, 0, 2);
    tcase_add_test(tests, malformed_steps_are_refused);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
