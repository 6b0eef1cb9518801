/* No script ends the process, runs on unasked, or gets past its limits. */
#include "node/resp/element.h"
#include "tests/unit/scripts/support/fake_host.h"

#include <pthread.h>
#include <stdlib.h>

static void expect_healthy(void)
{
    fake.checks_max = fake.checks_after_log = 0;
    ck_assert_str_eq(run("return ('a'):rep(2) .. cjson.encode({ARGV[1]})"),
                     "$9\r\naa[\"one\"]\r\n");
}

/* ---- work ---- */

#define LONG "local long = ('0'):rep(1e6) "
#define HUGE "local long = ('0'):rep(4e6) "
#define MANY "local many = {} for i = 1, 200 do many[i] = long end "
#define LIST "local list = {} for i = 1, 2e5 do list[i] = i * 7919 % 200003 end "
#define EMPTIED "local t = {} for i = 1, 2e5 do t[i] = 1 end for i = 1, 2e5 do t[i] = nil end "
/* Its length is more than 2^29. */
#define SPARSE                                                                                     \
    "local text = 'return {1, 2, 3, 4' "                                                           \
    "for i = 0, 27 do text = text .. ', [' .. 5 * 2 ^ i .. '] = 1' end "                           \
    "local sparse = loadstring(text .. '}')() assert(#sparse > 2 ^ 29) "
/* Its hash part is full, and all of its keys will collide in the next one. */
#define FULL "local t = {} for i = 1, 1024 do t[2 ^ 52 + i * 2047] = i end "
/* All of its keys collide. */
#define CHAIN "local t = {} for i = 1, 2000 do t[2 ^ 52 + i * 2047] = i end "
#define BALLAST                                                                                    \
    "local ballast = ('0'):rep(1e6) " /* a large block, which makes each step count more */

/* What is prepared, and what then does much work in few instructions. */
static const char *const laborious[][2] = {
    {"local format = (' '):rep(1e5)", "struct.size(format)"},
    {"local format = ('<'):rep(1e5)", "struct.pack(format)"},
    {"local format = ('x'):rep(1e5)", "struct.unpack(format, format)"},
    {"", "table.insert({}, -2 ^ 31, 1)"},
    {SPARSE, "table.insert(sparse, 1, 1)"},
    {SPARSE, "table.remove(sparse, 1)"},
    {SPARSE, "table.foreachi(sparse, redis.debug)"},
    {SPARSE, "table.sort(sparse, redis.debug)"},
    {LIST, "table.foreach(list, redis.debug)"},
    {LIST, "table.sort(list)"},
    {LIST, "for i = 1, 300 do table.maxn(list) end"},
    {BALLAST FULL, "t[0.5] = 1"},
    {BALLAST FULL, "rawset(t, 'key', 1)"},
    {BALLAST FULL, "table.insert(t, 1)"},
    {BALLAST
     "local fields = ('[?] = 1,'):rep(600):gsub('?', function() return math.random() end) "
     "local make = coroutine.wrap(loadstring('return {' .. fields .. 'coroutine.yield()}')) make()",
     "make(1, 2)"},
    {BALLAST CHAIN, "table.maxn(t)"},
    {EMPTIED, "for i = 1, 300 do next(t) end"},
    {"local set = '[' .. ('b'):rep(1e5) .. ']'", "('a'):rep(100):find(set)"},
    {"local set = '%f[' .. ('b'):rep(1e5) .. ']'", "('a'):rep(100):find(set)"},
    {"local text = ('a'):rep(6000)", "text:match('^(a*)%1b')"},
    {"local text = ('a'):rep(80)", "for i = 1, 100 do text:find('a*b') end"},
    {"local with = ('%0'):rep(1e5)", "(''):gsub('', with)"},
    {"local text = 'local a return a' .. (' or a'):rep(5000)", "loadstring(text)"},
    {"local function f(n) for i = 1, n do coroutine.wrap(f)(n - 1) end end", "f(6)"},
    {"local all = {} for i = 1, 100 do "
     "all[i] = coroutine.create(function() for i = 1, 900 do end end) end",
     "for i = 1, 100 do coroutine.resume(all[i]) end"},
    {HUGE "local other = long .. 'x'", "for i = 1, 200 do local less = long < other end"},
    {HUGE, "for i = 1, 200 do local sum = long + 1 end"},
    {HUGE, "coroutine.wrap(function() for i = 1, 200 do local sum = long + 1 end end)()"},
    {LONG "local kept = long .. 'x'", "for i = 1, 20 do local again = long .. 'x' end"},
    {LONG MANY, "math.max(unpack(many))"},
    {LONG MANY, "math.min(unpack(many))"},
    {LONG MANY, "string.char(unpack(many))"},
    {LONG MANY, "('%%%5d'):rep(200):format(unpack(many))"},
    {LONG MANY, "bit.bor(unpack(many))"},
    {HUGE MANY, "struct.pack(('b'):rep(200), unpack(many))"},
    {LONG MANY, "table.concat(many, '', 1, 20)"},
    {"local t = {1} for i = 1, 15 do t = {t, t} end", "return t"},
    {"local t = {1} for i = 1, 15 do t = {t, t} end", "cjson.encode(t)"},
    {"local t = {1} for i = 1, 15 do t = {t, t} end", "cmsgpack.pack(t)"},
    {"local text = '{' .. ('\"a\":1,'):rep(2e4) .. '\"a\":1}'", "cjson.decode(text)"},
    {"local text = '\\222\\255\\255' .. ('\\1\\1'):rep(65535)", "cmsgpack.unpack(text)"},
    {"", "for i = 1, 100 do collectgarbage('step') end"},
    {"local function forever() while true do end end",
     "error(setmetatable({}, {__index = forever}))"},
    {"local function forever() while true do end end",
     "error(setmetatable({}, {__newindex = forever}))"},
};

