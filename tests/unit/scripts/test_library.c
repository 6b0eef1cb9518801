#include "node/scripts/library.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/scripts/library_set.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_functions.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct engine_limits limits = {SCRIPT_MEMORY_MAX, SIZE_MAX};
static struct engine *engine;
static struct buf out;
static unsigned checks_left; /* until a script has to end */

static bool must_stop(void *context)
{
    (void)context;
    return checks_left-- == 0;
}

static void ignore_log(void *context, int level, struct bytes text)
{
    (void)context;
    (void)level;
    (void)text;
}

static const struct engine_host host = {.must_stop = must_stop, .log = ignore_log};

static void setup(void)
{
    engine = engine_create();
    ck_assert_ptr_nonnull(engine);
    checks_left = 1000;
    buf_init(&out);
}

static void teardown(void)
{
    engine_destroy(engine);
    buf_deinit(&out);
}

static struct library *load(const char *text)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    enum engine_result result;
    buf_reset(&out, 0);
    struct library *library = library_load(engine, bytes_of(text), &limits, &host, &reply, &result);
    ck_assert_int_eq(result, ENGINE_REPLIED);
    buf_append(&out, "", 1);
    return library;
}

static const struct script *compile(const char *text)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    enum engine_result result;
    const struct script *script =
        engine_load(engine, bytes_of(text), &limits, &host, &reply, &result);
    ck_assert_ptr_nonnull(script);
    return script;
}

static const char *call(struct library *library, const char *function)
{
    static const struct bytes words[] = {BYTES_LITERAL("key"), BYTES_LITERAL("one")};
    const struct engine_arguments arguments = {
        .keys = words, .key_count = 1, .values = words + 1, .value_count = 1, .limits = limits};
    struct reply_writer reply = {.out = &out, .protocol = 2};
    buf_reset(&out, 0);
    const struct script *script = library_find(library, bytes_of(function));
    ck_assert_ptr_nonnull(script);
    ck_assert_int_eq(engine_run(engine, script, &arguments, &host, &reply), ENGINE_REPLIED);
    buf_append(&out, "", 1);
    return buf_head(&out);
}

#define LIBRARY "#!lua name=l\n"

START_TEST(functions_get_their_keys_and_see_no_others)
{
    struct library *library =
        load(LIBRARY "local function both(keys, args) return keys[1] .. args[1] end "
                     "redis.register_function('both', both) "
                     "redis.register_function('keys', function() return KEYS end)");
    struct reply_writer reply = {.out = &out, .protocol = 2};
    const struct engine_arguments none = {.limits = limits};
    ck_assert_ptr_nonnull(library);
    ck_assert_uint_eq(library->count, 2);
    /* A script that ran before leaves its keys to nobody. */
    ck_assert_int_eq(engine_run(engine, compile("return #KEYS"), &none, &host, &reply),
                     ENGINE_REPLIED);
    ck_assert_str_eq(call(library, "BOTH"), "$6\r\nkeyone\r\n");
    ck_assert_ptr_nonnull(strstr(call(library, "keys"), "nonexistent global variable 'KEYS'"));
    library_unload(engine, library);
}
END_TEST

static const char *const refused[][2] = {
    {"return 1", "-ERR No functions registered\r\n"},
    {"x y", "-ERR Error compiling function: user_function:2: '=' expected near 'y'\r\n"},
    {"redis.call('get', 'a')", "-ERR Error registering functions: ERR user_function:2: Script "
                               "attempted to access nonexistent global variable 'call'\r\n"},
    {"redis.register_function('a b', function() end)",
     "-ERR Error registering functions: ERR Library names can only contain letters, numbers, or "
     "underscores(_) and must be at least one character long\r\n"},
    {"redis.register_function('f', function() end) redis.register_function('F', function() end)",
     "-ERR Error registering functions: ERR Function already exists in the library\r\n"},
    {"x = 1", "-ERR Error registering functions: ERR user_function:2: Attempt to modify a readonly "
              "table\r\n"},
};

START_TEST(scripts_stay_as_they_were)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    const struct engine_arguments none = {.limits = limits};
    const char *const texts[] = {"return 1", "return 2", "return 3"};
    for (int round = 0; round < 2; round++) {
        buf_reset(&out, 0);
        for (size_t i = 0; i < 3; i++) {
            const struct script *script = compile(texts[i]);
            ck_assert_int_eq(engine_run(engine, script, &none, &host, &reply), ENGINE_REPLIED);
        }
        buf_append(&out, "", 1);
        ck_assert_str_eq(buf_head(&out), ":1\r\n:2\r\n:3\r\n");
        library_unload(engine, load(LIBRARY "redis.register_function('f', function() end)"));
    }
}
END_TEST

START_TEST(what_is_no_library_is_refused)
{
    char text[256] = LIBRARY;
    ck_assert_ptr_null(load(strcat(text, refused[_i][0])));
    ck_assert_str_eq(buf_head(&out), refused[_i][1]);
}
END_TEST

