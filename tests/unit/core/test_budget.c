/* The decisions about --memory. TORC_SEEDS=N tries so many seeds of the random test. */
#include "node/core/budget.h"

#include "base/prng.h"

#include <check.h>
#include <stdlib.h>

#define MB (INT64_C(1) << 20)
#define MINUTE_MS 60000

static struct budget budget;
static struct budget_queues queues;
static struct overhead_window window;
static uint64_t clock_ms;

/* A node of 1000 MB whose keys have filled the gap: 200 of overhead, and 400 each of primary and
 * copied slots. */
static void setup(void)
{
    queues = (struct budget_queues){0};
    window = (struct overhead_window){0};
    clock_ms = 1;
    budget = (struct budget){.limit = 1000 * MB,
                             .stored = 800 * MB,
                             .primary = 400 * MB,
                             .overhead = 200 * MB,
                             .sample = 200 * MB,
                             .named_parts = 800 * MB, /* so that the overhead has no bound */
                             .slots = {.primary_permille = 500, .even_permille = 500},
                             .may_evict = true};
}

static void ask(struct budget_waiter *waiter, struct need need)
{
    *waiter = (struct budget_waiter){.need = need, .more = need.bytes};
    budget_enqueue(&queues, waiter);
}

static struct need request(int64_t bytes, int64_t copies)
{
    return (struct need){
        .account = ACCOUNT_CLIENT_REQUESTS, .bytes = bytes, .peak = copies * bytes};
}

static struct need copy(enum need_kind kind, int64_t bytes)
{
    return (struct need){.account = ACCOUNT_COPIES, .kind = kind, .bytes = bytes};
}

static struct need reply(int64_t bytes)
{
    return copy(NEED_IN_TURN, bytes);
}

static struct need buffer(int64_t bytes)
{
    return (struct need){.account = ACCOUNT_CLIENT_BUFFERS, .kind = NEED_IN_TURN, .bytes = bytes};
}

/* Asks for more, in the account in which it holds some bytes already. */
static void grow(struct budget_waiter *waiter, struct need need, int64_t held)
{
    *waiter = (struct budget_waiter){
        .need = need, .more = need.bytes - held, .held = held, .held_in = need.account};
    budget_enqueue(&queues, waiter);
}

/* Gives the overhead the present sample for so long. */
static void follow_for(uint64_t time_ms)
{
    for (const uint64_t until_ms = clock_ms + time_ms; clock_ms < until_ms; clock_ms += 100) {
        budget.overhead = budget_follow_overhead(&budget, &window, clock_ms);
    }
}

static struct room_plan plan_at(uint64_t now_ms)
{
    return budget_review(&budget, &queues, (struct review){.now_ms = now_ms, .is_exact = true});
}

/* Evicted keys leave unused pages. */
static void evict(int64_t bytes)
{
    budget.primary -= bytes;
    budget.stored -= bytes;
    budget.unused += bytes;
}

static void compact(void)
{
    budget.unused = 0;
}

START_TEST(what_fits_into_the_margin_costs_no_key)
{
    struct budget_waiter waiter;
    ask(&waiter, request(25 * MB, 1));
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
    ck_assert_int_eq(budget.balance[ACCOUNT_CLIENT_REQUESTS], 25 * MB);
}
END_TEST

START_TEST(what_fits_evicts_what_it_needs_once_and_waits_for_the_pages)
{
    struct budget_waiter waiter;
    ask(&waiter, request(200 * MB, 1));
    struct room_plan plan = plan_at(0);
    ck_assert_int_eq(plan.evict, 200 * MB);
    ck_assert_int_eq(plan.copied_permille, 1000);
    evict(plan.evict);
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_WAIT);
    compact();
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

/* If the lag and the copy both counted on the margin, the process would pass its stop, and yet no
 * node would evict. */
START_TEST(others_are_asked_for_what_does_not_fit_into_the_margin_beside_the_lag)
{
    struct budget_waiter waiter;
    evict(budget.primary);
    compact();
    budget.sample += 100 * MB;
    ask(&waiter, copy(NEED_LOAN, 375 * MB));
    ck_assert_int_lt(plan_at(0).copied_permille, 1000);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
    budget.stored -= 25 * MB;
    (void)plan_at(1);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(a_primary_keeps_to_its_part_although_the_copied_slots_leave_room)
{
    struct budget_waiter waiter;
    struct need need = request(200 * MB, 1);
    budget.stored = budget.primary;
    budget.slots.unevictable_to_come = budget.limit; /* so that it borrows nothing */
    budget.has_busy_slots = true;
    need.is_stored = _i == 1;
    ask(&waiter, need);
    ck_assert_int_eq(plan_at(0).evict / MB, need.is_stored ? 216 : 0);
    (void)budget_review(&budget, &queues, (struct review){.is_exact = true, .is_stuck = true});
    ck_assert_int_eq(waiter.verdict, need.is_stored ? VERDICT_MAKE_ROOM : VERDICT_GRANT);
}
END_TEST

START_TEST(a_copy_that_nearly_fits_is_made_once_all_keys_are_gone)
{
    struct budget_waiter waiter;
    budget.slots.protected_copied = 400 * MB;
    ask(&waiter, (struct need){.account = ACCOUNT_COPIES, .bytes = (460 + 20 * _i) * MB});
    evict(plan_at(0).evict);
    compact();
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, _i == 0 ? VERDICT_GRANT : VERDICT_REFUSE);
    ck_assert_int_eq(budget.primary, _i == 0 ? 0 : 400 * MB);
}
END_TEST

START_TEST(what_cannot_fit_is_refused_at_once_and_evicts_nothing)
{
    struct budget_waiter waiter;
    budget.may_evict = _i != 1;
    budget.slots.protected_primary = _i == 2 ? 300 * MB : 0;
    ask(&waiter, request(250 * MB, _i == 0 ? 2 : 1));
    (void)budget_review(&budget, &queues, (struct review){0});
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(budget.balance[ACCOUNT_CLIENT_REQUESTS], 0);
}
END_TEST

START_TEST(pages_that_were_not_returned_yet_are_no_reason_to_refuse)
{
    struct budget_waiter waiter;
    budget.slots.protected_copied = 400 * MB;
    budget.sample += 400 * MB;
    ask(&waiter, (struct need){.account = ACCOUNT_COPIES, .bytes = 100 * MB});
    ck_assert_ptr_null(budget_review(&budget, &queues, (struct review){0}).decided);
    ck_assert_ptr_eq(plan_at(0).decided, &waiter); /* it is real overhead after all */
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
}
END_TEST