START_TEST(all_work_is_counted)
{
    char text[1024];
    snprintf(text, sizeof(text), "%s redis.log(0, 'ready'); %s", laborious[_i][0],
             laborious[_i][1]);
    fake.checks_after_log = 5;
    (void)run_within(text, 2, 32 << 20, SIZE_MAX);
    ck_assert_str_eq(fake.logged, "0 ready");
    ck_assert_msg(result == ENGINE_STOPPED, "not stopped: %s", text);
    ck_assert_str_eq(buf_head(&out), "");
    expect_healthy();
}
END_TEST

START_TEST(compiling_can_be_stopped)
{
    struct buf text = {0};
    buf_append(&text, "local a = 1 return a", 20);
    for (int i = 0; i < 5000; i++) {
        buf_append(&text, " or a", 5);
    }
    buf_append(&text, "", 1);
    fake.checks_max = 5;
    ck_assert_str_eq(run(buf_head(&text)), "");
    ck_assert_int_eq(result, ENGINE_STOPPED);
    fake.checks_max = 0;
    ck_assert_str_eq(run(buf_head(&text)), ":1\r\n"); /* nothing of the first attempt was kept */
    buf_deinit(&text);
}
END_TEST

/* The checks are a measure of the work. Lua's own hash would skip most bytes of these texts. */
START_TEST(texts_that_differ_little_cost_no_more)
{
    const int size = _i == 0 ? 300 : 1500;
    unsigned checks = 0;
    for (int count = 2000; count <= 8000; count *= 4) {
        char text[256];
        snprintf(text, sizeof(text),
                 "local t, rest = {}, ('x'):rep(%d) "
                 "for i = 1, %d do t[(10000 + i) .. rest] = true end return 1",
                 size, count);
        fake.checks = 0;
        ck_assert_str_eq(run(text), ":1\r\n");
        ck_assert(checks == 0 || fake.checks < 6 * checks);
        checks = fake.checks;
    }
}
END_TEST

/* ---- tables ---- */

/* What makes metatables, and what survives. To read a long mode for each table would take minutes.
 */
static const char *const weak[][2] = {
    {"local long = ('x'):rep(2e7) .. 'v' local function meta() return {__mode = long} end",
     ":1\r\n"},
    {"local long = ('x'):rep(2e7) .. 'k' local function meta() return {__mode = long} end",
     ":2\r\n"},
    {"local long = ('x'):rep(2e7) .. '\\0kv' local function meta() return {__mode = long} end",
     ":3\r\n"},
    {"local function meta() return {__mode = 'vk'} end", ":0\r\n"},
    {"local function meta() return {__mode = 1} end", ":3\r\n"},
};