START_TEST(loading_ends_when_the_host_says_so)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    enum engine_result result;
    ck_assert_ptr_null(library_load(engine, bytes_of(LIBRARY "while true do end"), &limits, &host,
                                    &reply, &result));
    ck_assert_int_eq(result, ENGINE_STOPPED);
    ck_assert_uint_eq(buf_size(&out), 0);
}
END_TEST

START_TEST(functions_are_registered_only_while_loading)
{
    struct library *library =
        load(LIBRARY "local register = redis.register_function "
                     "register('late', function() register('more', function() end) end)");
    ck_assert_ptr_nonnull(strstr(call(library, "late"), "can only be called on FUNCTION LOAD"));
    ck_assert_uint_eq(library->count, 1);
    library_unload(engine, library);
}
END_TEST

START_TEST(descriptions_count_as_memory)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    const struct engine_limits small = {4 << 20, SIZE_MAX};
    enum engine_result result;
    const char *text = LIBRARY "local long = ('x'):rep(1e6) for i = 1, 100 do "
                               "redis.register_function{function_name = 'f' .. i, "
                               "description = long, callback = function() end} end";
    ck_assert_ptr_null(library_load(engine, bytes_of(text), &small, &host, &reply, &result));
    ck_assert_int_eq(result, ENGINE_NO_MEMORY);
}
END_TEST

/* Its thread is the library's from one call to the next, and its count of steps too. */
START_TEST(a_kept_coroutine_is_stopped_in_a_later_call)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    const struct engine_arguments none = {.limits = limits};
    struct library *library =
        load(LIBRARY "local kept redis.register_function('f', function() kept = kept or "
                     "coroutine.wrap(function() coroutine.yield(1) while true do end end) "
                     "return kept() end)");
    ck_assert_str_eq(call(library, "f"), ":1\r\n");
    ck_assert_int_eq(engine_run(engine, library->functions[0], &none, &host, &reply),
                     ENGINE_STOPPED);
    ck_assert_ptr_nonnull(strstr(call(library, "f"), "cannot resume dead coroutine"));
    library_unload(engine, library);
}
END_TEST

static const char *const heads[][2] = {
    {"#!lua name=a_1\nx", "a_1"},
    {"#!LUA NAME='a'\r\n", "a"},
    {"#!lua name=a", "-ERR Invalid library metadata\r\n"},
    {"#!lua name=\"a\nx", "-ERR Invalid library metadata\r\n"},
    {"#!lua\n", "-ERR Library name was not given\r\n"},
    {"#!js name=a\n", "-ERR Engine 'js' not found\r\n"},
    {"#!\n", "-ERR Library name was not given\r\n"},
    {"", "-ERR Missing library metadata\r\n"},
};

START_TEST(the_first_line_has_the_name)
{
    struct reply_writer reply = {.out = &out, .protocol = 2};
    const bool good = heads[_i][1][0] != '-';
    ck_assert(library_read_name(bytes_of(heads[_i][0]), &out, &reply) == good);
    buf_append(&out, "", 1);
    ck_assert_str_eq(buf_head(&out), heads[_i][1]);
}
END_TEST

/* ---- the libraries of the cluster ---- */

static const struct settings *settings; /* of the last put */

/* Sets or removes a library in the settings. */
static void put(const char *name, const char *text)
{
    struct settings *next = NULL;
    struct buf value = {0};
    struct setting_edit edit = {.name = bytes_of(name), .remove = text == NULL};
    if (text != NULL) {
        struct library *library = load(text);
        ck_assert_ptr_nonnull(library);
        library_encode(library, bytes_of(text), &value);
        library_unload(engine, library);
        edit.value = buf_bytes(&value);
    }
    const struct settings *before = settings == NULL ? settings_create() : settings;
    ck_assert_int_eq(settings_change(before, (struct settings_number){1, 1}, 1, &edit, 1, &next),
                     TORC_OK);
    settings_release(before);
    settings = next;
    buf_deinit(&value);
}

