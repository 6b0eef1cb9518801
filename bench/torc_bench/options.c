#include "bench/torc_bench/options.h"

#include "base/error.h"
#include "base/text.h"
#include "bench/torc_bench/ledger.h"
#include "client/secure/url.h"

#include <assert.h>
#include <errno.h>
#include <getopt.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum option_code {
    OPTION_SERVER = 's',
    OPTION_HELP = 'h',
    OPTION_QUIET = 'q',
    OPTION_MODE = 256,
    OPTION_SENTINEL,
    OPTION_MEMCACHED,
    OPTION_CLIENTS,
    OPTION_THREADS,
    OPTION_PIPELINE,
    OPTION_KEYS,
    OPTION_SIZE,
    OPTION_VALUES,
    OPTION_TTL,
    OPTION_FILL_MISSES,
    OPTION_VERIFY,
    OPTION_CHECK,
    OPTION_AUDIT,
    OPTION_MISSING_IS_LOST,
    OPTION_RATIO,
    OPTION_COMMAND,
    OPTION_WEIGHT,
    OPTION_DIST,
    OPTION_RATE,
    OPTION_TIMEOUT,
    OPTION_SECONDS,
    OPTION_REQUESTS,
    OPTION_WARMUP,
    OPTION_SEED,
    OPTION_KEY_PREFIX,
    OPTION_TRACE,
    OPTION_TRACE_COLUMN,
    OPTION_TRACE_SIZES,
    OPTION_JSON,
    OPTION_HTML,
    OPTION_LOAD,
    OPTION_NO_LOAD,
    OPTION_VERSION,
};

static const struct option table[] = {
    {"server", required_argument, NULL, OPTION_SERVER},
    {"mode", required_argument, NULL, OPTION_MODE},
    {"sentinel", required_argument, NULL, OPTION_SENTINEL},
    {"memcached", no_argument, NULL, OPTION_MEMCACHED},
    {"clients", required_argument, NULL, OPTION_CLIENTS},
    {"threads", required_argument, NULL, OPTION_THREADS},
    {"pipeline", required_argument, NULL, OPTION_PIPELINE},
    {"keys", required_argument, NULL, OPTION_KEYS},
    {"size", required_argument, NULL, OPTION_SIZE},
    {"values", required_argument, NULL, OPTION_VALUES},
    {"ttl", required_argument, NULL, OPTION_TTL},
    {"fill-misses", no_argument, NULL, OPTION_FILL_MISSES},
    {"verify", no_argument, NULL, OPTION_VERIFY},
    {"check", no_argument, NULL, OPTION_CHECK},
    {"audit", no_argument, NULL, OPTION_AUDIT},
    {"missing-is-lost", no_argument, NULL, OPTION_MISSING_IS_LOST},
    {"ratio", required_argument, NULL, OPTION_RATIO},
    {"command", required_argument, NULL, OPTION_COMMAND},
    {"weight", required_argument, NULL, OPTION_WEIGHT},
    {"dist", required_argument, NULL, OPTION_DIST},
    {"rate", required_argument, NULL, OPTION_RATE},
    {"timeout", required_argument, NULL, OPTION_TIMEOUT},
    {"seconds", required_argument, NULL, OPTION_SECONDS},
    {"requests", required_argument, NULL, OPTION_REQUESTS},
    {"warmup", required_argument, NULL, OPTION_WARMUP},
    {"seed", required_argument, NULL, OPTION_SEED},
    {"key-prefix", required_argument, NULL, OPTION_KEY_PREFIX},
    {"trace", required_argument, NULL, OPTION_TRACE},
    {"trace-column", required_argument, NULL, OPTION_TRACE_COLUMN},
    {"trace-sizes", required_argument, NULL, OPTION_TRACE_SIZES},
    {"json", required_argument, NULL, OPTION_JSON},
    {"html", required_argument, NULL, OPTION_HTML},
    {"load", no_argument, NULL, OPTION_LOAD},
    {"no-load", no_argument, NULL, OPTION_NO_LOAD},
    {"quiet", no_argument, NULL, OPTION_QUIET},
    {"help", no_argument, NULL, OPTION_HELP},
    {"version", no_argument, NULL, OPTION_VERSION},
    LOGIN_OPTION_ROWS,
    {NULL, 0, NULL, 0},
};

