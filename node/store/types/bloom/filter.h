/*
 * A scalable Bloom filter (Almeida, Baquero, Preguica, Hutchison: Scalable Bloom Filters, 2007). It
 * says that an item was probably added, or certainly not. New items go into the last *layer*. When
 * that layer is full, the filter gets another layer with a lower error rate, so that the rates of
 * all layers add up to less than the filter's rate. Pure; it knows no keys (see bloom.h).
 *
 *      bytes    | layer 0                      | layer 1                                        |
 *               | slice | slice | ... | slice  | slice      | slice      | ... | slice          |
 *      pages    | 64 KiB          | 64 KiB          | 64 KiB          | 64 KiB          | rest  |
 *
 * An item sets one bit in each slice of a layer. The layers follow from the shape and the number of
 * items, so neither dumps nor effects describe them. docs/internals/protocol.md specifies the
 * layers and the hash, which can never change.
 *
 * A filter that arrives in pieces is *incomplete*: it has only its first bytes so far.
 */
#ifndef TORC_NODE_STORE_TYPES_BLOOM_FILTER_H
#define TORC_NODE_STORE_TYPES_BLOOM_FILTER_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

#define FILTER_SIZE_MAX (512u * 1024 * 1024 - 1024) /* so that a dump fits into a request */
#define FILTER_LAYERS_MAX 4096                      /* a look-up visits every layer */
#define FILTER_SLICES_MAX 128      /* of a layer; more cannot help, as the hash has 128 bits */
#define FILTER_EXPANSION_MAX 32768 /* as in Redis */
#define FILTER_PAGE_SIZE (64u * 1024)

struct compaction;
struct freeing;

struct filter_shape {
    uint64_t capacity;  /* items of the first layer */
    double error_rate;  /* between 0 and 1 */
    uint32_t expansion; /* a layer's capacity, as a multiple of the previous; 0 = only one layer */
};

struct filter_layer {
    uint64_t capacity;
    uint64_t items_end;  /* the capacity of this layer and all before it */
    uint32_t begin, end; /* in the filter's bytes */
    uint32_t slice_count, slice_bits;
};

struct filter {
    struct filter_shape shape;
    uint64_t items; /* that were new when they were added */
    size_t present; /* bytes in `pages` */
    size_t memory;  /* bytes allocated, with this struct */
    size_t layer_count;
    struct filter_layer *layers;
    uint8_t **pages;
};

/* All that a filter needs of an item. Effects carry these bytes. */
struct item_hash {
    uint8_t bytes[16];
};

/* The numbers of the bits that an insertion has changed. */
struct changed_bits {
    size_t count;
    uint32_t numbers[FILTER_SLICES_MAX];
};

struct item_hash filter_hash(struct bytes item);
/* The bytes of a filter with so many items, or with as many as it can take. 0: the shape is
 * invalid, or its first layer is too large. */
size_t filter_size_for(struct filter_shape shape, uint64_t items);

/* Creates a filter that counts `items`, and has no bytes yet. 0; TORC_EINVAL: there can be no such
 * filter; TORC_ENOMEM. */
int filter_create(struct filter_shape shape, uint64_t items, struct filter **out) TORC_MUST_USE;
struct filter *filter_clone(const struct filter *filter);              /* NULL without memory */
bool filter_free_some(struct filter *filter, struct freeing *freeing); /* see freeing.h */
void filter_destroy(struct filter *filter);
/* Moves the page with that number out of the allocator's sparse pages, and the two arrays with page
 * 0. False if no page follows. */
bool filter_compact(struct filter *filter, size_t page, struct compaction *compaction);

static inline const struct filter_layer *filter_last_layer(const struct filter *filter)
{
    return &filter->layers[filter->layer_count - 1];
}
/* The bytes of all layers. */
static inline size_t filter_size(const struct filter *filter)
{
    return filter_last_layer(filter)->end;
}
static inline bool filter_is_complete(const struct filter *filter)
{
    return filter->present == filter_size(filter);
}

/* The bytes from `from` up to `to`, or to the end of their page if that comes first. Borrowed. */
struct bytes filter_run(const struct filter *filter, size_t from, size_t to);
/* Adds bytes behind the present ones; zeros if bytes.data is NULL. 0 or TORC_ENOMEM (no change). */
int filter_append(struct filter *filter, struct bytes bytes) TORC_MUST_USE;
void filter_truncate(struct filter *filter, size_t size);

/* The filter must be complete. */
bool filter_has(const struct filter *filter, struct item_hash item);
/* Counts the item as new without looking, so that an incomplete filter can follow its complete
 * original. 0; TORC_ETOOBIG: the filter is full; TORC_ENOMEM. After an error nothing changed. */
int filter_insert(struct filter *filter, struct item_hash item,
                  struct changed_bits *changed) TORC_MUST_USE;
/* Takes back the last insertion. */
void filter_undo_insert(struct filter *filter, const struct changed_bits *changed);

#endif
