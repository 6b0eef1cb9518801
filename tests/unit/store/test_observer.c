#include "base/error.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/observer.h"
#include "node/store/types/list/list.h"
#include "tests/unit/store/support.h"

#define SLOT 7

static struct store *store;
static struct keyspace *keys;
static struct key_observer observer;
static unsigned key_calls, all_calls, deletions;

static void key_will_change(struct key_observer *self, struct keyspace *changing, uint16_t slot,
                            struct bytes key, uint64_t hash, bool deletes)
{
    ck_assert(self == &observer && changing == keys && slot == SLOT && hash == key_hash(key));
    key_calls++;
    deletions += deletes;
}

static void all_will_change(struct key_observer *self, struct keyspace *changing, uint16_t slot)
{
    ck_assert(self == &observer && changing == keys && slot == SLOT);
    all_calls++;
}

/* `prefixes` ends with NULL. */
static void observe(const char *const *prefixes)
{
    struct prefix_filter filter = {0};
    for (; *prefixes != NULL; prefixes++) {
        prefix_filter_add(&filter, bytes_of(*prefixes));
    }
    observer_set_prefixes(&observer, &filter);
    keyspace_observe(keys);
}

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    keys = store_keyspace(store, SLOT);
    observer.key_will_change = key_will_change;
    observer.all_will_change = all_will_change;
    key_calls = all_calls = 0;
    store_set_observer(store, &observer);
}

static void teardown(void)
{
    store_set_observer(store, NULL);
    store_destroy(store);
}

static bool write_is_reported(const char *name)
{
    const unsigned before = key_calls;
    const struct bytes key = bytes_of(name);
    ck_assert_int_eq(keyspace_set_integer(keys, key, key_hash(key), 1, 0, NULL), TORC_OK);
    return key_calls > before;
}

START_TEST(a_deletion_is_told_from_a_write)
{
    observe((const char *const[]){"doc:", NULL});
    const struct bytes key = BYTES_LITERAL("doc:1");
    ck_assert(write_is_reported("doc:1"));
    ck_assert_uint_eq(deletions, 0);
    ck_assert(keyspace_delete(keys, key, key_hash(key)));
    ck_assert_uint_eq(deletions, 1);
}
END_TEST

START_TEST(a_prefix_is_observed_until_it_is_removed_as_often_as_added)
{
    static struct prefix_filter filter;
    prefix_filter_add(&filter, BYTES_LITERAL("other:"));
    prefix_filter_add(&filter, BYTES_LITERAL("doc:"));
    prefix_filter_add(&filter, BYTES_LITERAL("doc:"));
    for (unsigned left = 2; left-- > 0;) {
        prefix_filter_remove(&filter, BYTES_LITERAL("doc:"));
        observer_set_prefixes(&observer, &filter);
        keyspace_observe(keys);
        ck_assert(write_is_reported("doc:1") == (left > 0));
        ck_assert(write_is_reported("other:1"));
    }
}
END_TEST

START_TEST(the_filter_passes_all_keys_of_its_prefixes)
{
    observe((const char *[]){"doc:", "application:tenant:user:", "\xff", NULL});
    ck_assert(write_is_reported("doc:"));
    ck_assert(write_is_reported("doc:a key that is longer than the filter is deep"));
    ck_assert(write_is_reported("application:tenant:user:1"));
    ck_assert(write_is_reported("\xff\xfe"));
    ck_assert(!write_is_reported("key:1"));
    ck_assert(!write_is_reported("application:other"));
    observe((const char *[]){"", NULL});
    ck_assert(write_is_reported("key:1"));
    ck_assert(write_is_reported(""));
}
END_TEST

START_TEST(observation_ends_with_the_last_prefix)
{
    observe((const char *[]){NULL});
    ck_assert(!write_is_reported("doc:1"));
    keyspace_discard(keys);
    ck_assert_uint_eq(all_calls, 0);
    observe((const char *[]){"doc:", NULL});
    ck_assert(!write_is_reported("key:1"));
    ck_assert(write_is_reported("doc:1"));
}
END_TEST

START_TEST(an_undo_is_reported_too)
{
    observe((const char *[]){"doc:", NULL});
    ck_assert_int_eq(keyspace_journal_begin(keys), TORC_OK);
    ck_assert(write_is_reported("doc:1"));
    keyspace_discard(keys);
    key_calls = all_calls = 0;
    keyspace_journal_undo(keys);
    ck_assert_uint_eq(key_calls, 1);
    ck_assert_uint_eq(all_calls, 1);
}
END_TEST

START_TEST(a_swap_is_reported_and_leaves_the_observation_in_place)
{
    observe((const char *[]){"doc:", NULL});
    keyspace_swap(keys, keyspace_in(keys, 1));
    ck_assert_uint_eq(all_calls, 1);
    ck_assert(write_is_reported("doc:1"));
}
END_TEST

START_TEST(derived_data_counts_in_the_memory_of_the_store)
{
    store_account_derived(store, 1000);
    ck_assert_uint_eq(store_memory(store), 1000);
    ck_assert_uint_eq(store_derived_memory(store), 1000);
    store_account_derived(store, -1000);
    ck_assert_uint_eq(store_memory(store), 0);
}
END_TEST

START_TEST(strings_are_ignored_unless_they_replace_another_type)
{
    const struct bytes key = BYTES_LITERAL("key");
    observer.ignores_strings = true;
    observe((const char *const[]){"", NULL});
    ck_assert(!write_is_reported("key"));
    ck_assert(!write_is_reported("key"));
    ck_assert(keyspace_delete(keys, key, key_hash(key)));
    ck_assert_uint_eq(key_calls, 0);
    struct object *list;
    ck_assert_int_eq(keyspace_list_push(keys, key, key_hash(key), LIST_HEAD, &key, 1, &list),
                     TORC_OK);
    ck_assert_uint_gt(key_calls, 0);
    ck_assert(write_is_reported("key"));
    observer.ignores_strings = false;
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("observer");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, a_prefix_is_observed_until_it_is_removed_as_often_as_added);
    tcase_add_test(tests, a_deletion_is_told_from_a_write);
    tcase_add_test(tests, the_filter_passes_all_keys_of_its_prefixes);
    tcase_add_test(tests, observation_ends_with_the_last_prefix);
    tcase_add_test(tests, an_undo_is_reported_too);
    tcase_add_test(tests, a_swap_is_reported_and_leaves_the_observation_in_place);
    tcase_add_test(tests, derived_data_counts_in_the_memory_of_the_store);
    tcase_add_test(tests, strings_are_ignored_unless_they_replace_another_type);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