struct parse {
    struct bench_options *options;
    char *error;
    unsigned weight; /* of a --weight that waits for its first --command */
};

static_assert(sizeof(table) / sizeof(table[0]) <= 64, "each option has a bit in `said`");

static void note_said(struct bench_options *options, int code)
{
    for (size_t i = 0; table[i].name != NULL; i++) {
        options->said |= (uint64_t)(table[i].val == code) << i;
    }
}

bool options_said(const struct bench_options *options, const char *name)
{
    size_t i = 0;
    for (; strcmp(table[i].name, name) != 0; i++) {
        assert(table[i + 1].name != NULL);
    }
    return (options->said >> i & 1) != 0;
}

/* Writes the complaint; the value is what the caller returns. */
#define FAIL(error, ...) ((void)snprintf((error), OPTIONS_ERROR_SIZE, __VA_ARGS__), TORC_EINVAL)

/* Plain decimal in min..max. */
static int parse_whole(uint64_t *out, const char *text, uint64_t min, uint64_t max)
{
    char *end = NULL;
    errno = 0;
    unsigned long long value = strtoull(text, &end, 10);
    bool plain = text[0] >= '0' && text[0] <= '9' && *end == '\0';
    if (!plain || errno != 0 || value < min || value > max) {
        return TORC_EINVAL;
    }
    *out = value;
    return TORC_OK;
}

static int take_whole(const struct parse *parse, const char *name, uint64_t *out, uint64_t min,
                      uint64_t max)
{
    if (parse_whole(out, optarg, min, max) != TORC_OK) {
        return FAIL(parse->error, "%s: '%s' is not a whole number from %llu to %llu", name, optarg,
                    (unsigned long long)min, (unsigned long long)max);
    }
    return TORC_OK;
}

static int take_unsigned(const struct parse *parse, const char *name, unsigned *out, unsigned max)
{
    uint64_t value = 0;
    int result = take_whole(parse, name, &value, 1, max);
    if (result == TORC_OK) {
        *out = (unsigned)value;
    }
    return result;
}

/* A decimal number in min..max; not "inf", "nan" or hexadecimal. */
static int parse_real(double *out, const char *text, double min, double max)
{
    if (text[0] == '\0' || strspn(text, "0123456789.eE+-") != strlen(text)) {
        return TORC_EINVAL;
    }
    char *end = NULL;
    double value = strtod(text, &end);
    if (*end != '\0' || !(value >= min && value <= max)) {
        return TORC_EINVAL;
    }
    *out = value;
    return TORC_OK;
}

static int take_mode(const struct parse *parse)
{
    if (strcmp(optarg, "any") == 0) {
        parse->options->mode = MODE_ANY;
    } else if (strcmp(optarg, "direct") == 0) {
        parse->options->mode = MODE_DIRECT;
    } else {
        return FAIL(parse->error, "--mode: '%s' is neither 'any' nor 'direct'", optarg);
    }
    return TORC_OK;
}

static int take_sentinel(const struct parse *parse)
{
    if (optarg[0] == '\0' || strncmp(optarg, "--", 2) == 0) {
        return FAIL(parse->error, "--sentinel: needs the name of a master, such as mymaster");
    }
    parse->options->sentinel = optarg;
    return TORC_OK;
}

static int take_ratio(const struct parse *parse)
{
    char set_text[8] = "";
    uint64_t set = 0;
    uint64_t get = 0;
    size_t set_size = strcspn(optarg, ":");
    bool good = optarg[set_size] == ':' && set_size < sizeof(set_text);
    if (good) {
        memcpy(set_text, optarg, set_size);
        good = parse_whole(&set, set_text, 0, 1000000) == TORC_OK &&
               parse_whole(&get, optarg + set_size + 1, 0, 1000000) == TORC_OK && set + get > 0;
    }
    if (!good) {
        return FAIL(parse->error,
                    "--ratio: '%s' is not SET:GET, two whole numbers to 1000000 that are not "
                    "both 0, as in 1:9",
                    optarg);
    }
    parse->options->ratio_set = (unsigned)set;
    parse->options->ratio_get = (unsigned)get;
    return TORC_OK;
}

