#include "ring/settings/settings.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#define NUMBER(r, c) ((struct settings_number){(r), (c)})

static struct setting_edit set(const char *name, const char *value)
{
    return (struct setting_edit){.name = bytes_of(name), .value = bytes_of(value)};
}

static struct setting_edit removal(const char *name)
{
    return (struct setting_edit){.name = bytes_of(name), .remove = true};
}

/* Replaces *settings by what the edits make of it. */
static void change(struct settings **settings, uint64_t id, const struct setting_edit *edits,
                   size_t count)
{
    struct settings *next = NULL;
    struct settings_number number = (*settings)->number;
    number.count++;
    ck_assert_int_eq(settings_change(*settings, number, id, edits, count, &next), TORC_OK);
    settings_release(*settings);
    *settings = next;
}

static void assert_value(const struct settings *settings, const char *name, const char *expected)
{
    struct bytes value = {NULL, 0};
    bool found = settings_find(settings, bytes_of(name), &value);
    ck_assert_msg(found == (expected != NULL), "%s is %sthere", name, found ? "" : "not ");
    if (expected != NULL) {
        ck_assert(bytes_equal(value, bytes_of(expected)));
    }
}

START_TEST(names_are_set_changed_and_removed)
{
    struct settings *settings = settings_create();
    ck_assert_uint_eq(settings->count, 0);
    assert_value(settings, "a", NULL);
    change(&settings, 1, (struct setting_edit[]){set("b", "2"), set("a", "1"), set("ab", "")}, 3);
    assert_value(settings, "a", "1");
    assert_value(settings, "ab", "");
    assert_value(settings, "b", "2");
    change(&settings, 2, (struct setting_edit[]){removal("ab"), set("b", "3"), removal("x")}, 3);
    ck_assert_uint_eq(settings->count, 2);
    assert_value(settings, "a", "1");
    assert_value(settings, "ab", NULL);
    assert_value(settings, "b", "3");
    assert_value(settings, "", NULL);
    ck_assert_uint_eq(settings->change_count, 2);
    settings_release(settings);
}
END_TEST

START_TEST(names_and_values_are_any_bytes)
{
    static const char name[] = {0, '\n', (char)0xff};
    struct settings *settings = settings_create();
    struct setting_edit edit = {.name = {name, 3}, .value = {"\0\r\n", 3}};
    struct bytes value;
    change(&settings, 1, &edit, 1);
    ck_assert(settings_find(settings, (struct bytes){name, 3}, &value));
    ck_assert(bytes_equal(value, (struct bytes){"\0\r\n", 3}));
    ck_assert(!settings_find(settings, (struct bytes){name, 2}, &value));
    settings_release(settings);
}
END_TEST

START_TEST(a_change_that_is_not_valid_changes_nothing)
{
    struct settings *settings = settings_create();
    struct settings *next = NULL;
    struct setting_edit twice[] = {set("a", "1"), set("b", "1"), removal("a")};
    struct setting_edit nameless[] = {set("a", "1"), set("", "1")};
    ck_assert_int_eq(settings_change(settings, NUMBER(1, 1), 1, twice, 3, &next), TORC_EINVAL);
    ck_assert_int_eq(settings_change(settings, NUMBER(1, 1), 1, nameless, 2, &next), TORC_EINVAL);
    ck_assert_int_eq(settings_change(settings, NUMBER(1, 1), 1, twice, 0, &next), TORC_EINVAL);
    ck_assert_ptr_null(next);
    settings_release(settings);
}
END_TEST

START_TEST(the_whole_is_bounded)
{
    struct settings *settings = settings_create();
    struct settings *next = NULL;
    char *large = calloc(1, SETTINGS_BYTES_MAX);
    struct setting_edit edit = {.name = bytes_of("a"), .value = {large, SETTINGS_BYTES_MAX / 2}};
    change(&settings, 1, &edit, 1);
    edit.name = bytes_of("b");
    ck_assert_int_eq(settings_change(settings, NUMBER(1, 1), 2, &edit, 1, &next), TORC_ETOOBIG);
    edit.value.size /= 2;
    change(&settings, 3, &edit, 1);
    edit.value.size = SETTINGS_BYTES_MAX + 1;
    ck_assert_int_eq(settings_change(settings, NUMBER(1, 1), 4, &edit, 1, &next), TORC_ETOOBIG);
    settings_release(settings);
    free(large);
}
END_TEST

START_TEST(there_are_only_so_many_names)
{
    struct settings *settings = settings_create();
    struct settings *next = NULL;
    struct setting_edit *edits = calloc(SETTINGS_COUNT_MAX, sizeof(*edits));
    char(*names)[12] = calloc(SETTINGS_COUNT_MAX, sizeof(*names));
    for (size_t i = 0; i < SETTINGS_COUNT_MAX; i++) {
        snprintf(names[i], sizeof(names[i]), "%zu", i);
        edits[i] = set(names[i], "");
    }
    change(&settings, 1, edits, SETTINGS_COUNT_MAX);
    ck_assert_uint_eq(settings->count, SETTINGS_COUNT_MAX);
    edits[0] = set("one more", "");
    ck_assert_int_eq(settings_change(settings, NUMBER(1, 2), 2, edits, 1, &next), TORC_ETOOBIG);
    edits[1] = removal("17");
    change(&settings, 3, edits, 2);
    assert_value(settings, "one more", "");
    settings_release(settings);
    free(edits);
    free(names);
}
END_TEST

