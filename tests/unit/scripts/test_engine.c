#include "node/scripts/engine.h"

#include "tests/unit/scripts/support/fake_host.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

START_TEST(values_become_replies)
{
    ck_assert_str_eq(run("return 1.9"), ":1\r\n");
    ck_assert_str_eq(run("return 'a\\r\\nb'"), "$4\r\na\r\nb\r\n");
    ck_assert_str_eq(run("return {1, {'x'}, nil, 2}"), "*2\r\n:1\r\n*1\r\n$1\r\nx\r\n");
    ck_assert_str_eq(run("return {true, false}"), "*2\r\n:1\r\n$-1\r\n");
    ck_assert_str_eq(run("return {ok = 'a\\nb'}"), "+a b\r\n");
    ck_assert_str_eq(run("return {err = 'NO a\\nb'}"), "-NO a b\r\n");
    ck_assert_str_eq(run("return {KEYS[1], ARGV[1], #ARGV}"),
                     "*3\r\n$3\r\nkey\r\n$3\r\none\r\n:2\r\n");
    ck_assert_str_eq(run3("return {double = 1.5}"), ",1.5\r\n");
    ck_assert_str_eq(run3("return {map = {a = 1}}"), "%1\r\n$1\r\na\r\n:1\r\n");
    ck_assert_str_eq(run3("return nil"), "_\r\n");
}
END_TEST

START_TEST(commands_go_to_the_host)
{
    ck_assert_str_eq(run("return redis.call('echo', 1, 2.5)"),
                     "*3\r\n$4\r\necho\r\n$1\r\n1\r\n$3\r\n2.5\r\n");
    ck_assert_str_eq(run("return redis.pcall('fail').err"), "$17\r\nERR it has failed\r\n");
    expect_contains(run("redis.call('fail') return 1"), "-ERR it has failed script: ");
    ck_assert_uint_eq(fake.calls, 3);
    ck_assert_str_eq(run("redis.log(redis.LOG_WARNING, 'a', 'b')"), "$-1\r\n");
    ck_assert_str_eq(fake.logged, "3 a b");
    ck_assert_str_eq(run("return redis.acl_check_cmd('known')"), ":1\r\n");
    expect_contains(run("return redis.acl_check_cmd('other')"), "-ERR Invalid command");
}
END_TEST

static const struct {
    const char *script;
    enum reply_use use;
} uses[] = {{"redis.call('x')", REPLY_CHECKED},
            {"redis.pcall('x')", REPLY_IGNORED},
            {"local function f() return redis.call('x') end f()", REPLY_CHECKED},
            {"local function f() return redis.call('x') end local function g() return f() end g()",
             REPLY_CHECKED},
            {"coroutine.wrap(function() redis.call('x') end)()", REPLY_CHECKED},
            {"return redis.call('x')", REPLY_USED},
            {"local a = redis.call('x')", REPLY_USED},
            {"if redis.pcall('x') then end", REPLY_USED},
            {"local function f() return redis.call('x') end local a = f()", REPLY_USED},
            {"local function f() t = {redis.call('x')} end pcall(f)", REPLY_USED},
            {"local function f() type(redis.call('x')) end f()", REPLY_USED},
            {"local function f() return pcall(redis.call, 'x') end f()", REPLY_USED},
            {"coroutine.wrap(function() return redis.call('x') end)()", REPLY_USED},
            {"string.gsub('x', 'x', redis.call)", REPLY_USED}};

static void note_use(void *context, const struct bytes *argv, size_t argc,
                     struct reply_writer *reply)
{
    (void)snprintf(fake.logged, sizeof(fake.logged), "%d", engine_reply_use(engine));
    call(context, argv, argc, reply);
}

START_TEST(the_host_learns_whether_a_reply_is_used)
{
    fake.host.call = note_use;
    (void)run(uses[_i].script);
    ck_assert_uint_eq(fake.calls, 1);
    ck_assert_int_eq(*fake.logged - '0', uses[_i].use);
}
END_TEST

START_TEST(errors_name_script_and_line)
{
    expect_contains(run("\nerror('why')"), "-ERR user_script:2: why script: ");
    expect_contains(run("\nerror('why')"), ", on @user_script:2.\r\n");
    expect_contains(run("return +"), "-ERR Error compiling script (new function): user_script:1:");
    expect_contains(run("\33Lua"), "-ERR Error compiling script");
    expect_contains(run("error({})"), "-ERR unknown error script: ");
    expect_contains(run("error({err = {}})"), "-ERR unknown error script: ");
}
END_TEST

