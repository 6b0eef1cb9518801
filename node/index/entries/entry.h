/*
 * What an index keeps of one key, in one allocation. That is enough to test the key against any
 * query, to score it, to sort it, and to remove it.
 *
 *      struct entry | offset of each field's section | name | section | section | ...
 *      struct section | codes, ascending | places (TAG, TEXT) | text or number to sort by
 *
 * A *code* is a value as an integer:
 *
 *      TAG, TEXT   the term's number in the upper half; a word's position in the lower half
 *      NUMERIC     the bits of the double, changed so that codes are in the order of the numbers
 *      GEO         the geohash
 *
 * The first code of each term has a *place*: where the entry is in the term's postings. Places are
 * all that ever changes in an entry, until its successor takes over the unchanged sections.
 *
 * Internal to node/index/entries. Pure.
 */
#ifndef TORC_NODE_INDEX_ENTRIES_ENTRY_H
#define TORC_NODE_INDEX_ENTRIES_ENTRY_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "node/index/entries/index.h"
#include "node/index/entries/tallies.h"
#include "node/index/schema/schema.h"

#define CODE_TERM_SHIFT 32
#define NO_PLACE UINT32_MAX
#define SECTION_NO_SORT_VALUE UINT32_MAX

struct section {
    uint32_t count;     /* of codes; or of vectors, which have no codes */
    uint32_t sort_size; /* bytes, or SECTION_NO_SORT_VALUE. NUMERIC: 0 = sort by the first code */
    uint64_t digest;    /* see struct document_field */
    uint64_t codes[];
};

struct entry {
    uint64_t expire_at_ms, stale_at_ms; /* see struct index_key */
    uint32_t records;                   /* see struct index_counts */
    uint32_t length;                    /* words */
    uint32_t credit;                    /* see struct index_key */
    uint32_t name_size;
    uint16_t name_offset;
    uint16_t slot;
    uint16_t small_size; /* bytes of the entry; 0 if they are too many */
    bool has_failed;     /* the entry has no sections, and the reason follows the name */
    uint32_t sections[]; /* from the start of the entry; 0 = the key lacks the field */
};

/* Retains the entry's terms in the index's lexicons. `before` is the key's old entry, or NULL. On
 * success the sections of unchanged fields have moved out of it. NULL if there is no memory. */
struct entry *entry_create(struct index *index, const struct index_key *key,
                           const struct document *document, struct entry *before);
void entry_destroy(struct index *index, struct entry *entry);
/* Destroys `before`, and returns the address of `after`, which may now be that of `before`. */
struct entry *entry_replace(struct index *index, struct entry *before, struct entry *after);

/* Of the allocation that entry_create would make. */
size_t entry_size_for(const struct schema *schema, const struct index_key *key,
                      const struct document *document, const struct entry *before);

static inline struct bytes entry_name(const struct entry *entry)
{
    return (struct bytes){(const char *)entry + entry->name_offset, entry->name_size};
}

static inline struct bytes entry_failure(const struct entry *entry)
{
    return bytes_of((const char *)entry + entry->name_offset + entry->name_size);
}

/* NULL if the key lacks the field. */
static inline const struct section *entry_section(const struct entry *entry, size_t field)
{
    const uint32_t offset = entry->sections[field];
    return offset == 0 ? NULL : (const void *)((const char *)entry + offset);
}

static inline struct tally entry_tally(const struct entry *entry)
{
    return (struct tally){1, entry->has_failed ? 0 : 1, entry->records, entry->length};
}

static inline bool entry_is_in_scope(const struct entry *entry, struct index_scope scope)
{
    return slot_set_has(scope.slots, entry->slot) &&
           !object_expired_at(entry->expire_at_ms, scope.now_ms) &&
           (scope.share_count == 0 ||
            key_hash(entry_name(entry)) % scope.share_count == scope.share);
}

/* A text is borrowed from the entry. */
struct sort_value entry_sort_value(const struct entry *entry, const struct schema_field *field);

/* ---- codes ---- */

static inline bool field_has_terms(const struct schema_field *field)
{
    return field->type == FIELD_TAG || field->type == FIELD_TEXT;
}

static inline uint32_t code_term(uint64_t code)
{
    return (uint32_t)(code >> CODE_TERM_SHIFT);
}

/* TAG, TEXT: a place, or NO_PLACE, for each code. */
static inline uint32_t *section_places(const struct section *section)
{
    return (uint32_t *)(section->codes + section->count);
}

uint64_t code_of_number(double number); /* not NaN */
void codes_sort(uint64_t *codes, size_t count);

/* The position of the first of the ascending codes that is not less than `code`. */
static inline size_t codes_find(const uint64_t *codes, size_t count, uint64_t code)
{
    size_t at = 0;
    while (at < count) {
        const size_t middle = (at + count) / 2;
        if (codes[middle] < code) {
            at = middle + 1;
        } else {
            count = middle;
        }
    }
    return at;
}

#endif
