#include "node/store/algorithms/ghosts.h"

#include "node/store/allocate.h"

#include <assert.h>

#define PRINT_BITS 16u
#define PRINTS_PER_WORD 4u
#define WORDS (GHOST_SMALL_WORDS + GHOST_MAIN_WORDS)
#define LOWEST_BITS UINT64_C(0x0001000100010001) /* of each print in a word */
#define HIGHEST_BITS (LOWEST_BITS << (PRINT_BITS - 1))

static_assert(sizeof(struct ghost_bucket) == 64, "a bucket is a cache line");

/* Buckets in the chunks before that one. */
static size_t chunk_first(unsigned chunk)
{
    return ((size_t)GHOST_CHUNK_BUCKETS << chunk) - GHOST_CHUNK_BUCKETS;
}

static unsigned chunk_of(size_t index)
{
    return 63u - (unsigned)__builtin_clzll(index / GHOST_CHUNK_BUCKETS + 1);
}

static struct ghost_bucket *bucket_at(const struct ghosts *ghosts, size_t index)
{
    const unsigned chunk = chunk_of(index);
    return atomic_load_explicit(&ghosts->chunks[chunk], memory_order_acquire) +
           (index - chunk_first(chunk));
}

void ghosts_init(struct ghosts *ghosts)
{
    atomic_init(&ghosts->bucket_count, 0);
    atomic_init(&ghosts->ready_count, 0);
    atomic_init(&ghosts->is_growing, false);
    for (unsigned i = 0; i < GHOST_CHUNKS; i++) {
        atomic_init(&ghosts->chunks[i], NULL);
    }
}

void ghosts_deinit(struct ghosts *ghosts)
{
    for (unsigned i = 0; i < GHOST_CHUNKS; i++) {
        store_release(atomic_load_explicit(&ghosts->chunks[i], memory_order_relaxed));
    }
    ghosts_init(ghosts);
}

size_t ghosts_memory(const struct ghosts *ghosts)
{
    return atomic_load_explicit(&ghosts->ready_count, memory_order_relaxed) *
           sizeof(struct ghost_bucket);
}

static size_t buckets_for(size_t key_count)
{
    const size_t prints = (size_t)GHOST_SMALL_WORDS * PRINTS_PER_WORD;
    const size_t count = (key_count * GHOST_SMALL_PERCENT / 100 + prints - 1) / prints;
    return count < chunk_first(GHOST_CHUNKS) ? count : chunk_first(GHOST_CHUNKS);
}

/* Clears the first bucket that is not ready. False without memory. */
static bool make_bucket(struct ghosts *ghosts, size_t index)
{
    const unsigned chunk = chunk_of(index);
    if (index == chunk_first(chunk)) {
        struct ghost_bucket *buckets =
            store_allocate(((size_t)GHOST_CHUNK_BUCKETS << chunk) * sizeof(buckets[0]));
        if (buckets == NULL) {
            return false;
        }
        atomic_store_explicit(&ghosts->chunks[chunk], buckets, memory_order_release);
    }
    struct ghost_bucket *bucket = bucket_at(ghosts, index);
    for (unsigned i = 0; i < WORDS; i++) {
        atomic_init(&bucket->words[i], 0);
    }
    return true;
}

void ghosts_prepare(struct ghosts *ghosts, size_t key_count, size_t bytes_max)
{
    if (atomic_exchange(&ghosts->is_growing, true)) {
        return;
    }
    const size_t wanted = buckets_for(key_count);
    uint32_t ready = atomic_load(&ghosts->ready_count);
    for (size_t left = bytes_max / sizeof(struct ghost_bucket);
         left > 0 && ready < wanted && make_bucket(ghosts, ready); left--) {
        ready++;
    }
    atomic_store(&ghosts->ready_count, ready);
    atomic_store(&ghosts->is_growing, false);
}

void ghosts_resize(struct ghosts *ghosts, size_t key_count)
{
    const size_t wanted = buckets_for(key_count);
    const size_t present = atomic_load_explicit(&ghosts->bucket_count, memory_order_relaxed);
    if (wanted <= present + present / 4 && wanted >= present - present / 4) {
        return; /* every key would be looked for in another bucket */
    }
    /* Nearly enough buckets are as good, and need no memory now. */
    if (atomic_load(&ghosts->ready_count) < wanted - wanted / 32) {
        ghosts_prepare(ghosts, key_count, SIZE_MAX);
    }
    const size_t ready = atomic_load(&ghosts->ready_count);
    atomic_store_explicit(&ghosts->bucket_count, (uint32_t)(wanted < ready ? wanted : ready),
                          memory_order_release);
}

/* NULL while nothing is remembered. */
static struct ghost_bucket *bucket_of(const struct ghosts *ghosts, uint64_t hash)
{
    const uint64_t count = atomic_load_explicit(&ghosts->bucket_count, memory_order_acquire);
    return count == 0 ? NULL : bucket_at(ghosts, (size_t)(((hash >> 32) * count) >> 32));
}

const void *ghosts_address(const struct ghosts *ghosts, uint64_t hash)
{
    return bucket_of(ghosts, hash);
}

static uint64_t print_of(uint64_t hash)
{
    const uint16_t print = (uint16_t)hash;
    return print == 0 ? 1 : print;
}

void ghosts_add(struct ghosts *ghosts, uint64_t hash, enum ghost ghost)
{
    assert(ghost != GHOST_NONE);
    struct ghost_bucket *bucket = bucket_of(ghosts, hash);
    if (bucket == NULL) {
        return;
    }
    const unsigned first = ghost == GHOST_OF_SMALL ? 0 : GHOST_SMALL_WORDS;
    const unsigned end = ghost == GHOST_OF_SMALL ? GHOST_SMALL_WORDS : WORDS;
    uint64_t entering = print_of(hash);
    for (unsigned i = first; i < end; i++) {
        const uint64_t word = atomic_load_explicit(&bucket->words[i], memory_order_relaxed);
        atomic_store_explicit(&bucket->words[i], word << PRINT_BITS | entering,
                              memory_order_relaxed);
        entering = word >> (64 - PRINT_BITS);
    }
}

/* Compares the four prints at once. The lowest bit of the result is the highest bit of the first
 * print that is equal; 0 = none is. */
static uint64_t find_print(uint64_t word, uint64_t print)
{
    const uint64_t difference = word ^ print * LOWEST_BITS;
    return (difference - LOWEST_BITS) & ~difference & HIGHEST_BITS;
}

enum ghost ghosts_take(struct ghosts *ghosts, uint64_t hash)
{
    struct ghost_bucket *bucket = bucket_of(ghosts, hash);
    const uint64_t print = print_of(hash);
    for (unsigned i = 0; bucket != NULL && i < WORDS; i++) {
        const uint64_t word = atomic_load_explicit(&bucket->words[i], memory_order_relaxed);
        const uint64_t found = find_print(word, print);
        if (found != 0) {
            const unsigned shift = (unsigned)__builtin_ctzll(found) - (PRINT_BITS - 1);
            atomic_store_explicit(&bucket->words[i], word ^ print << shift, memory_order_relaxed);
            return i < GHOST_SMALL_WORDS ? GHOST_OF_SMALL : GHOST_OF_MAIN;
        }
    }
    return GHOST_NONE;
}
