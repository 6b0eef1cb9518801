#include "bench/torc_bench/report.h"

#include <jansson.h>
#include <math.h>

/* Values are moved into the object; jansson passes a NULL from a failed constructor on as an error,
 * which `failed` gathers, so that only the end has to look. */
struct writer {
    json_t *object;
    bool failed;
};

static struct writer writer_begin(void)
{
    json_t *object = json_object();
    return (struct writer){object, object == NULL};
}

static void put(struct writer *writer, const char *name, json_t *value)
{
    if (json_object_set_new(writer->object, name, value) != 0) {
        writer->failed = true;
    }
}

static void put_whole(struct writer *writer, const char *name, uint64_t value)
{
    put(writer, name, json_integer((json_int_t)value));
}

static void put_real(struct writer *writer, const char *name, double value)
{
    put(writer, name, json_real(value));
}

/* For a writer of an array. */
static void append(struct writer *writer, json_t *value)
{
    if (json_array_append_new(writer->object, value) != 0) {
        writer->failed = true;
    }
}

static json_t *writer_end(struct writer *writer)
{
    if (writer->failed) {
        json_decref(writer->object);
        return NULL;
    }
    return writer->object;
}

/* A path or a command may have any bytes, but JSON cannot. */
static json_t *text_json(const char *text)
{
    json_t *json = json_string(text);
    return json != NULL ? json : json_string("(not UTF-8)");
}

/* NULL is left out. */
static void put_text(struct writer *writer, const char *name, const char *text)
{
    if (text != NULL) {
        put(writer, name, text_json(text));
    }
}

static json_t *rate_steps_json(const struct schedule *schedule)
{
    struct writer steps = {.object = json_array()};
    for (size_t i = 0; i < schedule->count; i++) {
        struct writer writer = writer_begin();
        put_real(&writer, "rate", schedule->steps[i].rate);
        if (i + 1 < schedule->count) {
            put_real(&writer, "seconds", schedule->steps[i].seconds);
        }
        append(&steps, writer_end(&writer));
    }
    return writer_end(&steps);
}

static json_t *commands_json(const struct bench_options *options)
{
    struct writer commands = {.object = json_array()};
    for (size_t i = 0; i < options->command_count; i++) {
        struct writer writer = writer_begin();
        if (options->commands[i].weight > 0) {
            put_whole(&writer, "weight", options->commands[i].weight);
        }
        put_text(&writer, "command", options->commands[i].text);
        append(&commands, writer_end(&writer));
    }
    return writer_end(&commands);
}

static void put_value_options(struct writer *writer, const struct report *report)
{
    const struct bench_options *options = report->options;
    put_whole(writer, "value_bytes", report->mean_size);
    if (options->sizes.min < options->sizes.max) {
        put_whole(writer, "value_bytes_min", options->sizes.min);
        put_whole(writer, "value_bytes_max", options->sizes.max);
    }
    if (options->sizes.median > 0) {
        put_whole(writer, "value_bytes_median", options->sizes.median);
        put_real(writer, "value_sigma", options->sizes.sigma);
    }
    put_text(writer, "values", options->values_path);
    put_whole(writer, "ttl_min_s", options->ttl.min_s);
    put_whole(writer, "ttl_max_s", options->ttl.max_s);
}

static void put_request_options(struct writer *writer, const struct report *report)
{
    const struct bench_options *options = report->options;
    put_text(writer, "key_prefix", options->key_prefix);
    if (options->trace_path != NULL) {
        put_text(writer, "trace", options->trace_path);
        put_whole(writer, "trace_requests", report->trace_requests);
        put_text(writer, "trace_column", options->trace_columns.key);
        put_text(writer, "trace_sizes", options->trace_columns.size);
        return;
    }
    put_whole(writer, "keys", options->keys);
    if (options->command_count == 0) {
        put_whole(writer, "ratio_set", options->ratio_set);
        put_whole(writer, "ratio_get", options->ratio_get);
    } else {
        put(writer, "commands", commands_json(options));
    }
    put_real(writer, "zipf_exponent", options->zipf_exponent);
}

