#include "node/index/entries/match.h"

#include "node/index/entries/phrase.h"
#include "node/store/algorithms/geohash.h"

#include <float.h>
#include <math.h>

#define DISTANCE_STEPS 4 /* for the distance between two points */

/* ---- terms ---- */

static const struct term_set *term_set_at(const struct search_plan *plan,
                                          const struct clause *clause, size_t index)
{
    return &PLAN_ITEMS(&plan->term_sets, struct term_set)[clause->first + index];
}

/* Walks over the occurrences of a set's terms in one entry. */
struct occurrences {
    const uint64_t *terms, *codes;
    size_t term_count, code_count; /* that are left */
};

static struct occurrences occurrences_of(struct search_plan *plan, const struct term_set *set,
                                         const struct entry *entry)
{
    const struct section *section = entry_section(entry, set->field);
    const size_t count = section == NULL ? 1 : section->count;
    if (!plan_spend(plan, set->count < count ? set->count : count) || section == NULL) {
        return (struct occurrences){0};
    }
    return (struct occurrences){PLAN_ITEMS(&plan->terms, uint64_t) + set->first, section->codes,
                                set->count, section->count};
}

/* Each list skips ahead to the other, so the shorter list sets the cost. False at the end. */
static bool next_occurrence(struct occurrences *walk, uint32_t *position)
{
    while (walk->term_count > 0 && walk->code_count > 0) {
        const uint64_t term = code_term(*walk->codes);
        if (term == *walk->terms) {
            *position = (uint32_t)*walk->codes++;
            walk->code_count--;
            return true;
        }
        if (term < *walk->terms) {
            const size_t skipped =
                codes_find(walk->codes, walk->code_count, *walk->terms << CODE_TERM_SHIFT);
            walk->codes += skipped;
            walk->code_count -= skipped;
        } else {
            const size_t skipped = codes_find(walk->terms, walk->term_count, term);
            walk->terms += skipped;
            walk->term_count -= skipped;
        }
    }
    return false;
}

static bool has_term(struct search_plan *plan, const struct clause *clause,
                     const struct entry *entry)
{
    for (size_t i = 0; i < clause->count; i++) {
        struct occurrences walk = occurrences_of(plan, term_set_at(plan, clause, i), entry);
        uint32_t position;
        if (next_occurrence(&walk, &position)) {
            return true;
        }
    }
    return false;
}

/* ---- phrases ---- */

/* NULL if the word has no term in the field. */
static const struct term_set *set_in_field(const struct search_plan *plan,
                                           const struct query_node *word, uint32_t field)
{
    const struct clause *clause = &plan->clauses[word->number];
    for (size_t i = 0; i < clause->count; i++) {
        if (term_set_at(plan, clause, i)->field == field) {
            return term_set_at(plan, clause, i);
        }
    }
    return NULL;
}

/* The terms of each word of a phrase, in one field. */
struct phrase_terms {
    const struct term_set *sets[QUERY_PHRASE_WORDS_MAX];
    uint32_t count;
};

static uint64_t words_with_term(struct search_plan *plan, const struct phrase_terms *phrase,
                                uint64_t term)
{
    uint64_t words = 0;
    for (uint32_t i = 0; i < phrase->count; i++) {
        const struct term_set *set = phrase->sets[i];
        const uint64_t *terms = PLAN_ITEMS(&plan->terms, uint64_t) + set->first;
        const size_t at = codes_find(terms, set->count, term);
        words |= (uint64_t)(at < set->count && terms[at] == term) << i;
    }
    (void)plan_spend(plan, phrase->count / 2);
    return words;
}

/* Appends the places of one word to plan->scratch, except those that an earlier word fits too. So
 * there are no more places than the text has words. False if the field lacks the word. */
static bool add_places(struct search_plan *plan, const struct phrase_terms *phrase, uint32_t word,
                       const struct entry *entry)
{
    struct occurrences walk = occurrences_of(plan, phrase->sets[word], entry);
    struct phrase_place place = {0};
    for (const uint64_t *term = NULL;
         plan->error == 0 && next_occurrence(&walk, &place.position);) {
        if (walk.terms != term) {
            term = walk.terms;
            place.words = words_with_term(plan, phrase, *term);
        }
        if ((uint32_t)__builtin_ctzll(place.words) < word) {
            walk.terms++;
            walk.term_count--;
        } else if (plan_spend(plan, 1)) {
            plan_append(plan, &plan->scratch, &place, sizeof(place));
        }
    }
    return place.words != 0 && plan->error == 0;
}

