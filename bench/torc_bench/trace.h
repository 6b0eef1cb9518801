/*
 * A cache trace in memory: keys in request order. Loaded once, then shared read-only by all
 * threads.
 */
#ifndef TORC_BENCH_TRACE_H
#define TORC_BENCH_TRACE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TRACE_KEY_SIZE_MAX 1024 /* of one key; a longer line is no key */
#define TRACE_KEY_TOO_LONG "a key is longer than 1024 bytes"
#define TRACE_ERROR_SIZE 512

/* Columns of CSV: both by their names in the first line, or both by their numbers from 1 on. */
struct trace_columns {
    const char *key;  /* NULL = the trace is not CSV */
    const char *size; /* NULL = none */
};

struct trace {
    struct buf text;        /* of the file, expanded; of CSV and MONITOR only the keys */
    size_t *starts;         /* owned; offset of each key in text */
    size_t *sizes;          /* owned; bytes of each key */
    struct buf value_sizes; /* a uint32_t for each request; empty without a column of sizes */
    size_t count;           /* requests */
    size_t capacity;        /* of `starts` and `sizes` */
    size_t lines_left_out;  /* of the output of MONITOR */
    size_t wrong_line;      /* after an error: its line in the file, from 1 on; 0 = no one line */
    bool may_have_columns;  /* whole lines were taken as keys, but they look like a table */
    bool may_have_cut_keys; /* each line's first word was taken, but the line may be one key */
};

/* Reads a file, which may be compressed (see base/expander.h). With a column of keys it is CSV
 * (trace_csv.h). Otherwise it has a key on each line, or is the output of MONITOR
 * (trace_monitor.h). 0, or TORC_EIO, TORC_ENOMEM, TORC_ETOOBIG (a key), TORC_EINVAL (no key in it,
 * no trace, no such column), with a sentence in `error`. A size of 0 stands for a miss, and
 * is replaced by the key's next size. */
int trace_load(struct trace *trace, const char *path, struct trace_columns columns,
               char error[TRACE_ERROR_SIZE]) TORC_MUST_USE;
/* Gives all requests of a key the largest of their value sizes. 0 or TORC_ENOMEM. */
int trace_give_keys_one_size(struct trace *trace) TORC_MUST_USE;
/* Finds the keys in text that was put into trace->text. Empty lines and blanks around keys are left
 * out. 0, TORC_ENOMEM, TORC_ETOOBIG, TORC_EINVAL. */
int trace_index(struct trace *trace) TORC_MUST_USE;
/* Adds a request for the key at that place of trace->text. 0, TORC_ENOMEM, TORC_ETOOBIG. */
int trace_add_key(struct trace *trace, size_t start, size_t size) TORC_MUST_USE;
void trace_deinit(struct trace *trace);

static inline struct bytes trace_key(const struct trace *trace, size_t index)
{
    return (struct bytes){trace->text.data + trace->starts[index], trace->sizes[index]};
}

/* Bytes of each request's value; NULL if the trace does not say. */
static inline const uint32_t *trace_value_sizes(const struct trace *trace)
{
    return (const uint32_t *)buf_head(&trace->value_sizes);
}

#endif
