#include "tests/unit/store/zset_model.h"

#include "base/codec.h"
#include "base/limits.h"
#include "node/store/types/zset/zset_run.h"

#include <math.h>
#include <xxhash.h>

static struct store *store;
static struct keyspace *keys;
static struct bytes name;
static uint64_t hash;

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    keys = store_keyspace(store, 5);
    name = bytes_of("z");
    hash = key_hash(name);
}

static void teardown(void)
{
    store_destroy(store);
}

static void add(const char *member, double score)
{
    struct zset_entry entry = {bytes_of(member), score};
    struct zset_change change = {.entries = &entry, .count = 1};
    require(keyspace_zset_add(keys, name, hash, &change, NULL) == 0);
}

/* The entries of the set between blanks: "a:1 b:2". */
static const char *entries(void)
{
    static char text[4096];
    const struct object *zset = keyspace_find(keys, name, hash);
    struct zset_cursor cursor;
    struct zset_entry entry;
    size_t size = 0;
    text[0] = '\0';
    if (zset == NULL) {
        return text;
    }
    zset_cursor_init(&cursor, zset, 0, false);
    while (zset_next(&cursor, &entry)) {
        size +=
            (size_t)snprintf(text + size, sizeof(text) - size, "%s%.*s:%.17g", size == 0 ? "" : " ",
                             (int)entry.member.size, entry.member.data, entry.score);
    }
    return text;
}

static void add_numbers(size_t first, size_t count)
{
    char member[32];
    for (size_t i = first; i < first + count; i++) {
        snprintf(member, sizeof(member), "member:%06zu", i);
        add(member, (double)(i * 7919 % 100003));
    }
}

START_TEST(small_sets)
{
    add("b", 2);
    add("a", 2);
    add("c", -1.5);
    add("", 2);
    ck_assert_str_eq(entries(), "c:-1.5 :2 a:2 b:2");
    add("c", 3);
    add("a", 1e300);
    ck_assert_str_eq(entries(), ":2 b:2 c:3 a:1.0000000000000001e+300");
    const struct object *zset = keyspace_find(keys, name, hash);
    ck_assert_str_eq(object_type_name(zset), "zset");
    ck_assert_str_eq(object_encoding_name(zset), "listpack");
    ck_assert(keyspace_zset_remove(keys, name, hash, bytes_of("b")));
    ck_assert(!keyspace_zset_remove(keys, name, hash, bytes_of("b")));
    ck_assert_str_eq(entries(), ":2 c:3 a:1.0000000000000001e+300");
    keyspace_zset_remove_ranks(keys, name, hash, 0, 2);
    ck_assert_str_eq(entries(), "a:1.0000000000000001e+300");
    keyspace_zset_remove_ranks(keys, name, hash, 0, 1);
    ck_assert_ptr_null(keyspace_find(keys, name, hash));
    ck_assert_uint_eq(keyspace_memory(keys), 0);
}
END_TEST

/* What comes back is the very same number. */
START_TEST(scores_of_all_kinds)
{
    static const double scores[] = {0,
                                    1,
                                    -1,
                                    127,
                                    128,
                                    -129,
                                    65536,
                                    1e15,
                                    9007199254740991,
                                    -9007199254740991,
                                    9007199254740992,
                                    -9007199254740994,
                                    1e17,
                                    9223372036854775808.0,
                                    -9223372036854775808.0,
                                    1e300,
                                    140737488355327,
                                    -140737488355328,
                                    0.1,
                                    0.2,
                                    0.1 + 0.2,
                                    1.0 / 3,
                                    12.34,
                                    -999.999,
                                    1e-3,
                                    1e-4,
                                    123456789.012,
                                    -2.5,
                                    5e-324,
                                    INFINITY,
                                    -INFINITY};
    char data[ZSET_PAIR_SIZE_MAX];
    for (size_t i = 0; i < sizeof(scores) / sizeof(scores[0]); i++) {
        struct zset_entry entry = {bytes_of("m"), scores[i]};
        char *end = zset_pair_write(data, entry);
        struct zset_pair pair;
        ck_assert_uint_le((size_t)(end - data), 3 + 1 + 8);
        ck_assert_ptr_eq(zset_pair_read(data, &pair), end);
        entry = zset_pair_entry(&pair);
        ck_assert_mem_eq(&entry.score, &scores[i], sizeof(double));
        ck_assert_ptr_eq(zset_pair_read_back(end, &pair), data);
        entry = zset_pair_entry(&pair);
        ck_assert_mem_eq(&entry.score, &scores[i], sizeof(double));
        ck_assert(bytes_equal(entry.member, bytes_of("m")));
        ck_assert_ptr_eq(zset_pair_write(data, entry), end);
    }
}
END_TEST

