/*
 * The node's index of vectors as a shared library, which `./dev bench vectors` calls beside faiss
 * and hnswlib. Each call handles many vectors, so Python's time does not count. Vectors are rows of
 * floats.
 */
#include "node/index/vectors/vector_index.h"

#include <string.h>

struct rows {
    const float *components;
    uint32_t count, dimensions;
};

struct vector_index *calls_create(enum vector_algorithm algorithm, enum vector_metric metric,
                                  uint32_t dimensions);
/* Each vector gets the entry at the same position. */
int calls_add(struct vector_index *index, struct rows vectors, const uint32_t *entries);
/* Writes `k` entries for each query. */
int calls_search(const struct vector_index *index, struct rows queries, uint32_t k, uint32_t ef,
                 uint32_t *entries);

static struct bytes row(struct rows rows, size_t index)
{
    return (struct bytes){(const char *)(rows.components + index * rows.dimensions),
                          rows.dimensions * sizeof(float)};
}

struct vector_index *calls_create(enum vector_algorithm algorithm, enum vector_metric metric,
                                  uint32_t dimensions)
{
    const struct vector_options options = {
        .algorithm = algorithm, .metric = metric, .dimensions = dimensions};
    return vector_index_create(&options, 1);
}

int calls_add(struct vector_index *index, struct rows vectors, const uint32_t *entries)
{
    int error = 0;
    for (size_t i = 0; i < vectors.count && error == 0; i++) {
        error = vector_index_add(index, entries[i], row(vectors, i));
    }
    return error;
}

int calls_search(const struct vector_index *index, struct rows queries, uint32_t k, uint32_t ef,
                 uint32_t *entries)
{
    struct buf found = {0};
    int error = 0;
    for (size_t i = 0; i < queries.count && error == 0; i++) {
        const struct vector_search search = {
            .vector = row(queries, i), .k = k, .ef = ef, .meter = &METER_UNLIMITED};
        error = vector_index_search(index, &search, &found);
        struct vector_neighbour neighbour;
        for (size_t rank = 0; buf_size(&found) > 0; rank++) {
            memcpy(&neighbour, buf_head(&found), sizeof neighbour);
            buf_consume(&found, sizeof neighbour);
            entries[i * k + rank] = neighbour.entry;
        }
    }
    buf_deinit(&found);
    return error;
}
