/*
 * The inner loops of distances, for each set of vector instructions. All sets add in the same
 * order, and none fuses a multiplication with an addition. So nodes with different processors
 * compute the same bits, and agree on the order of results. Pure; any thread.
 */
#ifndef TORC_NODE_INDEX_VECTORS_KERNELS_H
#define TORC_NODE_INDEX_VECTORS_KERNELS_H

#include "node/index/vectors/vector_options.h"
#include "node/store/algorithms/vector.h"

#include <stddef.h>
#include <stdint.h>

/* Arguments are padded with zeros to a multiple of these bytes. They need no alignment. */
#define KERNEL_COMPONENT_BLOCK 128
#define KERNEL_CODE_BLOCK 32
#define KERNEL_CODE_MAX 127

struct operand {
    const void *components;
    float factor; /* by which those of a short type are multiplied first; other types ignore it */
};

struct kernels {
    /* Sums over the components in `size` bytes: of products, and of squared differences. Those of
     * a short type are computed in floats. */
    double (*products)(struct operand a, struct operand b, size_t size);
    double (*squares)(struct operand a, struct operand b, size_t size);
    /* The sum of products of at most VECTOR_DIMENSIONS_MAX codes, each within KERNEL_CODE_MAX of 0.
     */
    int32_t (*code_products)(const int8_t *a, const int8_t *b, size_t count);
};

/* The portable path uses SSE2 on x86-64 and NEON on ARM64, which every such processor has. */
struct kernels kernels_for(enum vector_path path, enum vector_type type);

#endif