START_TEST(an_admission_point_serves_in_order_within_its_bound)
{
    struct budget_waiter first;
    struct budget_waiter large;
    struct budget_waiter small;
    struct budget_waiter peer;
    budget.stored = budget.primary = 0;
    ask(&first, request(200 * MB, 1));
    ask(&large, request(200 * MB, 1));
    ask(&small, request(20 * MB, 1));
    ask(&peer, (struct need){.account = ACCOUNT_PEER_REQUESTS, .bytes = 200 * MB});
    (void)plan_at(0);
    ck_assert_int_eq(first.verdict, VERDICT_GRANT);
    ck_assert_int_eq(peer.verdict, VERDICT_GRANT);
    ck_assert_int_eq(large.verdict, VERDICT_WAIT);
    ck_assert_int_eq(small.verdict, VERDICT_WAIT);
    if (_i == 0) {
        budget.balance[ACCOUNT_CLIENT_REQUESTS] = 0;
    } else {
        budget_dequeue(&queues, &large); /* its client has gone */
    }
    (void)plan_at(0);
    ck_assert_int_eq(small.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(requests_that_grow_do_not_all_wait_for_each_other)
{
    struct budget_waiter waiters[2];
    const int64_t held[] = {100 * MB, 320 * MB};
    budget.stored = budget.primary = 0;
    budget.balance[ACCOUNT_CLIENT_REQUESTS] = held[0] + held[1];
    for (int i = 1; i >= 0; i--) {
        grow(&waiters[i], request(held[i] + MB, 1), held[i]);
    }
    (void)plan_at(0);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_WAIT);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(a_response_waits_neither_for_its_own_room_nor_for_other_nodes)
{
    const bool replies_pass = _i == 1;
    struct budget_waiter waiter;
    budget.may_evict = false;
    budget.balance[ACCOUNT_COPIES] = 100 * MB;
    budget.balance[ACCOUNT_OUTGOING] = 20 * MB;
    budget.balance[ACCOUNT_REPLIES] = replies_pass ? 20 * MB : 0;
    grow(&waiter, copy(NEED_RESPONSE, 101 * MB), 100 * MB);
    (void)plan_at(0);
    ck_assert((waiter.verdict == VERDICT_GRANT) == !replies_pass);
}
END_TEST

START_TEST(buffers_wait_for_each_other_and_cost_no_key)
{
    struct budget_waiter waiters[3];
    for (int i = 0; i < 3; i++) {
        ask(&waiters[i], buffer(20 * MB));
    }
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_GRANT);
    ck_assert_int_eq(waiters[2].verdict, VERDICT_WAIT);
}
END_TEST

/* Two such requests hold 40 MB, and so may explain as much of the lag, but not more. */
START_TEST(half_read_requests_do_not_wait_for_an_overhead_that_they_hold_back)
{
    struct budget_waiter waiters[2];
    budget.balance[ACCOUNT_CLIENT_BUFFERS] = 40 * MB;
    budget.sample += (_i == 0 ? 40 : 60) * MB;
    grow(&waiters[0], buffer(35 * MB), 20 * MB);
    grow(&waiters[1], buffer(35 * MB), 20 * MB);
    (void)plan_at(0);
    ck_assert_int_eq(waiters[1].verdict, _i == 0 ? VERDICT_GRANT : VERDICT_WAIT);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_WAIT);
}
END_TEST

/* Or a long DEL could not relieve the node. */
START_TEST(one_buffer_gets_through_whatever_fills_the_node)
{
    struct budget_waiter waiters[2];
    budget.may_evict = _i == 0;
    budget.stored += _i == 0 ? 500 * MB : 0; /* --memory was lowered */
    budget.balance[ACCOUNT_REPLIES] = _i == 0 ? 0 : 80 * MB;
    ask(&waiters[0], buffer(40 * MB));
    ask(&waiters[1], buffer(40 * MB));
    (void)budget_review(&budget, &queues, (struct review){0});
    ck_assert_int_eq(waiters[0].verdict, VERDICT_GRANT);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_WAIT);
}
END_TEST

START_TEST(a_backlog_costs_no_key)
{
    struct budget_waiter waiter;
    budget.stored = budget_target(&budget);
    const struct key_limits before = budget_key_limits(&budget);
    budget.balance[ACCOUNT_SNAPSHOT + _i] = 80 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).primary, before.primary);
    ck_assert_int_eq(budget_key_limits(&budget).idle, before.idle);
    ask(&waiter, request(20 * MB, 1));
    ck_assert_int_eq(plan_at(0).evict, 0);
}
END_TEST

/* The overhead follows late. An export that took its room made the node refuse writes. */
START_TEST(a_snapshot_that_takes_all_that_is_free_leaves_the_node_not_full)
{
    budget.may_evict = false;
    budget.stored = 500 * MB;
    budget.sample += (_i == 0 ? 60 : 30) * MB;
    budget.balance[ACCOUNT_REPLIES] = _i == 0 ? 0 : 30 * MB;
    const int64_t free = budget_key_limits(&budget).all - budget.stored;
    ck_assert_int_ge(free, 240 * MB);
    budget.balance[ACCOUNT_SNAPSHOT] = free + 30 * MB;
    ck_assert_int_gt(budget_key_limits(&budget).full, budget.stored);
}
END_TEST

START_TEST(other_nodes_evict_for_a_reply_that_the_own_keys_leave_no_room_for)
{
    struct budget_waiter waiter;
    struct need need = reply(300 * MB);
    need.spared = 300 * MB;
    ask(&waiter, need);
    const struct room_plan plan = plan_at(0);
    ck_assert_int_eq(plan.evict, 100 * MB);
    ck_assert_int_eq(plan.copied_permille, (400 - 170) * 999 / 400);
}
END_TEST

START_TEST(a_node_that_leads_nothing_makes_room_for_what_it_passes_on)
{
    struct budget_waiter waiter;
    budget.primary = budget.slots.primary_permille = 0;
    ck_assert(!budget_never_holds(&budget, 200 * MB, 200 * MB, true));
    ck_assert(budget_never_holds(&budget, 200 * MB, 200 * MB, false));
    ask(&waiter, request(200 * MB, 1));
    ck_assert_int_lt(plan_at(0).copied_permille, 800);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
}
END_TEST

START_TEST(a_reply_without_room_waits_only_for_other_replies)
{
    struct budget_waiter waiters[2];
    budget.may_evict = false;
    ask(&waiters[0], reply(60 * MB));
    ask(&waiters[1], reply(60 * MB));
    (void)plan_at(0);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_GRANT);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_WAIT);
    budget.balance[ACCOUNT_REPLIES] = budget.balance[ACCOUNT_COPIES];
    budget.balance[ACCOUNT_COPIES] = 0;
    ck_assert(!plan_at(100).starves);
    ck_assert(plan_at(1100).starves);
    budget.balance[ACCOUNT_REPLIES] = _i == 0 ? 0 : 60 * MB;
    (void)plan_at(_i == 0 ? 1100 : MINUTE_MS);
    ck_assert_int_eq(waiters[1].verdict, _i == 0 ? VERDICT_GRANT : VERDICT_REFUSE);
}
END_TEST

START_TEST(a_request_is_refused_when_eviction_finds_nothing)
{
    struct budget_waiter waiter;
    ask(&waiter, request(200 * MB, 1));
    const struct review stuck = {.is_exact = true, .is_stuck = true};
    (void)budget_review(&budget, &queues, stuck); /* that was for an earlier waiter */
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
    (void)budget_review(&budget, &queues, stuck);
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
}
END_TEST

START_TEST(bytes_without_a_reservation_evict_what_the_margin_cannot_hold)
{
    budget.balance[ACCOUNT_PUSHES] = 20 * MB;
    ck_assert_int_eq(plan_at(0).evict, 0);
    budget.balance[ACCOUNT_PUSHES] = 100 * MB;
    ck_assert_int_eq(plan_at(0).evict, 70 * MB);
    ck_assert_int_eq(plan_at(0).copied_permille, 1000);
}
END_TEST

START_TEST(slots_that_are_leaving_cost_no_key)
{
    budget.stored += 50 * MB;
    budget.slots.leaving = 100 * MB;
    budget.sample += 20 * MB;
    const struct room_plan plan = plan_at(0);
    ck_assert_int_eq(plan.evict, 0);
    ck_assert_int_eq(plan.copied_permille, 1000);
    ck_assert_int_ge(budget_key_limits(&budget).idle, budget.primary);
}
END_TEST

START_TEST(a_node_that_others_overfill_asks_them_and_keeps_its_own_keys)
{
    budget.stored += 100 * MB;
    const struct room_plan plan = plan_at(0);
    ck_assert_int_eq(plan.evict, 0);
    ck_assert_int_ge(budget_key_limits(&budget).idle, budget.primary - MB);
    ck_assert_int_eq(plan.copied_permille, 400 * 999 / 500);
}
END_TEST

