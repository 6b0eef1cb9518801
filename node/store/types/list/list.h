/*
 * Lists of values under one key of a keyspace. A list of up to 8 KiB is stored inside its object as
 * one run (see element.h). A larger list keeps its runs outside the object (see chunks.h). A list
 * is never empty: removing the last value deletes the key. Like everything in the store this is
 * pure; the caller holds the slot's lock.
 *
 *      small    object { header | key | count u16 | run }              OBJECT ENCODING listpack
 *      large    object { header | key | pointer } ──► chunks           OBJECT ENCODING quicklist
 *
 * A function that runs out of memory leaves the list as it was. Arguments must not be part of the
 * list that is changed.
 */
#ifndef TORC_NODE_STORE_TYPES_LIST_LIST_H
#define TORC_NODE_STORE_TYPES_LIST_LIST_H

#include "node/store/store.h"

enum list_end { LIST_HEAD, LIST_TAIL };

/* The object must be a list. */
size_t list_count(const struct object *list);

/* Walks over the values, towards either end. Valid until the list changes. */
struct list_cursor {
    const char *at;              /* where the next value begins; towards the head: where it ends */
    const char *limit;           /* where the present run ends */
    const struct chunks *chunks; /* NULL for a small list */
    size_t chunk;
    enum list_end to;
};

/* Starts at the value with that index, counted from the head. If there is no such value, list_next
 * returns none. */
void list_cursor_init(struct list_cursor *cursor, const struct object *list, size_t index,
                      enum list_end to);
/* False after the last value. *value is borrowed from the list, or from `scratch`. */
bool list_next(struct list_cursor *cursor, struct number_scratch *scratch, struct bytes *value);
/* Moves the cursor past the next value that is equal to `wanted`. Adds each value that it passes to
 * *passed, that one too. False if the list ends first, or if *passed reaches `passed_max`. */
bool list_find(struct list_cursor *cursor, struct bytes wanted, size_t passed_max, size_t *passed);

/* Adds values at one end, one after the other, so that several values at the head end up in reverse
 * order. Creates the list if need be. *out may be NULL. 0, TORC_ETYPE, TORC_ETOOBIG (over
 * CONTAINER_SIZE_MAX), TORC_ENOMEM. */
int keyspace_list_push(struct keyspace *keys, struct bytes key, uint64_t hash, enum list_end end,
                       const struct bytes *values, size_t count, struct object **out) TORC_MUST_USE;

/* Appends the dump of a list with these values: see keyspace_restore. */
void list_dump_values(const struct bytes *values, size_t count, struct buf *out);

/* For the functions below the key must hold a list, and `index` must be that of a value. */

/* Inserts before that value, or at the end if `index` is the count. 0, TORC_ETOOBIG,
 * TORC_ENOMEM. */
int keyspace_list_insert(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                         struct bytes value) TORC_MUST_USE;
/* 0, TORC_ETOOBIG, TORC_ENOMEM. */
int keyspace_list_replace(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                          struct bytes value) TORC_MUST_USE;
/* Removes `count` values from `index` on. All of them must exist. */
void keyspace_list_remove(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                          size_t count);
/* Removes at most `limit` values equal to `value`, starting at the end `from`. Returns how many. */
size_t keyspace_list_remove_equal(struct keyspace *keys, struct bytes key, uint64_t hash,
                                  struct bytes value, enum list_end from, size_t limit);

#endif
