#include "base/prng.h"
#include "bench/torc_bench/ledger.h"

#include <check.h>
#include <inttypes.h>
#include <string.h>

struct book {
    struct ledger_key key;
    struct ledger_counts counts;
    uint64_t now_ns;
};

static struct sighting see(struct book *book, uint32_t found)
{
    return (struct sighting){.key = 7, .found = found, .now_ns = ++book->now_ns};
}

static bool write_over(struct book *book, uint32_t found)
{
    ck_assert_uint_eq(ledger_begin_write(&book->key, book->now_ns), book->key.acknowledged + 1);
    return ledger_end_write(&book->key, see(book, found), &book->counts);
}

static void write_up_to(struct book *book, uint32_t version)
{
    while (book->key.acknowledged < version) {
        ck_assert(write_over(book, book->key.acknowledged));
    }
}

static void write_after_failures(struct book *book, unsigned failures, uint32_t found)
{
    (void)ledger_begin_write(&book->key, book->now_ns);
    for (unsigned i = 0; i < failures; i++) {
        ledger_doubt_write(&book->key);
    }
    ck_assert(ledger_end_write(&book->key, see(book, found), &book->counts));
}

/* The failed attempt is applied first, so the retry finds its own version. */
static void write_with_retry(struct book *book)
{
    write_after_failures(book, 1, book->key.acknowledged + 1);
}

static bool is_stale(struct book *book, uint32_t expected, uint32_t found)
{
    const uint64_t before = book->counts.stale_reads;
    ck_assert(ledger_take_read(&book->key, expected, see(book, found), &book->counts));
    return book->counts.stale_reads > before;
}

START_TEST(a_value_names_its_version_and_its_run)
{
    static const char *const foreign[] = {"",
                                          "12",
                                          "12:",
                                          "12:00000000000000ac",
                                          "012:00000000000000ab",
                                          "0:00000000000000ab",
                                          "4294967295:00000000000000ab",
                                          "4294967308:00000000000000ab"};
    char text[LEDGER_STAMP_SIZE_MAX + 1];
    ck_assert(bytes_equal(ledger_stamp(12, 0xab, text), bytes_of("12:00000000000000ab")));
    ck_assert_uint_eq(ledger_stamp(UINT32_MAX - 1, UINT64_MAX, text).size, LEDGER_STAMP_SIZE_MAX);
    ck_assert_uint_eq(ledger_version_of(bytes_of("12:00000000000000ab34"), 0xab), 12);
    for (size_t i = 0; i < sizeof(foreign) / sizeof(foreign[0]); i++) {
        ck_assert_uint_eq(ledger_version_of(bytes_of(foreign[i]), 0xab), FOUND_FOREIGN);
    }
}
END_TEST

START_TEST(a_key_has_one_write_under_way)
{
    struct book book = {0};
    ck_assert_uint_eq(ledger_begin_write(&book.key, 0), 1);
    ck_assert_uint_eq(ledger_begin_write(&book.key, 0), 0);
    ledger_abandon_write(&book.key, 50, &book.counts);
    ck_assert_uint_eq(book.counts.longest_write_ns, 50);
    ck_assert(!ledger_needs_last_read(&book.key));
    ck_assert_uint_eq(ledger_begin_write(&book.key, 10), 1);
    book.now_ns = 99;
    ck_assert(ledger_end_write(&book.key, see(&book, FOUND_FOREIGN), &book.counts));
    ck_assert_uint_eq(book.counts.longest_write_ns, 90);
    book.key.acknowledged = UINT32_MAX - 1;
    ck_assert_uint_eq(ledger_begin_write(&book.key, 0), 0);
}
END_TEST

START_TEST(no_lost_write_counts_twice)
{
    struct book book = {0};
    write_up_to(&book, 6);
    ck_assert(write_over(&book, 3));
    ck_assert_uint_eq(book.counts.lost_writes, 3);
    ck_assert(write_over(&book, 3)); /* loses 7 */
    ck_assert(write_over(&book, 5)); /* loses 8 */
    ck_assert_uint_eq(book.counts.lost_writes, 5);
    ck_assert(ledger_take_last_read(&book.key, see(&book, 1), &book.counts)); /* 2, 3 and 9 */
    ck_assert_uint_eq(book.counts.lost_writes, 8);
    ck_assert_uint_eq(book.counts.first_lost_write.acknowledged, 6);
    ck_assert_uint_eq(book.counts.first_lost_write.sighting.found, 3);
    ck_assert_uint_eq(book.counts.stale_reads, 0);
    ck_assert(!ledger_needs_last_read(&book.key));
}
END_TEST

