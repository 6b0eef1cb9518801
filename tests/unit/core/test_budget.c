/* The decisions about --memory. TORC_SEEDS=N tries so many seeds of the random test. */
#include "node/core/budget.h"

#include "base/prng.h"

#include <check.h>
#include <stdlib.h>

#define MB (INT64_C(1) << 20)
#define MINUTE_MS 60000

static struct books books;
static struct budget_queues queues;

/* A full node of 1000 MB: 200 of overhead, and 400 each of led and copied slots. */
static void setup(void)
{
    queues = (struct budget_queues){0};
    books = (struct books){.limit = 1000 * MB,
                           .kept = 800 * MB,
                           .led = 400 * MB,
                           .overhead = 200 * MB,
                           .overhead_now = 200 * MB,
                           .stock = {.led_permille = 500, .even_permille = 500},
                           .may_evict = true,
                           .may_ask = true};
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

static struct need reply(int64_t bytes)
{
    return (struct need){.account = ACCOUNT_COPIES,
                         .bytes = bytes,
                         .certain = true,
                         .may_ask = true,
                         .is_reply = true,
                         .is_local = true};
}

static struct need buffer(int64_t bytes)
{
    return (struct need){.account = ACCOUNT_CLIENT_BUFFERS, .bytes = bytes};
}

static struct room_plan plan_at(uint64_t now_ms)
{
    return budget_review(&books, &queues, (struct review){.now_ms = now_ms, .is_exact = true});
}

/* Evicted keys leave unused pages. */
static void evict(int64_t bytes)
{
    books.led -= bytes;
    books.kept -= bytes;
    books.overhead_now += bytes;
    books.unused += bytes;
}

static void compact(void)
{
    books.overhead_now -= books.unused;
    books.unused = 0;
}

START_TEST(what_fits_into_the_margin_costs_no_key)
{
    struct budget_waiter waiter;
    ask(&waiter, request(25 * MB, 1));
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
    ck_assert_int_eq(books.balance[ACCOUNT_CLIENT_REQUESTS], 25 * MB);
}
END_TEST

START_TEST(what_fits_evicts_what_it_needs_once_and_waits_for_the_pages)
{
    struct budget_waiter waiter;
    ask(&waiter, request(200 * MB, 1));
    struct room_plan plan = plan_at(0);
    ck_assert_int_eq(plan.evict, 170 * MB);
    ck_assert_int_eq(plan.copied_permille, 1000);
    evict(plan.evict);
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
    compact();
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(a_primary_keeps_to_its_part_although_the_copied_slots_leave_room)
{
    struct budget_waiter waiter;
    struct need need = request(200 * MB, 1);
    books.kept = books.led;
    books.has_busy_slots = true;
    need.is_stored = _i == 1;
    ask(&waiter, need);
    ck_assert_int_eq(plan_at(0).evict / MB, need.is_stored ? 190 : 0);
    (void)budget_review(&books, &queues, (struct review){.is_exact = true, .is_stuck = true});
    ck_assert_int_eq(waiter.verdict, need.is_stored ? VERDICT_WAIT : VERDICT_GRANT);
}
END_TEST

START_TEST(a_copy_that_nearly_fits_is_made_once_all_keys_are_gone)
{
    struct budget_waiter waiter;
    ask(&waiter, (struct need){.account = ACCOUNT_COPIES, .bytes = (460 + 20 * _i) * MB});
    evict(plan_at(0).evict);
    compact();
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, _i == 0 ? VERDICT_GRANT : VERDICT_REFUSE);
    ck_assert_int_eq(books.led, _i == 0 ? 0 : 400 * MB);
}
END_TEST

START_TEST(what_cannot_fit_is_refused_at_once_and_evicts_nothing)
{
    struct budget_waiter waiter;
    books.may_evict = _i != 1;
    books.stock.protected_led = _i == 2 ? 300 * MB : 0;
    ask(&waiter, request(250 * MB, _i == 0 ? 2 : 1));
    (void)budget_review(&books, &queues, (struct review){0});
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
    ck_assert_int_eq(plan_at(0).evict, 0);
    ck_assert_int_eq(books.balance[ACCOUNT_CLIENT_REQUESTS], 0);
}
END_TEST

START_TEST(pages_that_were_not_returned_yet_are_no_reason_to_refuse)
{
    struct budget_waiter waiter;
    books.overhead_now += 400 * MB;
    ask(&waiter, (struct need){.account = ACCOUNT_COPIES, .bytes = 100 * MB});
    ck_assert_ptr_null(budget_review(&books, &queues, (struct review){0}).decided);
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
    books.kept = books.led = 0;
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
        books.balance[ACCOUNT_CLIENT_REQUESTS] = 0;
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
    books.kept = books.led = 0;
    books.balance[ACCOUNT_CLIENT_REQUESTS] = held[0] + held[1];
    for (int i = 1; i >= 0; i--) {
        waiters[i] =
            (struct budget_waiter){.need = request(held[i] + MB, 1), .more = MB, .grows = true};
        budget_enqueue(&queues, &waiters[i]);
    }
    (void)plan_at(0);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_WAIT);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(half_of_a_response_does_not_wait_for_its_own_room)
{
    const bool others_pass = _i == 1;
    struct budget_waiter waiter = {.need = reply(0), .grows = true};
    books.may_evict = waiter.need.is_local = false;
    books.balance[ACCOUNT_COPIES] = 100 * MB;
    books.balance[ACCOUNT_CLIENT_REQUESTS] = others_pass ? 20 * MB : 0;
    budget_enqueue(&queues, &waiter);
    (void)plan_at(0);
    ck_assert((waiter.verdict == VERDICT_GRANT) == !others_pass);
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
    ck_assert_int_eq(budget_key_limits(&books).crowded, budget_key_limits(&books).led);
}
END_TEST

/* Or a long DEL could not relieve the node. */
START_TEST(one_buffer_gets_through_whatever_fills_the_node)
{
    struct budget_waiter waiters[2];
    books.may_evict = _i == 0;
    books.kept += _i == 0 ? 500 * MB : 0; /* --memory was lowered */
    books.balance[ACCOUNT_REPLIES] = _i == 0 ? 0 : 80 * MB;
    ask(&waiters[0], buffer(MB));
    ask(&waiters[1], buffer(MB));
    (void)budget_review(&books, &queues, (struct review){0});
    ck_assert_int_eq(waiters[0].verdict, VERDICT_GRANT);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_WAIT);
}
END_TEST

