/*
 * Draws figures of a history over time, as SVG for the page of report_html.c, which has the styles.
 * Only formats.
 */
#ifndef TORC_BENCH_CHART_H
#define TORC_BENCH_CHART_H

#include "bench/torc_bench/history.h"

#include <stdint.h>
#include <stdio.h>

#define CHART_LINES_MAX 3 /* the page has so many colours */

enum chart_unit {
    CHART_RATE,    /* a count, which is shown for each second */
    CHART_LATENCY, /* microseconds, on a logarithmic axis */
    CHART_RATIO,   /* from 0 to 1 */
};

/* Its texts are not escaped. */
struct chart {
    const char *id;
    const char *title;
    enum chart_unit unit;
    struct chart_line {
        const char *name;                                  /* NULL = no line */
        double (*figure)(const struct interval *interval); /* NAN leaves a gap */
    } lines[CHART_LINES_MAX];
};

/* The history was finished at `elapsed_ns`. */
void chart_print(const struct chart *chart, const struct history *history, uint64_t elapsed_ns,
                 FILE *out);
/* Prints a figure with its unit, such as "12.5 ms"; NAN is a dash. */
void chart_print_figure(enum chart_unit unit, double figure, FILE *out);

#endif
