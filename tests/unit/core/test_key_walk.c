#include "node/core/key_walk.h"
#include "node/core/node.h"
#include "node/store/keys/databases.h"
#include "tests/unit/store/support.h"

#include <string.h>

#define NUMBERS 8000u /* of keys */
#define STEP_KEYS 10u
#define SLOT 7
#define LAST_SLOT (SLOT_COUNT - 1)

static struct node node;
static struct key_walk walk;
static struct key_visitor visitor;

/* By the key's number. */
static struct sighting {
    unsigned visits, slot, database;
} seen[NUMBERS];
static unsigned visits;

static void see(void *context, const struct object *object)
{
    const struct key_walk *at = context;
    const uint64_t number = key_number(object);
    require(find_number(at->keys, number) == object);
    seen[number] = (struct sighting){seen[number].visits + 1, at->slot, keyspace_number(at->keys)};
    visits++;
}

static void setup(void)
{
    node.store = store_create();
    node.incoming_store = store_create();
    node.slots = calloc(SLOT_COUNT, sizeof(*node.slots));
    require(node.store != NULL && node.incoming_store != NULL && node.slots != NULL);
    for (uint16_t i = 0; i < SLOT_COUNT; i++) {
        node.slots[i].keys = store_keyspace(node.store, i);
        node.slots[i].incoming = store_keyspace(node.incoming_store, i);
    }
    walk = (struct key_walk){0};
    visitor = (struct key_visitor){see, &walk, .step_keys = STEP_KEYS};
    memset(seen, 0, sizeof(seen));
    visits = 0;
}

static void teardown(void)
{
    free(node.slots);
    store_destroy(node.incoming_store);
    store_destroy(node.store);
}

static struct keyspace *keys_of(unsigned slot, unsigned database)
{
    struct keyspace *keys = keyspace_in(slot_keys(&node.slots[slot]), database);
    ck_assert_ptr_nonnull(keys);
    return keys;
}

static void fill(struct keyspace *keys, unsigned first, unsigned end)
{
    for (unsigned number = first; number < end; number++) {
        set_number(keys, number, "value", 0);
    }
}

static struct keyspace *step(void)
{
    return key_walk_step(&walk, &node.slots[walk.slot], &visitor);
}

static void step_until(unsigned wanted_visits)
{
    while (visits < wanted_visits) {
        require(key_walk_find_keys(&walk, &node));
        step();
    }
}

static void step_to_end(void)
{
    while (key_walk_find_keys(&walk, &node)) {
        step();
    }
    ck_assert_uint_eq(walk.slot, SLOT_COUNT);
}

static void assert_seen_once(unsigned first, unsigned end, const struct sighting place)
{
    for (unsigned number = first; number < end; number++) {
        require(seen[number].visits == 1);
        require(seen[number].slot == place.slot);
        require(seen[number].database == place.database);
    }
}

/* With _i == 0, the walk steps through the empty slots too. */
START_TEST(it_visits_each_key_of_all_slots_and_databases_once)
{
    fill(keys_of(0, 0), 0, 100);
    fill(keys_of(SLOT, 0), 100, 200);
    fill(keys_of(SLOT, DATABASES_MAX - 1), 200, 300);
    fill(keys_of(LAST_SLOT, 3), 300, 400);
    while (_i == 0 && walk.slot < SLOT_COUNT) {
        step();
    }
    step_to_end();
    assert_seen_once(0, 100, (struct sighting){.slot = 0});
    assert_seen_once(100, 200, (struct sighting){.slot = SLOT});
    assert_seen_once(200, 300, (struct sighting){.slot = SLOT, .database = DATABASES_MAX - 1});
    assert_seen_once(300, 400, (struct sighting){.slot = LAST_SLOT, .database = 3});
}
END_TEST

START_TEST(a_step_is_bounded_by_keys_or_by_bytes)
{
    struct keyspace *keys = keys_of(SLOT, 0);
    fill(keys, 0, 1000);
    if (_i == 1) {
        visitor.step_keys = 0;
        visitor.step_bytes = STEP_KEYS * object_weight(find_number(keys, 0));
    }
    ck_assert(key_walk_find_keys(&walk, &node));
    ck_assert_ptr_eq(step(), keys);
    ck_assert_uint_ge(visits, STEP_KEYS);
    ck_assert_uint_lt(visits, 2 * STEP_KEYS);
}
END_TEST

START_TEST(a_table_may_grow_between_steps)
{
    fill(keys_of(SLOT, 2), 0, 200);
    step_until(100);
    fill(keys_of(SLOT, 2), 200, NUMBERS);
    step_to_end();
    assert_seen_once(0, 200, (struct sighting){.slot = SLOT, .database = 2});
}
END_TEST