START_TEST(a_backlog_costs_no_key)
{
    struct budget_waiter waiter;
    const struct key_limits before = budget_key_limits(&books);
    books.balance[ACCOUNT_SNAPSHOT + _i] = 60 * MB;
    ck_assert_int_eq(budget_key_limits(&books).crowded, before.crowded);
    ck_assert_int_eq(budget_key_limits(&books).idle, before.idle);
    ck_assert_int_eq(budget_average_overhead(&books, MINUTE_MS), books.overhead);
    ask(&waiter, request(20 * MB, 1));
    ck_assert_int_eq(plan_at(0).evict, 0);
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
    books.led = books.stock.led_permille = 0;
    ck_assert(!budget_never_holds(&books, 200 * MB, 200 * MB, true));
    ck_assert(budget_never_holds(&books, 200 * MB, 200 * MB, false));
    ask(&waiter, request(200 * MB, 1));
    ck_assert_int_lt(plan_at(0).copied_permille, 800);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
}
END_TEST

START_TEST(a_reply_without_room_waits_only_for_other_replies)
{
    struct budget_waiter waiters[2];
    books.may_evict = false;
    ask(&waiters[0], reply(60 * MB));
    ask(&waiters[1], reply(60 * MB));
    (void)plan_at(0);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_GRANT);
    ck_assert_int_eq(waiters[1].verdict, VERDICT_WAIT);
    books.balance[ACCOUNT_REPLIES] = books.balance[ACCOUNT_COPIES];
    books.balance[ACCOUNT_COPIES] = 0;
    ck_assert(!plan_at(100).starves);
    ck_assert(plan_at(1000).starves);
    books.balance[ACCOUNT_REPLIES] = _i == 0 ? 0 : 60 * MB;
    (void)plan_at(_i == 0 ? 1000 : MINUTE_MS);
    ck_assert_int_eq(waiters[1].verdict, _i == 0 ? VERDICT_GRANT : VERDICT_REFUSE);
}
END_TEST

