#include "bench/torc_bench/comparison.h"

#include "base/error.h"
#include "base/text.h"
#include "bench/torc_bench/page.h"
#include "bench/torc_bench/printable.h"

#include <stdlib.h>
#include <string.h>

#define CELL_SIZE 64
#define WARNING_SIZE (2 * SAVED_RUN_NAME_SIZE + 4 * CELL_SIZE)
#define LABEL_WIDTH 22
#define NO_CELL "-"

/* ---- reading ---- */

int saved_run_init(struct saved_run *run, const char *name, struct bytes json,
                   char error[SAVED_RUN_ERROR_SIZE])
{
    json_error_t failure;
    *run = (struct saved_run){
        .json = json_loadb(json.size > 0 ? json.data : "", json.size, 0, &failure)};
    (void)printable_copy(run->name, sizeof(run->name), bytes_of(name));
    if (run->json == NULL) {
        (void)snprintf(error, SAVED_RUN_ERROR_SIZE, "it is no JSON, from line %d on", failure.line);
        return TORC_EINVAL;
    }
    if (!json_is_string(json_object_get(run->json, "torc_bench"))) {
        (void)snprintf(error, SAVED_RUN_ERROR_SIZE, "torc-bench --json has not written it");
        return TORC_EINVAL;
    }
    const json_t *charts = json_object_get(run->json, "charts");
    if (charts == NULL) {
        return TORC_OK;
    }
    run->series = malloc(sizeof(*run->series));
    if (run->series == NULL) {
        (void)snprintf(error, SAVED_RUN_ERROR_SIZE, "out of memory");
        return TORC_ENOMEM;
    }
    if (!series_from_json(run->series, charts)) {
        (void)snprintf(error, SAVED_RUN_ERROR_SIZE, "its field 'charts' is damaged");
        return TORC_EINVAL;
    }
    return TORC_OK;
}

void saved_run_deinit(struct saved_run *run)
{
    json_decref(run->json);
    free(run->series);
    *run = (struct saved_run){0};
}

/* ---- the rows ---- */

struct row {
    const char *label;
    /* Leaves the cell alone if the run has no such figure. */
    void (*write)(const struct row *row, const json_t *json, char cell[CELL_SIZE]);
    const char *path; /* of a field, such as "latency.GET.p50_us" */
    int decimals;
};

/* NULL if there is no such field. */
static const json_t *field_at(const json_t *json, const char *path)
{
    for (struct bytes rest = bytes_of(path); rest.size > 0;) {
        const struct bytes name = text_take_until(&rest, '.');
        char key[CELL_SIZE];
        (void)snprintf(key, sizeof(key), "%.*s", (int)name.size, name.data);
        json = json_object_get(json, key);
    }
    return json;
}

static void write_number(const struct row *row, const json_t *json, char cell[CELL_SIZE])
{
    const json_t *field = field_at(json, row->path);
    if (json_is_number(field)) {
        (void)snprintf(cell, CELL_SIZE, "%.*f", row->decimals, json_number_value(field));
    }
}

/* The JSON has 0 for a kind of operation that the run has not sent. */
static void write_latency(const struct row *row, const json_t *json, char cell[CELL_SIZE])
{
    if (json_number_value(field_at(json, row->path)) > 0) {
        write_number(row, json, cell);
    }
}

static void write_hit_ratio(const struct row *row, const json_t *json, char cell[CELL_SIZE])
{
    if (json_number_value(field_at(json, "hits")) + json_number_value(field_at(json, "misses")) >
        0) {
        write_number(row, json, cell);
    }
}

/* A count of --check, which some keys may have kept too low. */
static void write_finding(const struct row *row, const json_t *json, char cell[CELL_SIZE])
{
    const json_t *field = field_at(json, row->path);
    const bool is_partial = json_number_value(field_at(json, "check.missing_keys")) > 0 ||
                            json_number_value(field_at(json, "check.unread_keys")) > 0 ||
                            json_number_value(field_at(json, "check.unjudged_keys")) > 0;
    if (json_is_number(field)) {
        (void)snprintf(cell, CELL_SIZE, "%s%.0f", is_partial ? "at least " : "",
                       json_number_value(field));
    }
}

