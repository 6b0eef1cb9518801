/*
 * Random programs, as scripts and as libraries, under small random limits. Each must end within
 * them, with one reply or none, and must leave the engine as it was. One that hangs fails by the
 * time limit. TORC_SEEDS=N tries more seeds than continuous integration does; TORC_SEED=S begins at
 * S.
 */
#include "base/prng.h"
#include "node/resp/element.h"
#include "node/scripts/engine_state.h"
#include "node/scripts/library.h"
#include "tests/unit/scripts/support/fake_host.h"

#include <inttypes.h>
#include <stdlib.h>

#define PROGRAMS_OF_SEED 40
#define DEPTH_MAX 5
#define FUNCTIONS_MAX 256
/* What Lua must get beyond the limit (engine->must_allocate): the stack of a coroutine. */
#define OVERSHOOT_MAX (256 * 1024)

/* ---- the grammar: $x stands for a random line of the rule x ---- */

static const char *const numbers[] = {
    "0",    "1",    "2",    "3",       "-1",    "-2",    "7",      "36",       "200",
    "255",  "0.5",  "1e3",  "7999",    "1e5",   "1e7",   "2^31",   "(2^31-1)", "(-2^31)",
    "2^32", "2^53", "2^63", "(-2^63)", "1e308", "(1/0)", "(-1/0)", "(0/0)"};

static const char *const texts[] = {
    "''", "'a'", "'10'", "' '", "'\\0'", "'\\r\\n'", "'\\255'", "'err'", "'#'", "'kv'", "'step'",
    "'null'", "'fail'", "'known'",
    /* patterns and formats */
    "'%'", "'.-'", "'(a*)'", "'a?'", "'%1'", "'%0'", "'[^b]'", "'['", "'%f[a]'", "'%b()'", "'()'",
    "'^'", "'%d'", "'%s'", "'%q'", "'%99.99f'", "'%c'", "'i8'", "'c0'", "'bs'", "'!8'", "'>d'",
    "'I32'", "'x'", "'9'",
    /* JSON, MessagePack and Lua */
    "'{\"a\":'", "'[1,null]'", "'\"\\\\ud83d'", "'\\145'", "'\\129\\1'", "'\\221\\255'", "'\\203'",
    "'return ...'", "'a=a or '", "'while true do end'", "'('", "'[==['", "'\\27Lua'"};

static const char *const variables[] = {"a", "b", "c", "d"};

static const char *const fields[] = {
    "err",        "ok",     "map",    "set",  "double",        "big_number", "verbatim_string",
    "format",     "string", "source", "line", "function_name", "callback",   "flags",
    "description"};

static const char *const events[] = {"__index", "__newindex", "__call", "__tostring", "__concat",
                                     "__lt",    "__le",       "__eq",   "__add",      "__unm",
                                     "__len",   "__gc",       "__mode", "__metatable"};

static const char *const operators[] = {"..", "..", "+", "%", "^", "<", "<=", "==", "and", "or"};

/* The first lines of a rule contain neither it nor a rule that leads to it: see struct rule. */
static const char *const strings[] = {"$T", "($T):rep($N)", "($T):rep(300)", "$X .. $X",
                                      "($X):rep(9)"};

static const char *const closures[] = {"$F",
                                       "function(...) return ... end",
                                       "function(...) $B end",
                                       "function(...) return $E end",
                                       "function(a, b, ...) $B return $A end",
                                       "coroutine.wrap(function(...) $B end)"};

static const char *const tables[] = {"{}",
                                     "{1, 2, 3}",
                                     "given",
                                     "{$A}",
                                     "{$K = $E}",
                                     "{$K = $E, $K = $E}",
                                     "{[$E] = $E}",
                                     "{1, 2, 3, 4, [5] = 1, [10] = 1, [20] = 1, [40] = 1}",
                                     "setmetatable($H, {$M = $C})",
                                     "setmetatable($H, {$M = $E, $M = $C})",
                                     "setmetatable({$A}, {__mode = 'kv'})"};

static const char *const expressions[] = {"$V",
                                          "$V",
                                          "$N",
                                          "$T",
                                          "nil",
                                          "true",
                                          "...",
                                          "$V",
                                          "$V",
                                          "$X",
                                          "$H",
                                          "$C",
                                          "$F($A)",
                                          "$F($A)",
                                          "$F($X, $X, $E)",
                                          "$F($H, $E)",
                                          "$V($A)",
                                          "$V[$E]",
                                          "#$V",
                                          "($E $O $E)",
                                          "(not $E)",
                                          "pcall($C, $A)",
                                          "xpcall($C, $C)",
                                          "unpack($H, 1, $N)",
                                          "coroutine.create(function(...) $B end)",
                                          "coroutine.resume($V, $A)",
                                          "coroutine.yield($A)",
                                          "_G",
                                          "redis",
                                          "cjson.null",
                                          "getmetatable($E)",
                                          "($X):gsub($X, $C)",
                                          "loadstring($X)"};

static const char *const arguments[] = {"$E",         "$E",     "$E, $E", "$E, $E, $E",
                                        "$E, $N, $N", "$X, $N", "$H, $C"};