/* Equal scores look equal, whatever the form and whichever came first. */
START_TEST(there_is_one_zero)
{
    double score;
    add("a", -0.0);
    add("b", 0);
    ck_assert_str_eq(entries(), "a:0 b:0");
    add_numbers(0, 200);
    add("c", -0.0);
    ck_assert(zset_score(keyspace_find(keys, name, hash), bytes_of("a"), &score));
    ck_assert(!signbit(score));
    ck_assert(zset_score(keyspace_find(keys, name, hash), bytes_of("c"), &score));
    ck_assert(!signbit(score));
}
END_TEST

START_TEST(a_small_set_is_one_allocation_of_little_more_than_its_members)
{
    add("aaaaaaaa", 1);
    add("bbbbbbbb", 2);
    add("cccccccc", 100);
    /* 4 + 2 of the header, 1 of the key, 2 of the count, 3 x (8 + 4); and what the allocator adds.
     */
    ck_assert_uint_le(object_memory(keyspace_find(keys, name, hash)), 48 + 24);
}
END_TEST

START_TEST(large_and_small_again)
{
    add_numbers(0, SMALL_MEMBERS_MAX);
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "listpack");
    add_numbers(SMALL_MEMBERS_MAX, 1);
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "skiplist");
    keyspace_zset_remove_ranks(keys, name, hash, 0, SMALL_MEMBERS_MAX / 2);
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "skiplist");
    keyspace_zset_remove_ranks(keys, name, hash, 0, 1);
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "listpack");
    char text[SMALL_MEMBER_SIZE_MAX + 2] = "";
    memset(text, 'x', SMALL_MEMBER_SIZE_MAX);
    add(text, 1);
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "listpack");
    text[SMALL_MEMBER_SIZE_MAX] = 'x';
    add(text, 2);
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "skiplist");
    ck_assert(keyspace_zset_remove(keys, name, hash, bytes_of("member:000025")));
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "skiplist");
    ck_assert(keyspace_zset_remove(keys, name, hash, bytes_of(text)));
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "listpack");
}
END_TEST

/* With tiny limits one change has more steps than there are tags for them. */
START_TEST(one_change_may_set_a_member_again_and_again)
{
    enum { MEMBERS = 100, TIMES = 3 };
    char texts[MEMBERS][16];
    struct zset_entry list[TIMES * MEMBERS];
    add_numbers(0, SMALL_MEMBERS_MAX + 1);
    for (size_t i = 0; i < TIMES * MEMBERS; i++) {
        snprintf(texts[i % MEMBERS], sizeof(texts[0]), "member:%06zu", i % MEMBERS + 50);
        list[i] = (struct zset_entry){bytes_of(texts[i % MEMBERS]), (double)i};
    }
    struct zset_change change = {.entries = list, .count = TIMES * MEMBERS};
    ck_assert_int_eq(keyspace_zset_add(keys, name, hash, &change, NULL), 0);
    ck_assert_uint_eq(change.added, 50 + MEMBERS - (SMALL_MEMBERS_MAX + 1));
    ck_assert_uint_eq(change.updated, TIMES * MEMBERS - change.added);
    const struct object *zset = keyspace_find(keys, name, hash);
    for (size_t i = 0; i < MEMBERS; i++) {
        double score = 0;
        ck_assert(zset_score(zset, bytes_of(texts[i]), &score));
        ck_assert_double_eq(score, (double)((TIMES - 1) * MEMBERS + i));
    }
}
END_TEST

