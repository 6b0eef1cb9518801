/*
 * Takes the keys out of a trace in CSV (RFC 4180): fields between commas, semicolons, tabs, bars or
 * blanks, in double quotes where they contain the separator, a quote or a line break. Pure.
 */
#ifndef TORC_BENCH_TRACE_CSV_H
#define TORC_BENCH_TRACE_CSV_H

#include "base/attributes.h"
#include "base/buf.h"
#include "bench/torc_bench/trace.h"

#include <stdbool.h>

/* Replaces trace->text by the keys, one a line, and sets trace->value_sizes and
 * trace->may_have_cut_keys. If the columns are numbers, the first line has a key too. 0,
 * TORC_ENOMEM; TORC_EINVAL: *reason says why, and trace->wrong_line where. */
int trace_csv_keys(struct trace *trace, struct trace_columns columns,
                   const char **reason) TORC_MUST_USE;
/* True if the file is called CSV, compressed or not, and has several columns; or has tabs;
 * or has many columns. */
bool trace_csv_is_likely(const struct buf *text, const char *path);
/* True if the first lines all have the same number of columns. They may still be keys. */
bool trace_csv_is_possible(const struct buf *text);

#endif
