/* Estimates how much memory a key would add to an index, before any of it is allocated. */
#include "node/index/entries/entry.h"
#include "node/index/entries/index_state.h"
#include "node/index/schema/document.h"
#include "node/store/allocate.h"

/* Bytes, with the allocator's rounding and with trees that are half full. */
#define KEY_BYTES 128     /* in the tables of names, times and slots */
#define VALUE_BYTES 24    /* in a tree, or in the postings of a term */
#define TERM_BYTES 160    /* of a new term, without its text and stem */
#define VECTOR_BYTES 320  /* without its components, sketch and links */
#define LINK_BYTES 48     /* for each of M */
#define FIELD_BYTES 32    /* in an entry, without its values */
#define TEXT_GROWTH_MAX 8 /* folding may triple a text, which is a term, a stem and a sort key */
#define RECENT_TERMS 1024

size_t index_growth_bound(const struct index_key *key, const struct document *document)
{
    return KEY_BYTES + sizeof(document->error) + key->name.size +
           document->schema->field_count * FIELD_BYTES + document->size * TEXT_GROWTH_MAX +
           document->item_count * (size_t)(2 * VALUE_BYTES + TERM_BYTES) +
           document->vector_count * (size_t)(VECTOR_BYTES + LINK_BYTES * VECTOR_M_MAX);
}

/* A term that repeats after many others may count twice. */
static size_t new_terms_size(const struct lexicon *lexicon, const struct schema_field *field,
                             const struct document_field *values)
{
    uint32_t recent[RECENT_TERMS] = {0}; /* by hash: 1 + the position of a word */
    size_t size = 0;
    for (uint32_t i = 0; i < values->count; i++) {
        const struct bytes text =
            field->type == FIELD_TAG ? values->tags[i] : values->words[i].word;
        uint32_t *seen = &recent[key_hash(text) % RECENT_TERMS];
        const bool repeats = field->type == FIELD_TEXT && *seen != 0 &&
                             bytes_equal(values->words[*seen - 1].word, text);
        *seen = i + 1;
        size += repeats || lexicon_find(lexicon, text) != NULL ? 0 : TERM_BYTES + 2 * text.size;
    }
    return size;
}

/* `before` is the field's section in the key's old entry, or NULL. */
static size_t field_growth(const struct index *index, const struct schema_field *field,
                           const struct document_field *values, const struct section *before)
{
    if (field->type == FIELD_VECTOR) {
        const size_t each = VECTOR_BYTES + vector_size(&field->vector) * 5 / 4 +
                            field->vector.dimensions + LINK_BYTES * field->vector.m;
        return values->count * each;
    }
    const size_t old_count = before == NULL ? 0 : before->count;
    const size_t size = values->count > old_count ? (values->count - old_count) * VALUE_BYTES : 0;
    return field_has_terms(field)
               ? size + new_terms_size(&index->fields[field->number].lexicon, field, values)
               : size;
}

size_t index_growth(const struct index *index, const struct index_key *key,
                    const struct document *document)
{
    const struct schema *schema = index->schema;
    const struct entry *before = index_find_entry(index, key);
    const size_t old_size = before == NULL ? 0 : store_allocated_size((void *)before);
    const size_t size =
        entry_size_for(schema, key, document, before) + (before == NULL ? KEY_BYTES : 0);
    size_t growth = size > old_size ? size - old_size : 0;
    for (uint32_t i = 0; document->error[0] == '\0' && i < schema->field_count; i++) {
        if (document->fields[i].count > 0 && !document->fields[i].is_unchanged) {
            growth += field_growth(index, &schema->fields[i], &document->fields[i],
                                   before == NULL ? NULL : entry_section(before, i));
        }
    }
    return growth;
}
