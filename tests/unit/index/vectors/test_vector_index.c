/*
 * The index of vectors against a model that computes every distance naively. The allocator is
 * replaced by one that counts bytes and can fail.
 */
#include "base/error.h"
#include "base/prng.h"
#include "node/index/vectors/vector_index.h"
#include "node/index/vectors/vector_index_state.h"
#include "node/store/allocate.h"
#include "tests/unit/store/all_sparse.h"

#include <check.h>
#include <float.h>
#include <malloc.h>
#include <math.h>
#include <stdlib.h>

/* Check's own macros record each success, which is slow. */
#define REQUIRE(condition) ((condition) ? (void)0 : (void)fail_at(__LINE__, #condition))

#define ENTRIES_MAX 4000
#define PER_ENTRY_MAX 3
#define DIMENSIONS_MAX 70
#define K 10
#define TYPES 4

static _Noreturn void fail_at(int line, const char *condition)
{
    ck_abort_msg("line %d: %s", line, condition);
    abort();
}

/* ------------------------------------------------------------------------ the allocator */

static size_t allocations_left = SIZE_MAX;
static size_t allocated;

size_t store_allocated_size(const void *block)
{
    return malloc_usable_size((void *)(size_t)block);
}

void *store_reallocate(void *block, size_t size)
{
    if (allocations_left == 0) {
        return NULL;
    }
    allocations_left--;
    allocated -= store_allocated_size(block);
    void *moved = realloc(block, size);
    REQUIRE(moved != NULL);
    allocated += malloc_usable_size(moved);
    return moved;
}

void *store_allocate(size_t size)
{
    return store_reallocate(NULL, size);
}

void store_release(void *block)
{
    allocated -= store_allocated_size(block);
    free(block);
}

/* ---------------------------------------------------------------------------- the model */

struct point {
    double at[DIMENSIONS_MAX];
};

static struct prng prng;
static struct vector_options options;
static struct vector_index *vectors;
static struct point points[ENTRIES_MAX][PER_ENTRY_MAX];
static size_t point_counts[ENTRIES_MAX];
static struct buf found;
static struct meter meter;

static uint32_t below(uint32_t bound)
{
    return (uint32_t)prng_below(&prng, bound);
}

static void begin(struct vector_options chosen, int seed)
{
    prng_init(&prng, (uint64_t)seed);
    options = chosen;
    memset(point_counts, 0, sizeof point_counts);
    vectors = vector_index_create(&options, (uint64_t)seed);
    REQUIRE(vectors != NULL);
}

static void end(void)
{
    REQUIRE(vector_index_memory(vectors) == allocated);
    vector_index_destroy(vectors);
    buf_deinit(&found);
    buf_init(&found);
    REQUIRE(allocated == 0);
}

static struct vector_options graph_options(enum vector_metric metric, uint32_t dimensions)
{
    return (struct vector_options){.algorithm = VECTOR_HNSW,
                                   .metric = metric,
                                   .dimensions = dimensions,
                                   .m = 8,
                                   .ef_construction = 32,
                                   .ef_runtime = 16};
}

/* Five components are free and the others repeat them, so that a small graph has a good recall. */
static struct point random_point(void)
{
    struct point point = {{0}};
    for (size_t i = 0; i < options.dimensions; i++) {
        double stored;
        vector_set_component(options.type, &stored, 0,
                             i < 5 ? (float)(2 * prng_unit(&prng) - 1) : point.at[i - 5]);
        point.at[i] = vector_component(options.type, &stored, 0);
    }
    return point;
}

/* At an odd address, and borrowed until the next call. */
static struct bytes encode(const struct point *point)
{
    static _Alignas(8) char bytes[1 + sizeof *point];
    for (size_t i = 0; i < options.dimensions; i++) {
        vector_set_component(options.type, bytes + 1, i, point->at[i]);
    }
    return (struct bytes){bytes + 1, vector_size(&options)};
}

static int try_add(uint32_t entry, struct point point)
{
    const int error = vector_index_add(vectors, entry, encode(&point));
    if (error == 0) {
        points[entry][point_counts[entry]++] = point;
    }
    return error;
}

static void add(uint32_t entry, struct point point)
{
    REQUIRE(try_add(entry, point) == 0);
}

static void fill(uint32_t count)
{
    for (uint32_t entry = 0; entry < count; entry++) {
        add(entry, random_point());
    }
}

