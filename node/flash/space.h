/*
 * The decisions about a flash file's space: how it is divided into pages, which page is collected,
 * and when keys must be evicted from it. Pure.
 */
#ifndef TORC_NODE_FLASH_SPACE_H
#define TORC_NODE_FLASH_SPACE_H

#include "ring/membership/capacity.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FLASH_KEY_SIZE_MAX 1024u

/* A page with more live bytes is not collected. That bounds the bytes that are written for each
 * admitted byte: 1 / (1 - 0.55) is 2.2. */
#define FLASH_COLLECT_PERCENT 55
#define FLASH_PAGES_FOR_COLLECTOR 2 /* free pages that new values may not take */
#define FLASH_NO_PAGE UINT32_MAX

/* A page has 2^shift bytes. */
unsigned space_page_shift(uint64_t file_size);

/* What a look at all pages has found. Begin with space_survey. */
struct space {
    uint64_t page_size;
    uint32_t pages, free_pages;
    uint64_t live_bytes;
    uint64_t collectable_bytes; /* that collecting would free */
    uint32_t emptiest;          /* the page to collect next; FLASH_NO_PAGE = none */
    uint64_t emptiest_bytes;
};

struct space space_survey(uint64_t page_size);
/* Adds the next page. `is_free`: nothing refers to it. `is_busy`: it cannot be collected now. */
void space_add_page(struct space *space, uint64_t live_bytes, bool is_free, bool is_busy);

/* True if the emptiest page should be collected now. The longer that waits, the less it copies. */
bool space_wants_collection(const struct space *space);

/* What is on flash, and what that takes of the memory. In bytes. */
struct space_use {
    int64_t primary, copied;  /* absent values of the primary slots, and of the others */
    int64_t primary_permille; /* the primary slots' share: see core/budget.h */
    int64_t stubs;            /* the memory of the keys that have a stub */
    int64_t memory;           /* the memory for all keys */
};

/* The most bytes of values on flash that the primary needs to evict; 0 = the file is not full. It
 * is full if the primary slots have more than their share, if too few pages are free or worth
 * collecting, or if the stubs leave too little memory for hot values. */
int64_t space_excess(const struct space *space, const struct space_use *use);
/* About how many bytes of such values as it has now the file will hold when it is full. */
int64_t space_capacity(const struct space *space, const struct space_use *use);
/* False if replicas' values must stay in memory. A replica cannot evict, so they would take the
 * whole file. */
bool space_takes_copies(const struct space *space, const struct space_use *use);

#endif
