/*
 * The vectors of one field of a search index, and the search for those nearest to a query.
 *
 * A vector belongs to an entry: a small number that the caller gives to a key, and may reuse. An
 * entry may have several vectors, and its distance is the least of theirs. A distance depends only
 * on the two vectors: every processor computes the same bits.
 *
 * Pure. Any number of threads may search at once, while no thread changes the index.
 */
#ifndef TORC_NODE_INDEX_VECTORS_VECTOR_INDEX_H
#define TORC_NODE_INDEX_VECTORS_VECTOR_INDEX_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/meter.h"
#include "node/index/vectors/vector_options.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct vector_index;

/* `options` are copied, and must be within their limits. The same seed and the same changes give
 * the same index. NULL if there is no memory. */
struct vector_index *vector_index_create(const struct vector_options *options, uint64_t seed);
/* NULL is allowed. Takes time in proportion to the vectors. */
void vector_index_destroy(struct vector_index *index);

/* The bytes that are allocated. Constant time. */
size_t vector_index_memory(const struct vector_index *index);

/* Gives the entry one more vector, which is copied. With HNSW that may take a millisecond.
 * TORC_EINVAL unless vector_is_valid(); TORC_ENOMEM. After an error the index has the same vectors
 * as before. */
TORC_MUST_USE int vector_index_add(struct vector_index *index, uint32_t entry, struct bytes vector);
/* Removes and frees one vector of the entry, which may take as long as adding. False if it has
 * none. */
bool vector_index_remove_one(struct vector_index *index, uint32_t entry);
/* Moves the entry's vectors out of nearly empty pages, and adds the number of blocks to *moved. */
void vector_index_compact(struct vector_index *index, uint32_t entry, size_t *moved);
/* Turns an HNSW index into a FLAT index, in constant time. Removals then mend no graph, which makes
 * emptying the index a hundred times faster. */
void vector_index_abandon_graph(struct vector_index *index);

/* All is borrowed until the search returns. */
struct vector_search {
    struct bytes vector;

    /* The `k` nearest entries are wanted; or, if `by_radius`, all at `radius` or nearer. */
    size_t k;
    bool by_radius;
    double radius;
    uint32_t ef; /* for HNSW: in place of the index's ef_runtime, unless 0 */

    /* The filter: an entry must be among the candidates, if there are any, and be admitted.
     * Candidates are distinct, in any order, and need not have vectors. */
    bool has_candidates;
    const uint32_t *candidates;
    size_t candidate_count;
    /* NULL admits all. May be called more than once for an entry. */
    bool (*admits)(void *context, uint32_t entry);

    /* Orders two entries at the same distance. NULL: the lower number comes first. */
    bool (*precedes)(void *context, uint32_t a, uint32_t b);
    void *context;
    struct meter *meter;
};

struct vector_neighbour {
    double distance; /* except for FLOAT64, a value that a float can hold */
    uint32_t entry;
};

/*
 * Appends a struct vector_neighbour for each entry that is found, the nearest first.
 *
 * The result is exact, except that HNSW may miss some of the `k` nearest. Even then the distances
 * are exact, and there are `k` neighbours if `k` entries pass the filter.
 *
 * TORC_EINVAL unless vector_is_valid(); TORC_ETOOBIG if the work was refused; TORC_ENOMEM. After an
 * error nothing was appended.
 */
TORC_MUST_USE int vector_index_search(const struct vector_index *index,
                                      const struct vector_search *search, struct buf *neighbours);

#endif
