/*
 * Which scripts are confined: examples, and random programs whose commands are watched while they
 * run. TORC_SEEDS=N tries more seeds than continuous integration does.
 */
#include "node/scripts/confinement.h"

#include "base/prng.h"
#include "node/command_table/command_table.h"
#include "node/commands/command.h"
#include "tests/unit/scripts/support/fake_host.h"

#include <stdlib.h>

static struct command_table *commands;

static void create_table(void)
{
    commands = command_table_create(command_families);
}

static void destroy_table(void)
{
    command_table_destroy(commands);
}

/* ---- examples ---- */

static const char *const confined[] = {
    "return 1",
    "return {KEYS[1], #KEYS, ARGV[1], unpack(KEYS)}",
    "#!lua flags=no-writes\nreturn redis.call('GET', KEYS[1])",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
    "local n = redis.pcall('incr', KEYS[1]) if n == 1 then redis.call('expire', KEYS[1], 9) end",
    "local key, limit = KEYS[1], tonumber(ARGV[1]) return redis.call('zadd', key, limit, 'a')",
    "local a, b = unpack(KEYS) return redis.call('rpoplpush', a, b)",
    "for i = 1, #KEYS do redis.call('set', KEYS[i], ARGV[i]) end",
    "for _, key in ipairs(KEYS) do redis.call('del', key) end",
    "local call, keys = redis.call, KEYS local function f() return call('get', keys[1]) end f()",
    "return redis.call('del', unpack(KEYS))",
    "return redis.call('hset', KEYS[1], unpack(ARGV))",
    "return redis.call('mset', KEYS[1], ARGV[1], KEYS[2], ARGV[2])",
    "return redis.call('zunionstore', KEYS[1], 2, KEYS[2], KEYS[3], 'weights', 1, 2)",
    "return redis.call('xgroup', 'create', KEYS[1], 'g', '$')",
    "redis.replicate_commands() redis.log(redis.LOG_DEBUG, 'a') return redis.call('time')",
    "-- redis.call('get', 'a')\n--[==[ ]] _G ]==] return 'redis.call(\\'', [[_G]], \"'\"",
    "local t = {load = 1, KEYS = 2; [3] = 4} t.redis = t.KEYS return t:_G()",
};

static const char *const unconfined[] = {
    /* other keys */
    "return redis.call('get', 'a')",
    "return redis.call('get', ARGV[1])",
    "return redis.call('get', KEYS[1] .. ':lock')",
    "return redis.call('get', KEYS[2] or 'a')",
    "return redis.call('get', KEYS[1]:upper())",
    "return redis.call('del', KEYS[1], ARGV[1])",
    "return redis.call('del', KEYS[1], unpack(ARGV))",
    "return redis.call('mset', KEYS[1], unpack(ARGV))",
    "return redis.call('rename', KEYS[1], 'a')",
    "return redis.call('zunionstore', KEYS[1], ARGV[1], KEYS[2], 'a')",
    "return redis.call('zunionstore', KEYS[1], 0x2, KEYS[2], 'a')",
    "return redis.call('sort', KEYS[1], ARGV[1], ARGV[2])",
    "return redis.call('object', ARGV[1], 'a')",
    /* other commands */
    "return redis.call('publish', KEYS[1], 1)",
    "return redis.call('keys', KEYS[1])",
    "return redis.call(ARGV[1], KEYS[1])",
    "return redis.call('\\112ublish', KEYS[1], 1)",
    "return redis.call(unpack(ARGV))",
    /* changed keys */
    "KEYS[1] = 'a'",
    "local a a, KEYS[1] = 1, 'a'",
    "table.insert(KEYS, 'a')",
    "local keys = KEYS keys[1] = 'a'",
    "local _, keys = ipairs(KEYS) keys[1] = 'a'",
    "local key = KEYS[1] for i = 1, 2 do redis.call('get', key) key = 'a' end",
    "local KEYS = {'a'} return redis.call('get', KEYS[1])",
    "local key = 'a' do local key = KEYS[1] end return redis.call('get', key)",
    "local key = KEYS[1] local function f(key) return redis.call('get', key) end f('a')",
    "local arg = KEYS local function f(...) return redis.call('get', arg[1]) end f('a')",
    "local self = KEYS[1] local t = {} function t:f() redis.call('get', self) end t.f('a')",
    "local function unpack() return 'a' end return redis.call('get', unpack(KEYS))",
    "return #KEYS ^ setmetatable({}, {__pow = function(keys) keys[1] = 'a' return '' end})",
    /* other ways to call */
    "return pcall(redis.call, 'get', 'a')",
    "return redis['call']('get', 'a')",
    "return _G.redis.call('get', 'a')",
    "return loadstring(ARGV[1])()",
    "local t = {redis} return t[1].call('get', 'a')",
    "--[==[ ]] ]==] redis.call('get', 'a')",
    "-- a\rredis.call('get', 'a')",
    "local a = '\\\\' redis.call('get', 'a') --'",
};

