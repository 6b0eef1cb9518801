/*
 * The sizes of values, as --size gives them: one size, a range, or a log-normal distribution. Pure.
 */
#ifndef TORC_BENCH_SIZES_H
#define TORC_BENCH_SIZES_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdint.h>

/* In bytes. */
struct sizes {
    uint64_t min;
    uint64_t max;
    uint64_t median; /* 0 = all sizes from min to max are equally likely */
    double sigma;    /* the standard deviation of the sizes' natural logarithm */
};

/* Reads SIZE, MIN-MAX or lognormal:MEDIAN:SIGMA[:MAX]. Returns NULL, or words that say what is
 * wrong and follow the quoted text; static storage. */
const char *sizes_parse(struct sizes *sizes, struct bytes text) TORC_MUST_USE;
/* The same seed always gives the same size. */
uint64_t sizes_draw(const struct sizes *sizes, uint64_t seed);
uint64_t sizes_mean(const struct sizes *sizes);

#endif
