/*
 * Fails the first, second, third ... allocation of each change of consumer groups until it
 * succeeds, and checks that every failure left all as it was. The four functions at the top take
 * the place of the library's: see test_no_memory.c.
 */
#include "base/error.h"
#include "node/store/allocate.h"
#include "node/store/types/stream/stream_groups.h"
#include "tests/unit/store/support.h"

#include <malloc.h>

#define IDS 4000

static size_t allocations_left = SIZE_MAX;
static size_t bytes; /* allocated and not released */

static bool spend(void)
{
    if (allocations_left == 0) {
        return false;
    }
    allocations_left -= allocations_left == SIZE_MAX ? 0 : 1;
    return true;
}

void *store_allocate(size_t size)
{
    void *block = spend() ? malloc(size) : NULL;
    bytes += store_allocated_size(block);
    return block;
}

void *store_reallocate(void *block, size_t size)
{
    return spend() ? realloc(block, size) : NULL;
}

void store_release(void *block)
{
    bytes -= store_allocated_size(block);
    free(block);
}

size_t store_allocated_size(const void *block)
{
    return malloc_usable_size((void *)(size_t)block);
}

static struct groups *groups;
static struct stream_group *group;
static struct stream_consumer *consumer;
static struct prng prng;

static int add_group(uint64_t number)
{
    char name[32];
    snprintf(name, sizeof(name), "group %d", (int)number);
    return groups_add(&groups, bytes_of(name), STREAM_ID_MIN, 0, &group);
}

static int add_consumer(uint64_t number)
{
    char name[32];
    snprintf(name, sizeof(name), "consumer %d", (int)number);
    return group_put_consumer(group, bytes_of(name), 1, &consumer, NULL);
}

static int put(uint64_t number)
{
    struct group_pending pending = {.id = {number, 0}, .consumer = consumer, .deliveries = 1};
    return group_put_pending(group, &pending);
}

static int put_released(uint64_t number)
{
    struct group_pending released = {.id = {number, 0}, .release = group_next_release(group)};
    return group_put_pending(group, &released);
}

static int clone(uint64_t number)
{
    (void)number;
    struct groups *copy = NULL;
    int result = groups_clone(groups, &copy);
    groups_destroy(copy);
    return result;
}

/* Repeats the change with more and more allocations granted. Returns how often it failed. */
static unsigned grind(int (*change)(uint64_t number), uint64_t number)
{
    const uint64_t before = groups_digest(groups);
    for (unsigned granted = 0;; granted++) {
        allocations_left = granted;
        int result = change(number);
        allocations_left = SIZE_MAX;
        require(groups_memory(groups) == bytes);
        if (result == 0) {
            return granted;
        }
        require(result == TORC_ENOMEM);
        require(groups_digest(groups) == before);
    }
}

START_TEST(every_failure_leaves_all_as_it_was)
{
    unsigned failures = 0;
    unsigned most = 0;
    prng_init(&prng, 1);
    for (uint64_t number = 0; number < 10; number++) {
        failures += grind(add_group, number);
        failures += grind(add_consumer, number);
        failures += grind(add_consumer, number + 100);
    }
    ck_assert_uint_ge(failures, 30);
    for (uint64_t i = 0; i < IDS; i++) {
        const unsigned failed = grind(put, i % 2 == 0 ? 100000 + i : prng_below(&prng, 100000));
        most = failed > most ? failed : most;
        if (i % 10 == 0) { /* an entry that is new, and then one that has a consumer */
            require(grind(put_released, 200000 + i) > 0 && grind(put_released, 100000 + i) > 0);
        }
        if (i % 1000 == 0) {
            require(add_consumer(i) ==
                    0); /* who gets what comes next, and some of what was there */
        }
    }
    ck_assert_uint_ge(most, 2);
    ck_assert_uint_ge(grind(clone, 0), 100);
    groups_destroy(groups);
    ck_assert_uint_eq(bytes, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("stream_groups_no_memory");
    TCase *tests = tcase_create("stream_groups_no_memory");
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, every_failure_leaves_all_as_it_was);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
