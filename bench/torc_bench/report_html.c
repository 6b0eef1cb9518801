#include "bench/torc_bench/report.h"

#include "base/error.h"
#include "bench/torc_bench/chart.h"

#include <math.h>
#include <stdlib.h>

static const char head[] =
    "<!DOCTYPE html>\n"
    "<html lang='en'>\n"
    "<meta charset='utf-8'>\n"
    "<meta name='viewport' content='width=device-width, initial-scale=1'>\n"
    "<meta http-equiv='Content-Security-Policy'\n"
    "      content=\"default-src 'none'; style-src 'unsafe-inline'\">\n"
    "<style>\n"
    ":root { color-scheme: light dark; --faint: #5c6570;\n"
    "        --blue: #0b62c4; --orange: #b85c00; --grey: #7a828c; --red: #cf222e }\n"
    "@media (prefers-color-scheme: dark) {\n"
    "  :root { --faint: #a0a8b2; --blue: #58a6ff; --orange: #f0a040; --red: #ff7b72 }\n"
    "}\n"
    "body { font: 15px/1.4 system-ui, sans-serif; max-width: 1000px; margin: 24px auto;\n"
    "       padding: 0 16px }\n"
    "h1 { font-size: 22px; overflow-wrap: anywhere }\n"
    "h2 { font-size: 16px; margin: 0 }\n"
    "p, dt { color: var(--faint) }\n"
    "dl { display: flex; flex-wrap: wrap; gap: 12px 44px }\n"
    "dd { margin: 0; font-size: 24px; font-weight: 600 }\n"
    "section { margin: 16px 0; overflow-x: auto }\n"
    "header { display: flex; align-items: baseline; gap: 20px }\n"
    "header span::before { content: ''; display: inline-block; width: 16px;\n"
    "                      margin: 4px 6px 4px 0; border-top: 3px solid }\n"
    "svg { display: block; min-width: 700px }\n"
    "text { font-size: 12px; fill: var(--faint) }\n"
    "path { fill: none; pointer-events: none }\n"
    "rect { fill: transparent; shape-rendering: crispEdges }\n"
    "rect.failed { fill: #f003 }\n"
    "rect:hover { fill: #8885 }\n"
    ".grid { stroke: #8883 }\n"
    ".line { stroke: currentColor; stroke-width: 1.5 }\n"
    ".colour0 { color: var(--blue) }\n"
    ".colour1 { color: var(--orange) }\n"
    ".colour2 { color: var(--grey) }\n"
    "#errors .colour0 { color: var(--red) }\n"
    "</style>\n";

static double succeeded(const struct interval *interval)
{
    return (double)interval->operations;
}

static double failed(const struct interval *interval)
{
    return (double)interval->failed;
}

static double latency_us(const struct interval *interval, double quantile)
{
    return interval->operations + interval->unsent > 0
               ? (double)interval_latency_us(interval, quantile)
               : NAN;
}

static double p50_us(const struct interval *interval)
{
    return latency_us(interval, 0.5);
}

static double p99_us(const struct interval *interval)
{
    return latency_us(interval, 0.99);
}

static double max_us(const struct interval *interval)
{
    return latency_us(interval, 1);
}

static double hit_ratio(uint64_t hits, uint64_t misses)
{
    return hits + misses > 0 ? (double)hits / (double)(hits + misses) : NAN;
}

static double hits_by_count(const struct interval *interval)
{
    return hit_ratio(interval->reads.hits, interval->reads.misses);
}

static double hits_by_bytes(const struct interval *interval)
{
    return hit_ratio(interval->reads.hit_bytes, interval->reads.miss_bytes);
}

static const struct chart charts[] = {
    {"throughput", "Throughput", CHART_RATE, {{"operations a second", succeeded}}},
    {"latency", "Latency", CHART_LATENCY, {{"p50", p50_us}, {"p99", p99_us}, {"max", max_us}}},
    {"hits", "Hits", CHART_RATIO, {{"by count", hits_by_count}, {"by bytes", hits_by_bytes}}},
    {"errors", "Errors", CHART_RATE, {{"failures a second", failed}}},
};

