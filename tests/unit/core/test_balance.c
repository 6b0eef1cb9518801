/* The decisions, on a model of a node whose workers each have a core. */
#include "node/core/balance.h"

#include <check.h>

#define WORKERS 16
#define LONG_ROUNDS 300

static struct balance balance;
static struct balance_round next;
static unsigned clients[WORKERS];
static unsigned client_load;  /* that each client wants to cause */
static unsigned stream_load;  /* of all streams, divided among the senders */
static unsigned moved, unmet; /* clients; load that found no CPU in the last round */

static void setup(void)
{
    balance_init(&balance, WORKERS);
    next = (struct balance_round){0};
    for (unsigned i = 0; i < WORKERS; i++) {
        clients[i] = 16;
    }
    client_load = 1;
    stream_load = moved = 0;
}

static void run(unsigned rounds)
{
    for (unsigned round = 0; round < rounds; round++) {
        unmet = 0;
        for (unsigned i = 0; i < WORKERS; i++) {
            const unsigned senders = balance.used.senders;
            const unsigned load =
                clients[i] * client_load + (i < senders ? stream_load / senders : 0);
            next.loads[i] = load < BALANCE_CORE ? load : BALANCE_CORE;
            unmet += load - next.loads[i];
        }
        balance_decide(&balance, &next);
        for (unsigned i = 0; i < WORKERS; i++) {
            const struct move_order order = balance.orders[i];
            unsigned credit = BALANCE_CREDIT;
            ck_assert(order.share == 0 || (order.to != i && order.to < balance.used.workers));
            for (unsigned left = clients[i]; left > 0; left--) {
                const bool goes = balance_chooses(&credit, order.share);
                clients[i] -= goes;
                clients[order.to] += goes;
                moved += goes;
            }
        }
    }
}

START_TEST(a_light_load_gets_one_worker)
{
    run(1);
    ck_assert_uint_eq(clients[0], 256);
    ck_assert_uint_eq(balance.used.senders, 1);
}
END_TEST

START_TEST(a_heavy_load_gets_all_workers_within_a_few_rounds_and_keeps_them_a_while)
{
    run(1);
    client_load = 60;
    run(5);
    ck_assert_uint_eq(balance.used.workers, WORKERS);
    ck_assert_uint_eq(balance.used.senders, WORKERS / 4);
    ck_assert_uint_eq(unmet, 0);
    client_load = 1;
    run(BALANCE_CALM_ROUNDS - 1);
    ck_assert_uint_eq(balance.used.workers, WORKERS);
    run(1);
    ck_assert_uint_eq(balance.used.workers, 1);
}
END_TEST

START_TEST(a_steady_load_is_served_and_then_nothing_moves)
{
    client_load = (unsigned)_i;
    run(LONG_ROUNDS);
    const unsigned workers = balance.used.workers;
    ck_assert_uint_le(workers, 256 * client_load / 700 + 1);
    moved = 0;
    for (unsigned round = 0; round < LONG_ROUNDS; round++) {
        run(1);
        ck_assert_uint_eq(balance.used.workers, workers);
        ck_assert_uint_eq(unmet, 0);
    }
    ck_assert_uint_eq(moved, 0);
}
END_TEST

START_TEST(senders_that_are_the_limit_become_more_and_later_fewer)
{
    client_load = 20;
    stream_load = 8000;
    run(40);
    ck_assert_uint_ge(balance.used.senders, 8);
    ck_assert_uint_ge(balance.needed.senders, 8); /* the peers must spread their streams too */
    ck_assert_uint_eq(unmet, 0);
    stream_load = 0;
    run(2 * LONG_ROUNDS);
    ck_assert_uint_eq(balance.used.senders, (balance.used.workers + 3) / 4);
}
END_TEST

START_TEST(a_lone_busy_client_stays_and_wakes_few_workers)
{
    for (unsigned i = 0; i < WORKERS; i++) {
        clients[i] = i == 0;
    }
    client_load = BALANCE_CORE;
    run(LONG_ROUNDS);
    ck_assert_uint_eq(moved, 0);
    ck_assert_uint_le(balance.used.workers, 4);
}
END_TEST

START_TEST(a_peer_gets_what_it_asks_for_and_is_not_asked_back)
{
    run(1);
    next.asked = (struct width){8, 4};
    run(4);
    ck_assert_uint_eq(balance.used.senders, 4);
    for (unsigned i = 0; i < WORKERS; i++) {
        ck_assert_uint_eq(clients[i], i < 8 ? 32 : 0);
    }
    ck_assert_uint_eq(balance.needed.workers, 1);
    next.asked = (struct width){0, 0};
    run(BALANCE_CALM_ROUNDS - 1);
    ck_assert_uint_eq(balance.used.workers, 8);
    run(1);
    ck_assert_uint_eq(balance.used.workers, 1);
    next.asked = (struct width){WORKERS_MAX, WORKERS_MAX};
    run(1);
    ck_assert_uint_eq(balance.used.senders, WORKERS);
}
END_TEST

START_TEST(refills_and_older_peers_keep_each_stream_with_its_own_worker)
{
    next.refills = _i == 0;
    next.needs_all = _i == 1;
    run(LONG_ROUNDS);
    ck_assert_uint_eq(balance.used.senders, WORKERS);
    ck_assert_uint_eq(balance.used.workers, next.needs_all ? WORKERS : 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("balance");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, a_light_load_gets_one_worker);
    tcase_add_test(tests, a_heavy_load_gets_all_workers_within_a_few_rounds_and_keeps_them_a_while);
    tcase_add_loop_test(tests, a_steady_load_is_served_and_then_nothing_moves, 1, 55);
    tcase_add_test(tests, senders_that_are_the_limit_become_more_and_later_fewer);
    tcase_add_test(tests, a_lone_busy_client_stays_and_wakes_few_workers);
    tcase_add_test(tests, a_peer_gets_what_it_asks_for_and_is_not_asked_back);
    tcase_add_loop_test(tests, refills_and_older_peers_keep_each_stream_with_its_own_worker, 0, 2);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