/* Grows working memory until it is refused, and then frees it. Returns how much it got. */
static int64_t work_until_refused(void)
{
    int64_t *work = &budget.balance[ACCOUNT_WORK];
    while (budget_work_fits(&budget, MB)) {
        struct budget_waiter waiter;
        ask(&waiter, copy(NEED_WORK, MB));
        ck_assert_int_eq(plan_at(0).evict, 0);
        ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
        budget.balance[ACCOUNT_COPIES] = 0;
        *work += MB;
        ck_assert_int_le(budget_taken(&budget), 1050 * MB);
    }
    const int64_t got = *work;
    *work = 0;
    return got;
}

START_TEST(working_memory_gets_the_gap_and_the_margin)
{
    budget.stored = budget_target(&budget);
    budget.primary = budget.stored / 2;
    ck_assert_int_eq(budget_key_limits(&budget).primary / MB, 383);
    ck_assert_int_eq(work_until_refused(), 82 * MB);
}
END_TEST

START_TEST(working_memory_gets_what_is_free_and_evicts_nothing_then)
{
    budget.primary = 300 * MB;
    budget.stored = 600 * MB;
    ck_assert_int_eq(work_until_refused(), 250 * MB);
    ck_assert_int_eq(budget.primary, 300 * MB);
}
END_TEST

START_TEST(working_memory_in_the_margin_stops_no_write)
{
    const struct key_limits before = budget_key_limits(&budget);
    budget.balance[ACCOUNT_WORK] = 50 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).primary, before.primary);
}
END_TEST

START_TEST(growth_that_nothing_explains_evicts_nothing_but_makes_the_node_full)
{
    budget.sample += 2000 * MB;
    const struct room_plan plan = plan_at(0);
    ck_assert_int_eq(plan.evict, 0);
    ck_assert_int_eq(plan.copied_permille, 1000);
    ck_assert_int_lt(budget_key_limits(&budget).full, budget.stored);
}
END_TEST

START_TEST(many_readers_take_turns_and_evict_no_more_than_one_does)
{
    struct budget_waiter waiters[50];
    for (size_t i = 0; i < 50; i++) {
        ask(&waiters[i], reply(10 * MB));
    }
    for (size_t served = 5; served <= 50; served += 5) {
        const struct room_plan plan = plan_at(100 * served);
        ck_assert_int_le(plan.evict, 10 * MB);
        ck_assert_int_eq(budget.balance[ACCOUNT_COPIES], 10 * MB * 5);
        ck_assert_int_eq(waiters[served - 1].verdict, VERDICT_GRANT);
        budget.balance[ACCOUNT_COPIES] = 0;
    }
}
END_TEST

static struct need steps(int64_t bytes)
{
    return (struct need){.account = ACCOUNT_STEPS, .kind = NEED_IN_TURN, .bytes = bytes};
}

/* Each has its parsed request in the account already. */
START_TEST(transactions_take_turns_in_order_and_evict_for_one)
{
    struct budget_waiter waiters[3];
    for (size_t i = 0; i < 3; i++) {
        budget.balance[ACCOUNT_STEPS] += 10 * MB;
        grow(&waiters[i], steps(100 * MB), 10 * MB);
    }
    const struct room_plan plan = plan_at(1);
    ck_assert_int_eq(plan.evict, 120 * MB);
    evict(plan.evict);
    compact();
    /* The last one waits longer than any one turn may take. */
    for (size_t i = 0; i < 3; i++) {
        const uint64_t began_ms = 1 + 9000 * i;
        ck_assert_int_eq(plan_at(began_ms).evict, 0);
        ck_assert_int_eq(plan_at(began_ms + 8999).evict, 0);
        for (size_t other = i; other < 3; other++) {
            ck_assert_int_eq(waiters[other].verdict, other == i ? VERDICT_GRANT : VERDICT_WAIT);
        }
        budget.balance[ACCOUNT_STEPS] -= 100 * MB;
    }
}
END_TEST