#define WEIGHT_MISPLACED "--weight: must come before the first --command of each operation"

static int take_weight(struct parse *parse)
{
    const struct bench_options *options = parse->options;
    if (parse->weight > 0 || (options->command_count > 0 && options->commands[0].weight == 0)) {
        return FAIL(parse->error, WEIGHT_MISPLACED);
    }
    return take_unsigned(parse, "--weight", &parse->weight, MIX_WEIGHT_MAX);
}

static int take_command(struct parse *parse)
{
    struct bench_options *options = parse->options;
    if (options->command_count == MIX_COMMANDS_MAX) {
        return FAIL(parse->error, "--command: given more than %d times", MIX_COMMANDS_MAX);
    }
    options->commands[options->command_count++] = (struct mix_line){optarg, parse->weight};
    parse->weight = 0;
    return TORC_OK;
}

static int take_size(const struct parse *parse)
{
    const char *reason = sizes_parse(&parse->options->sizes, bytes_of(optarg));
    return reason == NULL ? TORC_OK : FAIL(parse->error, "--size: '%s' %s", optarg, reason);
}

static int take_ttl(const struct parse *parse)
{
    struct ttl_range *ttl = &parse->options->ttl;
    const char *dash = strchr(optarg, '-');
    const struct bytes min = {optarg, strcspn(optarg, "-")};
    if (!text_parse_digits(min, &ttl->min_s) || ttl->min_s == 0 ||
        parse_whole(&ttl->max_s, dash != NULL ? dash + 1 : optarg, ttl->min_s, OPTIONS_TTL_S_MAX) !=
            TORC_OK) {
        return FAIL(parse->error, "--ttl: '%s' is not S or MIN-MAX, in whole seconds from 1 to %d",
                    optarg, OPTIONS_TTL_S_MAX);
    }
    return TORC_OK;
}

static int take_warmup(const struct parse *parse)
{
    struct run_length *warmup = &parse->options->warmup;
    char number[32] = "";
    const size_t size = strcspn(optarg, "s");
    int result = TORC_OK;
    *warmup = (struct run_length){0};
    if (strcmp(optarg + size, "s") == 0 && size < sizeof(number)) {
        memcpy(number, optarg, size);
        result = parse_real(&warmup->seconds, number, 0.0, 1e7);
    } else {
        result = parse_whole(&warmup->requests, optarg, 0, UINT64_C(1) << 48);
    }
    if (result != TORC_OK) {
        return FAIL(parse->error,
                    "--warmup: '%s' is neither a number of operations nor seconds such as 10s",
                    optarg);
    }
    return TORC_OK;
}

static int take_dist(const struct parse *parse)
{
    if (strcmp(optarg, "uniform") == 0) {
        parse->options->zipf_exponent = 0.0;
        return TORC_OK;
    }
    if (strncmp(optarg, "zipf:", 5) == 0 &&
        parse_real(&parse->options->zipf_exponent, optarg + 5, 0.01, 10.0) == TORC_OK) {
        return TORC_OK;
    }
    return FAIL(parse->error,
                "--dist: '%s' is neither 'uniform' nor 'zipf:S' with S from 0.01 to 10", optarg);
}

static int take_servers(const struct parse *parse)
{
    struct url_list urls;
    const char *reason = NULL;
    int result = url_list_parse(&urls, optarg, &reason);
    if (result == TORC_OK) {
        result = address_list_parse(&parse->options->seeds, bytes_of(buf_head(&urls.hosts)));
    }
    url_list_deinit(&urls);
    parse->options->servers = optarg;
    if (reason != NULL) {
        return FAIL(parse->error, "-s: %s", reason);
    }
    if (result == TORC_ETOOBIG) {
        return FAIL(parse->error, "-s: more than %d servers", ADDRESS_LIST_MAX);
    }
    if (result != TORC_OK) {
        return FAIL(parse->error,
                    "-s: '%s' is not HOST:PORT[,HOST:PORT...] with ports from 1 to 65535",
                    url_without_login(optarg));
    }
    return TORC_OK;
}

