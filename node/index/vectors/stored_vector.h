/*
 * A vector as an index keeps it, and the distance between two such vectors.
 *
 * A search mostly waits for memory. So a vector also has a sketch: its components rounded to codes
 * of one byte, and the length of the rounding error. Two sketches give bounds on the distance. Most
 * vectors are thereby known to be too far away, and their components are not read. A sketch never
 * changes a result.
 *
 *      | struct stored_vector | codes |        | components | zeros |
 *            components ───────────────────────►
 *
 * A vector of one kernel block has no sketch, and its components take the place of the codes. Pure.
 */
#ifndef TORC_NODE_INDEX_VECTORS_STORED_VECTOR_H
#define TORC_NODE_INDEX_VECTORS_STORED_VECTOR_H

#include "base/bytes.h"
#include "node/index/vectors/kernels.h"
#include "node/index/vectors/vector_options.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What all vectors of an index have in common. */
struct vector_space {
    struct vector_options options; /* with the defaults filled in */
    struct kernels kernels;
    size_t components_size; /* bytes, with the padding */
    size_t code_count;      /* with the padding; 0: there are no sketches */
    /* The steps of work for the bounds from two sketches, and for a distance. */
    uint32_t bounds_steps, distance_steps;
};

/* A vector, and its distance from some other vector. */
struct near_vector {
    double distance;
    struct stored_vector *vector;
};

/* The links of a vertex in one layer of the graph. */
struct links {
    struct near_vector *out; /* the nearest first */
    struct stored_vector **in;
    uint16_t out_count, out_capacity;
    uint16_t in_count, in_capacity;
};

struct stored_vector {
    struct stored_vector *next_of_entry;
    void *components; /* for COSINE: times `factor`, they have the length 1 */
    uint32_t entry;
    bool is_zero;

    /* For HNSW only: see graph.h. */
    bool is_vertex;
    uint8_t top_layer;
    struct links lowest;
    struct links *upper; /* layers 1 to top_layer */
    struct stored_vector *next_vertex, *previous_vertex;
    struct stored_vector *next_twin, *previous_twin;

    float factor; /* 1, except for COSINE of a short type */

    /* The sketch is scale * codes. */
    float scale; /* 0: there is no sketch */
    float error; /* at least the Euclidean distance between the sketch and the components */
    int32_t code_squares;
    int8_t codes[];
};

struct distance_bounds {
    double least, most;
};

void vector_space_init(struct vector_space *space, const struct vector_options *options);

/* Copies `bytes`, which are a valid vector. `memory` is the sum of counted.h. NULL if there is no
 * memory. */
struct stored_vector *stored_vector_create(const struct vector_space *space, struct bytes bytes,
                                           size_t *memory);
void stored_vector_destroy(struct stored_vector *vector, size_t *memory);

double stored_vector_distance(const struct vector_space *space, const struct stored_vector *a,
                              const struct stored_vector *b);
/* Bounds on what stored_vector_distance() returns. They are infinite without sketches. */
struct distance_bounds stored_vector_bounds(const struct vector_space *space,
                                            const struct stored_vector *a,
                                            const struct stored_vector *b);

/* Begin to load what the bounds need, and what the distance needs besides. */
void stored_vector_prefetch_sketch(const struct vector_space *space,
                                   const struct stored_vector *vector);
void stored_vector_prefetch_components(const struct vector_space *space,
                                       const struct stored_vector *vector);

#endif