static const json_t *servers_of(const json_t *json)
{
    return json_object_get(json, "server_costs");
}

/* Of the first server that has told it. */
static void write_software(const struct row *row, const json_t *json, char cell[CELL_SIZE])
{
    (void)row;
    for (size_t i = 0; i < json_array_size(servers_of(json)); i++) {
        const json_t *server = json_array_get(servers_of(json), i);
        const char *software = json_string_value(json_object_get(server, "software"));
        const char *version = json_string_value(json_object_get(server, "version"));
        if (software != NULL && version != NULL) {
            char text[CELL_SIZE];
            (void)snprintf(text, sizeof(text), "%s %s", software, version);
            (void)printable_copy(cell, CELL_SIZE, bytes_of(text));
            return;
        }
    }
}

static void write_server_count(const struct row *row, const json_t *json, char cell[CELL_SIZE])
{
    (void)row;
    if (json_array_size(servers_of(json)) > 0) {
        (void)snprintf(cell, CELL_SIZE, "%zu", json_array_size(servers_of(json)));
    }
}

/* Only if each server was found, and has told its part. */
static void write_sum(const struct row *row, const json_t *json, char cell[CELL_SIZE])
{
    const size_t count = json_array_size(servers_of(json));
    double sum = 0;
    for (size_t i = 0; i < count; i++) {
        const json_t *part = json_object_get(json_array_get(servers_of(json), i), row->path);
        if (!json_is_number(part)) {
            return;
        }
        sum += json_number_value(part);
    }
    if (count > 0 && !json_is_true(json_object_get(json, "server_costs_incomplete"))) {
        (void)snprintf(cell, CELL_SIZE, "%.0f", sum);
    }
}

static const struct row rows[] = {
    {"software", write_software, NULL, 0},
    {"servers", write_server_count, NULL, 0},
    {"seconds", write_number, "seconds", 2},
    {"operations", write_number, "operations", 0},
    {"ops/s", write_number, "operations_per_second", 0},
    {"GET p50, us", write_latency, "latency.GET.p50_us", 1},
    {"GET p99, us", write_latency, "latency.GET.p99_us", 1},
    {"GET p99.9, us", write_latency, "latency.GET.p999_us", 1},
    {"GET max, us", write_latency, "latency.GET.max_us", 1},
    {"SET p50, us", write_latency, "latency.SET.p50_us", 1},
    {"SET p99, us", write_latency, "latency.SET.p99_us", 1},
    {"SET p99.9, us", write_latency, "latency.SET.p999_us", 1},
    {"SET max, us", write_latency, "latency.SET.max_us", 1},
    {"commands p50, us", write_latency, "latency.all.p50_us", 1},
    {"commands p99, us", write_latency, "latency.all.p99_us", 1},
    {"commands p99.9, us", write_latency, "latency.all.p999_us", 1},
    {"commands max, us", write_latency, "latency.all.max_us", 1},
    {"hit ratio", write_hit_ratio, "hit_ratio", 4},
    {"hit ratio by bytes", write_hit_ratio, "byte_hit_ratio", 4},
    {"errors", write_number, "failed", 0},
    {"never sent", write_number, "behind", 0},
    {"acknowledged writes", write_number, "check.acknowledged_writes", 0},
    {"lost writes", write_finding, "check.lost_writes", 0},
    {"stale reads", write_finding, "check.stale_reads", 0},
    {"missing keys", write_finding, "check.missing_keys", 0},
    {"unread keys", write_number, "check.unread_keys", 0},
    {"unjudged keys", write_number, "check.unjudged_keys", 0},
    {"longest write, ms", write_number, "check.longest_write_ms", 1},
    {"server CPU, ns per op", write_number, "server_cpu_ns_per_operation", 0},
    {"server resident, B", write_sum, "resident_bytes", 0},
    {"server memory, B", write_sum, "memory_bytes", 0},
    {"evicted keys", write_sum, "evicted_keys", 0},
};

#define ROW_COUNT (sizeof(rows) / sizeof(rows[0]))

static const char *cell_of(const struct row *row, const struct saved_run *run, char cell[CELL_SIZE])
{
    (void)snprintf(cell, CELL_SIZE, NO_CELL);
    row->write(row, run->json, cell);
    return cell;
}

