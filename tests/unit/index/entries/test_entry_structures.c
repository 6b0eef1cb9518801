/* The tree of pairs, the numbering and postings against plain arrays, while allocations fail. */
#include "base/error.h"
#include "base/prng.h"
#include "node/index/entries/numbering.h"
#include "node/index/entries/pair_tree.h"
#include "node/index/entries/postings.h"
#include "tests/unit/index/entries/allocator.h"
#include "tests/unit/store/all_sparse.h"
#include "tests/unit/store/support.h"

#define ITEM_COUNT 40000u /* enough for two levels of branches */
#define NUMBERS_PER_KEY 100u

static bool present[ITEM_COUNT];
static struct prng prng;

static uint32_t below(uint64_t bound)
{
    return (uint32_t)prng_below(&prng, bound);
}

static struct pair pair_of(uint32_t item)
{
    return (struct pair){item / NUMBERS_PER_KEY, item % NUMBERS_PER_KEY};
}

static void check_range(const struct pair_tree *tree, struct key_range range)
{
    struct pair_cursor cursor;
    struct pair pair;
    size_t count = 0;
    pair_cursor_init(&cursor, tree, range);
    for (uint32_t item = 0; item < ITEM_COUNT; item++) {
        if (present[item] && pair_of(item).key >= range.low && pair_of(item).key <= range.high) {
            require(pair_cursor_next(&cursor, &pair));
            require(pair.key == pair_of(item).key && pair.number == pair_of(item).number);
            count++;
        }
    }
    require(!pair_cursor_next(&cursor, &pair));
    require(pair_tree_count(tree, range) == count);
    require(tree->memory == bytes_in_use);
}

static void set_pair(struct pair_tree *tree, uint32_t item, bool wanted)
{
    if (!wanted) {
        allocations_left = 0;
        require(pair_tree_remove(tree, pair_of(item)) == present[item]);
        present[item] = false;
    } else if (!present[item]) {
        allocations_left = below(4) == 0 ? below(2) : SIZE_MAX;
        present[item] = pair_tree_insert(tree, pair_of(item)) == 0;
        require(present[item] || allocations_left == 0);
    }
}

START_TEST(a_tree_has_its_pairs_in_order)
{
    struct pair_tree tree = {0};
    prng_init(&prng, (uint64_t)_i);
    for (unsigned phase = 0; phase < 40; phase++) {
        const uint32_t first = below(ITEM_COUNT), count = below(ITEM_COUNT), way = below(3);
        const bool wanted = below(2) == 0;
        for (uint32_t i = 0; i < count; i++) {
            const uint32_t step = way == 0 ? i : way == 1 ? count - i : below(count);
            set_pair(&tree, (first + step) % ITEM_COUNT, wanted);
        }
        size_t moved = 0;
        allocations_left = SIZE_MAX;
        for (struct pair at = {0}; pair_tree_compact(&tree, &at, &moved);) {
        }
        require(moved >= (tree.height + 1) * tree.count / PAIR_NODE_MAX);
        const uint32_t keys = ITEM_COUNT / NUMBERS_PER_KEY;
        check_range(&tree, (struct key_range){0, PAIR_KEY_MAX});
        check_range(&tree, (struct key_range){below(keys), below(keys)});
        require(tree.memory <= 4096 + (size_t)tree.count * 64);
    }
    for (uint32_t item = 0; item < ITEM_COUNT; item++) {
        set_pair(&tree, item * 7 % ITEM_COUNT, false);
    }
    ck_assert_ptr_null(tree.root);
    ck_assert_uint_eq(bytes_in_use, 0);
}
END_TEST

START_TEST(a_numbering_gives_the_lowest_free_number)
{
    struct numbering numbering = {0};
    prng_init(&prng, (uint64_t)_i);
    for (unsigned phase = 0; phase < 20; phase++) {
        uint32_t lowest = 0, number;
        for (uint32_t left = below(ITEM_COUNT / 4); left > 0; left--) {
            while (lowest < ITEM_COUNT - 1 && present[lowest]) {
                lowest++;
            }
            allocations_left = below(4) == 0 ? below(3) : SIZE_MAX;
            if (!present[lowest] && numbering_add(&numbering, &present[lowest], &number) == 0) {
                require(number == lowest);
                present[lowest] = true;
            }
        }
        const uint32_t first = below(lowest + 1), end = below(ITEM_COUNT), stride = 1 + below(3);
        for (number = first; number < end; number += stride) {
            if (present[number]) {
                require(*numbering_place(&numbering, number) == &present[number]);
                numbering_remove(&numbering, number);
                present[number] = false;
            }
        }
        require(numbering.memory == bytes_in_use);
        uint32_t next = UINT32_MAX;
        for (uint32_t from = ITEM_COUNT; from-- > 0;) {
            next = present[from] ? from : next;
            number = from;
            require(numbering_seek(&numbering, &number) ? number == next : next == UINT32_MAX);
        }
    }
    for (uint32_t number = 0; number < ITEM_COUNT; number++) {
        if (present[number]) {
            numbering_remove(&numbering, number);
            present[number] = false;
        }
    }
    ck_assert_uint_eq(bytes_in_use, 0);
}
END_TEST

START_TEST(postings_fill_a_place_with_their_last_number)
{
    static uint32_t numbers[ITEM_COUNT];
    struct postings postings = {0};
    size_t memory = 0;
    uint32_t count = 0;
    prng_init(&prng, (uint64_t)_i);
    for (unsigned phase = 0; phase < 40; phase++) {
        const uint32_t goal = below(5) * POSTINGS_CHUNK + below(2) * below(POSTINGS_CHUNK);
        while (count != goal) {
            allocations_left = below(2) == 0 ? below(2) : SIZE_MAX;
            if (count > 0 && (count > goal) == (below(4) != 0)) {
                const uint32_t place = below(count);
                numbers[place] = numbers[--count];
                require(postings_remove(&postings, place, &memory) == numbers[place]);
            } else {
                numbers[count] = below(UINT32_MAX);
                count += postings_add(&postings, numbers[count], &memory) == 0;
            }
        }
        require(postings.count == count && memory == bytes_in_use);
        require(memory <= (size_t)count * 64);
        for (uint32_t place = 0; place < count; place++) {
            require(*postings_at(&postings, place) == numbers[place]);
        }
    }
    postings_deinit(&postings, &memory);
    ck_assert_uint_eq(bytes_in_use, 0);
}
END_TEST

int main(void)
{
    const char *rounds = getenv("TORC_ROUNDS");
    Suite *suite = suite_create("index/entry_structures");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_loop_test(tests, a_tree_has_its_pairs_in_order, 0, rounds ? atoi(rounds) : 2);
    tcase_add_loop_test(tests, a_numbering_gives_the_lowest_free_number, 0,
                        rounds ? atoi(rounds) : 2);
    tcase_add_loop_test(tests, postings_fill_a_place_with_their_last_number, 0,
                        rounds ? atoi(rounds) : 2);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