/* Collects, and returns which entries of `t` are left: 1 for the key that is a table, 2 for the
 * value. */
#define SURVIVORS                                                                                  \
    "local function survivors(t) "                                                                 \
    "(function() t[{}] = 1 t[2] = {} end)() "                                                      \
    "for i = 1, 2 do while not collectgarbage('step') do end end "                                 \
    "local sum = 0 for key in pairs(t) do sum = sum + (key == 2 and 2 or 1) t[key] = nil end "     \
    "return sum end "

START_TEST(the_text_of_a_mode_is_read_once)
{
    char text[1024];
    snprintf(text, sizeof(text),
             SURVIVORS "%s local all = {} for i = 1, 3e4 do all[i] = setmetatable({}, meta()) end "
                       "return (survivors(all[1]))",
             weak[_i][0]);
    ck_assert_str_eq(run(text), weak[_i][1]);
}
END_TEST

START_TEST(a_mode_may_change)
{
    ck_assert_str_eq(run(SURVIVORS
                         "local meta, sums = {}, {} local t = setmetatable({}, meta) "
                         "for i, mode in ipairs({'k', 'v', '', 'kv'}) do "
                         "meta.__mode = mode sums[i] = survivors(t) end "
                         "rawset(meta, '__mode', nil) return table.concat(sums) .. survivors(t)"),
                     "$5\r\n21303\r\n");
}
END_TEST

/* ---- memory ---- */

/* Each allocation in turn is the one that is refused. Some of them are made where Lua catches no
 * error. */
static const char *const fragile[] = {
    "local c = coroutine.create(function(...) end) coroutine.resume(c, unpack({}, 1, 200))",
    "local f = coroutine.wrap(function() coroutine.yield(unpack({}, 1, 200)) end) f()",
    "error(setmetatable({}, {__index = function(t, name) return name:rep(500) end}))",
    "local function f() error(setmetatable({}, {__tostring = f})) end xpcall(f, f)",
    "local t = {} for i = 300, 1, -1 do t[i], t[-i] = i, i end",
    "return loadstring('return {1, 2, x = \"y\"}')(), cjson.decode('[{\"a\":\"\\\\n\"}]')",
};

START_TEST(memory_may_end_at_any_point)
{
    size_t churn = 0;
    do {
        (void)run_within(fragile[_i], 2, 0, churn);
        churn += 16 + churn / 64;
    } while (result == ENGINE_NO_MEMORY);
    ck_assert_uint_gt(churn, 100);
    expect_healthy();
}
END_TEST

START_TEST(the_arguments_of_a_command_are_bounded)
{
    (void)run_within(LONG MANY "redis.call(unpack(many))", 2, 4 << 20, 16 << 20);
    ck_assert_int_eq(result, ENGINE_NO_MEMORY);
    expect_contains(
        run(LONG "local t = {} for i = 1, 2000 do t[i] = long end redis.call(unpack(t))"),
        "the command is too large");
    ck_assert_uint_eq(fake.calls, 0);
}
END_TEST

/* To write its first value takes so much of Lua's stack that the others are collected meanwhile. */
START_TEST(a_weak_map_gets_as_many_entries_as_its_head_says)
{
    const char *reply = run3("local deep = {} deep[1] = deep "
                             "local map = setmetatable({deep, {}, {}, {}}, {__mode = 'v'}) "
                             "return {map = map, deep}");
    ck_assert_int_eq(strncmp(reply, "%4\r\n", 4), 0);
    ck_assert_uint_eq(element_size(bytes_of(reply)), strlen(reply));
}
END_TEST

/* ---- depth ---- */

#define NESTED "local t = {} for i = 1, 1e4 do t = {t} end "
/* Does `last` below as many calls of C as Lua allows. */
#define BELOW(call, last)                                                                          \
    "local depth = 0 local function f() depth = depth + 1 if depth > 185 then " last " end " call  \
    " end f()"

