#include "base/error.h"
#include "node/store/freeing.h"
#include "node/store/keys/piece.h"
#include "node/store/types/bloom/bloom.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#include <math.h>

#define KEY BYTES_LITERAL("f")
#define COUNT(array) (int)(sizeof(array) / sizeof(*(array)))

/* Items that differ in few bits, as the ids of an application do. */
static struct item_hash item(uint64_t number)
{
    return filter_hash((struct bytes){(const char *)&number, sizeof(number)});
}

static struct filter *create(struct filter_shape shape)
{
    struct filter *filter = NULL;
    ck_assert_int_eq(filter_create(shape, 0, &filter), TORC_OK);
    ck_assert_int_eq(filter_append(filter, (struct bytes){NULL, filter_size(filter)}), TORC_OK);
    return filter;
}

/* Offers items from *next on, as BF.ADD does, until the filter counts so many. */
static void fill(struct filter *filter, uint64_t count, uint64_t *next)
{
    for (; filter->items < count; ++*next) {
        if (!filter_has(filter, item(*next)) &&
            filter_insert(filter, item(*next), &(struct changed_bits){0}) != TORC_OK) {
            ck_abort();
        }
    }
}

/* The chance that an unknown item finds all its bits set in some layer. */
static double rate_by_bits(const struct filter *filter)
{
    double all_deny = 1;
    for (size_t i = 0; i < filter->layer_count; i++) {
        const struct filter_layer *layer = &filter->layers[i];
        double rate = 1;
        for (size_t slice = 0, bit = (size_t)layer->begin * 8; slice < layer->slice_count;
             slice++) {
            size_t set = 0;
            for (const size_t end = bit + layer->slice_bits; bit < end; bit++) {
                set += (uint8_t)*filter_run(filter, bit / 8, bit / 8 + 1).data >> bit % 8 & 1;
            }
            rate *= (double)set / layer->slice_bits;
        }
        all_deny *= 1 - rate;
    }
    return 1 - all_deny;
}

/* In each case the last layer is full, which is when the rate is highest. A rate that is a power of
 * two leaves no margin from rounding. */
static const struct {
    struct filter_shape shape;
    uint64_t items;
    unsigned filters;
} promises[] = {
    {{1, 0.01, 0}, 1, 200},           {{2, 0.25, 0}, 2, 200},        {{3, 0.5, 0}, 3, 200},
    {{10, 0.125, 0}, 10, 200},        {{50, 1. / 64, 0}, 50, 200},   {{300, 1. / 128, 0}, 300, 50},
    {{20000, 0.5, 0}, 20000, 1},      {{20000, 0.25, 0}, 20000, 1},  {{20000, 0.9, 0}, 20000, 1},
    {{50000, 1. / 256, 0}, 50000, 1}, {{20000, 0.001, 0}, 20000, 1}, {{1, 0.01, 2}, 32767, 1},
    {{100, 0.01, 2}, 25500, 1},       {{100, 0.5, 2}, 25500, 1},     {{1, 0.01, 1}, 100, 4},
    {{2, 0.125, 1}, 100, 20},         {{100, 1. / 32, 1}, 5000, 1},  {{7, 0.001, 30}, 6517, 1},
};

START_TEST(the_rate_of_false_positives_keeps_the_promise)
{
    const unsigned probes = 100000 / promises[_i].filters;
    const double promised = promises[_i].shape.error_rate;
    double wrong = 0, expected = 0;
    uint64_t next = 0;
    for (unsigned round = 0; round < promises[_i].filters; round++) {
        struct filter *filter = create(promises[_i].shape);
        uint64_t added = next, denied = 0;
        fill(filter, promises[_i].items, &next);
        ck_assert_uint_eq(filter->items, filter_last_layer(filter)->items_end);
        for (; added < next; added++) {
            denied += !filter_has(filter, item(added));
        }
        ck_assert_uint_eq(denied, 0);
        for (unsigned i = 0; i < probes; i++) {
            wrong += filter_has(filter, item(next++));
        }
        expected += probes * rate_by_bits(filter);
        filter_destroy(filter);
    }
    const double total = (double)probes * promises[_i].filters;
    /* The layers are large enough, and the hash is as good as random. */
    ck_assert_double_le(expected / total, promised);
    ck_assert_double_le(fabs(wrong - expected), 4 * sqrt(expected) + 1);
    /* A filter whose rate is exactly the promised one measures above it half of the time. */
    ck_assert_double_le(wrong, total * promised + (promised == 0.5 ? 3 * sqrt(total) / 2 : 0));
}
END_TEST

