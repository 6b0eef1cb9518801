#include "node/index/entries/entry.h"

#include "node/index/entries/index_state.h"
#include "node/index/schema/document.h"
#include "node/store/algorithms/geohash.h"
#include "node/store/allocate.h"

#include <stdalign.h>
#include <stdlib.h>
#include <xxhash.h>

static_assert(sizeof(struct entry) + SCHEMA_FIELDS_MAX * sizeof(uint32_t) <= UINT16_MAX,
              "name_offset");

uint64_t code_of_number(double number)
{
    const uint64_t sign = UINT64_C(1) << 63;
    uint64_t bits;
    memcpy(&bits, &number, sizeof(bits));
    return number < 0 ? ~bits : bits | sign; /* so -0 and 0 are the same */
}

/* A point on the map's eastern or northern edge belongs to the last cell. */
static uint64_t code_of_point(struct geo_point point)
{
    struct geo_cell cell = geo_cell_of(point);
    cell.column -= cell.column == GEO_GRID_SIZE;
    cell.row -= cell.row == GEO_GRID_SIZE;
    return geohash_encode(cell);
}

static int compare_codes(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

void codes_sort(uint64_t *codes, size_t count)
{
    if (count > 1) {
        qsort(codes, count, sizeof(*codes), compare_codes);
    }
}

static size_t aligned(size_t size)
{
    return (size + alignof(struct section) - 1) & ~(alignof(struct section) - 1);
}

static size_t sort_text_size(const struct schema_field *field, const struct document_field *values)
{
    return values->has_sort_value && field->type != FIELD_NUMERIC ? values->sort_text.size : 0;
}

/* From the start of a section with so many values. */
static size_t sort_text_offset(const struct schema_field *field, size_t count)
{
    const size_t each = field_has_terms(field)        ? sizeof(uint64_t) + sizeof(uint32_t)
                        : field->type == FIELD_VECTOR ? 0
                                                      : sizeof(uint64_t);
    return sizeof(struct section) + count * each;
}

static size_t section_size(const struct schema_field *field, const struct document_field *values)
{
    return aligned(sort_text_offset(field, values->count) + sort_text_size(field, values));
}

/* False if there is no memory. The section then has the codes whose terms were retained. */
static bool write_terms(struct lexicon *lexicon, const struct schema_field *field,
                        const struct document_field *values, struct entry *entry,
                        struct section *section)
{
    const uint32_t count = values->count;
    for (uint32_t i = 0; i < count; i++) {
        struct document_word word = {0};
        if (field->type == FIELD_TAG) {
            word.word = values->tags[i];
        } else {
            word = values->words[i];
            word.stem.size = field->no_stem ? 0 : word.stem.size;
            entry->length += word.word.size > 0;
        }
        uint32_t term;
        if (lexicon_retain(lexicon, word.word, word.stem, &term) != 0) {
            section->count = i;
            return false;
        }
        section->codes[i] = (uint64_t)term << CODE_TERM_SHIFT | word.position;
        section_places(section)[i] = NO_PLACE;
    }
    return true;
}

uint64_t entry_digest_vectors(const struct document_field *values, uint64_t digest)
{
    for (uint32_t i = 0; i < values->count; i++) {
        digest = XXH3_64bits_withSeed(values->vectors[i].data, values->vectors[i].size, digest);
    }
    return digest;
}

/* False if there is no memory. */
static bool write_codes(struct index *index, const struct schema_field *field,
                        const struct document_field *values, struct entry *entry,
                        struct section *section)
{
    const uint32_t count = values->count;
    section->count = count;
    switch (field->type) {
    case FIELD_TAG:
    case FIELD_TEXT:
        return write_terms(&index->fields[field->number].lexicon, field, values, entry, section);
    case FIELD_NUMERIC:
        section->sort_number = values->sort_number;
        for (uint32_t i = 0; i < count; i++) {
            section->codes[i] = code_of_number(values->numbers[i]);
        }
        break;
    case FIELD_GEO:
        for (uint32_t i = 0; i < count; i++) {
            section->codes[i] = code_of_point(values->points[i]);
        }
        break;
    case FIELD_VECTOR:
        section->count = 0;
        section->vector_digest = entry_digest_vectors(values, index->seed);
    }
    return true;
}

/* Sorts the codes, and returns how many of them repeat a value. */
static uint32_t sort_section(const struct schema_field *field, struct section *section)
{
    const unsigned shift = field_has_terms(field) ? CODE_TERM_SHIFT : 0;
    uint32_t repeats = 0;
    codes_sort(section->codes, section->count);
    for (uint32_t i = 1; i < section->count; i++) {
        repeats += section->codes[i] >> shift == section->codes[i - 1] >> shift;
    }
    return repeats;
}

/* False if there is no memory. */
static bool write_sections(struct index *index, const struct document *document,
                           struct entry *entry, size_t offset)
{
    const struct schema_field *field = index->schema->fields;
    const struct document_field *values = document->fields;
    for (uint32_t left = index->schema->field_count; left > 0; left--, field++, values++) {
        if (!values->is_present) {
            continue;
        }
        struct section *section = (void *)((char *)entry + offset);
        const size_t text_size = sort_text_size(field, values);
        const size_t text_offset = offset + sort_text_offset(field, values->count);
        section->sort_size = values->has_sort_value ? (uint32_t)text_size : SECTION_NO_SORT_VALUE;
        if (text_size > 0) {
            memcpy((char *)entry + text_offset, values->sort_text.data, text_size);
        }
        entry->sections[field->number] = (uint32_t)offset;
        if (!write_codes(index, field, values, entry, section)) {
            return false;
        }
        entry->records += values->count - (section->count > 1 ? sort_section(field, section) : 0);
        offset = aligned(text_offset + text_size);
    }
    return true;
}

static size_t name_offset_in(const struct schema *schema)
{
    return offsetof(struct entry, sections) + schema->field_count * sizeof(uint32_t);
}

size_t entry_size_for(const struct schema *schema, const struct index_key *key,
                      const struct document *document)
{
    const size_t name_end = name_offset_in(schema) + key->name.size;
    if (document->error[0] != '\0') {
        return name_end + strlen(document->error) + 1;
    }
    size_t size = aligned(name_end);
    for (uint32_t i = 0; i < schema->field_count; i++) {
        if (document->fields[i].is_present) {
            size += section_size(&schema->fields[i], &document->fields[i]);
        }
    }
    return size;
}

struct entry *entry_create(struct index *index, const struct index_key *key,
                           const struct document *document)
{
    const struct schema *schema = index->schema;
    const bool has_failed = document->error[0] != '\0';
    const size_t name_offset = name_offset_in(schema);
    const size_t name_end = name_offset + key->name.size;
    const size_t size = entry_size_for(schema, key, document);
    assert(size <= UINT32_MAX);
    struct entry *entry = store_allocate(size);
    if (entry == NULL) {
        return NULL;
    }
    index->entry_memory += store_allocated_size(entry);
    index->credit += key->credit;
    *entry = (struct entry){
        .expire_at_ms = key->expire_at_ms,
        .stale_at_ms = key->stale_at_ms,
        .credit = key->credit,
        .name_size = (uint32_t)key->name.size,
        .name_offset = (uint16_t)name_offset,
        .slot = (uint16_t)key->slot,
        .has_failed = has_failed,
    };
    memset(entry->sections, 0, schema->field_count * sizeof(uint32_t));
    if (key->name.size > 0) {
        memcpy((char *)entry + name_offset, key->name.data, key->name.size);
    }
    if (has_failed) {
        memcpy((char *)entry + name_end, document->error, size - name_end);
    } else if (!write_sections(index, document, entry, aligned(name_end))) {
        entry_destroy(index, entry);
        return NULL;
    }
    return entry;
}

void entry_destroy(struct index *index, struct entry *entry)
{
    for (uint32_t i = 0; i < index->schema->field_count; i++) {
        const struct section *section = entry_section(entry, i);
        if (section == NULL || !field_has_terms(&index->schema->fields[i])) {
            continue;
        }
        for (uint32_t at = 0; at < section->count; at++) {
            lexicon_release(&index->fields[i].lexicon, code_term(section->codes[at]));
        }
    }
    index->entry_memory -= store_allocated_size(entry);
    index->credit -= entry->credit;
    store_release(entry);
}

struct sort_value entry_sort_value(const struct entry *entry, const struct schema_field *field)
{
    const struct section *section = entry_section(entry, field->number);
    if (section == NULL || section->sort_size == SECTION_NO_SORT_VALUE) {
        return (struct sort_value){.kind = SORT_VALUE_MISSING};
    }
    if (field->type == FIELD_NUMERIC) {
        return (struct sort_value){.kind = SORT_VALUE_NUMBER, .number = section->sort_number};
    }
    return (struct sort_value){
        .kind = SORT_VALUE_TEXT,
        .text = {(const char *)section + sort_text_offset(field, section->count),
                 section->sort_size},
    };
}
