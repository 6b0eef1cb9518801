/* A command that frees or copies one huge member leaves the worker before it changes anything. */
#include "base/consume.h"
#include "base/limits.h"
#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define WORDS_MAX 4
#define SMALL_MEMBERS 100

static const struct {
    const char *add[WORDS_MAX]; /* the member follows */
    const char *remove;
    const char *small[2]; /* before and behind a number: adds a small member behind the first */
} cases[] = {
    {{"HSET", "k", "f"}, "HDEL k f", {"HSET k", "v"}},
    {{"HSET", "k", "f"}, "HSET k f short", {"HSET k", "v"}},
    {{"RPUSH", "k"}, "LTRIM k 1 -1", {"RPUSH k", ""}},
    {{"RPUSH", "k"}, "LSET k 0 short", {"RPUSH k", ""}},
    {{"RPUSH", "k"}, "LRANGE k 0 0", {"RPUSH k", ""}},
    {{"SADD", "k"}, "SSCAN k 0", {"SADD k", ""}},
    {{"SADD", "k"}, "SRANDMEMBER k", {"SADD k", ""}},
    {{"SADD", "k"}, "SUNION k", {"SADD k", ""}},
    {{"ZADD", "k", "1"}, "ZUNION 1 k", {"ZADD k 2", ""}},
    {{"XADD", "k", "1-1", "f"}, "XREAD COUNT 1 STREAMS k 0", {"XADD k 1-*", "v"}},
    {{"SADD", "k"}, "SPOP k", {"SADD k", ""}},
    {{"ZADD", "k", "1"}, "ZPOPMIN k", {"ZADD k 2", ""}},
    {{"ZADD", "k", "1"}, "BZPOPMAX k 0", {"ZADD k 2", ""}},
    {{"ZADD", "k", "1"}, "ZMPOP 1 k MIN", {"ZADD k 2", ""}},
    {{"ZADD", "k", "1"}, "ZREMRANGEBYRANK k 0 0", {"ZADD k 2", ""}},
    {{"ZADD", "k", "1"}, "ZRANGE k 0 0", {"ZADD k 2", ""}},
    {{"XADD", "k", "1-1", "f"}, "XRANGE k - + COUNT 1", {"XADD k 1-*", "v"}},
    {{"XADD", "k", "1-1", "f"}, "XDEL k 1-1", {"XADD k 1-*", "v"}},
    {{"XADD", "k", "1-1", "f"}, "XTRIM k MAXLEN 0", {"XADD k 1-*", "v"}},
    {{"XADD", "k", "1-1", "f"}, "XADD k MAXLEN 0 2-1 f short", {"XADD k 1-*", "v"}},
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
    for (int i = 0; i < SMALL_MEMBERS; i++) { /* the average says nothing of the first one */
        char line[64];
        snprintf(line, sizeof(line), "%s m%d %s", cases[index].small[0], i, cases[index].small[1]);
        ck_assert_int_ne(*harness_run(&harness, line), '-');
    }
    harness.may_defer = true;
    harness_run(&harness, cases[index].remove);
    const bool deferred = call_is_deferred(&harness.call);
    ck_assert(!deferred || harness.call.changes == 0);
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
