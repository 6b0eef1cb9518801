#include "node/admin/metrics.h"

#include "base/histogram.h"
#include "base/text.h"
#include "node/admin/figures.h"
#include "node/admin/info_commands.h"
#include "node/admin/metric_table.h"
#include "node/control/control.h"
#include "node/core/node.h"
#include "node/resp/info_text.h"
#include "node/resp/number.h"

#define HISTOGRAM "redis_commands_latencies_usec"
#define HISTOGRAM_BOUND_US_MAX (1u << 20) /* bounds are powers of two, as in Redis */

static void write_heading(struct buf *out, const char *name, const char *type, const char *help)
{
    buf_append_format(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void write_metric_heading(struct buf *out, const struct plain_metric *metric)
{
    write_heading(out, metric->name, metric->type == METRIC_COUNTER ? "counter" : "gauge",
                  metric->help);
}

/* Values are UTF-8 without line ends: options and the names of errors allow nothing else. */
static void write_label(struct buf *out, const char *name, struct bytes value)
{
    buf_append_text(out, name);
    buf_append_text(out, "=\"");
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == '"' || value.data[i] == '\\') {
            buf_append_text(out, "\\");
        }
        buf_append(out, &value.data[i], 1);
    }
    buf_append_text(out, "\"");
}

static void write_value(struct buf *out, const struct plain_metric *metric, struct bytes value)
{
    char digits[NUMBER_DOUBLE_SIZE];
    double number = 0;
    if (metric->divisor != 0 && parse_double(value, &number)) {
        value = (struct bytes){digits, format_double(digits, number / metric->divisor)};
    }
    buf_append_text(out, " ");
    buf_append(out, value.data, value.size);
    buf_append_text(out, "\n");
}

static void write_plain(struct buf *out, const struct plain_metric *metric, struct bytes figures)
{
    const struct bytes value = info_text_find(figures, metric->field);
    if (value.size > 0) {
        write_metric_heading(out, metric);
        buf_append_text(out, metric->name);
        write_value(out, metric, value);
    }
}

/* As in redis_exporter, "cmdstat_get" becomes "get", but "db0" stays whole. */
static struct bytes label_of(const struct labeled_metric *row, const struct info_line *line)
{
    if (row->label_item != NULL) {
        return text_item(line->value, row->label_item);
    }
    const size_t size = strlen(row->prefix);
    const size_t skipped = row->prefix[size - 1] == '_' ? size : 0;
    return bytes_after(line->name, skipped);
}

static void write_labeled(struct buf *out, const struct labeled_metric *row, struct bytes figures)
{
    struct info_line line;
    bool has_heading = false;
    while (info_text_next(&figures, &line)) {
        if (!info_line_starts_with(&line, row->prefix)) {
            continue;
        }
        const struct bytes value = text_item(line.value, row->metric.field);
        if (value.size > 0) {
            if (!has_heading) {
                write_metric_heading(out, &row->metric);
                has_heading = true;
            }
            buf_append_text(out, row->metric.name);
            buf_append_text(out, "{");
            write_label(out, row->label, label_of(row, &line));
            if (row->second_label != NULL) {
                buf_append_text(out, ",");
                write_label(out, row->second_label, text_item(line.value, row->second_label));
            }
            buf_append_text(out, "}");
            write_value(out, &row->metric, value);
        }
    }
}

static void write_flag(struct buf *out, const char *name, const char *help, bool value)
{
    write_heading(out, name, "gauge", help);
    buf_append_format(out, "%s %d\n", name, value);
}

/* A metric that is always 1, with these fields as its labels. */
static void write_identity(struct buf *out, const char *name, const char *const *fields,
                           struct bytes figures)
{
    write_heading(out, name, "gauge", "Describes the node in its labels.");
    buf_append_text(out, name);
    for (size_t i = 0; fields[i] != NULL; i++) {
        buf_append_text(out, i == 0 ? "{" : ",");
        write_label(out, fields[i], info_text_find(figures, fields[i]));
    }
    buf_append_text(out, "} 1\n");
}