static const char *const statements[] = {"$V = $E",
                                         "$V = $E",
                                         "$V = $H",
                                         "$V = $C",
                                         "$V = $X",
                                         "$V[$E] = $E",
                                         "$V.$K = $V",
                                         "$V, $V = $F($A)",
                                         "$V = $F($X, $X)",
                                         "$V = $F($V, $A)",
                                         "error($E)",
                                         "error($H, $N)",
                                         "if $E then $B else $B end",
                                         "for i = 1, $N do $B end",
                                         "for i = 1, $N do $V = {$V, $V} end",
                                         "for i = 1, $N do $V[i] = $E end",
                                         "for a, b in pairs($V) do $B end",
                                         "for a, b in $C, $E do $B end",
                                         "while $E do $B end",
                                         "local function f(...) $B f(f, ...) end f()",
                                         "local function f(...) return $F($E, f) end f()",
                                         "local function f(...) $F(f, f) end f()",
                                         "table.sort($V, $C)",
                                         "register($T, $C)",
                                         "register($H)"};

/* Most statements fail, and the program goes on. */
static const char *const blocks[] = {"$V = $V;", "do $S end;", "try(function(...) $S end, $A);",
                                     "try(function(...) $S end); $B"};

struct rule {
    char name;
    const char *const *lines;
    int count;
    int leaves; /* so many lines, at the front, end soon */
};

#define RULE(name, lines, leaves)                                                                  \
    {                                                                                              \
        name, lines, COUNT(lines), leaves                                                          \
    }
#define WORDS(name, lines) RULE(name, lines, COUNT(lines))
static const struct rule rules[] = {
    WORDS('N', numbers),       WORDS('T', texts),       WORDS('V', variables),
    WORDS('K', fields),        WORDS('M', events),      WORDS('O', operators),
    RULE('X', strings, 3),     RULE('C', closures, 2),  RULE('H', tables, 3),
    RULE('E', expressions, 7), RULE('A', arguments, 3), RULE('S', statements, 2),
    RULE('B', blocks, 1)};

struct generator {
    struct prng prng;
    struct buf program;
    struct bytes functions[FUNCTIONS_MAX]; /* the rule F: all that a script can reach */
    size_t function_count;
};

static void expand(struct generator *generator, const char *line, int depth)
{
    for (const char *at = line; *at != '\0'; at++) {
        if (*at != '$') {
            buf_append(&generator->program, at, 1);
        } else if (*++at == 'F') {
            const struct bytes name =
                generator->functions[prng_below(&generator->prng, generator->function_count)];
            buf_append(&generator->program, name.data, name.size);
        } else {
            const struct rule *rule = rules;
            while (rule->name != *at) {
                rule++;
            }
            const int count = depth < DEPTH_MAX ? rule->count : rule->leaves;
            expand(generator, rule->lines[prng_below(&generator->prng, (uint64_t)count)],
                   depth + 1);
        }
    }
}

static void add_body(struct generator *generator)
{
    for (uint64_t left = 1 + prng_below(&generator->prng, 12); left > 0; left--) {
        expand(generator, "try(function(...) $S end, a, b)\n", 0);
    }
    expand(generator, prng_below(&generator->prng, 4) == 0 ? "error($E)" : "return $E", 1);
}

/* ---- running ---- */

/* One line for each value that a script can reach, with its address. */
static const char survey[] =
    "local lines, seen = {}, {} "
    "local function walk(t, path) "
    "  if seen[t] or t == KEYS or t == ARGV then return end seen[t] = true "
    "  for name, value in pairs(t) do "
    "    if type(value) ~= 'table' then lines[#lines + 1] = path .. name .. ' ' .. tostring(value) "
    "    elseif name ~= '_G' then walk(value, path .. name .. '.') end "
    "  end "
    "end "
    "walk(_G, '') walk(getmetatable(''), 'metatable.') table.sort(lines) "
    "return table.concat(lines, '\\n') .. '\\n' .. cjson.encode({1 / 3, ('a'):rep(2), KEYS})";

static void find_functions(struct generator *generator, const char *lines)
{
    for (const char *end; (end = strchr(lines, '\n')) != NULL; lines = end + 1) {
        const char *space = memchr(lines, ' ', (size_t)(end - lines));
        if (space != NULL && strncmp(space, " function", 9) == 0) {
            ck_assert_uint_lt(generator->function_count, FUNCTIONS_MAX);
            generator->functions[generator->function_count++] =
                (struct bytes){lines, (size_t)(space - lines)};
        }
    }
    ck_assert_uint_gt(generator->function_count, 100);
}

static uint64_t seed;
static struct generator generator;
static size_t used_max;
static unsigned outcomes[3]; /* by enum engine_result */

static void require(bool condition, const char *what)
{
    if (!condition) {
        fprintf(stderr, "%.*s\n", (int)buf_size(&generator.program), buf_head(&generator.program));
        ck_abort_msg("TORC_SEED=%" PRIu64 ": %s", seed, what);
    }
}

