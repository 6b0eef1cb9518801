#include "bench/trace.h"

#include "base/error.h"
#include "base/expander.h"
#include "base/text.h"
#include "base/whole_file.h"
#include "bench/trace_csv.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define READ_SIZE (256u * 1024)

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
    const size_t size = buf_size(text) < READ_SIZE ? buf_size(text) : READ_SIZE;
    for (size_t i = 0; i < size; i++) {
        const unsigned char byte = (unsigned char)bytes[i];
        if (byte < ' ' && byte != '\n' && byte != '\r' && byte != '\t') {
            return false;
        }
    }
    return true;
}

/* Calls for each key; counts only while `trace->starts` is NULL. */
static int scan(struct trace *trace)
{
    struct bytes rest = buf_bytes(&trace->text);
    trace->count = 0;
    while (rest.size > 0) {
        const struct bytes key = text_trim(text_take_line(&rest));
        if (key.size > TRACE_KEY_SIZE_MAX) {
            return TORC_ETOOBIG;
        }
        if (key.size > 0 && trace->starts != NULL) {
            trace->starts[trace->count] = (size_t)(key.data - trace->text.data);
            trace->sizes[trace->count] = key.size;
        }
        trace->count += key.size > 0;
    }
    return trace->count > 0 ? TORC_OK : TORC_EINVAL;
}

int trace_index(struct trace *trace)
{
    int result = scan(trace);
    if (result != TORC_OK) {
        return result;
    }
    trace->starts = calloc(trace->count, sizeof(trace->starts[0]));
    trace->sizes = calloc(trace->count, sizeof(trace->sizes[0]));
    if (trace->starts == NULL || trace->sizes == NULL) {
        return TORC_ENOMEM;
    }
    return scan(trace);
}

/* Finds the keys in the text of the file. */
static int find_keys(struct trace *trace, const char *path, const char *column,
                     char error[TRACE_ERROR_SIZE])
{
    const char *reason = NULL;
    int result = text_decode(&trace->text);
    if (result == TORC_ENOMEM) {
        reason = torc_strerror(result);
    } else if (result != TORC_OK || !is_text(&trace->text)) {
        result = TORC_EINVAL;
        reason = "it is no text, and not compressed by gzip, zstd, xz, bzip2 or lz4";
    } else if (column != NULL) {
        result = trace_csv_keys(&trace->text, column, &reason);
    } else if (trace_csv_is_likely(&trace->text, path)) {
        result = TORC_EINVAL;
        reason = "it has columns; name the one with the keys: --trace-column";
    }
    if (result == TORC_OK) {
        result = trace_index(trace);
        reason = result == TORC_EINVAL    ? "there is no key in it"
                 : result == TORC_ETOOBIG ? "a line is longer than a key may be"
                                          : NULL;
    }
    if (result != TORC_OK) {
        (void)snprintf(error, TRACE_ERROR_SIZE, "cannot use trace '%s': %s", path,
                       reason != NULL ? reason : torc_strerror(result));
    }
    return result;
}

int trace_load(struct trace *trace, const char *path, const char *column,
               char error[TRACE_ERROR_SIZE])
{
    memset(trace, 0, sizeof(*trace));
    int result = read_plain(&trace->text, path, error);
    if (result == TORC_OK) {
        result = expand(&trace->text, path, error);
    }
    if (result == TORC_OK) {
        result = find_keys(trace, path, column, error);
    }
    if (result != TORC_OK) {
        trace_deinit(trace);
    }
    return result;
}

void trace_deinit(struct trace *trace)
{
    buf_deinit(&trace->text);
    free(trace->starts);
    free(trace->sizes);
    memset(trace, 0, sizeof(*trace));
}