START_TEST(a_table_may_shrink_between_steps)
{
    struct keyspace *keys = keys_of(SLOT, 2);
    fill(keys, 0, NUMBERS);
    step_until(NUMBERS / 2);
    const size_t before = keyspace_memory(keys);
    for (unsigned number = 200; number < NUMBERS; number++) {
        require(delete_number(keys, number));
    }
    ck_assert_uint_lt(keyspace_memory(keys), before / 10); /* so the table has shrunk too */
    step_to_end();
    for (unsigned number = 0; number < 200; number++) {
        require(seen[number].visits >= 1);
    }
}
END_TEST

START_TEST(after_the_flush_of_a_database_it_goes_on_in_the_next)
{
    fill(keys_of(SLOT, 0), 0, 200);
    fill(keys_of(SLOT, 1), 200, 400);
    step_until(100);
    const unsigned before = visits;
    keyspace_discard(keys_of(SLOT, 0));
    step_to_end();
    assert_seen_once(200, 400, (struct sighting){.slot = SLOT, .database = 1});
    ck_assert_uint_eq(visits, before + 200);
}
END_TEST

START_TEST(after_the_flush_of_a_slot_it_goes_on_at_the_start_of_the_next)
{
    fill(keys_of(SLOT, 1), 0, 200);
    fill(keys_of(LAST_SLOT, 0), 200, 400);
    step_until(100);
    const unsigned before = visits;
    databases_discard(keys_of(SLOT, 0));
    step_to_end();
    assert_seen_once(200, 400, (struct sighting){.slot = LAST_SLOT});
    ck_assert_uint_eq(visits, before + 200);
}
END_TEST

START_TEST(it_visits_the_keys_of_a_refill_only_if_the_visitor_wants_them)
{
    fill(keys_of(SLOT, 0), 0, 100);
    fill(node.slots[SLOT].incoming, 100, 200);
    fill(node.slots[SLOT + 1].incoming, 200, 300);
    fill(keys_of(SLOT + 2, 0), 300, 400);
    visitor.wants_incoming = _i == 1;
    step_to_end();
    assert_seen_once(0, visitor.wants_incoming ? 200 : 100, (struct sighting){.slot = SLOT});
    assert_seen_once(300, 400, (struct sighting){.slot = SLOT + 2});
    ck_assert_uint_eq(visits, visitor.wants_incoming ? 400 : 200);
}
END_TEST

/* An owner that waits or stops takes no step while the slot is busy. */
START_TEST(at_a_busy_slot_it_keeps_its_place)
{
    fill(keys_of(SLOT, 1), 0, 200);
    step_until(100);
    struct slot *slot = &node.slots[SLOT];
    ck_assert(slot_try_lock(slot));
    slot_is_long(slot);
    ck_assert(key_walk_find_keys(&walk, &node));
    ck_assert_uint_eq(walk.slot, SLOT);
    slot_unlock_long(slot);
    step_to_end();
    assert_seen_once(0, 200, (struct sighting){.slot = SLOT, .database = 1});
}
END_TEST

/* With _i == 1, the slot is skipped among the keys of its refill. */
START_TEST(skipping_a_busy_slot_leaves_out_only_the_rest_of_that_slot)
{
    fill(keys_of(SLOT, 1), 0, 200);
    fill(node.slots[SLOT].incoming, 200, 400);
    fill(keys_of(SLOT + 1, 0), 400, 600);
    visitor.wants_incoming = true;
    step_until(_i == 0 ? 100 : 300);
    const unsigned before = visits;
    key_walk_skip_slot(&walk);
    step_to_end();
    assert_seen_once(400, 600, (struct sighting){.slot = SLOT + 1});
    ck_assert_uint_eq(visits, before + 200);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("key_walk");
    TCase *tests = tcase_create("all");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_loop_test(tests, it_visits_each_key_of_all_slots_and_databases_once, 0, 2);
    tcase_add_loop_test(tests, a_step_is_bounded_by_keys_or_by_bytes, 0, 2);
    tcase_add_test(tests, a_table_may_grow_between_steps);
    tcase_add_test(tests, a_table_may_shrink_between_steps);
    tcase_add_test(tests, after_the_flush_of_a_database_it_goes_on_in_the_next);
    tcase_add_test(tests, after_the_flush_of_a_slot_it_goes_on_at_the_start_of_the_next);
    tcase_add_loop_test(tests, it_visits_the_keys_of_a_refill_only_if_the_visitor_wants_them, 0, 2);
    tcase_add_test(tests, at_a_busy_slot_it_keeps_its_place);
    tcase_add_loop_test(tests, skipping_a_busy_slot_leaves_out_only_the_rest_of_that_slot, 0, 2);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