static const char *const deep[][2] = {
    {"return string.find(string.rep('a', 1e5), string.rep('a?', 1e5))", "pattern too complex"},
    {"return cjson.decode(string.rep('[', 1e5))", "too many nested"},
    {"return cmsgpack.unpack(string.rep('\\145', 1e5))", "stack overflow"},
    {NESTED "return cjson.encode(t)", "excessive nesting"},
    {NESTED "cjson.encode_max_depth(1e9) return cjson.encode(t)", "excessive nesting"},
    {"local function f() return f() + 1 end return f()", "stack overflow"},
    {"local t = {} t[1] = t return t", "lua stack limit"},
    {"local t = {} t.map = {t} return t", "lua stack limit"},
    {"local function f() ('a'):gsub('a', f) end f()", "C stack overflow"},
    {"local function f() coroutine.wrap(f)() end f()", "C stack overflow"},
    {"local function f() table.sort({1, 2}, f) end f()", "C stack overflow"},
    {"local function f() load(f) end f()", "C stack overflow"},
    {"local t = {} setmetatable(t, {__tostring = tostring}) tostring(t)", "C stack overflow"},
    {"return {select(2, xpcall(error, error))}", "error in error handling"},
    {"return {select(2, loadstring(('{'):rep(1e4):gsub('^', 'return ') .. ''))}", "syntax levels"},
    {BELOW("('a'):gsub('a', f)", "cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e5))"),
     "too many nested"},
    {BELOW("coroutine.wrap(f)()", "cmsgpack.unpack(('\\145'):rep(1e5))"), "stack overflow"},
};

static void *run_deep(void *row)
{
    const char *const *texts = row;
    expect_contains(run(texts[0]), texts[1]);
    return NULL;
}

START_TEST(depth_is_bounded)
{
    size_t size = ENGINE_STACK_SIZE;
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) || defined(__clang__)
    size *= 4; /* sanitizers make frames larger; clang does not tell whether one is on */
#endif
    pthread_attr_t attributes;
    pthread_t thread;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, size);
    ck_assert_int_eq(pthread_create(&thread, &attributes, run_deep, (void *)(uintptr_t)deep[_i]),
                     0);
    pthread_join(thread, NULL);
    pthread_attr_destroy(&attributes);
    expect_healthy();
}
END_TEST

/* ---- faults that Redis and Valkey have had ---- */

