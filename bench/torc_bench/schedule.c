#include "bench/torc_bench/schedule.h"

#include <assert.h>
#include <math.h>

#define NS_PER_S 1e9

uint64_t schedule_due_ns(const struct schedule *schedule, uint64_t index)
{
    assert(schedule->count > 0);
    const struct schedule_step *step = schedule->steps;
    double seconds = 0.0;
    double left = (double)index;
    for (; step < &schedule->steps[schedule->count - 1] && left >= step->rate * step->seconds;
         step++) {
        left -= step->rate * step->seconds;
        seconds += step->seconds;
    }
    return (uint64_t)(seconds * NS_PER_S + left * NS_PER_S / step->rate);
}

double schedule_count(const struct schedule *schedule, uint64_t elapsed_ns)
{
    assert(schedule->count > 0);
    const struct schedule_step *step = schedule->steps;
    double count = 0.0;
    double left = (double)elapsed_ns / NS_PER_S;
    for (; step < &schedule->steps[schedule->count - 1] && left >= step->seconds; step++) {
        left -= step->seconds;
        count += step->rate * step->seconds;
    }
    return count + left * step->rate;
}

double schedule_peak_rate(const struct schedule *schedule)
{
    double peak = 0.0;
    for (size_t i = 0; i < schedule->count; i++) {
        peak = fmax(peak, schedule->steps[i].rate);
    }
    return peak;
}
