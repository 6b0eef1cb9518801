#include "client/rules/seed_choice.h"
#include "client/rules/stagger.h"

#include <check.h>

#define START_MS 70000
#define SILENT UINT32_MAX
#define NOBODY SIZE_MAX
#define CASE_SEEDS_MAX 6

struct fake_seed {
    enum seed_result result;
    unsigned takes_ms;
    uint64_t lists; /* the seeds that are nodes of its cluster */
};

struct round {
    const char *name;
    unsigned timeout_ms;
    size_t count;
    struct fake_seed seeds[CASE_SEEDS_MAX];
    size_t winner;
    unsigned wins_after_ms;
};

/* clang-format off */
static const struct round rounds[] = {
    {"the first seed waits for nobody", 5000, 2,
     {{SEED_ANSWERED, 3, 0}, {SEED_ANSWERED, 1, 0}}, 0, 3},
    {"a primary is slower than its replica", 100, 2,
     {{SEED_ANSWERED, 49, 0}, {SEED_ANSWERED, 1, 0}}, 0, 49},
    {"the first of two clusters pauses", 5000, 2,
     {{SEED_ANSWERED, 600, 0}, {SEED_ANSWERED, 1, 0}}, 0, 600},
    {"a silent seed has its share", 1600, 2,
     {{SEED_FAILED, SILENT, 0}, {SEED_ANSWERED, 1, 0}}, 1, 800},
    {"a silent seed has no longer than a connection may take", 20000, 2,
     {{SEED_FAILED, SILENT, 0}, {SEED_ANSWERED, 1, 0}}, 1, 1000},
    {"a slow seed has the whole timeout while no other has answered", 20000, 2,
     {{SEED_ANSWERED, 15000, 0}, {SEED_FAILED, 1, 0}}, 0, 15000},
    {"a failure ends the wait", 5000, 2,
     {{SEED_FAILED, 700, 0}, {SEED_ANSWERED, 1, 0}}, 1, 700},
    {"a seed without a view is not awaited", 5000, 2,
     {{SEED_NOT_READY, 2, 0}, {SEED_ANSWERED, 1, 0}}, 1, 3},
    {"a silent seed of the answering cluster costs only the delay", 5000, 2,
     {{SEED_FAILED, SILENT, 0}, {SEED_ANSWERED, 1, 0x3}}, 1, 251},
    {"a share begins when its seed is asked", 6000, 3,
     {{SEED_FAILED, SILENT, 0}, {SEED_FAILED, SILENT, 0}, {SEED_ANSWERED, 1, 0x5}}, 2, 1250},
    {"an answer does not pass an earlier one that waits", 6000, 3,
     {{SEED_FAILED, SILENT, 0}, {SEED_ANSWERED, 300, 0}, {SEED_ANSWERED, 100, 0x7}}, 1, 1000},
    {"an earlier answer replaces one that waits", 6000, 3,
     {{SEED_FAILED, SILENT, 0}, {SEED_ANSWERED, 900, 0x3}, {SEED_ANSWERED, 1, 0}}, 1, 1150},
    {"distant seeds need more than their shares", 600, 6,
     {{SEED_ANSWERED, 400, 0}, {SEED_ANSWERED, 400, 0}, {SEED_ANSWERED, 400, 0},
      {SEED_ANSWERED, 400, 0}, {SEED_ANSWERED, 400, 0}, {SEED_ANSWERED, 400, 0}}, 0, 400},
    {"all seeds fail", 5000, 2,
     {{SEED_FAILED, 1, 0}, {SEED_FAILED, SILENT, 0}}, NOBODY, 0},
    {"a Sentinel port gives way to a later seed", 5000, 2,
     {{SEED_SENTINEL, 1, 0}, {SEED_ANSWERED, 2000, 0}}, 1, 2001},
    {"a Sentinel port gives way to a cluster that starts", 5000, 2,
     {{SEED_SENTINEL, 1, 0}, {SEED_NOT_READY, 1, 0}}, NOBODY, 0},
    {"a lone Sentinel port wins at once", 5000, 1,
     {{SEED_SENTINEL, 1, 0}}, 0, 1},
    {"the first of two Sentinel ports wins", 5000, 2,
     {{SEED_SENTINEL, 600, 0}, {SEED_SENTINEL, 1, 0}}, 0, 600},
    {"a Sentinel port wins after the share of a silent seed", 5000, 2,
     {{SEED_SENTINEL, 1, 0}, {SEED_FAILED, SILENT, 0}}, 0, 2501},
};
/* clang-format on */

