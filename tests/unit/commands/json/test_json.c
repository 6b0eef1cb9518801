/* The replies, errors and effects of the JSON commands. tests/cluster/commands/test_json_model.py
 * checks random commands against a model. */
#include "tests/unit/commands/support/harness.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define NO_KEY "-ERR could not perform this operation on a key that doesn't exist\r\n"

static struct harness h, replica;

static void setup(void)
{
    harness_init(&h);
    harness_init(&replica);
}

static void teardown(void)
{
    char *ours = harness_content(&h);
    char *theirs = harness_content(&replica);
    ck_assert(strcmp(ours, theirs) == 0);
    free(ours);
    free(theirs);
    harness_deinit(&h);
    harness_deinit(&replica);
}

static const char *run(const char *request)
{
    const char *reply = harness_run(&h, request);
    harness_apply(&replica, buf_bytes(&h.effects));
    return reply;
}

static const char *bulk(const char *text)
{
    static char reply[512];
    (void)snprintf(reply, sizeof(reply), "$%zu\r\n%s\r\n", strlen(text), text);
    return reply;
}

/* For a write. EXPECT also asserts that there is no effect. */
#define ASK(request, reply) ck_assert_str_eq(run(request), reply)
#define HOLDS(key, text) EXPECT(&h, "JSON.GET " key, bulk(text))

START_TEST(values_are_set_and_read)
{
    ASK("JSON.SET k $ '{\"b\": 1.0, \"a\": [18446744073709551615, -9223372036854775808, 0.1]}'",
        R_OK);
    HOLDS("k", "{\"b\":1.0,\"a\":[18446744073709551615,-9223372036854775808,0.1]}");
    EXPECT(&h, "TYPE k", "+ReJSON-RL\r\n");
    ASK("PEXPIREAT k 9000000000000", ":1\r\n");
    ASK("JSON.SET k . '{\"a\":{\"b\":1}}'", R_OK);
    EXPECT(&h, "PEXPIRETIME k", ":9000000000000\r\n");
    ASK("JSON.SET k $.c [] NX", R_OK);
    ASK("JSON.SET k $..b null XX", R_OK);
    EXPECT(&h, "JSON.SET k $.c 1 NX", R_NULL);
    EXPECT(&h, "JSON.SET k $.d 1 XX", R_NULL);
    EXPECT(&h, "JSON.SET k $.d.e 1", R_NULL);
    HOLDS("k $..b", "[null]");
    HOLDS("k .a c .a", "{\".a\":{\"b\":null},\"c\":[]}");
    HOLDS("k .a $.x", "{\".a\":[{\"b\":null}],\"$.x\":[]}");
    HOLDS("k INDENT _ NEWLINE | SPACE ~ NOESCAPE", "{|_\"a\":~{|__\"b\":~null|_},|_\"c\":~[]|}");
    EXPECT(&h, "JSON.RESP k",
           "*5\r\n+{\r\n$1\r\na\r\n*3\r\n+{\r\n$1\r\nb\r\n$-1\r\n$1\r\nc\r\n*1\r\n+[\r\n");
    EXPECT(&h, "JSON.OBJKEYS k $.*", "*2\r\n*1\r\n$1\r\nb\r\n$-1\r\n");
    EXPECT(&h, "JSON.DEBUG MEMORY k .c", ":2\r\n");
    ASK("SET s 1", R_OK);
    EXPECT(&h, "JSON.MGET k s none .c", "*3\r\n$2\r\n[]\r\n$-1\r\n$-1\r\n");
    ASK("JSON.SET k $ [[1,0.1],[2,3]] FPHA FP16", R_OK);
    HOLDS("k", "[[1.0,0.099975586],[2,3]]");
    h.protocol = 3;
    EXPECT(&h, "JSON.TYPE k $[1][0]", "*1\r\n*1\r\n$7\r\ninteger\r\n");
    ASK("JSON.NUMINCRBY k [1][0] 0.5", "*1\r\n,2.5\r\n");
}
END_TEST

START_TEST(values_are_changed_in_place)
{
    ASK("JSON.SET k $ '{\"n\":9223372036854775807,\"t\":true,\"s\":\"a\",\"l\":[1,[2]]}'", R_OK);
    ASK("JSON.NUMINCRBY k '$[\"n\",\"s\",\"n\"]' 1",
        bulk("[9223372036854775808,null,9223372036854775808]"));
    ASK("JSON.NUMMULTBY k n -1", bulk("-9223372036854775808"));
    ASK("JSON.NUMINCRBY k n -1", bulk("-9.223372036854776e18"));
    ASK("JSON.TOGGLE k t", bulk("false"));
    ASK("JSON.STRAPPEND k $.s '\"\\u00e9\"'", "*1\r\n:3\r\n");
    ASK("JSON.ARRAPPEND k $..* 3 4.0", "*7\r\n$-1\r\n$-1\r\n$-1\r\n:4\r\n$-1\r\n:3\r\n$-1\r\n");
    ASK("JSON.NUMPOWBY k l[2] 40", bulk("12157665459056928801"));
    ASK("JSON.ARRINSERT k l -4 0", ":5\r\n");
    EXPECT(&h, "JSON.ARRINDEX k l 4", ":-1\r\n");
    EXPECT(&h, "JSON.ARRINDEX k l [2,3,4.0] -3 -1", ":2\r\n");
    ASK("JSON.ARRPOP k l 3", bulk("12157665459056928801"));
    ASK("JSON.ARRTRIM k l 1 -2", ":2\r\n");
    ASK("JSON.MERGE k $ '{\"t\":null,\"o\":{\"x\":null,\"y\":1}}'", R_OK);
    ASK("JSON.CLEAR k n", ":1\r\n");
    HOLDS("k", "{\"n\":0,\"s\":\"aé\",\"l\":[1,[2,3,4.0]],\"o\":{\"y\":1}}");
    ASK("JSON.DEL k $..[0]", ":2\r\n");
    ASK("JSON.DEL k $..*", ":4\r\n");
    EXPECT(&h, "EXISTS k", ":0\r\n");
}
END_TEST

