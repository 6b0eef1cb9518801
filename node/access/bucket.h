/*
 * A token bucket in one atomic word: the time at which it will be full again (the generic cell rate
 * algorithm). No timer refills it. Pure: the time is an argument. Any thread.
 */
#ifndef TORC_NODE_ACCESS_BUCKET_H
#define TORC_NODE_ACCESS_BUCKET_H

#include <stdatomic.h>
#include <stdint.h>

/* Rounding a token to whole nanoseconds then costs at most 1 %. */
#define BUCKET_RATE_MAX 10000000

/* Both are 1 to BUCKET_RATE_MAX. */
struct bucket_rate {
    uint32_t per_second;
    uint32_t burst; /* tokens in a full bucket */
};

/* Zeroed = full. */
struct bucket {
    _Atomic uint64_t full_at_ns;
};

/* Takes a token and returns 0, or returns the nanoseconds until there is one. */
uint64_t bucket_take(struct bucket *bucket, struct bucket_rate rate, uint64_t now_ns);
/* The same for up to *count tokens, but no more than half of those in the bucket, rounded up. Sets
 * *count to how many it took. */
uint64_t bucket_take_some(struct bucket *bucket, struct bucket_rate rate, uint64_t now_ns,
                          uint32_t *count);
/* Returns tokens that were taken and not used. */
void bucket_refund(struct bucket *bucket, struct bucket_rate rate, uint32_t count);

#endif
