/*
 * The figures of a run as a table or a page for people, and as JSON for programs. Only formats.
 */
#ifndef TORC_BENCH_REPORT_H
#define TORC_BENCH_REPORT_H

#include "bench/torc_bench/costs.h"
#include "bench/torc_bench/ledger.h"
#include "bench/torc_bench/options.h"
#include "bench/torc_bench/series.h"
#include "bench/torc_bench/stats.h"
#include "bench/torc_bench/timeline.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct report {
    const struct bench_options *options;
    const struct stats *stats;
    const struct timeline *timeline;     /* only read with a timeout */
    const struct series *series;         /* NULL = none; the page needs it */
    const struct costs *costs;           /* NULL = not asked */
    const struct ledger_counts *checked; /* NULL without --check */
    const struct dataset *dataset;       /* only read with `checked` */
    const struct mix *mix;               /* only read with `entries` */
    const struct entry_stats *entries;   /* NULL unless the mix has several */
    uint64_t mean_size;                  /* of the values */
    const char *version;                 /* of torc-bench */
    uint64_t start_ns;                   /* of the measured part; 0 = there was none */
    uint64_t elapsed_ns;                 /* of that part */
    uint64_t cpu_user_ns;                /* of torc-bench's worker threads in that part */
    uint64_t cpu_system_ns;
    uint64_t load_ns;      /* how long the loading took; 0 = nothing loaded */
    size_t trace_requests; /* in the trace; 0 = no trace */
    size_t servers;        /* that were talked to */
    bool loads;            /* all keys were to be written first */
    bool uses_tls;
    bool interrupted; /* by a signal */
};

/* Of all servers together; NAN if that is unknown. */
double report_server_cpu_ns_per_operation(const struct report *report);
/* When the fault was found, counted from the start of the measured part; 0 if before that. */
double report_seconds_of(const struct report *report, const struct ledger_fault *fault);
/* What stands before the lost writes, stale reads and missing keys: "at least ", or nothing. */
const char *report_bound_of(const struct ledger_counts *checked);
/* At most 80 columns. */
void report_print(const struct report *report, FILE *out);
/* The same figures; a new reference, or NULL without memory. docs/man/torc-bench.1 lists them. */
json_t *report_json(const struct report *report);
/* One page that needs no other file and no script. 0 or TORC_ENOMEM. */
int report_html(const struct report *report, FILE *out) TORC_MUST_USE;
/* One progress line: `interval` is what happened in the last `interval_ns`. */
void report_progress(const struct stats *interval, uint64_t interval_ns, uint64_t elapsed_ns,
                     struct histogram *scratch, FILE *out);

#endif