/* Less than redis-server 7.0 takes for the same, which is 101 bytes a member. */
START_TEST(a_member_of_a_large_set_takes_little)
{
    add_numbers(0, 1000);
    size_t memory = object_memory(keyspace_find(keys, name, hash));
    ck_assert_uint_lt(memory, 1000 * 80);
}
END_TEST

START_TEST(other_types)
{
    struct zset_entry entry = {bytes_of("m"), 1};
    struct zset_change change = {.entries = &entry, .count = 1};
    set_text(keys, "z", bytes_of("text"), 0);
    ck_assert_int_eq(keyspace_zset_add(keys, name, hash, &change, NULL), TORC_ETYPE);
    assert_holds(find_text(keys, "z"), bytes_of("text"));
    struct zset_large *set = zset_large_create();
    ck_assert_ptr_nonnull(set);
    ck_assert_int_eq(zset_large_put(set, entry), 0);
    ck_assert_int_eq(zset_large_arrange(set), 0);
    ck_assert_int_eq(keyspace_zset_store(keys, name, hash, set, NULL), 0);
    ck_assert_str_eq(entries(), "m:1");
    add_numbers(0, 1000);
    set_text(keys, "z", bytes_of("short"), 0);
    ck_assert_uint_lt(keyspace_memory(keys), 500);
    keyspace_clear(keys);
    add_numbers(0, 1000); /* what store_destroy does not free a sanitizer finds */
}
END_TEST

/* The allocator usually hands out the block that was freed last. */
START_TEST(the_largest_member_is_not_that_of_an_earlier_set)
{
    const char *const names[] = {"a member that is longer than the next one", "short"};
    for (size_t i = 0; i < 2; i++) {
        struct zset_large *set = zset_large_create();
        ck_assert_ptr_nonnull(set);
        ck_assert_int_eq(zset_large_put(set, (struct zset_entry){bytes_of(names[i]), 1}), 0);
        ck_assert_uint_eq(set->largest, zset_entry_size(bytes_of(names[i])));
        zset_large_destroy(set);
    }
}
END_TEST

static void visit(void *context, struct bytes member, struct bytes score)
{
    size_t *visits = context;
    ck_assert_uint_eq(member.size, 13);
    size_t number = strtoul(member.data + 7, NULL, 10);
    ck_assert(zset_held_score(score) == (double)(number * 7919 % 100003));
    visits[number]++;
}

START_TEST(scans_visit_all)
{
    static size_t visits[1000];
    add_numbers(0, 100);
    ck_assert_uint_eq(zset_scan(keyspace_find(keys, name, hash), 0, 10, visit, visits), 0);
    add_numbers(100, 900);
    uint64_t cursor = 0;
    size_t steps = 0;
    do {
        cursor = zset_scan(keyspace_find(keys, name, hash), cursor, 10, visit, visits);
        steps++;
    } while (cursor != 0);
    for (size_t i = 0; i < 1000; i++) {
        ck_assert_uint_eq(visits[i], i < 100 ? 2 : 1);
    }
    ck_assert_uint_gt(steps, 50);
}
END_TEST

START_TEST(too_large_a_set_is_refused)
{
#ifdef TORC_TINY_LIMITS /* else it takes half a gigabyte to get there */
    char *text = calloc(1, CONTAINER_SIZE_MAX);
    ck_assert_ptr_nonnull(text);
    struct zset_entry both[2] = {{bytes_of("short"), 1}, {{text, CONTAINER_SIZE_MAX - 32}, 2}};
    struct zset_change change = {.entries = both, .count = 2};
    add("first", 1);
    ck_assert_int_eq(keyspace_zset_add(keys, name, hash, &change, NULL), TORC_ETOOBIG);
    ck_assert_str_eq(entries(), "first:1");
    both[1].member.size -= 100;
    ck_assert_int_eq(keyspace_zset_add(keys, name, hash, &change, NULL), 0);
    struct buf dump = {0};
    object_dump(keyspace_find(keys, name, hash), &dump);
    ck_assert_uint_le(buf_size(&dump), CONTAINER_SIZE_MAX + 1024);
    ck_assert_int_eq(keyspace_restore(keys, name, hash, buf_bytes(&dump), 0), 0);
    buf_deinit(&dump);
    free(text);
#endif
}
END_TEST

