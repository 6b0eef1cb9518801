#include "base/error.h"
#include "node/store/keys/databases.h"
#include "tests/unit/store/evict_step.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#define KEYS 5000u
#define SLOT 7

static struct store *store;
static struct keyspace *all; /* of the slot */

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    all = store_keyspace(store, SLOT);
}

static void teardown(void)
{
    store_destroy(store);
}

static struct keyspace *in(unsigned database)
{
    struct keyspace *keys = keyspace_in(all, database);
    ck_assert_ptr_nonnull(keys);
    return keys;
}

static void fill(struct keyspace *keys, uint64_t first, uint64_t count)
{
    for (uint64_t i = first; i < first + count; i++) {
        set_number(keys, i, "x", i % 2 == 0 ? 1000 + i : 0);
    }
}

START_TEST(names_of_one_are_not_those_of_another)
{
    ck_assert_ptr_null(keyspace_find_in(all, 3));
    ck_assert_ptr_eq(in(0), all);
    set_text(in(3), "a", bytes_of("3"), 0);
    set_text(all, "a", bytes_of("0"), 0);
    assert_holds(find_text(keyspace_find_in(all, 3), "a"), bytes_of("3"));
    assert_holds(find_text(in(0), "a"), bytes_of("0"));
    ck_assert_ptr_null(find_text(in(DATABASES_MAX - 1), "a"));
    ck_assert_uint_eq(keyspace_number(in(3)), 3);
    ck_assert_ptr_eq(keyspace_in(in(5), 3), in(3)); /* from wherever it is asked for */
}
END_TEST

START_TEST(they_are_listed_in_order_and_counted_together)
{
    fill(in(9), 0, 10);
    fill(in(2), 0, 20);
    ck_assert_ptr_eq(keyspace_next(all), in(2));
    ck_assert_ptr_eq(keyspace_next(in(2)), in(9));
    ck_assert_ptr_null(keyspace_next(in(9)));
    ck_assert_uint_eq(databases_count(all), 30);
    ck_assert_uint_eq(databases_expiry_count(all), 15);
    ck_assert_uint_eq(databases_memory(all), keyspace_memory(in(2)) + keyspace_memory(in(9)));
    ck_assert_uint_eq(store_key_count(store), 30);
    ck_assert_uint_eq(store_expiry_count(store), 15);
    ck_assert_uint_eq(store_next_filled(store, 0), SLOT);
    ck_assert_uint_eq(store_next_filled(store, SLOT + 1), SLOT_COUNT);
    databases_discard(all);
    ck_assert_uint_eq(databases_count(all), 0);
    ck_assert(!store_has_expiries(store));
    ck_assert_uint_eq(store_next_filled(store, 0), SLOT_COUNT);
    assert_nothing_is_left(store);
}
END_TEST

START_TEST(swapping)
{
    fill(in(1), 0, KEYS); /* a table with a directory, and one without */
    fill(in(2), KEYS, 3);
    const size_t memory = databases_memory(all);
    keyspace_swap(in(1), in(2));
    ck_assert_uint_eq(keyspace_count(in(1)), 3);
    ck_assert_uint_eq(keyspace_count(in(2)), KEYS);
    ck_assert_uint_eq(keyspace_expiry_count(in(2)), KEYS / 2);
    ck_assert_uint_eq(databases_memory(all), memory);
    ck_assert_ptr_nonnull(find_number(in(1), KEYS));
    ck_assert_ptr_nonnull(find_number(in(2), 0));
    ck_assert_uint_eq(keyspace_next_expiry_ms(in(2)), 1000);
    keyspace_swap(all, in(2)); /* with one that is empty */
    ck_assert_uint_eq(keyspace_count(in(2)), 0);
    databases_discard(all);
    ck_assert(!store_has_expiries(store));
    assert_nothing_is_left(store);
}
END_TEST

START_TEST(moving)
{
    fill(all, 0, KEYS);
    const struct object *object = find_number(all, 4);
    struct numbered_key name;
    for (uint64_t i = 0; i < KEYS; i++) {
        numbered_key(&name, i);
        ck_assert_int_eq(keyspace_move(all, name.key, name.hash, in(1)), 0);
        ck_assert_int_eq(keyspace_move(all, name.key, name.hash, in(1)), TORC_ENOTFOUND);
    }
    ck_assert_ptr_eq(find_number(in(1), 4), object);
    ck_assert_uint_eq(keyspace_expire_at_ms(in(1), object), 1004);
    ck_assert_uint_eq(keyspace_count(all), 0);
    ck_assert_uint_eq(keyspace_memory(all), 0);
    ck_assert_uint_eq(keyspace_expiry_count(in(1)), KEYS / 2);
    databases_discard(all);
    assert_nothing_is_left(store);
}
END_TEST

START_TEST(a_journal_covers_what_is_reached_from_it)
{
    struct numbered_key name;
    fill(in(1), 0, 100);
    fill(in(2), 200, 100);
    numbered_key(&name, 5);
    struct keyspace_digest before;
    struct keyspace_digest after;
    databases_digest_range(all, (struct digest_place){0}, (struct digest_place){0}, &before);
    ck_assert_int_eq(keyspace_journal_begin(in(1)), 0);
    struct keyspace *other = keyspace_in(in(1), 2);
    ck_assert_int_eq(keyspace_move(in(1), name.key, name.hash, other), 0);
    keyspace_discard(other);
    keyspace_journal_undo(other);
    databases_digest_range(all, (struct digest_place){0}, (struct digest_place){0}, &after);
    ck_assert_uint_eq(before.count, after.count);
    ck_assert_uint_eq(before.sum, after.sum);
    ck_assert_int_eq(keyspace_journal_begin(in(1)), 0); /* all of them have ended */
    ck_assert_int_eq(keyspace_move(in(1), name.key, name.hash, keyspace_in(in(1), 2)), 0);
    keyspace_journal_end(in(1));
    ck_assert_ptr_nonnull(find_number(in(2), 5));
}
END_TEST