/* OPS:S,OPS:S,OPS. Cuts `text` into pieces. */
static int parse_schedule(struct schedule *schedule, char *text)
{
    for (schedule->count = 0; text != NULL; schedule->count++) {
        char *seconds = strsep(&text, ",");
        const char *rate = strsep(&seconds, ":");
        struct schedule_step *step = &schedule->steps[schedule->count];
        if (schedule->count == SCHEDULE_STEPS_MAX || (seconds == NULL) != (text == NULL) ||
            parse_real(&step->rate, rate, 0.001, 1e9) != TORC_OK ||
            (seconds != NULL && parse_real(&step->seconds, seconds, 0.001, 1e7) != TORC_OK)) {
            return TORC_EINVAL;
        }
    }
    return TORC_OK;
}

static int take_rate(const struct parse *parse)
{
    char text[OPTIONS_ERROR_SIZE];
    if ((size_t)snprintf(text, sizeof(text), "%s", optarg) >= sizeof(text) ||
        parse_schedule(&parse->options->schedule, text) != TORC_OK) {
        return FAIL(parse->error,
                    "--rate: '%s' is not a number from 0.001 to 1000000000, or up to %d of them as "
                    "OPS:SECONDS,OPS",
                    optarg, SCHEDULE_STEPS_MAX);
    }
    parse->options->rate = schedule_peak_rate(&parse->options->schedule);
    return TORC_OK;
}

static int take_seconds(const struct parse *parse)
{
    if (parse_real(&parse->options->seconds, optarg, 0.0, 1e7) != TORC_OK) {
        return FAIL(parse->error, "--seconds: '%s' is not a number from 0 to 10000000", optarg);
    }
    return TORC_OK;
}

static int take_prefix(const struct parse *parse)
{
    if (strlen(optarg) > DATASET_PREFIX_SIZE_MAX) {
        return FAIL(parse->error, "--key-prefix: longer than %d bytes", DATASET_PREFIX_SIZE_MAX);
    }
    parse->options->key_prefix = optarg;
    return TORC_OK;
}

static int take_option(struct parse *parse, int code)
{
    struct bench_options *options = parse->options;
    if (login_options_set(&options->login, code, optarg)) {
        return TORC_OK;
    }
    switch (code) {
    case OPTION_SERVER: return take_servers(parse);
    case OPTION_MODE: return take_mode(parse);
    case OPTION_SENTINEL: return take_sentinel(parse);
    case OPTION_MEMCACHED: options->memcached = true; return TORC_OK;
    case OPTION_CLIENTS:
        return take_unsigned(parse, "--clients", &options->clients, OPTIONS_CLIENTS_MAX);
    case OPTION_THREADS:
        return take_unsigned(parse, "--threads", &options->threads, OPTIONS_THREADS_MAX);
    case OPTION_PIPELINE:
        return take_unsigned(parse, "--pipeline", &options->pipeline, OPTIONS_PIPELINE_MAX);
    case OPTION_KEYS: return take_whole(parse, "--keys", &options->keys, 1, UINT64_C(1) << 48);
    case OPTION_SIZE: return take_size(parse);
    case OPTION_TTL: return take_ttl(parse);
    case OPTION_FILL_MISSES: options->fill_misses = true; return TORC_OK;
    case OPTION_VERIFY: options->verify = true; return TORC_OK;
    case OPTION_CHECK: options->check = true; return TORC_OK;
    case OPTION_AUDIT: options->audit = true; return TORC_OK;
    case OPTION_MISSING_IS_LOST: options->missing_is_lost = true; return TORC_OK;
    case OPTION_VALUES: options->values_path = optarg; return TORC_OK;
    case OPTION_RATIO: return take_ratio(parse);
    case OPTION_COMMAND: return take_command(parse);
    case OPTION_WEIGHT: return take_weight(parse);
    case OPTION_DIST: return take_dist(parse);
    case OPTION_RATE: return take_rate(parse);
    case OPTION_TIMEOUT:
        return take_unsigned(parse, "--timeout", &options->timeout_ms, OPTIONS_TIMEOUT_MS_MAX);
    case OPTION_SECONDS: return take_seconds(parse);
    case OPTION_REQUESTS:
        return take_whole(parse, "--requests", &options->requests, 1, UINT64_C(1) << 48);
    case OPTION_WARMUP: return take_warmup(parse);
    case OPTION_SEED: return take_whole(parse, "--seed", &options->seed, 0, UINT64_MAX);
    case OPTION_KEY_PREFIX: return take_prefix(parse);
    case OPTION_TRACE: options->trace_path = optarg; return TORC_OK;
    case OPTION_TRACE_COLUMN: options->trace_columns.key = optarg; return TORC_OK;
    case OPTION_TRACE_SIZES: options->trace_columns.size = optarg; return TORC_OK;
    case OPTION_HTML: options->html_path = optarg; return TORC_OK;
    case OPTION_JSON: options->json_path = optarg; return TORC_OK;
    case OPTION_LOAD:
    case OPTION_NO_LOAD:
        options->load_said = true;
        options->load = code == OPTION_LOAD;
        return TORC_OK;
    case OPTION_QUIET: options->quiet = true; return TORC_OK;
    case OPTION_HELP: options->help = true; return TORC_OK;
    default: options->version = true; return TORC_OK;
    }
}

