/* The index against the naive search of model.h. TORC_ROUNDS=1000 is a long run. */
#include "base/error.h"
#include "node/index/entries/index.h"
#include "node/index/entries/index_prefetch.h"
#include "node/index/entries/index_state.h"
#include "tests/unit/index/entries/allocator.h"
#include "tests/unit/index/entries/model.h"
#include "tests/unit/seeds.h"
#include "tests/unit/store/all_sparse.h"
#include "tests/unit/store/support.h"

static struct index *tested;
static size_t empty_memory;
static struct index_compaction compaction;

static void begin(int seed, size_t key_count)
{
    prng_init(&model.prng, (uint64_t)seed);
    random_schema();
    model.key_count = key_count;
    model.keys = calloc(key_count, sizeof(*model.keys));
    tested = index_create(&model.schema, (uint64_t)seed);
    require(model.keys != NULL && tested != NULL);
    empty_memory = index_memory(tested);
    compaction = (struct index_compaction){0};
}

static void end(void)
{
    index_destroy(tested);
    free(model.keys);
    ck_assert_uint_eq(bytes_in_use, 0);
}

/* The key's document as the feed makes it: an unchanged field has not been analyzed. */
static const struct document *compared(struct key *key)
{
    static struct document document;
    static struct document_field fields[FIELD_COUNT];
    document = key->document;
    document.fields = memcpy(fields, key->fields, sizeof(fields));
    key->key.hint = below(model.key_count + 70); /* mostly wrong */
    (void)index_compare(tested, &key->key, &document);
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        if (fields[i].is_unchanged) {
            fields[i].tags = NULL;
            fields[i].has_sort_value = false;
        }
    }
    return &document;
}

static void put_unsettled(struct key *key)
{
    const int result = index_put(tested, &key->key, compared(key));
    require(result == 0 || (result == TORC_ENOMEM && allocations_left == 0));
    key->exists = result == 0;
}

static void settle(void)
{
    for (unsigned slot; !index_settle(tested, &slot);) {
        require(allocations_left == 0);
        size_t lost = 0;
        for (struct key *key = model.keys; key < model.keys + model.key_count; key++) {
            if (key->exists && key->key.slot == slot &&
                index_find_entry(tested, &key->key) == NULL) {
                key->exists = false;
                lost++;
            }
        }
        require(lost == 1);
    }
}

static void put(struct key *key)
{
    put_unsettled(key);
    settle();
}

static void change_some(size_t count, unsigned removals_in_ten)
{
    for (size_t i = 0; i < count; i++) {
        struct key *key = &model.keys[below(model.key_count)];
        const bool removes = below(10) < removals_in_ten;
        change_key(key);
        index_prefetch(tested, (struct index_key[]){key->key, model.keys[i / 2].key}, 2);
        allocations_left = below(4) == 0 ? below(8) : SIZE_MAX;
        if (removes) {
            require(index_remove(tested, key->key.slot, key->key.name) == key->exists);
            key->exists = false;
        } else {
            put_unsettled(key);
        }
        if (below(20) == 0) {
            settle();
        }
        size_t moved = 0;
        for (uint64_t left = below(6); left > 0; left--) {
            compaction = index_compact(tested, &compaction, &moved) ? compaction
                                                                    : (struct index_compaction){0};
        }
        allocations_left = SIZE_MAX;
        require(index_memory(tested) == bytes_in_use);
    }
    settle();
}

/* ---- searches ---- */

static double expected_distance(const struct key *key, size_t position)
{
    const struct query_node *range = model.yielding[position];
    if (range == NULL) {
        return naive_distance(key, model.query.knn_field, model.query.knn.vector);
    }
    return naive_matches(range, key) ? naive_distance(key, range->field, range->vector.vector)
                                     : NAN;
}

