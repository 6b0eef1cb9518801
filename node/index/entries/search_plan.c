#include "node/index/entries/search_plan.h"

#include "node/index/vectors/vector_index.h"
#include "node/store/types/zset/geo_area.h"

#include <math.h>
#include <stdlib.h>

/* In the steps of base/meter.h. */
#define SEEK_STEPS 8u      /* finding a key in a tree or a table */
#define SORT_STEPS 4u      /* for each item that is sorted */
#define LISTED_PER_STEP 8  /* candidates */
#define FIELDS_PER_STEP 16 /* that a word is not searched in */

/* So few candidates are listed without a look at the size of the scope. */
#define CANDIDATES_FEW 1024u
/* A circle's bounding box is covered by at most so many squares in each direction. */
#define TILES_ACROSS 5

static struct clause *clause_of(const struct search_plan *plan, const struct query_node *node)
{
    return &plan->clauses[node->number];
}

/* ---- terms ---- */

static void add_term(struct search_plan *plan, struct clause *clause, const struct term *term)
{
    const uint64_t number = term->number;
    plan_append(plan, &plan->terms, &number, sizeof(number));
    clause->estimate += term->entries.count;
}

static void add_pattern(struct search_plan *plan, struct clause *clause,
                        const struct lexicon *lexicon, const struct pattern *pattern)
{
    const struct term *term;
    if (!plan_spend(plan, SEEK_STEPS + pattern->text.size / METER_STEP_BYTES)) {
        return;
    }
    if (pattern->kind == PATTERN_EXACT) {
        if ((term = lexicon_find(lexicon, pattern->text)) != NULL) {
            add_term(plan, clause, term);
        }
        return;
    }
    const struct bytes prefix = pattern_prefix(pattern);
    struct order_cursor cursor = lexicon_seek(lexicon, prefix);
    while ((term = lexicon_next(&cursor)) != NULL && bytes_begin_with(term_text(term), prefix) &&
           plan_spend(plan, 1 + pattern_steps(pattern, term_text(term)))) {
        if (pattern_matches(pattern, term_text(term))) {
            add_term(plan, clause, term);
        }
    }
}

static void add_stem(struct search_plan *plan, struct clause *clause, const struct lexicon *lexicon,
                     const struct query_word *word)
{
    struct pair_cursor cursor;
    lexicon_seek_stem(lexicon, word->stem, &cursor);
    const struct term *term;
    while (plan_spend(plan, SEEK_STEPS) &&
           (term = lexicon_next_with_stem(lexicon, word->stem, &cursor)) != NULL) {
        if (!bytes_equal(term_text(term), word->pattern.text)) {
            add_term(plan, clause, term);
        }
    }
}

/* Makes a set of the terms from `first` on, unless there are none. */
static void add_term_set(struct search_plan *plan, struct clause *clause, uint32_t field,
                         size_t first)
{
    const struct term_set set = {field, first, PLAN_COUNT(&plan->terms, uint64_t) - first};
    if (set.count > 0 && plan_spend(plan, set.count * SORT_STEPS)) {
        codes_sort(PLAN_ITEMS(&plan->terms, uint64_t) + first, set.count);
        plan_append(plan, &plan->term_sets, &set, sizeof(set));
        clause->count++;
    }
}

static void find_words(struct search_plan *plan, struct clause *clause,
                       const struct query_word *word)
{
    const uint32_t field_count = plan->index->schema->field_count;
    (void)plan_spend(plan, field_count / FIELDS_PER_STEP);
    for (uint32_t field = 0; field < field_count && plan->error == 0; field++) {
        if (!word->in_field[field]) {
            continue;
        }
        const struct lexicon *lexicon = &plan->index->fields[field].lexicon;
        const size_t first = PLAN_COUNT(&plan->terms, uint64_t);
        add_pattern(plan, clause, lexicon, &word->pattern);
        if (word->stem.size > 0) {
            add_stem(plan, clause, lexicon, word);
        }
        add_term_set(plan, clause, field, first);
    }
}

/* For one tag, or an OR of tags. One set for all of them keeps the test of an entry quick, also
 * for a list of thousands of tags. */