/* `compare` warns if runs differ in any of these but the servers and their master's name. */
static json_t *options_json(const struct report *report)
{
    const struct bench_options *options = report->options;
    struct writer writer = writer_begin();
    json_t *servers = json_array();
    for (size_t i = 0; i < options->seeds.count; i++) {
        char text[ADDRESS_TEXT_SIZE];
        address_format(&options->seeds.items[i], text);
        if (json_array_append_new(servers, json_string(text)) != 0) {
            writer.failed = true;
        }
    }
    put(&writer, "servers", servers);
    put(&writer, "mode", json_string(options->mode == MODE_DIRECT ? "direct" : "any"));
    put_text(&writer, "sentinel", options->sentinel);
    put_whole(&writer, "clients", options->clients);
    put_whole(&writer, "threads", options->threads);
    put_whole(&writer, "pipeline", options->pipeline);
    put(&writer, "memcached", json_boolean(options->memcached));
    put(&writer, "tls", json_boolean(report->uses_tls));
    put_value_options(&writer, report);
    put_request_options(&writer, report);
    put(&writer, "load", json_boolean(report->loads));
    put(&writer, "fill_misses", json_boolean(options->fill_misses));
    put(&writer, "verify", json_boolean(options->verify));
    put(&writer, "check", json_boolean(options->check));
    put(&writer, "audit", json_boolean(options->audit));
    put_real(&writer, "rate", options->rate);
    if (options->schedule.count > 1) {
        put(&writer, "rate_steps", rate_steps_json(&options->schedule));
    }
    put_whole(&writer, "timeout_ms", options->timeout_ms);
    put_real(&writer, "seconds", options->seconds);
    put_whole(&writer, "requests", options->requests);
    put_real(&writer, "warmup_seconds", options->warmup.seconds);
    put_whole(&writer, "warmup_requests", options->warmup.requests);
    put_whole(&writer, "seed", options->seed);
    return writer_end(&writer);
}

static json_t *latency_json(const struct histogram *latency, uint64_t unsent)
{
    struct writer writer = writer_begin();
    put_whole(&writer, "operations", latency->count - unsent);
    put_real(&writer, "mean_us", latency_mean_ns(latency) / 1e3);
    put_real(&writer, "min_us", latency->count > 0 ? (double)latency->min / 1e3 : 0.0);
    put_real(&writer, "p50_us", (double)histogram_quantile(latency, 0.5) / 1e3);
    put_real(&writer, "p90_us", (double)histogram_quantile(latency, 0.9) / 1e3);
    put_real(&writer, "p99_us", (double)histogram_quantile(latency, 0.99) / 1e3);
    put_real(&writer, "p999_us", (double)histogram_quantile(latency, 0.999) / 1e3);
    put_real(&writer, "p9999_us", (double)histogram_quantile(latency, 0.9999) / 1e3);
    put_real(&writer, "max_us", (double)latency->max / 1e3);
    return writer_end(&writer);
}

static json_t *errors_json(const struct stats *stats)
{
    struct writer writer = writer_begin();
    for (size_t i = 0; i < stats->error_kind_count; i++) {
        put_whole(&writer, stats->errors[i].name, stats->errors[i].count);
    }
    return writer_end(&writer);
}

static json_t *timeline_json(const struct timeline *timeline)
{
    struct writer seconds = {.object = json_array()};
    for (size_t second = 0; second < timeline_seconds(timeline); second++) {
        const struct tally tally = timeline_at(timeline, second);
        struct writer writer = writer_begin();
        put_whole(&writer, "sent", tally.sent);
        put_whole(&writer, "in_time", tally.in_time);
        append(&seconds, writer_end(&writer));
    }
    return writer_end(&seconds);
}

static json_t *entry_json(const struct mix_entry *entry, const struct entry_stats *stats)
{
    struct writer commands = {.object = json_array()};
    for (size_t i = 0; i < entry->command_count; i++) {
        append(&commands, text_json(entry->commands[i].text));
    }
    struct writer writer = writer_begin();
    put(&writer, "commands", writer_end(&commands));
    put_whole(&writer, "weight", entry->weight);
    put_whole(&writer, "aborted", stats->aborted);
    put_whole(&writer, "failed", stats->failed);
    put(&writer, "latency", latency_json(&stats->latency, stats->unsent));
    return writer_end(&writer);
}

static json_t *mix_json(const struct report *report)
{
    struct writer entries = {.object = json_array()};
    for (size_t i = 0; i < report->mix->entry_count; i++) {
        append(&entries, entry_json(&report->mix->entries[i], &report->entries[i]));
    }
    return writer_end(&entries);
}

static json_t *fault_json(const struct report *report, const struct ledger_fault *fault)
{
    if (fault->acknowledged == 0) {
        return json_null();
    }
    char key[DATASET_KEY_SIZE_MAX + 1];
    key[dataset_key(report->dataset, fault->sighting.key, key).size] = '\0';
    struct writer writer = writer_begin();
    put_text(&writer, "key", key);
    put_whole(&writer, "acknowledged", fault->acknowledged);
    put_whole(&writer, "found", fault->sighting.found);
    put_real(&writer, "seconds", report_seconds_of(report, fault));
    return writer_end(&writer);
}

static json_t *check_json(const struct report *report)
{
    const struct ledger_counts *checked = report->checked;
    struct writer writer = writer_begin();
    put_whole(&writer, "acknowledged_writes", checked->acknowledged_writes);
    put_whole(&writer, "lost_writes", checked->lost_writes);
    put_whole(&writer, "stale_reads", checked->stale_reads);
    put_whole(&writer, "missing_keys", checked->missing_keys);
    put_whole(&writer, "unread_keys", checked->unread_keys);
    put_whole(&writer, "unjudged_keys", checked->unjudged_keys);
    put_real(&writer, "longest_write_ms", (double)checked->longest_write_ns / 1e6);
    put(&writer, "first_lost_write", fault_json(report, &checked->first_lost_write));
    put(&writer, "first_stale_read", fault_json(report, &checked->first_stale_read));
    return writer_end(&writer);
}

