/* The store's part of a compared refill: walks by place, fingerprints, and the merge. */
#include "node/store/keys/merge.h"

#include "node/store/item/item.h"
#include "node/store/keys/fingerprint.h"
#include "node/store/keys/places.h"
#include "tests/unit/store/support.h"

#define KEYS 3000 /* so that a table has several segments */
#define OTHER 5   /* a database */
#define HALF (UINT64_C(1) << (DATABASE_SHIFT - 1))

static struct store *stores[2];
static struct keyspace *old, *incoming;

static void setup(void)
{
    stores[0] = store_create();
    stores[1] = store_create_beside(stores[0]);
    old = store_keyspace(stores[0], 0);
    incoming = store_keyspace(stores[1], 0);
    for (unsigned i = 0; i < KEYS; i++) {
        set_number(old, i, "old", 0);
        set_number(keyspace_in(old, OTHER), i, "old", 0);
    }
}

static void teardown(void)
{
    databases_discard(old);
    databases_discard(incoming);
    assert_nothing_is_left(stores[0]);
    assert_nothing_is_left(stores[1]);
    store_destroy(stores[1]);
    store_destroy(stores[0]);
}

static uint64_t place_of_number(unsigned database, unsigned number)
{
    struct numbered_key name;
    numbered_key(&name, number);
    return place_of(database, name.hash);
}

static void count_visit(void *context, const struct placed_key *key)
{
    unsigned(*visits)[KEYS] = context;
    visits[keyspace_number(key->keys) == OTHER][key_number(key->object)]++;
}

START_TEST(a_walk_visits_exactly_the_keys_of_its_range)
{
    static const size_t budgets[] = {1, 500, SIZE_MAX};
    unsigned visits[2][KEYS] = {0};
    /* Both ends lie next to a key, and so within its tag. */
    const uint64_t from = place_of_number(0, 7) + 1;
    const uint64_t to = place_of_number(OTHER, 8);
    struct places_walk walk = {from, to, budgets[_i], count_visit, visits};
    while (walk.from < to) {
        walk.from = places_visit(old, &walk);
    }
    for (unsigned i = 0; i < KEYS; i++) {
        require(visits[0][i] == (place_of_number(0, i) >= from));
        require(visits[1][i] == (place_of_number(OTHER, i) < to));
    }
}
END_TEST

static uint64_t fingerprint(uint64_t secret, const struct object *object, uint64_t expire_at_ms)
{
    struct buf scratch = {0};
    const uint64_t result = object_fingerprint(&(struct fingerprint_secret){{1, secret}}, object,
                                               expire_at_ms, &scratch);
    buf_deinit(&scratch);
    return result;
}

START_TEST(a_fingerprint_covers_name_value_expiry_and_secret)
{
    const struct bytes value = BYTES_LITERAL("v");
    const struct object *object = set_text(old, "a", value, 0);
    const uint64_t first = fingerprint(2, object, 0);
    ck_assert_uint_eq(fingerprint(2, set_text(incoming, "a", value, 0), 0), first);
    ck_assert_uint_ne(fingerprint(2, set_text(incoming, "b", value, 0), 0), first);
    ck_assert_uint_ne(fingerprint(2, set_text(incoming, "a", BYTES_LITERAL("v\0"), 0), 0), first);
    ck_assert_uint_ne(fingerprint(2, object, 1), first);
    ck_assert_uint_ne(fingerprint(3, object, 0), first);
    ck_assert_uint_eq(fingerprint(0, object, 0), 0);
}
END_TEST

START_TEST(a_string_differs_from_other_values_with_its_bytes)
{
    struct buf dump = {0};
    struct object *object = set_text(old, "a", BYTES_LITERAL("12"), 0);
    object_dump(object, &dump);
    ck_assert_uint_ne(fingerprint(2, set_text(incoming, "a", buf_bytes(&dump), 0), 0),
                      fingerprint(2, object, 0));
    buf_deinit(&dump);
    const struct bytes key = BYTES_LITERAL("a");
    const struct item_change change = {.text = key, .item = {.client_flags = 1}};
    ck_assert_int_eq(keyspace_change_item(old, key, key_hash(key), &change, &object), 0);
    ck_assert_uint_ne(fingerprint(2, set_text(incoming, "a", object_value(object), 0), 0),
                      fingerprint(2, object, 0));
}
END_TEST

static bool keep(struct merge *merge, uint64_t from, uint64_t to)
{
    struct merge_range range = {from, to, 0};
    for (unsigned i = 0; i < KEYS; i++) {
        range.key_count += place_of_number(0, i) >= from && place_of_number(0, i) < to;
    }
    return merge_keep(merge, range);
}

static void count_moved(void *context, struct keyspace *keys, uint64_t hash)
{
    require(keyspace_find_by_hash(keys, hash) != NULL);
    ++*(size_t *)context;
}

/* Of ten keys, the first is set and the second is deleted. */
static const char *expected_value(unsigned number)
{
    if (number % 10 == 0) {
        return "new";
    }
    return number % 10 != 1 && place_of_number(0, number) < HALF ? "old" : NULL;
}

START_TEST(a_merge_has_the_kept_keys_and_the_new_ones)
{
    struct merge *merge = merge_create(old, incoming);
    ck_assert(keep(merge, HALF / 2, HALF) && keep(merge, 0, 9) && keep(merge, 9, HALF / 2));
    ck_assert(!keep(merge, HALF - 1, HALF + 1));
    size_t count = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        struct numbered_key name;
        numbered_key(&name, i);
        merge_outdate(merge, OTHER, name.key, name.hash);
        for (unsigned again = 0; again < 2 && i % 10 <= 1; again++) {
            merge_outdate(merge, 0, name.key, name.hash);
        }
        if (i % 10 == 0) {
            set_number(incoming, i, "new", 1234);
        }
        count += expected_value(i) != NULL;
    }
    ck_assert_uint_eq(databases_count(old), 2 * KEYS);
    ck_assert(merge_will_have(merge, count) && !merge_will_have(merge, count + 1));

    size_t moved = 0;
    ck_assert_int_eq(merge_finish(merge, count_moved, &moved), 0);
    merge_destroy(merge);
    ck_assert_uint_eq(databases_count(old), count);
    ck_assert(moved == KEYS / 10 && keyspace_expiry_count(old) == moved);
    ck_assert_uint_eq(databases_count(incoming), 0);
    for (unsigned i = 0; i < KEYS; i++) {
        if (expected_value(i) != NULL) {
            assert_holds(find_number(old, i), bytes_of(expected_value(i)));
        }
    }
}
END_TEST

START_TEST(a_merge_notices_that_old_keys_have_gone)
{
    struct merge *merge = merge_create(old, incoming);
    ck_assert(keep(merge, 0, 2 * HALF) && merge_will_have(merge, KEYS));
    ck_assert(delete_number(old, 0) && !merge_will_have(merge, KEYS));
    merge_destroy(merge);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("merge");
    TCase *tests = tcase_create("merge");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_loop_test(tests, a_walk_visits_exactly_the_keys_of_its_range, 0, 3);
    tcase_add_test(tests, a_fingerprint_covers_name_value_expiry_and_secret);
    tcase_add_test(tests, a_string_differs_from_other_values_with_its_bytes);
    tcase_add_test(tests, a_merge_has_the_kept_keys_and_the_new_ones);
    tcase_add_test(tests, a_merge_notices_that_old_keys_have_gone);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
