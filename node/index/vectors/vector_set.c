#include "node/index/vectors/vector_set.h"

#include "base/error.h"
#include "node/store/allocate.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

#define CAPACITY_FIRST 1024
#define FIBONACCI_FACTOR UINT64_C(0x9e3779b97f4a7c15)

void vector_set_deinit(struct vector_set *set)
{
    store_release(set->places);
}

int vector_set_reserve(struct vector_set *set, size_t more)
{
    const size_t needed = 2 * (set->count + more);
    if (needed <= set->capacity) {
        return 0;
    }
    struct vector_set larger = {.capacity = CAPACITY_FIRST};
    while (larger.capacity < needed) {
        larger.capacity *= 4;
    }
    larger.places = store_allocate(larger.capacity * sizeof *larger.places);
    if (larger.places == NULL) {
        return TORC_ENOMEM;
    }
    memset(larger.places, 0, larger.capacity * sizeof *larger.places);
    for (size_t i = 0; i < set->capacity; i++) {
        if (set->places[i] != NULL) {
            vector_set_add(&larger, set->places[i]);
        }
    }
    vector_set_deinit(set);
    *set = larger;
    return 0;
}

bool vector_set_add(struct vector_set *set, const struct stored_vector *vector)
{
    assert(2 * set->count < set->capacity);
    const size_t mask = set->capacity - 1;
    size_t at = (size_t)(((uintptr_t)vector * FIBONACCI_FACTOR) >> 32) & mask;
    for (; set->places[at] != NULL; at = (at + 1) & mask) {
        if (set->places[at] == vector) {
            return false;
        }
    }
    set->places[at] = vector;
    set->count++;
    return true;
}