static void take_out(uint32_t entry)
{
    while (vector_index_remove_one(vectors, entry)) {
    }
    point_counts[entry] = 0;
}

static double naive_distance(const struct point *query, uint32_t entry)
{
    double least = INFINITY;
    for (size_t n = 0; n < point_counts[entry]; n++) {
        double ab = 0, aa = 0, bb = 0;
        for (size_t i = 0; i < options.dimensions; i++) {
            const double a = query->at[i], b = points[entry][n].at[i];
            ab += a * b;
            aa += a * a;
            bb += b * b;
        }
        least = fmin(least, options.metric == VECTOR_L2   ? aa + bb - 2 * ab
                            : options.metric == VECTOR_IP ? 1 - ab
                            : aa * bb == 0                ? 1
                                                          : 1 - ab / sqrt(aa * bb));
    }
    return least;
}

static bool is_multiple(void *context, uint32_t entry)
{
    return entry % *(const uint32_t *)context == 0;
}

static bool is_higher(void *context, uint32_t a, uint32_t b)
{
    (void)context;
    return a > b;
}

static int try_search(const struct point *query, struct vector_search search)
{
    buf_reset(&found, SIZE_MAX);
    meter = METER_UNLIMITED;
    search.vector = encode(query);
    search.meter = search.meter != NULL ? search.meter : &meter;
    return vector_index_search(vectors, &search, &found);
}

static size_t found_count(void)
{
    return buf_size(&found) / sizeof(struct vector_neighbour);
}

static struct vector_neighbour found_at(size_t index)
{
    REQUIRE(index < found_count());
    return ((const struct vector_neighbour *)(const void *)buf_head(&found))[index];
}

