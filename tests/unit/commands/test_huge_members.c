/* A command that frees or copies one huge member leaves the worker before it changes anything. */
#include "base/limits.h"
#include "base/spend.h"
#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <stdlib.h>

#define WORDS_MAX 4

static const struct {
    const char *add[WORDS_MAX]; /* the member follows */
    const char *remove;
} cases[] = {
    {{"HSET", "k", "f"}, "HDEL k f"},
    {{"HSET", "k", "f"}, "HSET k f short"},
    {{"RPUSH", "k"}, "LTRIM k 1 0"},
    {{"RPUSH", "k"}, "LSET k 0 short"},
    {{"SADD", "k"}, "SPOP k"},
    {{"ZADD", "k", "1"}, "ZPOPMIN k"},
    {{"ZADD", "k", "1"}, "BZPOPMAX k 0"},
    {{"ZADD", "k", "1"}, "ZMPOP 1 k MIN"},
    {{"ZADD", "k", "1"}, "ZREMRANGEBYRANK k 0 0"},
    {{"XADD", "k", "1-1", "f"}, "XDEL k 1-1"},
    {{"XADD", "k", "1-1", "f"}, "XTRIM k MAXLEN 0"},
    {{"XADD", "k", "1-1", "f"}, "XADD k MAXLEN 0 2-1 f short"},
};

static bool is_deferred(int index, size_t size)
{
    struct harness harness;
    struct bytes argv[WORDS_MAX + 1];
    size_t argc = 0;
    char *member = calloc(1, size);
    ck_assert_ptr_nonnull(member);
    for (; argc < WORDS_MAX && cases[index].add[argc] != NULL; argc++) {
        argv[argc] = bytes_of(cases[index].add[argc]);
    }
    argv[argc++] = (struct bytes){member, size};
    harness_init(&harness);
    ck_assert_int_ne(*harness_run_arguments(&harness, argc, argv), '-');
    harness.may_defer = true;
    harness_run(&harness, cases[index].remove);
    const bool deferred = harness.call.deferred;
    ck_assert_int_eq(harness.call.changes == 0, deferred);
    harness_deinit(&harness);
    free(member);
    return deferred;
}

START_TEST(only_huge_members_go_to_a_helper)
{
    ck_assert_msg(!is_deferred(_i, 1000), "%s", cases[_i].remove);
#if CONTAINER_SIZE_MAX > BLOCK_HUGE /* tiny limits allow no such member */
    ck_assert_msg(is_deferred(_i, BLOCK_HUGE), "%s", cases[_i].remove);
#endif
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("huge members");
    TCase *tests = tcase_create("removal");
    tcase_set_timeout(tests, 60);
    tcase_add_loop_test(tests, only_huge_members_go_to_a_helper, 0, sizeof(cases) / sizeof(*cases));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
