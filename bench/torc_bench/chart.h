/*
 * Draws figures of one run or several over time, as SVG for a page. page.c has the styles. Only
 * formats.
 */
#ifndef TORC_BENCH_CHART_H
#define TORC_BENCH_CHART_H

#include "bench/torc_bench/series.h"

#include <stdio.h>

#define CHART_LINES_MAX 4 /* the page has so many colours */

enum chart_unit {
    CHART_RATE,    /* a count for each second */
    CHART_LATENCY, /* microseconds, on a logarithmic axis */
    CHART_RATIO,   /* from 0 to 1 */
};

struct chart {
    const char *id; /* these two are not escaped */
    const char *title;
    enum chart_unit unit;
    struct chart_line {
        const char *name; /* NULL = no line; a chart has at least one */
        const struct series *series;
        enum figure figure;
    } lines[CHART_LINES_MAX];
};

/* If all lines are of one run, the background marks its failures. */
void chart_print(const struct chart *chart, FILE *out);
/* Prints a figure with its unit, such as "12.5 ms"; NAN is a dash. */
void chart_print_figure(enum chart_unit unit, double figure, FILE *out);

#endif