static int compare_numbers(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

/* Checks all that HNSW promises too. Returns how many of the true neighbours are missing. */
static size_t misses_of(const struct point *query, struct vector_search search)
{
    REQUIRE(try_search(query, search) == 0);
    const double tolerance = options.type == VECTOR_FLOAT64 ? 1e-12 : 1e-4;
    bool passes[ENTRIES_MAX];
    size_t passing = 0;
    memset(passes, !search.has_candidates, sizeof passes);
    for (size_t i = 0; i < search.candidate_count; i++) {
        passes[search.candidates[i]] = true;
    }
    for (uint32_t entry = 0; entry < ENTRIES_MAX; entry++) {
        passes[entry] = passes[entry] && point_counts[entry] > 0 &&
                        (search.admits == NULL || search.admits(search.context, entry));
        passing += passes[entry] ? 1 : 0;
    }
    REQUIRE(search.by_radius || found_count() == (search.k < passing ? search.k : passing));

    struct vector_neighbour last = {.distance = -INFINITY};
    for (size_t i = 0; i < found_count(); last = found_at(i++)) {
        const struct vector_neighbour next = found_at(i);
        REQUIRE(passes[next.entry]);
        passes[next.entry] = false;
        REQUIRE(fabs(next.distance - naive_distance(query, next.entry)) < tolerance);
        REQUIRE(next.distance >= last.distance);
        REQUIRE(next.distance > last.distance ||
                (next.entry < last.entry) == (search.precedes != NULL));
    }
    REQUIRE(!search.by_radius || last.distance < search.radius + tolerance);

    const double limit = (search.by_radius ? search.radius : last.distance) - tolerance;
    double missing[ENTRIES_MAX];
    size_t count = 0;
    for (uint32_t entry = 0; entry < ENTRIES_MAX; entry++) {
        missing[count] = passes[entry] ? naive_distance(query, entry) : INFINITY;
        count += missing[count] < limit ? 1 : 0;
    }
    if (search.by_radius) {
        return count;
    }
    /* The nearest missing entry displaces the farthest result, and so on. */
    qsort(missing, count, sizeof *missing, compare_numbers);
    size_t misses = 0;
    while (misses < count && misses < search.k &&
           missing[misses] < found_at(search.k - 1 - misses).distance) {
        misses++;
    }
    return misses;
}

/* The share of the true neighbours that is found. */
static double recall_of(struct vector_search search, size_t queries)
{
    size_t misses = 0;
    for (size_t i = 0; i < queries; i++) {
        const struct point query = random_point();
        misses += misses_of(&query, search);
    }
    return 1 - (double)misses / (double)(queries * search.k);
}

static void check_links(struct stored_vector *vertex, unsigned layer)
{
    const struct links *links = graph_links(vertex, layer);
    REQUIRE(links->out_count <= (layer == 0 ? 2 : 1) * options.m);
    for (size_t i = 0; i < links->out_count; i++) {
        const struct near_vector link = links->out[i];
        REQUIRE(link.vector->is_vertex && link.vector->top_layer >= layer);
        REQUIRE(link.distance == stored_vector_distance(&vectors->space, vertex, link.vector));
        REQUIRE(i == 0 || links->out[i - 1].distance <= link.distance);
        const struct links *target = graph_links(link.vector, layer);
        size_t back = 0;
        for (size_t j = 0; j < target->in_count; j++) {
            back += target->in[j] == vertex ? 1 : 0;
        }
        REQUIRE(back == 1);
    }
}

static void check_graph(void)
{
    size_t count = 0, in = 0, out = 0;
    for (unsigned top = 0; top < GRAPH_LAYERS_MAX; top++) {
        for (struct stored_vector *vertex = vectors->graph.vertices[top]; vertex != NULL;
             vertex = vertex->next_vertex) {
            REQUIRE(vertex->is_vertex && vertex->top_layer == top);
            for (unsigned layer = 0; layer <= top; layer++) {
                check_links(vertex, layer);
                in += graph_links(vertex, layer)->in_count;
                out += graph_links(vertex, layer)->out_count;
            }
            count++;
            for (const struct stored_vector *twin = vertex->next_twin; twin != vertex;
                 twin = twin->next_twin) {
                REQUIRE(!twin->is_vertex && twin->next_twin->previous_twin == twin);
                count++;
            }
        }
    }
    REQUIRE(in == out);
    REQUIRE(count == (options.algorithm == VECTOR_HNSW ? vectors->vector_count : 0));
    REQUIRE(vector_index_memory(vectors) == allocated);
}

/* ---------------------------------------------------------------------------- distances */

START_TEST(all_processors_compute_the_same_bits)
{
    prng_init(&prng, 1);
    char components[2][320 * sizeof(double)];
    int8_t codes[2][320];
    for (size_t round = 0; round < 200; round++) {
        const size_t blocks = 1 + below(10);
        const enum vector_type type = round % TYPES;
        int32_t expected = 0;
        for (size_t i = 0; i < 320; i++) {
            for (size_t side = 0; side < 2; side++) {
                vector_set_component(type, components[side], i, prng_unit(&prng) - 0.5);
                codes[side][i] = (int8_t)(round < 2 ? -127 : (int)below(255) - 127);
            }
            expected += i < blocks * KERNEL_CODE_BLOCK ? codes[0][i] * codes[1][i] : 0;
        }
        const struct operand a = {components[0], 0.3F}, b = {components[1], 0.7F};
        const size_t size =
            (vector_type_is_short(type) ? (blocks + 1) / 2 : blocks) * KERNEL_COMPONENT_BLOCK;
        const struct kernels portable = kernels_for(VECTOR_PORTABLE, type);
        for (enum vector_path path = VECTOR_PORTABLE; path <= vector_best(); path++) {
            const struct kernels other = kernels_for(path, type);
            REQUIRE(other.products(a, b, size) == portable.products(a, b, size));
            REQUIRE(other.squares(a, b, size) == portable.squares(a, b, size));
            REQUIRE(other.code_products(codes[0], codes[1], blocks * KERNEL_CODE_BLOCK) ==
                    expected);
        }
    }
}
END_TEST

/* Whole numbers up to 127 have a sketch without error, so only the slack covers the rounding. */
START_TEST(sketches_bound_the_distance)
{
    begin((struct vector_options){.type = (unsigned)_i % TYPES,
                                  .metric = (unsigned)_i / TYPES,
                                  .dimensions = DIMENSIONS_MAX},
          _i);
    for (size_t round = 0; round < 2000; round++) {
        const double power = options.type == VECTOR_FLOAT16 ? below(12) - 9.0 : below(70) - 35.0;
        const double unit = round % 2 == 0 ? 0.3 : pow(10, power);
        const bool whole = below(2) == 0;
        struct point point;
        struct stored_vector *pair[2];
        for (size_t side = 0; side < 2; side++) {
            const size_t changed = side == 0 || below(2) == 0 ? DIMENSIONS_MAX : below(3);
            for (size_t i = 0; i < changed; i++) {
                point.at[i] = unit * (below(254) - 127.0 + (whole ? 0 : prng_unit(&prng)));
            }
            point.at[9] = 127 * unit;
            pair[side] = stored_vector_create(&vectors->space, encode(&point), &vectors->memory);
        }
        const struct distance_bounds bounds =
            stored_vector_bounds(&vectors->space, pair[0], pair[1]);
        const double distance = stored_vector_distance(&vectors->space, pair[0], pair[1]);
        REQUIRE(bounds.least <= distance && distance <= bounds.most);
        REQUIRE(unit != 0.3 ||
                bounds.most - bounds.least < (options.metric == VECTOR_COSINE ? 0.04 : 2000));
        stored_vector_destroy(pair[0], &vectors->memory);
        stored_vector_destroy(pair[1], &vectors->memory);
    }
    end();
}
END_TEST

START_TEST(what_is_no_vector_is_refused)
{
    begin((struct vector_options){.type = (unsigned)_i, .dimensions = 3}, 0);
    const double wrong[] = {NAN, INFINITY, -INFINITY};
    for (size_t i = 0; i < 3; i++) {
        const struct point point = {{1, 2, wrong[i]}};
        REQUIRE(try_add(0, point) == TORC_EINVAL);
        REQUIRE(try_search(&point, (struct vector_search){.k = 1}) == TORC_EINVAL);
    }
    REQUIRE(vector_index_add(vectors, 0, BYTES_LITERAL("12345678")) == TORC_EINVAL);
    REQUIRE(vector_index_add(vectors, 0, (struct bytes){0}) == TORC_EINVAL);
    REQUIRE(vectors->vector_count == 0);
    end();
}
END_TEST

START_TEST(extreme_vectors_have_distances)
{
    static const double huge_of[] = {FLT_MAX, DBL_MAX, 65504, 0x1.fep127};
    static const double tiny_of[] = {FLT_TRUE_MIN, DBL_TRUE_MIN, 0x1p-24, 0x1p-133};
    static const double expected[3][4] = {
        [VECTOR_L2] = {INFINITY, 0, INFINITY, INFINITY},
        [VECTOR_IP] = {1, INFINITY, INFINITY, 1},
        [VECTOR_COSINE] = {1, 0, 2, 1},
    };
    struct vector_options chosen = graph_options((unsigned)_i / TYPES, DIMENSIONS_MAX);
    chosen.type = (unsigned)_i % TYPES;
    begin(chosen, 0);
    const double huge = huge_of[options.type], tiny = tiny_of[options.type];
    const struct point all[] = {{{0}}, {{huge, 0}}, {{-huge, 0}}, {{0, tiny}}};
    for (uint32_t entry = 0; entry < 4; entry++) {
        add(entry, all[entry]);
    }
    REQUIRE(try_search(&all[1], (struct vector_search){.k = SIZE_MAX}) == 0);
    for (size_t i = 0; i < 4; i++) {
        const struct vector_neighbour hit = found_at(i);
        const double distance = options.type == VECTOR_FLOAT16 /* a float holds all of these */
                                    ? (float)naive_distance(&all[1], hit.entry)
                                    : expected[options.metric][hit.entry];
        REQUIRE(hit.distance == distance ||
                (vector_type_is_short(options.type) && fabs(hit.distance - distance) < 1e-6));
    }
    check_graph();
    end();
}
END_TEST

START_TEST(a_printed_distance_is_within_itself)
{
    begin((struct vector_options){.dimensions = 1}, 0);
    add(7, (struct point){{0.1}});
    const struct point origin = {{0}};
    const struct vector_search search = {.by_radius = true, .radius = 0.0100000007};
    REQUIRE(try_search(&origin, search) == 0 && found_at(0).distance > search.radius);
    end();
}
END_TEST

/* ----------------------------------------------------------------------------- searches */

static void change_at_random(uint32_t entries)
{
    const uint32_t entry = below(entries), other = below(entries);
    if (point_counts[entry] == PER_ENTRY_MAX || below(3) == 0) {
        take_out(entry);
    } else if (point_counts[other] > 0 && below(3) == 0) {
        add(entry, points[other][0]);
    } else {
        add(entry, below(50) == 0 ? (struct point){{0}} : random_point());
    }
}

START_TEST(small_and_flat_indexes_are_exact)
{
    static const uint32_t dimensions[] = {1, 3, 32, 33, DIMENSIONS_MAX};
    struct vector_options chosen = graph_options((unsigned)_i % 3, dimensions[_i % 5]);
    chosen.type = (unsigned)_i % TYPES;
    chosen.algorithm = (unsigned)_i / (3 * TYPES);
    begin(chosen, _i);
    const uint32_t entries = options.algorithm == VECTOR_FLAT ? 1600 : 200;
    for (size_t round = 0; round < 40; round++) {
        for (size_t i = 0; i < entries / 10; i++) {
            change_at_random(entries);
        }
        uint32_t candidates[700], divisor = 1 + below(4);
        struct vector_search search = {
            .k = below(30),
            .by_radius = below(3) == 0,
            .radius = 3 * prng_unit(&prng),
            .has_candidates = below(2) == 0,
            .candidates = candidates,
            .admits = below(2) == 0 ? is_multiple : NULL,
            .precedes = below(2) == 0 ? is_higher : NULL,
            .context = &divisor,
        };
        search.candidate_count = search.has_candidates ? below(700) : 0;
        for (uint32_t i = 0; i < search.candidate_count; i++) {
            candidates[i] = i * 7 % ENTRIES_MAX;
        }
        const struct point query = random_point();
        REQUIRE(misses_of(&query, search) == 0);
    }
    check_graph();
    for (uint32_t entry = 0; entry < entries; entry++) {
        take_out(entry);
    }
    REQUIRE(vectors->vector_count == 0 && allocated == store_allocated_size(vectors));
    end();
}
END_TEST

START_TEST(the_graph_stays_good_while_vectors_are_replaced)
{
    begin(graph_options((unsigned)_i, _i == VECTOR_L2 ? 40 : 5), _i);
    fill(3000);
    const struct vector_search search = {.k = K};
    REQUIRE(recall_of(search, 40) > 0.95);
    const size_t memory = allocated;
    for (size_t i = 0; i < 3000; i++) {
        const uint32_t entry = below(3000);
        take_out(entry);
        add(entry, random_point());
    }
    check_graph();
    /* IP is no metric: among vectors of different lengths a mended graph is a little worse. */
    REQUIRE(recall_of(search, 40) > (options.metric == VECTOR_IP ? 0.93 : 0.98));
    REQUIRE(INT64_MAX - meter.steps_left < 3000); /* less than a scan */
    REQUIRE(allocated < memory + memory / 5);
    end();
}
END_TEST

START_TEST(the_graph_stays_good_while_it_shrinks)
{
    begin(graph_options(VECTOR_L2, 5), 1);
    fill(ENTRIES_MAX);
    const size_t memory = allocated;
    while (vectors->vector_count > 1200) {
        take_out(below(2) == 0 ? graph_start(&vectors->graph)->entry : below(ENTRIES_MAX));
    }
    check_graph();
    REQUIRE(recall_of((struct vector_search){.k = K}, 40) > 0.95);
    REQUIRE(allocated < memory * 2 / 5);
    end();
}
END_TEST

START_TEST(the_graph_finds_k_entries_behind_any_filter)
{
    begin(graph_options(VECTOR_L2, 5), 2);
    fill(ENTRIES_MAX);
    uint32_t divisors[] = {2, 3, 30, 300, 1000};
    uint32_t candidates[ENTRIES_MAX];
    for (size_t i = 0; i < 5; i++) {
        const struct vector_search admitted = {
            .k = K, .admits = is_multiple, .context = &divisors[i]};
        struct vector_search listed = {.k = K, .has_candidates = true, .candidates = candidates};
        for (uint32_t entry = 1; entry < ENTRIES_MAX; entry += divisors[i]) {
            candidates[listed.candidate_count++] = entry;
        }
        REQUIRE(recall_of(admitted, 10) >= (divisors[i] < 30 ? 0.95 : 1));
        REQUIRE(recall_of(listed, 10) >= (divisors[i] < 30 ? 0.95 : 1));
    }
    const struct point query = random_point();
    REQUIRE(misses_of(&query, (struct vector_search){.k = ENTRIES_MAX}) == 0);
    REQUIRE(misses_of(&query, (struct vector_search){.by_radius = true, .radius = 1}) == 0);
    REQUIRE(found_count() > K);
    end();
}
END_TEST

START_TEST(equal_vectors_are_all_found_and_trap_no_search)
{
    begin(graph_options(VECTOR_L2, 5), 3);
    const struct point common = random_point();
    for (uint32_t entry = 0; entry < ENTRIES_MAX; entry++) {
        add(entry, entry % 2 == 0 ? common : random_point());
    }
    for (uint32_t entry = 0; entry < 100; entry++) {
        take_out(entry);
    }
    check_graph();
    REQUIRE(recall_of((struct vector_search){.k = K}, 40) > 0.95);
    uint32_t divisor = 3;
    const struct vector_search search = {
        .k = K, .admits = is_multiple, .precedes = is_higher, .context = &divisor};
    REQUIRE(misses_of(&common, search) == 0);
    REQUIRE(found_at(0).entry == 3996 && found_at(K - 1).entry == 3996 - 6 * (K - 1));
    end();
}
END_TEST

START_TEST(vectors_and_their_links_can_be_moved)
{
    struct vector_options chosen = graph_options(VECTOR_L2, _i % 2 == 0 ? 5 : 40);
    chosen.algorithm = _i < 2 ? VECTOR_HNSW : VECTOR_FLAT;
    begin(chosen, _i);
    fill(1500);
    for (uint32_t entry = 0; entry < 1500; entry += 3) {
        add(entry, points[below(30)][0]); /* a second vector, which is a twin */
    }
    size_t moved = 0;
    for (uint32_t entry = 0; entry < ENTRIES_MAX; entry++) {
        moves_fail = below(10) == 0;
        vector_index_compact(vectors, entry, &moved);
    }
    moves_fail = false;
    REQUIRE(moved > 1500);
    check_graph();
    REQUIRE(recall_of((struct vector_search){.k = K}, 20) > 0.95);
    for (uint32_t entry = 0; entry < 1500; entry += 2) {
        take_out(entry);
    }
    check_graph();
    end();
}
END_TEST

START_TEST(an_entry_with_several_vectors_is_found_once)
{
    begin(graph_options(VECTOR_L2, 5), 4);
    for (uint32_t entry = 0; entry < 2000; entry++) {
        struct point point = random_point();
        for (size_t i = 0; i < PER_ENTRY_MAX; i++) {
            point.at[i] = (float)(point.at[i] + 0.01);
            add(entry, point);
        }
    }
    REQUIRE(recall_of((struct vector_search){.k = K, .ef = K}, 40) > 0.9);
    end();
}
END_TEST

/* With IP all vertices want links to the few longest vectors, which take only so many. */
START_TEST(the_links_to_one_vertex_are_limited)
{
    begin(graph_options(VECTOR_IP, 2), 8);
    for (uint32_t entry = 0; entry < 1500; entry++) {
        const double length = entry % 500 == 499 ? entry : 1;
        add(entry, (struct point){{(float)(length * (1 + prng_unit(&prng))), length}});
    }
    check_graph();
    REQUIRE(entry_table_first(&vectors->table, 499)->lowest.in_count == 128 + 4 * options.m);
    REQUIRE(try_search(&points[0][0], (struct vector_search){.k = 1}) == 0);
    REQUIRE(found_at(0).entry == 1499);
    end();
}
END_TEST

/* With a small M, pruning can take the last link to a vertex. */
START_TEST(pruned_vertices_stay_within_reach)
{
    struct vector_options chosen = graph_options(VECTOR_L2, 5);
    chosen.m = 3;
    begin(chosen, 10);
    fill(2000);
    size_t unreachable = 0;
    for (uint32_t entry = 0; entry < 2000; entry++) {
        unreachable += entry_table_first(&vectors->table, entry)->lowest.in_count == 0 ? 1 : 0;
    }
    REQUIRE(unreachable == 0);
    end();
}
END_TEST

START_TEST(an_index_without_its_graph_is_flat)
{
    begin(graph_options(VECTOR_L2, 5), 9);
    fill(1500);
    add(1500, points[0][0]);
    vector_index_abandon_graph(vectors);
    for (size_t i = 0; i < 500; i++) {
        change_at_random(1501);
    }
    REQUIRE(recall_of((struct vector_search){.k = K}, 5) == 1);
    end();
}
END_TEST

/* ----------------------------------------------------------------------------- failures */

START_TEST(refused_work_and_lack_of_memory_end_a_search)
{
    struct vector_options chosen = graph_options(VECTOR_COSINE, 40);
    chosen.algorithm = (unsigned)_i;
    begin(chosen, 5);
    fill(1200);
    const struct point query = random_point();
    for (int64_t steps = 0;; steps += 1 + steps / 4) {
        struct meter little = {.steps_left = steps};
        const int error = try_search(&query, (struct vector_search){.k = K, .meter = &little});
        if (error == 0) {
            REQUIRE(steps > 100);
            break;
        }
        REQUIRE(error == TORC_ETOOBIG && found_count() == 0);
    }
    int error = TORC_ENOMEM;
    for (size_t allowed = 0; error != 0; allowed++) {
        REQUIRE(error == TORC_ENOMEM);
        allocations_left = allowed;
        error = try_search(&query, (struct vector_search){.k = K});
        REQUIRE(found_count() == (error == 0 ? K : 0));
        REQUIRE(vector_index_memory(vectors) == allocated);
    }
    allocations_left = SIZE_MAX;
    end();
}
END_TEST

START_TEST(lack_of_memory_leaves_the_index_consistent)
{
    struct vector_options chosen = graph_options(VECTOR_L2, 40);
    chosen.algorithm = (unsigned)_i;
    begin(chosen, 6);
    size_t count = 0, failures = 0;
    for (size_t round = 0; round < 3000; round++) {
        const uint32_t entry = below(200) * 11;
        allocations_left = below(20);
        if (point_counts[entry] == PER_ENTRY_MAX || below(5) == 0) {
            count -= point_counts[entry];
            take_out(entry);
        } else {
            const int error = try_add(entry, random_point());
            REQUIRE(error == 0 || error == TORC_ENOMEM);
            count += error == 0 ? 1 : 0;
            failures += error == 0 ? 0 : 1;
        }
        REQUIRE(vectors->vector_count == count);
        REQUIRE(vector_index_memory(vectors) == allocated);
    }
    allocations_left = SIZE_MAX;
    REQUIRE(failures > 100 && count > 100);
    check_graph();
    REQUIRE(recall_of((struct vector_search){.k = 200}, 3) == 1);
    end();
}
END_TEST

/* The second index lies elsewhere in memory. The steps of a search depend on every link it sees. */
START_TEST(the_same_seed_gives_the_same_graph)
{
    int64_t steps_left[2];
    for (size_t run = 0; run < 2; run++) {
        begin(graph_options(VECTOR_L2, 5), 7);
        fill(1500);
        for (size_t i = 0; i < 500; i++) {
            change_at_random(1500);
        }
        const struct point query = random_point();
        REQUIRE(try_search(&query, (struct vector_search){.k = K}) == 0);
        steps_left[run] = meter.steps_left;
        end();
    }
    REQUIRE(steps_left[0] == steps_left[1]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("vector_index");
    TCase *tests = tcase_create("vector_index");
    tcase_set_timeout(tests, 120);
    tcase_add_test(tests, all_processors_compute_the_same_bits);
    tcase_add_loop_test(tests, sketches_bound_the_distance, 0, 3 * TYPES);
    tcase_add_loop_test(tests, what_is_no_vector_is_refused, 0, TYPES);
    tcase_add_loop_test(tests, extreme_vectors_have_distances, 0, 3 * TYPES);
    tcase_add_test(tests, a_printed_distance_is_within_itself);
    tcase_add_loop_test(tests, small_and_flat_indexes_are_exact, 0, 6 * TYPES);
    tcase_add_loop_test(tests, the_graph_stays_good_while_vectors_are_replaced, 0, 3);
    tcase_add_test(tests, the_graph_stays_good_while_it_shrinks);
    tcase_add_test(tests, the_graph_finds_k_entries_behind_any_filter);
    tcase_add_test(tests, equal_vectors_are_all_found_and_trap_no_search);
    tcase_add_loop_test(tests, vectors_and_their_links_can_be_moved, 0, 4);
    tcase_add_test(tests, an_entry_with_several_vectors_is_found_once);
    tcase_add_test(tests, the_links_to_one_vertex_are_limited);
    tcase_add_test(tests, pruned_vertices_stay_within_reach);
    tcase_add_test(tests, an_index_without_its_graph_is_flat);
    tcase_add_loop_test(tests, refused_work_and_lack_of_memory_end_a_search, 0, 2);
    tcase_add_loop_test(tests, lack_of_memory_leaves_the_index_consistent, 0, 2);
    tcase_add_test(tests, the_same_seed_gives_the_same_graph);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
