#include "node/access/bucket.h"

static uint64_t token_ns(struct bucket_rate rate)
{
    return (1000000000u + rate.per_second - 1) / rate.per_second;
}

uint64_t bucket_take_some(struct bucket *bucket, struct bucket_rate rate, uint64_t now_ns,
                          uint32_t *count)
{
    const uint32_t wanted = *count;
    const uint64_t cost_ns = token_ns(rate);
    const uint64_t latest_ns = now_ns + cost_ns * rate.burst;
    uint64_t before_ns = atomic_load(&bucket->full_at_ns);
    uint64_t from_ns;
    do {
        from_ns = before_ns > now_ns ? before_ns : now_ns;
        if (from_ns + cost_ns > latest_ns) {
            *count = 0;
            return from_ns + cost_ns - latest_ns;
        }
        const uint64_t half = ((latest_ns - from_ns) / cost_ns + 1) / 2;
        *count = wanted < half ? wanted : (uint32_t)half;
    } while (
        !atomic_compare_exchange_weak(&bucket->full_at_ns, &before_ns, from_ns + cost_ns * *count));
    return 0;
}

uint64_t bucket_take(struct bucket *bucket, struct bucket_rate rate, uint64_t now_ns)
{
    return bucket_take_some(bucket, rate, now_ns, &(uint32_t){1});
}

void bucket_refund(struct bucket *bucket, struct bucket_rate rate, uint32_t count)
{
    atomic_fetch_sub(&bucket->full_at_ns, token_ns(rate) * count);
}
