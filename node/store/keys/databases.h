/*
 * Numbered databases. A slot has a keyspace in each, and the same lock for all. The keyspace of
 * database 0 always exists, and is the handle for the whole slot: store_keyspace returns it. The
 * others are created when a database is first used, for all slots together, and stay. Pure; as for
 * every function that takes a keyspace, the caller holds the slot's lock.
 *
 *      for (struct keyspace *keys = all; keys != NULL; keys = keyspace_next(keys))
 *
 * `all` below is the keyspace of database 0, and means the slot's keys in every database.
 */
#ifndef TORC_NODE_STORE_KEYS_DATABASES_H
#define TORC_NODE_STORE_KEYS_DATABASES_H

#include "node/store/store.h"

/* The keyspace of the same slot in that database, whose number is below DATABASES_MAX. If `keys`
 * has a journal, it has one too. NULL if there is no memory to create it. */
struct keyspace *keyspace_in(struct keyspace *keys, unsigned database);
/* The same, without creating it: NULL if the database was never used here. */
struct keyspace *keyspace_find_in(struct keyspace *keys, unsigned database);
/* The number of its database. */
unsigned keyspace_number(const struct keyspace *keys);
/* The keyspace of the same slot in the next database that exists; NULL after the last. */
struct keyspace *keyspace_next(struct keyspace *keys);

/* The sums of all databases. */
size_t databases_count(struct keyspace *all);
size_t databases_memory(struct keyspace *all);
/* The same with their journals. */
size_t databases_footprint(struct keyspace *all);
/* keyspace_discard in each. */
void databases_discard(struct keyspace *all);

/* Exchanges what two keyspaces of a slot hold, in no time. Not while they are journaled. */
void keyspace_swap(struct keyspace *a, struct keyspace *b);
/* Moves a key to another keyspace of the slot, which must not have it. Expiry and last access stay,
 * and nothing is copied unless there is a journal. 0, TORC_ENOTFOUND, TORC_ENOMEM (nothing
 * changed). */
int keyspace_move(struct keyspace *from, struct bytes key, uint64_t hash,
                  struct keyspace *to) TORC_MUST_USE;

/*
 * A scan of all databases has cursors with the number of the database in the upper 16 bits, above a
 * cursor of keyspace_scan. 0 is the beginning and the end.
 *
 *      struct keyspace *keys = databases_at(all, cursor, &place);
 *      cursor = databases_cursor(keys, keyspace_scan(keys, place, ...));
 */
#define DATABASE_SHIFT 48
/* The keyspace in which the scan goes on, and *place, the cursor in it. NULL: nothing is left. */
struct keyspace *databases_at(struct keyspace *all, uint64_t cursor, uint64_t *place);
/* The cursor of all databases that follows from the next one of `keys`. */
uint64_t databases_cursor(struct keyspace *keys, uint64_t next);

/* keyspace_digest_end and keyspace_digest_range, with such cursors in `key`. */
struct digest_place databases_digest_end(struct keyspace *all, struct digest_place from,
                                         size_t budget) TORC_MUST_USE;
void databases_digest_range(struct keyspace *all, struct digest_place from, struct digest_place to,
                            struct keyspace_digest *out);

#endif
