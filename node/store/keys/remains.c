#include "node/store/keys/remains.h"

#include "base/consume.h"
#include "node/store/freeing.h"
#include "node/store/keys/keyspace.h"

static void push(struct store *store, struct remains *remains)
{
    remains->next = atomic_load_explicit(&store->remains, memory_order_relaxed);
    while (!atomic_compare_exchange_weak_explicit(&store->remains, &remains->next, remains,
                                                  memory_order_release, memory_order_relaxed)) {
    }
}

/* Takes one off the stack; NULL if there is none. All of it is taken first and the rest put back,
 * so that nobody looks into what another thread may free. */
static struct remains *pop(struct store *store)
{
    struct remains *taken = atomic_exchange_explicit(&store->remains, NULL, memory_order_acquire);
    struct remains *rest = taken == NULL ? NULL : taken->next;
    struct remains *none = NULL;
    while (rest != NULL &&
           !atomic_compare_exchange_strong_explicit(&store->remains, &none, rest,
                                                    memory_order_release, memory_order_relaxed)) {
        struct remains *newer =
            atomic_exchange_explicit(&store->remains, NULL, memory_order_acquire);
        if (newer != NULL) {
            struct remains *last = newer;
            while (last->next != NULL) {
                last = last->next;
            }
            last->next = rest;
            rest = newer;
        }
        none = NULL;
    }
    return taken;
}

/* NULL without memory. */
static struct remains *remains_create(struct object *object, size_t objects, size_t bytes)
{
    struct remains *remains = store_allocate(sizeof(*remains));
    if (remains != NULL) {
        remains->bytes = bytes + store_allocated_size(remains);
        remains->object = object;
        remains->released = 0;
        remains->objects = objects;
        table_init(&remains->table);
    }
    return remains;
}

static void leave(struct store *store, struct remains *remains)
{
    atomic_fetch_add_explicit(&store->memory, remains->bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&store->freeing, remains->bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&store->left, remains->objects, memory_order_relaxed);
    push(store, remains);
}

void store_leave_object(struct store *store, struct object *object)
{
    size_t bytes = object_memory(object);
    size_t least = object_is_outside(object) ? REMAINS_BYTES_MIN : REMAINS_TEXT_MIN;
    struct remains *remains = bytes < least ? NULL : remains_create(object, 1, bytes);
    if (remains == NULL) {
        object_destroy(object);
    } else {
        leave(store, remains);
    }
}

void store_leave_table(struct store *store, struct table *table)
{
    size_t bytes = table->memory;
    bool small = bytes < REMAINS_BYTES_MIN && table_count(table) <= REMAINS_OBJECTS_MAX;
    struct remains *remains = small ? NULL : remains_create(NULL, table_count(table), bytes);
    if (remains == NULL) {
        table_clear(table);
    } else {
        table_take(table, &remains->table);
        leave(store, remains);
    }
}

size_t store_freeing(const struct store *store)
{
    return atomic_load_explicit(&store->freeing, memory_order_relaxed);
}

uint64_t store_objects_freed(const struct store *store)
{
    return atomic_load_explicit(&store->freed, memory_order_relaxed);
}

uint64_t store_objects_left(const struct store *store)
{
    uint64_t freed = store_objects_freed(store);
    uint64_t left = atomic_load_explicit(&store->left, memory_order_relaxed);
    return left > freed ? left - freed : 0;
}

/* One step; true while something is left. A huge text is one block, so it goes page by page. */
static bool free_some(struct remains *remains, struct freeing *freeing)
{
    struct object *object = remains->object;
    if (object == NULL) {
        return table_free_some(&remains->table, freeing);
    }
    if (object_is_outside(object) || object_is_compressed(object)) {
        return object_free_some(object, freeing);
    }
    const size_t size = object_stored(object).size;
    if (size >= BLOCK_HUGE && (size - remains->released) / FREEING_PAGE_SIZE > freeing->budget) {
        freeing->bytes = freeing->budget * FREEING_PAGE_SIZE;
        block_consume(object_value_data(object), remains->released, freeing->bytes);
        remains->released += freeing->bytes;
        return true;
    }
    freeing_count(freeing, object);
    object_release(object);
    freeing->bytes -= remains->released;
    return false;
}

size_t store_free_some(struct store *store, size_t budget)
{
    struct remains *remains = pop(store);
    if (remains == NULL) {
        return 0;
    }
    struct freeing freeing = {.budget = budget};
    if (free_some(remains, &freeing)) {
        remains->bytes -= freeing.bytes;
        push(store, remains);
    } else {
        size_t left = remains->bytes;
        atomic_fetch_add_explicit(&store->freed, remains->objects, memory_order_relaxed);
        freeing_release(&freeing, remains);
        assert(freeing.bytes == left);
    }
    atomic_fetch_sub_explicit(&store->memory, freeing.bytes, memory_order_relaxed);
    atomic_fetch_sub_explicit(&store->freeing, freeing.bytes, memory_order_relaxed);
    return freeing.bytes;
}
