#include "bench/torc_bench/warnings.h"

#include "base/attributes.h"
#include "base/min_max.h"
#include "bench/torc_bench/printable.h"
#include "bench/torc_bench/retries.h"

#include <stdarg.h>
#include <stdio.h>

#define SHOWN_LINE_SIZE 41
/* A cache that is only warm does not hit so often in a row by chance. */
#define SUSPECT_HITS 100

void complain(const char *text)
{
    (void)fprintf(stderr, "torc-bench: %s\n", text);
}

TORC_PRINTF(1, 2) static void warn(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)fputs("torc-bench: warning: ", stderr);
    (void)vfprintf(stderr, format, arguments);
    (void)fputc('\n', stderr);
    va_end(arguments);
}

/* `names` are long options, and end with NULL. */
static void warn_if_said(const struct bench_options *options, const char *const *names,
                         const char *reason)
{
    for (; *names != NULL; names++) {
        if (options_said(options, *names)) {
            warn("--%s has no effect, because %s", *names, reason);
        }
    }
}

#define NAMES(...) ((const char *const[]){__VA_ARGS__, NULL})

static void warn_of_idle_value_options(const struct run *run)
{
    const struct bench_options *options = run->options;
    const bool sends_own_sets =
        run->loads || options->fill_misses || (run->mix.entry_count == 0 && options->ratio_set > 0);
    if (!sends_own_sets) {
        warn_if_said(options, NAMES("ttl"), "the run writes no key");
    } else if (options->ttl.max_s > 0 && run->mix.has_sets && !options->only_load) {
        warn("--ttl has no effect on a --command; write the expiry there, as in "
             "'SET __key__ __value__ EX 60'");
    }
    if (options->values_path != NULL) {
        warn_if_said(options, NAMES("size"), "the values of --values have their own sizes");
    }
    /* A miss counts with the size of its value. */
    const bool counts_misses = run->mix.entry_count == 0 || run->counts_mix_reads;
    if (!sends_own_sets && !run->mix.has_values && !counts_misses) {
        warn_if_said(options, NAMES("size", "values"), "no --command has __value__");
    }
}

void warn_before_run(const struct run *run)
{
    const struct bench_options *options = run->options;
    if (options->trace_path != NULL) {
        warn_if_said(options, NAMES("keys", "dist", "ratio"), "the trace has all requests");
    }
    if (options->audit) {
        warn_if_said(options, NAMES("requests", "seconds", "dist", "ratio"),
                     "--audit reads each key once");
    }
    if (options->only_load) {
        warn_if_said(options,
                     NAMES("requests", "rate", "timeout", "pipeline", "dist", "ratio", "command"),
                     "--seconds 0 only loads the keys");
    }
    warn_of_idle_value_options(run);
    if (run->trace.may_have_columns) {
        char line[SHOWN_LINE_SIZE];
        warn("the trace seems to have columns, but each whole line is taken as a key, such as "
             "'%s'; --trace-column N takes the Nth column",
             printable_copy(line, sizeof(line), trace_key(&run->trace, 0)));
    }
    if (run->trace.may_have_cut_keys) {
        char key[SHOWN_LINE_SIZE];
        warn("only the first word of each line is taken as a key, such as '%s'; if each whole line "
             "is a key, omit --trace-column",
             printable_copy(key, sizeof(key), trace_key(&run->trace, 0)));
    }
}

void warn_after_run(const struct run *run, const struct stats *stats, uint64_t first_hits)
{
    const struct bench_options *options = run->options;
    /* Otherwise a run without errors would seem to prove that the values are right. */
    if (options->verify && !options->only_load && stats->verified == 0 && stats->failed == 0) {
        warn("--verify has checked no value: %s",
             stats->reads.misses > 0 ? "all reads have missed" : "the run had no reads");
    }
    if (atomic_load(&run->is_stuck)) {
        warn("the run has ended early, because a write has failed for %d seconds", RETRIES_LIMIT_S);
    }
    if (run->lacks_master) {
        warn("no key was read at the end, because no sentinel named a master that answers as one");
    }
    const uint64_t reads = stats->reads.hits + stats->reads.misses + stats->warmed;
    if (options->fill_misses && !run->loads && first_hits > 0 &&
        first_hits >= min_u64(SUSPECT_HITS, reads / options->threads)) {
        warn("the cache already had the first keys of this run, so the hit ratio is too high. Runs "
             "with the same %s ask for the same keys: empty the cache, or give a new --key-prefix",
             options->trace_path != NULL ? "--trace" : "--seed");
    }
}
