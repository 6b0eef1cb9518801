#include "node/store/types/bloom/filter.h"

#include "base/error.h"
#include "node/store/freeing.h"
#include "node/store/table/compaction.h"

#include <assert.h>
#include <math.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define LOAD_BITS 24 /* behind the binary point */

/* ---- the layers. Every step is exact, so that all machines compute the same layers. ---- */

/* A slice is at most half full, so each slice halves the error rate. Layer i may have the share
 * 1 / ((i + 1)(i + 2)) of the filter's rate. These shares add up to 1, as the paper's geometric
 * series does, but the number of slices grows only with the logarithm of i. */
static uint32_t count_slices(struct filter_shape shape, size_t index)
{
    const double divisor = shape.expansion == 0 ? 1 : (double)((index + 1) * (index + 2));
    uint32_t count = 1;
    for (double rate = 2 * shape.error_rate; rate < divisor && count < FILTER_SLICES_MAX; count++) {
        rate *= 2;
    }
    return count;
}

/* With k slices, a slice is half full after sum(2^-j / j, j = 1..k) items for each of its bits. The
 * sum is below the textbook's ln 2, because only items that set some bit are counted. The square
 * root covers the variance, which matters for small layers. Two bits an item are always enough. */
static uint64_t count_slice_bits(uint64_t capacity, uint32_t slice_count)
{
    uint64_t load = UINT64_C(1) << (LOAD_BITS - 1);
    for (uint32_t j = 2; j <= slice_count && j <= LOAD_BITS; j++) {
        load += (UINT64_C(1) << (LOAD_BITS - j)) / j;
    }
    const uint64_t bits = (capacity << LOAD_BITS) / load + 1 + 3 * (uint64_t)sqrt((double)capacity);
    return bits < 2 * capacity ? bits : 2 * capacity;
}

/* Turns the layer before `index`, zeroed if there is none, into the layer at `index`. False, and no
 * change, if the filter cannot have that layer. */
static bool next_layer(struct filter_shape shape, size_t index, struct filter_layer *layer)
{
    const uint64_t capacity = index == 0 ? shape.capacity : layer->capacity * shape.expansion;
    if (capacity == 0 || capacity > UINT32_MAX || index == FILTER_LAYERS_MAX) {
        return false;
    }
    const uint32_t slice_count = count_slices(shape, index);
    const uint64_t slice_bits = count_slice_bits(capacity, slice_count);
    const uint64_t end = layer->end + (slice_count * slice_bits + 7) / 8;
    if (end > FILTER_SIZE_MAX) {
        return false;
    }
    *layer = (struct filter_layer){.capacity = capacity,
                                   .items_end = layer->items_end + capacity,
                                   .begin = layer->end,
                                   .end = (uint32_t)end,
                                   .slice_count = slice_count,
                                   .slice_bits = (uint32_t)slice_bits};
    return true;
}

/* Returns the number of layers for so many items, or for as many as fit. */
static size_t plan_layers(struct filter_shape shape, uint64_t items, struct filter_layer *last)
{
    const bool is_valid =
        shape.error_rate > 0 && shape.error_rate < 1 && shape.expansion <= FILTER_EXPANSION_MAX;
    size_t count = 0;
    *last = (struct filter_layer){0};
    while (is_valid && (count == 0 || last->items_end < items) && next_layer(shape, count, last)) {
        count++;
    }
    return count;
}

size_t filter_size_for(struct filter_shape shape, uint64_t items)
{
    struct filter_layer last;
    (void)plan_layers(shape, items, &last);
    return last.end;
}

/* ---- memory ---- */

/* As realloc, and counts the memory. */
static void *reallocate(struct filter *filter, void *block, size_t size)
{
    const size_t before = store_allocated_size(block);
    void *moved = block == NULL ? store_allocate(size) : store_reallocate(block, size);
    filter->memory += moved == NULL ? 0 : store_allocated_size(moved) - before;
    return moved;
}

static size_t pages_for(size_t size)
{
    return (size + FILTER_PAGE_SIZE - 1) / FILTER_PAGE_SIZE;
}

static uint8_t *byte_at(const struct filter *filter, size_t offset)
{
    return filter->pages[offset / FILTER_PAGE_SIZE] + offset % FILTER_PAGE_SIZE;
}