static bool is_shown(const struct row *row, const struct comparison *comparison)
{
    char cell[CELL_SIZE];
    for (size_t i = 0; i < comparison->count; i++) {
        if (strcmp(cell_of(row, &comparison->runs[i], cell), NO_CELL) != 0) {
            return true;
        }
    }
    return false;
}

/* ---- the table for a terminal ---- */

/* In characters of UTF-8. */
static size_t width_of(const char *text)
{
    size_t width = 0;
    for (; *text != '\0'; text++) {
        width += ((unsigned char)*text & 0xc0) != 0x80;
    }
    return width;
}

static void print_cell(const struct saved_run *run, const char *text, FILE *out)
{
    char cell[CELL_SIZE];
    size_t width = width_of(run->name);
    for (size_t i = 0; i < ROW_COUNT; i++) {
        const size_t needed = width_of(cell_of(&rows[i], run, cell));
        width = needed > width ? needed : width;
    }
    (void)fprintf(out, "  %*s%s", (int)(width - width_of(text)), "", text);
}

void comparison_print(const struct comparison *comparison, FILE *out)
{
    char cell[CELL_SIZE];
    (void)fprintf(out, "%*s", LABEL_WIDTH, "");
    for (size_t i = 0; i < comparison->count; i++) {
        print_cell(&comparison->runs[i], comparison->runs[i].name, out);
    }
    (void)fputc('\n', out);
    for (const struct row *row = rows; row < rows + ROW_COUNT; row++) {
        if (!is_shown(row, comparison)) {
            continue;
        }
        (void)fprintf(out, "%-*s", LABEL_WIDTH, row->label);
        for (size_t i = 0; i < comparison->count; i++) {
            print_cell(&comparison->runs[i], cell_of(row, &comparison->runs[i], cell), out);
        }
        (void)fputc('\n', out);
    }
}

/* ---- differences of the loads ---- */

typedef void warning_printer(const char *text, FILE *out);

static json_t *options_of(const struct saved_run *run)
{
    return json_object_get(run->json, "options");
}

/* An older release has recorded fewer options, so an absent one says nothing. */
static bool has_all_options(const struct saved_run *run)
{
    return json_object_get(options_of(run), "load") != NULL;
}

static const char *describe(const json_t *value, char out[CELL_SIZE])
{
    char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_ENSURE_ASCII | JSON_REAL_PRECISION(10));
    (void)snprintf(out, CELL_SIZE, "%.*s%s", CELL_SIZE - 4, text != NULL ? text : "none",
                   text != NULL && strlen(text) > CELL_SIZE - 4 ? "..." : "");
    free(text);
    return out;
}

/* Two runs, and where their differences go. */
struct pair {
    const struct saved_run *first, *second;
    warning_printer *print;
    FILE *out;
};

static void warn_if_different(const struct pair *pair, const char *option)
{
    const json_t *first = json_object_get(options_of(pair->first), option);
    const json_t *second = json_object_get(options_of(pair->second), option);
    const bool is_unknown = (first == NULL && !has_all_options(pair->first)) ||
                            (second == NULL && !has_all_options(pair->second));
    const bool names_servers = strcmp(option, "servers") == 0 || strcmp(option, "sentinel") == 0;
    if (is_unknown || names_servers || json_equal(first, second)) {
        return;
    }
    char name[CELL_SIZE];
    char values[2][CELL_SIZE];
    char text[WARNING_SIZE];
    (void)printable_copy(name, sizeof(name), bytes_of(option));
    (void)snprintf(text, sizeof(text), "the loads differ: %s is %s in %s, but %s in %s", name,
                   describe(first, values[0]), pair->first->name, describe(second, values[1]),
                   pair->second->name);
    pair->print(text, pair->out);
}

static void warn_of_differences(const struct comparison *comparison, warning_printer *print,
                                FILE *out)
{
    /* If a run has all options, it is the measure of the others. */
    struct pair pair = {.first = &comparison->runs[0], .print = print, .out = out};
    for (size_t i = 1; i < comparison->count && !has_all_options(pair.first); i++) {
        if (has_all_options(&comparison->runs[i])) {
            pair.first = &comparison->runs[i];
        }
    }
    for (size_t i = 0; i < comparison->count; i++) {
        const char *option = NULL;
        const json_t *value = NULL;
        pair.second = &comparison->runs[i];
        json_object_foreach(options_of(pair.first), option, value)
        {
            warn_if_different(&pair, option);
        }
        json_object_foreach(options_of(pair.second), option, value)
        {
            if (json_object_get(options_of(pair.first), option) == NULL) {
                warn_if_different(&pair, option);
            }
        }
    }
}

