#include "bench/torc_bench/trace.h"

#include "base/error.h"
#include "base/expander.h"
#include "base/min_max.h"
#include "base/text.h"
#include "base/whole_file.h"
#include "bench/torc_bench/trace_csv.h"
#include "bench/torc_bench/trace_monitor.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define CAPACITY_MIN 1024

#define IS_RDB "it is an RDB file, which has keys but no requests; torc-ring import loads it"
#define IS_RESP "it has commands in RESP, as an append-only file does; record MONITOR instead"
#define IS_JSON "it is JSON; write its keys to a file, one a line"
#define IS_PAGE "it is a web page or XML; was the download successful?"

/* Files that are given by mistake, by how they begin. No list of keys begins so. */
static const struct {
    const char *beginning;
    const char *reason;
} other_files[] = {
    {"REDIS00", IS_RDB},
    {"VALKEY0", IS_RDB},
    {"*1\n$", IS_RESP},
    {"*2\n$", IS_RESP},
    {"*3\n$", IS_RESP},
    {"{\"", IS_JSON},
    {"{\n", IS_JSON},
    {"[{", IS_JSON},
    {"[\"", IS_JSON},
    {"[\n", IS_JSON},
    {"<!DOCTYPE", IS_PAGE},
    {"<!doctype", IS_PAGE},
    {"<html", IS_PAGE},
    {"<?xml", IS_PAGE},
    {"version https://git-lfs", "it only points to a file in Git LFS; run git lfs pull"},
    {"1) \"", "it is a numbered reply of redis-cli; save that with --raw"},
};

static int read_plain(struct buf *text, const char *path, char error[TRACE_ERROR_SIZE])
{
    const int result = whole_file_read(path, SIZE_MAX, text);
    if (result != TORC_OK) {
        (void)snprintf(error, TRACE_ERROR_SIZE, "cannot read trace '%s': %s", path,
                       result == TORC_ENOMEM ? torc_strerror(result) : strerror(errno));
    }
    return result == TORC_ENOTFOUND ? TORC_EIO : result;
}

/* A file in memory with these bytes, to be read from its start. Negative: errno says why. */
static int open_copy(const struct buf *text)
{
    int fd = memfd_create("trace", MFD_CLOEXEC);
    for (size_t done = 0; fd >= 0 && done < buf_size(text);) {
        const ssize_t size = pwrite(fd, buf_head(text) + done, buf_size(text) - done, (off_t)done);
        if (size > 0) {
            done += (size_t)size;
        } else if (errno != EINTR) {
            (void)close(fd);
            fd = -1;
        }
    }
    return fd;
}

/* Runs the format's program on `input`, and appends what it writes. */
static int run_program(struct buf *out, const struct compression *format, int input,
                       const char *path, char error[TRACE_ERROR_SIZE])
{
    struct expander expander;
    if (input < 0) {
        (void)snprintf(error, TRACE_ERROR_SIZE, "cannot expand trace '%s': %s", path,
                       strerror(errno));
        return TORC_EIO;
    }
    if (expander_start(&expander, format, input) != TORC_OK) {
        (void)snprintf(error, TRACE_ERROR_SIZE,
                       "trace '%s' needs the program %s (package %s) to be read, and it cannot be "
                       "started: %s",
                       path, format->program, format->package, strerror(errno));
        return TORC_EIO;
    }
    int result = whole_file_read_fd(expander.output, SIZE_MAX, out);
    if (!expander_stop(&expander) && result == TORC_OK) {
        result = TORC_EIO;
    }
    if (result != TORC_OK) {
        (void)snprintf(error, TRACE_ERROR_SIZE, "%s could not read trace '%s'", format->program,
                       path);
    }
    return result;
}

/* Replaces compressed text by what it stands for. */
static int expand(struct buf *text, const char *path, char error[TRACE_ERROR_SIZE])
{
    const struct compression *format = compression_of(buf_bytes(text));
    if (format == NULL) {
        return TORC_OK;
    }
    struct buf expanded = {0};
    const int input = open_copy(text);
    const int result = run_program(&expanded, format, input, path, error);
    if (input >= 0) {
        (void)close(input);
    }
    buf_deinit(text);
    *text = expanded;
    return result;
}