/* ---- the dump ---- */

#define ZERO 0, 0, 0, 0, 0, 0, 0, 0
#define ONE 0, 0, 0, 0, 0, 0, 0xf0, 0x3f
#define ONE_AND_A_HALF 0, 0, 0, 0, 0, 0, 0xf8, 0x3f
#define NOT_A_NUMBER 0, 0, 0, 0, 0, 0, 0xf8, 0x7f

/* The bytes of docs/internals/protocol.md, so that the format cannot change unnoticed. */
START_TEST(the_format_is_the_documented_one)
{
    static const uint8_t body[] = {1, 5, 2, 0, 0, 0, ZERO, 0, ONE_AND_A_HALF, 1, 'a'};
    struct buf dump = {0};
    add("a", 1.5);
    add("", 0);
    object_dump(keyspace_find(keys, name, hash), &dump);
    ck_assert_uint_eq(buf_size(&dump), sizeof(body) + 8);
    ck_assert_mem_eq(buf_head(&dump), body, sizeof(body));
    buf_deinit(&dump);
}
END_TEST

START_TEST(a_dump_does_not_tell_the_form)
{
    struct buf small = {0};
    struct buf large = {0};
    add_numbers(0, 100);
    object_dump(keyspace_find(keys, name, hash), &small);
    add_numbers(100, 100);
    for (size_t i = 100; i < 200; i++) {
        char member[32];
        snprintf(member, sizeof(member), "member:%06zu", i);
        ck_assert(keyspace_zset_remove(keys, name, hash, bytes_of(member)));
    }
    ck_assert_str_eq(object_encoding_name(keyspace_find(keys, name, hash)), "skiplist");
    object_dump(keyspace_find(keys, name, hash), &large);
    ck_assert(bytes_equal(buf_bytes(&small), buf_bytes(&large)));
    buf_deinit(&small);
    buf_deinit(&large);
}
END_TEST

/* Bodies that are wrong although their checksum is right. */
START_TEST(malformed_bodies_are_refused)
{
    static const struct {
        uint8_t body[40];
        size_t size;
        int result;
    } cases[] = {
        {{1, 5}, 2, TORC_ECORRUPT},
        {{1, 5, 0, 0, 0, 0}, 6, TORC_ECORRUPT}, /* an empty set is none */
        {{1, 5, 1, 0, 0, 0}, 6, TORC_ECORRUPT},
        {{1, 5, 1, 0, 0, 0, ONE}, 14, TORC_ECORRUPT},
        {{1, 5, 1, 0, 0, 0, ONE, 1, 'a'}, 16, 0},
        {{1, 5, 1, 0, 0, 0, ONE, 0}, 15, 0},
        {{1, 5, 1, 0, 0, 0, ONE, 1, 'a', 0}, 17, TORC_ECORRUPT},
        {{1, 5, 1, 0, 0, 0, NOT_A_NUMBER, 1, 'a'}, 16, TORC_ECORRUPT},
        {{1, 5, 2, 0, 0, 0, ZERO, 1, 'a', ONE, 1, 'b'}, 26, 0},
        {{1, 5, 2, 0, 0, 0, ONE, 1, 'a', ONE, 1, 'b'}, 26, 0},
        {{1, 5, 2, 0, 0, 0, ONE, 1, 'b', ONE, 1, 'a'}, 26, TORC_ECORRUPT},  /* out of order */
        {{1, 5, 2, 0, 0, 0, ONE, 1, 'a', ZERO, 1, 'b'}, 26, TORC_ECORRUPT}, /* out of order */
        {{1, 5, 2, 0, 0, 0, ONE, 1, 'a', ONE, 1, 'a'}, 26, TORC_ECORRUPT},  /* twice */
        {{1, 5, 2, 0, 0, 0, ZERO, 1, 'a', ONE, 1, 'a'}, 26, TORC_ECORRUPT}, /* twice */
        {{1, 5, 255, 255, 255, 255, ONE, 1, 'a'}, 16, TORC_ECORRUPT},
    };
    struct buf dump = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        buf_reset(&dump, 0);
        buf_append(&dump, cases[i].body, cases[i].size);
        write_u64(&dump, XXH3_64bits(buf_head(&dump), buf_size(&dump)));
        add("left", 1);
        add("alone", 2);
        size_t memory = keyspace_memory(keys);
        int result = keyspace_restore(keys, name, hash, buf_bytes(&dump), 7);
        ck_assert_msg(result == cases[i].result, "case %zu", i);
        const struct object *zset = keyspace_find(keys, name, hash);
        if (result != 0) {
            ck_assert_str_eq(entries(), "left:1 alone:2");
            ck_assert_uint_eq(keyspace_memory(keys), memory);
        } else {
            ck_assert_uint_eq(zset_count(zset), cases[i].body[2]);
            ck_assert_uint_eq(keyspace_expire_at_ms(keys, zset), 7);
        }
        keyspace_clear(keys);
    }
    buf_deinit(&dump);
}
END_TEST

