#include "bench/torc_bench/chart.h"

#include "bench/torc_bench/page.h"

#include <math.h>
#include <stdbool.h>

/* The picture, and the edges of the plot within it. */
#define WIDTH 1000
#define HEIGHT 170
#define LEFT 64
#define RIGHT 976
#define TOP 10
#define BOTTOM 145

#define TIME_TICKS 12 /* at most */
#define FIGURE_TICKS 4

struct plot {
    const struct chart *chart;
    const struct series *longest; /* the run that the time axis shows whole */
    bool is_of_one_run;
    size_t line_count;
    double low, high, step; /* of the vertical axis; for latency, their decimal logarithms */
    FILE *out;
};

static void print_latency(double us, FILE *out)
{
    if (us < 999.5) {
        (void)fprintf(out, "%.3g µs", us);
    } else if (us < 999.5e3) {
        (void)fprintf(out, "%.3g ms", us / 1e3);
    } else {
        (void)fprintf(out, "%g s", round(us / 1e4) / 100);
    }
}

static void print_rate(double rate, FILE *out)
{
    if (rate < 999.5) {
        (void)fprintf(out, "%.3g", rate);
    } else if (rate < 999.5e3) {
        (void)fprintf(out, "%.3g k", rate / 1e3);
    } else {
        (void)fprintf(out, "%.3g M", rate / 1e6);
    }
}

void chart_print_figure(enum chart_unit unit, double figure, FILE *out)
{
    if (isnan(figure)) {
        (void)fputs("–", out);
        return;
    }
    switch (unit) {
    case CHART_RATE: print_rate(figure, out); break;
    case CHART_LATENCY: print_latency(figure, out); break;
    case CHART_RATIO: (void)fprintf(out, "%.4g %%", 100 * figure); break;
    }
}

/* The smallest of 1, 2, 5, 10, 20 and so on, or of their tenths, that is at least `least`. */
static double round_step(double least)
{
    const double power = pow(10, floor(log10(least)));
    static const double factors[] = {1, 2, 5};
    for (size_t i = 0; i < sizeof(factors) / sizeof(factors[0]); i++) {
        if (factors[i] * power >= least) {
            return factors[i] * power;
        }
    }
    return 10 * power;
}

static void choose_axis(struct plot *plot)
{
    double min = NAN; /* fmin and fmax ignore it */
    double max = 1;
    for (size_t line = 0; line < plot->line_count; line++) {
        const struct chart_line *drawn = &plot->chart->lines[line];
        for (size_t i = 0; i < drawn->series->count; i++) {
            const double figure = drawn->series->figures[drawn->figure][i];
            min = fmin(min, figure);
            max = fmax(max, figure);
        }
    }
    if (plot->chart->unit == CHART_LATENCY) {
        plot->step = 1;
        plot->low = floor(log10(fmax(min, 1)));
        plot->high = floor(log10(max)) + 1;
    } else {
        plot->step = round_step(max / FIGURE_TICKS);
        plot->high = ceil(max / plot->step) * plot->step;
    }
}

static double x_of(const struct plot *plot, double seconds)
{
    return LEFT + (RIGHT - LEFT) * seconds / plot->longest->seconds;
}

static double y_of(const struct plot *plot, double figure)
{
    const double height = plot->chart->unit == CHART_LATENCY ? log10(fmax(figure, 1)) : figure;
    return BOTTOM - (BOTTOM - TOP) * (height - plot->low) / (plot->high - plot->low);
}