/* Both would fit below the ceiling. But the reply would then have keys evicted for both. */
START_TEST(transactions_do_not_share_the_margin)
{
    struct budget_waiter first, second, other;
    ask(&first, steps(25 * MB));
    ask(&second, steps(25 * MB));
    ck_assert_int_eq(plan_at(1).evict, 0);
    ck_assert_int_eq(first.verdict, VERDICT_GRANT);
    ck_assert_int_eq(second.verdict, VERDICT_WAIT);
    ask(&other, reply(5 * MB));
    ck_assert_int_eq(plan_at(2).evict, 25 * MB + 5 * MB);
    ck_assert_int_eq(other.verdict, VERDICT_GRANT);
    budget.balance[ACCOUNT_COPIES] = 0;
    budget.balance[ACCOUNT_STEPS] -= 20 * MB; /* what is left might be of small transactions */
    ck_assert_int_eq(plan_at(3).evict, 0);
    ck_assert_int_eq(second.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(transactions_run_together_in_free_memory)
{
    struct budget_waiter first, second;
    evict(50 * MB);
    compact();
    ask(&first, steps(25 * MB));
    ask(&second, steps(25 * MB));
    (void)plan_at(1);
    ck_assert_int_eq(first.verdict, VERDICT_GRANT);
    ck_assert_int_eq(second.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(a_transaction_without_room_runs_alone_and_is_never_refused)
{
    struct budget_waiter first, second;
    budget.may_evict = false;
    budget.balance[ACCOUNT_REPLIES] = 20 * MB;
    ask(&first, steps(100 * MB));
    ask(&second, steps(100 * MB));
    (void)plan_at(1);
    ck_assert_int_eq(first.verdict, VERDICT_GRANT);
    ck_assert_int_eq(second.verdict, VERDICT_WAIT);
    (void)plan_at(MINUTE_MS); /* the first one hangs */
    ck_assert_int_eq(second.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(no_write_fails_for_steps)
{
    budget.may_evict = false;
    const struct key_limits before = budget_key_limits(&budget);
    budget.balance[ACCOUNT_STEPS] = 100 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).primary, before.primary);
    ck_assert_int_eq(budget_key_limits(&budget).full, before.full);
}
END_TEST

/* The request may be a step of that transaction. */
START_TEST(a_request_does_not_wait_for_steps)
{
    struct budget_waiter waiter;
    budget.balance[ACCOUNT_STEPS] = 40 * MB;
    ask(&waiter, request(40 * MB, 1));
    ck_assert_int_eq(plan_at(0).evict, 80 * MB);
}
END_TEST

START_TEST(a_waiter_evicts_for_those_who_keep_their_room_too_long)
{
    struct budget_waiter waiter;
    budget.balance[ACCOUNT_REPLIES] = 50 * MB;
    ask(&waiter, reply(10 * MB));
    ck_assert_int_eq(plan_at(100).evict, 10 * MB);
    ck_assert_int_eq(plan_at(1100).evict, 60 * MB);
}
END_TEST

/* They may be of its own request, or of requests that wait for the slot that it has locked. */
START_TEST(a_copy_waits_only_briefly_for_client_buffers)
{
    struct budget_waiter waiters[2];
    evict(20 * MB);
    compact();
    budget.may_evict = _i != 1;
    budget.balance[ACCOUNT_CLIENT_BUFFERS] = 80 * MB;
    ask(&waiters[0], copy(_i == 2 ? NEED_WORK : NEED_LOAN, 20 * MB));
    ask(&waiters[1], request(20 * MB, 1)); /* it has locked nothing */
    ck_assert_int_eq(plan_at(200).evict, 0);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_WAIT);
    ck_assert_int_eq(plan_at(300).evict, _i == 0 ? 80 * MB : 0);
    ck_assert_int_eq(waiters[0].verdict, _i == 0 ? VERDICT_MAKE_ROOM : VERDICT_REFUSE);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_WAIT);
}
END_TEST

START_TEST(the_copy_of_an_effect_waits_only_briefly_for_its_primary)
{
    struct budget_waiter waiter;
    budget.slots.protected_primary = budget.primary;
    budget.balance[ACCOUNT_INPUT] = 100 * MB;
    ask(&waiter, copy(NEED_SOON, MB));
    ck_assert_int_lt(plan_at(100).copied_permille, 1000);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
    (void)plan_at(300);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(a_large_loan_has_time_for_its_eviction)
{
    struct budget_waiter waiter;
    ask(&waiter, copy(NEED_LOAN, 200 * MB));
    (void)plan_at(9000);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
    (void)plan_at(10000);
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
}
END_TEST

/* The keys are within their target, but the process is at 106 %, as in a flood after a start. */
static void let_the_overhead_lag(void)
{
    evict(40 * MB);
    compact();
    budget.sample += 100 * MB;
}

START_TEST(a_loan_waits_for_the_overhead_before_it_overdraws_past_the_stop)
{
    struct budget_waiter waiter;
    let_the_overhead_lag();
    ask(&waiter, copy((enum need_kind)_i, 20 * MB));
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_WAIT);
    budget.sample -= 15 * MB;
    (void)plan_at(10);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(a_loan_overdraws_if_the_overhead_does_not_catch_up)
{
    struct budget_waiter waiter;
    let_the_overhead_lag();
    ask(&waiter, copy((enum need_kind)_i, 20 * MB));
    (void)plan_at(3000);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(what_has_evicted_already_waits_for_the_pages_even_if_they_are_too_few)
{
    struct budget_waiter waiter;
    evict(100 * MB);
    ask(&waiter, (struct need){.account = ACCOUNT_COPIES,
                               .kind = NEED_SOON,
                               .bytes = 160 * MB,
                               .spared = budget.limit});
    ck_assert_int_eq(plan_at(0).wanted, 160 * MB);
    ck_assert_int_eq(plan_at(10).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_WAIT);
    compact();
    (void)plan_at(20);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(without_eviction_the_primary_slots_take_what_the_copied_ones_leave)
{
    budget.may_evict = false;
    budget.primary = 600 * MB;
    budget.stored = 700 * MB;
    ck_assert_int_eq((budget_key_limits(&budget).primary + MB / 2) / MB, 700);
    budget.slots.unevictable_to_come = 60 * MB;
    ck_assert_int_eq((budget_key_limits(&budget).primary + MB / 2) / MB, 640);
}
END_TEST

START_TEST(nothing_is_evicted_for_work)
{
    struct budget_waiter waiter;
    ask(&waiter, copy(NEED_WORK, 75 * MB));
    const struct room_plan plan = plan_at(0);
    ck_assert_int_eq(plan.evict, 0);
    ck_assert_int_eq(plan.copied_permille, 1000);
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
}
END_TEST

START_TEST(work_does_not_make_the_node_full_while_the_overhead_lags)
{
    struct budget_waiter waiter;
    budget.sample += 30 * MB;
    ask(&waiter, copy(NEED_WORK, (_i == 0 ? 20 : 35) * MB));
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, _i == 0 ? VERDICT_GRANT : VERDICT_WAIT);
    ck_assert_int_ge(budget_key_limits(&budget).full, budget.stored);
}
END_TEST

START_TEST(work_within_the_margin_waits_until_the_overhead_has_caught_up)
{
    struct budget_waiter ordinary, multiplying;
    follow_for(100);
    budget.sample += 45 * MB;
    ask(&ordinary, copy(NEED_WORK, 20 * MB));
    ask(&multiplying, copy(NEED_WORK, 60 * MB));
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(ordinary.verdict, VERDICT_WAIT);
    ck_assert_int_eq(multiplying.verdict, VERDICT_REFUSE);
    follow_for(2000);
    ck_assert_int_eq(plan_at(2000).evict, 0);
    ck_assert_int_eq(ordinary.verdict, VERDICT_WAIT);
    evict(budget.primary - budget_key_limits(&budget).idle);
    compact();
    (void)plan_at(2100);
    ck_assert_int_eq(ordinary.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(the_overhead_rises_beside_work_that_may_wait_for_it)
{
    const int64_t before = budget.overhead;
    budget.balance[ACCOUNT_WORK] = (_i == 0 ? 40 : 60) * MB;
    follow_for(100);
    budget.sample += 45 * MB;
    follow_for(2100);
    ck_assert_int_eq(budget.overhead, _i == 0 ? budget.sample : before);
}
END_TEST

/* Tries lags, and copies and client buffers that the waiting request holds itself. */
START_TEST(work_never_waits_for_an_overhead_that_it_holds_back)
{
    const int64_t lags[] = {6 * MB, 15 * MB, 45 * MB};
    const int64_t copies = _i / 3 == 1 ? 60 * MB : 24 * MB;
    struct budget_waiter waiter;
    budget.primary = budget.stored;
    budget.slots.primary_permille = 1000;
    follow_for(100);
    budget.sample += lags[_i % 3];
    budget.balance[ACCOUNT_WORK] = 16 * MB;
    budget.balance[ACCOUNT_COPIES] = copies;
    budget.balance[ACCOUNT_CLIENT_BUFFERS] = _i / 3 == 2 ? 30 * MB : 0;
    grow(&waiter, copy(NEED_WORK, copies + 8 * MB), copies);
    while (plan_at(clock_ms).decided == NULL) {
        follow_for(100);
        evict(budget.primary - budget_key_limits(&budget).idle);
        compact();
    }
    const bool has_evicted = budget.stored < 799 * MB;
    ck_assert_uint_lt(clock_ms, has_evicted ? 2500 : 500);
    ck_assert_int_eq(waiter.verdict, _i / 3 == 0 ? VERDICT_GRANT : VERDICT_REFUSE);
}
END_TEST

START_TEST(without_eviction_work_may_pass_the_ceiling_up_to_the_stop)
{
    struct budget_waiter waiter;
    budget.may_evict = false;
    budget.sample += 45 * MB;
    ask(&waiter, copy(NEED_WORK, (_i == 0 ? 20 : 30) * MB));
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, _i == 0 ? VERDICT_GRANT : VERDICT_REFUSE);
}
END_TEST

START_TEST(beside_kept_keys_work_may_pass_the_ceiling_too)
{
    struct budget_waiter waiter;
    budget.slots.unevictable = budget.stored;
    budget.sample += 45 * MB;
    ask(&waiter, copy(NEED_WORK, 20 * MB));
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

/* While a helper stores a replica's large value, that value is in no account. */
START_TEST(a_request_that_has_waited_long_outlasts_a_value_that_is_arriving)
{
    struct budget_waiter waiter;
    budget.stored = 400 * MB;
    budget.primary = 0;
    const struct budget calm = budget;
    if (_i == 0) {
        budget.balance[ACCOUNT_EFFECTS] = 300 * MB;
    } else {
        budget.sample += 300 * MB;
        budget.has_busy_slots = true;
    }
    ask(&waiter, request(300 * MB, 1));
    (void)plan_at(5000);
    ck_assert_int_eq(waiter.verdict, VERDICT_WAIT);
    budget = calm;
    (void)plan_at(5100);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(writes_do_not_fill_the_margin_or_the_room_of_a_reply)
{
    ck_assert_int_eq(budget_key_limits(&budget).full / MB, 810);
    budget.sample += 20 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).full / MB, 810);
    budget.may_evict = false;
    ck_assert_int_eq(budget_key_limits(&budget).full, 790 * MB);
    ck_assert_int_eq(budget_key_limits(&budget).indexed, 850 * MB);
    budget.sample = budget.overhead;
    budget.slots.awaited = MB;
    ck_assert_int_eq(budget_key_limits(&budget).full, 850 * MB);
    budget.balance[ACCOUNT_REPLIES] = 100 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).full, 760 * MB);
}
END_TEST

START_TEST(growing_requests_do_not_wait_long_for_each_other)
{
    struct budget_waiter waiters[2];
    budget.may_evict = false;
    budget.balance[ACCOUNT_CLIENT_REQUESTS] = 48 * MB;
    for (size_t i = 0; i < 2; i++) {
        grow(&waiters[i], request(49 * MB, 1), 24 * MB);
        (void)plan_at(0);
        ck_assert_int_eq(waiters[0].verdict, VERDICT_WAIT);
    }
    (void)plan_at(3000);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_REFUSE);
    budget.balance[ACCOUNT_CLIENT_REQUESTS] -= 24 * MB;
    (void)plan_at(3000);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(full_nodes_do_not_wait_for_the_clients_of_each_other)
{
    struct budget_waiter waiter;
    budget.may_evict = false;
    budget.stored -= 20 * MB;
    budget.balance[ACCOUNT_CLIENT_REQUESTS] = 85 * MB;
    ask(&waiter,
        (struct need){.account = ACCOUNT_PEER_REQUESTS, .bytes = 10 * MB, .peak = 10 * MB});
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, VERDICT_WAIT);
    budget.stored += 20 * MB;
    (void)plan_at(3000);
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
}
END_TEST

START_TEST(the_overhead_ignores_what_lasts_less_than_a_second)
{
    follow_for(1000);
    budget.sample += _i == 0 ? 500 * MB : -100 * MB;
    follow_for(900);
    budget.sample = 200 * MB;
    follow_for(1100);
    ck_assert_int_eq(budget.overhead, 200 * MB);
}
END_TEST

START_TEST(values_that_a_backlog_shares_do_not_lower_the_overhead)
{
    follow_for(1000);
    budget.balance[ACCOUNT_BACKLOG] = 100 * MB;
    budget.sample -= 100 * MB;
    follow_for(3000);
    ck_assert_int_eq(budget.overhead, 200 * MB);
}
END_TEST

START_TEST(the_overhead_rises_slowly_and_falls_at_once)
{
    follow_for(1000);
    budget.sample += 500 * MB;
    follow_for(2000);
    ck_assert_int_eq(budget.overhead, 250 * MB);
    follow_for(MINUTE_MS);
    ck_assert_int_eq(budget.overhead, budget.sample);
    budget.sample = 200 * MB;
    follow_for(2000);
    ck_assert_int_eq(budget.overhead, budget.sample);
}
END_TEST

START_TEST(beyond_its_bound_the_overhead_rises_by_one_percent_a_minute)
{
    budget.stored = 400 * MB;
    budget.named_parts = 190 * MB;
    follow_for(1000);
    budget.sample += 500 * MB;
    follow_for(4000);
    ck_assert_int_eq(budget.overhead / MB, 270);
    follow_for(MINUTE_MS);
    ck_assert_int_eq(budget.overhead / MB, 280);
    budget.named_parts += 500 * MB; /* it was for connections */
    follow_for(10000);
    ck_assert_int_eq(budget.overhead, budget.sample);
}
END_TEST

START_TEST(keys_go_for_what_would_break_the_promise_and_for_no_more)
{
    follow_for(1000);
    budget.requests = 300 * MB;
    budget.sample += budget.requests;
    for (unsigned second = 0; second < 10; second++) {
        follow_for(1000);
        budget.stored = budget_room_for_keys(budget.limit, budget.overhead);
    }
    ck_assert_int_le(budget.stored + budget.sample, 1100 * MB);
    ck_assert_int_ge(budget.stored + budget.sample, 1085 * MB);
}
END_TEST

START_TEST(holes_that_stay_raise_the_bound)
{
    budget.stored = 400 * MB;
    budget.named_parts = 190 * MB;
    follow_for(1000);
    budget.holes = 200 * MB;
    budget.sample += budget.holes;
    follow_for(6000);
    ck_assert_int_eq(budget.overhead, budget.sample - budget_allowance(budget.limit));
}
END_TEST

START_TEST(known_requests_become_overhead_only_slowly)
{
    follow_for(1000);
    budget.requests = 50 * MB;
    budget.sample += budget.requests;
    follow_for(4000);
    ck_assert_int_eq(budget.overhead / MB, 200);
    follow_for(6 * MINUTE_MS);
    ck_assert_int_eq(budget.overhead, budget.sample);
}
END_TEST

START_TEST(a_buffer_does_not_wait_for_an_overhead_at_its_bound)
{
    struct budget_waiter waiter;
    budget.may_evict = false;
    budget.named_parts = _i == 0 ? 120 * MB : 200 * MB;
    budget.sample += 60 * MB;
    ask(&waiter, buffer(20 * MB));
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, _i == 0 ? VERDICT_GRANT : VERDICT_WAIT);
}
END_TEST

static bool is_full(void)
{
    budget.full_max = budget_key_limits(&budget).full;
    return budget.stored > budget.full_max;
}

/* Each write to a full replica evicts, also if it only replaces a value. */
START_TEST(requests_stop_the_growth_of_a_cache_but_do_not_make_it_full)
{
    budget.stored = 500 * MB;
    ck_assert(!is_full());
    *(_i == 0 ? &budget.sample : &budget.balance[ACCOUNT_REPLIES]) += 400 * MB;
    ck_assert(!is_full());
    for (unsigned i = 0; i < 5; i++) {
        budget.stored += MB;
        ck_assert(!is_full());
    }
    budget.stored += MB;
    ck_assert(is_full());
    ck_assert(is_full());
}
END_TEST

/* Evicted keys leave holes, and the resident size stays. */
static void evict_to_the_target_for(uint64_t time_ms)
{
    for (uint64_t passed_ms = 0; passed_ms < time_ms; passed_ms += 100) {
        const int64_t excess = budget.stored - budget_target(&budget);
        if (excess > 0) {
            budget.stored -= excess;
            budget.primary -= excess;
            budget.holes += excess;
            budget.sample += excess;
        }
        follow_for(100);
    }
}

START_TEST(the_holes_that_eviction_leaves_cost_no_further_keys)
{
    budget.stored = budget_target(&budget);
    const int64_t before = budget.stored;
    follow_for(1000);
    budget.sample += 2 * MB;
    evict_to_the_target_for(MINUTE_MS);
    ck_assert_int_eq(budget.overhead, 202 * MB);
    ck_assert_int_ge(budget.stored, before - 2 * MB);
}
END_TEST

START_TEST(holes_for_which_the_gap_has_no_room_are_overhead)
{
    enum { MANY_HOLES, GAP_IS_FILLED, NO_EVICTION };
    budget.may_evict = _i != NO_EVICTION;
    budget.stored = _i == GAP_IS_FILLED ? budget.stored : 700 * MB;
    follow_for(1000);
    budget.holes = 30 * MB;
    budget.sample += 30 * MB;
    follow_for(3000);
    ck_assert_int_eq(budget.overhead, (_i == MANY_HOLES ? 210 : 230) * MB);
}
END_TEST

START_TEST(what_work_leaves_behind_is_no_overhead)
{
    follow_for(1000);
    budget.sample += 10 * MB;
    budget.balance[ACCOUNT_WORK] = 10 * MB;
    follow_for(MINUTE_MS);
    ck_assert_int_eq(budget.overhead, 200 * MB);
}
END_TEST

/* ---- random waiters ---- */

#define WAITERS 40
#define STEPS 400

static struct need random_need(struct prng *prng)
{
    const int64_t bytes =
        1 + (int64_t)prng_below(prng, (uint64_t)(500 * MB) >> prng_below(prng, 6));
    struct need need = request(bytes, 1 + (int64_t)prng_below(prng, 2));
    switch (prng_below(prng, 7)) {
    case 0: return copy((enum need_kind)prng_below(prng, NEED_SOON + 1), bytes);
    case 1: return (struct need){.account = ACCOUNT_EFFECTS, .kind = NEED_SOON, .bytes = bytes};
    case 2: return (struct need){.account = ACCOUNT_INPUT, .bytes = bytes};
    case 3: return (struct need){.account = ACCOUNT_BURSTS, .kind = NEED_SOON};
    case 4: return buffer(bytes % (3 * MB));
    case 5: need.account = ACCOUNT_PEER_REQUESTS; return need;
    default: return need;
    }
}

static void check_plan(const struct room_plan *plan, int64_t taken_before)
{
    ck_assert_int_le(plan->evict, budget.may_evict ? budget.primary : 0);
    bool was_optional = plan->decided != NULL;
    for (const struct budget_waiter *at = plan->decided; at != NULL; at = at->next) {
        was_optional &= at->need.kind < NEED_IN_TURN;
    }
    if (was_optional && budget_taken(&budget) > taken_before) {
        ck_assert_int_le(budget_taken(&budget), budget_watermark(budget.limit, WATERMARK_STOP));
    }
    ck_assert_int_le(budget.balance[ACCOUNT_CLIENT_BUFFERS],
                     budget_bound(budget.limit, ACCOUNT_CLIENT_BUFFERS));
}

START_TEST(the_pool_never_evicts)
{
    struct budget_waiter waiters[3];
    budget.balance[ACCOUNT_CLIENT_BUFFERS + _i] = 100 * MB;
    ask(&waiters[0], buffer(20 * MB));
    ask(&waiters[1], copy(NEED_WORK, 20 * MB));
    ask(&waiters[2], (struct need){.account = ACCOUNT_BURSTS, .kind = NEED_SOON});
    for (uint64_t now_ms = 0; now_ms < MINUTE_MS; now_ms += 500) {
        const struct room_plan plan = plan_at(now_ms);
        ck_assert_int_eq(plan.evict, 0);
        ck_assert_int_eq(plan.copied_permille, 1000);
        ck_assert_int_ge(budget_key_limits(&budget).idle / MB, budget.primary / MB - 1);
    }
}
END_TEST

/* Nobody who can be refused gets room beyond the watermarks, and every wait ends. */
START_TEST(random_waiters_keep_the_limit_and_all_get_an_answer)
{
    struct budget_waiter waiters[WAITERS];
    bool is_used[WAITERS] = {0};
    struct prng prng;
    prng_init(&prng, (uint64_t)_i);
    budget.may_evict = _i % 3 != 0;
    uint64_t now_ms = 0;
    for (int step = 0; step < STEPS; step++) {
        const size_t i = prng_below(&prng, WAITERS);
        struct budget_waiter *waiter = &waiters[i];
        if (!is_used[i]) {
            ask(waiter, random_need(&prng));
            waiter->since_ms = now_ms;
        } else if (waiter->verdict < VERDICT_GRANT) {
            budget_dequeue(&queues, waiter);
        } else if (waiter->verdict == VERDICT_GRANT) {
            budget.balance[waiter->need.account] -= waiter->more;
        }
        is_used[i] = !is_used[i];
        now_ms += prng_below(&prng, 300);
        const int64_t taken = budget_taken(&budget);
        const struct room_plan plan = plan_at(now_ms);
        check_plan(&plan, taken);
        evict(plan.evict / (1 + (int64_t)prng_below(&prng, 3)));
        if (prng_below(&prng, 2) == 0) {
            compact();
        }
        const int64_t written = budget_key_limits(&budget).primary - budget.primary;
        budget.primary += written > 0 ? written / 4 : 0;
        budget.stored += written > 0 ? written / 4 : 0;
    }
    for (uint64_t turn = 1; turn <= WAITERS; turn++) {
        (void)plan_at(now_ms + turn * MINUTE_MS);
    }
    for (int queue = 0; queue < ACCOUNTS; queue++) {
        ck_assert_ptr_null(queues.first[queue]);
        ck_assert_int_eq(queues.held[queue], 0);
    }
}
END_TEST

/* A node that joins gets its slots within seconds, and its overhead grows with them. */
START_TEST(the_credit_for_moving_slots_heeds_new_overhead)
{
    budget.slots.awaited = 100 * MB;
    ck_assert_int_eq(budget_credit(&budget), 50 * MB);
    budget.sample += 50 * MB;
    ck_assert_int_eq(budget_credit(&budget), 10 * MB);
    budget.sample += 20 * MB;
    ck_assert_int_eq(budget_credit(&budget), 0);
}
END_TEST

START_TEST(a_node_gives_credit_until_it_serves_the_slots_that_have_arrived)
{
    ck_assert_int_eq(budget_credit(&budget), INT64_MAX);
    budget.slots.gains_slots = true;
    ck_assert_int_eq(budget_credit(&budget), 50 * MB);
}
END_TEST

/* Holes count towards the bound only once the node has refused a refill, and so is near its limit.
 */
START_TEST(large_slots_do_not_wait_for_an_overhead_at_its_bound)
{
    budget.named_parts = budget.overhead - 80 * MB;
    budget.stored = 300 * MB;
    budget.balance[ACCOUNT_REFILLS] = 500 * MB;
    budget.sample += 100 * MB;
    ck_assert_int_le(budget_refills_lack(&budget), 0);
    ck_assert(budget_refills_pass_stop(&budget) && !budget_refills_await_overhead(&budget));
    budget.holes = 100 * MB;
    ck_assert(budget_refills_await_overhead(&budget));
}
END_TEST

/* The first large slots are offered before their senders have a credit. */
START_TEST(large_slots_wait_for_an_overhead_that_lags)
{
    budget.balance[ACCOUNT_REFILLS] = 60 * MB;
    budget.sample += 10 * MB;
    ck_assert(!budget_refills_await_overhead(&budget));
    budget.sample += 20 * MB;
    ck_assert(budget_refills_await_overhead(&budget));
    budget.balance[ACCOUNT_CLIENT_BUFFERS] = 20 * MB; /* the overhead would never catch up */
    ck_assert(!budget_refills_await_overhead(&budget));
    budget.balance[ACCOUNT_CLIENT_BUFFERS] = 0;
    budget.overhead = budget.sample; /* the wait ends, and the node asks for room */
    ck_assert(!budget_refills_await_overhead(&budget));
    ck_assert_int_eq(budget_refills_lack(&budget), 30 * MB);
}
END_TEST

START_TEST(with_flash_a_slot_has_credit_for_what_it_has_reserved)
{
    budget.slots.awaited = 100 * MB;
    budget.balance[ACCOUNT_REFILLS] = 55 * MB;
    ck_assert_int_eq(budget_credit(&budget), 0);
    budget.has_flash = true;
    ck_assert_int_eq(budget_credit(&budget), 50 * MB);
}
END_TEST

START_TEST(a_syncing_node_gets_credit_to_replace_old_copies_of_any_size)
{
    budget.slots.missing = 100 * MB;
    budget.stored = budget.full_bytes = 900 * MB;
    ck_assert_int_eq(budget_credit(&budget), 10 * MB);
    budget.stored += 10 * MB;
    ck_assert_int_eq(budget_credit(&budget), 0);
}
END_TEST

/* The primary slots have so much, and were just counted. */
static void lead(int64_t primary, int64_t copied)
{
    budget.primary = budget.slots.primary = primary;
    budget.stored = primary + copied;
}

START_TEST(primary_slots_borrow_what_the_copies_leave_and_keep_their_share)
{
    lead(600 * MB, 100 * MB);
    ck_assert_int_eq((budget_key_limits(&budget).primary + MB / 2) / MB, 668);
    ck_assert_int_eq((budget_key_limits(&budget).share + MB / 2) / MB, 400);
    ck_assert_int_eq(budget_primary_permille(&budget), 857);
    lead(600 * MB, 500 * MB);
    ck_assert_int_eq((budget_key_limits(&budget).primary + MB / 2) / MB, 384);
    ck_assert_int_eq((budget_key_limits(&budget).idle + MB / 2) / MB, 400);
}
END_TEST

/* The estimate is far too high beside one large slot. The memory is given back as slots arrive. */
START_TEST(awaited_slots_do_not_end_the_borrowing)
{
    lead(700 * MB, 0);
    budget.slots.awaited = 350 * MB;
    ck_assert_int_ge(budget_key_limits(&budget).primary, budget.primary);
}
END_TEST

START_TEST(borrowing_leaves_room_for_the_kept_keys_that_are_to_come)
{
    lead(500 * MB, 0);
    budget.may_evict = _i == 1;
    const int64_t before = budget_key_limits(&budget).primary;
    budget.slots.unevictable_to_come = 100 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).primary, before - 100 * MB);
}
END_TEST

