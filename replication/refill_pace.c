#include "replication/refill_pace.h"

#include <assert.h>

#define ROUND_BYTES (256u * 1024) /* about half a millisecond */
#define ROUND_BYTES_WITH_CLIENTS (32u * 1024)
/* A worker does one round in each turn. So after a long turn of the clients the round must be long
 * too, or refills could not use their share. */
#define ROUND_BYTES_PER_TURN_US 150

#define REST_US_MAX 80000 /* limits the debt, in case the process was suspended during a round */
/* After so long without progress, the clients' own writes must be filling the streams. */
#define STARVED_US 100000

struct share {
    double of_all_time;
    /* Of the time that neither the clients nor that first share use. It is below 1, because clients
     * and other nodes may need the same cores. */
    double of_spare_time;
    double saved_us_max; /* about its share of a tick, since nothing else may wake the worker */
    size_t backlog_max;  /* a write is acknowledged only after all that is in front of it */
};

static const struct share shares[PACED_RISKS] = {
    [RISK_LOW] = {.of_all_time = 0.08, .saved_us_max = 1000, .backlog_max = 48u * 1024},
    [RISK_HIGH] = {.of_all_time = 0.25,
                   .of_spare_time = 2.0 / 3,
                   .saved_us_max = 7500,
                   .backlog_max = 96u * 1024},
};

static double larger(double a, double b)
{
    return a > b ? a : b;
}

static double smaller(double a, double b)
{
    return a < b ? a : b;
}

void refill_pace_begin_round(struct refill_pace *pace, const struct refill_load *load)
{
    assert(load->now_us >= pace->load.now_us);
    const double passed_us = (double)(load->now_us - pace->load.now_us);
    const double busy_us = (double)load->busy_us - (double)pace->load.busy_us;
    const double slept_us = larger(passed_us - larger(busy_us, 0), 0);
    for (size_t risk = 0; risk < PACED_RISKS; risk++) {
        const struct share *share = &shares[risk];
        /* The worker sleeps for the part of the spare time that refills do not take. */
        const double spare_us = slept_us / (1 - share->of_spare_time);
        const double earned_us = passed_us * share->of_all_time + spare_us * share->of_spare_time;
        pace->balance_us[risk] = smaller(pace->balance_us[risk] + earned_us, share->saved_us_max);
    }
    pace->load = *load;
}

void refill_pace_end_round(struct refill_pace *pace, uint64_t now_us)
{
    assert(now_us >= pace->load.now_us);
    const double round_us = (double)(now_us - pace->load.now_us);
    pace->progress_us = now_us;
    for (size_t risk = 0; risk < PACED_RISKS && pace->load.has_clients; risk++) {
        pace->balance_us[risk] =
            larger(pace->balance_us[risk] - round_us, -REST_US_MAX * shares[risk].of_all_time);
    }
}

void refill_pace_note_slots(struct refill_pace *pace, uint64_t now_us)
{
    pace->progress_us = now_us;
}

bool refill_pace_allows(const struct refill_pace *pace, enum refill_risk risk)
{
    return risk == RISK_ACUTE || !pace->load.has_clients || pace->balance_us[risk] >= 0;
}

/* True if rounds and backlogs are kept short. */
static bool spares_clients(const struct refill_pace *pace)
{
    return pace->load.has_clients && pace->load.now_us < pace->progress_us + STARVED_US;
}

size_t refill_pace_round_bytes(const struct refill_pace *pace)
{
    const double least = spares_clients(pace) ? ROUND_BYTES_WITH_CLIENTS : ROUND_BYTES;
    const double turn_us = pace->load.has_clients ? (double)pace->load.turn_us : 0;
    return (size_t)smaller(larger(least, turn_us * ROUND_BYTES_PER_TURN_US), REFILL_BACKLOG_MAX);
}

size_t refill_pace_backlog_max(const struct refill_pace *pace, enum refill_risk risk)
{
    if (risk == RISK_ACUTE || !spares_clients(pace)) {
        return REFILL_BACKLOG_MAX;
    }
    /* A write waits for a round anyway, so a backlog may be as long as one. */
    const size_t round_bytes = refill_pace_round_bytes(pace);
    return round_bytes > shares[risk].backlog_max ? round_bytes : shares[risk].backlog_max;
}
