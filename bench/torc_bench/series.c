#include "bench/torc_bench/series.h"

#include <math.h>

/* No run comes near these, and the axes of a chart can be drawn between them. */
#define SECONDS_MIN 1e-9
#define NUMBER_MAX 1e18

static const char *const names[FIGURE_COUNT] = {
    [FIGURE_THROUGHPUT] = "operations_per_second",
    [FIGURE_P50] = "p50_us",
    [FIGURE_P99] = "p99_us",
    [FIGURE_MAX] = "max_us",
    [FIGURE_HITS] = "hit_ratio",
    [FIGURE_BYTE_HITS] = "byte_hit_ratio",
    [FIGURE_FAILURES] = "failed_per_second",
};

double series_start_seconds(const struct series *series, size_t step)
{
    return step == series->count ? series->seconds : (double)step * series->step_seconds;
}

double series_at(const struct series *series, enum figure figure, double seconds)
{
    if (seconds > series->seconds) {
        return NAN;
    }
    const double step = fmin(seconds / series->step_seconds, (double)(series->count - 1));
    return series->figures[figure][(size_t)step];
}

double series_hit_ratio(uint64_t hits, uint64_t misses)
{
    return hits + misses > 0 ? (double)hits / (double)(hits + misses) : NAN;
}

static double latency_us(const struct interval *interval, double quantile)
{
    return interval->operations + interval->unsent > 0
               ? (double)interval_latency_us(interval, quantile)
               : NAN;
}

void series_from_history(struct series *series, const struct history *history, uint64_t elapsed_ns)
{
    series->step_seconds = (double)history_interval_ns(history) / 1e9;
    series->seconds = elapsed_ns > 0 ? (double)elapsed_ns / 1e9 : 1;
    series->count = history->count;
    for (size_t i = 0; i < history->count; i++) {
        const struct interval *interval = &history->intervals[i];
        const struct read_counts *reads = &interval->reads;
        const double seconds =
            series_start_seconds(series, i + 1) - series_start_seconds(series, i);
        series->figures[FIGURE_THROUGHPUT][i] = (double)interval->operations / seconds;
        series->figures[FIGURE_P50][i] = latency_us(interval, 0.5);
        series->figures[FIGURE_P99][i] = latency_us(interval, 0.99);
        series->figures[FIGURE_MAX][i] = latency_us(interval, 1);
        series->figures[FIGURE_HITS][i] = series_hit_ratio(reads->hits, reads->misses);
        series->figures[FIGURE_BYTE_HITS][i] =
            series_hit_ratio(reads->hit_bytes, reads->miss_bytes);
        series->figures[FIGURE_FAILURES][i] = (double)interval->failed / seconds;
    }
}

json_t *series_json(const struct series *series)
{
    json_t *json =
        json_pack("{sfsf}", "seconds", series->seconds, "step_seconds", series->step_seconds);
    bool failed = false;
    for (size_t figure = 0; figure < FIGURE_COUNT; figure++) {
        json_t *steps = json_array();
        for (size_t i = 0; i < series->count; i++) {
            const double value = series->figures[figure][i];
            failed |=
                json_array_append_new(steps, isnan(value) ? json_null() : json_real(value)) != 0;
        }
        failed |= json_object_set_new(json, names[figure], steps) != 0;
    }
    if (failed) {
        json_decref(json);
        return NULL;
    }
    return json;
}

static bool read_number(double *out, const json_t *json, double min)
{
    *out = json_number_value(json);
    return json_is_number(json) && *out >= min && *out <= NUMBER_MAX;
}

static bool read_steps(double *out, const json_t *steps, size_t count)
{
    if (json_array_size(steps) != count) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        const json_t *value = json_array_get(steps, i);
        if (json_is_null(value)) {
            out[i] = NAN;
        } else if (!read_number(&out[i], value, 0)) {
            return false;
        }
    }
    return true;
}

bool series_from_json(struct series *series, const json_t *json)
{
    series->count = json_array_size(json_object_get(json, names[0]));
    if (series->count == 0 || series->count > HISTORY_INTERVALS_MAX ||
        !read_number(&series->seconds, json_object_get(json, "seconds"), SECONDS_MIN) ||
        !read_number(&series->step_seconds, json_object_get(json, "step_seconds"), SECONDS_MIN) ||
        series_start_seconds(series, series->count - 1) >= series->seconds) {
        return false;
    }
    for (size_t figure = 0; figure < FIGURE_COUNT; figure++) {
        if (!read_steps(series->figures[figure], json_object_get(json, names[figure]),
                        series->count)) {
            return false;
        }
    }
    return true;
}