static void print_warning_line(const char *text, FILE *out)
{
    (void)fprintf(out, "torc-bench: warning: %s\n", text);
}

void comparison_warn(const struct comparison *comparison, FILE *out)
{
    warn_of_differences(comparison, print_warning_line, out);
}

/* ---- the page ---- */

static void print_warning_paragraph(const char *text, FILE *out)
{
    (void)fputs("<p class='warning'>Warning: ", out);
    page_print_text(text, out);
    (void)fputs("</p>\n", out);
}

static void print_element(const char *element, const char *text, FILE *out)
{
    (void)fprintf(out, "<%s>", element);
    page_print_text(text, out);
    (void)fprintf(out, "</%s>", element);
}

static void print_html_table(const struct comparison *comparison, FILE *out)
{
    char cell[CELL_SIZE];
    (void)fputs("<section><table><thead><tr><th></th>", out);
    for (size_t i = 0; i < comparison->count; i++) {
        print_element("th", comparison->runs[i].name, out);
    }
    (void)fputs("</tr></thead>\n<tbody>\n", out);
    for (const struct row *row = rows; row < rows + ROW_COUNT; row++) {
        if (!is_shown(row, comparison)) {
            continue;
        }
        (void)fputs("<tr>", out);
        print_element("th", row->label, out);
        for (size_t i = 0; i < comparison->count; i++) {
            print_element("td", cell_of(row, &comparison->runs[i], cell), out);
        }
        (void)fputs("</tr>\n", out);
    }
    (void)fputs("</tbody></table></section>\n", out);
}

/* Gives the chart a line for each run that fits, and names the others. Returns how many fit. */
static size_t choose_lines(const struct comparison *comparison, struct chart *chart, FILE *out)
{
    size_t count = 0;
    for (size_t i = 0; i < comparison->count; i++) {
        const struct saved_run *run = &comparison->runs[i];
        if (run->series != NULL && count < CHART_LINES_MAX) {
            chart->lines[count++] = (struct chart_line){.name = run->name, .series = run->series};
            continue;
        }
        (void)fputs("<p>", out);
        page_print_text(run->name, out);
        (void)fprintf(out, " is only in the table: %s.</p>\n",
                      run->series == NULL ? "it has no data for charts"
                                          : "a chart shows four runs");
    }
    return count;
}

static void print_charts(const struct comparison *comparison, FILE *out)
{
    static const struct {
        const char *id;
        const char *title;
        enum chart_unit unit;
        enum figure figure;
    } kinds[] = {
        {"throughput", "Operations a second", CHART_RATE, FIGURE_THROUGHPUT},
        {"p50", "Latency, p50", CHART_LATENCY, FIGURE_P50},
        {"p99", "Latency, p99", CHART_LATENCY, FIGURE_P99},
        {"hits", "Hits", CHART_RATIO, FIGURE_HITS},
        {"failures", "Failures a second", CHART_RATE, FIGURE_FAILURES},
    };
    struct chart chart = {0};
    const size_t line_count = choose_lines(comparison, &chart, out);
    for (size_t i = 0; line_count > 0 && i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        chart.id = kinds[i].id;
        chart.title = kinds[i].title;
        chart.unit = kinds[i].unit;
        for (size_t line = 0; line < line_count; line++) {
            chart.lines[line].figure = kinds[i].figure;
        }
        chart_print(&chart, out);
    }
}

void comparison_html(const struct comparison *comparison, FILE *out)
{
    page_begin(out);
    (void)fputs("<title>torc-bench compare</title>\n<h1>torc-bench compare</h1>\n", out);
    warn_of_differences(comparison, print_warning_paragraph, out);
    print_html_table(comparison, out);
    (void)fputs("<div class='runs'>\n", out);
    print_charts(comparison, out);
    (void)fputs("</div>\n", out);
    page_end(comparison->version, out);
}