static bool watch(void *context)
{
    require(fake.checks <= fake.checks_max, "it goes on after it was stopped");
    require(engine->used <= used_max + OVERSHOOT_MAX, "it has too much memory");
    return must_stop(context);
}

static void watch_call(void *context, const struct bytes *argv, size_t argc,
                       struct reply_writer *reply)
{
    require(fake.checks <= fake.checks_max, "it calls a command after it was stopped");
    require(engine->loading == NULL, "a library calls a command while it is loaded");
    call(context, argv, argc, reply);
}

static struct engine_limits draw_limits(void)
{
    const size_t memory = (size_t)2048 << prng_below(&generator.prng, 11);
    const struct engine_limits limits = {memory + prng_below(&generator.prng, memory), 8 * memory};
    fake.checks = 0;
    fake.checks_max = 1 + (unsigned)prng_below(&generator.prng, 100);
    used_max = engine->used + limits.memory_max;
    buf_reset(&out, 0);
    return limits;
}

static void judge(enum engine_result outcome, bool has_reply)
{
    outcomes[outcome]++;
    require(has_reply ? buf_size(&out) > 0 && element_size(buf_bytes(&out)) == buf_size(&out)
                      : buf_size(&out) == 0,
            "it has not exactly the replies that it should");
    require(outcome != ENGINE_REPLIED || fake.checks <= fake.checks_max, "it was not stopped");
}

static void try_script(const struct script *script)
{
    static const struct bytes words[] = {BYTES_LITERAL("key"), BYTES_LITERAL("1")};
    const struct engine_arguments given = {words, words + 1, 1, 1, draw_limits(), 0};
    struct reply_writer reply = {.out = &out, .protocol = 2 + (int)prng_below(&generator.prng, 2)};
    const enum engine_result outcome = engine_run(engine, script, &given, &fake.host, &reply);
    judge(outcome, outcome == ENGINE_REPLIED);
}

static void try_as_script(void)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    expand(&generator,
           "local a, b, c, d, try, register, given = {}, 'a', 1, nil, pcall, type, ARGV\n", 0);
    add_body(&generator);
    const struct engine_limits limits = draw_limits();
    const struct script *script =
        engine_load(engine, buf_bytes(&generator.program), &limits, &fake.host, &reply, &result);
    require(script != NULL || result != ENGINE_REPLIED, "the generator has made no valid Lua");
    if (script != NULL) {
        try_script(script);
    }
}

/* While a library is loaded it has no pcall. What its variables hold stays from call to call. */
static void try_as_library(void)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    expand(&generator,
           "#!lua name=l\nlocal a, b, c, d, given = {}, 'a', 1, nil, {}\n"
           "local register, try = redis.register_function, function(f, ...) f(...) end\n"
           "register('f', function(...) try = pcall\n",
           0);
    add_body(&generator);
    expand(&generator, prng_below(&generator.prng, 3) == 0 ? " end) $S" : " end)", 2);
    const struct engine_limits limits = draw_limits();
    struct library *library =
        library_load(engine, buf_bytes(&generator.program), &limits, &fake.host, &reply, &result);
    judge(result, library == NULL && result == ENGINE_REPLIED);
    for (size_t i = 0; library != NULL && i < 3; i++) {
        try_script(library->functions[i % library->count]);
    }
    library_unload(engine, library);
}

static void try_seed(void)
{
    setup();
    char *before = strdup(run(survey));
    generator = (struct generator){0};
    prng_init(&generator.prng, seed);
    find_functions(&generator, before);
    fake.host.must_stop = watch;
    fake.host.call = watch_call;
    for (int i = 0; i < PROGRAMS_OF_SEED; i++) {
        buf_reset(&generator.program, SIZE_MAX);
        i % 3 == 0 ? try_as_library() : try_as_script();
    }
    fake.host.must_stop = must_stop;
    fake.checks_max = 0;
    require(strcmp(run(survey), before) == 0, "the programs have changed the engine");
    free(before);
    buf_deinit(&generator.program);
    teardown();
}

static uint64_t from_environment(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text == NULL ? otherwise : strtoull(text, NULL, 10);
}

#define SEEDS_OF_TEST 50

/* Each test has its own time limit. */
START_TEST(every_program_ends_within_its_limits)
{
    const uint64_t first = from_environment("TORC_SEED", 1) + (uint64_t)_i * SEEDS_OF_TEST;
    for (seed = first; seed < first + SEEDS_OF_TEST; seed++) {
        try_seed();
    }
    for (int i = 0; i < COUNT(outcomes); i++) {
        ck_assert_uint_gt(outcomes[i], 0); /* or the programs have become too tame */
    }
}
END_TEST

int main(void)
{
    const uint64_t seeds = from_environment("TORC_SEEDS", 100);
    Suite *suite = suite_create("random programs");
    TCase *tests = tcase_create("random programs");
    tcase_set_timeout(tests, 120);
    tcase_add_loop_test(tests, every_program_ends_within_its_limits, 0,
                        (int)((seeds + SEEDS_OF_TEST - 1) / SEEDS_OF_TEST));
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