/* Leaves out what the server has not told. */
static json_t *cost_json(const struct server *server)
{
    const struct cost cost = server_cost(server);
    char address[ADDRESS_TEXT_SIZE];
    address_format(&server->address, address);
    struct writer writer = writer_begin();
    put_text(&writer, "address", address);
    if (cost.software[0] != '\0') {
        put_text(&writer, "software", cost.software);
        put_text(&writer, "version", cost.version);
    }
    if (!isnan(cost.cpu_seconds)) {
        put_real(&writer, "cpu_seconds", cost.cpu_seconds);
    }
    if (!isnan(cost.resident_bytes)) {
        put_whole(&writer, "resident_bytes", (uint64_t)cost.resident_bytes);
    }
    if (!isnan(cost.memory_bytes)) {
        put_whole(&writer, "memory_bytes", (uint64_t)cost.memory_bytes);
    }
    if (!isnan(cost.evicted_keys)) {
        put_whole(&writer, "evicted_keys", (uint64_t)cost.evicted_keys);
    }
    return writer_end(&writer);
}

static void put_costs(struct writer *writer, const struct report *report)
{
    struct writer servers = {.object = json_array()};
    for (size_t i = 0; i < report->costs->count; i++) {
        if (!report->costs->servers[i].is_alias) {
            append(&servers, cost_json(&report->costs->servers[i]));
        }
    }
    put(writer, "server_costs", writer_end(&servers));
    put(writer, "server_costs_incomplete", json_boolean(report->costs->is_incomplete));
    const double cpu_ns = report_server_cpu_ns_per_operation(report);
    if (!isnan(cpu_ns)) {
        put_real(writer, "server_cpu_ns_per_operation", cpu_ns);
    }
}

json_t *report_json(const struct report *report)
{
    const struct stats *stats = report->stats;
    uint64_t operations = stats_operations(stats);
    double seconds = (double)report->elapsed_ns / 1e9;
    double per_operation = operations > 0 ? 1.0 / (double)operations : 0.0;
    struct writer writer = writer_begin();
    put(&writer, "torc_bench", json_string(report->version));
    put(&writer, "options", options_json(report));
    put_whole(&writer, "servers_used", report->servers);
    put(&writer, "interrupted", json_boolean(report->interrupted));
    put_real(&writer, "seconds", seconds);
    put_whole(&writer, "operations", operations);
    put_real(&writer, "operations_per_second", seconds > 0.0 ? (double)operations / seconds : 0.0);
    put_whole(&writer, "loaded", stats->loaded);
    put_real(&writer, "load_seconds", (double)report->load_ns / 1e9);
    put_whole(&writer, "warmup_operations", stats->warmed);
    put_whole(&writer, "hits", stats->reads.hits);
    put_whole(&writer, "misses", stats->reads.misses);
    put_real(&writer, "hit_ratio", stats_hit_ratio(stats));
    put_whole(&writer, "hit_bytes", stats->reads.hit_bytes);
    put_whole(&writer, "miss_bytes", stats->reads.miss_bytes);
    put_real(&writer, "byte_hit_ratio", stats_byte_hit_ratio(stats));
    put_whole(&writer, "verified", stats->verified);
    put_whole(&writer, "bytes_in", stats->bytes_in);
    put_whole(&writer, "bytes_out", stats->bytes_out);
    put_whole(&writer, "aborted", stats->aborted);
    put_whole(&writer, "failed", stats->failed);
    put(&writer, "errors", errors_json(stats));
    put(&writer, "first_error", json_string(stats->first_error));
    put_whole(&writer, "moved", stats->moved);
    put_whole(&writer, "asked", stats->asked);
    put_whole(&writer, "reconnects", stats->reconnects);
    put_whole(&writer, "behind", stats_unsent(stats));
    put_real(&writer, "cpu_user_ns_per_operation", (double)report->cpu_user_ns * per_operation);
    put_real(&writer, "cpu_system_ns_per_operation", (double)report->cpu_system_ns * per_operation);
    if (report->checked != NULL) {
        put(&writer, "check", check_json(report));
    }
    if (report->costs != NULL) {
        put_costs(&writer, report);
    }
    struct writer latency = writer_begin();
    for (int kind = 0; kind < OPERATION_KIND_COUNT; kind++) {
        put(&latency, operation_kind_name((enum operation_kind)kind),
            latency_json(&stats->latency[kind], stats->unsent[kind]));
    }
    put(&writer, "latency", writer_end(&latency));
    if (report->entries != NULL) {
        put(&writer, "mix", mix_json(report));
    }
    if (report->options->timeout_ms > 0) {
        put(&writer, "timeline", timeline_json(report->timeline));
    }
    if (report->series != NULL) {
        put(&writer, "charts", series_json(report->series));
    }
    return writer_end(&writer);
}
