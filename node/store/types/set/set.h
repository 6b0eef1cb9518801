/*
 * Sets of unique members under one key of a keyspace. A set of up to 512 integers is stored inside
 * its object, sorted. A set of up to 128 members of up to 64 bytes is stored there as a packed run.
 * A larger one keeps its members outside the object (see members.h), and never becomes small again.
 * A set is never empty: removing the last member deletes the key. Like everything in the store this
 * is pure; the caller holds the slot's lock.
 *
 *      integers    object { header | key | width, count u16 | sorted integers }           intset
 *      small       object { header | key | count u16 | packed run }                     listpack
 *      large       object { header | key | pointer } ──► members                       hashtable
 *
 * A function that runs out of memory leaves the set as it was. Arguments must not be part of the
 * set that is changed.
 */
#ifndef TORC_NODE_STORE_TYPES_SET_SET_H
#define TORC_NODE_STORE_TYPES_SET_SET_H

#include "base/meter.h"
#include "node/store/store.h"

/* The object must be a set. */
size_t set_count(const struct object *object);
bool set_has(const struct object *object, struct bytes member);
/* As keyspace_scan, but visits members; their values are empty. A set that is not large is visited
 * in one call. */
uint64_t set_scan(const struct object *object, uint64_t cursor, size_t budget,
                  member_visitor *visit, void *context);
/* Visits one random member; all are equally likely. */
void set_random(const struct object *object, struct prng *prng, member_visitor *visit,
                void *context);

/* Adds a member, and creates the set if need be. *added: the member is new. *out may be NULL. 0,
 * TORC_ETYPE, TORC_ETOOBIG (over CONTAINER_SIZE_MAX), TORC_ENOMEM. */
int keyspace_set_add(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes member,
                     bool *added, struct object **out) TORC_MUST_USE;
/* Removes a member. The key must hold a set. False if there is no such member. */
bool keyspace_set_remove(struct keyspace *keys, struct bytes key, uint64_t hash,
                         struct bytes member);

enum set_operation { SET_UNION, SET_INTERSECTION, SET_DIFFERENCE };

/* At least one set; NULL among them is an empty set. The work on them spends steps of the meter. If
 * the meter stops it, the result is TORC_ETOOBIG, or a count that is too low. */
struct set_inputs {
    const struct object *const *sets;
    size_t count;
    struct meter *meter;
};

/* Visits each member of the result once. SET_DIFFERENCE is the first set without the members of the
 * others. The visitor must not change them. 0, TORC_ETOOBIG or TORC_ENOMEM. */
int set_combine(enum set_operation operation, struct set_inputs inputs, member_visitor *visit,
                void *context) TORC_MUST_USE;
/* The size of the intersection, counted up to `limit`. */
size_t set_intersection_count(struct set_inputs inputs, size_t limit);
/* Stores the result under a key, without expiry, whatever the key held; an empty result deletes the
 * key. *result is its size. 0, TORC_ETOOBIG, TORC_ENOMEM (nothing changed). */
int keyspace_set_combine(struct keyspace *keys, struct bytes key, uint64_t hash,
                         enum set_operation operation, struct set_inputs inputs,
                         size_t *result) TORC_MUST_USE;

#endif
