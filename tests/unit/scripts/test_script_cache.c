#include "node/scripts/script_cache.h"

#include "base/limits.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct script_cache *cache;

static void setup(void)
{
    cache = script_cache_create();
    ck_assert_ptr_nonnull(cache);
}

static void teardown(void)
{
    script_cache_destroy(cache);
}

static void name_of(struct bytes text, char sha[SHA1_TEXT_SIZE])
{
    sha1_text(text, sha);
}

static bool add(unsigned number, bool loaded)
{
    char text[32];
    char sha[SHA1_TEXT_SIZE];
    snprintf(text, sizeof(text), "return %u", number);
    name_of(bytes_of(text), sha);
    return script_cache_add(cache, bytes_of(text), sha, loaded);
}

static bool knows(unsigned number)
{
    char text[32];
    char sha[SHA1_TEXT_SIZE];
    snprintf(text, sizeof(text), "return %u", number);
    name_of(bytes_of(text), sha);
    struct known_script *script = script_cache_find(cache, (struct bytes){sha, sizeof(sha)});
    if (script == NULL) {
        return false;
    }
    ck_assert(bytes_equal(script->text, bytes_of(text)));
    script_cache_release(script);
    return true;
}

START_TEST(a_script_is_found_by_its_name_in_any_case)
{
    ck_assert(add(1, false));
    ck_assert(!add(1, true));
    struct known_script *script =
        script_cache_find(cache, bytes_of("E0E1F9FABFC9D4800C877A703B823AC0578FF8DB"));
    ck_assert_ptr_nonnull(script);
    script_cache_clear(cache);
    ck_assert(!knows(1));
    ck_assert(bytes_equal(script->text, bytes_of("return 1"))); /* until it is released */
    script_cache_release(script);
    ck_assert_ptr_null(script_cache_find(cache, bytes_of("e0e1")));
    ck_assert_ptr_null(
        script_cache_find(cache, bytes_of("zzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzzz")));
}
END_TEST

START_TEST(what_only_eval_has_brought_is_forgotten_first)
{
    ck_assert(add(0, true));
    for (unsigned i = 1; i <= SCRIPTS_OF_EVAL_MAX; i++) {
        ck_assert(add(i, false));
    }
    ck_assert(knows(1)); /* and that is a use */
    ck_assert(add(SCRIPTS_OF_EVAL_MAX + 1, false));
    ck_assert(knows(0));
    ck_assert(knows(1));
    ck_assert(!knows(2));
    ck_assert(knows(3));
}
END_TEST

static struct known_script *find_shelved(unsigned worker)
{
    return script_cache_find_shelved(cache, worker, /* "return 1" */
                                     bytes_of("E0E1F9FABFC9D4800C877A703B823AC0578FF8DB"));
}

START_TEST(each_worker_has_a_stand_in_until_the_script_is_dropped)
{
    ck_assert_ptr_null(find_shelved(0));
    ck_assert(add(1, true));
    struct known_script *found[] = {find_shelved(0), find_shelved(0), find_shelved(1)};
    ck_assert_ptr_eq(found[0], found[1]);
    ck_assert_ptr_ne(found[0], found[2]);
    ck_assert_ptr_eq(found[0]->original, found[2]->original);
    script_cache_clear(cache);
    ck_assert_ptr_null(find_shelved(0));
    for (size_t i = 0; i < 3; i++) {
        ck_assert(bytes_equal(found[i]->text, bytes_of("return 1")));
        script_cache_release(found[i]);
    }
}
END_TEST

START_TEST(the_use_of_a_stand_in_keeps_its_script)
{
    for (unsigned i = 1; i <= 2 * SCRIPTS_OF_EVAL_MAX; i++) {
        ck_assert(add(i, false));
        struct known_script *script = find_shelved(0);
        ck_assert_ptr_nonnull(script);
        script_cache_release(script);
    }
    ck_assert(!knows(2));
}
END_TEST

START_TEST(all_together_are_bounded)
{
    const size_t size = SCRIPT_CACHE_BYTES_MAX / 4 + 1;
    char *text = malloc(size);
    size_t count;
    size_t bytes;
    for (char i = 0; i < 6; i++) {
        char sha[SHA1_TEXT_SIZE];
        memset(text, 'a' + i, size);
        name_of((struct bytes){text, 1}, sha); /* that of the whole text takes long */
        ck_assert(script_cache_add(cache, (struct bytes){text, size}, sha, true));
        script_cache_measure(cache, &count, &bytes);
        ck_assert_uint_le(bytes, SCRIPT_CACHE_BYTES_MAX);
    }
    ck_assert_uint_eq(count, 3);
    free(text);
}
END_TEST

START_TEST(a_dropped_script_is_found_by_requests_while_it_is_retained)
{
    static const char sha[] = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
    ck_assert(add(1, false));
    struct known_script *retained = script_cache_find_shelved(cache, 0, bytes_of(sha));
    script_cache_clear(cache);
    ck_assert(!knows(1));
    for (unsigned worker = 0; worker < 2; worker++) {
        struct known_script *found = script_cache_find_any(cache, worker, sha);
        ck_assert_ptr_eq(found->original, retained->original);
        script_cache_release(found);
    }
    ck_assert(add(1, false));
    ck_assert(knows(1));
    script_cache_clear(cache);
    script_cache_release(retained);
    ck_assert_ptr_null(script_cache_find_any(cache, 0, sha));
}
END_TEST

START_TEST(clients_do_not_find_a_hidden_script)
{
    static const char sha[] = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
    script_cache_release(script_cache_add_hidden(cache, bytes_of("return 1"), sha));
    struct known_script *found = script_cache_find_any(cache, 0, sha);
    ck_assert(bytes_equal(found->text, bytes_of("return 1")));
    script_cache_release(found);
    ck_assert(!knows(1));
    ck_assert_ptr_null(script_cache_find_shelved(cache, 0, bytes_of(sha)));
    ck_assert(add(1, false));
    ck_assert(knows(1));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("script_cache");
    TCase *tests = tcase_create("script_cache");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, a_script_is_found_by_its_name_in_any_case);
    tcase_add_test(tests, what_only_eval_has_brought_is_forgotten_first);
    tcase_add_test(tests, each_worker_has_a_stand_in_until_the_script_is_dropped);
    tcase_add_test(tests, the_use_of_a_stand_in_keeps_its_script);
    tcase_add_test(tests, all_together_are_bounded);
    tcase_add_test(tests, a_dropped_script_is_found_by_requests_while_it_is_retained);
    tcase_add_test(tests, clients_do_not_find_a_hidden_script);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
