#include "base/histogram.h"

#include <assert.h>
#include <stddef.h>
#include <string.h>

size_t histogram_bucket(uint64_t value, unsigned sub_bits)
{
    const uint64_t sub_count = UINT64_C(1) << sub_bits;
    if (value < sub_count) {
        return (size_t)value;
    }
    unsigned exponent = 63u - (unsigned)__builtin_clzll(value);
    unsigned shift = exponent - sub_bits;
    uint64_t sub = (value >> shift) - sub_count;
    return (size_t)(((uint64_t)(shift + 1) << sub_bits) + sub);
}

uint64_t histogram_bucket_top(size_t bucket, unsigned sub_bits)
{
    const uint64_t sub_count = UINT64_C(1) << sub_bits;
    if (bucket < sub_count) {
        return bucket;
    }
    unsigned shift = (unsigned)(bucket >> sub_bits) - 1;
    uint64_t sub = (bucket & (sub_count - 1)) + sub_count;
    return (sub << shift) + ((UINT64_C(1) << shift) - 1);
}

void histogram_init(struct histogram *histogram)
{
    memset(histogram, 0, sizeof(*histogram));
    histogram->min = UINT64_MAX;
}

void histogram_record(struct histogram *histogram, uint64_t value)
{
    histogram_record_many(histogram, value, 1);
}

void histogram_record_many(struct histogram *histogram, uint64_t value, uint64_t count)
{
    histogram->buckets[histogram_bucket(value, HISTOGRAM_SUB_BITS)] += count;
    histogram->count += count;
    histogram->sum += value * count;
    if (value < histogram->min) {
        histogram->min = value;
    }
    if (value > histogram->max) {
        histogram->max = value;
    }
}

void histogram_merge(struct histogram *into, const struct histogram *from)
{
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        into->buckets[i] += from->buckets[i];
    }
    into->count += from->count;
    into->sum += from->sum;
    if (from->min < into->min) {
        into->min = from->min;
    }
    if (from->max > into->max) {
        into->max = from->max;
    }
}

uint64_t histogram_quantile(const struct histogram *histogram, double quantile)
{
    assert(quantile >= 0 && quantile <= 1);
    if (histogram->count == 0) {
        return 0;
    }
    double wanted = quantile * (double)histogram->count;
    uint64_t seen = 0;
    const size_t first = histogram_bucket(histogram->min, HISTOGRAM_SUB_BITS);
    for (size_t i = first; i < HISTOGRAM_BUCKETS; i++) {
        seen += histogram->buckets[i];
        if (seen > 0 && (double)seen >= wanted) {
            uint64_t top = histogram_bucket_top(i, HISTOGRAM_SUB_BITS);
            return top < histogram->max ? top : histogram->max;
        }
    }
    return histogram->max;
}

double histogram_mean(const struct histogram *histogram)
{
    return histogram->count == 0 ? 0 : (double)histogram->sum / (double)histogram->count;
}