static size_t run_size(size_t from, size_t to)
{
    const size_t in_page = FILTER_PAGE_SIZE - from % FILTER_PAGE_SIZE;
    return to - from < in_page ? to - from : in_page;
}

struct bytes filter_run(const struct filter *filter, size_t from, size_t to)
{
    assert(from < to);
    assert(to <= filter->present);
    return (struct bytes){(const char *)byte_at(filter, from), run_size(from, to)};
}

void filter_truncate(struct filter *filter, size_t size)
{
    assert(size <= filter->present);
    for (size_t page = pages_for(size); page < pages_for(filter->present); page++) {
        filter->memory -= store_allocated_size(filter->pages[page]);
        store_release(filter->pages[page]);
    }
    filter->present = size;
    if (size % FILTER_PAGE_SIZE != 0) {
        uint8_t **last = &filter->pages[size / FILTER_PAGE_SIZE];
        uint8_t *smaller = reallocate(filter, *last, size % FILTER_PAGE_SIZE);
        *last = smaller != NULL ? smaller : *last;
    }
}

int filter_append(struct filter *filter, struct bytes bytes)
{
    const size_t begin = filter->present;
    const size_t end = begin + bytes.size;
    if (pages_for(end) > pages_for(begin)) {
        uint8_t **pages = reallocate(filter, filter->pages, pages_for(end) * sizeof(*pages));
        if (pages == NULL) {
            return TORC_ENOMEM;
        }
        filter->pages = pages;
    }
    while (filter->present < end) {
        uint8_t **place = &filter->pages[filter->present / FILTER_PAGE_SIZE];
        const size_t used = filter->present % FILTER_PAGE_SIZE;
        const size_t size = run_size(filter->present, end);
        uint8_t *page = reallocate(filter, used == 0 ? NULL : *place, used + size);
        if (page == NULL) {
            filter_truncate(filter, begin);
            return TORC_ENOMEM;
        }
        if (bytes.data == NULL) {
            memset(page + used, 0, size);
        } else {
            memcpy(page + used, bytes.data + (filter->present - begin), size);
        }
        *place = page;
        filter->present += size;
    }
    return TORC_OK;
}

bool filter_compact(struct filter *filter, size_t page, struct compaction *compaction)
{
    if (page == 0) {
        filter->layers = compaction_move_if_sparse(compaction, filter->layers);
        filter->pages = compaction_move_if_sparse(compaction, filter->pages);
    }
    if (page >= pages_for(filter->present)) {
        return false;
    }
    filter->pages[page] = compaction_move_if_sparse(compaction, filter->pages[page]);
    return page + 1 < pages_for(filter->present);
}

int filter_create(struct filter_shape shape, uint64_t items, struct filter **out)
{
    struct filter_layer layer;
    const size_t count = plan_layers(shape, items, &layer);
    if (count == 0 || layer.items_end < items) {
        return TORC_EINVAL;
    }
    struct filter *filter = store_allocate(sizeof(*filter));
    if (filter == NULL) {
        return TORC_ENOMEM;
    }
    *filter = (struct filter){.shape = shape,
                              .items = items,
                              .memory = store_allocated_size(filter),
                              .layer_count = count};
    filter->layers = reallocate(filter, NULL, count * sizeof(layer));
    if (filter->layers == NULL) {
        store_release(filter);
        return TORC_ENOMEM;
    }
    layer = (struct filter_layer){0};
    for (size_t i = 0; i < count; i++) {
        (void)next_layer(shape, i, &layer);
        filter->layers[i] = layer;
    }
    *out = filter;
    return TORC_OK;
}

struct filter *filter_clone(const struct filter *filter)
{
    struct filter *copy = NULL;
    if (filter_create(filter->shape, filter->items, &copy) != TORC_OK) {
        return NULL;
    }
    while (copy->present < filter->present) {
        if (filter_append(copy, filter_run(filter, copy->present, filter->present)) != TORC_OK) {
            filter_destroy(copy);
            return NULL;
        }
    }
    return copy;
}

