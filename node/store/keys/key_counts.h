/*
 * Remembers how many keys each keyspace had when it was last counted, and whether that number may
 * have changed since. So a command on all keys locks only the slots that have changed. The live
 * count would not do: without the lock it shows the middle of a RENAME or of a transaction.
 *
 * A write marks its keyspace at most once between two counts. Bitmaps are read a word at a time:
 * bit b of word w stands for slot 64 * w + b.
 */
#ifndef TORC_NODE_STORE_KEYS_KEY_COUNTS_H
#define TORC_NODE_STORE_KEYS_KEY_COUNTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct keyspace;
struct store;

struct counted_slots {
    uint64_t changed; /* keys were added or removed since the last count */
    uint64_t filled;  /* the last count found keys */
    size_t sum;       /* of the last counts of all 64 slots, also of those that have changed */
};

/* Any thread. */
struct counted_slots store_counted_slots(const struct store *store, unsigned database,
                                         unsigned word);
/* The sum of the last counts of some slots of a word. Any thread. */
size_t store_counted_keys(const struct store *store, unsigned database, unsigned word,
                          uint64_t slots);
/* For each bit b of `slots`: adds to expiring[b] how many keys of that slot have an expiry now.
 * Returns the sum of what it has added. Any thread. */
size_t store_add_expiring(const struct store *store, unsigned database, unsigned word,
                          uint64_t slots, uint32_t expiring[64]);
/* Counts the keyspace again, unless it has uncommitted changes. Slot lock held. */
void keyspace_recount(struct keyspace *keys);

/* As store_key_count, but leaves out the slots of a bitmap. Any thread. */
size_t store_key_count_without(const struct store *store, const _Atomic uint64_t *slots);
/* True if store_key_count would be 0, but much quicker if it is not. Any thread. */
bool store_is_empty(const struct store *store);
/* The first database from that number on that was ever used; DATABASES_MAX = none. Any thread. */
unsigned store_next_database(const struct store *store, unsigned from);

#endif