static void find_tags(struct search_plan *plan, struct clause *clause,
                      const struct query_node *node)
{
    const bool is_list = node->kind == QUERY_OR;
    const struct query_node *tag = is_list ? node->children : node;
    const uint32_t field = tag->field;
    const size_t first = PLAN_COUNT(&plan->terms, uint64_t);
    for (; tag != NULL; tag = is_list ? tag->next : NULL) {
        add_pattern(plan, clause, &plan->index->fields[field].lexicon, &tag->tag);
    }
    add_term_set(plan, clause, field, first);
}

static bool is_list_of_tags(const struct query_node *node)
{
    bool is_list = node->kind == QUERY_OR;
    for (const struct query_node *at = node->children; at != NULL && is_list; at = at->next) {
        is_list = at->kind == QUERY_TAG && at->field == node->children->field;
    }
    return is_list;
}

static void prepare(struct search_plan *plan, const struct query_node *node, bool is_negated)
{
    struct clause *clause = clause_of(plan, node);
    if (node->kind == QUERY_WORD || node->kind == QUERY_TAG || is_list_of_tags(node)) {
        *clause = (struct clause){.is_exact = true,
                                  .has_terms = true,
                                  .first = PLAN_COUNT(&plan->term_sets, struct term_set)};
        if (node->kind != QUERY_WORD) {
            find_tags(plan, clause, node);
            return;
        }
        find_words(plan, clause, &node->word);
        clause->adds_score = !is_negated;
        clause->word = is_negated ? 0 : plan->word_count++;
        return;
    }
    if (node->kind == QUERY_VECTOR_RANGE) {
        plan_append(plan, &plan->ranges, &node, sizeof(node));
    }
    for (const struct query_node *child = node->children; child != NULL; child = child->next) {
        prepare(plan, child, is_negated || node->kind == QUERY_NOT);
        clause->adds_score |= clause_of(plan, child)->adds_score;
    }
}

/* ---- numbers and points ---- */

struct key_range plan_codes_of_range(const struct query_range *range)
{
    return (struct key_range){code_of_number(range->min) + range->excludes_min,
                              code_of_number(range->max) - range->excludes_max};
}

struct key_ranges {
    struct key_range items[TILES_ACROSS * TILES_ACROSS];
    size_t count;
};

/* The geohashes of an aligned square are one range. */
static void cover_circle(const struct query_radius *circle, struct key_ranges *out)
{
    const struct geo_bounds box = geo_area_bounds(&(struct geo_area){
        .shape = GEO_CIRCLE,
        .centre = {circle->longitude, circle->latitude},
        .radius_m = circle->radius_m,
    });
    int64_t side = 1;
    while (box.high.column - box.low.column > (TILES_ACROSS - 1) * side ||
           box.high.row - box.low.row > (TILES_ACROSS - 1) * side) {
        side *= 2;
    }
    for (int64_t column = box.low.column & -side; column <= box.high.column; column += side) {
        for (int64_t row = box.low.row & -side; row <= box.high.row; row += side) {
            const uint64_t low =
                geohash_encode((struct geo_cell){column & (GEO_GRID_SIZE - 1), row});
            out->items[out->count++] = (struct key_range){low, low + (uint64_t)(side * side) - 1};
        }
    }
}

/* The keys in the field's tree under which the candidates of a range or a circle are. */
static void cover(const struct query_node *node, struct key_ranges *out)
{
    out->count = 0;
    if (node->kind == QUERY_NUMERIC) {
        out->items[out->count++] = plan_codes_of_range(&node->range);
    } else {
        cover_circle(&node->radius, out);
    }
}

/* ---- estimates ---- */

static uint64_t count_covered(struct search_plan *plan, const struct query_node *node)
{
    struct key_ranges ranges;
    cover(node, &ranges);
    uint64_t count = 0;
    for (size_t i = 0; i < ranges.count && plan_spend(plan, 2 * SEEK_STEPS); i++) {
        count += pair_tree_count(&plan->index->fields[node->field].values, ranges.items[i]);
    }
    return count;
}