static struct hit expected_hit(const struct key *key, const struct index_search *search)
{
    struct hit hit = {.key = key->key.name, .slot = key->key.slot, .score = model.schema.score};
    const size_t at = search->order.position;
    hit.sort.kind = SORT_VALUE_MISSING;
    if (search->statistics != NULL && naive_ranks(model.query.root)) {
        hit.score *= naive_score(model.query.root, key);
    }
    if (model.query.has_knn) {
        hit.nearness = expected_distance(key, model.query.knn.distance);
    }
    if (search->order.kind == HITS_BY_DISTANCE && !isnan(expected_distance(key, at))) {
        hit.sort = (struct sort_value){SORT_VALUE_NUMBER, expected_distance(key, at), {0}};
    } else if (search->order.kind == HITS_BY_FIELD && key->fields[at].has_sort_value) {
        hit.sort = model.fields[at].type == FIELD_NUMERIC
                       ? (struct sort_value){SORT_VALUE_NUMBER, key->fields[at].sort_number, {0}}
                       : (struct sort_value){SORT_VALUE_TEXT, 0, key->fields[at].sort_text};
    }
    return hit;
}

static bool is_match(const struct key *key)
{
    return is_document(key) && naive_matches(model.query.root, key) &&
           (!model.query.has_knn || !isnan(expected_distance(key, model.query.knn.distance)));
}

static const struct key *key_of(struct bytes name, unsigned slot)
{
    size_t number = 0;
    for (size_t i = 0; i < name.size; i++) {
        number = number * 10 + (size_t)(name.data[i] - '0');
    }
    const struct key *key = &model.keys[2 * number + (slot > SLOT_COUNT / 2)];
    require(key->key.slot == slot);
    return key;
}

static int compare(const struct index_search *search, const struct hit *a, const struct hit *b)
{
    return model.query.has_knn ? hit_compare_nearness(a, b) : hit_compare(&search->order, a, b);
}

static void check_hit(const struct index_search *search, const struct hit *hit)
{
    const struct key *key = key_of(hit->key, hit->slot);
    require(is_match(key));
    const struct hit expected = expected_hit(key, search);
    require(fabs(hit->score - expected.score) < 1e-9);
    require(hit->nearness == expected.nearness && hit->sort.kind == expected.sort.kind);
    require(hit->sort.number == expected.sort.number);
    require(bytes_equal(hit->sort.text, expected.sort.text));
    for (size_t i = 0; i < model.query.distance_count; i++) {
        const double distance = expected_distance(key, i);
        require(hit->distances[i] == distance || (isnan(distance) && isnan(hit->distances[i])));
    }
}

/* The hits are right and distinct, and no other match comes before the last hit in the order. */
static void check_hits(const struct index_search *search, const struct hits *hits)
{
    const bool sorted = model.query.has_knn || search->order.kind != HITS_UNORDERED;
    bool *is_hit = calloc(model.key_count, sizeof(bool));
    require(is_hit != NULL);
    const struct hit *last = NULL;
    for (size_t i = 0; i < hits->count; i++) {
        const struct hit *hit = &hits->items[i];
        check_hit(search, hit);
        last = last == NULL || compare(search, last, hit) < 0 ? hit : last;
        require(!is_hit[key_of(hit->key, hit->slot) - model.keys]);
        is_hit[key_of(hit->key, hit->slot) - model.keys] = true;
    }
    size_t total = 0;
    for (size_t i = 0; i < model.key_count; i++) {
        if (!is_match(&model.keys[i])) {
            continue;
        }
        total++;
        if (sorted && last != NULL && !is_hit[i]) {
            struct hit other = expected_hit(&model.keys[i], search);
            /* Two formulas round in two ways. */
            other.score -= search->statistics != NULL && naive_ranks(model.query.root) ? 1e-9 : 0;
            require(compare(search, last, &other) < 0);
        }
    }
    const size_t limit = model.query.has_knn ? model.query.knn.k : search->limit;
    require(hits->count == (total < limit ? total : limit));
    require(hits->total == (model.query.has_knn ? hits->count : total));
    free(is_hit);
}