START_TEST(a_read_is_judged_by_when_it_was_sent)
{
    struct book book = {0};
    write_up_to(&book, 5);
    ck_assert(!is_stale(&book, 3, 3));
    ck_assert(!is_stale(&book, 3, 6));
    ck_assert(is_stale(&book, 3, 2));
    ck_assert_uint_eq(book.counts.first_stale_read.acknowledged, 3);
    ck_assert_uint_eq(book.counts.lost_writes, 0);
}
END_TEST

START_TEST(only_doubted_versions_are_excused_until_they_are_too_many)
{
    struct book book = {0};
    for (uint32_t i = 1; i <= LEDGER_DOUBTS_MAX; i++) {
        write_up_to(&book, 10 * i - 1);
        write_with_retry(&book);
    }
    write_up_to(&book, 99);
    for (uint32_t found = 1; found < 99; found++) {
        ck_assert_int_eq(is_stale(&book, 99, found),
                         found % 10 != 0 || found > 10 * LEDGER_DOUBTS_MAX);
    }
    write_with_retry(&book);
    ck_assert(!is_stale(&book, 99, 9));
    ck_assert(!is_stale(&book, 99, 10));
    ck_assert(is_stale(&book, 99, 11));
    ck_assert(write_over(&book, 20));
    ck_assert_uint_eq(book.counts.lost_writes, 0);
}
END_TEST

START_TEST(missing_and_foreign_values_are_no_losses)
{
    struct book book = {0};
    write_up_to(&book, 2);
    ck_assert_uint_eq(book.counts.missing_keys, 0);
    ck_assert(!is_stale(&book, 2, FOUND_NOTHING));
    ck_assert(write_over(&book, FOUND_NOTHING));
    ck_assert(!write_over(&book, FOUND_FOREIGN));
    ck_assert(!ledger_take_read(&book.key, 4, see(&book, 6), &book.counts));
    ck_assert_uint_eq(book.counts.missing_keys, 1);
    ck_assert_uint_eq(book.counts.acknowledged_writes, 4);
    ck_assert_uint_eq(book.counts.lost_writes + book.counts.stale_reads, 0);
}
END_TEST

static void reply_late(struct book *book, uint32_t version, uint32_t found)
{
    ledger_take_late_reply(&book->key, version, see(book, found), &book->counts);
}

START_TEST(a_late_reply_is_judged_by_when_it_was_sent)
{
    struct book book = {0};
    write_up_to(&book, 4);
    write_after_failures(&book, 5, 5);
    write_up_to(&book, 9);
    reply_late(&book, 5, 5);
    reply_late(&book, 5, 4);
    ck_assert_uint_eq(book.counts.lost_writes, 0);
    reply_late(&book, 5, 2);
    reply_late(&book, 5, 3);
    ck_assert_uint_eq(book.counts.lost_writes, 2);
    ck_assert_uint_eq(book.counts.first_lost_write.acknowledged, 4);
    ck_assert(ledger_is_unjudged(&book.key)); /* one attempt may still hide more */
    reply_late(&book, 5, FOUND_NOTHING);
    ck_assert(!ledger_is_unjudged(&book.key));
    ck_assert_uint_eq(book.counts.missing_keys, 1);
    ck_assert_uint_eq(book.counts.acknowledged_writes, 9);
    ck_assert(!is_stale(&book, 9, 5));
}
END_TEST

START_TEST(a_retry_that_finds_the_last_version_needs_no_late_reply)
{
    struct book book = {0};
    write_up_to(&book, 4);
    write_after_failures(&book, 3, 4);
    reply_late(&book, 5, 4);
    reply_late(&book, 5, 5);
    ck_assert(!ledger_is_unjudged(&book.key));
}
END_TEST

START_TEST(the_late_reply_of_a_deposed_primary_does_not_accuse_its_successor)
{
    struct book book = {0};
    write_up_to(&book, 4);
    write_after_failures(&book, 1, 4);
    reply_late(&book, 5, _i == 0 ? 2 : FOUND_NOTHING);
    ck_assert_uint_eq(book.counts.lost_writes + book.counts.missing_keys, 0);
    ck_assert(ledger_is_unjudged(&book.key));
}
END_TEST

