#include "bench/torc_bench/report.h"

#include "base/min_max.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#define TIMELINE_ROWS_MAX 60 /* a longer one is only in the JSON */

static double per_second(uint64_t count, uint64_t elapsed_ns)
{
    return elapsed_ns > 0 ? (double)count * 1e9 / (double)elapsed_ns : 0.0;
}

static double us(uint64_t ns)
{
    return (double)ns / 1e3;
}

static const char *plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

static void print_head(const struct report *report, FILE *out)
{
    const struct bench_options *options = report->options;
    char address[ADDRESS_TEXT_SIZE];
    address_format(&options->seeds.items[0], address);
    (void)fprintf(out, "server      %.50s", address);
    if (options->seeds.count > 1) {
        (void)fprintf(out, " and %zu more", options->seeds.count - 1);
    }
    if (options->mode == MODE_DIRECT) {
        (void)fprintf(out, ", direct: %zu server%s\n", report->servers, plural(report->servers));
    } else if (options->sentinel != NULL) {
        (void)fprintf(out, ", sentinel\nmaster      %.68s\n", options->sentinel);
    } else {
        (void)fprintf(out, ", any\n");
    }
    (void)fprintf(out, "clients     %u on %u thread%s, pipeline %u, ", options->clients,
                  options->threads, plural(options->threads), options->pipeline);
    if (options->rate > 0.0) {
        (void)fprintf(out, "open loop at %s%.0f ops/s\n",
                      options->schedule.count > 1 ? "up to " : "", options->rate);
    } else {
        (void)fprintf(out, "closed loop\n");
    }
}

/* The entries of a mix are numbered, for the table of latencies. */
static void print_commands(const struct report *report, FILE *out)
{
    const struct bench_options *options = report->options;
    size_t entry = 0;
    for (unsigned i = 0; i < options->command_count; i++) {
        const struct mix_line *line = &options->commands[i];
        if (report->entries == NULL) {
            (void)fprintf(out, "command     %.68s\n", line->text);
        } else if (line->weight == 0) {
            (void)fprintf(out, "            %.68s\n", line->text);
        } else {
            const double share = line->weight / (double)report->mix->total_weight;
            (void)fprintf(out, "#%-2zu%5.1f %%  %.68s\n", ++entry, 100 * share, line->text);
        }
    }
}

static void print_workload(const struct report *report, FILE *out)
{
    const struct bench_options *options = report->options;
    if (report->trace_requests > 0) {
        (void)fprintf(out, "workload    trace of %zu requests, SET on a miss\n",
                      report->trace_requests);
        return;
    }
    if (options->audit) {
        (void)fprintf(out, "workload    audit: one GET for each of %" PRIu64 " keys\n",
                      options->keys);
        return;
    }
    print_commands(report, out);
    (void)fprintf(out, "workload    ");
    if (options->command_count == 0) {
        (void)fprintf(out, "SET:GET %u:%u, ", options->ratio_set, options->ratio_get);
    }
    (void)fprintf(out, "%" PRIu64 " keys ", options->keys);
    if (options->zipf_exponent > 0.0) {
        (void)fprintf(out, "zipf:%g", options->zipf_exponent);
    } else {
        (void)fprintf(out, "uniform");
    }
    (void)fprintf(out, "%s\n", options->fill_misses ? ", SET on a miss" : "");
}

static void print_values(const struct report *report, FILE *out)
{
    const struct bench_options *options = report->options;
    const struct sizes *sizes = &options->sizes;
    (void)fprintf(out, "values      ");
    if (options->values_path != NULL || options->trace_columns.size != NULL) {
        (void)fprintf(out, "%" PRIu64 " B on average\n", report->mean_size);
    } else if (sizes->median > 0) {
        (void)fprintf(out, "log-normal, median %" PRIu64 " B, sigma %g, at most %" PRIu64 " B\n",
                      sizes->median, sizes->sigma, sizes->max);
    } else if (sizes->min < sizes->max) {
        (void)fprintf(out, "%" PRIu64 " to %" PRIu64 " B\n", sizes->min, sizes->max);
    } else {
        (void)fprintf(out, "%" PRIu64 " B\n", sizes->max);
    }
    const struct ttl_range ttl = options->ttl;
    if (ttl.min_s < ttl.max_s) {
        (void)fprintf(out, "TTL         %" PRIu64 " to %" PRIu64 " s\n", ttl.min_s, ttl.max_s);
    } else if (ttl.max_s > 0) {
        (void)fprintf(out, "TTL         %" PRIu64 " s\n", ttl.max_s);
    }
}