START_TEST(common_scripts_are_confined)
{
    ck_assert_msg(compile(confined[_i]) != NULL, "%s", confined[_i]);
    ck_assert_msg(confinement_of_script(commands, bytes_of(confined[_i])), "%s", confined[_i]);
}
END_TEST

START_TEST(scripts_that_can_reach_further_are_not)
{
    ck_assert_msg(compile(unconfined[_i]) != NULL, "%s", unconfined[_i]);
    ck_assert_msg(!confinement_of_script(commands, bytes_of(unconfined[_i])), "%s", unconfined[_i]);
}
END_TEST

#define GET "return redis.call('get', keys[1]) end "

START_TEST(libraries)
{
    static const struct {
        const char *text;
        bool is_confined;
    } examples[] = {
        {"#!lua name=a\nredis.register_function('f', function(keys, args) " GET ")", true},
        {"local function f(keys) " GET "redis.register_function('f', f)", true},
        {"local function f(keys) " GET "redis.register_function{function_name='f', callback=f}",
         true},
        {"local function g(keys) " GET
         "redis.register_function('f', function(keys) return g(keys) end)",
         true},
        {"local function g(keys) " GET
         "redis.register_function('f', function(keys, args) return g(args) end)",
         false},
        {"local function f(keys) f({'a'}) " GET "redis.register_function('f', f)", false},
        {"local t = {function(keys) " GET "}", false},
        {"redis.register_function('f', function(args, keys) " GET ")", false},
        {"local kept redis.register_function('f', function(keys) kept = kept or function() " GET
         "return kept() end)",
         false},
    };
    for (int i = 0; i < COUNT(examples); i++) {
        const bool found = confinement_of_library(commands, bytes_of(examples[i].text));
        ck_assert_msg(found == examples[i].is_confined, "%s", examples[i].text);
    }
}
END_TEST

START_TEST(deep_and_long_texts_are_in_doubt)
{
    static const char *const pieces[] = {"(", "{", "do ", "f(", "function() return ", "local a "};
    for (int i = 0; i < COUNT(pieces); i++) {
        struct buf text = {0};
        buf_append_text(&text, strchr("dl", pieces[i][0]) != NULL ? "" : "return ");
        while (buf_size(&text) < CONFINED_TEXT_SIZE_MAX - 20) {
            buf_append_text(&text, pieces[i]);
        }
        ck_assert(!confinement_of_script(commands, buf_bytes(&text)));
        buf_deinit(&text);
    }
}
END_TEST

/* Each is in memory of its own size, so that a sanitizer sees a read behind it. */
START_TEST(any_beginning_of_a_script_can_be_read)
{
    for (size_t size = 1; size <= strlen(confined[_i]); size++) {
        char *text = memcpy(malloc(size), confined[_i], size);
        (void)confinement_of_script(commands, (struct bytes){text, size});
        free(text);
    }
}
END_TEST

/* ---- random programs: $x stands for a random line of the rule x ---- */

/* Few names, so that they often hide each other. */
static const char *const names[] = {"a", "a",   "a",    "b",      "b",
                                    "b", "arg", "KEYS", "unpack", "ipairs"};

static const char *const keys[] = {"KEYS[1]",      "a", "b", "a[1]", "KEYS[#KEYS]",
                                   "unpack(KEYS)", "$E"};

/* The first half of a rule's lines does not lead back to it. */
static const char *const expressions[] = {"KEYS[1]",
                                          "KEYS",
                                          "'other'",
                                          "a",
                                          "b",
                                          "ARGV",
                                          "redis.call",
                                          "unpack(KEYS)",
                                          "unpack(a)",
                                          "[=[]]]=]",
                                          "redis",
                                          "ipairs(KEYS)",
                                          "($E)",
                                          "{$E}",
                                          "$E or $E",
                                          "$E and $E",
                                          "$K .. 'x'",
                                          "$N($E)",
                                          "select(2, $E)",
                                          "function($N) $S return $E end",
                                          "$C",
                                          "$N[1]",
                                          "rawset($E, 1, 'other')",
                                          "function(...) $S end"};

static const char *const calls[] = {"redis.call('get', $K)",
                                    "redis.pcall('del', $K, $K)",
                                    "redis.call('set', $K, $E)",
                                    "redis.call('mset', $K, $K)",
                                    "a('get', $K)",
                                    "a.call('get', $K)",
                                    "redis.call('lmpop', 1, $K, 'left')",
                                    "redis.call('blpop', $K, $K)",
                                    "redis.call($K, $K)",
                                    "redis.call('publish', $K, 1)"};

