#include "bench/torc_bench/stats.h"

#include <stdlib.h>
#include <string.h>

static const char other_name[] = "(other)";

void stats_init(struct stats *stats)
{
    memset(stats, 0, sizeof(*stats));
    for (size_t i = 0; i < OPERATION_KIND_COUNT; i++) {
        histogram_init(&stats->latency[i]);
    }
}

/* The entry of that name, made if new. The last entry takes whatever finds no place of its own. */
static struct error_count *error_entry(struct stats *stats, const char *name, size_t size)
{
    if (size > ERROR_NAME_SIZE_MAX) {
        size = ERROR_NAME_SIZE_MAX;
    }
    for (size_t i = 0; i < stats->error_kind_count; i++) {
        struct error_count *entry = &stats->errors[i];
        if (strlen(entry->name) == size && memcmp(entry->name, name, size) == 0) {
            return entry;
        }
    }
    if (stats->error_kind_count == ERROR_KINDS_MAX) {
        return &stats->errors[ERROR_KINDS_MAX - 1];
    }
    struct error_count *entry = &stats->errors[stats->error_kind_count++];
    if (stats->error_kind_count == ERROR_KINDS_MAX) {
        name = other_name;
        size = sizeof(other_name) - 1;
    }
    memcpy(entry->name, name, size);
    entry->name[size] = '\0';
    return entry;
}

void stats_error(struct stats *stats, const char *text, uint64_t now_ns)
{
    /* What a server puts into an error ends on a terminal and in JSON: printable ASCII only. */
    char clean[ERROR_TEXT_SIZE_MAX + 1];
    size_t length = 0;
    for (; length < ERROR_TEXT_SIZE_MAX && text[length] != '\0'; length++) {
        clean[length] = text[length] >= ' ' && text[length] <= '~' ? text[length] : '?';
    }
    clean[length] = '\0';
    size_t size = clean[0] == '(' ? strcspn(clean, ":") : strcspn(clean, " ");
    error_entry(stats, clean, size)->count++;
    stats->failed++;
    if (stats->first_error[0] == '\0') {
        memcpy(stats->first_error, clean, sizeof(clean));
        stats->first_error_ns = now_ns;
    }
}

static void merge_errors(struct stats *into, const struct stats *from)
{
    for (size_t i = 0; i < from->error_kind_count; i++) {
        const struct error_count *entry = &from->errors[i];
        error_entry(into, entry->name, strlen(entry->name))->count += entry->count;
    }
    if (from->first_error[0] != '\0' &&
        (into->first_error[0] == '\0' || from->first_error_ns < into->first_error_ns)) {
        memcpy(into->first_error, from->first_error, sizeof(into->first_error));
        into->first_error_ns = from->first_error_ns;
    }
}

void stats_merge(struct stats *into, const struct stats *from)
{
    for (size_t i = 0; i < OPERATION_KIND_COUNT; i++) {
        histogram_merge(&into->latency[i], &from->latency[i]);
        into->unsent[i] += from->unsent[i];
    }
    read_counts_add(&into->reads, from->reads);
    into->verified += from->verified;
    into->failed += from->failed;
    into->aborted += from->aborted;
    into->loaded += from->loaded;
    into->warmed += from->warmed;
    into->retried += from->retried;
    into->moved += from->moved;
    into->asked += from->asked;
    into->reconnects += from->reconnects;
    into->bytes_in += from->bytes_in;
    into->bytes_out += from->bytes_out;
    merge_errors(into, from);
}

void stats_drop_measurements(struct stats *stats)
{
    stats->warmed += stats_operations(stats);
    for (size_t i = 0; i < OPERATION_KIND_COUNT; i++) {
        histogram_init(&stats->latency[i]);
        stats->unsent[i] = 0;
    }
    stats->reads = (struct read_counts){0};
    stats->verified = 0;
    stats->aborted = 0;
    stats->bytes_in = 0;
    stats->bytes_out = 0;
}

uint64_t stats_operations(const struct stats *stats)
{
    uint64_t count = 0;
    for (size_t i = 0; i < OPERATION_KIND_COUNT; i++) {
        count += stats->latency[i].count - stats->unsent[i];
    }
    return count;
}

uint64_t stats_unsent(const struct stats *stats)
{
    uint64_t count = 0;
    for (size_t i = 0; i < OPERATION_KIND_COUNT; i++) {
        count += stats->unsent[i];
    }
    return count;
}

uint64_t stats_quantile(const struct stats *stats, double quantile, struct histogram *scratch)
{
    histogram_init(scratch);
    for (size_t i = 0; i < OPERATION_KIND_COUNT; i++) {
        histogram_merge(scratch, &stats->latency[i]);
    }
    return histogram_quantile(scratch, quantile);
}

double stats_hit_ratio(const struct stats *stats)
{
    uint64_t gets = stats->reads.hits + stats->reads.misses;
    return gets > 0 ? (double)stats->reads.hits / (double)gets : 0.0;
}

double stats_byte_hit_ratio(const struct stats *stats)
{
    uint64_t bytes = stats->reads.hit_bytes + stats->reads.miss_bytes;
    return bytes > 0 ? (double)stats->reads.hit_bytes / (double)bytes : 0.0;
}

double latency_mean_ns(const struct histogram *latency)
{
    if (latency->max == 0 || latency->count <= UINT64_MAX / latency->max) {
        return histogram_mean(latency);
    }
    /* A rate far above the server's leaves billions of operations that have waited for seconds. */
    double sum = 0;
    for (size_t i = 0; i < HISTOGRAM_BUCKETS; i++) {
        sum += (double)latency->buckets[i] * (double)histogram_bucket_top(i, HISTOGRAM_SUB_BITS);
    }
    return sum / (double)latency->count;
}

const char *operation_kind_name(enum operation_kind kind)
{
    return kind == OPERATION_GET ? "GET" : kind == OPERATION_SET ? "SET" : "all";
}

struct entry_stats *entry_stats_create(size_t count)
{
    struct entry_stats *entries = calloc(count, sizeof(*entries));
    for (size_t i = 0; entries != NULL && i < count; i++) {
        histogram_init(&entries[i].latency);
    }
    return entries;
}
