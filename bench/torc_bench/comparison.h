/*
 * Several runs side by side, from the JSON that each has written: a table, a page with charts, and
 * the options in which their loads differ. The JSON may be of any release, so every field may be
 * missing. Only formats.
 */
#ifndef TORC_BENCH_COMPARISON_H
#define TORC_BENCH_COMPARISON_H

#include "base/attributes.h"
#include "base/bytes.h"
#include "bench/torc_bench/chart.h"
#include "bench/torc_bench/series.h"

#include <jansson.h>
#include <stddef.h>
#include <stdio.h>

#define SAVED_RUN_NAME_SIZE 256
#define SAVED_RUN_ERROR_SIZE 256

/* All zero is empty. */
struct saved_run {
    char name[SAVED_RUN_NAME_SIZE]; /* without control characters */
    json_t *json;                   /* owned */
    struct series *series;          /* owned; NULL if the JSON has no charts */
};

struct comparison {
    const struct saved_run *runs;
    size_t count;
    const char *version; /* of this torc-bench */
};

/* 0, or TORC_EINVAL or TORC_ENOMEM with the reason in `error`. Call deinit in any case. */
int saved_run_init(struct saved_run *run, const char *name, struct bytes json,
                   char error[SAVED_RUN_ERROR_SIZE]) TORC_MUST_USE;
void saved_run_deinit(struct saved_run *run);

void comparison_print(const struct comparison *comparison, FILE *out);
/* Prints a warning for each option in which a run differs from the first. */
void comparison_warn(const struct comparison *comparison, FILE *out);
/* Its charts have the first CHART_LINES_MAX runs that have a series. */
void comparison_html(const struct comparison *comparison, FILE *out);

#endif