static const char *const statements[] = {"$C;",
                                         "$C;",
                                         "$C;",
                                         "local $N = $E;",
                                         "local $N = $K;",
                                         "local $N, $N = $E, $K;",
                                         "local $N, $N = $E;",
                                         "$N = $E;",
                                         "$N[1] = 'other';",
                                         "a, $N[1] = $E, 'other';",
                                         "$N($E);",
                                         "--[[ ]=] \n]]",
                                         "$S $S",
                                         "$S $S",
                                         "$S $S",
                                         "do $S end $S",
                                         "if $E then $S else $S end $S",
                                         "for i = 1, 2 do $S $S end",
                                         "for $N, $N in ipairs($E) do $S end",
                                         "for $N, $N in $E do $S end",
                                         "repeat $S until $C or true;",
                                         "local function $N($N) $S end $S",
                                         "pcall(function() $S end) $S",
                                         "function a:f($N) $S end"};

static void expand(struct prng *prng, struct buf *program, const char *line, unsigned depth)
{
    static const struct {
        char letter;
        const char *const *lines;
        size_t count, count_when_deep;
    } rules[] = {{'N', names, COUNT(names), COUNT(names)},
                 {'K', keys, COUNT(keys), COUNT(keys) - 1},
                 {'E', expressions, COUNT(expressions), COUNT(expressions) / 2},
                 {'C', calls, COUNT(calls), COUNT(calls)},
                 {'S', statements, COUNT(statements), COUNT(statements) / 2}};
    for (const char *at = line; *at != '\0'; at++) {
        if (*at != '$') {
            buf_append(program, at, 1);
            continue;
        }
        size_t i = 0;
        for (at++; rules[i].letter != *at;) {
            i++;
        }
        const size_t count = depth < 3 ? rules[i].count : rules[i].count_when_deep;
        expand(prng, program, rules[i].lines[prng_below(prng, count)], depth + 1);
    }
}

static bool has_strayed; /* the program has published, or used a key that it was not given */

static void watch_call(void *context, const struct bytes *argv, size_t argc,
                       struct reply_writer *reply)
{
    ((struct fake *)context)->calls++;
    reply_bulk_text(reply, "reply");
    const struct command *command = command_find(commands, argv[0]);
    if (command == NULL) {
        return;
    }
    has_strayed = has_strayed || command->rank == RANK_MESSAGE;
    const size_t end = command_keys_end(command, argv, argc);
    for (size_t i = (size_t)command->first_key; i < end; i = command_key_next(command, i)) {
        has_strayed = has_strayed || !bytes_equal(argv[i], bytes_of("key"));
    }
}

START_TEST(no_confined_program_strays)
{
    struct prng prng;
    struct buf program = {0};
    unsigned strayed = 0, confined_with_calls = 0;
    prng_init(&prng, (uint64_t)_i);
    fake.host.call = watch_call;
    for (int i = 0; i < 20000; i++) {
        buf_reset(&program, SIZE_MAX);
        expand(&prng, &program, "local a, b, arg = {1}, 2, {3} local a, b = $E, $K; $S $C", 0);
        const bool is_confined = confinement_of_script(commands, buf_bytes(&program));
        buf_append(&program, "", 1);
        if (!is_confined && i % 20 != 0) {
            continue; /* a few show that straying is seen */
        }
        has_strayed = false;
        fake.calls = 0;
        fake.checks_max = fake.checks + 100;
        (void)run(buf_head(&program));
        ck_assert_msg(!is_confined || !has_strayed, "%s", buf_head(&program));
        strayed += has_strayed;
        confined_with_calls += is_confined && fake.calls > 0;
    }
    ck_assert_uint_gt(strayed, 20); /* or the programs are too tame */
    ck_assert_uint_gt(confined_with_calls, 100);
    buf_deinit(&program);
}
END_TEST

int main(void)
{
    const char *seeds = getenv("TORC_SEEDS");
    Suite *suite = suite_create("scripts/confinement");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_unchecked_fixture(tests, create_table, destroy_table);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, common_scripts_are_confined, 0, COUNT(confined));
    tcase_add_loop_test(tests, scripts_that_can_reach_further_are_not, 0, COUNT(unconfined));
    tcase_add_test(tests, libraries);
    tcase_add_test(tests, deep_and_long_texts_are_in_doubt);
    tcase_add_loop_test(tests, any_beginning_of_a_script_can_be_read, 0, COUNT(confined));
    tcase_add_loop_test(tests, no_confined_program_strays, 0,
                        seeds == NULL ? 5 : (int)strtol(seeds, NULL, 10));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
