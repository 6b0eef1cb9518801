/*
 * Bitmaps, subsequences, HyperLogLogs, geo searches and partial sorting against naive models, on
 * every vector path of this processor. The loop index is the seed; TORC_ROUNDS=n runs more.
 */
#include "node/store/algorithms/bitmap.h"
#include "node/store/algorithms/hyperloglog.h"
#include "node/store/algorithms/partial_sort.h"
#include "node/store/algorithms/subsequence.h"
#include "node/store/types/zset/geo_area.h"

#include <check.h>
#include <stdlib.h>

/* Check's own assertions cost a system call each. */
#define REQUIRE(condition) ((condition) ? (void)0 : ck_abort_msg("%s", #condition))

static struct prng prng;

static size_t below(size_t end)
{
    return (size_t)prng_below(&prng, end);
}

static enum vector_path some_path(void)
{
    return below(2) == 0 ? VECTOR_PORTABLE : vector_best();
}

/* An allocation of exactly that size, so that a sanitizer sees reads past the end. */
static char *random_bytes(size_t size, size_t alphabet)
{
    char *data = malloc(size);
    const size_t first = below(2) * 255;
    for (size_t i = 0; i < size; i++) {
        data[i] = (char)(first + below(alphabet));
    }
    return data;
}

START_TEST(bits_are_counted_and_found)
{
    prng_init(&prng, (uint64_t)_i);
    for (int round = 0; round < 200; round++) {
        const size_t size = 8 + below(round % 2 == 0 ? 20 : 3000);
        char *data = random_bytes(size, below(2) == 0 ? 1 : 256);
        const struct bytes map = {data, size};
        const size_t width = 1 + below(64), at = below(size * 8 - width + 1);
        const uint64_t value = below(SIZE_MAX) >> (64 - width);
        bitmap_write(data, (struct bit_range){at, at + width}, value);
        REQUIRE(bitmap_read(map, (struct bit_range){at, at + width}) == value);
        struct bit_range range = {.end = below(2) == 0 ? size * 8 : below(size * 8)};
        range.first = below(range.end + 1);
        uint64_t ones = 0, first[2] = {range.end, range.end};
        for (uint64_t i = range.end; i-- > range.first;) {
            const unsigned bit = (unsigned)data[i / 8] >> (7 - i % 8) & 1;
            ones += bit;
            first[bit] = i;
        }
        REQUIRE(bitmap_count(some_path(), map, range) == ones);
        REQUIRE(bitmap_find(map, range, false) == first[0]);
        REQUIRE(bitmap_find(map, range, true) == first[1]);
        free(data);
    }
}
END_TEST

START_TEST(each_path_packs_registers_alike)
{
    prng_init(&prng, 1);
    static struct hll_registers registers;
    for (unsigned i = 0; i < HLL_REGISTERS; i++) {
        registers.values[i] = (uint8_t)below(HLL_VALUES);
    }
    for (unsigned path = VECTOR_PORTABLE; path <= vector_best(); path++) {
        char *packed = random_bytes(HLL_PACKED_SIZE, 256);
        hll_pack((enum vector_path)path, &registers, packed);
        for (unsigned i = 0; i < HLL_REGISTERS; i++) {
            REQUIRE(hll_packed_get(packed, i) == registers.values[i]);
        }
        free(packed);
    }
}
END_TEST

static char combined_byte(enum bit_operation operation, const struct bytes *sources, size_t count,
                          size_t at)
{
    unsigned byte = 0;
    for (unsigned bit = 0; bit < 8; bit++) {
        size_t ones = 0;
        bool first = false;
        for (size_t i = 0; i < count; i++) {
            const bool set = at < sources[i].size && ((uint8_t)sources[i].data[at] >> bit & 1) != 0;
            ones += set;
            first = i == 0 ? set : first;
        }
        const bool results[] = {[BIT_AND] = ones == count,       [BIT_OR] = ones > 0,
                                [BIT_XOR] = ones % 2 == 1,       [BIT_NOT] = !first,
                                [BIT_DIFF] = first && ones == 1, [BIT_DIFF1] = !first && ones > 0,
                                [BIT_ANDOR] = first && ones > 1, [BIT_ONE] = ones == 1};
        byte |= (unsigned)results[operation] << bit;
    }
    return (char)byte;
}

