/* How long the search feed waits before it reads a large key, in a process that is too large. */
#include "node/search/index_room.h"

#include "node/core/budget_brake.h"
#include "node/core/slot.h"
#include "node/store/types/hash/hash.h"
#include "tests/unit/node/support/fake_node.h"
#include "tests/unit/store/shortcuts.h"

#include <check.h>
#include <stdio.h>

#define FIELDS 4000u
#define LARGE (1024u * 1024)
#define RETRY_MS 100

static struct fake_node *fake;
static struct read_wait read_wait;
static uint64_t now_ms;

static void set_process_percent(uint64_t percent)
{
    atomic_store(&fake->node.config.memory_bytes_max, node_memory(&fake->node) * 100 / percent);
}

/* Nobody frees the deleted hash, so the process stays larger than its keys and its overhead. */
static void setup(void)
{
    const struct bytes key = {"key", 3};
    fake = fake_node_create();
    struct keyspace *keys = slot_keys(&fake->node.slots[0]);
    for (unsigned i = 0; i < FIELDS; i++) {
        char text[16];
        bool added;
        const struct bytes field = {text, (size_t)snprintf(text, sizeof(text), "field:%u", i)};
        ck_assert_int_eq(keyspace_hash_set(keys, key, key_hash(key), field, field, &added, NULL),
                         0);
    }
    ck_assert(keyspace_delete(keys, key, key_hash(key)));
    atomic_store(&fake->node.config.eviction, EVICTION_LRU);
    set_process_percent(104);
    read_wait = (struct read_wait){0};
    now_ms = 1;
}

static void teardown(void)
{
    fake_node_destroy(fake);
}

static bool may_read(size_t size, bool is_found)
{
    const struct key_to_read key = {.size = size, .is_found = is_found};
    return index_room_may_read(&fake->node, &read_wait, key, now_ms);
}

/* Returns how long a rebuild waits with a large key. Smaller keys change meanwhile, and fit. */
static uint64_t time_to_read_ms(void)
{
    const uint64_t since_ms = now_ms;
    while (!may_read(LARGE, true)) {
        ck_assert(may_read(fake->node.config.memory_bytes_max / 400, false));
        ck_assert_uint_lt(now_ms - since_ms, 10 * BRAKE_MS);
        now_ms += RETRY_MS;
    }
    return now_ms - since_ms;
}

START_TEST(all_keys_together_wait_once_for_a_lag_that_lasts)
{
    ck_assert_uint_eq(time_to_read_ms(), BRAKE_MS);
    for (unsigned i = 0; i < 10; i++) {
        now_ms += BRAKE_MS / 2;
        ck_assert(may_read(1, true));
        ck_assert(may_read(LARGE, i % 2 == 0));
    }
}
END_TEST

START_TEST(a_later_lag_has_its_own_wait)
{
    ck_assert_uint_eq(time_to_read_ms(), BRAKE_MS);
    now_ms += BRAKE_MS;
    ck_assert_uint_eq(time_to_read_ms(), BRAKE_MS);
}
END_TEST

START_TEST(the_wait_ends_when_the_key_fits)
{
    ck_assert(!may_read(LARGE, true));
    now_ms += BRAKE_MS / 2;
    set_process_percent(100);
    ck_assert(may_read(LARGE, true));
    set_process_percent(104);
    ck_assert_uint_eq(time_to_read_ms(), BRAKE_MS);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("index_room");
    TCase *tests = tcase_create("index_room");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, all_keys_together_wait_once_for_a_lag_that_lasts);
    tcase_add_test(tests, a_later_lag_has_its_own_wait);
    tcase_add_test(tests, the_wait_ends_when_the_key_fits);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
