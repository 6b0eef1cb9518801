#include "node/index/entries/entry.h"

#include "node/index/entries/index_state.h"
#include "node/index/schema/document.h"
#include "node/store/algorithms/geohash.h"
#include "node/store/allocate.h"

#include <stdalign.h>
#include <stdlib.h>

static_assert(sizeof(struct entry) + SCHEMA_FIELDS_MAX * sizeof(uint32_t) <= UINT16_MAX,
              "name_offset");

#define SIGN_BIT (UINT64_C(1) << 63)

uint64_t code_of_number(double number)
{
    uint64_t bits;
    memcpy(&bits, &number, sizeof(bits));
    return number < 0 ? ~bits : bits | SIGN_BIT; /* so -0 and 0 are the same */
}

static double number_of_code(uint64_t code)
{
    const uint64_t bits = (code & SIGN_BIT) != 0 ? code ^ SIGN_BIT : ~code;
    double number;
    memcpy(&number, &bits, sizeof(number));
    return number;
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

/* What a section stores to sort by. A single number is stored only as its code. */
static struct bytes sort_bytes(const struct schema_field *field,
                               const struct document_field *values)
{
    if (!values->has_sort_value || field->type != FIELD_NUMERIC) {
        return values->has_sort_value ? values->sort_text : (struct bytes){0};
    }
    const bool is_code = values->count == 1 && values->numbers[0] == values->sort_number;
    return (struct bytes){(const char *)&values->sort_number, is_code ? 0 : sizeof(double)};
}

/* From the start of a section with so many values. */
static size_t sort_offset(const struct schema_field *field, size_t count)
{
    const size_t each = field_has_terms(field)        ? sizeof(uint64_t) + sizeof(uint32_t)
                        : field->type == FIELD_VECTOR ? 0
                                                      : sizeof(uint64_t);
    return sizeof(struct section) + count * each;
}

static size_t section_size(const struct schema_field *field, const struct section *section)
{
    const size_t sort_size = section->sort_size == SECTION_NO_SORT_VALUE ? 0 : section->sort_size;
    return aligned(sort_offset(field, section->count) + sort_size);
}

/* False if there is no memory. The section then has the codes whose terms were retained. */
static bool write_terms(struct lexicon *lexicon, const struct schema_field *field,
                        const struct document_field *values, struct section *section)
{
    const uint32_t count = values->count;
    for (uint32_t i = 0; i < count; i++) {
        struct document_word word = {0};
        if (field->type == FIELD_TAG) {
            word.word = values->tags[i];
        } else {
            word = values->words[i];
            word.stem.size = field->no_stem ? 0 : word.stem.size;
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

/* False if there is no memory. */
static bool write_section(struct index *index, const struct schema_field *field,
                          const struct document_field *values, struct section *section)
{
    const uint32_t count = values->count;
    const struct bytes sort = sort_bytes(field, values);
    section->count = count;
    section->sort_size = values->has_sort_value ? (uint32_t)sort.size : SECTION_NO_SORT_VALUE;
    section->digest = values->digest;
    if (sort.size > 0) {
        memcpy((char *)section + sort_offset(field, count), sort.data, sort.size);
    }
    switch (field->type) {
    case FIELD_TAG:
    case FIELD_TEXT:
        if (!write_terms(&index->fields[field->number].lexicon, field, values, section)) {
            return false;
        }
        break;
    case FIELD_NUMERIC:
        for (uint32_t i = 0; i < count; i++) {
            section->codes[i] = code_of_number(values->numbers[i]);
        }
        break;
    case FIELD_GEO:
        for (uint32_t i = 0; i < count; i++) {
            section->codes[i] = code_of_point(values->points[i]);
        }
        break;
    case FIELD_VECTOR: return true;
    }
    codes_sort(section->codes, count);
    return true;
}

/* The empty string of a field with INDEXEMPTY is a term, but no word. */
static uint32_t count_words(const struct index *index, const struct schema_field *field,
                            const struct section *section)
{
    const struct lexicon *lexicon = &index->fields[field->number].lexicon;
    const struct term *empty =
        field->indexes_empty ? lexicon_find(lexicon, BYTES_LITERAL("")) : NULL;
    uint32_t count = section->count;
    for (uint32_t i = 0; empty != NULL && i < section->count; i++) {
        count -= code_term(section->codes[i]) == empty->number;
    }
    return count;
}

/* Adds a section to the entry's figures. Returns where the next section begins. */
static size_t end_section(const struct index *index, const struct schema_field *field,
                          struct entry *entry)
{
    const struct section *section = entry_section(entry, field->number);
    const unsigned shift = field_has_terms(field) ? CODE_TERM_SHIFT : 0;
    uint32_t repeats = 0;
    for (uint32_t i = 1; field->type != FIELD_VECTOR && i < section->count; i++) {
        repeats += section->codes[i] >> shift == section->codes[i - 1] >> shift;
    }
    entry->records += section->count - repeats;
    entry->length += field->type == FIELD_TEXT ? count_words(index, field, section) : 0;
    return entry->sections[field->number] + section_size(field, section);
}

/* False if there is no memory. The unchanged sections come last, when nothing can fail. */
static bool write_sections(struct index *index, const struct document *document,
                           struct entry *entry, struct entry *before)
{
    const struct schema *schema = index->schema;
    size_t offset = aligned(entry->name_offset + (size_t)entry->name_size);
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct document_field *values = &document->fields[i];
        if (values->is_present && !values->is_unchanged) {
            entry->sections[i] = (uint32_t)offset;
            if (!write_section(index, &schema->fields[i], values,
                               (void *)((char *)entry + offset))) {
                return false;
            }
            offset = end_section(index, &schema->fields[i], entry);
        }
    }
    for (uint32_t i = 0; i < schema->field_count; i++) {
        if (document->fields[i].is_unchanged) {
            const struct section *section = entry_section(before, i);
            assert(section->digest == document->fields[i].digest);
            memcpy((char *)entry + offset, section, section_size(&schema->fields[i], section));
            before->sections[i] = 0;
            entry->sections[i] = (uint32_t)offset;
            offset = end_section(index, &schema->fields[i], entry);
        }
    }
    return true;
}

static size_t name_offset_in(const struct schema *schema)
{
    return offsetof(struct entry, sections) + schema->field_count * sizeof(uint32_t);
}

size_t entry_size_for(const struct schema *schema, const struct index_key *key,
                      const struct document *document, const struct entry *before)
{
    const size_t name_end = name_offset_in(schema) + key->name.size;
    if (document->error[0] != '\0') {
        return name_end + strlen(document->error) + 1;
    }
    size_t size = aligned(name_end);
    for (uint32_t i = 0; i < schema->field_count; i++) {
        const struct schema_field *field = &schema->fields[i];
        const struct document_field *values = &document->fields[i];
        if (values->is_unchanged) {
            assert(before != NULL);
            size += section_size(field, entry_section(before, i));
        } else if (values->is_present) {
            size += aligned(sort_offset(field, values->count) + sort_bytes(field, values).size);
        }
    }
    return size;
}

struct entry *entry_create(struct index *index, const struct index_key *key,
                           const struct document *document, struct entry *before)
{
    const struct schema *schema = index->schema;
    const bool has_failed = document->error[0] != '\0';
    const size_t name_offset = name_offset_in(schema);
    const size_t name_end = name_offset + key->name.size;
    const size_t size = entry_size_for(schema, key, document, before);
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
        .small_size = size <= UINT16_MAX ? (uint16_t)size : 0,
        .has_failed = has_failed,
    };
    memset(entry->sections, 0, schema->field_count * sizeof(uint32_t));
    if (key->name.size > 0) {
        memcpy((char *)entry + name_offset, key->name.data, key->name.size);
    }
    if (has_failed) {
        memcpy((char *)entry + name_end, document->error, size - name_end);
    } else if (!write_sections(index, document, entry, before)) {
        entry_destroy(index, entry);
        return NULL;
    }
    return entry;
}

/* Gives up all that the entry holds, but its memory. */
static void release_content(struct index *index, const struct entry *entry)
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
    index->credit -= entry->credit;
}

static void release_memory(struct index *index, struct entry *entry)
{
    index->entry_memory -= store_allocated_size(entry);
    store_release(entry);
}

void entry_destroy(struct index *index, struct entry *entry)
{
    release_content(index, entry);
    release_memory(index, entry);
}

/* What the allocator knows of the new block is still in the cache, so that block is the cheaper one
 * to free. And it leaves no hole in an old page. */
struct entry *entry_replace(struct index *index, struct entry *before, struct entry *after)
{
    const bool fits = after->small_size != 0 && after->small_size == before->small_size;
    release_content(index, before);
    if (fits) {
        memcpy(before, after, after->small_size);
    }
    release_memory(index, fits ? after : before);
    return fits ? before : after;
}

struct sort_value entry_sort_value(const struct entry *entry, const struct schema_field *field)
{
    const struct section *section = entry_section(entry, field->number);
    if (section == NULL || section->sort_size == SECTION_NO_SORT_VALUE) {
        return (struct sort_value){.kind = SORT_VALUE_MISSING};
    }
    const struct bytes stored = {(const char *)section + sort_offset(field, section->count),
                                 section->sort_size};
    if (field->type != FIELD_NUMERIC) {
        return (struct sort_value){.kind = SORT_VALUE_TEXT, .text = stored};
    }
    struct sort_value value = {.kind = SORT_VALUE_NUMBER};
    if (stored.size == 0) {
        value.number = number_of_code(section->codes[0]);
    } else {
        memcpy(&value.number, stored.data, sizeof(value.number));
    }
    return value;
}
