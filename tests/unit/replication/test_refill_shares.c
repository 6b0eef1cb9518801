/* The pace of refills, at a worker that is modelled in virtual time. */
#include "replication/refill_pace.h"

#include <check.h>

#define SECOND_US 1000000
#define TICK_US 10000
#define BYTES_PER_US 400 /* of a round */
#define KIB 1024u

/* The clients bring `work_us` of work in each period. */
struct clients {
    uint64_t period_us, work_us;
};

static void pass_busily(struct refill_load *load, uint64_t time_us)
{
    load->now_us += time_us;
    load->busy_us += time_us;
}

/* The percentage of the time that refills of that risk get. A worker that rests sleeps until its
 * clients come. */
static unsigned percent_of_time(enum refill_risk risk, struct clients clients)
{
    struct refill_pace pace = {0};
    struct refill_load load = {.has_clients = true};
    uint64_t clients_at_us = 0;
    uint64_t refilled_us = 0;
    while (load.now_us < 10 * SECOND_US) {
        load.turn_us = 0;
        if (load.now_us >= clients_at_us) {
            clients_at_us += clients.period_us;
            load.turn_us = clients.work_us;
            pass_busily(&load, clients.work_us);
        }
        refill_pace_begin_round(&pace, &load);
        if (refill_pace_allows(&pace, risk)) {
            const uint64_t round_us = refill_pace_round_bytes(&pace) / BYTES_PER_US;
            refilled_us += round_us;
            pass_busily(&load, round_us);
            refill_pace_end_round(&pace, load.now_us);
        }
        if (!refill_pace_allows(&pace, risk) && load.now_us < clients_at_us) {
            load.now_us = clients_at_us;
        }
    }
    return (unsigned)((100 * refilled_us + load.now_us / 2) / load.now_us);
}

static const struct {
    enum refill_risk risk;
    struct clients clients;
    unsigned least, most; /* percent */
} cases[] = {
    {RISK_HIGH, {500, 50}, 66, 69},     /* 25 %, and two thirds of the spare 65 % */
    {RISK_HIGH, {TICK_US, 10}, 50, 75}, /* only the tick wakes the worker */
    {RISK_HIGH, {1000, 500}, 41, 43},
    {RISK_HIGH, {100, 100}, 25, 27}, /* the clients would take all the time */
    {RISK_HIGH, {5000, 5000}, 25, 27},
    {RISK_LOW, {500, 50}, 8, 9},
    {RISK_LOW, {100, 100}, 8, 9},
    {RISK_ACUTE, {500, 50}, 89, 91},
};

START_TEST(the_share_follows_the_risk_and_the_idle_time)
{
    const unsigned percent = percent_of_time(cases[_i].risk, cases[_i].clients);
    ck_assert_uint_ge(percent, cases[_i].least);
    ck_assert_uint_le(percent, cases[_i].most);
}
END_TEST

static void begin_at(struct refill_pace *pace, uint64_t now_us, bool has_clients)
{
    refill_pace_begin_round(pace,
                            &(struct refill_load){.now_us = now_us, .has_clients = has_clients});
}

START_TEST(without_clients_nothing_waits_and_nothing_is_owed)
{
    struct refill_pace pace = {0};
    begin_at(&pace, 0, false);
    ck_assert_uint_eq(refill_pace_round_bytes(&pace), 256 * KIB);
    ck_assert_uint_eq(refill_pace_backlog_max(&pace, RISK_LOW), REFILL_BACKLOG_MAX);
    refill_pace_end_round(&pace, TICK_US);
    ck_assert(refill_pace_allows(&pace, RISK_LOW));
    begin_at(&pace, TICK_US, true);
    ck_assert(refill_pace_allows(&pace, RISK_LOW));
}
END_TEST

START_TEST(a_long_calm_saves_up_only_one_tick)
{
    struct refill_pace pace = {0};
    begin_at(&pace, 60 * SECOND_US, true);
    refill_pace_end_round(&pace, 60 * SECOND_US + TICK_US);
    ck_assert(!refill_pace_allows(&pace, RISK_HIGH));
    ck_assert(refill_pace_allows(&pace, RISK_ACUTE));
}
END_TEST

START_TEST(a_suspension_during_a_round_costs_no_long_rest)
{
    struct refill_pace pace = {0};
    begin_at(&pace, 0, true);
    refill_pace_end_round(&pace, 5 * SECOND_US);
    begin_at(&pace, 5 * SECOND_US + 9 * TICK_US, true);
    ck_assert(refill_pace_allows(&pace, RISK_LOW));
}
END_TEST

START_TEST(rounds_and_backlogs_are_short_until_refills_starve)
{
    struct refill_pace pace = {0};
    refill_pace_note_slots(&pace, SECOND_US);
    begin_at(&pace, SECOND_US, true);
    ck_assert_uint_eq(refill_pace_round_bytes(&pace), 32 * KIB);
    ck_assert_uint_eq(refill_pace_backlog_max(&pace, RISK_LOW), 48 * KIB);
    ck_assert_uint_eq(refill_pace_backlog_max(&pace, RISK_HIGH), 96 * KIB);
    ck_assert_uint_eq(refill_pace_backlog_max(&pace, RISK_ACUTE), REFILL_BACKLOG_MAX);
    begin_at(&pace, SECOND_US + 10 * TICK_US, true);
    ck_assert_uint_eq(refill_pace_backlog_max(&pace, RISK_LOW), REFILL_BACKLOG_MAX);
    refill_pace_end_round(&pace, SECOND_US + 10 * TICK_US);
    ck_assert_uint_eq(refill_pace_backlog_max(&pace, RISK_LOW), 48 * KIB);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("refill_shares");
    TCase *tests = tcase_create("all");
    tcase_add_loop_test(tests, the_share_follows_the_risk_and_the_idle_time, 0,
                        sizeof(cases) / sizeof(cases[0]));
    tcase_add_test(tests, without_clients_nothing_waits_and_nothing_is_owed);
    tcase_add_test(tests, a_long_calm_saves_up_only_one_tick);
    tcase_add_test(tests, a_suspension_during_a_round_costs_no_long_rest);
    tcase_add_test(tests, rounds_and_backlogs_are_short_until_refills_starve);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