START_TEST(a_foreign_value_leaves_the_key_unjudged)
{
    struct book book = {0};
    ck_assert(write_over(&book, FOUND_FOREIGN));
    ck_assert(!ledger_is_unjudged(&book.key));
    ck_assert(!write_over(&book, FOUND_FOREIGN));
    ck_assert(ledger_is_unjudged(&book.key));
}
END_TEST

START_TEST(a_read_that_may_be_stale_leaves_the_key_unjudged)
{
    struct book book = {0};
    write_up_to(&book, 4);
    write_after_failures(&book, 1, 4);
    write_up_to(&book, 9);
    ck_assert(!is_stale(&book, 9, 5));
    ck_assert(ledger_is_unjudged(&book.key));
    reply_late(&book, 5, 9);
    ck_assert(!ledger_is_unjudged(&book.key));
}
END_TEST

START_TEST(a_late_reply_counts_a_loss_between_two_others)
{
    struct book book = {0};
    write_up_to(&book, 2);
    ck_assert(write_over(&book, 1)); /* loses 2 */
    write_up_to(&book, 5);
    write_with_retry(&book);
    write_up_to(&book, 9);
    ck_assert(write_over(&book, 8)); /* loses 9 */
    reply_late(&book, 6, 3);         /* loses 4 and 5 */
    ck_assert_uint_eq(book.counts.lost_writes, 4);
    ck_assert(write_over(&book, 3));
    ck_assert_uint_le(book.counts.lost_writes, 8);
}
END_TEST

START_TEST(an_excused_version_leaves_the_key_unjudged_until_its_reply_explains_it)
{
    struct book book = {0};
    write_after_failures(&book, 4, 1); /* the first write covers nothing that counts */
    write_up_to(&book, 4);
    reply_late(&book, 1, 4);
    ck_assert(write_over(&book, 1));
    ck_assert(!ledger_is_unjudged(&book.key));
    write_up_to(&book, 7);
    ck_assert(write_over(&book, 1));
    reply_late(&book, 1, 6);
    ck_assert(ledger_is_unjudged(&book.key));
    reply_late(&book, 1, 7);
    ck_assert(!ledger_is_unjudged(&book.key));
    ck_assert(write_over(&book, 1)); /* in place of 8 */
    ck_assert(write_over(&book, 1)); /* in place of 9 */
    reply_late(&book, 1, 9);
    ck_assert(ledger_is_unjudged(&book.key));
    ck_assert_uint_eq(book.counts.lost_writes, 0);
}
END_TEST

START_TEST(a_key_stays_unjudged_when_it_drops_a_doubt_that_lacks_its_reply)
{
    struct book book = {0};
    write_up_to(&book, 1);
    write_with_retry(&book);
    for (uint32_t i = 0; i < LEDGER_DOUBTS_MAX; i++) {
        write_with_retry(&book);
        reply_late(&book, book.key.acknowledged, book.key.acknowledged - 1);
    }
    ck_assert(ledger_is_unjudged(&book.key));
}
END_TEST

START_TEST(the_earliest_fault_of_all_workers_is_the_first)
{
    struct ledger_counts all = {0};
    static const uint64_t times[] = {5, 3, 4};
    for (uint32_t i = 0; i < 3; i++) {
        const struct ledger_counts one = {.lost_writes = 1,
                                          .longest_write_ns = times[i],
                                          .first_lost_write = {{.now_ns = times[i]}, i + 1}};
        ledger_counts_merge(&all, &one);
    }
    ledger_counts_merge(&all, &(struct ledger_counts){0});
    ck_assert_uint_eq(all.lost_writes, 3);
    ck_assert_uint_eq(all.longest_write_ns, 5);
    ck_assert_uint_eq(all.first_lost_write.acknowledged, 2);
}
END_TEST

/* ---- a model of a server that applies, delays and loses writes ---- */

#define STEPS_MAX 400
#define SEEDS 3000

/* What may go wrong besides timeouts. */
struct troubles {
    bool evicts;
    bool loses_writes;
    bool overlaps_losses;
    bool loses_replies;
    bool reorders; /* a failed attempt may be applied after a later one */
};

struct attempt {
    uint32_t version;
    uint32_t found; /* once it is applied */
};

struct attempts {
    struct attempt items[STEPS_MAX];
    size_t count;
};

struct model {
    struct book book;
    struct prng prng;
    struct troubles troubles;
    uint32_t writing;         /* 0 = none */
    struct attempts delayed;  /* given up by the client; the server may still get them */
    struct attempts answered; /* of those, the applied ones whose replies are on their way */
    uint32_t read_expected, read_found;