/* A script, and a part of its reply. */
static const char *const known_faults[][2] = {
    /* CVE-2025-46817: the range of unpack overflows */
    {"return {unpack({1, 2, 3}, 0, 2 ^ 31 - 1)}", "too many results to unpack"},
    {"return {unpack({1, 2, 3}, -2 ^ 31, 2 ^ 31 - 1)}", "too many results to unpack"},
    {"return {unpack({1, 2, 3}, -2 ^ 31, 1)}", "too many results to unpack"},
    {"return select('#', unpack({1}, 2 ^ 31 - 2, 2 ^ 31 - 1))", ":2\r\n"},
    {"return select('#', unpack({1}, -2 ^ 31, -2 ^ 31))", ":1\r\n"},
    /* CVE-2025-49844: a collection frees the chunk's name while its text is read */
    {"local text = 'error(1)' local f = load(function() "
     "while not collectgarbage('step') do end while not collectgarbage('step') do end "
     "local piece = text text = nil return piece end) return {select(2, pcall(f))}",
     "(load):1: 1"},
    /* CVE-2025-46819: long brackets */
    {"local marks = ('='):rep(1e5) return loadstring('return [' .. marks .. '[a]' .. marks .. "
     "']')()",
     "$1\r\na\r\n"},
    /* CVE-2025-46818, CVE-2022-24735 and -24736: a script changes what the next one sees */
    {"getmetatable('').__index.len = 1", "readonly table"},
    {"setmetatable(1, {})", "table expected"},
    {"setmetatable(cjson.null, {})", "table expected"},
    {"return setfenv or getfenv or newproxy", "nonexistent global"},
    {"error(redis)", "readonly table"},
    {"table.remove(_G)", "readonly table"},
    /* CVE-2024-46981: a script steers the collector. CVE-2022-0543: Debian's `package` */
    {"collectgarbage('stop') return collectgarbage('setstepmul', 0)", ":0\r\n"},
    {"return package", "nonexistent global"},
    /* CVE-2024-31449 */
    {"return bit.tohex(65535, -2 ^ 31)", "0000FFFF"},
    /* CVE-2022-24834: sizes overflow in cjson and cmsgpack */
    {"return cmsgpack.unpack('\\219\\255\\255\\255\\255a')", "Missing bytes"},
    {"return cmsgpack.unpack('\\221\\255\\255\\255\\255\\1')", "Missing bytes"},
    {"return cjson.encode({[2 ^ 31] = 1, [2 ^ 53] = nil})", "{\"2147483648\":1}"},
    {"return #cjson.encode(('\\1'):rep(1e5))", ":600002\r\n"},
    /* CVE-2021-32626, and the commands with many arguments that its fix broke */
    {"local t = {} for i = 1, 7998 do t[i] = i end return #redis.call('x', unpack(t))",
     ":7999\r\n"},
    /* CVE-2020-14147, CVE-2015-8080, CVE-2018-11219: sizes and offsets in struct */
    {"return struct.pack('>I2147483648', 1)", "integral size overflow"},
    {"return struct.size('c99999999999999999999')", "integral size overflow"},
    {"return struct.size('!99999999999')", "integral size overflow"},
    {"return struct.unpack('b', 'a', 2 ^ 62)", "too short"},
    {"return struct.unpack('bc0', '\\255a')", "too short"},
    {"return struct.unpack('dc0', struct.pack('d', 0 / 0))", "too short"},
    {"return struct.unpack(('b'):rep(9000), ('a'):rep(9000))", "too many results"},
    /* CVE-2018-11218: cmsgpack overflows Lua's stack */
    {"return #cmsgpack.pack(unpack({}, 1, 4000))", ":4000\r\n"},
    {"return cmsgpack.unpack(('\\1'):rep(9000))", "too many return values"},
    /* CVE-2015-4335: compiled code */
    {"return {select(2, loadstring(string.dump(function() end)))}", "not compiled code"},
    {"local code = string.dump(function() end) "
     "return {select(2, load(function() local piece = code code = nil return piece end))}",
     "not compiled code"},
    /* CVE-2014-5461: many parameters before `...`, and few arguments */
    {"local f = loadstring('return function(' .. ('a,'):rep(190) .. '...) return 1 end')() "
     "return coroutine.wrap(f)()",
     ":1\r\n"},
    /* CVE-2025-67733: line ends in an error make further replies */
    {"error('a\\r\\n+OK', 0)", "-ERR a  +OK script: "},
    {"error({err = 'A b', source = '\\r\\n', line = '\\n'})", "-A b script: "},
    {"return redis.error_reply('A b\\r\\n+OK')", "-A b  +OK\r\n"},
    {"return loadstring('error()', 'a\\r\\n+OK')()", "on a  +OK:1.\r\n"},
    /* Metamethods of a result or of an error run where nothing catches them */
    {"return _G", "*0\r\n"},
    {"return setmetatable({}, {__index = function() error('no') end})", "*0\r\n"},
    {"error(setmetatable({}, {__index = function(t) error(t) end}))", "-ERR unknown error script"},
    {"error(setmetatable({}, {__index = function() return redis.call('A b')[1] end}))",
     "-A b script"},
};

START_TEST(known_faults_are_absent)
{
    expect_contains(run(known_faults[_i][0]), known_faults[_i][1]);
    expect_healthy();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("sandbox");
    TCase *tests = tcase_create("sandbox");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_loop_test(tests, all_work_is_counted, 0, COUNT(laborious));
    tcase_add_test(tests, compiling_can_be_stopped);
    tcase_add_loop_test(tests, texts_that_differ_little_cost_no_more, 0, 2);
    tcase_add_loop_test(tests, the_text_of_a_mode_is_read_once, 0, COUNT(weak));
    tcase_add_test(tests, a_mode_may_change);
    tcase_add_loop_test(tests, memory_may_end_at_any_point, 0, COUNT(fragile));
    tcase_add_test(tests, the_arguments_of_a_command_are_bounded);
    tcase_add_test(tests, a_weak_map_gets_as_many_entries_as_its_head_says);
    tcase_add_loop_test(tests, depth_is_bounded, 0, COUNT(deep));
    tcase_add_loop_test(tests, known_faults_are_absent, 0, COUNT(known_faults));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
