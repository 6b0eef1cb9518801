/* Moving keys together. */
#include "node/store/table/full_pages.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/small.h"
#include "node/store/types/zset/zset.h"
#include "tests/unit/store/all_sparse.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#include <stdlib.h>

static struct store *store;
static struct keyspace *keys;
static struct full_pages *full_pages;

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    keys = store_keyspace(store, 1);
}

static void teardown(void)
{
    store_destroy(store);
}

static size_t compact_all(void)
{
    size_t moved = 0;
    uint64_t cursor = 0;
    do {
        cursor = keyspace_compact(keys, cursor, &moved, full_pages);
    } while (cursor != 0);
    return moved;
}

/* As many keys as a table of one piece has, and as a giant has. */
START_TEST(everything_moves_and_nothing_is_lost)
{
    const unsigned counts[] = {0, 1, 31, 32, 700, 20000};
    unsigned count = counts[_i];
    for (unsigned i = 0; i < count; i++) {
        set_number(keys, i, i % 2 == 0 ? "17" : "some text that is no number",
                   i % 3 == 0 ? i + 1 : 0);
    }
    size_t memory = keyspace_memory(keys);
    moves_fail = true;
    ck_assert_uint_eq(compact_all(), 0);
    moves_fail = false;
    ck_assert_uint_eq(compact_all(), count);
    ck_assert_uint_eq(keyspace_count(keys), count);
    ck_assert_uint_le(keyspace_memory(keys), memory + memory / 16);
    for (unsigned i = 0; i < count; i++) {
        const struct object *object = find_number(keys, i);
        require(object != NULL);
        require(keyspace_expire_at_ms(keys, object) == (i % 3 == 0 ? i + 1 : 0));
        require(object_string_size(object) == (i % 2 == 0 ? 2 : 27));
    }
    for (unsigned i = 0; i < count; i++) {
        require(delete_number(keys, i));
    }
    ck_assert_uint_eq(keyspace_count(keys), 0);
}
END_TEST

START_TEST(a_page_that_was_full_is_passed_over_until_the_next_round)
{
    for (unsigned i = 0; i < 700; i++) {
        set_number(keys, i, "text", 0);
    }
    full_pages = full_pages_create(0);
    none_is_sparse = true;
    ck_assert_uint_eq(compact_all(), 0);
    none_is_sparse = false;
    ck_assert_uint_eq(compact_all(), 0);
    free(full_pages);
    full_pages = full_pages_create(0);
    ck_assert_uint_eq(compact_all(), 700);
    free(full_pages);
    full_pages = NULL;
}
END_TEST

#define LONG_TEXT "a text that is too long for the small form of a hash, or of a sorted set"

static struct bytes member_name(char text[100], unsigned number)
{
    return (struct bytes){text, (size_t)snprintf(text, 100, LONG_TEXT " %u", number)};
}

/* Every document of a search index is such a hash. */
START_TEST(the_members_of_large_containers_move)
{
    const unsigned counts[] = {1, 33, 1000};
    const struct bytes hash = bytes_of("hash"), zset = bytes_of("zset");
    char text[100];
    for (unsigned i = 0; i < counts[_i]; i++) {
        bool added;
        const struct zset_entry entry = {.member = member_name(text, i), .score = i};
        require(keyspace_hash_set(keys, hash, key_hash(hash), entry.member, entry.member, &added,
                                  NULL) == 0);
        require(keyspace_zset_add(keys, zset, key_hash(zset),
                                  &(struct zset_change){.entries = &entry, .count = 1}, NULL) == 0);
    }
    const uint64_t digests[] = {object_digest(find_text(keys, "hash"), 0),
                                object_digest(find_text(keys, "zset"), 0)};
    ck_assert_uint_eq(compact_all(), 2 + 2); /* the keys, and their containers */
    ck_assert_uint_eq(object_digest(find_text(keys, "hash"), 0), digests[0]);
    ck_assert_uint_eq(object_digest(find_text(keys, "zset"), 0), digests[1]);
    for (unsigned i = 0; i < counts[_i]; i++) {
        size_t rank;
        double score;
        require(members_find(large_members(find_text(keys, "hash")), member_name(text, i)) != NULL);
        require(zset_rank(find_text(keys, "zset"), member_name(text, i), &rank, &score));
        require(rank == i);
    }
    ck_assert(memory_adds_up(keys));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("compact");
    TCase *tests = tcase_create("compact");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 100);
    tcase_add_loop_test(tests, everything_moves_and_nothing_is_lost, 0, 6);
    tcase_add_loop_test(tests, the_members_of_large_containers_move, 0, 3);
    tcase_add_test(tests, a_page_that_was_full_is_passed_over_until_the_next_round);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
