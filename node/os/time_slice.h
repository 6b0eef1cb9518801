/*
 * A limit on the CPU time of a piece of work. Time in which the thread was preempted does not
 * count: on a busy machine, work that is ended and repeated for that would add to the load.
 *
 * Reading a thread's CPU time takes a system call, so the first eighth of a slice is measured by
 * the monotonic clock, and short work makes no such call. One thread.
 */
#ifndef TORC_NODE_OS_TIME_SLICE_H
#define TORC_NODE_OS_TIME_SLICE_H

#include "node/os/clock.h"
#include "node/os/thread.h"

#include <stdbool.h>
#include <stdint.h>

struct time_slice {
    uint64_t look_at_us;  /* monotonic clock; the slice cannot be over before */
    uint64_t rest_us;     /* its length without the first eighth */
    uint64_t ends_cpu_us; /* 0 = the CPU time has not been read */
};

static inline struct time_slice time_slice_begin(uint64_t length_us)
{
    return (struct time_slice){.look_at_us = clock_monotonic_us() + length_us / 8,
                               .rest_us = length_us - length_us / 8};
}

static inline bool time_slice_is_over(struct time_slice *slice)
{
    const uint64_t now_us = clock_monotonic_us();
    if (TORC_LIKELY(now_us < slice->look_at_us)) {
        return false;
    }
    const uint64_t cpu_us = thread_cpu_ns() / 1000;
    slice->ends_cpu_us = slice->ends_cpu_us == 0 ? cpu_us + slice->rest_us : slice->ends_cpu_us;
    if (cpu_us < slice->ends_cpu_us) {
        slice->look_at_us = now_us + slice->ends_cpu_us - cpu_us;
    }
    return cpu_us >= slice->ends_cpu_us;
}

#endif