static void print_reads(const struct report *report, FILE *out)
{
    const struct stats *stats = report->stats;
    const struct read_counts *reads = &stats->reads;
    if (reads->hits + reads->misses > 0) {
        (void)fprintf(out, "hit ratio   %.4f (%" PRIu64 " of %" PRIu64 " %s)\n",
                      stats_hit_ratio(stats), reads->hits, reads->hits + reads->misses,
                      report->options->command_count > 0 ? "reads" : "GETs");
        (void)fprintf(out, "  by bytes  %.4f (%" PRIu64 " of %" PRIu64 " B)\n",
                      stats_byte_hit_ratio(stats), reads->hit_bytes,
                      reads->hit_bytes + reads->miss_bytes);
    }
    if (report->options->verify) {
        (void)fprintf(out, "verified    %" PRIu64 " value%s\n", stats->verified,
                      plural(stats->verified));
    }
}

double report_seconds_of(const struct report *report, const struct ledger_fault *fault)
{
    return report->start_ns > 0 ? (double)beyond(fault->sighting.now_ns, report->start_ns) / 1e9
                                : 0.0;
}

static void print_first_fault(const struct report *report, const struct ledger_fault *fault,
                              FILE *out)
{
    if (fault->acknowledged == 0) {
        return;
    }
    char text[DATASET_KEY_SIZE_MAX];
    const struct bytes key = dataset_key(report->dataset, fault->sighting.key, text);
    (void)fprintf(out,
                  "            first: %.*s had version %" PRIu32 ", not %" PRIu32 ", at %.2f s\n",
                  (int)key.size, key.data, fault->sighting.found, fault->acknowledged,
                  report_seconds_of(report, fault));
}

const char *report_bound_of(const struct ledger_counts *checked)
{
    return ledger_counts_are_partial(checked) ? "at least " : "";
}

static void print_meaning_of_missing(const struct report *report, uint64_t count, FILE *out)
{
    if (count > 0) {
        (void)fprintf(out, "            %s\n",
                      report->options->missing_is_lost
                          ? "The missing keys are lost, as --missing-is-lost says."
                          : "If nothing evicts or deletes keys, add --missing-is-lost.");
    }
}

static void print_check(const struct report *report, FILE *out)
{
    const struct ledger_counts *checked = report->checked;
    const char *bound = report_bound_of(checked);
    (void)fprintf(out,
                  "writes      %" PRIu64 " acknowledged, %" PRIu64
                  " sent again; the longest took %.1f ms\n",
                  checked->acknowledged_writes, report->stats->retried,
                  (double)checked->longest_write_ns / 1e6);
    (void)fprintf(out, "lost writes %s%" PRIu64 "\n", bound, checked->lost_writes);
    print_first_fault(report, &checked->first_lost_write, out);
    (void)fprintf(out, "stale reads %s%" PRIu64 "\n", bound, checked->stale_reads);
    print_first_fault(report, &checked->first_stale_read, out);
    (void)fprintf(out,
                  "keys        %s%" PRIu64 " missing, %" PRIu64 " unread at the end, %" PRIu64
                  " unjudged\n",
                  bound, checked->missing_keys, checked->unread_keys, checked->unjudged_keys);
    print_meaning_of_missing(report, checked->missing_keys, out);
    if (checked->unjudged_keys > 0) {
        (void)fprintf(out,
                      "            Unjudged: the replies do not show whether a write was lost.\n");
    }
}

static void print_audit(const struct report *report, FILE *out)
{
    const struct read_counts *reads = &report->stats->reads;
    (void)fprintf(
        out, "keys        %" PRIu64 " found, %" PRIu64 " missing, %" PRIu64 " wrong or unread\n",
        reads->hits, reads->misses, report->options->keys - reads->hits - reads->misses);
    print_meaning_of_missing(report, reads->misses, out);
}