/* Refuses options that do not go together. */
static int check_combination(const struct parse *parse)
{
    const struct bench_options *options = parse->options;
    if (options->seeds.count == 0) {
        return FAIL(parse->error, "-s HOST:PORT is required: the server to measure");
    }
    if (options->threads > options->clients) {
        return FAIL(parse->error,
                    "--threads: %u threads for %u clients; give at least as many "
                    "--clients as --threads",
                    options->threads, options->clients);
    }
    bool trace = options->trace_path != NULL;
    if (options->command_count > 0 && (trace || options_said(options, "ratio"))) {
        return FAIL(parse->error, "--command: not with --ratio or --trace");
    }
    if (options->memcached && options->mode != MODE_ANY) {
        return FAIL(parse->error, "--memcached: not with --mode direct");
    }
    if (options->sentinel != NULL && (options->memcached || options->mode != MODE_ANY)) {
        return FAIL(parse->error, "--sentinel: not with --mode direct or --memcached");
    }
    if (options->missing_is_lost && !options->check && !options->audit) {
        return FAIL(parse->error, "--missing-is-lost: needs --check or --audit");
    }
    if (options->timeout_ms > 0 && (trace || (options->rate > 0.0 && options->pipeline > 1))) {
        return FAIL(parse->error, "--timeout: not with --trace, or with both --rate and "
                                  "--pipeline; several --command make a batch");
    }
    if (!trace && options->trace_columns.key != NULL) {
        return FAIL(parse->error, "--trace-column: there is no --trace");
    }
    if (trace && options->load) {
        return FAIL(parse->error, "--load: a trace fills the cache itself; leave out --load or "
                                  "--trace");
    }
    if (options->trace_columns.size != NULL && options->trace_columns.key == NULL) {
        return FAIL(parse->error, "--trace-sizes: needs --trace and --trace-column");
    }
    if (options->trace_columns.size != NULL &&
        (options_said(options, "size") || options->values_path != NULL)) {
        return FAIL(parse->error, "--trace-sizes: not with --size or --values");
    }
    if (options->values_path != NULL && options->sizes.min < options->sizes.max) {
        return FAIL(parse->error, "--size: the values of --values have their own sizes");
    }
    if (options->html_path != NULL && options->json_path != NULL &&
        strcmp(options->html_path, options->json_path) == 0) {
        return FAIL(parse->error, "--html: needs another file than --json");
    }
    return parse->weight > 0 ? FAIL(parse->error, WEIGHT_MISPLACED) : TORC_OK;
}

/* An option, and why another does not go with it. A list ends with an empty one. */
struct refusal {
    const char *name;
    const char *reason;
};

static int refuse_said(const struct parse *parse, const char *option,
                       const struct refusal *refusals)
{
    for (; refusals->name != NULL; refusals++) {
        if (options_said(parse->options, refusals->name)) {
            return FAIL(parse->error, "%s: not with --%s, because %s", option, refusals->name,
                        refusals->reason);
        }
    }
    return TORC_OK;
}