/* For the content of an element. No text of a user or a server goes into an attribute. */
static void print_escaped(const char *text, FILE *out)
{
    for (; *text != '\0'; text++) {
        switch (*text) {
        case '&': (void)fputs("&amp;", out); break;
        case '<': (void)fputs("&lt;", out); break;
        case '>': (void)fputs("&gt;", out); break;
        default: (void)fputc(*text, out); break;
        }
    }
}

static void print_title(const struct report *report, const char *element, FILE *out)
{
    char address[ADDRESS_TEXT_SIZE];
    address_format(&report->options->seeds.items[0], address);
    (void)fprintf(out, "<%s>torc-bench at ", element);
    print_escaped(address, out);
    (void)fprintf(out, "</%s>\n", element);
}

static void print_total(const char *name, enum chart_unit unit, double figure, FILE *out)
{
    (void)fprintf(out, "<div><dt>%s</dt><dd>", name);
    chart_print_figure(unit, figure, out);
    (void)fputs("</dd></div>\n", out);
}

static void print_totals(const struct report *report, FILE *out)
{
    const struct stats *stats = report->stats;
    const struct read_counts *reads = &stats->reads;
    const double operations = (double)stats_operations(stats);
    (void)fputs("<dl>\n", out);
    if (operations > 0) {
        print_total("operations a second", CHART_RATE,
                    operations * 1e9 / (double)report->elapsed_ns, out);
    }
    if (operations > 0 || stats_unsent(stats) > 0) {
        struct histogram scratch;
        print_total("p50", CHART_LATENCY, (double)stats_quantile(stats, 0.5, &scratch) / 1e3, out);
        print_total("p99", CHART_LATENCY, (double)stats_quantile(stats, 0.99, &scratch) / 1e3, out);
    }
    print_total("hits by count", CHART_RATIO, hit_ratio(reads->hits, reads->misses), out);
    print_total("hits by bytes", CHART_RATIO, hit_ratio(reads->hit_bytes, reads->miss_bytes), out);
    if (stats->aborted > 0) {
        print_total("aborted by WATCH", CHART_RATE, (double)stats->aborted, out);
    }
    if (stats_unsent(stats) > 0) {
        print_total("never sent", CHART_RATE, (double)stats_unsent(stats), out);
    }
    print_total("errors", CHART_RATE, (double)stats->failed, out);
    (void)fputs("</dl>\n", out);
}

/* The report of the terminal. */
static int print_details(const struct report *report, FILE *out)
{
    char *text = NULL;
    size_t size = 0;
    FILE *memory = open_memstream(&text, &size);
    if (memory == NULL) {
        return TORC_ENOMEM;
    }
    report_print(report, memory);
    const int result = fclose(memory) == 0 && text != NULL ? TORC_OK : TORC_ENOMEM;
    if (result == TORC_OK) {
        (void)fputs("<section><h2>Details</h2><pre>", out);
        print_escaped(text, out);
        (void)fputs("</pre></section>\n", out);
    }
    free(text);
    return result;
}

int report_html(const struct report *report, FILE *out)
{
    (void)fputs(head, out);
    print_title(report, "title", out);
    print_title(report, "h1", out);
    print_totals(report, out);
    (void)fprintf(
        out,
        "<p>A step is %g s; point at it for its figures. A red background marks errors. "
        "An operation counts when it ends, or when it was due if it was never sent.</p>\n",
        (double)history_interval_ns(report->history) / 1e9);
    for (size_t i = 0; i < sizeof(charts) / sizeof(charts[0]); i++) {
        chart_print(&charts[i], report->history, report->elapsed_ns, out);
    }
    const int result = print_details(report, out);
    (void)fprintf(out, "<p>torc-bench %s</p>\n</html>\n", report->version);
    return result;
}