static void print_axes(const struct plot *plot)
{
    FILE *out = plot->out;
    for (int tick = 0; tick <= lround((plot->high - plot->low) / plot->step); tick++) {
        const double height = plot->low + tick * plot->step;
        const double figure = plot->chart->unit == CHART_LATENCY ? pow(10, height) : height;
        const double y = y_of(plot, figure);
        (void)fprintf(out, "<path class='grid' d='M%d %.1fH%d'/>", LEFT, y, RIGHT);
        (void)fprintf(out, "<text x='%d' y='%.1f' text-anchor='end'>", LEFT - 8, y + 4);
        chart_print_figure(plot->chart->unit, figure, out);
        (void)fputs("</text>\n", out);
    }
    const double step_s = round_step(plot->longest->seconds / TIME_TICKS);
    for (int tick = 0; tick * step_s <= plot->longest->seconds; tick++) {
        const double x = x_of(plot, tick * step_s);
        (void)fprintf(out, "<path class='grid' d='M%.1f %dV%d'/>", x, TOP, BOTTOM + 4);
        (void)fprintf(out, "<text x='%.1f' y='%d' text-anchor='middle'>%.8g s</text>\n", x,
                      BOTTOM + 18, tick * step_s);
    }
}

/* In steps, since a figure holds for its whole step. */
static void print_line(const struct plot *plot, size_t line)
{
    const struct series *series = plot->chart->lines[line].series;
    bool after_gap = true;
    (void)fprintf(plot->out, "<path class='line colour%zu' d='", line);
    for (size_t i = 0; i < series->count; i++) {
        const double figure = series->figures[plot->chart->lines[line].figure][i];
        if (!isnan(figure)) {
            (void)fprintf(plot->out, "%c%.1f %.1fH%.1f", after_gap ? 'M' : 'L',
                          x_of(plot, series_start_seconds(series, i)), y_of(plot, figure),
                          x_of(plot, series_start_seconds(series, i + 1)));
        }
        after_gap = isnan(figure);
    }
    (void)fputs("'/>\n", plot->out);
}

/* A strip that marks failures, and shows the step's figures under the pointer. */
static void print_strip(const struct plot *plot, size_t step)
{
    FILE *out = plot->out;
    const double start = series_start_seconds(plot->longest, step);
    const double end = series_start_seconds(plot->longest, step + 1);
    const bool has_failed =
        plot->is_of_one_run && plot->longest->figures[FIGURE_FAILURES][step] > 0;
    (void)fprintf(out, "<rect%s x='%.2f' y='%d' width='%.2f' height='%d'><title>at %.1f s",
                  has_failed ? " class='failed'" : "", x_of(plot, start), TOP,
                  x_of(plot, end) - x_of(plot, start), BOTTOM - TOP, start);
    for (size_t i = 0; i < plot->line_count; i++) {
        const struct chart_line *line = &plot->chart->lines[i];
        (void)fputc('\n', out);
        page_print_text(line->name, out);
        (void)fputs(": ", out);
        chart_print_figure(plot->chart->unit,
                           series_at(line->series, line->figure, (start + end) / 2), out);
    }
    (void)fputs("</title></rect>\n", out);
}

void chart_print(const struct chart *chart, FILE *out)
{
    struct plot plot = {
        .chart = chart, .longest = chart->lines[0].series, .is_of_one_run = true, .out = out};
    while (plot.line_count < CHART_LINES_MAX && chart->lines[plot.line_count].name != NULL) {
        const struct series *series = chart->lines[plot.line_count++].series;
        plot.is_of_one_run &= series == chart->lines[0].series;
        if (series->seconds > plot.longest->seconds) {
            plot.longest = series;
        }
    }
    choose_axis(&plot);
    (void)fprintf(out, "<section id='%s'><header><h2>%s</h2>", chart->id, chart->title);
    for (size_t line = 0; line < plot.line_count; line++) {
        (void)fprintf(out, "<span class='colour%zu'>", line);
        page_print_text(chart->lines[line].name, out);
        (void)fputs("</span>", out);
    }
    (void)fprintf(out,
                  "</header>\n<svg viewBox='0 0 %d %d' role='img' aria-label='%s over time'>\n",
                  WIDTH, HEIGHT, chart->title);
    print_axes(&plot);
    for (size_t i = 0; i < plot.longest->count; i++) {
        print_strip(&plot, i);
    }
    for (size_t line = plot.line_count; line-- > 0;) {
        print_line(&plot, line);
    }
    (void)fputs("</svg></section>\n", out);
}