static bool has_phrase_in(struct search_plan *plan, const struct query_node *node, uint32_t field,
                          const struct entry *entry)
{
    struct phrase_terms phrase;
    phrase.count = 0;
    for (const struct query_node *word = node->children; word != NULL; word = word->next) {
        const struct term_set *set = set_in_field(plan, word, field);
        if (!plan_spend(plan, 1 + plan->clauses[word->number].count / 16) || set == NULL) {
            return false;
        }
        phrase.sets[phrase.count++] = set;
    }
    buf_reset(&plan->scratch, SIZE_MAX);
    for (uint32_t word = 0; word < phrase.count; word++) {
        if (!add_places(plan, &phrase, word, entry)) {
            return false;
        }
    }
    const bool found = phrase_occurs(&node->phrase, node->child_count,
                                     PLAN_ITEMS(&plan->scratch, struct phrase_place),
                                     PLAN_COUNT(&plan->scratch, struct phrase_place), plan->meter);
    return plan_spend(plan, 0) && found;
}

static bool has_phrase(struct search_plan *plan, const struct query_node *node,
                       const struct entry *entry)
{
    const struct clause *first = &plan->clauses[node->children->number];
    for (size_t i = 0; i < first->count; i++) {
        if (has_phrase_in(plan, node, term_set_at(plan, first, i)->field, entry)) {
            return true;
        }
    }
    return false;
}

/* ---- numbers and points ---- */

static bool has_number(const struct query_range *range, const struct section *section)
{
    if (section == NULL) {
        return false;
    }
    const struct key_range codes = plan_codes_of_range(range);
    const size_t at = codes_find(section->codes, section->count, codes.low);
    return at < section->count && section->codes[at] <= codes.high;
}

/* A point is at the centre of its geohash, as after GEOADD. */
static bool has_point(struct search_plan *plan, const struct query_radius *circle,
                      const struct section *section)
{
    const struct geo_point centre = {circle->longitude, circle->latitude};
    for (size_t i = 0; section != NULL && i < section->count && plan_spend(plan, DISTANCE_STEPS);
         i++) {
        const struct geo_point point = geo_cell_centre(geohash_decode((double)section->codes[i]));
        if (geo_distance_m(centre, point) <= circle->radius_m) {
            return true;
        }
    }
    return false;
}

/* ---- the tree ---- */

/* True if the test of any child has that outcome. */
static bool any_child(struct search_plan *plan, const struct query_node *node,
                      struct candidate candidate, bool outcome)
{
    for (const struct query_node *child = node->children; child != NULL; child = child->next) {
        if (match_node(plan, child, candidate) == outcome) {
            return true;
        }
    }
    return false;
}

bool match_node(struct search_plan *plan, const struct query_node *node, struct candidate candidate)
{
    const struct clause *clause = &plan->clauses[node->number];
    const struct entry *entry = candidate.entry;
    if (!plan_spend(plan, 1)) {
        return false;
    }
    if (clause->has_terms) {
        return has_term(plan, clause, entry);
    }
    switch (node->kind) {
    case QUERY_ALL:
    case QUERY_OPTIONAL: return true;
    case QUERY_AND: return !any_child(plan, node, candidate, false);
    case QUERY_OR: return any_child(plan, node, candidate, true);
    case QUERY_NOT: return !match_node(plan, node->children, candidate);
    case QUERY_PHRASE: return has_phrase(plan, node, entry);
    case QUERY_NUMERIC: return has_number(&node->range, entry_section(entry, node->field));
    case QUERY_RADIUS: return has_point(plan, &node->radius, entry_section(entry, node->field));
    case QUERY_VECTOR_RANGE: return !isnan(plan_distance(plan, node, candidate.number));
    case QUERY_MISSING: return entry_section(entry, node->field) == NULL;
    case QUERY_KEYS: return query_keys_contain(&node->keys, entry_name(entry));
    case QUERY_TAG: /* these two have terms */
    case QUERY_WORD:
    case QUERY_NONE: break;
    }
    return false;
}

static double score_word(struct search_plan *plan, const struct clause *clause,
                         const struct entry *entry, const struct word_statistics *statistics)
{
    double frequency = 0;
    for (size_t i = 0; i < clause->count; i++) {
        const struct term_set *set = term_set_at(plan, clause, i);
        struct occurrences walk = occurrences_of(plan, set, entry);
        uint32_t count = 0;
        for (uint32_t position; next_occurrence(&walk, &position);) {
            count++;
        }
        (void)plan_spend(plan, 1 + count / 8);
        frequency += plan->index->schema->fields[set->field].weight * count;
    }
    return word_rarity(statistics, clause->word) *
           word_saturation(statistics, frequency, entry->length);
}

double match_score(struct search_plan *plan, const struct query_node *node,
                   struct candidate candidate, const struct word_statistics *statistics)
{
    const bool all_match = node->kind == QUERY_AND || node->kind == QUERY_PHRASE;
    double score = node->kind == QUERY_WORD
                       ? score_word(plan, &plan->clauses[node->number], candidate.entry, statistics)
                       : 0;
    for (const struct query_node *child = node->children; child != NULL; child = child->next) {
        if (plan->clauses[child->number].adds_score &&
            (all_match || match_node(plan, child, candidate))) {
            score = fmin(score + match_score(plan, child, candidate, statistics), DBL_MAX);
        }
    }
    return fmin(score * node->weight, DBL_MAX); /* infinity times a weight of 0 would be NaN */
}
