#include "node/flash/space.h"

#include "tests/unit/store/support.h"

#include <stdlib.h>

#define PAGE (UINT64_C(1) << 20)
#define PAGES 200
#define FILE_SIZE ((int64_t)(PAGES * PAGE))
#define COLLECTABLE (PAGE * FLASH_COLLECT_PERCENT / 100)

static const struct space_use idle = {.primary_permille = 500, .memory = FILE_SIZE / 10};

/* All other pages have `live_bytes` each. */
static struct space file_with(unsigned free_pages, uint64_t live_bytes)
{
    struct space space = space_survey(PAGE);
    for (unsigned page = 0; page < PAGES; page++) {
        space_add_page(&space, page < free_pages ? 0 : live_bytes, page < free_pages, false);
    }
    return space;
}

static bool is_full(struct space space, struct space_use use)
{
    return space_excess(&space, &use) > 0;
}

static bool wants_collection(struct space space)
{
    return space_wants_collection(&space);
}

START_TEST(every_file_has_pages_for_values_beside_those_of_the_collector)
{
    unsigned last = 0;
    for (uint64_t size = 4 * PAGE; size <= UINT64_C(1) << 44; size += size / 3) {
        const unsigned shift = space_page_shift(size);
        ck_assert_uint_ge(shift, last);
        ck_assert_uint_gt(size >> shift, 8 * FLASH_PAGES_FOR_COLLECTOR);
        ck_assert_uint_lt(size >> shift, FLASH_NO_PAGE);
        last = shift;
    }
    ck_assert_uint_gt(UINT64_C(1) << last, FLASH_VALUE_SIZE_MAX + FLASH_KEY_SIZE_MAX);
}
END_TEST

START_TEST(the_emptiest_page_that_is_at_rest_is_collected)
{
    struct space space = space_survey(PAGE);
    space_add_page(&space, 0, true, false);
    space_add_page(&space, 10, false, true);
    space_add_page(&space, COLLECTABLE + 1, false, false);
    ck_assert_uint_eq(space.emptiest, FLASH_NO_PAGE);
    space_add_page(&space, COLLECTABLE, false, false);
    ck_assert_uint_eq(space.emptiest, 3);
    space_add_page(&space, 20, false, false);
    space_add_page(&space, 30, false, false);
    ck_assert_uint_eq(space.emptiest, 4);
    ck_assert_uint_eq(space.free_pages, 1);
    ck_assert_uint_eq(space.live_bytes, 2 * COLLECTABLE + 61);
    ck_assert_uint_eq(space.collectable_bytes, 3 * PAGE - COLLECTABLE - 50);
}
END_TEST

START_TEST(collection_waits_until_free_pages_are_few)
{
    ck_assert(!wants_collection(file_with(PAGES / 2, 1)));
    ck_assert(wants_collection(file_with(FLASH_PAGES_FOR_COLLECTOR, COLLECTABLE)));
    ck_assert(!wants_collection(file_with(0, COLLECTABLE + 1)));
}
END_TEST

/* Otherwise a file could stop taking values for good. */
START_TEST(without_a_page_for_new_values_it_collects_or_evicts)
{
    for (uint64_t live = 1; live <= PAGE; live += PAGE / 50) {
        const struct space space = file_with(FLASH_PAGES_FOR_COLLECTOR, live);
        ck_assert(wants_collection(space) != is_full(space, idle));
    }
}
END_TEST

START_TEST(a_primary_evicts_before_its_replicas_refuse_values)
{
    const struct space space = file_with(PAGES, 0);
    struct space_use primary_use = idle;
    struct space_use copied = idle;
    while (!is_full(space, primary_use)) {
        primary_use.primary = copied.copied += (int64_t)PAGE;
        ck_assert(space_takes_copies(&space, &copied));
    }
    ck_assert_int_gt(primary_use.primary, FILE_SIZE / 4);
    copied.copied = FILE_SIZE * 3 / 4;
    ck_assert(!space_takes_copies(&space, &copied) && !is_full(space, copied));
}
END_TEST

START_TEST(stubs_may_not_take_all_memory)
{
    struct space_use use = idle;
    use.stubs = use.memory / 4;
    ck_assert(!is_full(file_with(PAGES, 0), use));
    use.stubs = use.memory;
    ck_assert(is_full(file_with(PAGES, 0), use));
}
END_TEST

/* Evicting the excess is just enough, for each of the three limits. */
START_TEST(the_excess_is_what_ends_fullness)
{
    const struct space empty = file_with(PAGES, 0);
    struct space_use use = idle;
    ck_assert_int_eq(space_excess(&empty, &use), 0);
    use.primary = FILE_SIZE / 2;
    use.primary -= space_excess(&empty, &use);
    ck_assert(!is_full(empty, use));
    use.primary++;
    ck_assert(is_full(empty, use));

    const struct space filled = file_with(0, PAGE);
    const unsigned pages = (unsigned)((uint64_t)space_excess(&filled, &idle) / PAGE);
    ck_assert(!is_full(file_with(pages, PAGE), idle));
    ck_assert(is_full(file_with(pages - 1, PAGE), idle));

    use.primary = FILE_SIZE / 4;
    use.stubs = use.memory; /* a quarter of them are too many */
    ck_assert_int_le(llabs(space_excess(&empty, &use) - use.primary / 4), (int64_t)PAGE / 1000);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("space");
    TCase *tests = tcase_create("space");
    tcase_add_test(tests, every_file_has_pages_for_values_beside_those_of_the_collector);
    tcase_add_test(tests, the_emptiest_page_that_is_at_rest_is_collected);
    tcase_add_test(tests, collection_waits_until_free_pages_are_few);
    tcase_add_test(tests, without_a_page_for_new_values_it_collects_or_evicts);
    tcase_add_test(tests, a_primary_evicts_before_its_replicas_refuse_values);
    tcase_add_test(tests, stubs_may_not_take_all_memory);
    tcase_add_test(tests, the_excess_is_what_ends_fullness);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