/* False for what is compressed in another way, or is no list of keys at all: its control characters
 * would be replayed as keys. */
static bool is_text(const struct buf *text)
{
    const char *bytes = buf_head(text);
    for (size_t i = 0; i < buf_size(text); i++) {
        const unsigned char byte = (unsigned char)bytes[i];
        if (byte < ' ' && byte != '\n' && byte != '\r' && byte != '\t') {
            return false;
        }
    }
    return true;
}

/* Why the file is plainly no trace; NULL if it may be one. */
static const char *name_other_file(const struct buf *text)
{
    const struct bytes start = text_trim(buf_bytes(text));
    for (size_t i = 0; i < sizeof(other_files) / sizeof(other_files[0]); i++) {
        if (bytes_begin_with(start, bytes_of(other_files[i].beginning))) {
            return other_files[i].reason;
        }
    }
    return NULL;
}

static bool grow(size_t **items, size_t capacity)
{
    size_t *grown = realloc(*items, capacity * sizeof(**items));
    *items = grown != NULL ? grown : *items;
    return grown != NULL;
}

int trace_add_key(struct trace *trace, size_t start, size_t size)
{
    if (size > TRACE_KEY_SIZE_MAX) {
        return TORC_ETOOBIG;
    }
    if (trace->count == trace->capacity) {
        const size_t capacity = trace->capacity == 0 ? CAPACITY_MIN : 2 * trace->capacity;
        if (!grow(&trace->starts, capacity) || !grow(&trace->sizes, capacity)) {
            return TORC_ENOMEM;
        }
        trace->capacity = capacity;
    }
    trace->starts[trace->count] = start;
    trace->sizes[trace->count++] = size;
    return TORC_OK;
}

int trace_index(struct trace *trace)
{
    int result = TORC_OK;
    size_t line = 0;
    for (struct bytes rest = buf_bytes(&trace->text); rest.size > 0 && result == TORC_OK; line++) {
        const struct bytes key = text_trim(text_take_line(&rest));
        if (key.size > 0) {
            result = trace_add_key(trace, (size_t)(key.data - trace->text.data), key.size);
        }
    }
    if (result == TORC_ETOOBIG) {
        trace->wrong_line = line;
    }
    return result == TORC_OK && trace->count == 0 ? TORC_EINVAL : result;
}

/* Finds the keys in the file. *reason is set unless the error says enough. */
static int find_keys(struct trace *trace, const char *path, struct trace_columns columns,
                     const char **reason)
{
    const char *column = columns.key;
    int result = text_decode(&trace->text);
    if (result == TORC_ENOMEM) {
        return result;
    }
    *reason = name_other_file(&trace->text);
    if (*reason == NULL && (result != TORC_OK || !is_text(&trace->text))) {
        *reason = "it is no text, and not compressed by gzip, zstd, xz, bzip2 or lz4";
    }
    if (*reason != NULL) {
        return TORC_EINVAL;
    }
    const bool is_monitor = trace_monitor_is_likely(buf_bytes(&trace->text));
    if (is_monitor ? column != NULL : column == NULL && trace_csv_is_likely(&trace->text, path)) {
        *reason = is_monitor
                      ? "it is the output of MONITOR, and has no columns: omit --trace-column"
                      : "it has columns; name the one with the keys: --trace-column";
        return TORC_EINVAL;
    }
    if (column != NULL && (result = trace_csv_keys(trace, columns, reason)) != TORC_OK) {
        return result;
    }
    trace->may_have_columns = !is_monitor && column == NULL && trace_csv_is_possible(&trace->text);
    result = is_monitor ? trace_monitor_keys(trace) : trace_index(trace);
    *reason = result == TORC_ETOOBIG  ? TRACE_KEY_TOO_LONG
              : result != TORC_EINVAL ? NULL
              : is_monitor ? "it is the output of MONITOR, but has no GET, GETEX or MGET as "
                             "`redis-cli monitor` writes them"
                           : "there is no key in it";
    return result;
}

