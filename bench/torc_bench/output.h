/*
 * Sends a report or a comparison where the options say: to the terminal, and to the files of --json
 * and --html. Main thread. All functions return 0, or TORC_EIO after a complaint on standard error.
 */
#ifndef TORC_BENCH_OUTPUT_H
#define TORC_BENCH_OUTPUT_H

#include "base/attributes.h"
#include "bench/torc_bench/comparison.h"
#include "bench/torc_bench/report.h"

/* Before the run, so that a mistyped path does not cost its results. Changes no file. */
int output_check(const struct bench_options *options) TORC_MUST_USE;
int output_write(const struct report *report) TORC_MUST_USE;
/* `html_path` may be NULL. */
int output_write_comparison(const struct comparison *comparison,
                            const char *html_path) TORC_MUST_USE;

#endif