static const struct query_node *rarest_child(const struct search_plan *plan,
                                             const struct query_node *node)
{
    const struct query_node *rarest = node->children;
    for (const struct query_node *child = rarest->next; child != NULL; child = child->next) {
        if (clause_of(plan, child)->estimate < clause_of(plan, rarest)->estimate) {
            rarest = child;
        }
    }
    return rarest;
}

static void estimate(struct search_plan *plan, const struct query_node *node)
{
    struct clause *clause = clause_of(plan, node);
    if (clause->has_terms) {
        return;
    }
    clause->estimate = 0;
    clause->is_exact = true;
    switch (node->kind) {
    case QUERY_NONE: break;
    case QUERY_OR:
        for (const struct query_node *child = node->children; child != NULL; child = child->next) {
            estimate(plan, child);
            clause->is_exact &= clause_of(plan, child)->is_exact;
            if (__builtin_add_overflow(clause->estimate, clause_of(plan, child)->estimate,
                                       &clause->estimate)) {
                clause->estimate = PLAN_EVERYTHING;
            }
        }
        break;
    case QUERY_AND:
    case QUERY_PHRASE:
        for (const struct query_node *child = node->children; child != NULL; child = child->next) {
            estimate(plan, child);
        }
        clause->estimate = clause_of(plan, rarest_child(plan, node))->estimate;
        clause->is_exact = false;
        break;
    case QUERY_NUMERIC:
    case QUERY_RADIUS:
        clause->estimate = count_covered(plan, node);
        clause->is_exact = node->kind == QUERY_NUMERIC;
        break;
    case QUERY_VECTOR_RANGE:
        clause->estimate = clause->is_measured ? clause->count : PLAN_EVERYTHING;
        break;
    default: clause->estimate = PLAN_EVERYTHING;
    }
}

void search_plan_init(struct search_plan *plan, const struct index *index,
                      const struct query *query, struct index_scope scope, struct meter *meter)
{
    *plan = (struct search_plan){.index = index, .query = query, .scope = scope, .meter = meter};
    plan->clauses = calloc(query->node_count, sizeof(*plan->clauses));
    if (plan->clauses == NULL) {
        plan->error = TORC_ENOMEM;
        return;
    }
    prepare(plan, query->root, false);
    estimate(plan, query->root);
}

void search_plan_deinit(struct search_plan *plan)
{
    free(plan->clauses);
    buf_deinit(&plan->term_sets);
    buf_deinit(&plan->terms);
    buf_deinit(&plan->neighbours);
    buf_deinit(&plan->ranges);
    buf_deinit(&plan->candidates);
    buf_deinit(&plan->scratch);
}

/* ---- vector ranges ---- */

bool plan_admits(void *context, uint32_t number)
{
    const struct search_plan *plan = context;
    return entry_is_in_scope(index_entry(plan->index, number), plan->scope);
}

static int compare_neighbours(const void *a, const void *b)
{
    const struct vector_neighbour *x = a, *y = b;
    return (x->entry > y->entry) - (x->entry < y->entry);
}

static void measure(struct search_plan *plan, const struct query_node *range, bool among_candidates)
{
    const struct vector_search search = {
        .vector = range->vector.vector,
        .by_radius = true,
        .radius = range->vector.radius,
        .has_candidates = among_candidates,
        .candidates = PLAN_ITEMS(&plan->candidates, uint32_t),
        .candidate_count = PLAN_COUNT(&plan->candidates, uint32_t),
        .admits = plan_admits,
        .context = plan,
        .meter = plan->meter,
    };
    struct clause *clause = clause_of(plan, range);
    clause->first = PLAN_COUNT(&plan->neighbours, struct vector_neighbour);
    plan_note(plan, vector_index_search(plan->index->fields[range->field].vectors, &search,
                                        &plan->neighbours));
    clause->count = PLAN_COUNT(&plan->neighbours, struct vector_neighbour) - clause->first;
    clause->is_measured = true;
    if (clause->count > 1 && plan_spend(plan, clause->count * SORT_STEPS)) {
        qsort(PLAN_ITEMS(&plan->neighbours, struct vector_neighbour) + clause->first, clause->count,
              sizeof(struct vector_neighbour), compare_neighbours);
    }
}