/* Counts as two nodes would, each in its half of the scope. */
static void count_in_halves(struct index_scope scope, struct word_statistics *sum)
{
    for (unsigned half = 0; half < 2; half++) {
        struct slot_set slots = *scope.slots;
        for (size_t i = 0; i < sizeof(slots.bits); i++) {
            slots.bits[i] &= half == 0 ? 0x0f : 0xf0;
        }
        struct word_statistics part;
        struct buf encoded = {0};
        require(index_count_words(tested, &model.query,
                                  (struct index_scope){.slots = &slots, .now_ms = scope.now_ms},
                                  &METER_UNLIMITED, &part) == 0);
        word_statistics_encode(&part, &encoded);
        require(word_statistics_add(sum, buf_bytes(&encoded)) == 0);
        encoded.end--;
        require(word_statistics_add(sum, buf_bytes(&encoded)) == TORC_ECORRUPT);
        word_statistics_deinit(&part);
        buf_deinit(&encoded);
    }
}

/* Each of the `total` matches is in one share. */
static void check_shares(struct index_search search, uint64_t total)
{
    bool *is_hit = calloc(model.key_count, sizeof(bool));
    require(is_hit != NULL);
    search.limit = INDEX_ALL_HITS;
    search.meter = &METER_UNLIMITED;
    search.scope.share_count = 3;
    for (; search.scope.share < search.scope.share_count; search.scope.share++) {
        struct hits hits;
        require(index_search(tested, &search, &hits) == 0);
        for (const struct hit *hit = hits.items; hit != NULL && hit < hits.items + hits.count;
             hit++) {
            check_hit(&search, hit);
            require(!is_hit[key_of(hit->key, hit->slot) - model.keys]);
            is_hit[key_of(hit->key, hit->slot) - model.keys] = true;
        }
        total -= hits.count;
        hits_deinit(&hits);
    }
    require(total == 0);
    free(is_hit);
}

static void search_once(void)
{
    struct word_statistics statistics = {0};
    struct meter meter = METER_UNLIMITED;
    struct index_search search = {.query = &model.query, .scope = random_scope(), .meter = &meter};
    random_query();
    search.limit = below(3) == 0 ? INDEX_ALL_HITS : below(12);
    search.order.kind = (enum hit_order_kind)below(4);
    search.order.descending = below(2) == 0;
    if (search.order.kind == HITS_BY_DISTANCE && model.query.distance_count > 0) {
        search.order.position = below(model.query.distance_count);
    } else if (search.order.kind == HITS_BY_DISTANCE || search.order.kind == HITS_BY_FIELD) {
        search.order.kind = HITS_BY_FIELD;
        search.order.position = below(FIELD_COUNT);
    }
    if (below(3) != 0) {
        count_in_halves(search.scope, &statistics);
        naive_count_words();
        search.statistics = &statistics;
    }
    struct hits hits;
    require(index_search(tested, &search, &hits) == 0);
    check_hits(&search, &hits);
    if (!model.query.has_knn && below(4) == 0) {
        check_shares(search, hits.total);
    }
    hits_deinit(&hits);

    /* A search that is refused its work, at any point, gives no part of an answer. */
    if (meter.steps_left < INT64_MAX) {
        meter = (struct meter){.steps_left = below((uint64_t)(INT64_MAX - meter.steps_left))};
        require(index_search(tested, &search, &hits) == TORC_ETOOBIG);
        hits_deinit(&hits);
    }
    word_statistics_deinit(&statistics);
}

/* ---- figures and walks ---- */

static void check_counts(struct index_scope scope)
{
    struct index_counts counts, expected = {0};
    size_t entries = 0;
    for (const struct key *key = model.keys; key < model.keys + model.key_count; key++) {
        entries += key->exists;
        expected.documents += is_document(key);
        if (is_live(key) && !is_document(key) &&
            (expected.failures++ == 0 || bytes_compare(key->key.name, expected.failed_key) < 0)) {
            expected.failed_key = key->key.name;
        }
    }
    require(index_count_scope(tested, scope, &METER_UNLIMITED, &counts) == 0);
    require(counts.documents == expected.documents && counts.failures == expected.failures);
    require(bytes_equal(counts.failed_key, expected.failed_key));
    require(bytes_equal(counts.failure, expected.failed_key)); /* the model's reason */
    require(index_count(tested) == entries);
}

