/*
 * What a VECTOR field of a schema says about its vectors, and which bytes are such a vector. Pure.
 */
#ifndef TORC_NODE_INDEX_VECTORS_VECTOR_OPTIONS_H
#define TORC_NODE_INDEX_VECTORS_VECTOR_OPTIONS_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Adding or removing a vector cannot be interrupted. These limits bound how long either takes. */
#define VECTOR_DIMENSIONS_MAX 32768
#define VECTOR_M_MIN 2
#define VECTOR_M_MAX 256
#define VECTOR_EF_CONSTRUCTION_MAX 4096
/* A search that keeps more candidates gains nothing over an exact search. */
#define VECTOR_EF_RUNTIME_MAX 1000000

/* The defaults of Redis. */
#define VECTOR_M_DEFAULT 16
#define VECTOR_EF_CONSTRUCTION_DEFAULT 200
#define VECTOR_EF_RUNTIME_DEFAULT 10
#define VECTOR_EPSILON_DEFAULT 0.01

enum vector_algorithm { VECTOR_FLAT, VECTOR_HNSW };
/* The last two are the *short* types. BFLOAT16 is the upper half of a FLOAT32. */
enum vector_type { VECTOR_FLOAT32, VECTOR_FLOAT64, VECTOR_FLOAT16, VECTOR_BFLOAT16 };

/* A distance is a double for FLOAT64, and otherwise a float. It is never NaN, and +infinity if it
 * is too large. */
enum vector_metric {
    VECTOR_L2,     /* the square of the Euclidean distance */
    VECTOR_IP,     /* 1 - the inner product */
    VECTOR_COSINE, /* 1 - the cosine, from 0 to 2. A zero vector is at 1 from every vector */
};

struct vector_options {
    enum vector_algorithm algorithm;
    enum vector_type type;
    enum vector_metric metric;
    uint32_t dimensions; /* at least 1 */

    /* For HNSW only. Zero means the default. */
    uint32_t m;               /* links of a vector in each layer; twice as many in the lowest */
    uint32_t ef_construction; /* candidates that are kept while a vector is added */
    uint32_t ef_runtime;      /* candidates that a search keeps, unless the query has a number */
    double epsilon;           /* only shown to clients: a search within a radius is exact */
};

static inline bool vector_type_is_short(enum vector_type type)
{
    return type == VECTOR_FLOAT16 || type == VECTOR_BFLOAT16;
}

/* The bytes of one vector: its components, little-endian, at any alignment. */
static inline size_t vector_size(const struct vector_options *options)
{
    return options->dimensions * (options->type == VECTOR_FLOAT32   ? sizeof(float)
                                  : options->type == VECTOR_FLOAT64 ? sizeof(double)
                                                                    : sizeof(uint16_t));
}

/* About the most steps that adding one vector to the field's graph takes: each candidate leads to
 * M more, and each of those costs a cache miss and a distance. 0 for FLAT. */
static inline uint64_t vector_graph_steps(const struct vector_options *options)
{
    const uint64_t width =
        options->ef_construction > options->m ? options->ef_construction : options->m;
    return width * options->m * (4 + vector_size(options) / 256);
}

/* For vector_component. */
float vector_short_component(enum vector_type type, const void *vector, size_t index);

/* `index` counts components, and lies within `vector`. */
static inline double vector_component(enum vector_type type, const void *vector, size_t index)
{
    if (type == VECTOR_FLOAT32) {
        float single;
        memcpy(&single, (const char *)vector + index * sizeof single, sizeof single);
        return single;
    }
    if (type != VECTOR_FLOAT64) {
        return vector_short_component(type, vector, index);
    }
    double value;
    memcpy(&value, (const char *)vector + index * sizeof value, sizeof value);
    return value;
}

/* Rounds to the nearest value of the type, and a tie to the even one. A value that is too large
 * becomes infinite. */
void vector_set_component(enum vector_type type, void *vector, size_t index, double value);

/* True if `vector` has the right size, and no component is NaN or infinite. */
bool vector_is_valid(const struct vector_options *options, struct bytes vector);

#endif