static void measure_ranges(struct search_plan *plan, bool among_candidates)
{
    const size_t count = PLAN_COUNT(&plan->ranges, const struct query_node *);
    for (size_t i = 0; i < count && plan->error == 0; i++) {
        measure(plan, PLAN_ITEMS(&plan->ranges, const struct query_node *)[i], among_candidates);
    }
}

double plan_distance(const struct search_plan *plan, const struct query_node *range,
                     uint32_t number)
{
    const struct clause *clause = clause_of(plan, range);
    assert(clause->is_measured);
    if (clause->count == 0) {
        return NAN;
    }
    const struct vector_neighbour *found =
        bsearch(&(struct vector_neighbour){.entry = number},
                PLAN_ITEMS(&plan->neighbours, struct vector_neighbour) + clause->first,
                clause->count, sizeof(*found), compare_neighbours);
    return found == NULL ? NAN : found->distance;
}

/* ---- candidates ---- */

static void list_range(struct search_plan *plan, const struct pair_tree *tree,
                       struct key_range range)
{
    struct pair_cursor cursor;
    struct pair pair;
    pair_cursor_init(&cursor, tree, range);
    (void)plan_spend(plan, SEEK_STEPS);
    for (size_t i = 1; plan->error == 0 && pair_cursor_next(&cursor, &pair); i++) {
        plan_append(plan, &plan->candidates, &pair.number, sizeof(pair.number));
        (void)plan_spend(plan, i % LISTED_PER_STEP == 0);
    }
}

static void list_postings(struct search_plan *plan, const struct postings *postings)
{
    for (uint32_t place = 0; place < postings->count; place += POSTINGS_CHUNK) {
        const uint32_t left = postings->count - place;
        const size_t count = left < POSTINGS_CHUNK ? left : POSTINGS_CHUNK;
        if (!plan_spend(plan, 1 + count * sizeof(uint32_t) / METER_STEP_BYTES)) {
            return;
        }
        plan_append(plan, &plan->candidates, postings_at(postings, place),
                    count * sizeof(uint32_t));
    }
}

static void list_terms(struct search_plan *plan, const struct clause *clause)
{
    for (size_t i = 0; i < clause->count; i++) {
        const struct term_set *set =
            &PLAN_ITEMS(&plan->term_sets, struct term_set)[clause->first + i];
        const uint64_t *terms = PLAN_ITEMS(&plan->terms, uint64_t) + set->first;
        for (size_t at = 0; at < set->count && plan->error == 0; at++) {
            const struct lexicon *lexicon = &plan->index->fields[set->field].lexicon;
            list_postings(plan, &lexicon_term(lexicon, (uint32_t)terms[at])->entries);
        }
    }
}

/* The node's estimate is not PLAN_EVERYTHING. */
static void list_node(struct search_plan *plan, const struct query_node *node)
{
    const struct clause *clause = clause_of(plan, node);
    if (clause->estimate == 0 || plan->error != 0) {
        return;
    }
    if (clause->has_terms) {
        list_terms(plan, clause);
    } else if (node->kind == QUERY_OR) {
        for (const struct query_node *child = node->children; child != NULL; child = child->next) {
            list_node(plan, child);
        }
    } else if (node->kind == QUERY_AND || node->kind == QUERY_PHRASE) {
        list_node(plan, rarest_child(plan, node));
    } else if (node->kind == QUERY_VECTOR_RANGE) {
        for (size_t i = clause->first; i < clause->first + clause->count; i++) {
            plan_append(plan, &plan->candidates,
                        &PLAN_ITEMS(&plan->neighbours, struct vector_neighbour)[i].entry,
                        sizeof(uint32_t));
        }
    } else {
        struct key_ranges ranges;
        cover(node, &ranges);
        for (size_t i = 0; i < ranges.count; i++) {
            list_range(plan, &plan->index->fields[node->field].values, ranges.items[i]);
        }
    }
}