START_TEST(a_thread_follows_the_libraries_of_the_cluster)
{
    struct library_set set = {0};
    settings = NULL;
    put("config:idle-timeout", LIBRARY "redis.register_function('no', function() end)");
    put("library:b", LIBRARY "redis.register_function{function_name = 'Second', description = '', "
                             "callback = function() end, flags = {'no-writes', 'allow-oom'}}");
    put("library:a", LIBRARY "redis.register_function('first', function() end) "
                             "redis.register_function('third', function() end)");
    ck_assert(library_set_follow(&set, settings_retain(settings), engine));
    ck_assert_uint_eq(set.library_count, 2);
    ck_assert_uint_eq(set.function_count, 3);
    const struct known_function *function = library_set_function(&set, bytes_of("SECOND"));
    ck_assert_ptr_nonnull(function);
    ck_assert(bytes_equal(function->name, bytes_of("Second")));
    ck_assert_uint_eq(function->flags, SCRIPT_NO_WRITES | SCRIPT_ALLOW_OOM);
    ck_assert(function->description.data != NULL && function->description.size == 0);
    ck_assert_ptr_null(library_set_function(&set, bytes_of("no")));
    ck_assert_ptr_null(library_set_function(&set, bytes_of("secon")));

    /* What has not changed stays loaded. */
    struct library *loaded[2];
    for (size_t i = 0; i < 2; i++) {
        char text[512];
        snprintf(text, sizeof(text), "%.*s", (int)set.libraries[i].text.size,
                 set.libraries[i].text.data);
        loaded[i] = set.libraries[i].loaded = load(text);
    }
    put("library:b", LIBRARY "redis.register_function('second', function() return 2 end)");
    ck_assert(library_set_follow(&set, settings_retain(settings), engine));
    ck_assert_ptr_eq(library_set_find(&set, bytes_of("a"))->loaded, loaded[0]);
    ck_assert_ptr_null(library_set_find(&set, bytes_of("b"))->loaded);
    put("library:a", NULL);
    ck_assert(library_set_follow(&set, settings_retain(settings), engine));
    ck_assert_ptr_null(library_set_find(&set, bytes_of("a")));
    ck_assert(library_set_follow(&set, NULL, engine));
    ck_assert_uint_eq(set.function_count, 0);
    library_set_deinit(&set, engine);
    settings_release(settings);
}
END_TEST

START_TEST(a_damaged_setting_is_no_library)
{
    struct buf value = {0};
    struct library *library = load(LIBRARY "redis.register_function('f', function() end)");
    library_encode(library, bytes_of(LIBRARY), &value);
    library_unload(engine, library);
    for (size_t size = 0; size <= buf_size(&value); size++) {
        struct library_set set = {0};
        struct settings *before = settings_create();
        struct settings *next = NULL;
        const struct setting_edit edit = {.name = bytes_of("library:x"),
                                          .value = {buf_head(&value), size}};
        ck_assert_int_eq(
            settings_change(before, (struct settings_number){1, 1}, 1, &edit, 1, &next), TORC_OK);
        ck_assert(library_set_follow(&set, next, engine));
        ck_assert_uint_eq(set.library_count, size >= buf_size(&value) - strlen(LIBRARY));
        library_set_deinit(&set, engine);
        settings_release(before);
    }
    buf_deinit(&value);
}
END_TEST

START_TEST(dumps_have_the_format_of_redis)
{
    /* redis-server 7.0.15: FUNCTION DUMP of one library */
    static const char dump[] =
        "\xf5\x3b#!lua name='a'\nredis.register_function('qq',function() end)";
    struct buf text = {0};
    struct buf scratch = {0};
    struct bytes found;
    struct reader in;
    buf_append(&text, dump, sizeof(dump) - 1);
    rdb_close(&text, 0, RDB_VERSION_FUNCTIONS);
    ck_assert_int_eq(rdb_open(buf_bytes(&text), &in), TORC_OK);
    ck_assert_int_eq(rdb_read_library(&in, &scratch, &found), TORC_OK);
    ck_assert(bytes_equal(found, bytes_of(dump + 2)));
    ck_assert_uint_eq(reader_left(&in), 0);
    rdb_write_library(&out, found);
    ck_assert(bytes_equal(buf_bytes(&out), bytes_of(dump)));
    ck_assert_int_eq(rdb_read_library(&in, &scratch, &found), TORC_ECORRUPT);
    *buf_head(&text) = 0;
    ck_assert_int_eq(rdb_open(buf_bytes(&text), &in), TORC_ENOTFOUND);
    buf_deinit(&text);
    buf_deinit(&scratch);
}
END_TEST

#define COUNT(list) ((int)(sizeof(list) / sizeof((list)[0])))

int main(void)
{
    Suite *suite = suite_create("library");
    TCase *tests = tcase_create("library");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, functions_get_their_keys_and_see_no_others);
    tcase_add_test(tests, scripts_stay_as_they_were);
    tcase_add_loop_test(tests, what_is_no_library_is_refused, 0, COUNT(refused));
    tcase_add_test(tests, loading_ends_when_the_host_says_so);
    tcase_add_test(tests, functions_are_registered_only_while_loading);
    tcase_add_test(tests, descriptions_count_as_memory);
    tcase_add_test(tests, a_kept_coroutine_is_stopped_in_a_later_call);
    tcase_add_loop_test(tests, the_first_line_has_the_name, 0, COUNT(heads));
    tcase_add_test(tests, a_thread_follows_the_libraries_of_the_cluster);
    tcase_add_test(tests, a_damaged_setting_is_no_library);
    tcase_add_test(tests, dumps_have_the_format_of_redis);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
