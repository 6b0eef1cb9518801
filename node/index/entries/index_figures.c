/* What an index says about itself: its memory, its counts, and the values of a tag. */
#include "base/codec.h"
#include "base/error.h"
#include "node/index/entries/index.h"
#include "node/index/entries/index_state.h"
#include "node/index/vectors/vector_index.h"
#include "node/store/allocate.h"

struct index_sizes index_sizes(const struct index *index)
{
    struct index_sizes sizes = {
        .entry_memory = store_allocated_size(index) + index->entry_memory + index->entries.memory +
                        index->names.memory + index->expiries.memory + index->stale.memory +
                        index->failures.memory + index->tallies.memory,
    };
    for (uint32_t i = 0; i < index->schema->field_count; i++) {
        const struct field_index *field = &index->fields[i];
        sizes.value_memory += field->values.memory + lexicon_memory(&field->lexicon);
        if (field->vectors != NULL) {
            sizes.vector_memory += vector_index_memory(field->vectors);
        } else if (index->schema->fields[i].type == FIELD_TEXT) {
            sizes.words += lexicon_count(&field->lexicon);
        }
    }
    return sizes;
}

size_t index_memory(const struct index *index)
{
    const struct index_sizes sizes = index_sizes(index);
    return sizes.entry_memory + sizes.value_memory + sizes.vector_memory;
}

size_t index_count(const struct index *index)
{
    return index->names.count;
}

struct index_keys index_count_keys(const struct index *index, const struct slot_set *slots)
{
    const struct tally tally = tallies_sum(&index->tallies, slots);
    return (struct index_keys){tally.documents, tally.entries - tally.documents};
}

size_t index_credit(const struct index *index)
{
    return index->credit;
}

bool index_has_large_entries(const struct index *index)
{
    return index->large_count > 0;
}

/* The store soon removes expired keys, so few entries have to be subtracted. */
int index_tally(const struct index *index, struct index_scope scope, struct meter *meter,
                struct tally *out)
{
    *out = tallies_sum(&index->tallies, scope.slots);
    struct pair_cursor cursor;
    pair_cursor_init(&cursor, &index->expiries, times_until(scope.now_ms));
    for (struct pair pair; pair_cursor_next(&cursor, &pair);) {
        const struct entry *entry = index_entry(index, pair.number);
        if (!meter_spend(meter, 1)) {
            return TORC_ETOOBIG;
        }
        if (slot_set_has(scope.slots, entry->slot)) {
            const struct tally expired = entry_tally(entry);
            tally_subtract(out, &expired);
        }
    }
    return 0;
}

int index_count_scope(const struct index *index, struct index_scope scope, struct meter *meter,
                      struct index_counts *out)
{
    struct tally tally;
    if (index_tally(index, scope, meter, &tally) != 0) {
        return TORC_ETOOBIG;
    }
    *out = (struct index_counts){.documents = tally.documents, .records = tally.records};
    struct pair_cursor cursor;
    pair_cursor_init(&cursor, &index->failures, (struct key_range){0, PAIR_KEY_MAX});
    for (struct pair pair; pair_cursor_next(&cursor, &pair);) {
        const struct entry *entry = index_entry(index, pair.number);
        if (!meter_spend(meter, 1)) {
            return TORC_ETOOBIG;
        }
        if (entry_is_in_scope(entry, scope) &&
            (out->failures++ == 0 || bytes_compare(entry_name(entry), out->failed_key) < 0)) {
            out->failed_key = entry_name(entry);
            out->failure = entry_failure(entry);
        }
    }
    assert(out->documents + out->failures == tally.entries);
    return 0;
}

int index_tag_values(const struct index *index, size_t field, struct index_scope scope,
                     struct meter *meter, struct buf *out)
{
    assert(index->schema->fields[field].type == FIELD_TAG);
    struct order_cursor terms = lexicon_seek(&index->fields[field].lexicon, (struct bytes){0});
    for (const struct term *term; (term = lexicon_next(&terms)) != NULL;) {
        for (uint32_t place = 0; place < term->entries.count; place++) {
            if (!meter_spend(meter, 2)) {
                return TORC_ETOOBIG;
            }
            if (entry_is_in_scope(index_entry(index, *postings_at(&term->entries, place)), scope)) {
                if (!meter_reserve(meter, term_text(term).size)) {
                    return TORC_ETOOBIG;
                }
                write_bytes32(out, term_text(term));
                break;
            }
        }
    }
    return out->failed ? TORC_ENOMEM : 0;
}