START_TEST(a_request_is_refused_when_eviction_finds_nothing)
{
    struct budget_waiter waiter;
    ask(&waiter, request(200 * MB, 1));
    const struct review stuck = {.is_exact = true, .is_stuck = true};
    (void)budget_review(&books, &queues, stuck); /* that was for an earlier waiter */
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
    (void)budget_review(&books, &queues, stuck);
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
}
END_TEST

START_TEST(bytes_without_a_reservation_evict_what_the_margin_cannot_hold)
{
    books.balance[ACCOUNT_REPLIES] = 20 * MB;
    ck_assert_int_eq(plan_at(0).evict, 0);
    books.balance[ACCOUNT_REPLIES] = 100 * MB;
    ck_assert_int_eq(plan_at(0).evict, 70 * MB);
    ck_assert_int_eq(plan_at(0).copied_permille, 1000);
}
END_TEST

START_TEST(the_buffers_of_moving_slots_cost_no_key)
{
    books.is_lenient = true;
    books.kept += 50 * MB;
    books.overhead_now += 20 * MB;
    ck_assert_int_eq(plan_at(0).evict, 0);
}
END_TEST

START_TEST(a_node_that_others_overfill_asks_them_and_keeps_its_own_keys)
{
    books.kept += 100 * MB;
    const struct room_plan plan = plan_at(0);
    ck_assert_int_eq(plan.evict, 0);
    ck_assert_int_ge(budget_key_limits(&books).idle, books.led - MB);
    ck_assert_int_eq(plan.copied_permille, 400 * 999 / 500);
}
END_TEST

/* Grows working memory until it is refused, and then frees it. Returns how much it got. */
static int64_t work_until_refused(void)
{
    int64_t *work = &books.balance[ACCOUNT_WORK];
    while (budget_work_fits(&books, MB)) {
        struct budget_waiter waiter;
        ask(&waiter, (struct need){.account = ACCOUNT_COPIES, .bytes = MB, .is_work = true});
        const struct room_plan plan = plan_at(0);
        ck_assert_int_eq(plan.copied_permille, 1000);
        evict(plan.evict);
        compact();
        (void)plan_at(0);
        ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
        books.balance[ACCOUNT_COPIES] = 0;
        *work += MB;
        ck_assert_int_le(budget_taken(&books), 1050 * MB);
    }
    const int64_t got = *work;
    *work = 0;
    return got;
}

START_TEST(working_memory_evicts_only_spare_keys_however_often_it_tries)
{
    for (int i = 0; i < 5; i++) {
        ck_assert_int_ge(work_until_refused(), 69 * MB);
        ck_assert_int_eq((books.led + MB / 2) / MB, 380);
    }
}
END_TEST

START_TEST(working_memory_gets_what_is_free_and_evicts_nothing_then)
{
    books.led = 300 * MB;
    books.kept = 600 * MB;
    ck_assert_int_eq(work_until_refused(), 250 * MB);
    ck_assert_int_eq(books.led, 300 * MB);
}
END_TEST

START_TEST(working_memory_in_the_margin_stops_no_write)
{
    const struct key_limits before = budget_key_limits(&books);
    books.balance[ACCOUNT_WORK] = 50 * MB;
    ck_assert_int_eq(budget_key_limits(&books).crowded, before.crowded);
}
END_TEST

START_TEST(growth_that_nothing_explains_evicts_only_spare_keys)
{
    books.overhead_now += 2000 * MB;
    for (int i = 0; i < 5; i++) {
        evict(plan_at(0).evict);
        compact();
        ck_assert_int_eq((books.led + MB / 2) / MB, 380);
    }
}
END_TEST