static const char *const errors[][2] = {
    {"JSON.SET k $ \"[1,\\n x]\"", "-ERR expected value at line 2 column 2\r\n"},
    {"JSON.SET k $ [1", "-ERR EOF while parsing a list at line 1 column 2\r\n"},
    {"JSON.ARRAPPEND k l 1 2,3", "-ERR trailing characters at line 1 column 2\r\n"},
    {"JSON.GET k $.l.", "-ERR Error occurred on position 5, expected a name or '*'\r\n"},
    {"JSON.GET k x", "-ERR Path '$.x' does not exist\r\n"},
    {"JSON.SET none $.a 1", "-ERR new objects must be created at the root\r\n"},
    {"JSON.SET k $..x 1", "-ERR wrong static path\r\n"},
    {"JSON.SET k $.l[9] 1", "-ERR index out of bounds\r\n"},
    {"JSON.SET k $ 1 NX XX", R_SYNTAX},
    {"JSON.SET k $ [1e9] FPHA FP16", "-ERR value out of range for fp16\r\n"},
    {"JSON.SET s $ 1", R_WRONG},
    {"JSON.ARRINSERT k $..* 2 0", "-ERR index out of bounds\r\n"},
    {"JSON.NUMMULTBY k $..* 1e10", "-ERR result is not a number\r\n"},
    {"JSON.NUMINCRBY k .l 1", "-ERR Path '$.l' does not exist or does not contains a number\r\n"},
    {"JSON.ARRPOP k", "-ERR Path '.' does not exist or not an array\r\n"},
    {"JSON.STRLEN k l",
     "-WRONGTYPE wrong type of path value - expected string but found array\r\n"},
    {"JSON.STRLEN none $", NO_KEY},
    {"JSON.TOGGLE none .", NO_KEY},
    {"JSON.TYPE k $ $", "-ERR wrong number of arguments for 'json.type' command\r\n"},
    {"JSON.MSET k $ 1 k", "-ERR wrong number of arguments for 'json.mset' command\r\n"},
    {"JSON.MSET new $ 1 k $.l 2 s $ 3", R_WRONG},
    {"JSON.MSET new $ 1 k $.l 2 k $ 3 k $.l 4", "-ERR Path '$.l' does not exist\r\n"},
    {"TORC.JSONCHECK new $ 1 k $.l 2", R_OK},
};

START_TEST(an_error_changes_nothing)
{
    ASK("JSON.SET k $ '{\"l\":[1,[1e300]]}'", R_OK);
    ASK("SET s 1", R_OK);
    EXPECT(&h, errors[_i][0], errors[_i][1]);
    ck_assert_int_eq(keyspace_journal_begin(store_keyspace(h.store, 0)), 0);
    ASK("JSON.SET k $.x 1", R_OK);
    ASK("JSON.DEL k $.x", ":1\r\n");
    EXPECT(&h, errors[_i][0], errors[_i][1]);
    keyspace_journal_end(store_keyspace(h.store, 0));
}
END_TEST

START_TEST(a_triple_sees_the_triples_before_it)
{
    ASK("JSON.MSET a $ {} b $ 1 a $.x [] a $.x [2]", R_OK);
    HOLDS("a", "{\"x\":[2]}");
}
END_TEST

START_TEST(depth_is_limited)
{
    char request[400] = "JSON.SET k $ ";
    char *text = request + strlen(request);
    memset(memset(text, ']', 256), '[', 128);
    ASK(request, R_OK);
    EXPECT(&h, "JSON.ARRAPPEND k $..* []", "-ERR recursion limit exceeded\r\n");
    ck_assert_int_eq(*run("JSON.ARRAPPEND k $..* 1"), '*');
    memset(memset(text, ']', 258), '[', 129);
    EXPECT(&h, request, "-ERR recursion limit exceeded at line 1 column 129\r\n");
}
END_TEST