static void begin(struct seed_choice *choice, size_t count, unsigned timeout_ms)
{
    const struct client_options options = {.seed_count = count,
                                           .timeout_ms = timeout_ms,
                                           .connect_timeout_ms = CONNECT_TIMEOUT_MS_DEFAULT};
    seed_choice_init(choice, &options);
}

/* Plays a round as discovery.c does, millisecond by millisecond. Returns the winner. */
static size_t play(const struct round *round, unsigned *after_ms)
{
    const unsigned delay_ms = stagger_delay_ms(round->timeout_ms, round->count + 1);
    uint64_t ends_ms[CASE_SEEDS_MAX] = {0};
    size_t asked = 0;
    size_t best = NOBODY;
    struct seed_choice choice;
    begin(&choice, round->count, round->timeout_ms);
    for (unsigned passed_ms = 0; passed_ms < round->timeout_ms; passed_ms++) {
        const uint64_t now_ms = START_MS + passed_ms;
        bool asks_next = passed_ms % delay_ms == 0;
        for (size_t seed = 0; seed < asked; seed++) {
            if (ends_ms[seed] == now_ms) {
                asks_next = true;
                const enum seed_result result = round->seeds[seed].result;
                best = seed_choice_end_attempt(&choice, seed, result) ? seed : best;
            }
        }
        if (asks_next && asked < round->count && seed_choice_is_worth_asking(&choice, asked)) {
            seed_choice_begin_attempt(&choice, asked, now_ms);
            ends_ms[asked] = now_ms + round->seeds[asked].takes_ms;
            asked++;
        }
        if (now_ms >= seed_choice_due_ms(&choice, best == NOBODY ? 0 : round->seeds[best].lists)) {
            *after_ms = passed_ms;
            return best;
        }
    }
    return NOBODY;
}

START_TEST(the_first_seed_that_answers_in_time_wins)
{
    const struct round *round = &rounds[_i];
    unsigned after_ms = 0;
    const size_t winner = play(round, &after_ms);
    ck_assert_msg(winner == round->winner && after_ms == round->wins_after_ms,
                  "%s: seed %zu wins after %u ms", round->name, winner, after_ms);
}
END_TEST

START_TEST(the_addresses_of_a_name_have_one_share_and_race)
{
    struct seed_choice choice;
    begin(&choice, 2, 5000);
    seed_choice_begin_attempt(&choice, 0, START_MS);
    seed_choice_begin_attempt(&choice, 1, START_MS + 250);
    ck_assert(seed_choice_end_attempt(&choice, 1, SEED_ANSWERED));
    seed_choice_begin_attempt(&choice, 0, START_MS + 500);
    seed_choice_begin_attempt(&choice, 0, START_MS + 750);
    ck_assert(!seed_choice_end_attempt(&choice, 0, SEED_FAILED));
    ck_assert_uint_eq(seed_choice_due_ms(&choice, 0), START_MS + 1000);
    ck_assert(seed_choice_end_attempt(&choice, 0, SEED_ANSWERED));
    ck_assert_uint_eq(seed_choice_due_ms(&choice, 0), 0);
    ck_assert(!seed_choice_end_attempt(&choice, 0, SEED_ANSWERED));
}
END_TEST

START_TEST(no_later_seed_is_asked_after_an_answer)
{
    struct seed_choice choice;
    begin(&choice, SEEDS_MAX, 5000);
    for (size_t seed = 0; seed < SEEDS_MAX - 1; seed++) {
        seed_choice_begin_attempt(&choice, seed, START_MS);
    }
    ck_assert(seed_choice_end_attempt(&choice, SEEDS_MAX - 2, SEED_ANSWERED));
    ck_assert(!seed_choice_is_worth_asking(&choice, SEEDS_MAX - 1));
    ck_assert_uint_eq(seed_choice_awaited(&choice), seed_bit(SEEDS_MAX - 2) - 1);
}
END_TEST

int main(void)
{
    TCase *tests = tcase_create("seed_choice");
    tcase_add_loop_test(tests, the_first_seed_that_answers_in_time_wins, 0,
                        sizeof(rounds) / sizeof(rounds[0]));
    tcase_add_test(tests, the_addresses_of_a_name_have_one_share_and_race);
    tcase_add_test(tests, no_later_seed_is_asked_after_an_answer);
    Suite *suite = suite_create("client/seed_choice");
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