/* A failover turns copied slots into primary ones. */
START_TEST(kept_keys_fill_a_node_whether_it_leads_or_copies_them)
{
    const int64_t primary = _i * 100 * MB;
    lead(primary, 700 * MB - primary);
    budget.slots.unevictable_primary = primary;
    budget.slots.unevictable_copied = 700 * MB - primary;
    ck_assert_int_eq(budget_room_for_kept(&budget), 100 * MB);
    ck_assert(!budget_is_full_of_kept(&budget));
    ck_assert_int_gt(budget_key_limits(&budget).gap_end, budget.primary);
    ck_assert_int_eq((budget_key_limits(&budget).share + MB / 2) / MB, 400);
    budget.overhead += 90 * MB;
    ck_assert(budget_is_full_of_kept(&budget));
    ck_assert(!budget_copies_give_way(&budget));
}
END_TEST

START_TEST(a_slot_keeps_its_limit_while_the_node_hands_the_others_over)
{
    budget.slots.even_permille = 500;
    budget.slots.primary_permille = 1;
    ck_assert_int_eq((budget_key_limits(&budget).share + MB / 2) / MB, 400);
}
END_TEST

START_TEST(copies_give_way_to_kept_keys_beyond_the_share)
{
    lead(600 * MB, 220 * MB);
    budget.slots.unevictable_primary = budget.primary;
    ck_assert(budget_copies_give_way(&budget));
    ck_assert_int_eq(plan_at(0).ask, 20 * MB);
    lead(600 * MB, 265 * MB); /* they have not, so far */
    ck_assert(!budget_copies_give_way(&budget));
}
END_TEST