static void list_scope(struct search_plan *plan)
{
    const struct tallies *tallies = &plan->index->tallies;
    const struct slot_set *slots = plan->scope.slots;
    unsigned first = tallies_next_slot(tallies, slots, 0);
    (void)plan_spend(plan, TALLY_GROUP_COUNT / LISTED_PER_STEP);
    while (first < SLOT_COUNT && plan->error == 0) {
        unsigned end = first + 1;
        while (end < SLOT_COUNT && tallies_has_slot(tallies, end) && slot_set_has(slots, end)) {
            end++;
        }
        list_range(plan, &plan->index->names, names_of_slots(first, end - 1));
        first = tallies_next_slot(tallies, slots, end);
    }
}

static int compare_numbers(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

/* These two sort the numbers, drop the duplicates, and return how many are left. */
static size_t unique_by_sorting(uint32_t *numbers, size_t count)
{
    size_t kept = 1;
    qsort(numbers, count, sizeof(*numbers), compare_numbers);
    for (size_t i = 1; i < count; i++) {
        numbers[kept] = numbers[i];
        kept += numbers[kept] != numbers[kept - 1];
    }
    return kept;
}

static size_t unique_by_bits(struct search_plan *plan, uint32_t *numbers, size_t count,
                             size_t word_count)
{
    uint64_t *words = calloc(word_count, sizeof(*words));
    if (words == NULL) {
        plan_note(plan, TORC_ENOMEM);
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        words[numbers[i] / 64] |= UINT64_C(1) << numbers[i] % 64;
    }
    size_t kept = 0;
    for (size_t i = 0; i < word_count; i++) {
        for (uint64_t left = words[i]; left != 0; left &= left - 1) {
            numbers[kept++] = (uint32_t)(i * 64) + (uint32_t)__builtin_ctzll(left);
        }
    }
    free(words);
    return kept;
}

/* Entries with close numbers tend to be close in memory too. */
static void sort_candidates(struct search_plan *plan)
{
    uint32_t *numbers = PLAN_ITEMS(&plan->candidates, uint32_t);
    size_t count = PLAN_COUNT(&plan->candidates, uint32_t);
    uint32_t highest = 0;
    bool is_sorted = true;
    for (size_t i = 0; i < count; i++) {
        is_sorted &= i == 0 || numbers[i] > highest;
        highest = numbers[i] > highest ? numbers[i] : highest;
    }
    if (is_sorted || !plan_spend(plan, count / LISTED_PER_STEP)) {
        return;
    }
    const size_t word_count = highest / 64 + 1;
    /* Sorting a number costs as much as some dozens of words of a bitmap. */
    count = count * 32 < word_count ? unique_by_sorting(numbers, count)
                                    : unique_by_bits(plan, numbers, count, word_count);
    plan->candidates.end = count * sizeof(*numbers);
}

/* Listing is cheap beside testing. But a search in a few slots, or an OR of many clauses with the
 * same entries, does better with the entries of its scope. */
static bool prefers_scope(const struct search_plan *plan, uint64_t estimate)
{
    if (estimate == PLAN_EVERYTHING || estimate <= CANDIDATES_FEW) {
        return estimate == PLAN_EVERYTHING;
    }
    return estimate / 4 > tallies_sum(&plan->index->tallies, plan->scope.slots).entries;
}

bool plan_list_candidates(struct search_plan *plan, const struct query_node *node)
{
    buf_reset(&plan->candidates, SIZE_MAX);
    if (plan->error != 0) {
        return false;
    }
    const struct clause *clause = clause_of(plan, node);
    /* Distances are costly, so other clauses narrow the entries first, if any clause can. */
    const bool has_ranges = !clause->has_terms && buf_size(&plan->ranges) > 0;
    const bool measures_first = has_ranges && clause->estimate == PLAN_EVERYTHING;
    if (measures_first) {
        measure_ranges(plan, false);
        estimate(plan, node);
    }
    const bool lists_scope = prefers_scope(plan, clause->estimate);
    if (lists_scope) {
        list_scope(plan);
    } else {
        list_node(plan, node);
    }
    sort_candidates(plan);
    if (has_ranges && !measures_first) {
        measure_ranges(plan, true);
    }
    return lists_scope ? node->kind == QUERY_ALL : clause->is_exact;
}
