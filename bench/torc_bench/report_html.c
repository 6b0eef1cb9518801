#include "bench/torc_bench/report.h"

#include "base/error.h"
#include "bench/torc_bench/chart.h"
#include "bench/torc_bench/page.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

static void print_charts(const struct series *series, FILE *out)
{
    const struct chart charts[] = {
        {"throughput",
         "Throughput",
         CHART_RATE,
         {{"operations a second", series, FIGURE_THROUGHPUT}}},
        {"latency",
         "Latency",
         CHART_LATENCY,
         {{"p50", series, FIGURE_P50}, {"p99", series, FIGURE_P99}, {"max", series, FIGURE_MAX}}},
        {"hits",
         "Hits",
         CHART_RATIO,
         {{"by count", series, FIGURE_HITS}, {"by bytes", series, FIGURE_BYTE_HITS}}},
        {"errors", "Errors", CHART_RATE, {{"failures a second", series, FIGURE_FAILURES}}},
    };
    (void)fprintf(
        out,
        "<p>A step is %g s; point at it for its figures. A red background marks errors. "
        "An operation counts when it ends, or when it was due if it was never sent.</p>\n",
        series->step_seconds);
    for (size_t i = 0; i < sizeof(charts) / sizeof(charts[0]); i++) {
        chart_print(&charts[i], out);
    }
}

static void print_title(const struct report *report, const char *element, FILE *out)
{
    char address[ADDRESS_TEXT_SIZE];
    address_format(&report->options->seeds.items[0], address);
    (void)fprintf(out, "<%s>torc-bench at ", element);
    page_print_text(address, out);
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
    const double server_cpu_ns = report_server_cpu_ns_per_operation(report);
    if (!isnan(server_cpu_ns)) {
        print_total("server CPU per operation", CHART_LATENCY, server_cpu_ns / 1e3, out);
    }
    print_total("hits by count", CHART_RATIO, series_hit_ratio(reads->hits, reads->misses), out);
    print_total("hits by bytes", CHART_RATIO, series_hit_ratio(reads->hit_bytes, reads->miss_bytes),
                out);
    if (stats->aborted > 0) {
        print_total("aborted by WATCH", CHART_RATE, (double)stats->aborted, out);
    }
    if (stats_unsent(stats) > 0) {
        print_total("never sent", CHART_RATE, (double)stats_unsent(stats), out);
    }
    print_total("errors", CHART_RATE, (double)stats->failed, out);
    (void)fputs("</dl>\n", out);
}

static void print_count(const char *name, const char *bound, uint64_t count, FILE *out)
{
    (void)fprintf(out, "<div><dt>%s</dt><dd%s>%s%" PRIu64 "</dd></div>\n", name,
                  count > 0 ? " class='warning'" : "", bound, count);
}

static void print_check(const struct ledger_counts *checked, FILE *out)
{
    const char *bound = report_bound_of(checked);
    (void)fputs("<dl id='check'>\n", out);
    print_total("acknowledged writes", CHART_RATE, (double)checked->acknowledged_writes, out);
    print_count("lost writes", bound, checked->lost_writes, out);
    print_count("stale reads", bound, checked->stale_reads, out);
    print_count("missing keys", bound, checked->missing_keys, out);
    print_count("unread keys", "", checked->unread_keys, out);
    print_count("unjudged keys", "", checked->unjudged_keys, out);
    print_total("longest write", CHART_LATENCY, (double)checked->longest_write_ns / 1e3, out);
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
        page_print_text(text, out);
        (void)fputs("</pre></section>\n", out);
    }
    free(text);
    return result;
}

int report_html(const struct report *report, FILE *out)
{
    page_begin(out);
    print_title(report, "title", out);
    print_title(report, "h1", out);
    print_totals(report, out);
    if (report->checked != NULL) {
        print_check(report->checked, out);
    }
    print_charts(report->series, out);
    const int result = print_details(report, out);
    page_end(report->version, out);
    return result;
}