static void write_state(struct buf *out, struct node *node, struct bytes figures)
{
    static const char *const redis_fields[] = {
        "redis_version", "redis_mode",       "role", "os", "run_id",
        "tcp_port",      "maxmemory_policy", NULL};
    static const char *const torc_fields[] = {"torc_version", "node_id", "cluster_name", "zone",
                                              NULL};
    write_identity(out, "redis_instance_info", redis_fields, figures);
    write_identity(out, "torc_node_info", torc_fields, figures);
    write_flag(out, "redis_up", "Always 1; a node that is down fails the scrape.", true);
    write_flag(out, "redis_cluster_state", "1 if every slot has a primary that is alive.",
               bytes_equal(info_text_find(figures, "cluster_state"), BYTES_LITERAL("ok")));
    write_flag(out, "torc_ready", "1 if /readyz answers 200.",
               readiness_look(&node->control->readiness));
}

/* `bound` is NULL unless the sample is a bucket. There may be thousands of these lines, and printf
 * would double the time of a scrape. */
static void write_histogram_sample(struct buf *out, const char *name, const char *command,
                                   const char *bound, uint64_t value)
{
    char digits[NUMBER_INT64_SIZE];
    buf_append_text(out, name);
    buf_append_text(out, "{cmd=\"");
    buf_append_text(out, command);
    if (bound != NULL) {
        buf_append_text(out, "\",le=\"");
        buf_append_text(out, bound);
    }
    buf_append_text(out, "\"} ");
    buf_append(out, digits, format_uint64(digits, value));
    buf_append_text(out, "\n");
}

static void write_histogram(struct buf *out, const char *command, const struct command_total *total)
{
    uint64_t calls = 0;
    size_t bucket = 0;
    for (uint64_t bound_us = 1; bound_us <= HISTOGRAM_BOUND_US_MAX; bound_us *= 2) {
        for (const size_t last = histogram_bucket(bound_us * 1000, LATENCY_SUB_BITS);
             bucket <= last; bucket++) {
            calls += total->latency[bucket];
        }
        char bound[NUMBER_INT64_SIZE] = "";
        format_uint64(bound, bound_us);
        write_histogram_sample(out, HISTOGRAM "_bucket", command, bound, calls);
    }
    for (; bucket < LATENCY_BUCKETS; bucket++) {
        calls += total->latency[bucket];
    }
    write_histogram_sample(out, HISTOGRAM "_bucket", command, "+Inf", calls);
    write_histogram_sample(out, HISTOGRAM "_sum", command, NULL, total->time_ns / 1000);
    write_histogram_sample(out, HISTOGRAM "_count", command, NULL, calls);
}

static void write_histograms(struct buf *out, struct node *node)
{
    struct command_total total;
    write_heading(out, HISTOGRAM, "histogram", "Execution time in microseconds, from samples.");
    for (size_t number = 0; number < COMMANDS_MAX; number++) {
        const struct command *command = info_find_used(node, number, &total);
        if (command != NULL) {
            write_histogram(out, command->name, &total);
        }
    }
}

void metrics_write(struct buf *out, struct node *node)
{
    struct buf text = {0};
    figures_write(&text, node, true);
    info_write_jobs(&text, node, NULL);
    info_write_links(&text, node, NULL);
    /* INFO omits an empty database, but a graph should show 0 and not a gap. */
    if (info_text_find(buf_bytes(&text), "db0").data == NULL) {
        buf_append_text(&text, "db0:keys=0,expires=0,avg_ttl=0\r\n");
    }
    const struct bytes figures = buf_bytes(&text);
    write_state(out, node, figures);
    for (const struct plain_metric *row = plain_metrics; row->name != NULL; row++) {
        write_plain(out, row, figures);
    }
    for (const struct labeled_metric *row = labeled_metrics; row->prefix != NULL; row++) {
        write_labeled(out, row, figures);
    }
    if (atomic_load_explicit(&node->config.latency_tracking, memory_order_relaxed) != 0) {
        write_histograms(out, node);
    }
    out->failed = out->failed || text.failed;
    buf_deinit(&text);
}
