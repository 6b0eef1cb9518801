/* This node's figures about its search indexes, for INFO, the metrics and the dashboard. */
#include "node/search/search.h"

#include "node/core/node.h"
#include "node/resp/info_text.h"
#include "node/search/catalog.h"
#include "node/search/feed.h"
#include "node/search/search_state.h"

#include <inttypes.h>

#define INDEXES_SHOWN 10 /* the dashboard asks each second */

struct pending {
    size_t keys, slots;
};

static struct pending pending_of(struct search_index *index)
{
    const struct marks *marks = &index->marks;
    spin_lock(&index->search->lock);
    const struct pending pending = {marks->by_key.count, marks->slot_count};
    spin_unlock(&index->search->lock);
    return pending;
}

void search_write_info(struct buf *out, struct node *node)
{
    struct search *search = node->search;
    struct catalog_state *catalog = &search->catalog;
    struct pending all = {0};
    size_t entries = 0;
    catalog_follow(search);
    pthread_mutex_lock(&catalog->lock);
    const size_t count = catalog->count;
    for (size_t i = 0; i < count; i++) {
        const struct pending pending = pending_of(catalog->indexes[i]);
        all.keys += pending.keys;
        all.slots += pending.slots;
        entries += atomic_load(&catalog->indexes[i]->entry_count);
    }
    pthread_mutex_unlock(&catalog->lock);
    buf_append_format(out,
                      "search_number_of_indexes:%zu\r\n"
                      "search_used_memory_indexes:%zu\r\n"
                      "search_entries:%zu\r\n"
                      "search_pending_keys:%zu\r\n"
                      "search_pending_slots:%zu\r\n"
                      "search_crowded_indexes:%" PRIu32 "\r\n"
                      "search_total_indexed_keys:%" PRIu64 "\r\n"
                      "search_total_analyzed_fields:%" PRIu64 "\r\n",
                      count, store_derived_memory(node->store), entries, all.keys, all.slots,
                      atomic_load(&search->backlog.crowded_indexes),
                      atomic_load(&search->indexed_keys), atomic_load(&search->analyzed_fields));
}

/* Keeps `largest` sorted by memory. Returns its new count. */
static size_t rank(struct search_index **largest, size_t count, struct search_index *index)
{
    const size_t bytes = atomic_load(&index->memory);
    size_t at = count;
    for (; at > 0 && atomic_load(&largest[at - 1]->memory) < bytes; at--) {
        largest[at] = largest[at - 1];
    }
    largest[at] = index;
    return count < INDEXES_SHOWN ? count + 1 : count;
}

/* Never waits: while the feed has the index, the figures are those of the last call. */
static void count_primary_slots(struct search_index *index, const struct slot_set *primary_slots)
{
    if (spin_take(&index->lock)) {
        feed_count_primary(index, primary_slots);
        spin_unlock(&index->lock);
    } else {
        atomic_store(&index->wants_count, true);
    }
}

void search_write_figures(struct buf *out, struct node *node)
{
    struct catalog_state *catalog = &node->search->catalog;
    struct search_index *largest[INDEXES_SHOWN + 1];
    size_t count = 0, keys = 0, failures = 0;
    const struct slot_set primary_slots = served_slots_of_view(node);
    pthread_mutex_lock(&catalog->lock);
    for (size_t i = 0; i < catalog->count; i++) {
        struct search_index *index = catalog->indexes[i];
        count_primary_slots(index, &primary_slots);
        keys += atomic_load(&index->primary_keys);
        failures += atomic_load(&index->primary_failures);
        count = rank(largest, count, index);
    }
    buf_append_format(out, "search_keys:%zu\r\nsearch_failed_keys:%zu\r\n", keys, failures);
    for (size_t i = 0; i < count; i++) {
        struct search_index *index = largest[i];
        const struct pending pending = pending_of(index);
        buf_append_format(
            out, "index%zu:db=%u,bytes=%zu,entries=%zu,keys=%zu,failed_keys=%zu,pending_slots=%zu",
            i, index->schema->database, atomic_load(&index->memory),
            atomic_load(&index->entry_count), atomic_load(&index->primary_keys),
            atomic_load(&index->primary_failures), pending.slots);
        info_text_end_with_name(out, index->schema->name);
    }
    pthread_mutex_unlock(&catalog->lock);
}