static void check_tag_values(struct index_scope scope)
{
    struct buf values = {0}, expected = {0};
    struct query_node tag = {.kind = QUERY_TAG, .field = random_field_of(FIELD_TAG)};
    for (size_t i = 0; i < TEXT_COUNT; i++) {
        bool found = false;
        tag.tag.text = bytes_of(model_texts[i]);
        for (size_t at = 0; at < model.key_count && !found; at++) {
            found = is_document(&model.keys[at]) && naive_matches(&tag, &model.keys[at]);
        }
        if (found) {
            write_bytes32(&expected, tag.tag.text);
        }
    }
    require(index_tag_values(tested, tag.field, scope, &METER_UNLIMITED, &values) == 0);
    require(bytes_equal(buf_bytes(&values), buf_bytes(&expected)));
    buf_deinit(&values);
    buf_deinit(&expected);
}

static void note_visit(void *context, unsigned slot, struct bytes name)
{
    ((uint8_t *)context)[key_of(name, slot) - model.keys]++;
}

static void check_walks(void)
{
    uint8_t *in_slot = calloc(2, model.key_count), *stale = in_slot + model.key_count;
    const unsigned slot = model.keys[below(model.key_count)].key.slot;
    bool has_slot = false;
    struct pair_cursor names;
    pair_cursor_init(&names, &tested->names, names_of_slots(slot, slot));
    for (struct pair pair; pair_cursor_next(&names, &pair);) {
        note_visit(in_slot, slot, entry_name(index_entry(tested, pair.number)));
    }
    index_scan_stale(tested, NOW_MS, SIZE_MAX, note_visit, stale);
    for (size_t i = 0; i < model.key_count; i++) {
        struct key *key = &model.keys[i];
        require(in_slot[i] == (key->exists && key->key.slot == slot));
        require(stale[i] == (key->exists && object_expired_at(key->key.stale_at_ms, NOW_MS)));
        has_slot |= in_slot[i];
        key->exists &= !in_slot[i];
    }
    require(index_has_slot(tested, slot) == has_slot);
    while (index_clear_slot_some(tested, slot, 2)) {
    }
    require(!index_has_slot(tested, slot));
    free(in_slot);
}

START_TEST(an_index_answers_as_the_naive_search)
{
    const bool is_large = _i % 12 == 0;
    begin(_i, is_large ? 5000 : 20 + (size_t)_i % 7 * 40);
    for (unsigned phase = 0; phase < (is_large ? 2 : 6); phase++) {
        change_some(model.key_count, phase % 3 == 2 ? 9 : 2);
        for (unsigned i = 0; i < 30; i++) {
            search_once();
        }
        check_walks();
        check_counts(random_scope());
        check_tag_values(random_scope());
    }
    if (_i % 2 == 1) {
        allocations_left = 0;
        while (index_clear_some(tested, 7)) {
        }
        allocations_left = SIZE_MAX;
        ck_assert_uint_eq(index_memory(tested), empty_memory);
    }
    end();
}
END_TEST

/* ---- costs ---- */

static void put_tagged(struct key *key, const char *tag)
{
    change_key(key);
    key->key.slot = 0;
    key->key.expire_at_ms = 0;
    key->document.error[0] = '\0';
    memset(key->fields, 0, sizeof(key->fields));
    key->values[FIELD_TAG].texts[0] = bytes_of(tag);
    key->values[FIELD_NUMERIC].numbers[0] = 1;
    key->values[FIELD_VECTOR].texts[0] = random_vector();
    for (uint32_t i = 0; i <= FIELD_VECTOR; i++) {
        key->fields[i].is_present = i == FIELD_TAG || i == FIELD_NUMERIC || i == FIELD_VECTOR;
        key->fields[i].count = key->fields[i].is_present;
        key->fields[i].digest = key->fields[i].is_present ? ++model.digests : NO_DIGEST;
        key->fields[i].tags = key->values[i].texts;
    }
    put(key);
}