START_TEST(a_filter_is_little_larger_than_theory_demands)
{
    ck_assert_uint_le(filter_size_for((struct filter_shape){1000000, 0.01, 0}, 0), 1270000);
    ck_assert_uint_le(filter_size_for((struct filter_shape){1000000, 0.01, 2}, 0), 1450000);
    ck_assert_uint_le(filter_size_for((struct filter_shape){1000, 0.01, 1}, 1000000), 5000000);
}
END_TEST

/* Stored filters would deny their items if the layers or the hash changed. These bytes were
 * computed from docs/internals/protocol.md. */
START_TEST(the_bits_are_those_of_the_protocol)
{
    const struct bytes expected =
        BYTES_LITERAL("\x56\x5a\x00\x01\x00\x08\x00\x10\x00\x10\x00\x00\x10"
                      "\x20\x00\x40\x00\x00\x00\x08\x00\x00\x01\x00\x01");
    struct filter *filter = create((struct filter_shape){1, 0.01, 9});
    struct changed_bits changed;
    ck_assert_int_eq(filter_insert(filter, filter_hash(BYTES_LITERAL("a")), &changed), TORC_OK);
    ck_assert_int_eq(filter_insert(filter, filter_hash(BYTES_LITERAL("b")), &changed), TORC_OK);
    ck_assert(bytes_equal(filter_run(filter, 0, filter_size(filter)), expected));
    filter_destroy(filter);
}
END_TEST

START_TEST(growth_ends_at_the_limits)
{
    struct filter *filter = NULL;
    const struct filter_shape shape = {1, 1e-300, 1};
    ck_assert_int_eq(filter_create(shape, FILTER_LAYERS_MAX + 1, &filter), TORC_EINVAL);
    ck_assert_int_eq(filter_create(shape, FILTER_LAYERS_MAX, &filter), TORC_OK);
    ck_assert_int_eq(filter_insert(filter, item(0), &(struct changed_bits){0}), TORC_ETOOBIG);
    ck_assert_uint_eq(filter->layers[0].slice_count, FILTER_SLICES_MAX);
    filter_destroy(filter);
    ck_assert_int_eq(filter_create((struct filter_shape){300000000, 0.01, 2}, 300000000, &filter),
                     TORC_OK);
    ck_assert_int_eq(filter_insert(filter, item(0), &(struct changed_bits){0}), TORC_ETOOBIG);
    filter_destroy(filter);
    const struct filter_shape invalid[] = {{0, 0.1, 2},
                                           {UINT64_MAX, 0.1, 2},
                                           {UINT32_MAX, 0.9, 0},
                                           {1, 0, 2},
                                           {1, 1, 2},
                                           {1, NAN, 2},
                                           {1, 0.1, FILTER_EXPANSION_MAX + 1}};
    for (int i = 0; i < COUNT(invalid); i++) {
        ck_assert_uint_eq(filter_size_for(invalid[i], 0), 0);
    }
}
END_TEST

START_TEST(a_large_filter_is_freed_in_steps)
{
    struct filter *filter = create((struct filter_shape){3000000, 0.01, 2});
    size_t left = filter->memory;
    for (bool more = true; more;) {
        struct freeing step = {.budget = 20};
        more = filter_free_some(filter, &step);
        ck_assert_uint_le(step.bytes, 3 * FILTER_PAGE_SIZE);
        left -= step.bytes;
    }
    ck_assert_uint_eq(left, 0);
}
END_TEST

/* ---- in a keyspace ---- */

static const struct object *object_in(struct keyspace *keys)
{
    return keyspace_find(keys, KEY, key_hash(KEY));
}

static void insert(struct keyspace *keys, uint64_t first, uint64_t count)
{
    for (uint64_t i = first; i < first + count; i++) {
        if (keyspace_bloom_insert(keys, object_in(keys), key_hash(KEY), item(i)) != TORC_OK) {
            ck_abort();
        }
    }
}

