#include "node/access/bucket.h"

static uint64_t token_ns(struct bucket_rate rate)
{
    return (1000000000u + rate.per_second - 1) / rate.per_second;
}

uint64_t bucket_take(struct bucket *bucket, struct bucket_rate rate, uint64_t now_ns)
{
    const uint64_t cost_ns = token_ns(rate);
    const uint64_t latest_ns = now_ns + cost_ns * rate.burst;
    uint64_t before_ns = atomic_load(&bucket->full_at_ns);
    uint64_t after_ns;
    do {
        after_ns = (before_ns > now_ns ? before_ns : now_ns) + cost_ns;
        if (after_ns > latest_ns) {
            return after_ns - latest_ns;
        }
    } while (!atomic_compare_exchange_weak(&bucket->full_at_ns, &before_ns, after_ns));
    return 0;
}

void bucket_refund(struct bucket *bucket, struct bucket_rate rate)
{
    atomic_fetch_sub(&bucket->full_at_ns, token_ns(rate));
}