START_TEST(a_copy_that_has_just_been_admitted_is_not_refused_after_its_evictions)
{
    struct budget_waiter waiter;
    ask(&waiter, (struct need){.account = ACCOUNT_COPIES, .bytes = (450 + _i) * MB});
    if (plan_at(0).evict == 0) {
        ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
        ck_assert_int_gt(_i, 0);
        return;
    }
    evict(100 * MB);
    books.overhead_now += 10 * MB;
    (void)plan_at(1);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
}
END_TEST

START_TEST(the_copy_of_an_effect_waits_only_briefly_for_its_primary)
{
    struct budget_waiter waiter;
    books.stock.protected_led = books.led;
    books.balance[ACCOUNT_CLIENT_BUFFERS] = 100 * MB;
    ask(&waiter, (struct need){.account = ACCOUNT_COPIES,
                               .bytes = MB,
                               .certain = true,
                               .may_ask = true,
                               .is_effect = true});
    ck_assert_int_lt(plan_at(100).copied_permille, 1000);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
    (void)plan_at(300);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(what_has_evicted_already_waits_for_the_pages_even_if_they_are_too_few)
{
    struct budget_waiter waiter;
    evict(100 * MB);
    ask(&waiter,
        (struct need){
            .account = ACCOUNT_COPIES, .bytes = 160 * MB, .certain = true, .has_evicted = true});
    ck_assert_int_eq(plan_at(0).wanted, 160 * MB);
    ck_assert_int_eq(plan_at(10).evict, 0);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
    compact();
    (void)plan_at(20);
    ck_assert_int_eq(waiter.verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(the_buffers_of_moving_slots_cost_no_key_while_there_is_credit)
{
    books.is_lenient = true;
    books.stock.awaited = 100 * MB;
    books.overhead_now += 60 * MB;
    ck_assert_int_gt(budget_credit(&books), 0);
    ck_assert_int_eq(plan_at(0).evict, 0);
    books.overhead_now += 30 * MB;
    ck_assert_int_eq(budget_credit(&books), 0);
    ck_assert_int_gt(plan_at(0).evict, 0);
}
END_TEST

START_TEST(a_burst_evicts_no_more_for_work_than_the_spare_keys)
{
    struct budget_waiter waiter;
    books.balance[ACCOUNT_WORK] = 90 * MB;
    ask(&waiter, (struct need){.account = ACCOUNT_BURSTS, .certain = true});
    ck_assert_int_le(plan_at(0).evict, books.led / 16);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
}
END_TEST

START_TEST(no_primary_is_asked_to_evict_for_work)
{
    struct budget_waiter waiter;
    ask(&waiter, (struct need){.account = ACCOUNT_COPIES, .bytes = 75 * MB, .is_work = true});
    ck_assert_int_eq(plan_at(0).copied_permille, 1000);
    ck_assert_int_eq(waiter.verdict, VERDICT_MAKE_ROOM);
}
END_TEST

START_TEST(without_eviction_writes_do_not_fill_the_margin)
{
    ck_assert_int_eq(budget_key_limits(&books).full, 850 * MB);
    books.may_evict = false;
    ck_assert_int_eq(budget_key_limits(&books).full, 810 * MB);
    books.overhead_now += 20 * MB;
    ck_assert_int_eq(budget_key_limits(&books).full, 790 * MB);
    books.overhead_now += 200 * MB;
    ck_assert_int_eq(budget_key_limits(&books).full, 760 * MB);
    ck_assert_int_eq(budget_key_limits(&books).indexed, 850 * MB);
    books.stock.awaited = MB;
    ck_assert_int_eq(budget_key_limits(&books).full, 850 * MB);
}
END_TEST

START_TEST(a_request_does_not_wait_for_the_input_of_those_behind_it)
{
    struct budget_waiter waiters[3];
    books.may_evict = false;
    for (size_t i = 0; i < 3; i++) {
        ask(&waiters[i], request(40 * MB, 1));
        waiters[i].more -= 10 * MB;
        books.balance[ACCOUNT_INPUT] += 10 * MB;
    }
    books.balance[ACCOUNT_INPUT] += 20 * MB; /* of a client that does not wait */
    books.kept -= 10 * MB;
    (void)plan_at(0);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_WAIT);
    books.balance[ACCOUNT_INPUT] -= 20 * MB;
    books.kept += 10 * MB;
    (void)plan_at(0);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_REFUSE);
}
END_TEST

START_TEST(growing_requests_do_not_wait_for_each_other)
{
    struct budget_waiter waiters[2];
    books.may_evict = false;
    books.balance[ACCOUNT_CLIENT_REQUESTS] = 48 * MB;
    for (size_t i = 0; i < 2; i++) {
        waiters[i] =
            (struct budget_waiter){.need = request(34 * MB, 1), .more = 10 * MB, .grows = true};
        budget_enqueue(&queues, &waiters[i]);
        (void)plan_at(0);
        ck_assert_int_eq(waiters[0].verdict, VERDICT_WAIT);
    }
    ck_assert_int_eq(waiters[1].verdict, VERDICT_REFUSE);
    books.balance[ACCOUNT_CLIENT_REQUESTS] -= 24 * MB;
    (void)plan_at(0);
    ck_assert_int_eq(waiters[0].verdict, VERDICT_GRANT);
}
END_TEST

START_TEST(a_growing_request_waits_for_one_that_eviction_lets_end)
{
    struct budget_waiter first = {.need = request(260 * MB, 1), .more = 10 * MB, .grows = true};
    struct budget_waiter second = {.need = request(350 * MB, 1), .more = 250 * MB, .grows = true};
    books.kept = 500 * MB;
    books.led = 100 * MB;
    books.balance[ACCOUNT_CLIENT_REQUESTS] = 350 * MB;
    budget_enqueue(&queues, &first);
    budget_enqueue(&queues, &second);
    (void)plan_at(0);
    ck_assert_int_eq(first.verdict, VERDICT_MAKE_ROOM);
    ck_assert_int_eq(second.verdict, VERDICT_WAIT);
}
END_TEST

START_TEST(full_nodes_do_not_wait_for_the_clients_of_each_other)
{
    struct budget_waiter waiter;
    books.may_evict = false;
    books.kept -= 20 * MB;
    books.balance[ACCOUNT_CLIENT_REQUESTS] = 65 * MB;
    ask(&waiter, (struct need){.account = ACCOUNT_PEER_REQUESTS, .bytes = 10 * MB});
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, VERDICT_WAIT);
    books.kept += 20 * MB;
    (void)plan_at(0);
    ck_assert_int_eq(waiter.verdict, VERDICT_REFUSE);
}
END_TEST

