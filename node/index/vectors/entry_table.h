/*
 * Finds the vectors of an entry by its number. The table has pages, so it grows without a large
 * copy, and a range of entries without vectors costs next to nothing. Pure.
 */
#ifndef TORC_NODE_INDEX_VECTORS_ENTRY_TABLE_H
#define TORC_NODE_INDEX_VECTORS_ENTRY_TABLE_H

#include "base/attributes.h"
#include "node/index/vectors/stored_vector.h"

#include <stddef.h>
#include <stdint.h>

#define ENTRY_PAGE_LENGTH 511 /* with its count, a page has 4 KiB */

struct entry_page {
    size_t used;
    struct stored_vector *first[ENTRY_PAGE_LENGTH]; /* continued by next_of_entry */
};

/* A zeroed table is empty, and an empty table has nothing allocated. */
struct entry_table {
    struct entry_page **pages; /* NULL where a page would be empty */
    size_t page_count;
    size_t entry_count; /* that have vectors */
};

/* Adds the vector to those of its entry. `memory` is the sum of counted.h. 0 or TORC_ENOMEM. */
TORC_MUST_USE int entry_table_push(struct entry_table *table, struct stored_vector *vector,
                                   size_t *memory);
/* Takes out the vector that the entry got last. NULL if the entry has none. */
struct stored_vector *entry_table_pop(struct entry_table *table, uint32_t entry, size_t *memory);

/* NULL if the entry has no vector. */
static inline struct stored_vector *entry_table_first(const struct entry_table *table,
                                                      uint32_t entry)
{
    const size_t page = entry / ENTRY_PAGE_LENGTH;
    return page < table->page_count && table->pages[page] != NULL
               ? table->pages[page]->first[entry % ENTRY_PAGE_LENGTH]
               : NULL;
}

/* Where the first vector of an entry is kept, which must have one. */
static inline struct stored_vector **entry_table_place(struct entry_table *table, uint32_t entry)
{
    return &table->pages[entry / ENTRY_PAGE_LENGTH]->first[entry % ENTRY_PAGE_LENGTH];
}

#endif