#ifndef TORC_TINY_LIMITS /* no document is so large then */
/* Stores [0,1,2,...] with `count` elements. */
static void set_numbers(const char *key, unsigned count)
{
    struct buf text = {0};
    for (unsigned i = 0; i < count; i++) {
        buf_append_format(&text, "%s%u%s", i == 0 ? "[" : ",", i, i + 1 == count ? "]" : "");
    }
    const struct bytes argv[] = {bytes_of("JSON.SET"), bytes_of(key), bytes_of("$"),
                                 buf_bytes(&text)};
    ck_assert_str_eq(harness_run_arguments(&h, 4, argv), R_OK);
    harness_apply(&replica, buf_bytes(&h.effects));
    buf_deinit(&text);
}

START_TEST(a_change_of_a_large_document_costs_its_path)
{
    static const char *const quick[] = {
        "JSON.NUMINCRBY k $[150000] 1", "JSON.ARRINSERT k $ 7 1",         "JSON.ARRPOP k $ 0",
        "JSON.SET k $[-1] {}",          "JSON.MERGE k $[-1] '{\"a\":1}'", "JSON.ARRLEN k",
        "JSON.MSET k $[1] 0 k $[2] 0"};
    static const char *const slow[] = {"JSON.GET k",
                                       "JSON.RESP k",
                                       "JSON.GET k $[?@<0]",
                                       "JSON.ARRINDEX k $ -1",
                                       "JSON.ARRTRIM k $ 0 0",
                                       "JSON.CLEAR k",
                                       "JSON.MSET k $[1] 1 k $[*] 0",
                                       "JSON.NUMINCRBY k $[:2000] 1"};
    set_numbers("k", 200000);
    h.may_defer = true;
    for (size_t i = 0; i < sizeof(quick) / sizeof(*quick); i++) {
        ck_assert_int_ne(*run(quick[i]), '-');
        ck_assert_msg(h.call.outcome == CALL_REPLIED && buf_size(&h.effects) < 200, "%s", quick[i]);
    }
    for (size_t i = 0; i < sizeof(slow) / sizeof(*slow); i++) {
        (void)harness_run(&h, slow[i]);
        ck_assert_msg(h.call.outcome == CALL_TAKES_LONG && buf_size(&h.effects) == 0, "%s",
                      slow[i]);
    }
    h.may_defer = false;
    const char *text = run("JSON.GET k");
    char *line_end;
    const size_t size = strtoul(text + 1, &line_end, 10);
    ck_assert(size > 1000000 && size + 4 == strlen(line_end));
}
END_TEST

START_TEST(a_result_that_would_be_huge_is_refused)
{
    struct buf long_text = {0};
    buf_append_format(&long_text, "\"%060000d\"", 0);
    set_numbers("k", 10000);
    const struct bytes requests[][4] = {
        {bytes_of("JSON.SET"), bytes_of("k"), bytes_of("$[*]"), buf_bytes(&long_text)},
        {bytes_of("JSON.GET"), bytes_of("k"), bytes_of("INDENT"), buf_bytes(&long_text)}};
    for (size_t i = 0; i < 2; i++) {
        ck_assert_str_eq(harness_run_arguments(&h, 4, requests[i]),
                         "-ERR the JSON value would be larger than 512 MiB\r\n");
    }
    buf_deinit(&long_text);
    store_set_allocation_max(h.store, 100000);
    ck_assert_int_eq(*run("JSON.GET k"), '$');
    ck_assert_int_eq(strncmp(run("JSON.GET k INDENT 0123456789"), "-OOM ", 5), 0);
    ck_assert_int_eq(strncmp(run("JSON.RESP k $[*,*]"), "-OOM ", 5), 0);
}
END_TEST

START_TEST(a_result_that_memory_could_never_hold_is_refused)
{
    struct buf request = {0};
    buf_append_format(&request, "JSON.SET long $ '{\"%050000d\":1}'", 0);
    buf_append(&request, "", 1);
    ck_assert_str_eq(run(buf_head(&request)), "+OK\r\n");
    buf_deinit(&request);
    store_set_allocation_max(h.store, 280000);
    static const char *const requests[] = {"JSON.MGET long long long long long long $",
                                           "JSON.NUMINCRBY long $[*,*,*,*,*,*] 1"};
    for (size_t i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
        EXPECT(&h, requests[i], "-OOM the result is too large for 'maxmemory'\r\n");
    }
    ck_assert_int_eq(*run("JSON.MGET long long long long $"), '*');
}
END_TEST
#endif

int main(void)
{
    Suite *suite = suite_create("commands/json");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, values_are_set_and_read);
    tcase_add_test(tests, values_are_changed_in_place);
    tcase_add_loop_test(tests, an_error_changes_nothing, 0, sizeof(errors) / sizeof(*errors));
    tcase_add_test(tests, a_triple_sees_the_triples_before_it);
    tcase_add_test(tests, depth_is_limited);
#ifndef TORC_TINY_LIMITS
    tcase_add_test(tests, a_change_of_a_large_document_costs_its_path);
    tcase_add_test(tests, a_result_that_would_be_huge_is_refused);
    tcase_add_test(tests, a_result_that_memory_could_never_hold_is_refused);
#endif
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
