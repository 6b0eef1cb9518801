/*
 * Hashes: fields with values, under one key of a keyspace. A hash of up to 512 fields, where no
 * field or value is longer than 64 bytes, is stored inside its object as one run (see element.h). A
 * larger hash keeps its fields outside the object (see members.h), and never becomes small again. A
 * hash is never empty: removing the last field deletes the key. Like everything in the store this
 * is pure; the caller holds the slot's lock.
 *
 *      small    object { header | key | count u16 | field, value, field, value ... }    listpack
 *      large    object { header | key | pointer } ──► members                          hashtable
 *
 * A field may have an expiry of its own; a hash with such a field is a *timed* hash. Expired fields
 * are found, counted and visited like all others until keyspace_hash_expire removes them.
 *
 * A function that runs out of memory leaves the hash as it was. Arguments must not be part of the
 * hash that is changed.
 */
#ifndef TORC_NODE_STORE_TYPES_HASH_HASH_H
#define TORC_NODE_STORE_TYPES_HASH_HASH_H

#include "node/store/store.h"

#define FIELD_EXPIRY_KEEP UINT64_MAX /* when a field is put: its expiry stays */
#define FIELDS_EXPIRED_MAX 512       /* by one call of keyspace_hash_expire */

/* The effect by which a primary tells its replicas which fields have expired. */
#define EFFECT_FIELDS_EXPIRED "torc.hexpired"

struct hash_field {
    struct bytes name, value;
    uint64_t expire_at_ms; /* 0 = never */
};
/* The field is borrowed until return. */
typedef void hash_field_visitor(void *context, const struct hash_field *field);

/* For an object that is a hash. */
size_t hash_count(const struct object *object);
/* False if there is no such field. Its value is borrowed from the hash until that changes, or from
 * `scratch`. */
bool hash_find(const struct object *object, struct bytes name, struct number_scratch *scratch,
               struct hash_field *out);
/* The same for a caller that needs no value. */
bool hash_find_expiry(const struct object *object, struct bytes name, uint64_t *expire_at_ms);
/* As keyspace_scan, but visits fields and their values. A small hash is visited in one call. */
uint64_t hash_scan(const struct object *object, uint64_t cursor, size_t budget,
                   member_visitor *visit, void *context);
/* Visits one random field; all are equally likely. */
void hash_random(const struct object *object, struct prng *prng, member_visitor *visit,
                 void *context);

/* As hash_scan, with the expiry. */
uint64_t hash_scan_fields(const struct object *object, uint64_t cursor, size_t budget,
                          hash_field_visitor *visit, void *context);
/* As object_next_field_expiry_ms. */
uint64_t hash_next_expiry_ms(const struct object *object);
/* Counts expired fields. Of a large hash it reads only the segments that are due. */
size_t hash_expired_count(const struct object *object, uint64_t now_ms);

/* Sets a field, and creates the hash if need be. *added: the field is new. *out may be NULL. 0,
 * TORC_ETYPE, TORC_ETOOBIG (over CONTAINER_SIZE_MAX), TORC_ENOMEM. */
int keyspace_hash_put(struct keyspace *keys, struct bytes key, uint64_t hash,
                      const struct hash_field *field, bool *added,
                      struct object **out) TORC_MUST_USE;
/* Removes a field. The key must hold a hash. False if there is no such field. */
bool keyspace_hash_remove(struct keyspace *keys, struct bytes key, uint64_t hash,
                          struct bytes field);
/* Sets the expiry of a field that exists. 0, or TORC_ENOMEM, but not if it removes the expiry. */
int keyspace_hash_set_expiry(struct keyspace *keys, struct bytes key, uint64_t hash,
                             struct bytes name, uint64_t expire_at_ms) TORC_MUST_USE;

/* Gets the names of expired fields, borrowed until return. It must not use the hash. */
typedef void expired_fields_visitor(void *context, const struct bytes *names, size_t count);
/* Removes expired fields of the key's hash: all of a small hash, some of a large one. If there are
 * any, it calls `visit` once. Returns their number. Needs no memory. */
size_t keyspace_hash_expire(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t now_ms,
                            expired_fields_visitor *visit, void *context);

#endif