START_TEST(bitmaps_are_combined_also_in_place)
{
    prng_init(&prng, (uint64_t)_i);
    for (int round = 0; round < 60; round++) {
        const enum bit_operation operation = (enum bit_operation)below(BIT_ONE + 1);
        const size_t least = bit_operation_compares_first(operation) ? 2 : 1;
        const size_t count = operation == BIT_NOT ? 1 : least + below(5 - least);
        const size_t size = 1 + below(10000);
        char *out = random_bytes(size, 256), *other = random_bytes(size, 256),
             *model = malloc(size);
        struct bytes sources[4];
        for (size_t i = 0; i < count; i++) {
            const size_t skipped = below(size + 1);
            sources[i] = below(3) == 0 ? (struct bytes){out, size}
                                       : (struct bytes){other + skipped, size - skipped};
        }
        for (size_t at = 0; at < size; at++) {
            model[at] = combined_byte(operation, sources, count, at);
        }
        bitmap_combine(some_path(), operation, sources, count, out, size);
        REQUIRE(memcmp(out, model, size) == 0);
        free(out);
        free(other);
        free(model);
    }
}
END_TEST

START_TEST(a_subsequence_is_common_and_longest)
{
    static size_t table[200][200];
    prng_init(&prng, (uint64_t)_i);
    for (int round = 0; round < 60; round++) {
        size_t a_end = below(200), b_end = below(200);
        char *a = random_bytes(a_end, 1 + below(9)), *b = random_bytes(b_end, 1 + below(90));
        for (size_t i = 0; i < a_end; i++) {
            for (size_t j = 0; j < b_end; j++) {
                const size_t up = table[i][j + 1], left = table[i + 1][j];
                table[i + 1][j + 1] = a[i] == b[j] ? table[i][j] + 1 : up > left ? up : left;
            }
        }
        struct subsequence common;
        struct subsequence_match match;
        REQUIRE(subsequence_init(&common, (struct bytes){a, a_end}, (struct bytes){b, b_end}) == 0);
        REQUIRE(common.length == table[a_end][b_end]);
        size_t length = 0;
        for (; subsequence_previous(&common, &match); length += match.size) {
            REQUIRE(match.a_first + match.size <= a_end && match.b_first + match.size <= b_end);
            REQUIRE(memcmp(a + match.a_first, b + match.b_first, match.size) == 0);
            a_end = match.a_first;
            b_end = match.b_first;
        }
        REQUIRE(length == common.length);
        subsequence_deinit(&common);
        free(a);
        free(b);
    }
}
END_TEST

START_TEST(a_draft_keeps_its_registers)
{
    prng_init(&prng, (uint64_t)_i);
    struct hll_registers model = {{0}};
    struct hll_draft draft;
    REQUIRE(hll_draft_init(&draft, BYTES_LITERAL("")) == 0);
    for (size_t step = 0; step < 4000; step++) {
        /* Crowded at first, so that runs are split and joined. */
        const size_t index = HLL_REGISTERS - 1 - below(step < 1000 ? 400 : HLL_REGISTERS);
        const uint8_t value = (uint8_t)(1 + below(step < 1500 || _i % 2 == 0 ? 3 : 51));
        draft.changed = false;
        REQUIRE(hll_draft_raise(&draft, (struct hll_register){(unsigned)index, value}) == 0);
        REQUIRE(draft.changed == (value > model.values[index]));
        model.values[index] = draft.changed ? value : model.values[index];
        if (step % 50 == 49) {
            struct hll_registers stored = {{0}};
            REQUIRE(hll_merge(&stored, hll_draft_bytes(&draft)) == 0);
            REQUIRE(memcmp(&stored, &model, sizeof(model)) == 0);
            REQUIRE(hll_estimate(VECTOR_PORTABLE, &model) == hll_estimate(vector_best(), &model));
        }
    }
    REQUIRE(hll_encoding_of(hll_draft_bytes(&draft)) == HLL_DENSE);
}
END_TEST

START_TEST(any_packed_bytes_are_merged)
{
    prng_init(&prng, (uint64_t)_i);
    struct hll_registers all = {{0}};
    for (int round = 0; round < 8; round++) {
        const struct hll_registers before = all;
        char *packed = random_bytes(HLL_PACKED_SIZE, 256);
        hll_merge_packed(some_path(), &all, packed);
        for (unsigned i = 0; i < HLL_REGISTERS; i++) {
            const unsigned value = hll_packed_get(packed, i);
            REQUIRE(all.values[i] == (value > before.values[i] ? value : before.values[i]));
        }
        free(packed);
    }
    for (int value = 1; value < (int)HLL_VALUES; value++) {
        memset(&all, value, sizeof(all));
        REQUIRE(hll_estimate(some_path(), &all) > 0);
    }
}
END_TEST

