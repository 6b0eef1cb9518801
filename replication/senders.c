#include "replication/senders.h"

#include <assert.h>
#include <stdbool.h>
#include <stddef.h>

#define NUMBER_BITS 16

static_assert(SENDERS_MAX <= UINT16_MAX, "a number has 16 bits");
static_assert(SENDERS_MAX % 32 == 0, "`taken` has whole words");

/* Origins are hashes already. */
static size_t bucket_index(uint64_t origin)
{
    return origin % SENDERS_MAX;
}

static uint16_t number_at(uint64_t bucket, unsigned place)
{
    return (uint16_t)(bucket >> (place * NUMBER_BITS));
}

void senders_candidates(const struct senders *senders, uint64_t origin,
                        uint16_t numbers[SENDERS_IN_BUCKET])
{
    const uint64_t bucket = atomic_load(&senders->buckets[bucket_index(origin)]);
    for (unsigned place = 0; place < SENDERS_IN_BUCKET; place++) {
        numbers[place] = number_at(bucket, place);
    }
}

/* Puts `to` in the first place of the origin's bucket that has `from`. False: there is none. */
static bool replace_in_bucket(struct senders *senders, uint64_t origin, uint16_t from, uint16_t to)
{
    _Atomic uint64_t *bucket = &senders->buckets[bucket_index(origin)];
    uint64_t before = atomic_load(bucket);
    uint64_t after;
    do {
        unsigned place = 0;
        while (place < SENDERS_IN_BUCKET && number_at(before, place) != from) {
            place++;
        }
        if (place == SENDERS_IN_BUCKET) {
            return false;
        }
        after = before ^ ((uint64_t)(from ^ to) << (place * NUMBER_BITS));
    } while (!atomic_compare_exchange_strong(bucket, &before, after));
    return true;
}

static uint16_t take_number(struct senders *senders)
{
    for (unsigned word = 0; word < SENDERS_MAX / 32; word++) {
        uint32_t taken = atomic_load(&senders->taken[word]);
        while (taken != UINT32_MAX) {
            const unsigned bit = (unsigned)__builtin_ctz(~taken);
            if (atomic_compare_exchange_strong(&senders->taken[word], &taken, taken | 1u << bit)) {
                return (uint16_t)(word * 32 + bit + 1);
            }
        }
    }
    return SENDER_NONE;
}

static void free_number(struct senders *senders, uint16_t number)
{
    const unsigned index = number - 1u;
    atomic_fetch_and(&senders->taken[index / 32], ~(1u << index % 32));
}

static uint16_t add(struct senders *senders, uint64_t origin)
{
    const uint16_t number = take_number(senders);
    if (number == SENDER_NONE) {
        return SENDER_NONE;
    }
    struct known_sender *sender = &senders->items[number - 1];
    atomic_store(&sender->origin, origin);
    atomic_store(&sender->settled, 0);
    if (!replace_in_bucket(senders, origin, SENDER_NONE, number)) {
        free_number(senders, number);
        return SENDER_NONE;
    }
    /* Last, so that nobody retains a number that is not in its bucket. */
    atomic_store(&sender->references, 1);
    return number;
}

/* False: the number is not in use for this origin. */
static bool retain_number(struct senders *senders, uint16_t number, uint64_t origin)
{
    struct known_sender *sender = &senders->items[number - 1];
    if (atomic_load(&sender->origin) != origin) {
        return false;
    }
    uint64_t references = atomic_load(&sender->references);
    do {
        if (references == 0) {
            return false;
        }
    } while (!atomic_compare_exchange_strong(&sender->references, &references, references + 1));
    /* Until it was retained, the number could pass to another origin. */
    if (atomic_load(&sender->origin) != origin) {
        senders_release(senders, number);
        return false;
    }
    return true;
}

uint16_t senders_retain(struct senders *senders, uint64_t origin)
{
    uint16_t numbers[SENDERS_IN_BUCKET];
    senders_candidates(senders, origin, numbers);
    for (unsigned i = 0; i < SENDERS_IN_BUCKET; i++) {
        if (numbers[i] != SENDER_NONE && retain_number(senders, numbers[i], origin)) {
            return numbers[i];
        }
    }
    return add(senders, origin);
}

void senders_release(struct senders *senders, uint16_t number)
{
    if (number == SENDER_NONE || atomic_fetch_sub(&senders->items[number - 1].references, 1) > 1) {
        return;
    }
    const uint64_t origin = senders_origin(senders, number);
    const bool was_in_bucket = replace_in_bucket(senders, origin, number, SENDER_NONE);
    assert(was_in_bucket);
    free_number(senders, number);
}