static void print_errors(const struct stats *stats, FILE *out)
{
    (void)fprintf(out, "errors      %" PRIu64 "\n", stats->failed);
    for (size_t i = 0; i < stats->error_kind_count; i++) {
        (void)fprintf(out, "            %-23s %" PRIu64 "\n", stats->errors[i].name,
                      stats->errors[i].count);
    }
    if (stats->first_error[0] != '\0') {
        (void)fprintf(out, "            first: %.60s\n", stats->first_error);
    }
    if (strstr(stats->first_error, "WRONGTYPE") != NULL) {
        (void)fprintf(out,
                      "            Give each type its own keys, as in 'HSET hash:__key__ ...'.\n");
    }
    if (stats->moved + stats->asked > 0) {
        (void)fprintf(out, "redirects   %" PRIu64 " MOVED, %" PRIu64 " ASK\n", stats->moved,
                      stats->asked);
    }
    if (stats_unsent(stats) > 0) {
        (void)fprintf(out, "behind      %" PRIu64 " scheduled operations were never sent\n",
                      stats_unsent(stats));
        (void)fprintf(out, "            Their waits count in the latencies.\n");
    }
    if (stats->reconnects > 0) {
        (void)fprintf(out, "reconnects  %" PRIu64 "\n", stats->reconnects);
    }
}

/* A column of the table; a second and more needs no tenths. */
static void print_us(double ns, FILE *out)
{
    (void)fprintf(out, ns < 1e9 ? " %9.1f" : " %9.0f", ns / 1e3);
}

static void print_latency(const char *name, const struct histogram *latency, uint64_t unsent,
                          FILE *out)
{
    static const double quantiles[] = {0.5, 0.9, 0.99, 0.999};
    if (latency->count == 0) {
        return;
    }
    (void)fprintf(out, "%-5s %12" PRIu64, name, latency->count - unsent);
    print_us(latency_mean_ns(latency), out);
    for (size_t i = 0; i < sizeof(quantiles) / sizeof(quantiles[0]); i++) {
        print_us((double)histogram_quantile(latency, quantiles[i]), out);
    }
    print_us((double)latency->max, out);
    (void)fprintf(out, "\n");
}

static void print_latencies(const struct report *report, FILE *out)
{
    (void)fprintf(out, "\nus    %12s %9s %9s %9s %9s %9s %9s\n", "ops", "mean", "p50", "p90", "p99",
                  "p99.9", "max");
    for (enum operation_kind kind = 0; kind < OPERATION_KIND_COUNT; kind++) {
        print_latency(operation_kind_name(kind), &report->stats->latency[kind],
                      report->stats->unsent[kind], out);
    }
    for (size_t i = 0; report->entries != NULL && i < report->mix->entry_count; i++) {
        char name[24];
        (void)snprintf(name, sizeof(name), "#%zu", i + 1);
        print_latency(name, &report->entries[i].latency, report->entries[i].unsent, out);
    }
}

double report_server_cpu_ns_per_operation(const struct report *report)
{
    const uint64_t operations = stats_operations(report->stats);
    if (report->costs == NULL || operations == 0) {
        return NAN;
    }
    return costs_cpu_seconds(report->costs) * 1e9 / (double)operations;
}

static void print_server_cpu(const struct report *report, FILE *out)
{
    const struct costs *costs = report->costs;
    size_t count = 0;
    for (size_t i = 0; i < costs->count; i++) {
        const struct server *server = &costs->servers[i];
        const char *reason = server_cost(server).why_no_cpu;
        if (!server->is_alias && reason != NULL) {
            char address[ADDRESS_TEXT_SIZE];
            address_format(&server->address, address);
            (void)fprintf(out, "server CPU  unknown: %.31s %s\n", address, reason);
            return;
        }
        count += !server->is_alias;
    }
    if (costs->is_incomplete) {
        (void)fprintf(out, "server CPU  unknown: the other nodes of the cluster were not found\n");
    } else {
        (void)fprintf(out, "server CPU  %.0f ns per operation, on %zu server%s\n",
                      report_server_cpu_ns_per_operation(report), count, plural(count));
    }
}

static void print_cost(double figure, int width, int decimals, FILE *out)
{
    if (isnan(figure)) {
        (void)fprintf(out, " %*s", width, "-");
    } else {
        (void)fprintf(out, " %*.*f", width, decimals, figure);
    }
}

static void print_costs(const struct costs *costs, FILE *out)
{
    (void)fprintf(out, "\n%-21s %-16s %8s %11s %9s %10s\n", "address", "software", "CPU s",
                  "resident MB", "memory MB", "evicted");
    for (size_t i = 0; i < costs->count; i++) {
        if (costs->servers[i].is_alias) {
            continue;
        }
        const struct cost cost = server_cost(&costs->servers[i]);
        char address[ADDRESS_TEXT_SIZE];
        char software[2 * COSTS_WORD_SIZE];
        address_format(&costs->servers[i].address, address);
        (void)snprintf(software, sizeof(software), "%s %s",
                       cost.software[0] != '\0' ? cost.software : "-", cost.version);
        (void)fprintf(out, "%-21.21s %-16.16s", address, software);
        print_cost(cost.cpu_seconds, 8, 2, out);
        print_cost(cost.resident_bytes / 1e6, 11, 1, out);
        print_cost(cost.memory_bytes / 1e6, 9, 1, out);
        print_cost(cost.evicted_keys, 10, 0, out);
        (void)fputc('\n', out);
    }
}