START_TEST(primary_slots_give_way_to_kept_copies)
{
    lead(400 * MB, 600 * MB);
    ck_assert_int_eq((budget_key_limits(&budget).idle + MB / 2) / MB, 400);
    budget.slots.unevictable_copied = 600 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).idle, 200 * MB);
    ck_assert_int_eq(plan_at(0).ask, 0);
}
END_TEST

START_TEST(primary_slots_give_way_to_a_large_slot_that_joins_kept_copies)
{
    lead(400 * MB, 300 * MB);
    budget.refused = 300 * MB;
    ck_assert_int_eq((budget_key_limits(&budget).idle + MB / 2) / MB, 400);
    budget.slots.unevictable_copied = 300 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).idle, 200 * MB);
    budget.refused = 600 * MB; /* it could never fit */
    ck_assert_int_eq((budget_key_limits(&budget).idle + MB / 2) / MB, 400);
}
END_TEST

/* Their primaries may have nothing to evict, and would refuse the kept keys. */
START_TEST(a_node_is_not_full_while_other_keys_give_way_to_kept_ones)
{
    lead(400 * MB, 450 * MB);
    budget.slots.unevictable_copied = 300 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).full, 860 * MB);
    ck_assert_int_eq((plan_at(0).ask + MB / 2) / MB, 50);
    budget.slots.unevictable_primary = 400 * MB;
    budget.slots.unevictable_copied = 400 * MB;
    ck_assert_int_eq(budget_key_limits(&budget).full, 810 * MB);
}
END_TEST