static int compare_keys(const struct trace *trace, size_t a, size_t b)
{
    return bytes_compare(trace_key(trace, a), trace_key(trace, b));
}

static int compare_requests(const void *a, const void *b, void *trace)
{
    const size_t first = *(const size_t *)a;
    const size_t second = *(const size_t *)b;
    const int order = compare_keys(trace, first, second);
    return order != 0 ? order : (first > second) - (first < second);
}

/* Calls `change` for each key, with the indexes of its requests in their order. */
static int change_sizes(struct trace *trace,
                        void (*change)(uint32_t *sizes, const size_t *requests, size_t count))
{
    uint32_t *sizes = (uint32_t *)buf_head(&trace->value_sizes);
    if (sizes == NULL) {
        return TORC_OK;
    }
    size_t *order = calloc(trace->count, sizeof(*order));
    if (order == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t i = 0; i < trace->count; i++) {
        order[i] = i;
    }
    qsort_r(order, trace->count, sizeof(*order), compare_requests, trace);
    for (size_t first = 0, end = 0; first < trace->count; first = end) {
        while (end < trace->count && compare_keys(trace, order[first], order[end]) == 0) {
            end++;
        }
        change(sizes, &order[first], end - first);
    }
    free(order);
    return TORC_OK;
}

static void take_largest_size(uint32_t *sizes, const size_t *requests, size_t count)
{
    uint32_t largest = 0;
    for (size_t i = 0; i < count; i++) {
        largest = max_u32(largest, sizes[requests[i]]);
    }
    for (size_t i = 0; i < count; i++) {
        sizes[requests[i]] = largest;
    }
}

int trace_give_keys_one_size(struct trace *trace)
{
    return change_sizes(trace, take_largest_size);
}

/* A size of 0 becomes the key's next size, or else its last one. */
static void take_known_size(uint32_t *sizes, const size_t *requests, size_t count)
{
    uint32_t known = 0;
    for (size_t i = count; i-- > 0 && known == 0;) {
        known = sizes[requests[i]];
    }
    for (size_t i = count; i-- > 0;) {
        if (sizes[requests[i]] > 0) {
            known = sizes[requests[i]];
        }
        sizes[requests[i]] = known;
    }
}

/* A server that records its requests does not know the size of a value that it lacks. */
static int give_misses_a_size(struct trace *trace)
{
    const uint32_t *sizes = trace_value_sizes(trace);
    for (size_t i = 0; sizes != NULL && i < trace->count; i++) {
        if (sizes[i] == 0) {
            return change_sizes(trace, take_known_size);
        }
    }
    return TORC_OK;
}

static int parse(struct trace *trace, const char *path, struct trace_columns columns,
                 char error[TRACE_ERROR_SIZE])
{
    const char *reason = NULL;
    int result = find_keys(trace, path, columns, &reason);
    if (result == TORC_OK) {
        result = give_misses_a_size(trace);
    }
    if (result != TORC_OK) {
        char line[32] = "";
        if (trace->wrong_line > 0) {
            (void)snprintf(line, sizeof(line), "line %zu: ", trace->wrong_line);
        }
        (void)snprintf(error, TRACE_ERROR_SIZE, "cannot use trace '%s': %s%s", path, line,
                       reason != NULL ? reason : torc_strerror(result));
    }
    return result;
}

int trace_load(struct trace *trace, const char *path, struct trace_columns columns,
               char error[TRACE_ERROR_SIZE])
{
    memset(trace, 0, sizeof(*trace));
    int result = read_plain(&trace->text, path, error);
    if (result == TORC_OK) {
        result = expand(&trace->text, path, error);
    }
    if (result == TORC_OK) {
        result = parse(trace, path, columns, error);
    }
    if (result != TORC_OK) {
        trace_deinit(trace);
    }
    return result;
}

void trace_deinit(struct trace *trace)
{
    buf_deinit(&trace->text);
    buf_deinit(&trace->value_sizes);
    free(trace->starts);
    free(trace->sizes);
    memset(trace, 0, sizeof(*trace));
}
