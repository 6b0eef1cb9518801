/*
 * index_compact. Evicted keys leave holes all over an index's pages. If these pages stayed
 * resident, the node would evict more keys for them, and so make more holes.
 */
#include "node/index/entries/index.h"

#include "node/index/entries/index_state.h"
#include "node/index/vectors/counted.h"
#include "node/index/vectors/vector_index.h"

/* The parts of an index are numbered: these, and then those of each field. */
enum { PART_ENTRIES, PART_NAMES, PART_EXPIRIES, PART_STALE, PART_FAILURES, PART_FIELDS };
enum { FIELD_VALUES, FIELD_STEMS, FIELD_TERMS, FIELD_PARTS };

/* The functions below return false at the end of their part. */

static bool compact_entry(struct index *index, struct index_compaction *at, size_t *moved)
{
    if (!numbering_seek(&index->entries, &at->number)) {
        return false;
    }
    void **place = numbering_place(&index->entries, at->number);
    *place = counted_compact(&index->entry_memory, *place, moved);
    for (uint32_t i = 0; i < index->schema->field_count; i++) {
        if (index->fields[i].vectors != NULL) {
            vector_index_compact(index->fields[i].vectors, at->number, moved);
        }
    }
    at->number++;
    return true;
}

static bool compact_term(struct lexicon *lexicon, struct index_compaction *at, size_t *moved)
{
    if (!numbering_seek(&lexicon->numbers, &at->number)) {
        return false;
    }
    lexicon_compact(lexicon, at->number++, moved);
    return true;
}

static bool compact_leaf(struct pair_tree *tree, struct index_compaction *at, size_t *moved)
{
    struct pair pair = {at->key, at->number};
    const bool has_next = pair_tree_compact(tree, &pair, moved);
    at->key = pair.key;
    at->number = pair.number;
    return has_next;
}

static bool compact_part(struct index *index, struct index_compaction *at, size_t *moved)
{
    switch (at->part) {
    case PART_ENTRIES: return compact_entry(index, at, moved);
    case PART_NAMES: return compact_leaf(&index->names, at, moved);
    case PART_EXPIRIES: return compact_leaf(&index->expiries, at, moved);
    case PART_STALE: return compact_leaf(&index->stale, at, moved);
    case PART_FAILURES: return compact_leaf(&index->failures, at, moved);
    default: break;
    }
    struct field_index *field = &index->fields[(at->part - PART_FIELDS) / FIELD_PARTS];
    switch ((at->part - PART_FIELDS) % FIELD_PARTS) {
    case FIELD_VALUES: return compact_leaf(&field->values, at, moved);
    case FIELD_STEMS: return compact_leaf(&field->lexicon.stems, at, moved);
    default: return compact_term(&field->lexicon, at, moved);
    }
}

bool index_compact(struct index *index, struct index_compaction *at, size_t *moved)
{
    if (!compact_part(index, at, moved)) {
        *at = (struct index_compaction){.part = at->part + 1};
    }
    return at->part < PART_FIELDS + (size_t)index->schema->field_count * FIELD_PARTS;
}
