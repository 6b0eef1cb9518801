#include "ring/view/persistence.h"

#include <check.h>

static bool grant(struct persistence *persistence, enum persistence_proposal_kind kind,
                  uint64_t value, uint64_t epoch)
{
    return persistence_grant(persistence, &(struct persistence_proposal){(uint8_t)kind, value},
                             epoch);
}

static int read_back(const struct persistence *persistence, struct persistence *out)
{
    struct buf bytes = {0};
    struct reader reader;
    persistence_write(persistence, &bytes);
    reader_init(&reader, buf_bytes(&bytes));
    persistence_read(&reader, out);
    const int result = reader_finish(&reader);
    buf_deinit(&bytes);
    return result;
}

START_TEST(files_stay_valid_until_it_is_switched_off)
{
    struct persistence persistence = {0};
    ck_assert(!grant(&persistence, PROPOSE_MODE, PERSIST_OFF, 2));
    ck_assert(grant(&persistence, PROPOSE_MODE, PERSIST_SNAPSHOT, 3));
    ck_assert(grant(&persistence, PROPOSE_HAS_CUT, 0, 4));
    ck_assert(!grant(&persistence, PROPOSE_HAS_CUT, 0, 5));
    ck_assert(grant(&persistence, PROPOSE_MODE, PERSIST_ALWAYS, 5));
    ck_assert(persistence.on_epoch == 3 && persistence.mode_epoch == 5 && persistence.has_cut);
    ck_assert(grant(&persistence, PROPOSE_MODE, PERSIST_OFF, 6));
    ck_assert(grant(&persistence, PROPOSE_MODE, PERSIST_ALWAYS, 7));
    ck_assert(persistence.on_epoch == 7 && !persistence.has_cut);
}
END_TEST

START_TEST(a_pinned_mode_ignores_the_option)
{
    struct persistence persistence = {0};
    ck_assert(grant(&persistence, PROPOSE_MODE, PERSIST_EVERYSEC, 2));
    ck_assert(grant(&persistence, PROPOSE_PINNED_MODE, PERSIST_EVERYSEC, 3));
    ck_assert_uint_eq(persistence.mode_epoch, 2);
    ck_assert(!grant(&persistence, PROPOSE_PINNED_MODE, PERSIST_EVERYSEC, 4));
    ck_assert(!grant(&persistence, PROPOSE_MODE, PERSIST_OFF, 4));
    ck_assert(grant(&persistence, PROPOSE_PINNED_MODE, PERSIST_OFF, 4));
    ck_assert(!grant(&persistence, PROPOSE_MODE, PERSIST_ALWAYS, 5));
}
END_TEST

START_TEST(a_repeated_recovery_keeps_its_cut_and_result)
{
    struct persistence persistence = {0};
    ck_assert(!grant(&persistence, PROPOSE_RECOVERY, 77, 2));
    ck_assert(grant(&persistence, PROPOSE_MODE, PERSIST_EVERYSEC, 2));
    ck_assert(!grant(&persistence, PROPOSE_RECOVERY_AGAIN, 0, 3));
    ck_assert(grant(&persistence, PROPOSE_RECOVERY, 77, 3));
    ck_assert(grant(&persistence, PROPOSE_RECOVERY_AGAIN, 0, 4));
    const struct recovery expected = {4, 77, persistence_first_count(3), 0};
    struct persistence read;
    ck_assert_int_eq(read_back(&persistence, &read), 0);
    ck_assert_mem_eq(&read.recovery, &expected, sizeof(expected));
    ck_assert(read.mode == PERSIST_EVERYSEC && read.on_epoch == 2);
}
END_TEST

START_TEST(a_recovery_goes_on_with_whole_copies_and_a_new_result)
{
    struct persistence persistence = {0};
    ck_assert(grant(&persistence, PROPOSE_MODE, PERSIST_EVERYSEC, 2));
    ck_assert(grant(&persistence, PROPOSE_RECOVERY, RECOVER_WHOLE, 3));
    ck_assert(grant(&persistence, PROPOSE_RECOVERY_ON, 0, 6));
    const struct recovery expected = {6, persistence_first_count(3), persistence_first_count(6), 3};
    struct persistence read;
    ck_assert_int_eq(read_back(&persistence, &read), 0);
    ck_assert_mem_eq(&read.recovery, &expected, sizeof(expected));
}
END_TEST

START_TEST(what_is_not_valid_is_not_read)
{
    const struct persistence wrong[] = {
        {.mode = PERSIST_ALWAYS + 1, .mode_epoch = 1, .on_epoch = 1},
        {.mode = PERSIST_ALWAYS, .on_epoch = 1},
        {.mode = PERSIST_ALWAYS, .mode_epoch = 1},
        {.mode = PERSIST_OFF, .mode_epoch = 1, .on_epoch = 1},
    };
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct persistence read;
        ck_assert_int_ne(read_back(&wrong[i], &read), 0);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("persistence");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, files_stay_valid_until_it_is_switched_off);
    tcase_add_test(tests, a_pinned_mode_ignores_the_option);
    tcase_add_test(tests, a_repeated_recovery_keeps_its_cut_and_result);
    tcase_add_test(tests, a_recovery_goes_on_with_whole_copies_and_a_new_result);
    tcase_add_test(tests, what_is_not_valid_is_not_read);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
