/*
 * When the operations of an open loop are due: at one rate, or at several one after another. Pure.
 */
#ifndef TORC_BENCH_SCHEDULE_H
#define TORC_BENCH_SCHEDULE_H

#include <stddef.h>
#include <stdint.h>

#define SCHEDULE_STEPS_MAX 16

struct schedule {
    struct schedule_step {
        double rate;    /* operations a second, above 0 */
        double seconds; /* the last step has no end */
    } steps[SCHEDULE_STEPS_MAX];
    size_t count; /* 0 = closed loop; the functions need at least 1 */
};

/* When the operation with this index is due, counted from the start. */
uint64_t schedule_due_ns(const struct schedule *schedule, uint64_t index);
/* How many operations are due in the first `elapsed_ns`. */
double schedule_count(const struct schedule *schedule, uint64_t elapsed_ns);
/* The highest rate; 0 for a closed loop. */
double schedule_peak_rate(const struct schedule *schedule);

#endif