bool filter_free_some(struct filter *filter, struct freeing *freeing)
{
    while (filter->present > 0) {
        if (freeing->budget == 0) {
            return true;
        }
        const size_t last = pages_for(filter->present) - 1;
        freeing_release(freeing, filter->pages[last]);
        filter->present = last * FILTER_PAGE_SIZE;
    }
    freeing_release(freeing, filter->pages);
    freeing_release(freeing, filter->layers);
    freeing_release(freeing, filter);
    return false;
}

void filter_destroy(struct filter *filter)
{
    (void)filter_free_some(filter, &FREEING_ALL);
}

/* ---- items ---- */

struct item_hash filter_hash(struct bytes item)
{
    XXH128_canonical_t canonical;
    struct item_hash hash;
    XXH128_canonicalFromHash(&canonical, XXH3_128bits(item.data, item.size));
    memcpy(hash.bytes, canonical.digest, sizeof(hash.bytes));
    return hash;
}

/* Each slice hashes the item's hash again, with a seed of its own. The usual double hashing is
 * cheaper, but its error rate is far too high in small slices. */
static uint32_t bit_of(const struct filter_layer *layer, uint32_t slice, struct item_hash item)
{
    const uint32_t first = layer->begin * 8 + slice * layer->slice_bits;
    const uint64_t hash = XXH3_64bits_withSeed(item.bytes, sizeof(item.bytes), first);
    return first + (uint32_t)(hash % layer->slice_bits);
}

static uint8_t mask_of(uint32_t bit)
{
    return (uint8_t)(1u << bit % 8);
}

static bool is_set(const struct filter *filter, uint32_t bit)
{
    return (*byte_at(filter, bit / 8) & mask_of(bit)) != 0;
}

bool filter_has(const struct filter *filter, struct item_hash item)
{
    assert(filter_is_complete(filter));
    for (size_t i = filter->layer_count; i-- > 0;) { /* the last layers have most items */
        const struct filter_layer *layer = &filter->layers[i];
        uint32_t slice = 0;
        while (slice < layer->slice_count && is_set(filter, bit_of(layer, slice, item))) {
            slice++;
        }
        if (slice == layer->slice_count) {
            return true;
        }
    }
    return false;
}

static int add_layer(struct filter *filter)
{
    struct filter_layer layer = *filter_last_layer(filter);
    if (!next_layer(filter->shape, filter->layer_count, &layer)) {
        return TORC_ETOOBIG;
    }
    struct filter_layer *layers =
        reallocate(filter, filter->layers, (filter->layer_count + 1) * sizeof(layer));
    if (layers == NULL) {
        return TORC_ENOMEM;
    }
    filter->layers = layers;
    if (filter_is_complete(filter) &&
        filter_append(filter, (struct bytes){NULL, layer.end - layer.begin}) != TORC_OK) {
        return TORC_ENOMEM;
    }
    layers[filter->layer_count++] = layer;
    return TORC_OK;
}

int filter_insert(struct filter *filter, struct item_hash item, struct changed_bits *changed)
{
    const int result =
        filter->items < filter_last_layer(filter)->items_end ? TORC_OK : add_layer(filter);
    if (result != TORC_OK) {
        return result;
    }
    const struct filter_layer *layer = filter_last_layer(filter);
    changed->count = 0;
    for (uint32_t slice = 0; slice < layer->slice_count; slice++) {
        const uint32_t bit = bit_of(layer, slice, item);
        /* A byte that is not present will arrive with the bit set. */
        if (bit / 8 < filter->present && !is_set(filter, bit)) {
            *byte_at(filter, bit / 8) |= mask_of(bit);
            changed->numbers[changed->count++] = bit;
        }
    }
    filter->items++;
    return TORC_OK;
}

void filter_undo_insert(struct filter *filter, const struct changed_bits *changed)
{
    for (size_t i = 0; i < changed->count; i++) {
        *byte_at(filter, changed->numbers[i] / 8) &= (uint8_t)~mask_of(changed->numbers[i]);
    }
    const struct filter_layer *layer = filter_last_layer(filter);
    filter->items--;
    if (filter->layer_count > 1 && filter->items == layer->items_end - layer->capacity) {
        filter->layer_count--;
        filter_truncate(filter, filter->present < layer->begin ? filter->present : layer->begin);
    }
}