START_TEST(a_node_that_can_give_memory_back_is_not_full_at_its_limit)
{
    lead(400 * MB, 420 * MB);
    ck_assert_int_lt(budget_key_limits(&budget).full, budget.stored);
    lead(600 * MB, 220 * MB);
    ck_assert_int_eq(budget_key_limits(&budget).full, 850 * MB);
    ck_assert_int_eq(budget_key_limits(&budget).idle, 580 * MB);
    ck_assert_int_eq(plan_at(0).copied_permille, 1000);
}
END_TEST

static void add_tests_of_borrowing(TCase *tests)
{
    tcase_add_test(tests, primary_slots_borrow_what_the_copies_leave_and_keep_their_share);
    tcase_add_test(tests, awaited_slots_do_not_end_the_borrowing);
    tcase_add_loop_test(tests, borrowing_leaves_room_for_the_kept_keys_that_are_to_come, 0, 2);
    tcase_add_loop_test(tests, kept_keys_fill_a_node_whether_it_leads_or_copies_them, 0, 8);
    tcase_add_test(tests, a_slot_keeps_its_limit_while_the_node_hands_the_others_over);
    tcase_add_test(tests, copies_give_way_to_kept_keys_beyond_the_share);
    tcase_add_test(tests, primary_slots_give_way_to_kept_copies);
    tcase_add_test(tests, primary_slots_give_way_to_a_large_slot_that_joins_kept_copies);
    tcase_add_test(tests, a_node_is_not_full_while_other_keys_give_way_to_kept_ones);
    tcase_add_test(tests, a_node_that_can_give_memory_back_is_not_full_at_its_limit);
}

static void add_tests_of_work(TCase *tests)
{
    tcase_add_test(tests, nothing_is_evicted_for_work);
    tcase_add_loop_test(tests, work_never_waits_for_an_overhead_that_it_holds_back, 0, 9);
    tcase_add_test(tests, beside_kept_keys_work_may_pass_the_ceiling_too);
    tcase_add_loop_test(tests, without_eviction_work_may_pass_the_ceiling_up_to_the_stop, 0, 2);
    tcase_add_loop_test(tests, the_overhead_rises_beside_work_that_may_wait_for_it, 0, 2);
    tcase_add_test(tests, work_within_the_margin_waits_until_the_overhead_has_caught_up);
    tcase_add_loop_test(tests, work_does_not_make_the_node_full_while_the_overhead_lags, 0, 2);
}

static void add_tests_of_steps(TCase *tests)
{
    tcase_add_test(tests, transactions_take_turns_in_order_and_evict_for_one);
    tcase_add_test(tests, transactions_do_not_share_the_margin);
    tcase_add_test(tests, transactions_run_together_in_free_memory);
    tcase_add_test(tests, a_transaction_without_room_runs_alone_and_is_never_refused);
    tcase_add_test(tests, no_write_fails_for_steps);
    tcase_add_test(tests, a_request_does_not_wait_for_steps);
}

