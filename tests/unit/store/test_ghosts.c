#include "node/store/algorithms/ghosts.h"
#include "tests/unit/store/support.h"

#define KEYS 10000u /* that are live */

static struct ghosts ghosts;

static void setup(void)
{
    ghosts_init(&ghosts);
}

static void teardown(void)
{
    ghosts_deinit(&ghosts);
}

static uint64_t hash_of(uint64_t number)
{
    return key_hash((struct bytes){(const char *)&number, sizeof(number)});
}

static void add_all(uint64_t from, uint64_t end, enum ghost ghost)
{
    for (uint64_t i = from; i < end; i++) {
        ghosts_add(&ghosts, hash_of(i), ghost);
    }
}

static unsigned take_all(uint64_t from, uint64_t end, enum ghost ghost)
{
    unsigned found = 0;
    for (uint64_t i = from; i < end; i++) {
        found += ghosts_take(&ghosts, hash_of(i)) == ghost;
    }
    return found;
}

START_TEST(the_last_keys_are_remembered)
{
    ghosts_add(&ghosts, 1, GHOST_OF_SMALL);
    ck_assert_int_eq(ghosts_take(&ghosts, 1), GHOST_NONE); /* none is remembered yet */
    ghosts_resize(&ghosts, KEYS);
    add_all(0, 100000, GHOST_OF_SMALL);
    ck_assert_uint_lt(take_all(0, 80000, GHOST_OF_SMALL), 500);
    ck_assert_uint_gt(take_all(95000, 100000, GHOST_OF_SMALL), 4800);
    ck_assert_uint_lt(take_all(95000, 100000, GHOST_OF_SMALL), 10); /* they were taken */
    ck_assert_uint_gt(ghosts_memory(&ghosts), 20000);
}
END_TEST

START_TEST(neither_queue_displaces_the_keys_of_the_other)
{
    const enum ghost quiet = _i == 0 ? GHOST_OF_SMALL : GHOST_OF_MAIN;
    const enum ghost busy = _i == 0 ? GHOST_OF_MAIN : GHOST_OF_SMALL;
    ghosts_resize(&ghosts, KEYS);
    add_all(0, 1000, quiet);
    add_all(1000, 100000, busy);
    ck_assert_uint_gt(take_all(0, 1000, quiet), 980);
    ck_assert_uint_gt(take_all(99000, 100000, busy), 980);
}
END_TEST

START_TEST(a_small_change_of_size_is_none)
{
    ghosts_resize(&ghosts, KEYS);
    add_all(0, 1000, GHOST_OF_SMALL);
    ghosts_resize(&ghosts, KEYS + KEYS / 10);
    ghosts_resize(&ghosts, KEYS - KEYS / 20);
    ck_assert_uint_eq(take_all(0, 1000, GHOST_OF_SMALL), 1000);
}
END_TEST

/* Also if the node has a few more keys than it has prepared for. */
START_TEST(prepared_ghosts_take_no_memory_when_eviction_begins)
{
    const size_t keys = 1000000;
    const size_t step = 65536;
    const size_t memory = keys * 12 / 5;
    for (size_t before = 0; before < memory; before += step) {
        ghosts_prepare(&ghosts, keys, step);
        ck_assert_uint_eq(ghosts_memory(&ghosts), before + step < memory ? before + step : memory);
    }
    ghosts_resize(&ghosts, keys + keys / 50);
    ck_assert_uint_eq(ghosts_memory(&ghosts), memory);
    add_all(0, 100000, GHOST_OF_SMALL);
    ck_assert_uint_gt(take_all(0, 100000, GHOST_OF_SMALL), 99900);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ghosts");
    TCase *tests = tcase_create("ghosts");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, the_last_keys_are_remembered);
    tcase_add_loop_test(tests, neither_queue_displaces_the_keys_of_the_other, 0, 2);
    tcase_add_test(tests, a_small_change_of_size_is_none);
    tcase_add_test(tests, prepared_ghosts_take_no_memory_when_eviction_begins);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
