/*
 * What lists, hashes, sets and sorted sets (*containers*) share in handling their small and their
 * large form. A small container has its values inside its object: a count and a packed run. A large
 * one has them in a structure outside (see value_type.h). Internal to the store; the caller holds
 * the slot's lock.
 *
 *      small    object { header | key | count u16 | packed run }
 *      large    object { header | key | pointer } ──► structure
 */
#ifndef TORC_NODE_STORE_TYPES_SMALL_H
#define TORC_NODE_STORE_TYPES_SMALL_H

#include "node/store/keys/keyspace.h"
#include "node/store/types/members.h"
#include "node/store/types/packed.h"

#define SMALL_HEAD_SIZE sizeof(uint16_t) /* the count */

/* Beyond these a container is large. They are Redis's defaults of hash-max-listpack-entries,
 * set-max-listpack-entries and zset-max-listpack-entries, and of the three ...-listpack-value. */
#define SMALL_HASH_FIELDS_MAX 512
#define SMALL_MEMBERS_MAX 128
#define SMALL_MEMBER_SIZE_MAX 64

/* A Bloom filter of the members of a small container that is being read. It saves most searches
 * for a member that is there twice. Zeroed = empty. */
struct seen_members {
    uint64_t words[64];
};

/* Adds the member. False: it is certainly new. */
static inline bool seen_members_add(struct seen_members *seen, struct bytes member)
{
    const uint64_t hash = key_hash(member);
    uint64_t *word = &seen->words[hash / 64 % 64];
    const uint64_t before = *word;
    *word |= UINT64_C(1) << hash % 64;
    return *word == before;
}

/* The run of a small container. Its capacity is the space in the object. To change the run, get
 * the container from keyspace_plain_at. */
struct packed small_run(const struct object *container);

/* Creates a small container, and replaces what the key held. The caller writes the run of `count`
 * values and `size` bytes to *run. 0 or TORC_ENOMEM (nothing changed). */
int small_put(struct keyspace *keys, enum object_type type, struct bytes key, uint64_t hash,
              uint64_t expire_at_ms, uint32_t count, size_t size, char **run) TORC_MUST_USE;

/* Makes an object larger by `more` bytes, for which *run then has room. small_settle must follow. 0
 * or TORC_ENOMEM (nothing changed). */
int small_grow(struct keyspace *keys, struct place place, size_t more,
               struct packed *run) TORC_MUST_USE;
/* Moves the run to its place in the object, which it must fill, and stores its count. */
void small_settle(struct packed *run);
/* The same after values were removed: frees the room that they have left. */
void small_shrink(struct keyspace *keys, struct place place, struct packed *run);
/* Removes `count` values, which must be all that lie between the two offsets. If the run becomes
 * empty, nothing is freed: the caller deletes the key. */
void small_remove(struct keyspace *keys, struct place place, struct packed *run, uint32_t from,
                  uint32_t to, uint32_t count);

/* Creates a large container, and replaces what the key held. `outside` is moved on success. 0 or
 * TORC_ENOMEM (nothing changed). */
int large_put(struct keyspace *keys, enum object_type type, struct bytes key, uint64_t hash,
              uint64_t expire_at_ms, void *outside) TORC_MUST_USE;
/* Turns the container at a place into a large one. As above. */
int large_replace(struct keyspace *keys, struct place place, void *outside) TORC_MUST_USE;

/* The members of a large container, if its type keeps members. */
static inline struct members *large_members(const struct object *object)
{
    return object_outside(object);
}
/* Removes a member. False if there is no such member. If the container becomes empty, the caller
 * deletes it. */
bool large_remove_member(struct keyspace *keys, const struct object *object, struct bytes member);

#endif