START_TEST(the_overhead_rises_in_a_node_that_refuses_all_writes)
{
    books.may_evict = false;
    books.is_lenient = true;
    books.overhead_now += 30 * MB;
    ck_assert_int_eq(budget_average_overhead(&books, MINUTE_MS), 230 * MB);
}
END_TEST

START_TEST(a_spike_raises_the_overhead_only_slowly)
{
    books.overhead_now += 500 * MB;
    ck_assert_int_le(budget_average_overhead(&books, 100), books.overhead + 4 * MB);
    for (int i = 0; i < 300; i++) {
        books.overhead = budget_average_overhead(&books, 100);
    }
    ck_assert_int_gt(books.overhead, books.overhead_now - MB);
}
END_TEST

START_TEST(what_work_leaves_behind_is_no_overhead)
{
    books.overhead_now += 10 * MB;
    books.recent_work = 10 * MB;
    ck_assert_int_eq(budget_average_overhead(&books, MINUTE_MS), books.overhead);
    books.recent_work = 0;
    ck_assert_int_eq(budget_average_overhead(&books, MINUTE_MS), books.overhead + 10 * MB);
}
END_TEST

/* ---- random waiters ---- */

#define WAITERS 40
#define STEPS 400

static struct need random_need(struct prng *prng)
{
    const enum account account = (enum account)prng_below(prng, BUDGET_QUEUES);
    const int64_t most = account == ACCOUNT_CLIENT_BUFFERS ? 3 * MB : 500 * MB;
    const int64_t bytes =
        account == ACCOUNT_BURSTS
            ? 0
            : 1 + (int64_t)prng_below(prng, (uint64_t)most >> prng_below(prng, 6));
    if (account == ACCOUNT_COPIES && prng_below(prng, 2) == 0) {
        return reply(bytes);
    }
    const bool is_request = account == ACCOUNT_CLIENT_REQUESTS || account == ACCOUNT_PEER_REQUESTS;
    return (struct need){.account = account,
                         .bytes = bytes,
                         .peak = is_request ? bytes * (1 + (int64_t)prng_below(prng, 2)) : 0,
                         .certain = account == ACCOUNT_EFFECTS || account == ACCOUNT_BURSTS,
                         .is_effect = account == ACCOUNT_EFFECTS};
}

