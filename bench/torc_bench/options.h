/*
 * The command line of torc-bench as a value. Parses and checks; prints nothing.
 */
#ifndef TORC_BENCH_OPTIONS_H
#define TORC_BENCH_OPTIONS_H

#include "base/attributes.h"
#include "bench/torc_bench/address.h"
#include "bench/torc_bench/dataset.h"
#include "bench/torc_bench/mix.h"
#include "bench/torc_bench/schedule.h"
#include "client/secure/login_options.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define OPTIONS_ERROR_SIZE 512
#define OPTIONS_CLIENTS_MAX 100000
#define OPTIONS_THREADS_MAX 256
#define OPTIONS_PIPELINE_MAX 10000
#define OPTIONS_TIMEOUT_MS_MAX 3600000
#define OPTIONS_TTL_S_MAX 2592000 /* 30 days: memcached takes more for a date */

enum bench_mode {
    MODE_ANY,    /* every key through whichever seed the connection goes to */
    MODE_DIRECT, /* every key to its slot's owner */
};

/* A part of the run ends at the first of these limits. 0 = no such limit. */
struct run_length {
    double seconds;
    uint64_t requests;
};

struct bench_options {
    struct address_list seeds;
    const char *servers; /* as given, perhaps with a password; borrowed from argv */
    struct login_options login;
    enum bench_mode mode;
    const char *sentinel; /* the master's name; NULL = the seeds are no sentinels. From argv */
    unsigned clients;
    unsigned threads;
    unsigned pipeline;  /* unanswered operations a client may have */
    uint64_t keys;      /* size of the key space */
    struct sizes sizes; /* of the values */
    struct ttl_range ttl;
    unsigned ratio_set; /* of ratio_set + ratio_get operations, so many are SETs */
    unsigned ratio_get;
    struct mix_line commands[MIX_COMMANDS_MAX]; /* operations instead of these; from argv */
    unsigned command_count;
    double zipf_exponent;     /* 0 = uniform */
    struct schedule schedule; /* of all clients together */
    double rate;              /* its highest, in operations a second; 0 = closed loop */
    unsigned timeout_ms;      /* after which a client gives up; 0 = never */
    double seconds;           /* 0 = no limit, or only load */
    uint64_t requests;        /* 0 = no limit */
    struct run_length warmup; /* all 0 = none */
    uint64_t seed;            /* of all random choices */
    const char *trace_path;   /* NULL = key space; borrowed from argv, as are the next five */
    struct trace_columns trace_columns;
    const char *values_path; /* NULL = random letters */
    const char *json_path;   /* NULL = none, "-" = standard output */
    const char *html_path;   /* the same */
    const char *key_prefix;
    bool memcached; /* its text protocol, in place of RESP */
    bool load;      /* write the whole key space before the run */
    bool only_load; /* and end there */
    bool load_said; /* false: `load` is a default, which the commands may overrule */
    bool fill_misses;
    bool verify;
    bool check;           /* count lost writes and stale reads */
    bool audit;           /* read each key once, and write nothing */
    bool missing_is_lost; /* the user knows that nothing evicts or deletes keys */
    bool quiet;
    uint64_t said; /* for options_said */
    bool help;     /* asked for: nothing else was checked */
    bool version;
};

/* 0, or TORC_EINVAL with a sentence in `error` that names the option and what it accepts. */
int options_parse(struct bench_options *options, int argc, char **argv,
                  char error[OPTIONS_ERROR_SIZE]) TORC_MUST_USE;
/* True if the command line has the option with this long name, such as "keys". */
bool options_said(const struct bench_options *options, const char *name);
/* The text of --help; static storage. */
const char *options_help(void);

/* True if a slot map says where each key goes. Behind sentinels, the master has all slots. */
static inline bool options_use_map(const struct bench_options *options)
{
    return options->mode == MODE_DIRECT || options->sentinel != NULL;
}

static inline bool options_have_warmup(const struct bench_options *options)
{
    return options->warmup.seconds > 0.0 || options->warmup.requests > 0;
}

#endif
