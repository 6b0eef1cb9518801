/* What the store tells of a slot without its lock: the hint of expiry, and the last count. */
#include "base/error.h"
#include "base/prng.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/expiry_hints.h"
#include "node/store/keys/key_counts.h"
#include "tests/unit/store/support.h"

#define SLOT (SLOT_COUNT - 3)
#define BIT (UINT64_C(1) << SLOT % 64)
#define NEIGHBOUR (SLOT + 1) /* of the same group */
#define KEYS 12
#define STEPS 20000

static struct store *store, *beside;
static struct expiry_hints *hints;

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    beside = store_create_beside(store);
    ck_assert_ptr_nonnull(beside);
    hints = store_expiry_hints(store);
}

static void teardown(void)
{
    store_destroy(beside);
    store_destroy(store);
}

START_TEST(a_group_is_due_with_its_earliest_slot_in_either_store)
{
    const unsigned group = SLOT / HINT_GROUP_SLOTS;
    ck_assert_uint_eq(expiry_hint_of_group(hints, group), HINT_NEVER);
    set_number(store_keyspace(store, SLOT), 1, "value", 900);
    set_number(store_keyspace(beside, NEIGHBOUR), 1, "value", 500);
    set_number(store_keyspace(store, SLOT), 2, "value", 1000);
    ck_assert_uint_eq(expiry_hint_of_slot(hints, SLOT), 900);
    ck_assert_uint_eq(expiry_hint_of_group(hints, group), 500);
    expiry_hints_set(hints, NEIGHBOUR, HINT_NEVER);
    expiry_hints_renew_group(hints, group);
    ck_assert_uint_eq(expiry_hint_of_group(hints, group), 900);
    ck_assert_uint_eq(expiry_hint_of_group(hints, group - 1), HINT_NEVER);
}
END_TEST

static void change_somehow(struct prng *prng, struct keyspace *keys, struct keyspace *other)
{
    const uint64_t number = prng_below(prng, KEYS);
    const uint64_t at_ms = prng_below(prng, 3) == 0 ? 0 : 1 + prng_below(prng, 100000);
    const struct bytes key = bytes_of(number % 2 == 0 ? "even" : "odd");
    switch (prng_below(prng, 8)) {
    case 0: (void)delete_number(keys, number); break;
    case 1: keyspace_discard(keys); break;
    case 2: set_text(keys, key.data, key, at_ms); break;
    case 3: require(keyspace_set_expiry(keys, key, key_hash(key), at_ms) != TORC_ENOMEM); break;
    case 4:
        if (!keys->journaled) {
            keyspace_swap(keys, other);
        }
        break;
    default: set_number(keys, number, "value", at_ms);
    }
}

/* Checks the hint, and then makes it as late as a sweep would. */
static void check_hint(struct keyspace *const both[2])
{
    uint64_t soonest_ms = HINT_NEVER;
    for (unsigned i = 0; i < 2; i++) {
        const uint64_t next_ms = keyspace_next_expiry_ms(both[i]);
        soonest_ms = next_ms != 0 && next_ms < soonest_ms ? next_ms : soonest_ms;
    }
    require(expiry_hint_of_slot(hints, SLOT) <= soonest_ms);
    require(expiry_hint_of_group(hints, SLOT / HINT_GROUP_SLOTS) <= soonest_ms);
    expiry_hints_set(hints, SLOT, soonest_ms);
    expiry_hints_renew_group(hints, SLOT / HINT_GROUP_SLOTS);
}

/* `committed`: the number of keys before the transaction under way, if there is one. */
static void check_count(struct keyspace *keys, size_t committed)
{
    const unsigned database = keyspace_number(keys);
    for (unsigned recounted = 0; recounted < 2; recounted++) {
        const struct counted_slots slots = store_counted_slots(store, database, SLOT / 64);
        require(slots.changed == 0 || recounted == 0 || keys->journaled);
        if (slots.changed == 0) {
            require(store_counted_keys(store, database, SLOT / 64, BIT) == committed);
            require(slots.sum == committed);
            require(slots.filled == (committed > 0 ? BIT : 0));
        }
        keyspace_recount(keys);
    }
}

START_TEST(no_change_leaves_a_late_hint_or_a_wrong_count)
{
    struct keyspace *first = store_keyspace(store, SLOT);
    struct keyspace *const both[] = {first, keyspace_in(first, 5)};
    struct prng prng;
    prng_init(&prng, 1);
    size_t committed = 0;
    for (unsigned step = 0; step < STEPS; step++) {
        if (prng_below(&prng, 6) != 0) {
            change_somehow(&prng, first, both[1]);
        } else if (!first->journaled) {
            require(keyspace_journal_begin(first) == TORC_OK);
        } else if (prng_below(&prng, 2) == 0) {
            keyspace_journal_undo(first);
        } else {
            keyspace_journal_end(first);
        }
        committed = first->journaled ? committed : keyspace_count(first);
        check_hint(both);
        check_count(first, committed);
        check_count(both[1], keyspace_count(both[1]));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slot summaries");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, a_group_is_due_with_its_earliest_slot_in_either_store);
    tcase_add_test(tests, no_change_leaves_a_late_hint_or_a_wrong_count);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