/* A member that comes twice, far enough apart that the order does not show it. */
START_TEST(a_large_dump_with_a_member_twice_is_refused)
{
    struct buf dump = {0};
    add_numbers(0, 1000);
    object_dump(keyspace_find(keys, name, hash), &dump);
    size_t entry = sizeof(double) + 1 + 13;
    char *first = buf_head(&dump) + 6;
    ck_assert_int_eq(keyspace_restore(keys, name, hash, buf_bytes(&dump), 0), 0);
    memcpy(first + 900 * entry + 9, first + 9, 13);
    dump.end -= 8;
    write_u64(&dump, XXH3_64bits(buf_head(&dump), buf_size(&dump)));
    ck_assert_int_eq(keyspace_restore(keys, name, hash, buf_bytes(&dump), 0), TORC_ECORRUPT);
    ck_assert_uint_eq(zset_count(keyspace_find(keys, name, hash)), 1000);
    buf_deinit(&dump);
}
END_TEST

/* ---- against the model ---- */

START_TEST(random_operations_agree_with_the_model)
{
    static const struct {
        size_t universe;
        size_t long_members;
    } worlds[] = {{30, 0}, {130, 0}, {200, 0}, {200, 50}, {1500, 20}};
    struct zset_world *world = calloc(1, sizeof(*world));
    ck_assert_ptr_nonnull(world);
    size_t kind = (size_t)_i % (sizeof(worlds) / sizeof(worlds[0]));
    zset_world_init(world, (uint64_t)_i + 1, keys, worlds[kind].universe,
                    worlds[kind].long_members);
    size_t large = 0;
    for (size_t i = 0; i < 1500; i++) {
        zset_world_step(world, i / 250 % 2 == 0);
        const struct object *zset = zset_of(world);
        large += zset != NULL && object_is_outside(zset) ? 1 : 0;
        if (i % 10 == 0 || world->count < 20) {
            zset_check_world(world);
        }
    }
    ck_assert((large > 100) == (worlds[kind].universe > 150));
    ck_assert_uint_lt(large, 1500);
    zset_world_deinit(world);
    keyspace_clear(keys);
    assert_nothing_is_left(store);
    free(world);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("zset");
    TCase *tests = tcase_create("zset");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 60);
    tcase_add_test(tests, small_sets);
    tcase_add_test(tests, scores_of_all_kinds);
    tcase_add_test(tests, there_is_one_zero);
    tcase_add_test(tests, a_small_set_is_one_allocation_of_little_more_than_its_members);
    tcase_add_test(tests, large_and_small_again);
    tcase_add_test(tests, one_change_may_set_a_member_again_and_again);
    tcase_add_test(tests, a_member_of_a_large_set_takes_little);
    tcase_add_test(tests, other_types);
    tcase_add_test(tests, the_largest_member_is_not_that_of_an_earlier_set);
    tcase_add_test(tests, scans_visit_all);
    tcase_add_test(tests, too_large_a_set_is_refused);
    tcase_add_test(tests, the_format_is_the_documented_one);
    tcase_add_test(tests, a_dump_does_not_tell_the_form);
    tcase_add_test(tests, malformed_bodies_are_refused);
    tcase_add_test(tests, a_large_dump_with_a_member_twice_is_refused);
    tcase_add_loop_test(tests, random_operations_agree_with_the_model, 0, 10);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