/* Searches for the keys that have the tag, lie in a vector range and have a number. */
static int64_t steps_for_tag(const char *tag, uint64_t total)
{
    model.query = (struct query){0};
    struct query_node *root = new_node(QUERY_AND), *numbers = new_node(QUERY_NUMERIC);
    struct query_node *range = new_node(QUERY_VECTOR_RANGE), *tags = new_node(QUERY_TAG);
    model.query.root = root;
    root->children = numbers;
    numbers->next = range;
    range->next = tags;
    numbers->field = FIELD_NUMERIC;
    numbers->range = (struct query_range){.min = 0, .max = 2};
    range->field = FIELD_VECTOR;
    range->vector = (struct query_vector){
        .vector = random_vector(), .radius = 1000, .distance = QUERY_NO_DISTANCE};
    tags->field = FIELD_TAG;
    tags->tag.text = bytes_of(tag);
    struct meter meter = METER_UNLIMITED;
    struct hits hits;
    slot_set_put(&model.slots, 0, true);
    const struct index_search search = {.query = &model.query,
                                        .scope = {.slots = &model.slots, .now_ms = NOW_MS},
                                        .limit = 10,
                                        .meter = &meter};
    ck_assert_int_eq(index_search(tested, &search, &hits), 0);
    ck_assert_uint_eq(hits.total, total);
    hits_deinit(&hits);
    return INT64_MAX - meter.steps_left;
}

START_TEST(a_search_costs_what_its_rarest_clause_costs)
{
    begin(0, 8000);
    for (size_t i = 0; i < model.key_count; i += 2) {
        put_tagged(&model.keys[i], i < 20 ? "rare" : "common");
    }
    ck_assert_int_lt(steps_for_tag("rare", 10), 1000);
    ck_assert_int_gt(steps_for_tag("common", 3990), 3990);
    end();
}
END_TEST

START_TEST(a_compaction_moves_each_entry_term_and_vector)
{
    static char tags[6000][24];
    begin(0, 12000);
    for (size_t i = 0; i < model.key_count / 2; i++) {
        snprintf(tags[i], sizeof(tags[i]), "%zu", i);
        put_tagged(&model.keys[2 * i], tags[i]);
    }
    size_t moved = 0;
    while (index_compact(tested, &compaction, &moved)) {
    }
    ck_assert_uint_gt(moved, 4 * 6000 + 2 * 6000 / 63); /* with postings, and two trees' leaves */
    for (size_t i = 0; i < model.key_count / 2; i++) {
        (void)steps_for_tag(tags[i], 1);
        require(index_remove(tested, 0, model.keys[2 * i].key.name));
    }
    ck_assert_uint_eq(index_memory(tested), empty_memory);
    end();
}
END_TEST

START_TEST(the_growth_of_an_index_is_known_before_a_key_is_put)
{
    static char tags[2000][24];
    size_t estimated = 0;
    begin(0, 4000);
    for (size_t i = 0; i < model.key_count / 2; i++) {
        struct key *key = &model.keys[2 * i];
        snprintf(tags[i], sizeof(tags[i]), "%zu", i);
        put_tagged(key, tags[i]);
        require(index_growth(tested, &key->key, compared(key)) == 0);
        require(index_remove(tested, 0, key->key.name));
        estimated += index_growth(tested, &key->key, &key->document);
        put(key);
    }
    ck_assert_uint_le(index_memory(tested) - empty_memory, estimated);
    ck_assert_uint_ge(index_memory(tested) - empty_memory, estimated / 2);
    end();
}
END_TEST

START_TEST(a_change_shows_its_progress_and_is_never_stopped)
{
    struct meter meter = {.steps_left = 1};
    begin(0, 1);
    index_show_progress(tested, &meter);
    put_tagged(model.keys, "tag");
    ck_assert(model.keys->exists);
    ck_assert_int_lt(meter.steps_left, 0);
    meter = METER_UNLIMITED;
    require(index_remove(tested, 0, model.keys->key.name));
    ck_assert_int_lt(meter.steps_left, INT64_MAX);
    end();
}
END_TEST