static void check_plan(const struct room_plan *plan, int64_t taken_before)
{
    ck_assert_int_le(plan->evict, books.may_evict ? books.led : 0);
    bool was_optional = plan->decided != NULL;
    for (const struct budget_waiter *at = plan->decided; at != NULL; at = at->next) {
        was_optional &= !at->need.certain && at->need.account != ACCOUNT_CLIENT_BUFFERS;
    }
    if (was_optional && budget_taken(&books) > taken_before) {
        ck_assert_int_le(
            budget_taken(&books),
            budget_watermark(books.limit, books.may_evict ? WATERMARK_STREAMS : WATERMARK_FULL));
    }
    ck_assert_int_le(books.balance[ACCOUNT_CLIENT_BUFFERS],
                     budget_bound(books.limit, ACCOUNT_CLIENT_BUFFERS));
}

/* Nobody who can be refused gets room beyond the watermarks, and every wait ends. */
START_TEST(random_waiters_keep_the_limit_and_all_get_an_answer)
{
    struct budget_waiter waiters[WAITERS];
    bool is_used[WAITERS] = {0};
    struct prng prng;
    prng_init(&prng, (uint64_t)_i);
    books.may_evict = _i % 3 != 0;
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
            books.balance[waiter->need.account] -= waiter->more;
        }
        is_used[i] = !is_used[i];
        now_ms += prng_below(&prng, 300);
        const int64_t taken = budget_taken(&books);
        const struct room_plan plan = plan_at(now_ms);
        check_plan(&plan, taken);
        evict(plan.evict / (1 + (int64_t)prng_below(&prng, 3)));
        if (prng_below(&prng, 2) == 0) {
            compact();
        }
        const int64_t written = budget_key_limits(&books).crowded - books.led;
        books.led += written > 0 ? written / 4 : 0;
        books.kept += written > 0 ? written / 4 : 0;
    }
    (void)plan_at(now_ms + MINUTE_MS);
    for (int queue = 0; queue < BUDGET_QUEUES; queue++) {
        ck_assert_ptr_null(queues.first[queue]);
    }
}
END_TEST

/* A node that joins gets its slots within seconds, and its overhead grows with them. */
START_TEST(the_credit_for_moving_slots_heeds_new_overhead)
{
    books.stock.awaited = 100 * MB;
    ck_assert_int_eq(budget_credit(&books), 50 * MB);
    books.overhead_now += 60 * MB;
    ck_assert_int_eq(budget_credit(&books), 10 * MB);
    books.overhead_now += 20 * MB;
    ck_assert_int_eq(budget_credit(&books), 0);
}
END_TEST

START_TEST(a_node_that_leads_no_slot_yet_keeps_room_for_that)
{
    books.stock = (struct stock){.awaited = 100 * MB};
    books.led = 0;
    books.overhead_now += 55 * MB;
    ck_assert_int_eq(budget_credit(&books), 5 * MB);
}
END_TEST