/* Each client takes 20 s to read its reply. The third never ends. */
START_TEST(a_large_reply_waits_for_as_long_as_its_queue_moves)
{
    struct budget_waiter waiters[4];
    const struct need need = {
        .account = ACCOUNT_SIZED_READS, .kind = NEED_IN_TURN, .bytes = 40 * MB};
    budget.may_evict = false;
    for (int i = 0; i < 4; i++) {
        ask(&waiters[i], need);
    }
    for (int i = 0; i < 3; i++) {
        budget.balance[ACCOUNT_SIZED_READS] = 0;
        (void)plan_at(1000 + 20000 * (uint64_t)i);
        ck_assert_int_eq(waiters[i].verdict, VERDICT_GRANT);
    }
    (void)plan_at(70000);
    ck_assert_int_eq(waiters[3].verdict, VERDICT_WAIT);
    (void)plan_at(71000);
    ck_assert_int_eq(waiters[3].verdict, VERDICT_REFUSE);
}
END_TEST

static void add_tests_of_loans(TCase *tests)
{
    tcase_add_test(tests, a_large_reply_waits_for_as_long_as_its_queue_moves);
    tcase_add_loop_test(tests, a_loan_waits_for_the_overhead_before_it_overdraws_past_the_stop,
                        NEED_IN_TURN, NEED_SOON + 1);
    tcase_add_loop_test(tests, a_loan_overdraws_if_the_overhead_does_not_catch_up, NEED_IN_TURN,
                        NEED_SOON + 1);
}

static void add_tests_of_the_overhead(TCase *tests)
{
    tcase_add_loop_test(tests, half_read_requests_do_not_wait_for_an_overhead_that_they_hold_back,
                        0, 2);
    tcase_add_loop_test(tests, the_overhead_ignores_what_lasts_less_than_a_second, 0, 2);
    tcase_add_test(tests, values_that_a_backlog_shares_do_not_lower_the_overhead);
    tcase_add_test(tests, the_overhead_rises_slowly_and_falls_at_once);
    tcase_add_test(tests, beyond_its_bound_the_overhead_rises_by_one_percent_a_minute);
    tcase_add_test(tests, keys_go_for_what_would_break_the_promise_and_for_no_more);
    tcase_add_test(tests, holes_that_stay_raise_the_bound);
    tcase_add_test(tests, known_requests_become_overhead_only_slowly);
    tcase_add_loop_test(tests, a_buffer_does_not_wait_for_an_overhead_at_its_bound, 0, 2);
    tcase_add_loop_test(tests, requests_stop_the_growth_of_a_cache_but_do_not_make_it_full, 0, 2);
    tcase_add_test(tests, the_holes_that_eviction_leaves_cost_no_further_keys);
    tcase_add_loop_test(tests, holes_for_which_the_gap_has_no_room_are_overhead, 0, 3);
    tcase_add_test(tests, what_work_leaves_behind_is_no_overhead);
}

int main(void)
{
    const char *seeds = getenv("TORC_SEEDS");
    Suite *suite = suite_create("budget");
    TCase *tests = tcase_create("budget");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, what_fits_into_the_margin_costs_no_key);
    tcase_add_test(tests, what_fits_evicts_what_it_needs_once_and_waits_for_the_pages);
    tcase_add_test(tests, others_are_asked_for_what_does_not_fit_into_the_margin_beside_the_lag);
    tcase_add_loop_test(tests, a_primary_keeps_to_its_part_although_the_copied_slots_leave_room, 0,
                        2);
    tcase_add_loop_test(tests, a_copy_that_nearly_fits_is_made_once_all_keys_are_gone, 0, 2);
    tcase_add_loop_test(tests, what_cannot_fit_is_refused_at_once_and_evicts_nothing, 0, 3);
    tcase_add_test(tests, pages_that_were_not_returned_yet_are_no_reason_to_refuse);
    tcase_add_loop_test(tests, an_admission_point_serves_in_order_within_its_bound, 0, 2);
    tcase_add_test(tests, requests_that_grow_do_not_all_wait_for_each_other);
    tcase_add_loop_test(tests, a_response_waits_neither_for_its_own_room_nor_for_other_nodes, 0, 2);
    tcase_add_test(tests, buffers_wait_for_each_other_and_cost_no_key);
    tcase_add_loop_test(tests, one_buffer_gets_through_whatever_fills_the_node, 0, 2);
    tcase_add_loop_test(tests, a_backlog_costs_no_key, 0, ACCOUNTS - ACCOUNT_SNAPSHOT);
    tcase_add_loop_test(tests, a_snapshot_that_takes_all_that_is_free_leaves_the_node_not_full, 0,
                        2);
    tcase_add_test(tests, other_nodes_evict_for_a_reply_that_the_own_keys_leave_no_room_for);
    tcase_add_test(tests, a_node_that_leads_nothing_makes_room_for_what_it_passes_on);
    tcase_add_loop_test(tests, a_reply_without_room_waits_only_for_other_replies, 0, 2);
    tcase_add_test(tests, a_request_is_refused_when_eviction_finds_nothing);
    tcase_add_test(tests, bytes_without_a_reservation_evict_what_the_margin_cannot_hold);
    tcase_add_test(tests, slots_that_are_leaving_cost_no_key);
    tcase_add_test(tests, a_node_that_others_overfill_asks_them_and_keeps_its_own_keys);
    tcase_add_test(tests, working_memory_gets_the_gap_and_the_margin);
    tcase_add_test(tests, working_memory_gets_what_is_free_and_evicts_nothing_then);
    tcase_add_test(tests, working_memory_in_the_margin_stops_no_write);
    tcase_add_test(tests, growth_that_nothing_explains_evicts_nothing_but_makes_the_node_full);
    tcase_add_test(tests, many_readers_take_turns_and_evict_no_more_than_one_does);
    add_tests_of_steps(tests);
    tcase_add_test(tests, a_waiter_evicts_for_those_who_keep_their_room_too_long);
    tcase_add_loop_test(tests, a_copy_waits_only_briefly_for_client_buffers, 0, 3);
    tcase_add_test(tests, the_copy_of_an_effect_waits_only_briefly_for_its_primary);
    tcase_add_test(tests, a_large_loan_has_time_for_its_eviction);
    tcase_add_test(tests, what_has_evicted_already_waits_for_the_pages_even_if_they_are_too_few);
    tcase_add_test(tests, without_eviction_the_primary_slots_take_what_the_copied_ones_leave);
    tcase_add_loop_test(tests, a_request_that_has_waited_long_outlasts_a_value_that_is_arriving, 0,
                        2);
    add_tests_of_loans(tests);
    add_tests_of_work(tests);
    add_tests_of_borrowing(tests);
    tcase_add_test(tests, writes_do_not_fill_the_margin_or_the_room_of_a_reply);
    tcase_add_test(tests, growing_requests_do_not_wait_long_for_each_other);
    tcase_add_test(tests, full_nodes_do_not_wait_for_the_clients_of_each_other);
    add_tests_of_the_overhead(tests);
    tcase_add_loop_test(tests, the_pool_never_evicts, 0, ACCOUNTS - ACCOUNT_CLIENT_BUFFERS);
    tcase_add_loop_test(tests, random_waiters_keep_the_limit_and_all_get_an_answer, 0,
                        seeds != NULL ? (int)strtol(seeds, NULL, 10) : 30);
    tcase_add_test(tests, the_credit_for_moving_slots_heeds_new_overhead);
    tcase_add_test(tests, a_node_gives_credit_until_it_serves_the_slots_that_have_arrived);
    tcase_add_test(tests, large_slots_wait_for_an_overhead_that_lags);
    tcase_add_test(tests, large_slots_do_not_wait_for_an_overhead_at_its_bound);
    tcase_add_test(tests, with_flash_a_slot_has_credit_for_what_it_has_reserved);
    tcase_add_test(tests, a_syncing_node_gets_credit_to_replace_old_copies_of_any_size);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
