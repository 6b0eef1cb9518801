#include "node/index/vectors/entry_table.h"

#include "base/error.h"
#include "node/index/vectors/counted.h"

#include <stdbool.h>
#include <string.h>

static bool make_room_for(struct entry_table *table, size_t page, size_t *memory)
{
    if (page < table->page_count) {
        return true;
    }
    const size_t count = page + 1 + page / 4;
    struct entry_page **pages = counted_reallocate(memory, table->pages, count * sizeof *pages);
    if (pages == NULL) {
        return false;
    }
    memset(pages + table->page_count, 0, (count - table->page_count) * sizeof *pages);
    table->pages = pages;
    table->page_count = count;
    return true;
}

int entry_table_push(struct entry_table *table, struct stored_vector *vector, size_t *memory)
{
    const size_t number = vector->entry / ENTRY_PAGE_LENGTH;
    struct entry_page *page = number < table->page_count ? table->pages[number] : NULL;
    if (page == NULL) {
        page = counted_allocate(memory, sizeof *page);
        if (page == NULL || !make_room_for(table, number, memory)) {
            counted_release(memory, page);
            return TORC_ENOMEM;
        }
        table->pages[number] = page;
    }
    struct stored_vector **first = &page->first[vector->entry % ENTRY_PAGE_LENGTH];
    if (*first == NULL) {
        page->used++;
        table->entry_count++;
    }
    vector->next_of_entry = *first;
    *first = vector;
    return 0;
}

struct stored_vector *entry_table_pop(struct entry_table *table, uint32_t entry, size_t *memory)
{
    struct stored_vector *vector = entry_table_first(table, entry);
    if (vector == NULL) {
        return NULL;
    }
    struct entry_page **page = &table->pages[entry / ENTRY_PAGE_LENGTH];
    (*page)->first[entry % ENTRY_PAGE_LENGTH] = vector->next_of_entry;
    if (vector->next_of_entry != NULL) {
        return vector;
    }
    if (--(*page)->used == 0) {
        counted_release(memory, *page);
        *page = NULL;
    }
    if (--table->entry_count == 0) {
        counted_release(memory, table->pages);
        *table = (struct entry_table){0};
    }
    return vector;
}
