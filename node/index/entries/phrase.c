#include "node/index/entries/phrase.h"

#include <assert.h>
#include <stdlib.h>

static_assert(QUERY_PHRASE_WORDS_MAX <= 64, "a set of words is one uint64_t");

#define SORT_STEPS 4u /* for each place */

static int compare_places(const void *a, const void *b)
{
    const struct phrase_place *x = a, *y = b;
    return (x->position > y->position) - (x->position < y->position);
}

static void sort_places(struct phrase_place *places, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        if (places[i].position < places[i - 1].position) {
            qsort(places, count, sizeof(*places), compare_places);
            return;
        }
    }
}

/* `reach` is the most by which the last word's position may exceed the first word's. */
static bool occurs_in_order(const struct phrase_place *places, size_t count, uint32_t word_count,
                            uint64_t reach)
{
    /* For each word that has been reached: the latest start of the phrase up to that word. */
    uint32_t starts[QUERY_PHRASE_WORDS_MAX] = {0};
    uint64_t reached = 0;
    for (size_t i = 0; i < count; i++) {
        const uint64_t fitting = places[i].words & (reached << 1 | 1);
        /* From the last word back, so that a position serves only one word of a phrase. */
        for (uint64_t left = fitting; left != 0;) {
            const uint32_t word = 63 - (uint32_t)__builtin_clzll(left);
            left ^= UINT64_C(1) << word;
            starts[word] = word == 0 ? places[i].position : starts[word - 1];
            if (word + 1 == word_count && places[i].position - starts[word] <= reach) {
                return true;
            }
        }
        reached |= fitting;
    }
    return false;
}

/* Several words may fit one place, as in "run running", and each needs a place of its own. That is
 * a bipartite matching, which grows by augmenting paths (Kuhn, 1955). */
struct matching {
    uint64_t placed;                          /* words */
    uint64_t tried;                           /* words that the current path has visited */
    uint64_t fitting[QUERY_PHRASE_WORDS_MAX]; /* for each placed word: all words of its place */
};

/* Gives one more place to one of the words that fit it. Other words may move to make room. */
static bool augment(struct matching *matching, uint64_t words)
{
    uint64_t open;
    while ((open = words & ~matching->tried) != 0) {
        const uint64_t unplaced = open & ~matching->placed;
        const int word = __builtin_ctzll(unplaced != 0 ? unplaced : open);
        matching->tried |= UINT64_C(1) << word;
        if (unplaced != 0 || augment(matching, matching->fitting[word])) {
            matching->placed |= UINT64_C(1) << word;
            matching->fitting[word] = words;
            return true;
        }
    }
    return false;
}

static bool occurs_in_any_order(const struct phrase_place *places, size_t count,
                                uint32_t word_count, uint64_t reach, struct meter *meter)
{
    struct matching matching = {0};
    size_t end = 0;
    for (size_t first = 0; end < count; first++) {
        uint32_t placed = 0;
        matching.placed = 0;
        for (end = first; end < count && places[end].position - places[first].position <= reach;
             end++) {
            if (!meter_spend(meter, 1 + placed / 4)) {
                return false;
            }
            matching.tried = 0;
            if (augment(&matching, places[end].words) && ++placed == word_count) {
                return true;
            }
        }
    }
    return false;
}

bool phrase_occurs(const struct query_phrase *phrase, uint32_t word_count,
                   struct phrase_place *places, size_t count, struct meter *meter)
{
    assert(word_count <= QUERY_PHRASE_WORDS_MAX);
    if (!meter_spend(meter, count * (SORT_STEPS + word_count / 16))) {
        return false;
    }
    const uint64_t reach = (uint64_t)phrase->slop + word_count - 1;
    sort_places(places, count);
    return phrase->in_order ? occurs_in_order(places, count, word_count, reach)
                            : occurs_in_any_order(places, count, word_count, reach, meter);
}
