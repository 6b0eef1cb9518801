#include "node/access/token_cache.h"

#define BATCH_TOKENS_MAX 64

static void flush_locked(struct token_caches *caches, unsigned worker)
{
    struct token_cache *cache = &caches->by_worker[worker];
    for (; cache->count > 0; cache->count--) {
        const struct cached_tokens *item = &cache->items[cache->count - 1];
        if (item->tokens > 0) {
            bucket_refund(&item->limit->bucket, item->limit->rate, item->tokens);
            atomic_fetch_and(&item->limit->borrowers, ~(UINT64_C(1) << worker));
        }
        if (item->refused > 0) {
            atomic_fetch_add(&item->limit->refused, item->refused);
            atomic_fetch_add(&caches->refused, item->refused);
        }
    }
    policy_release(atomic_exchange(&cache->policy, NULL));
}

void token_caches_flush(struct token_caches *caches, uint64_t workers)
{
    for (; workers != 0; workers &= workers - 1) {
        const unsigned worker = (unsigned)__builtin_ctzll(workers);
        struct token_cache *cache = &caches->by_worker[worker];
        if (atomic_load(&cache->policy) != NULL) {
            spin_lock(&cache->lock);
            flush_locked(caches, worker);
            spin_unlock(&cache->lock);
        }
    }
}

static struct cached_tokens *find_locked(struct token_caches *caches,
                                         const struct token_charge *charge, struct limit *limit)
{
    struct token_cache *cache = &caches->by_worker[charge->worker];
    for (size_t i = 0; i < cache->count; i++) {
        if (cache->items[i].limit == limit) {
            return &cache->items[i];
        }
    }
    if (cache->count == TOKEN_CACHE_LIMITS || atomic_load(&cache->policy) != charge->policy) {
        flush_locked(caches, charge->worker);
        atomic_store(&cache->policy, policy_retain(charge->policy));
    }
    cache->items[cache->count] = (struct cached_tokens){.limit = limit};
    return &cache->items[cache->count++];
}

/* A worker's bit is among the borrowers while it holds tokens. */
static void set_tokens_locked(struct cached_tokens *item, uint32_t tokens, unsigned worker)
{
    if ((item->tokens == 0) != (tokens == 0)) {
        atomic_fetch_xor(&item->limit->borrowers, UINT64_C(1) << worker);
    }
    item->tokens = tokens;
}

/* The bucket fills while a worker holds tokens, so these can add to a burst. Therefore a worker
 * holds no more than the rate gives in a millisecond. */
static uint32_t batch_tokens(struct bucket_rate rate)
{
    const uint32_t tokens = 1 + rate.per_second / 1000;
    return tokens < BATCH_TOKENS_MAX ? tokens : BATCH_TOKENS_MAX;
}

/* As bucket_take. */
static uint64_t take(struct token_caches *caches, const struct token_charge *charge,
                     struct limit *limit)
{
    struct spinlock *lock = &caches->by_worker[charge->worker].lock;
    for (bool has_recalled = false;; has_recalled = true) {
        spin_lock(lock);
        struct cached_tokens *item = find_locked(caches, charge, limit);
        uint32_t tokens = item->tokens;
        uint64_t wait_ns = 0;
        if (tokens == 0) {
            tokens = batch_tokens(limit->rate);
            wait_ns = bucket_take_some(&limit->bucket, limit->rate, charge->now_ns, &tokens);
        }
        set_tokens_locked(item, tokens - (wait_ns == 0), charge->worker);
        item->refused += wait_ns > 0 && has_recalled;
        spin_unlock(lock);
        if (wait_ns == 0 || has_recalled) {
            return wait_ns;
        }
        token_caches_flush(caches, atomic_load(&limit->borrowers));
    }
}

static void give_back(struct token_caches *caches, const struct token_charge *charge,
                      struct limit *limit)
{
    struct spinlock *lock = &caches->by_worker[charge->worker].lock;
    spin_lock(lock);
    struct cached_tokens *item = find_locked(caches, charge, limit);
    set_tokens_locked(item, item->tokens + 1, charge->worker);
    spin_unlock(lock);
}

/* Returns how many limits apply. */
static size_t find_due(const struct token_charge *charge, struct limit *due[PREFIX_LIMITS_MAX + 1])
{
    assert(charge->worker < WORKERS_MAX);
    const size_t own_count = charge->own != NULL;
    due[0] = charge->own;
    return own_count + policy_find_prefix_limits(charge->policy, charge->request, due + own_count);
}

void token_caches_refund(struct token_caches *caches, const struct token_charge *charge)
{
    struct limit *due[PREFIX_LIMITS_MAX + 1];
    const size_t count = find_due(charge, due);
    for (size_t i = 0; i < count; i++) {
        give_back(caches, charge, due[i]);
    }
}

struct limit *token_caches_charge(struct token_caches *caches, const struct token_charge *charge,
                                  uint64_t *wait_ns)
{
    struct limit *due[PREFIX_LIMITS_MAX + 1];
    const size_t count = find_due(charge, due);
    for (size_t i = 0; i < count; i++) {
        *wait_ns = take(caches, charge, due[i]);
        if (*wait_ns > 0) {
            for (size_t paid = 0; paid < i; paid++) {
                give_back(caches, charge, due[paid]);
            }
            return due[i];
        }
    }
    return NULL;
}
