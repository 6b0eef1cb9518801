/* sim_real: whole clusters of real nodes, one seed after the other. See docs/internals/proof.md. */
#include "tests/sim/real/compression.h"
#include "tests/sim/real/flash.h"
#include "tests/sim/real/inputs.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scripted.h"

#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#define RUN_CPU_SECONDS_MAX 100

static const char usage[] =
    "usage: sim_real [--seed N | --seeds COUNT [--from N]] [OPTION]...\n"
    "  --trace          print requests, replies, faults and the logs of the nodes\n"
    "  --scripted       play each scripted scenario with these seeds\n"
    "  --script NAME    play one of them\n"
    "  --input FILE     play an input of the fuzzer of the whole node\n"
    "  --planted        check that each planted fault fails one of these seeds; with\n"
    "                   --script, only those whose scenarios have NAME in their names,\n"
    "                   or with --script random those that random runs must catch\n"
    "  --compress-all   compress every value in all runs, not only in some\n"
    "  --flash-all      move every string to flash in all runs, not only in some\n"
    "  --twice          run each seed twice, and check that it repeats exactly\n"
    "  --keep-going     do not stop at the first seed that fails\n";

struct options {
    uint64_t from, count;
    const char *script; /* "" = all; NULL = none */
    const char *input;  /* see inputs.h; NULL = none */
    bool plants, traces, twice, keeps_going;
};

static void on_fatal_signal(int number)
{
    print_stack();
    fail("crash", "%s", number == SIGVTALRM ? "a thread never waits" : strsignal(number));
}

static _Noreturn void run_here(uint64_t seed, const struct script *script, bool traces,
                               uint64_t *digest)
{
    static char stack[256 * 1024];
    const struct sigaction action = {.sa_handler = on_fatal_signal, .sa_flags = SA_ONSTACK};
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof(stack)}, NULL);
    sigaction(SIGSEGV, &action, NULL);
    sigaction(SIGFPE, &action, NULL);
    sigaction(SIGVTALRM, &action, NULL);
    setitimer(ITIMER_VIRTUAL, &(struct itimerval){.it_value.tv_sec = RUN_CPU_SECONDS_MAX}, NULL);
    world_init(seed, traces);
    scenario_run(script);
    *digest = world_digest();
    fflush(stdout);
    _exit(EXIT_SUCCESS);
}

/* In a process of its own: nodes that are killed free nothing, and a crash ends only that run.
 * `digest` is shared with it. */
static bool run(uint64_t seed, const struct script *script, bool traces, uint64_t *digest)
{
    fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
        run_here(seed, script, traces, digest);
    }
    int status = -1;
    if (child < 0 || waitpid(child, &status, 0) != child || status != 0) {
        printf("repeat it: sim_real --seed %llu --trace%s%s\n", (unsigned long long)seed,
               script == NULL ? "" : " --script ", script == NULL ? "" : script->name);
    }
    return status == 0;
}

/* Returns how many have failed. */
static uint64_t run_seeds(const struct options *options, const struct script *script)
{
    uint64_t *digests =
        mmap(NULL, 2 * sizeof(*digests), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    uint64_t failed = 0;
    uint64_t seed = options->from;
    for (; seed < options->from + options->count && (failed == 0 || options->keeps_going); seed++) {
        bool passed = run(seed, script, options->traces, &digests[0]);
        if (passed && options->twice &&
            (!run(seed, script, false, &digests[1]) || digests[0] != digests[1])) {
            printf("seed %llu FAILED: it does not repeat\n", (unsigned long long)seed);
            passed = false;
        }
        failed += !passed;
    }
    printf("%s: seeds %llu to %llu, %llu failed\n", script == NULL ? "random" : script->name,
           (unsigned long long)options->from, (unsigned long long)seed - 1,
           (unsigned long long)failed);
    return failed;
}

/* Returns how many go unnoticed. */
static unsigned run_planted(const struct options *options)
{
    unsigned missed = 0;
    for (const struct planted_fault *fault = planted_faults; fault->name != NULL; fault++) {
        const struct script *script = fault->script == NULL ? NULL : scripts;
        while (script != NULL && strcmp(script->name, fault->script) != 0) {
            script++;
        }
        const char *name = script == NULL ? "random" : script->name;
        if (options->script != NULL && strstr(name, options->script) == NULL) {
            continue;
        }
        plant(fault);
        const bool is_caught = run_seeds(options, script) > 0;
        printf("%s is %s\n\n", fault->name, is_caught ? "caught" : "MISSED");
        missed += !is_caught;
    }
    return missed;
}

static bool parse_number(const char *text, uint64_t *out)
{
    char *end = NULL;
    *out = text == NULL || *text == '-' ? 0 : strtoull(text, &end, 10);
    return *out > 0 && *end == '\0';
}

static bool parse_options(char **argv, struct options *options)
{
    bool is_valid = true;
    for (; is_valid && *argv != NULL; argv++) {
        if (strcmp(*argv, "--seed") == 0 || strcmp(*argv, "--from") == 0) {
            is_valid = parse_number(*++argv, &options->from);
        } else if (strcmp(*argv, "--seeds") == 0) {
            is_valid = parse_number(*++argv, &options->count);
        } else if (strcmp(*argv, "--script") == 0) {
            options->script = *++argv;
            is_valid = options->script != NULL;
        } else if (strcmp(*argv, "--input") == 0) {
            options->input = *++argv;
            is_valid = options->input != NULL;
        } else if (strcmp(*argv, "--scripted") == 0) {
            options->script = "";
        } else if (strcmp(*argv, "--planted") == 0) {
            options->plants = true;
        } else if (strcmp(*argv, "--trace") == 0) {
            options->traces = true;
        } else if (strcmp(*argv, "--compress-all") == 0) {
            compression_force_in_all_runs();
        } else if (strcmp(*argv, "--flash-all") == 0) {
            flash_force_in_all_runs();
        } else if (strcmp(*argv, "--twice") == 0) {
            options->twice = true;
        } else {
            is_valid = options->keeps_going = strcmp(*argv, "--keep-going") == 0;
        }
    }
    return is_valid;
}

int main(int argc, char **argv)
{
    /* A run must begin with the same heap whatever was printed, since nodes count their memory. */
    static char output[64 * 1024];
    setvbuf(stdout, output, _IOFBF, sizeof(output));
    /* Large values would otherwise spend their time in page faults. */
    mallopt(M_MMAP_THRESHOLD, 32 * 1024 * 1024);
    mallopt(M_TRIM_THRESHOLD, -1);

    struct options options = {.from = 1, .count = 1};
    if (argc < 2 || !parse_options(argv + 1, &options)) {
        fputs(usage, stderr);
        return 2;
    }
    if (options.input != NULL) {
        uint64_t digest = 0;
        run_here(options.from, inputs_script(options.input), options.traces, &digest);
    }
    if (options.plants) {
        return run_planted(&options) > 0;
    }
    if (options.script == NULL) {
        return run_seeds(&options, NULL) > 0;
    }
    uint64_t failed = 0;
    bool is_known = false;
    for (const struct script *script = scripts; script->name != NULL; script++) {
        if (options.script[0] == '\0' || strcmp(options.script, script->name) == 0) {
            is_known = true;
            failed += run_seeds(&options, script);
        }
    }
    if (!is_known) {
        fprintf(stderr, "sim_real: no scripted scenario is named '%s'\n", options.script);
    }
    return is_known ? failed > 0 : 2;
}
