/* What a vector index consists of. Only for the files that implement vector_index.h, and tests. */
#ifndef TORC_NODE_INDEX_VECTORS_VECTOR_INDEX_STATE_H
#define TORC_NODE_INDEX_VECTORS_VECTOR_INDEX_STATE_H

#include "node/index/vectors/entry_table.h"
#include "node/index/vectors/graph.h"
#include "node/index/vectors/stored_vector.h"

#include <stddef.h>

struct vector_index {
    struct vector_space space;
    struct entry_table table; /* owns the vectors */
    struct graph graph;       /* zeroed or abandoned for FLAT */
    size_t vector_count;
    size_t memory; /* of all but the graph */
};

#endif