/* Scripts use the text of cjson.encode as a key or a member. These are the replies of Redis 7.4. */
START_TEST(tables_have_the_order_that_they_have_in_redis)
{
    expect_contains(run("return cjson.encode({id = 1, name = 'a', queue = 'q', retry = true})"),
                    "{\"id\":1,\"retry\":true,\"name\":\"a\",\"queue\":\"q\"}");
    ck_assert_str_eq(
        run("local t, order = {}, '' "
            "for i = 1, 6 do t['5f0c6a1e-8b1d-4c52-9d3e-7a20000000' .. i .. '0'] = i end "
            "for _, i in pairs(t) do order = order .. i end return order"),
        "$6\r\n523461\r\n");
}
END_TEST

static const char *const endless[] = {
    "while true do end",
    "while true do pcall(function() while true do end end) end",
    "coroutine.wrap(function() while true do end end)()",
    "while true do redis.pcall('echo') end",
    "return string.find(string.rep('a', 40), string.rep('a?', 40) .. string.rep('a', 40))",
    "xpcall(function() while true do end end, function() while true do end end)",
    "string.gsub(string.rep('a', 100), 'a', function() while true do end end)",
    "table.sort({1, 2, 3}, function() while true do end end)"};

START_TEST(a_script_ends_when_the_host_says_so)
{
    fake.checks_max = 50;
    ck_assert_str_eq(run(endless[_i]), "");
    ck_assert_int_eq(result, ENGINE_STOPPED);
    fake.checks_max = 0;
    ck_assert_str_eq(run("return 1"), ":1\r\n");
}
END_TEST

static const char *const greedy[] = {
    "local t = {} while true do t[#t + 1] = #t .. 'x' end",
    "while true do pcall(string.rep, 'x', 10000000) end",
    "local s = 'x' while true do s = s .. s end",
    "local t = {} for i = 1, 1e9 do t[i] = cjson.encode({string.rep('x', 1000) .. i}) end",
    "local t = {1} for i = 1, 60 do t = {t, t} end return t",
    "local s = string.rep('x', 1e6) return {s, s, s, s, s, s, s, s, s}",
    /* This gives it back, but it takes time all the same. */
    "local n = 0 while true do n = n + 1 local s = string.rep('x', 1000) .. n end"};

START_TEST(memory_is_bounded)
{
    ck_assert_str_eq(run_within(greedy[_i], 2, 4 << 20, 16 << 20), "");
    ck_assert_int_eq(result, ENGINE_NO_MEMORY);
    ck_assert_str_eq(run("return 1"), ":1\r\n");
}
END_TEST

static const char *const intruders[] = {"x = 1",
                                        "redis.call = nil",
                                        "table.insert(redis, 1)",
                                        "table.sort(redis)",
                                        "rawset(string, 'rep', 1)",
                                        "getmetatable('').__index = 1",
                                        "setmetatable(_G, {})",
                                        "for name, value in pairs(_G) do _G[name] = 1 end"};

START_TEST(nothing_shared_can_be_changed)
{
    expect_contains(run(intruders[_i]), "readonly table");
}
END_TEST

START_TEST(nothing_is_left_for_the_next_script)
{
    char *first = strdup(run("return tostring(math.random())"));
    ck_assert_str_eq(run("return tostring(math.random())"), first);
    free(first);
    ck_assert_str_eq(run("KEYS.x = 1 redis.setresp(3) return 1"), ":1\r\n");
    ck_assert_str_eq(run("return {KEYS.x == nil, false, 3}"), "*3\r\n:1\r\n$-1\r\n:3\r\n");
}
END_TEST

START_TEST(a_script_is_compiled_once)
{
    const struct script *script = compile("return 1");
    ck_assert_ptr_eq(compile("return 1"), script);
    ck_assert_str_eq(script->name, "e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
    ck_assert_uint_eq(script->flags, 0);
    script = compile("#!lua flags=no-writes,allow-oom\nreturn 1");
    ck_assert_uint_eq(script->flags, SCRIPT_HAS_SHEBANG | SCRIPT_NO_WRITES | SCRIPT_ALLOW_OOM);
    for (unsigned i = 0; i < 3000; i++) { /* more than are kept */
        char text[64];
        char expected[32];
        snprintf(text, sizeof(text), "return %u", i);
        snprintf(expected, sizeof(expected), ":%u\r\n", i);
        ck_assert_str_eq(run(text), expected);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("engine");
    TCase *tests = tcase_create("engine");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, values_become_replies);
    tcase_add_test(tests, commands_go_to_the_host);
    tcase_add_loop_test(tests, the_host_learns_whether_a_reply_is_used, 0, COUNT(uses));
    tcase_add_test(tests, errors_name_script_and_line);
    tcase_add_test(tests, tables_have_the_order_that_they_have_in_redis);
    tcase_add_loop_test(tests, a_script_ends_when_the_host_says_so, 0, COUNT(endless));
    tcase_add_loop_test(tests, memory_is_bounded, 0, COUNT(greedy));
    tcase_add_loop_test(tests, nothing_shared_can_be_changed, 0, COUNT(intruders));
    tcase_add_test(tests, nothing_is_left_for_the_next_script);
    tcase_add_test(tests, a_script_is_compiled_once);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