    /* The truth, which the ledger does not see. */
    uint32_t stored;
    uint32_t applied[STEPS_MAX]; /* a loss goes back to one of these values */
    size_t applied_count;
    bool is_lost[STEPS_MAX + 1]; /* by version: it was acknowledged, and a loss went behind it */
    bool is_loss_open;           /* no acknowledged write has covered the last loss yet */
    unsigned losses;
    unsigned overtaking_writes; /* that have covered a newer version */
};

static bool one_in(struct model *model, uint64_t count)
{
    return prng_below(&model->prng, count) == 0;
}

static struct attempt take_any(struct model *model, struct attempts *attempts)
{
    struct attempt *chosen = &attempts->items[prng_below(&model->prng, attempts->count)];
    const struct attempt attempt = *chosen;
    *chosen = attempts->items[--attempts->count];
    return attempt;
}

/* Returns what it has covered. */
static uint32_t apply(struct model *model, uint32_t version)
{
    const uint32_t found = model->stored;
    model->overtaking_writes += version < found;
    model->stored = version;
    model->applied[model->applied_count++] = version;
    return found;
}

static void apply_delayed(struct model *model)
{
    struct attempt attempt = take_any(model, &model->delayed);
    attempt.found = apply(model, attempt.version);
    if (!model->troubles.loses_replies || one_in(model, 2)) {
        model->answered.items[model->answered.count++] = attempt;
    }
}

static void deliver_reply(struct model *model)
{
    const struct attempt attempt = take_any(model, &model->answered);
    reply_late(&model->book, attempt.version, attempt.found);
}

static void attempt_write(struct model *model)
{
    struct book *book = &model->book;
    if (model->writing == 0) {
        model->writing = ledger_begin_write(&book->key, 0);
    }
    if (!one_in(model, 8)) {
        const uint32_t found = apply(model, model->writing);
        ck_assert(ledger_end_write(&book->key, see(book, found), &book->counts));
        model->writing = 0;
        model->is_loss_open = false;
        return;
    }
    ledger_doubt_write(&book->key);
    model->delayed.items[model->delayed.count++] = (struct attempt){.version = model->writing};
    if (!model->troubles.reorders) {
        apply_delayed(model);
    }
    if (one_in(model, 4)) {
        ledger_abandon_write(&book->key, 0, &book->counts);
        model->writing = 0;
    }
}

/* As in a failover to a replica that lacks the last writes. Unless losses overlap, it goes
 * back from the acknowledged version to a value from after the last loss, and so leaves its own
 * trace. */
static void lose_writes(struct model *model)
{
    const uint32_t acknowledged = model->book.key.acknowledged;
    const bool would_overlap = model->is_loss_open || model->stored != acknowledged;
    if (model->applied_count == 0 || (would_overlap && !model->troubles.overlaps_losses)) {
        return;
    }
    const uint32_t older = model->applied[prng_below(&model->prng, model->applied_count)];
    if (older >= acknowledged) {
        return;
    }
    for (uint32_t version = older + 1; version <= acknowledged; version++) {
        model->is_lost[version] = true;
    }
    model->stored = older;
    if (!model->troubles.overlaps_losses) {
        model->applied_count = 0;
    }
    model->is_loss_open = true;
    model->losses++;
}

static void take_step(struct model *model)
{
    const uint64_t choice = prng_below(&model->prng, 100);
    if (choice < 60) {
        attempt_write(model);
    } else if (choice < 66 && model->delayed.count > 0) {
        apply_delayed(model);
    } else if (choice >= 66 && choice < 74 && model->answered.count > 0) {
        deliver_reply(model);
    } else if (choice == 74 && model->troubles.evicts) {
        model->stored = FOUND_NOTHING;
    } else if (choice >= 95 && model->troubles.loses_writes) {
        lose_writes(model);
    } else {
        (void)is_stale(&model->book, model->read_expected, model->read_found);
        model->read_expected = model->book.key.acknowledged;
        model->read_found = model->stored;
    }
}

/* Most runs are short, so that one event decides the verdict. */
static void run_model(struct model *model, uint64_t seed, struct troubles troubles)
{
    struct book *book = &model->book;
    *model = (struct model){.troubles = troubles};
    prng_init(&model->prng, seed);
    for (size_t steps = seed % 20 == 0 ? STEPS_MAX : 30; steps > 0; steps--) {
        take_step(model);
    }
    if (model->writing > 0) {
        ledger_abandon_write(&book->key, 0, &book->counts);
    }
    ck_assert(ledger_take_last_read(&book->key, see(book, model->stored), &book->counts));
    while (model->answered.count > 0) {
        deliver_reply(model);
    }
}