/* The receiver gets every insertion, and the sender gains layers while it sends. */
START_TEST(pieces_bring_a_filter_that_keeps_growing)
{
    struct store *store = store_create();
    struct keyspace *from = store_keyspace(store, 0), *to = store_keyspace(store, 1);
    const struct bytes effect[] = {BYTES_LITERAL("torc.bfinsert"), KEY, BYTES_LITERAL("")};
    ck_assert_int_eq(
        keyspace_bloom_create(from, KEY, key_hash(KEY), (struct filter_shape){20000, 0.01, 2}), 0);
    insert(from, 0, 19000);
    uint64_t cursor = 0, next = 19000;
    do {
        struct buf piece = {0};
        const bool first = cursor == 0;
        cursor = object_piece(object_in(from), cursor, 9001, &piece);
        ck_assert_int_eq(keyspace_add_piece(to, KEY, key_hash(KEY), buf_bytes(&piece), 0, first),
                         0);
        buf_deinit(&piece);
        ck_assert_int_eq(piece_effect(object_in(from), effect, 3, &cursor), PIECE_EFFECT_FORWARD);
        /* A filter that always grew by more than a piece would never arrive. */
        const uint64_t count = next < 64000 ? 5000 : 500;
        insert(from, next, count);
        insert(to, next, count);
        next += count;
    } while (cursor != 0);
    ck_assert_uint_ge(object_filter(object_in(to))->layer_count, 3);
    ck_assert(filter_is_complete(object_filter(object_in(to))));
    ck_assert_uint_eq(object_digest(object_in(from), 0), object_digest(object_in(to), 0));
    store_destroy(store);
}
END_TEST

START_TEST(digests_cover_a_large_filter_in_small_parts)
{
    struct store *store = store_create();
    struct keyspace *keys[] = {store_keyspace(store, 0), store_keyspace(store, 1)};
    for (size_t i = 0; i < 2; i++) {
        const struct filter_shape shape = {2000000, 0.5, 0}; /* an item has one bit */
        ck_assert_int_eq(keyspace_bloom_create(keys[i], KEY, key_hash(KEY), shape), 0);
        insert(keys[i], i, 1);
    }
    struct digest_place from = {0};
    unsigned parts = 0, differing = 0;
    do {
        const struct digest_place to = keyspace_digest_end(keys[0], from, 10000);
        struct keyspace_digest digests[2];
        keyspace_digest_range(keys[0], from, to, &digests[0]);
        keyspace_digest_range(keys[1], from, to, &digests[1]);
        differing += digests[0].sum != digests[1].sum;
        parts++;
        from = to;
    } while (from.key != 0 || from.part != 0);
    ck_assert_uint_ge(parts, 50);
    ck_assert_uint_eq(differing, 2);
    store_destroy(store);
}
END_TEST

START_TEST(undo_takes_back_bits_and_layers)
{
    struct store *store = store_create();
    struct keyspace *keys = store_keyspace(store, 0);
    ck_assert_int_eq(
        keyspace_bloom_create(keys, KEY, key_hash(KEY), (struct filter_shape){20, 0.01, 100}), 0);
    insert(keys, 0, 15);
    const uint64_t digest = object_digest(object_in(keys), 0);
    ck_assert_int_eq(keyspace_journal_begin(keys), 0);
    insert(keys, 15, 2100);
    ck_assert_uint_eq(object_filter(object_in(keys))->layer_count, 3);
    keyspace_journal_undo(keys);
    ck_assert_uint_eq(object_digest(object_in(keys), 0), digest);
    ck_assert_uint_eq(object_filter(object_in(keys))->layer_count, 1);
    ck_assert_uint_lt(object_memory(object_in(keys)), 1000);
    ck_assert(keyspace_delete(keys, KEY, key_hash(KEY)));
    ck_assert_uint_eq(keyspace_memory(keys), 0);
    store_destroy(store);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("bloom");
    TCase *tests = tcase_create("bloom");
    tcase_set_timeout(tests, 120);
    tcase_add_loop_test(tests, the_rate_of_false_positives_keeps_the_promise, 0, COUNT(promises));
    tcase_add_test(tests, a_filter_is_little_larger_than_theory_demands);
    tcase_add_test(tests, the_bits_are_those_of_the_protocol);
    tcase_add_test(tests, growth_ends_at_the_limits);
    tcase_add_test(tests, a_large_filter_is_freed_in_steps);
    tcase_add_test(tests, pieces_bring_a_filter_that_keeps_growing);
    tcase_add_test(tests, digests_cover_a_large_filter_in_small_parts);
    tcase_add_test(tests, undo_takes_back_bits_and_layers);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