START_TEST(the_last_changes_are_remembered)
{
    struct settings *settings = settings_create();
    for (uint64_t id = 1; id <= SETTINGS_REMEMBERED + 3; id++) {
        struct setting_edit edit = set("a", "1");
        change(&settings, id, &edit, 1);
    }
    ck_assert_int_eq(settings_remember(settings, SETTINGS_REMEMBERED + 3, 0), SETTINGS_MADE);
    ck_assert_int_eq(settings_remember(settings, 4, 0), SETTINGS_MADE);
    /* The third is forgotten, and only who knows that it was not asked for before can tell. */
    ck_assert_int_eq(settings_remember(settings, 3, 2), SETTINGS_FORGOTTEN);
    ck_assert_int_eq(settings_remember(settings, 1000000, 3), SETTINGS_NOT_MADE);
    ck_assert_int_eq(settings_remember(settings, 1000000, 1000000), SETTINGS_NOT_MADE);
    settings_release(settings);
}
END_TEST

START_TEST(another_number_has_the_same_content)
{
    struct settings *settings = settings_create();
    struct settings *next = NULL;
    change(&settings, 7, (struct setting_edit[]){set("a", "1"), set("b", "2")}, 2);
    ck_assert_int_eq(settings_renumber(settings, NUMBER(9, 1), &next), TORC_OK);
    ck_assert_int_eq(settings_number_compare(next->number, NUMBER(9, 1)), 0);
    assert_value(next, "b", "2");
    ck_assert_int_eq(settings_remember(next, 7, 0), SETTINGS_MADE);
    settings_release(settings);
    settings_release(next);
}
END_TEST

START_TEST(numbers_are_compared_by_reign_first)
{
    ck_assert_int_lt(settings_number_compare(NUMBER(1, 9), NUMBER(2, 1)), 0);
    ck_assert_int_gt(settings_number_compare(NUMBER(2, 2), NUMBER(2, 1)), 0);
    ck_assert_int_eq(settings_number_compare(NUMBER(2, 2), NUMBER(2, 2)), 0);
}
END_TEST

START_TEST(bytes_are_decoded_or_refused)
{
    struct settings *settings = settings_create();
    struct settings *decoded = NULL;
    change(&settings, 7, (struct setting_edit[]){set("a", "1"), set("b", "2")}, 2);
    struct bytes encoded = settings->encoded;
    ck_assert_int_eq(settings_decode(&decoded, encoded), TORC_OK);
    ck_assert(bytes_equal(decoded->encoded, encoded));
    ck_assert_ptr_ne(decoded->encoded.data, encoded.data);
    assert_value(decoded, "a", "1");
    settings_release(decoded);
    decoded = NULL;
    for (size_t size = 0; size < encoded.size; size++) {
        struct bytes cut = {encoded.data, size};
        ck_assert_int_eq(settings_decode(&decoded, cut), TORC_ECORRUPT);
    }
    char *changed = malloc(encoded.size + 1);
    memcpy(changed, encoded.data, encoded.size);
    changed[encoded.size] = 0;
    ck_assert_int_eq(settings_decode(&decoded, (struct bytes){changed, encoded.size + 1}),
                     TORC_ECORRUPT);
    changed[encoded.size - 6] = 'a'; /* two of one name: ... 1 0 'b' 1 0 0 0 '2' */
    ck_assert_int_eq(settings_decode(&decoded, (struct bytes){changed, encoded.size}),
                     TORC_ECORRUPT);
    changed[0]++;
    ck_assert_int_eq(settings_decode(&decoded, (struct bytes){changed, encoded.size}),
                     TORC_EVERSION);
    ck_assert_ptr_null(decoded);
    free(changed);
    settings_release(settings);
}
END_TEST

START_TEST(edits_travel_as_bytes)
{
    struct setting_edit edits[] = {set("a", "1"), removal("b"), set("c", "")};
    struct setting_edit *decoded = NULL;
    size_t count = 0;
    struct buf out = {0};
    setting_edits_encode(edits, 3, &out);
    ck_assert_int_eq(setting_edits_decode(buf_bytes(&out), &decoded, &count), TORC_OK);
    ck_assert_uint_eq(count, 3);
    for (size_t i = 0; i < count; i++) {
        ck_assert(bytes_equal(decoded[i].name, edits[i].name));
        ck_assert(bytes_equal(decoded[i].value, edits[i].value));
        ck_assert_int_eq(decoded[i].remove, edits[i].remove);
    }
    free(decoded);
    decoded = NULL;
    for (size_t size = 0; size < buf_size(&out); size++) {
        struct bytes cut = {buf_head(&out), size};
        ck_assert_int_eq(setting_edits_decode(cut, &decoded, &count), TORC_ECORRUPT);
    }
    ck_assert_ptr_null(decoded);
    buf_deinit(&out);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("settings");
    TCase *tcase = tcase_create("settings");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, names_are_set_changed_and_removed);
    tcase_add_test(tcase, names_and_values_are_any_bytes);
    tcase_add_test(tcase, a_change_that_is_not_valid_changes_nothing);
    tcase_add_test(tcase, the_whole_is_bounded);
    tcase_add_test(tcase, there_are_only_so_many_names);
    tcase_add_test(tcase, the_last_changes_are_remembered);
    tcase_add_test(tcase, another_number_has_the_same_content);
    tcase_add_test(tcase, numbers_are_compared_by_reign_first);
    tcase_add_test(tcase, bytes_are_decoded_or_refused);
    tcase_add_test(tcase, edits_travel_as_bytes);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