struct seen {
    unsigned database;
    uint8_t times[4][KEYS];
};

static void see(void *context, const struct object *object)
{
    struct seen *seen = context;
    seen->times[seen->database][key_number(object)]++;
}

START_TEST(a_scan_goes_through_all)
{
    static struct seen seen;
    seen = (struct seen){0};
    fill(all, 0, 10);
    fill(in(1), 0, KEYS);
    (void)in(2); /* empty */
    fill(in(3), 0, 1);
    uint64_t cursor = 0;
    do {
        uint64_t place;
        struct keyspace *keys = databases_at(all, cursor, &place);
        ck_assert_ptr_nonnull(keys);
        seen.database = keyspace_number(keys);
        cursor = databases_cursor(keys, keyspace_scan(keys, place, 7, see, &seen));
    } while (cursor != 0);
    for (unsigned i = 0; i < KEYS; i++) {
        ck_assert_uint_eq(seen.times[0][i], i < 10);
        ck_assert_uint_eq(seen.times[1][i], 1);
        ck_assert_uint_eq(seen.times[3][i], i < 1);
    }
    /* A cursor may name a database that another copy of the slot does not have. */
    struct store *other = store_create();
    ck_assert_ptr_nonnull(other);
    uint64_t place = 1;
    ck_assert_ptr_null(
        databases_at(store_keyspace(other, SLOT), (uint64_t)1 << DATABASE_SHIFT | 5, &place));
    struct keyspace *third = keyspace_in(store_keyspace(other, SLOT), 3);
    ck_assert_ptr_eq(
        databases_at(store_keyspace(other, SLOT), (uint64_t)1 << DATABASE_SHIFT | 5, &place),
        third);
    ck_assert_uint_eq(place, 0);
    store_destroy(other);
}
END_TEST

/* The digests of two copies, range by range as the first one divides them. True if all are equal.
 */
static bool are_equal(struct keyspace *a, struct keyspace *b, size_t budget)
{
    struct digest_place from = {0, 0};
    bool equal = true;
    do {
        struct digest_place to = databases_digest_end(a, from, budget);
        struct keyspace_digest ours;
        struct keyspace_digest theirs;
        databases_digest_range(a, from, to, &ours);
        databases_digest_range(b, from, to, &theirs);
        equal = equal && ours.count == theirs.count && ours.sum == theirs.sum;
        from = to;
    } while (from.key != 0 || from.part != 0);
    return equal;
}

static void set_huge(struct keyspace *keys, uint64_t number)
{
    static char text[1024 * 1024];
    memset(text, (int)number, sizeof(text));
    struct numbered_key name;
    numbered_key(&name, number);
    ck_assert_int_eq(
        keyspace_set_string(keys, name.key, name.hash, (struct bytes){text, sizeof(text)}, 0, NULL),
        0);
}

START_TEST(digests_tell_databases_apart)
{
    const size_t budget = _i == 0 ? 100 : 100000;
    struct store *other = store_create();
    ck_assert_ptr_nonnull(other);
    struct keyspace *copy = store_keyspace(other, SLOT);
    for (unsigned database = 0; database < 4; database += database == 1 ? 2 : 1) {
        fill(in(database), database, 500);
        fill(keyspace_in(copy, database), database, 500);
        set_huge(in(database), KEYS + database);
        set_huge(keyspace_in(copy, database), KEYS + database);
    }
    ck_assert(are_equal(all, copy, budget));
    ck_assert(are_equal(copy, all, budget));
    set_number(keyspace_in(copy, 2), 1, "x", 0); /* in a database that only one of them uses */
    ck_assert(!are_equal(all, copy, budget));
    ck_assert(!are_equal(copy, all, budget));
    struct numbered_key name;
    numbered_key(&name, 1);
    ck_assert(keyspace_delete(keyspace_in(copy, 2), name.key, name.hash));
    ck_assert(are_equal(all, copy, budget));
    numbered_key(&name, 502);
    ck_assert_int_eq(keyspace_move(keyspace_in(copy, 3), name.key, name.hash, copy), 0);
    ck_assert(!are_equal(all, copy, budget));
    ck_assert(!are_equal(copy, all, budget));
    ck_assert(!are_equal(all, copy, SIZE_MAX));
    store_destroy(other);
}
END_TEST

START_TEST(all_are_evicted_from)
{
    struct evictor evictor;
    evictor_init(&evictor, 3);
    fill(all, 0, 50);
    fill(in(1), 0, 50);
    fill(in(2), 0, 50);
    for (unsigned evicted = 0; evicted < 150;) {
        struct keyspace *keys;
        evictor_begin(&evictor, EVICTION_LRU);
        const struct object *victim = evict_step(&evictor, store, &keys);
        if (victim != NULL) {
            require(delete_number(keys, key_number(victim)));
            evicted++;
        }
    }
    ck_assert_uint_eq(databases_count(all), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("databases");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, names_of_one_are_not_those_of_another);
    tcase_add_test(tests, they_are_listed_in_order_and_counted_together);
    tcase_add_test(tests, swapping);
    tcase_add_test(tests, moving);
    tcase_add_test(tests, a_journal_covers_what_is_reached_from_it);
    tcase_add_test(tests, a_scan_goes_through_all);
    tcase_add_loop_test(tests, digests_tell_databases_apart, 0, 2);
    tcase_add_test(tests, all_are_evicted_from);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