/* Crowded around the middle and the edges of the axis, and sometimes exactly there. */
static double some_degrees(double limit)
{
    const double away = below(10) == 0 ? 0 : ldexp((double)below(1000) / 1000, -(int)below(20));
    return (below(2) == 0 ? away : 1 - away) * (below(2) == 0 ? limit : -limit);
}

static struct geo_point some_point(void)
{
    const double longitude = some_degrees(GEO_LONGITUDE_MAX);
    return (struct geo_point){longitude, some_degrees(GEO_LATITUDE_MAX)};
}

static double some_metres(void)
{
    return below(50) == 0 ? INFINITY : ldexp((double)below(50), (int)below(24) - 3);
}

#define POINTS 1500
#define VERTICES_MAX 6

START_TEST(a_search_finds_what_a_full_scan_finds)
{
    prng_init(&prng, (uint64_t)_i);
    struct store *store = store_create();
    const struct bytes key = BYTES_LITERAL("places");
    struct geo_point points[POINTS];
    struct object *zset = NULL;
    for (size_t i = 0; i < POINTS; i++) {
        const struct zset_entry entry = {{(const char *)&i, sizeof(i)},
                                         (double)geohash_encode(geo_cell_of(some_point()))};
        struct zset_change change = {.entries = &entry, .count = 1};
        REQUIRE(keyspace_zset_add(store_keyspace(store, 0), key, key_hash(key), &change, &zset) ==
                0);
        points[i] = geo_cell_centre(geohash_decode(entry.score));
    }
    for (int round = 0; round < 450; round++) {
        struct geo_point vertices[VERTICES_MAX];
        for (size_t i = 0; i < VERTICES_MAX; i++) {
            vertices[i] = some_point();
        }
        struct geo_area area = {.shape = (enum geo_shape)(round % 3), .vertices = vertices};
        area.centre = below(2) == 0 ? some_point() : points[below(POINTS)];
        area.radius_m = some_metres();
        area.width_m = some_metres();
        area.height_m = some_metres();
        area.vertex_count = area.shape == GEO_POLYGON ? 3 + below(VERTICES_MAX - 2) : 0;
        struct buf found = {0};
        unsigned times[POINTS] = {0};
        REQUIRE(
            geo_area_search(&area, zset, (struct geo_limits){SIZE_MAX, &METER_UNLIMITED}, &found));
        const struct geo_match *matches = (const void *)buf_head(&found);
        const size_t count = buf_size(&found) / sizeof(*matches);
        for (size_t i = 0, index; i < count; i++) {
            memcpy(&index, matches[i].entry.member.data, sizeof(index));
            times[index]++;
        }
        for (size_t i = 0; i < POINTS; i++) {
            double distance_m;
            REQUIRE(times[i] == geo_area_contains(&area, points[i], &distance_m));
        }
        struct meter short_meter = {.steps_left = (int64_t)count * METER_MEMBER_STEPS - 1};
        REQUIRE(count == 0 ||
                !geo_area_search(&area, zset, (struct geo_limits){SIZE_MAX, &short_meter}, &found));
        buf_deinit(&found);
    }
    store_destroy(store);
}
END_TEST

static int compare_pairs(const void *a, const void *b)
{
    return memcmp(a, b, 2);
}

START_TEST(a_partial_sort_is_the_front_of_a_full_one)
{
    prng_init(&prng, (uint64_t)_i);
    for (int round = 0; round < 200; round++) {
        const size_t count = 1 + below(400), wanted = below(1 + count / (1 + below(20)));
        char *items = random_bytes(2 * count, 30), sorted[2 * 400];
        qsort(memcpy(sorted, items, 2 * count), count, 2, compare_pairs);
        partial_sort(items, count, 2, wanted, compare_pairs);
        REQUIRE(memcmp(items, sorted, 2 * wanted) == 0);
        free(items);
    }
}
END_TEST

int main(void)
{
    const TTest *const all[] = {bits_are_counted_and_found,
                                bitmaps_are_combined_also_in_place,
                                a_subsequence_is_common_and_longest,
                                a_draft_keeps_its_registers,
                                any_packed_bytes_are_merged,
                                each_path_packs_registers_alike,
                                a_search_finds_what_a_full_scan_finds,
                                a_partial_sort_is_the_front_of_a_full_one};
    const char *rounds = getenv("TORC_ROUNDS");
    Suite *suite = suite_create("store/algorithms");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        tcase_add_loop_test(tests, all[i], 0, rounds == NULL ? 2 : atoi(rounds));
    }
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
