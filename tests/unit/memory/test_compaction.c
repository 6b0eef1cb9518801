/* When a round of compaction begins, and when rounds end. */
#include "node/memory/compaction.h"

#include "node/core/node.h"

#include <check.h>

#define MIB (UINT64_C(1) << 20)
#define ROUNDS 50

static struct compaction_watch watch;
static struct compaction_look look;

static void setup(void)
{
    watch = (struct compaction_watch){0};
    look = (struct compaction_look){.is_wanted = true,
                                    .is_pressed = true,
                                    .limit = 64 * MIB,
                                    .active = 68 * MIB,
                                    .unused = 20 * MIB,
                                    .keys = 20000};
}

/* Each round moves a quarter of the keys. Returns how many rounds have begun. */
static unsigned run_rounds(uint64_t freed, uint64_t changes)
{
    unsigned rounds = 0;
    for (; rounds < ROUNDS && compaction_is_due(&watch, &look); rounds++) {
        look.moved += look.keys / 4;
        look.changes += changes;
        look.active -= freed;
        look.unused -= freed;
    }
    return rounds;
}

START_TEST(rounds_that_only_move_keys_end)
{
    ck_assert_uint_eq(run_rounds(0, 0), 2);
    watch.pause = 0;
    ck_assert_uint_eq(run_rounds(0, 0), 0);
}
END_TEST

START_TEST(rounds_go_on_while_they_free_pages)
{
    ck_assert_uint_eq(run_rounds(MIB / 3, 0), ROUNDS);
    ck_assert_uint_le(run_rounds(MIB / 100, 0), 2);
}
END_TEST

START_TEST(many_writes_hide_the_gain_but_a_few_do_not)
{
    ck_assert_uint_eq(run_rounds(0, look.keys / 10), ROUNDS);
    ck_assert_uint_le(run_rounds(0, look.keys / 1000), 2);
}
END_TEST

START_TEST(new_holes_end_a_pause_at_once_only_if_memory_is_short)
{
    ck_assert_uint_eq(run_rounds(0, 0), 2);
    look.unused += MIB;
    ck_assert_uint_eq(run_rounds(0, 0), 1);
    look.is_pressed = false;
    look.unused += MIB;
    ck_assert_uint_eq(run_rounds(0, 0), 0);
    watch.pause = 0;
    ck_assert_uint_eq(run_rounds(0, 0), 1);
}
END_TEST

START_TEST(holes_that_were_filled_and_come_again_are_new)
{
    ck_assert_uint_eq(run_rounds(0, 0), 2);
    look.unused -= 10 * MIB;
    ck_assert_uint_eq(run_rounds(0, 0), 0);
    look.unused += MIB;
    ck_assert_uint_eq(run_rounds(0, 0), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("compaction");
    TCase *tests = tcase_create("compaction");
    tcase_add_checked_fixture(tests, setup, NULL);
    tcase_add_test(tests, rounds_that_only_move_keys_end);
    tcase_add_test(tests, rounds_go_on_while_they_free_pages);
    tcase_add_test(tests, many_writes_hide_the_gain_but_a_few_do_not);
    tcase_add_test(tests, new_holes_end_a_pause_at_once_only_if_memory_is_short);
    tcase_add_test(tests, holes_that_were_filled_and_come_again_are_new);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