static void print_timeline(const struct timeline *timeline, FILE *out)
{
    if (timeline_seconds(timeline) > TIMELINE_ROWS_MAX) {
        return;
    }
    (void)fprintf(out, "\nsecond %11s %9s\n", "sent", "in time");
    for (size_t second = 0; second < timeline_seconds(timeline); second++) {
        const struct tally tally = timeline_at(timeline, second);
        (void)fprintf(out, "%-6zu %11" PRIu64 " %9" PRIu64 "\n", second + 1, tally.sent,
                      tally.in_time);
    }
}

void report_print(const struct report *report, FILE *out)
{
    const struct stats *stats = report->stats;
    uint64_t operations = stats_operations(stats);
    print_head(report, out);
    print_workload(report, out);
    print_values(report, out);
    if (report->load_ns > 0) {
        (void)fprintf(out, "loaded      %" PRIu64 " keys in %.2f s\n", stats->loaded,
                      (double)report->load_ns / 1e9);
    }
    if (options_have_warmup(report->options)) {
        (void)fprintf(out, "warm-up     %" PRIu64 " operation%s\n", stats->warmed,
                      plural(stats->warmed));
    }
    if (!report->options->only_load) {
        (void)fprintf(out, "operations  %" PRIu64 " in %.2f s%s\n", operations,
                      (double)report->elapsed_ns / 1e9,
                      report->interrupted ? " (interrupted)" : "");
        (void)fprintf(out, "ops/s       %.0f\n", per_second(operations, report->elapsed_ns));
    }
    if (stats->aborted > 0) {
        (void)fprintf(out, "aborted     %" PRIu64 " more, because a watched key had changed\n",
                      stats->aborted);
    }
    if (report->options->timeout_ms > 0) {
        const struct tally total = timeline_total(report->timeline);
        (void)fprintf(out, "in time     %" PRIu64 " of %" PRIu64 " sent, with a timeout of %u ms\n",
                      total.in_time, total.sent, report->options->timeout_ms);
    }
    print_reads(report, out);
    if (report->checked != NULL) {
        print_check(report, out);
    }
    if (report->options->audit) {
        print_audit(report, out);
    }
    (void)fprintf(out, "bytes       %" PRIu64 " in, %" PRIu64 " out\n", stats->bytes_in,
                  stats->bytes_out);
    print_errors(stats, out);
    if (operations > 0) {
        double count = (double)operations;
        (void)fprintf(out, "own CPU     %.0f ns per operation (user %.0f, system %.0f)\n",
                      (double)(report->cpu_user_ns + report->cpu_system_ns) / count,
                      (double)report->cpu_user_ns / count, (double)report->cpu_system_ns / count);
    }
    if (operations > 0 && report->costs != NULL) {
        print_server_cpu(report, out);
    }
    if (operations + stats_unsent(stats) > 0) {
        print_latencies(report, out);
    }
    if (report->costs != NULL) {
        print_costs(report->costs, out);
    }
    if (report->options->timeout_ms > 0) {
        print_timeline(report->timeline, out);
    }
}

void report_progress(const struct stats *interval, uint64_t interval_ns, uint64_t elapsed_ns,
                     struct histogram *scratch, FILE *out)
{
    uint64_t p50 = stats_quantile(interval, 0.5, scratch);
    uint64_t p99 = stats_quantile(interval, 0.99, scratch);
    (void)fprintf(out, "%6.0f s %10.0f ops/s  p50 %.1f us  p99 %.1f us  errors %" PRIu64,
                  (double)elapsed_ns / 1e9, per_second(stats_operations(interval), interval_ns),
                  us(p50), us(p99), interval->failed);
    if (interval->aborted > 0) {
        (void)fprintf(out, "  aborted %" PRIu64, interval->aborted);
    }
    if (interval->reads.hits + interval->reads.misses > 0) {
        (void)fprintf(out, "  hits %.1f %%", 100.0 * stats_hit_ratio(interval));
    }
    (void)fprintf(out, "\n");
}