static uint64_t count_truly_lost(const struct model *model)
{
    uint64_t count = 0;
    for (size_t version = 0; version <= STEPS_MAX; version++) {
        count += model->is_lost[version];
    }
    return count;
}

START_TEST(a_right_server_is_never_accused)
{
    struct model model;
    unsigned overtaking_writes = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        const bool evicts = seed % 3 == 0;
        run_model(&model, seed,
                  (struct troubles){.evicts = evicts, .loses_replies = true, .reorders = true});
        const struct ledger_counts *counts = &model.book.counts;
        ck_assert_msg(counts->lost_writes + counts->stale_reads == 0, "seed %" PRIu64, seed);
        ck_assert_msg(evicts || counts->missing_keys == 0, "seed %" PRIu64, seed);
        overtaking_writes += model.overtaking_writes;
    }
    ck_assert_uint_gt(overtaking_writes, SEEDS / 10);
}
END_TEST

START_TEST(no_more_writes_are_counted_than_were_lost)
{
    const struct troubles all = {.evicts = true,
                                 .loses_writes = true,
                                 .overlaps_losses = true,
                                 .loses_replies = true,
                                 .reorders = true};
    struct model model;
    uint64_t counted = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        run_model(&model, seed, all);
        ck_assert_msg(model.book.counts.lost_writes <= count_truly_lost(&model), "seed %" PRIu64,
                      seed);
        counted += model.book.counts.lost_writes;
    }
    ck_assert_uint_gt(counted, SEEDS);
}
END_TEST

START_TEST(a_timeout_hides_no_loss)
{
    struct model model;
    unsigned only_unjudged = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        run_model(&model, seed,
                  (struct troubles){
                      .loses_writes = true, .overlaps_losses = true, .loses_replies = true});
        if (model.losses > 0 && model.book.counts.lost_writes == 0) {
            ck_assert_msg(ledger_is_unjudged(&model.book.key), "seed %" PRIu64, seed);
            only_unjudged++;
        }
    }
    ck_assert_uint_gt(only_unjudged, 0);
}
END_TEST

START_TEST(the_count_is_exact_if_late_attempts_keep_their_order_and_are_answered)
{
    struct model model;
    unsigned judged = 0;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        run_model(&model, seed, (struct troubles){.loses_writes = true});
        if (!ledger_is_unjudged(&model.book.key)) {
            ck_assert_msg(model.book.counts.lost_writes == count_truly_lost(&model),
                          "seed %" PRIu64, seed);
            judged++;
        }
    }
    ck_assert_uint_gt(judged, SEEDS * 3 / 4);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ledger");
    TCase *tcase = tcase_create("ledger");
    tcase_add_test(tcase, a_value_names_its_version_and_its_run);
    tcase_add_test(tcase, a_key_has_one_write_under_way);
    tcase_add_test(tcase, no_lost_write_counts_twice);
    tcase_add_test(tcase, a_read_is_judged_by_when_it_was_sent);
    tcase_add_test(tcase, only_doubted_versions_are_excused_until_they_are_too_many);
    tcase_add_test(tcase, missing_and_foreign_values_are_no_losses);
    tcase_add_test(tcase, a_late_reply_is_judged_by_when_it_was_sent);
    tcase_add_test(tcase, a_retry_that_finds_the_last_version_needs_no_late_reply);
    tcase_add_loop_test(tcase, the_late_reply_of_a_deposed_primary_does_not_accuse_its_successor, 0,
                        2);
    tcase_add_test(tcase, a_foreign_value_leaves_the_key_unjudged);
    tcase_add_test(tcase, a_read_that_may_be_stale_leaves_the_key_unjudged);
    tcase_add_test(tcase, a_late_reply_counts_a_loss_between_two_others);
    tcase_add_test(tcase, an_excused_version_leaves_the_key_unjudged_until_its_reply_explains_it);
    tcase_add_test(tcase, a_key_stays_unjudged_when_it_drops_a_doubt_that_lacks_its_reply);
    tcase_add_test(tcase, the_earliest_fault_of_all_workers_is_the_first);
    tcase_add_test(tcase, a_right_server_is_never_accused);
    tcase_add_test(tcase, no_more_writes_are_counted_than_were_lost);
    tcase_add_test(tcase, a_timeout_hides_no_loss);
    tcase_add_test(tcase, the_count_is_exact_if_late_attempts_keep_their_order_and_are_answered);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
