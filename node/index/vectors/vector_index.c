#include "node/index/vectors/vector_index.h"

#include "base/error.h"
#include "node/index/vectors/counted.h"
#include "node/index/vectors/vector_index_state.h"

#include <assert.h>

static bool has_graph(const struct vector_index *index)
{
    return index->space.options.algorithm == VECTOR_HNSW;
}

struct vector_index *vector_index_create(const struct vector_options *options, uint64_t seed)
{
    size_t memory = 0;
    struct vector_index *index = counted_allocate(&memory, sizeof *index);
    if (index == NULL) {
        return NULL;
    }
    index->memory = memory;
    vector_space_init(&index->space, options);
    if (has_graph(index)) {
        graph_init(&index->graph, &index->space, seed);
    }
    return index;
}

void vector_index_destroy(struct vector_index *index)
{
    if (index == NULL) {
        return;
    }
    graph_deinit(&index->graph);
    for (uint32_t entry = 0; index->table.entry_count > 0; entry++) {
        struct stored_vector *vector;
        while ((vector = entry_table_pop(&index->table, entry, &index->memory)) != NULL) {
            stored_vector_destroy(vector, &index->memory);
        }
    }
    assert(index->memory == store_allocated_size(index));
    store_release(index);
}

size_t vector_index_memory(const struct vector_index *index)
{
    return index->memory + index->graph.memory;
}

int vector_index_add(struct vector_index *index, uint32_t entry, struct bytes vector)
{
    if (!vector_is_valid(&index->space.options, vector)) {
        return TORC_EINVAL;
    }
    struct stored_vector *stored = stored_vector_create(&index->space, vector, &index->memory);
    if (stored == NULL) {
        return TORC_ENOMEM;
    }
    stored->entry = entry;
    if (entry_table_push(&index->table, stored, &index->memory) != 0) {
        goto err_after_create;
    }
    if (has_graph(index) && graph_add(&index->graph, stored) != 0) {
        goto err_after_push;
    }
    index->vector_count++;
    return 0;

err_after_push:
    entry_table_pop(&index->table, entry, &index->memory);
err_after_create:
    stored_vector_destroy(stored, &index->memory);
    return TORC_ENOMEM;
}

bool vector_index_remove_one(struct vector_index *index, uint32_t entry)
{
    struct stored_vector *vector = entry_table_pop(&index->table, entry, &index->memory);
    if (vector == NULL) {
        return false;
    }
    if (has_graph(index)) {
        graph_remove(&index->graph, vector);
    } else {
        graph_forget(&index->graph, vector);
    }
    stored_vector_destroy(vector, &index->memory);
    index->vector_count--;
    return true;
}

/* The move frees the old block, so the graph has a stand-in meanwhile. */
static struct stored_vector *move_vector(struct vector_index *index, struct stored_vector *vector,
                                         size_t *moved)
{
    const bool is_small = vector->components == vector->codes;
    struct stored_vector stand_in = *vector;
    if (has_graph(index)) {
        graph_replace(&index->graph, vector, &stand_in);
    }
    vector = counted_move(&index->memory, vector, moved);
    if (has_graph(index)) {
        graph_replace(&index->graph, &stand_in, vector);
    }
    vector->components = is_small ? vector->codes : vector->components;
    return vector;
}

void vector_index_compact(struct vector_index *index, uint32_t entry, size_t *moved)
{
    if (entry_table_first(&index->table, entry) == NULL) {
        return;
    }
    for (struct stored_vector **place = entry_table_place(&index->table, entry); *place != NULL;
         place = &(*place)->next_of_entry) {
        *place = counted_is_sparse(*place) ? move_vector(index, *place, moved) : *place;
        struct stored_vector *vector = *place;
        if (vector->components != vector->codes) {
            vector->components = counted_compact(&index->memory, vector->components, moved);
        }
        graph_compact(&index->graph, vector, moved);
    }
}

void vector_index_abandon_graph(struct vector_index *index)
{
    index->space.options.algorithm = VECTOR_FLAT;
}