int main(void)
{
    const char *seeds = getenv("TORC_SEEDS");
    Suite *suite = suite_create("budget");
    TCase *tests = tcase_create("budget");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, what_fits_into_the_margin_costs_no_key);
    tcase_add_test(tests, what_fits_evicts_what_it_needs_once_and_waits_for_the_pages);
    tcase_add_loop_test(tests, a_primary_keeps_to_its_part_although_the_copied_slots_leave_room, 0,
                        2);
    tcase_add_loop_test(tests, a_copy_that_nearly_fits_is_made_once_all_keys_are_gone, 0, 2);
    tcase_add_loop_test(tests, what_cannot_fit_is_refused_at_once_and_evicts_nothing, 0, 3);
    tcase_add_test(tests, pages_that_were_not_returned_yet_are_no_reason_to_refuse);
    tcase_add_loop_test(tests, an_admission_point_serves_in_order_within_its_bound, 0, 2);
    tcase_add_test(tests, requests_that_grow_do_not_all_wait_for_each_other);
    tcase_add_loop_test(tests, half_of_a_response_does_not_wait_for_its_own_room, 0, 2);
    tcase_add_test(tests, buffers_wait_for_each_other_and_cost_no_key);
    tcase_add_loop_test(tests, one_buffer_gets_through_whatever_fills_the_node, 0, 2);
    tcase_add_loop_test(tests, a_backlog_costs_no_key, 0, ACCOUNTS - ACCOUNT_SNAPSHOT);
    tcase_add_test(tests, other_nodes_evict_for_a_reply_that_the_own_keys_leave_no_room_for);
    tcase_add_test(tests, a_node_that_leads_nothing_makes_room_for_what_it_passes_on);
    tcase_add_loop_test(tests, a_reply_without_room_waits_only_for_other_replies, 0, 2);
    tcase_add_test(tests, a_request_is_refused_when_eviction_finds_nothing);
    tcase_add_test(tests, bytes_without_a_reservation_evict_what_the_margin_cannot_hold);
    tcase_add_test(tests, the_buffers_of_moving_slots_cost_no_key);
    tcase_add_test(tests, a_node_that_others_overfill_asks_them_and_keeps_its_own_keys);
    tcase_add_test(tests, working_memory_evicts_only_spare_keys_however_often_it_tries);
    tcase_add_test(tests, working_memory_gets_what_is_free_and_evicts_nothing_then);
    tcase_add_test(tests, working_memory_in_the_margin_stops_no_write);
    tcase_add_test(tests, growth_that_nothing_explains_evicts_only_spare_keys);
    tcase_add_loop_test(
        tests, a_copy_that_has_just_been_admitted_is_not_refused_after_its_evictions, 0, 25);
    tcase_add_test(tests, the_copy_of_an_effect_waits_only_briefly_for_its_primary);
    tcase_add_test(tests, what_has_evicted_already_waits_for_the_pages_even_if_they_are_too_few);
    tcase_add_test(tests, the_buffers_of_moving_slots_cost_no_key_while_there_is_credit);
    tcase_add_test(tests, a_burst_evicts_no_more_for_work_than_the_spare_keys);
    tcase_add_test(tests, no_primary_is_asked_to_evict_for_work);
    tcase_add_test(tests, without_eviction_writes_do_not_fill_the_margin);
    tcase_add_test(tests, a_request_does_not_wait_for_the_input_of_those_behind_it);
    tcase_add_test(tests, a_node_that_leads_no_slot_yet_keeps_room_for_that);
    tcase_add_test(tests, growing_requests_do_not_wait_for_each_other);
    tcase_add_test(tests, a_growing_request_waits_for_one_that_eviction_lets_end);
    tcase_add_test(tests, full_nodes_do_not_wait_for_the_clients_of_each_other);
    tcase_add_test(tests, the_overhead_rises_in_a_node_that_refuses_all_writes);
    tcase_add_test(tests, a_spike_raises_the_overhead_only_slowly);
    tcase_add_test(tests, what_work_leaves_behind_is_no_overhead);
    tcase_add_test(tests, the_credit_for_moving_slots_heeds_new_overhead);
    tcase_add_loop_test(tests, random_waiters_keep_the_limit_and_all_get_an_answer, 0,
                        seeds != NULL ? (int)strtol(seeds, NULL, 10) : 30);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
