/*
 * Big objects and whole keyspaces that were deleted but are not freed yet. Taking them out under
 * the slot's lock takes no time. Later, calls of store_free_some free them in steps. Until then
 * their bytes are part of store_memory. Internal to the store.
 *
 *      store ── remains ── remains ── ...        a stack; each step works on one that it takes off
 *                  └─ object, or table
 */
#ifndef TORC_NODE_STORE_KEYS_REMAINS_H
#define TORC_NODE_STORE_KEYS_REMAINS_H

#include "node/store/table/object.h"
#include "node/store/table/table.h"

#define REMAINS_BYTES_MIN (16u * 1024)  /* smaller ones are freed at once, in about 50 us */
#define REMAINS_OBJECTS_MAX 16u         /* more are freed later, as often many slots are emptied */
#define REMAINS_TEXT_MIN (1024u * 1024) /* a text is one block, quick to free unless it is huge */

struct store;

struct remains {
    struct remains *next;
    size_t bytes;          /* still to be freed, with this struct */
    size_t released;       /* bytes of a huge text whose pages have been given back */
    size_t objects;        /* 1, or those of the table */
    struct object *object; /* NULL: `table` is to be freed */
    struct table table;
};

/* False if store_leave_object would free the object at once. */
static inline bool object_may_remain(const struct object *object)
{
    return object_is_outside(object) || object_width(object) >= WIDTH_KEY8_VALUE32;
}

/* Frees an object that was taken out of its table. It is freed at once if it is small, or if there
 * is no memory to remember it. */
void store_leave_object(struct store *store, struct object *object);
/* The same for everything in a table, which is then as after table_init. */
void store_leave_table(struct store *store, struct table *table);

#endif
