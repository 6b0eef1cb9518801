/*
 * Remembers which keys were evicted recently, and from which queue of S3-FIFO: a set of
 * fingerprints that drops the oldest ones. It takes 2.4 bytes for each live key. It may forget keys
 * early, and has one false positive in two thousand lookups. Internal to the store. Any thread,
 * without a lock; two threads at once may lose a fingerprint.
 *
 * A key's bucket follows from the upper half of its hash. Both queues share the bucket, so a lookup
 * reads one cache line. Each queue's newest print is its first:
 *
 *      bucket   [ 24 prints of the small queue | 8 prints of the main queue ]
 */
#ifndef TORC_NODE_STORE_ALGORITHMS_GHOSTS_H
#define TORC_NODE_STORE_ALGORITHMS_GHOSTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* S3-FIFO remembers as many keys as the main queue holds. With that many for both queues, the small
 * queue's share drifts to its limits. */
#define GHOST_SMALL_WORDS 6u /* a word has four prints */
#define GHOST_MAIN_WORDS 2u
#define GHOST_SMALL_PERCENT 90u /* of the live keys: so many the small queue remembers */
#define GHOST_CHUNKS 23u        /* each is twice as large as the last: enough for 4 billion keys */
#define GHOST_CHUNK_BUCKETS 32u /* of the first chunk */

enum ghost { GHOST_NONE, GHOST_OF_SMALL, GHOST_OF_MAIN };

struct ghost_bucket {
    _Atomic uint64_t words[GHOST_SMALL_WORDS + GHOST_MAIN_WORDS]; /* a print of 0 = none */
};

struct ghosts {
    _Atomic uint32_t bucket_count; /* in use; 0 = it remembers nothing */
    /* Buckets that were cleared; never falls. The rest of the last chunk is untouched, and so takes
     * no memory. */
    _Atomic uint32_t ready_count;
    _Atomic bool is_growing;                             /* a thread is clearing more buckets */
    _Atomic(struct ghost_bucket *) chunks[GHOST_CHUNKS]; /* never freed while it is in use */
};

void ghosts_init(struct ghosts *ghosts);
void ghosts_deinit(struct ghosts *ghosts);
size_t ghosts_memory(const struct ghosts *ghosts);
/* Takes the memory that ghosts_resize will need for so many live keys, but at most `bytes_max` more
 * in one call. */
void ghosts_prepare(struct ghosts *ghosts, size_t key_count, size_t bytes_max);
/* Fits it to so many live keys. Small changes have no effect; larger ones make it forget nearly
 * everything. If there is no memory, it remembers fewer keys. */
void ghosts_resize(struct ghosts *ghosts, size_t key_count);
/* The memory that the next two functions use for that hash, for a prefetch; or NULL. */
const void *ghosts_address(const struct ghosts *ghosts, uint64_t hash);
void ghosts_add(struct ghosts *ghosts, uint64_t hash, enum ghost ghost);
/* Says whether it remembers the key, and then forgets the key. */
enum ghost ghosts_take(struct ghosts *ghosts, uint64_t hash);

#endif
