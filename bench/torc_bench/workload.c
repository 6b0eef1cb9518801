#include "bench/torc_bench/workload.h"

#include "base/error.h"
#include "bench/torc_bench/check.h"

#include <assert.h>
#include <stdio.h>

static_assert(WORKLOAD_ERROR_SIZE >= TRACE_ERROR_SIZE, "trace_load writes into it");
static_assert(WORKLOAD_ERROR_SIZE >= VALUES_ERROR_SIZE, "values_load writes into it");

/* Writes the complaint; the value is what the caller returns. */
#define FAIL(error, ...) ((void)snprintf((error), WORKLOAD_ERROR_SIZE, __VA_ARGS__), TORC_EINVAL)

static int load_trace(struct run *run, char *error)
{
    const struct bench_options *options = run->options;
    const int result = trace_load(&run->trace, options->trace_path, options->trace_columns, error);
    if (result != TORC_OK) {
        return result;
    }
    if (options->warmup.requests >= run->trace.count) {
        return FAIL(error, "--warmup: the trace has only %zu requests, so none would be measured",
                    run->trace.count);
    }
    /* Otherwise a hit could rightly have the size of any earlier request. */
    if (options->verify && trace_give_keys_one_size(&run->trace) != TORC_OK) {
        return FAIL(error, "out of memory");
    }
    return TORC_OK;
}

static int prepare_requests(struct run *run, char *error)
{
    const struct bench_options *options = run->options;
    const struct dataset_options dataset = {
        .prefix = bytes_of(options->key_prefix),
        .key_count = options->keys,
        .trace = run->trace.count > 0 ? &run->trace : NULL,
        .sizes = options->sizes,
        .values = run->values.count > 0 ? &run->values : NULL,
        .ttl = options->ttl,
        .verifies = options->verify,
        .seed = options->seed,
    };
    if (dataset_init(&run->dataset, &dataset) != TORC_OK ||
        request_format_init(&run->format, &run->dataset, options->memcached) != TORC_OK) {
        return FAIL(error, "out of memory");
    }
    const struct mix_options mix = {
        .dataset = &run->dataset,
        .lines = options->commands,
        .line_count = options->command_count,
        .is_memcached = options->memcached,
    };
    const char *refused = NULL;
    switch (mix_init(&run->mix, &mix, &refused)) {
    case TORC_OK: return TORC_OK;
    case TORC_EINVAL:
        return FAIL(error,
                    "--command: '%.100s' is empty, has an unbalanced quote, or has __same__ "
                    "before the first __key__",
                    refused);
    case TORC_ETOOBIG:
        return FAIL(error, "--command: more than %d times __key__", TEMPLATE_KEYS_MAX);
    default: return FAIL(error, "out of memory");
    }
}

static bool needs_loading(const struct run *run)
{
    const struct bench_options *options = run->options;
    if (options->load_said || options->only_load) {
        return options->load;
    }
    /* Loaded strings would make every HSET or INCR of those keys fail. */
    return options->load && (run->mix.has_reads || !run->mix.has_other_types);
}

/* Finding the reads in a reply adds up to half to our own work. A run of one operation mostly
 * measures its speed, so it pays that only if an option needs the reads. */
static bool needs_mix_reads(const struct run *run)
{
    const struct bench_options *options = run->options;
    const bool is_asked = options->verify || options->fill_misses || options->html_path != NULL;
    return run->mix.has_reads && (run->mix.entry_count > 1 || is_asked);
}

/* Refuses options that would silently do nothing with these commands. */
static int check_mix(const struct run *run, char *error)
{
    const struct bench_options *options = run->options;
    if (!run->mix.has_reads && (options->verify || options->fill_misses)) {
        return FAIL(error, "%s: no --command reads __key__ with GET, GETEX, GETDEL or MGET",
                    options->verify ? "--verify" : "--fill-misses");
    }
    if (options->ttl.max_s > 0 && !run->loads && !options->fill_misses) {
        return FAIL(error, "--ttl: does not change a --command; write the expiry there, as in "
                           "'SET __key__ __value__ EX 60'");
    }
    return TORC_OK;
}

int workload_init(struct run *run, char error[WORKLOAD_ERROR_SIZE])
{
    const struct bench_options *options = run->options;
    int result = TORC_OK;
    if (options->values_path != NULL) {
        result = values_load(&run->values, options->values_path, error);
    }
    if (result == TORC_OK && options->trace_path != NULL) {
        result = load_trace(run, error);
    }
    if (result == TORC_OK) {
        result = prepare_requests(run, error);
    }
    if (result != TORC_OK) {
        return result;
    }
    if (options->zipf_exponent > 0.0) {
        zipf_init(&run->zipf, options->keys, options->zipf_exponent);
    }
    if (options->check && (run->check = check_create(options->keys)) == NULL) {
        return FAIL(error, "--check: out of memory; it needs %zu bytes for each of --keys",
                    sizeof(struct ledger_key));
    }
    run->loads = needs_loading(run);
    run->counts_mix_reads = needs_mix_reads(run);
    return run->mix.entry_count > 0 ? check_mix(run, error) : TORC_OK;
}

void workload_deinit(struct run *run)
{
    check_destroy(run->check);
    mix_deinit(&run->mix);
    request_format_deinit(&run->format);
    dataset_deinit(&run->dataset);
    trace_deinit(&run->trace);
    values_deinit(&run->values);
}
