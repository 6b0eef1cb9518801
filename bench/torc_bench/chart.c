#include "bench/torc_bench/chart.h"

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
    const struct history *history;
    size_t line_count;
    double seconds;         /* of the run */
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

/* When an interval begins. The last one ends with the run. */
static double start_s(const struct plot *plot, size_t index)
{
    if (index == plot->history->count) {
        return plot->seconds;
    }
    return (double)(index * history_interval_ns(plot->history)) / 1e9;
}

static double figure_at(const struct plot *plot, const struct chart_line *line, size_t index)
{
    const double figure = line->figure(&plot->history->intervals[index]);
    const double seconds = start_s(plot, index + 1) - start_s(plot, index);
    return plot->chart->unit == CHART_RATE ? figure / seconds : figure;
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
        for (size_t i = 0; i < plot->history->count; i++) {
            const double figure = figure_at(plot, &plot->chart->lines[line], i);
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
    return LEFT + (RIGHT - LEFT) * seconds / plot->seconds;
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
    const double step_s = round_step(plot->seconds / TIME_TICKS);
    for (int tick = 0; tick * step_s <= plot->seconds; tick++) {
        const double x = x_of(plot, tick * step_s);
        (void)fprintf(out, "<path class='grid' d='M%.1f %dV%d'/>", x, TOP, BOTTOM + 4);
        (void)fprintf(out, "<text x='%.1f' y='%d' text-anchor='middle'>%.8g s</text>\n", x,
                      BOTTOM + 18, tick * step_s);
    }
}

/* In steps, since a figure holds for its whole interval. */
static void print_line(const struct plot *plot, size_t line)
{
    bool after_gap = true;
    (void)fprintf(plot->out, "<path class='line colour%zu' d='", line);
    for (size_t i = 0; i < plot->history->count; i++) {
        const double figure = figure_at(plot, &plot->chart->lines[line], i);
        if (!isnan(figure)) {
            (void)fprintf(plot->out, "%c%.1f %.1fH%.1f", after_gap ? 'M' : 'L',
                          x_of(plot, start_s(plot, i)), y_of(plot, figure),
                          x_of(plot, start_s(plot, i + 1)));
        }
        after_gap = isnan(figure);
    }
    (void)fputs("'/>\n", plot->out);
}

/* A strip that marks failures, and shows the interval's figures under the pointer. */
static void print_strip(const struct plot *plot, size_t index)
{
    FILE *out = plot->out;
    const double x = x_of(plot, start_s(plot, index));
    (void)fprintf(out, "<rect%s x='%.2f' y='%d' width='%.2f' height='%d'><title>at %.1f s",
                  plot->history->intervals[index].failed > 0 ? " class='failed'" : "", x, TOP,
                  x_of(plot, start_s(plot, index + 1)) - x, BOTTOM - TOP, start_s(plot, index));
    for (size_t i = 0; i < plot->line_count; i++) {
        const struct chart_line *line = &plot->chart->lines[i];
        (void)fprintf(out, "\n%s: ", line->name);
        chart_print_figure(plot->chart->unit, figure_at(plot, line, index), out);
    }
    (void)fputs("</title></rect>\n", out);
}

void chart_print(const struct chart *chart, const struct history *history, uint64_t elapsed_ns,
                 FILE *out)
{
    struct plot plot = {
        .chart = chart,
        .history = history,
        .seconds = elapsed_ns > 0 ? (double)elapsed_ns / 1e9 : 1,
        .out = out,
    };
    while (plot.line_count < CHART_LINES_MAX && chart->lines[plot.line_count].name != NULL) {
        plot.line_count++;
    }
    choose_axis(&plot);
    (void)fprintf(out, "<section id='%s'><header><h2>%s</h2>", chart->id, chart->title);
    for (size_t line = 0; line < plot.line_count; line++) {
        (void)fprintf(out, "<span class='colour%zu'>%s</span>", line, chart->lines[line].name);
    }
    (void)fprintf(out,
                  "</header>\n<svg viewBox='0 0 %d %d' role='img' aria-label='%s over time'>\n",
                  WIDTH, HEIGHT, chart->title);
    print_axes(&plot);
    for (size_t i = 0; i < history->count; i++) {
        print_strip(&plot, i);
    }
    for (size_t line = plot.line_count; line-- > 0;) {
        print_line(&plot, line);
    }
    (void)fputs("</svg></section>\n", out);
}
