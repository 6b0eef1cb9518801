/* The monotonic clock for deadlines, in milliseconds. Every command reads it, so it is the coarse
 * clock: a few milliseconds behind the exact one, and several times cheaper. Any thread. */
#ifndef TORC_CLIENT_ENGINE_CLOCK_H
#define TORC_CLIENT_ENGINE_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t clock_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

#endif
