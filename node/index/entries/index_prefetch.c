#include "node/index/entries/index_prefetch.h"

#include "node/index/entries/index_state.h"

#define CACHED_ENTRIES_MAX 2048u /* a smaller index stays in the cache anyway */
#define FIELDS_MAX 4u            /* more fields would push the first fields out of the cache */

static_assert(INDEX_PREFETCH_MAX <= PAIR_SEEKS_MAX, "all keys descend together");

struct batch {
    const struct entry *entries[INDEX_PREFETCH_MAX];
    uint32_t numbers[INDEX_PREFETCH_MAX];
    size_t count;
};

/* Keeps the keys that seem to have an entry. */
static void find_entries(const struct index *index, struct index_key *keys, size_t count,
                         struct batch *batch)
{
    struct pair wanted[INDEX_PREFETCH_MAX], found[INDEX_PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        found[i] = wanted[i] =
            (struct pair){index_name_key(index, keys[i].slot, keys[i].name), UINT32_MAX - 1};
    }
    pair_tree_guess(&index->names, found, count);
    batch->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (found[i].key == wanted[i].key) {
            __builtin_prefetch(numbering_place(&index->entries, found[i].number));
            batch->numbers[batch->count++] = found[i].number;
            keys[i].hint = found[i].number + 1;
        }
    }
    for (size_t i = 0; i < batch->count; i++) {
        batch->entries[i] = index_entry(index, batch->numbers[i]);
        __builtin_prefetch(batch->entries[i]);
        __builtin_prefetch((const void *)((uintptr_t)batch->entries[i] + CACHE_LINE));
        __builtin_prefetch((const void *)((uintptr_t)batch->entries[i] + 2 * (size_t)CACHE_LINE));
    }
}

/* The way from each entry's first value in the field to the entry. */
static void prefetch_field(const struct index *index, const struct schema_field *field,
                           const struct batch *batch)
{
    const struct field_index *ways = &index->fields[field->number];
    struct pair pairs[INDEX_PREFETCH_MAX];
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        const struct section *section = entry_section(batch->entries[i], field->number);
        if (section == NULL || section->count == 0) {
            continue;
        }
        if (field_has_terms(field)) {
            const struct term *term = lexicon_term(&ways->lexicon, code_term(section->codes[0]));
            __builtin_prefetch(postings_at(&term->entries, section_places(section)[0]), 1);
        } else {
            pairs[count++] = (struct pair){section->codes[0], batch->numbers[i]};
        }
    }
    pair_tree_prefetch(&ways->values, pairs, count);
}

void index_prefetch(const struct index *index, struct index_key *keys, size_t count)
{
    assert(count <= INDEX_PREFETCH_MAX);
    if (count < 2 || index_count(index) <= CACHED_ENTRIES_MAX) {
        return;
    }
    struct batch batch;
    find_entries(index, keys, count, &batch);
    for (uint32_t i = 0, left = FIELDS_MAX; i < index->schema->field_count && left > 0; i++) {
        if (index->fields[i].has_changed && index->schema->fields[i].type != FIELD_VECTOR) {
            prefetch_field(index, &index->schema->fields[i], &batch);
            left--;
        }
    }
}

void index_prefetch_late(const struct index *index)
{
    bool is_taken[PAIR_SEEKS_MAX] = {0};
    for (size_t first = 0; first < index->late_count; first++) {
        if (is_taken[first]) {
            continue;
        }
        const struct pair_tree *tree = index->late[first].tree;
        struct pair pairs[PAIR_SEEKS_MAX];
        size_t count = 0;
        for (size_t i = first; i < index->late_count; i++) {
            if (index->late[i].tree == tree) {
                is_taken[i] = true;
                pairs[count++] = index->late[i].pair;
            }
        }
        pair_tree_prefetch(tree, pairs, count);
    }
}