START_TEST(a_key_that_is_put_again_allocates_only_its_entry)
{
    begin(0, 1);
    put_tagged(model.keys, "tag");
    allocations_left = 1;
    put(model.keys);
    allocations_left = SIZE_MAX;
    ck_assert(model.keys->exists);
    struct index_counts counts;
    slot_set_put(&model.slots, 0, true);
    ck_assert_int_eq(
        index_count_scope(tested, (struct index_scope){.slots = &model.slots, .now_ms = NOW_MS},
                          &METER_UNLIMITED, &counts),
        0);
    ck_assert_uint_eq(counts.records, 3);
    end();
}
END_TEST

/* So many entries that the filter is tested on the way, and not listed first. */
START_TEST(a_graph_heeds_a_broad_filter)
{
    begin(0, 24000);
    index_destroy(tested);
    model.fields[FIELD_VECTOR].vector.algorithm = VECTOR_HNSW;
    tested = index_create(&model.schema, 0);
    for (size_t i = 0; i < model.key_count; i += 2) {
        put_tagged(&model.keys[i], i % 20 == 0 ? "rare" : "common");
    }
    model.query = (struct query){.has_knn = true, .knn_field = FIELD_VECTOR, .distance_count = 1};
    model.query.knn = (struct query_vector){.vector = random_vector(), .k = 50};
    struct query_node *tag = new_node(QUERY_TAG);
    tag->tag.text = bytes_of("common");
    model.query.root = tag;
    slot_set_put(&model.slots, 0, true);
    const struct index_search search = {.query = &model.query,
                                        .scope = {.slots = &model.slots, .now_ms = NOW_MS},
                                        .meter = &METER_UNLIMITED};
    struct hits hits;
    ck_assert_int_eq(index_search(tested, &search, &hits), 0);
    ck_assert_uint_eq(hits.count, 50);
    for (size_t i = 0; i < hits.count; i++) {
        check_hit(&search, &hits.items[i]);
    }
    hits_deinit(&hits);
    end();
}
END_TEST

START_TEST(missing_values_come_last_and_ties_go_by_key)
{
    const struct hit one = {.key = BYTES_LITERAL("c"), .score = 2, .sort.number = 1};
    const struct hit tied = {.key = BYTES_LITERAL("d"), .score = 2, .sort.number = 1};
    const struct hit two = {.key = BYTES_LITERAL("b"), .score = 1, .sort.number = 2};
    const struct hit missing = {.key = BYTES_LITERAL("a"), .sort.kind = SORT_VALUE_MISSING};
    const struct hit_order order = {.kind = HITS_BY_FIELD, .descending = _i == 1};
    ck_assert((hit_compare(&order, &one, &two) > 0) == order.descending);
    ck_assert_int_lt(hit_compare(&order, &one, &tied), 0);
    ck_assert_int_lt(hit_compare(&order, &two, &missing), 0);
    ck_assert_int_lt(hit_compare(&(struct hit_order){.kind = HITS_BY_SCORE}, &one, &two), 0);
}
END_TEST

int main(void)
{
    const char *rounds = getenv("TORC_ROUNDS");
    Suite *suite = suite_create("index/entries");
    TCase *tests = tcase_create("all");
    tcase_set_timeout(tests, 120);
    tcase_add_loop_test(tests, an_index_answers_as_the_naive_search, 0,
                        rounds == NULL ? SEEDS(12) : atoi(rounds));
    tcase_add_test(tests, a_search_costs_what_its_rarest_clause_costs);
    tcase_add_test(tests, a_compaction_moves_each_entry_term_and_vector);
    tcase_add_test(tests, the_growth_of_an_index_is_known_before_a_key_is_put);
    tcase_add_test(tests, a_change_shows_its_progress_and_is_never_stopped);
    tcase_add_test(tests, a_key_that_is_put_again_allocates_only_its_entry);
    tcase_add_test(tests, a_graph_heeds_a_broad_filter);
    tcase_add_loop_test(tests, missing_values_come_last_and_ties_go_by_key, 0, 2);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
