/*
 * Remembers which keys were evicted recently: a set of fingerprints, about two bytes for each key,
 * that drops the oldest ones. It may forget keys early, and has one false positive in four thousand
 * lookups. Internal to the store. Any thread, without a lock; two threads at once may lose a
 * fingerprint.
 *
 *      bucket (by the hash's upper half)   [ next | print | print | ... 15 of them ]
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_GHOSTS_H
#define TORC_NODE_STORE_ALGORITHMS_GHOSTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GHOST_PRINTS 15u        /* with `next`, half a cache line */
#define GHOST_CHUNKS 22u        /* each is twice as large as the last: enough for 4 billion keys */
#define GHOST_CHUNK_BUCKETS 64u /* of the first chunk */

struct ghost_bucket {
    _Atomic uint16_t next;                 /* index of the oldest print */
    _Atomic uint16_t prints[GHOST_PRINTS]; /* 0 = none */
};

struct ghosts {
    _Atomic uint32_t bucket_count;                       /* 0 = it remembers nothing */
    _Atomic size_t memory;                               /* kept once allocated */
    _Atomic(struct ghost_bucket *) chunks[GHOST_CHUNKS]; /* never freed while it is in use */
};

void ghosts_init(struct ghosts *ghosts);
void ghosts_deinit(struct ghosts *ghosts);
/* Makes it remember about `key_count` keys. Small changes have no effect; larger ones make it
 * forget nearly everything. If there is no memory, it remembers fewer keys. */
void ghosts_resize(struct ghosts *ghosts, size_t key_count);
void ghosts_add(struct ghosts *ghosts, uint64_t hash);
/* True if it remembers the key; it then forgets the key. */
bool ghosts_take(struct ghosts *ghosts, uint64_t hash);

#endif