static int settle_check(const struct parse *parse)
{
    static const struct refusal refusals[] = {
        {"command", "it can judge only its own GETs and SETs"},
        {"trace", "it must write every key first"},
        {"ttl", "an expired key would hide a lost write"},
        {"fill-misses", "it writes every key first, and counts a miss as a missing key"},
        {NULL, NULL},
    };
    struct bench_options *options = parse->options;
    if (options->load_said && !options->load) {
        return FAIL(parse->error,
                    "--check: not with --no-load, because it must write every key first");
    }
    if (options->values_path == NULL && options->sizes.max < LEDGER_STAMP_SIZE_MAX) {
        return FAIL(parse->error,
                    "--check: not with a --size below %d, because a value begins with its version",
                    LEDGER_STAMP_SIZE_MAX);
    }
    options->load = true;
    options->load_said = true;
    return refuse_said(parse, "--check", refusals);
}

/* An audit is a run of GETs, one for each key. */
static int settle_audit(const struct parse *parse)
{
    static const struct refusal refusals[] = {
        {"check", "it writes nothing"},       {"fill-misses", "it writes nothing"},
        {"command", "it sends only GET"},     {"trace", "it reads the keys of --keys"},
        {"warmup", "it reads each key once"}, {NULL, NULL},
    };
    struct bench_options *options = parse->options;
    if (options->load) {
        return FAIL(parse->error, "--audit: not with --load, because it writes nothing");
    }
    options->ratio_set = 0;
    options->ratio_get = 1;
    options->zipf_exponent = 0.0;
    options->requests = options->keys;
    options->seconds = 0.0;
    options->load_said = true;
    return refuse_said(parse, "--audit", refusals);
}

/* Sets the defaults that depend on other options. */
static int settle(const struct parse *parse)
{
    struct bench_options *options = parse->options;
    const bool trace = options->trace_path != NULL;
    login_options_read_environment(&options->login, options->servers);
    options->fill_misses |= trace;
    if (!options->load_said) {
        options->load = !options->fill_misses && options->ratio_get > 0;
    }
    if (options->commands[0].weight == 0) {
        options->commands[0].weight = 1;
    }
    if (options->key_prefix == NULL) {
        options->key_prefix = trace ? "" : "key:";
    }
    options->only_load =
        options_said(options, "seconds") && options->seconds <= 0.0 && !options->audit;
    if (options->only_load && !options->load) {
        return FAIL(parse->error, "--seconds: 0 only loads, and nothing is to be loaded; add "
                                  "--load or give more seconds");
    }
    if (options->only_load && (options->html_path != NULL || options_have_warmup(options))) {
        return FAIL(parse->error, "--seconds: 0 only loads; not with --html or --warmup");
    }
    if (!options_said(options, "seconds") && !trace && options->requests == 0) {
        options->seconds = 10.0;
    }
    return TORC_OK;
}

int options_parse(struct bench_options *options, int argc, char **argv,
                  char error[OPTIONS_ERROR_SIZE])
{
    *options = (struct bench_options){
        .login = LOGIN_DEFAULTS,
        .clients = 32,
        .threads = 1,
        .pipeline = 1,
        .keys = 1000000,
        .sizes = {.min = 64, .max = 64},
        .ratio_set = 1,
        .ratio_get = 9,
        .seed = 1,
    };
    struct parse parse = {.options = options, .error = error};
    opterr = 0;
    optind = 0; /* glibc: begin anew, so that a second parse in one process works */
    int code = 0;
    while ((code = getopt_long(argc, argv, "+:s:hq", table, NULL)) != -1) {
        if (code == ':') {
            return FAIL(error, "%s: needs a value", argv[optind - 1]);
        }
        if (code == '?') {
            char name[OPTION_NAME_SIZE];
            return FAIL(error, "%s: no such option, or it takes no value; --help lists them",
                        refused_option_name(argv, name));
        }
        note_said(options, code);
        int result = take_option(&parse, code);
        if (result != TORC_OK) {
            return result;
        }
    }
    if (optind < argc) {
        return FAIL(error, "'%s': not an option; --help lists them",
                    url_without_login(argv[optind]));
    }
    if (options->help || options->version) {
        return TORC_OK;
    }
    int result = check_combination(&parse);
    if (result == TORC_OK && options->audit) {
        result = settle_audit(&parse);
    }
    if (result == TORC_OK && options->check) {
        result = settle_check(&parse);
    }
    return result == TORC_OK ? settle(&parse) : result;
}
