/*
 * Simulates clusters: sim_cluster [--seed N | --seeds N [--from M]] [--variant NAME] [--verbose]
 * [--all] [--twice] [--compare] [--settings] [--refusals] [--histories] [--watchers]
 * [--pairs] [--pins] [--large-slots] [--voters 3|5] [--table N [FILE]].
 *
 * With --compare the copies are compared all the time, as torc-ring check has it done, and no
 * difference may be found. That is a run of its own: what goes over the network is drawn anew.
 *
 * With --settings the nodes have cluster-wide settings, which are changed all the time, and now and
 * then all processes end at once. That is a run of its own as well.
 *
 * With --refusals every refill asks for memory, and often finds none. The same holds.
 *
 * With --histories copies keep their latest effects, and others catch up from these. The same
 * holds.
 *
 * With --watchers the voters are told of most crashes, as by a node's watcher. The same holds.
 *
 * With --pairs an operator weights, drains or removes two nodes in one change. The same holds.
 *
 * With --pins an operator also pins and unpins slots. The same holds. A run of many seeds fails
 * unless pinned nodes have died, returned and been removed in it, and the voters have rewritten
 * pins and turned pins back.
 *
 * --large-slots adds to --pins large kept slots, and nodes with little memory. A run of many seeds
 * fails unless a voter has advised a pin in it.
 *
 * With --voters the cluster begins with so many voters and one more node. A voter leaves, and the
 * first node that knows of a change of the voters cannot tell the others at once. The same holds.
 *
 * --table says for each deliberate mistake which checker catches it first, and at which seed up to
 * N. With a file of lines "variant seed", what an earlier run found, it looks there first: a minute
 * of searching becomes a second.
 */
#include "tests/sim/check_history.h"
#include "tests/sim/cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct totals {
    uint64_t done, unknown, refused, views, crashes, losses, installs, inconclusive, skips,
        catch_ups;
    uint64_t compared, passed, replica_reads;
    uint64_t virtual_us;
    struct pin_events pins;
};

#define PIN_SEEDS_MIN 40   /* so many seeds have every kind of pin_events, */
#define TURN_SEEDS_MIN 400 /* but a pin seldom turns back */

static void add_totals(struct totals *totals, const struct cluster *cluster)
{
    for (size_t i = 0; i < CLUSTER_CLIENTS_MAX; i++) {
        totals->done += cluster->clients[i].done;
    }
    totals->unknown += cluster->seen.unknown;
    totals->refused += cluster->seen.refused;
    totals->views += cluster->newest_epoch;
    totals->crashes += cluster->seen.crashes;
    totals->losses += cluster->seen.losses;
    totals->installs += cluster->seen.installs;
    totals->replica_reads += cluster->seen.replica_reads;
    totals->skips += cluster->seen.skips;
    totals->catch_ups += cluster->seen.catch_ups;
    totals->compared += cluster->seen.compared;
    totals->passed += cluster->seen.passed;
    totals->inconclusive += cluster->history->inconclusive;
    totals->virtual_us += cluster->network.now_us;
    totals->pins.changes += cluster->seen.pins.changes;
    totals->pins.cancels += cluster->seen.pins.cancels;
    totals->pins.deaths += cluster->seen.pins.deaths;
    totals->pins.returns += cluster->seen.pins.returns;
    totals->pins.removals += cluster->seen.pins.removals;
    totals->pins.rewritten += cluster->seen.pins.rewritten;
    totals->pins.turned_back += cluster->seen.pins.turned_back;
    totals->pins.cures += cluster->seen.pins.cures;
}

/* False if the seeds should have met a case, and have not. */
static bool report_pins(const struct pin_events *pins, uint64_t seeds, bool has_sizes)
{
    printf("pins: %llu changes, %llu cancelled; of pinned primaries %llu died, %llu returned, "
           "%llu were removed\n",
           (unsigned long long)pins->changes, (unsigned long long)pins->cancels,
           (unsigned long long)pins->deaths, (unsigned long long)pins->returns,
           (unsigned long long)pins->removals);
    printf("the voters have rewritten %llu pins, turned pins back %llu times, and advised %llu\n",
           (unsigned long long)pins->rewritten, (unsigned long long)pins->turned_back,
           (unsigned long long)pins->cures);
    return seeds < PIN_SEEDS_MIN ||
           (pins->changes > 0 && pins->cancels > 0 && pins->deaths > 0 && pins->returns > 0 &&
            pins->removals > 0 && pins->rewritten > 0 &&
            (pins->turned_back > 0 || seeds < TURN_SEEDS_MIN) && (pins->cures > 0 || !has_sizes));
}

struct mode {
    enum variant variant;
    bool verbose, quiet, comparing;
    struct cluster_focus focus;
};

/* One seed; true when all is well. *checker: the first word of the failure. */
static bool run(uint64_t seed, const struct mode *mode, struct totals *totals, char checker[32],
                uint64_t *hash)
{
    static const char *const voters_options[] = {"", [3] = " --voters 3", [5] = " --voters 5"};
    enum variant variant = mode->variant;
    struct cluster_focus focus = mode->focus;
    focus.settings = focus.settings || variant >= VARIANT_SETTINGS_ANSWERED_EARLY;
    struct cluster *cluster = cluster_create(seed, variant, &focus, mode->verbose);
    cluster->comparing = mode->comparing;
    bool well = cluster_run(cluster);
    *hash = cluster->network.trace_hash;
    add_totals(totals, cluster);
    if (!well) {
        const char *text = cluster->failure + strspn(cluster->failure, " .0123456789");
        snprintf(checker, 32, "%.*s", (int)strcspn(text, ":"), text);
    }
    if (!well && !mode->quiet) {
        cluster_print_lines(cluster);
        printf("seed %llu FAILS: %s\n", (unsigned long long)seed, cluster->failure);
        printf("repeat it with: sim_cluster --seed %llu%s%s%s%s%s%s%s%s%s%s\n",
               (unsigned long long)seed, variant == VARIANT_NONE ? "" : " --variant ",
               variant == VARIANT_NONE ? "" : variant_name(variant),
               mode->comparing ? " --compare" : "", mode->focus.settings ? " --settings" : "",
               mode->focus.refusals ? " --refusals" : "",
               mode->focus.histories ? " --histories" : "",
               mode->focus.watchers ? " --watchers" : "", mode->focus.pairs ? " --pairs" : "",
               mode->focus.large_slots ? " --large-slots"
               : mode->focus.pins      ? " --pins"
                                       : "",
               voters_options[mode->focus.voters]);
    }
    cluster_destroy(cluster);
    return well;
}

/* The seed at which the variant was caught once, 0 if nobody remembers. */
static uint64_t remembered_seed(const char *path, const char *variant)
{
    FILE *file = path == NULL ? NULL : fopen(path, "r");
    char name[64];
    unsigned long long seed = 0;
    unsigned long long found = 0;
    while (file != NULL && fscanf(file, "%63s %llu", name, &seed) == 2) {
        found = strcmp(name, variant) == 0 ? seed : found;
    }
    if (file != NULL) {
        fclose(file);
    }
    return found;
}

static int table(uint64_t seeds, const char *path)
{
    int missed = 0;
    for (int variant = 1; variant < VARIANT_COUNT; variant++) {
        const struct mode mode = {.variant = (enum variant)variant, .quiet = true};
        struct totals totals = {0};
        char checker[32] = "nobody";
        uint64_t hash = 0;
        uint64_t seed = remembered_seed(path, variant_name((enum variant)variant));
        if (seed == 0 || run(seed, &mode, &totals, checker, &hash)) {
            seed = 1;
            while (seed <= seeds && run(seed, &mode, &totals, checker, &hash)) {
                seed++;
            }
        }
        if (seed > seeds) {
            printf("%-20s NOT CAUGHT in %llu seeds\n", variant_name((enum variant)variant),
                   (unsigned long long)seeds);
            missed++;
        } else {
            printf("%-20s caught by %-12s at seed %llu\n", variant_name((enum variant)variant),
                   checker, (unsigned long long)seed);
        }
        fflush(stdout);
    }
    return missed == 0 ? 0 : 1;
}

struct arguments {
    uint64_t first, last, table;
    const char *remembered; /* file; NULL = none */
    struct mode mode;
    bool all, twice;
};

static bool parse(int argc, char **argv, struct arguments *out)
{
    uint64_t count = 1;
    *out = (struct arguments){.first = 1};
    for (int i = 1; i < argc; i++) {
        bool has_value = i + 1 < argc;
        if (strcmp(argv[i], "--verbose") == 0) {
            out->mode.verbose = true;
        } else if (strcmp(argv[i], "--all") == 0) {
            out->all = true; /* goes on after a failure */
        } else if (strcmp(argv[i], "--twice") == 0) {
            out->twice = true;
        } else if (strcmp(argv[i], "--compare") == 0) {
            out->mode.comparing = true;
        } else if (strcmp(argv[i], "--settings") == 0) {
            out->mode.focus.settings = true;
        } else if (strcmp(argv[i], "--refusals") == 0) {
            out->mode.focus.refusals = true;
        } else if (strcmp(argv[i], "--watchers") == 0) {
            out->mode.focus.watchers = true;
        } else if (strcmp(argv[i], "--pairs") == 0) {
            out->mode.focus.pairs = true;
        } else if (strcmp(argv[i], "--pins") == 0) {
            out->mode.focus.pins = true;
        } else if (strcmp(argv[i], "--large-slots") == 0) {
            out->mode.focus.pins = out->mode.focus.large_slots = true;
        } else if (strcmp(argv[i], "--histories") == 0) {
            out->mode.focus.histories = true;
        } else if ((strcmp(argv[i], "--seed") == 0 || strcmp(argv[i], "--from") == 0) &&
                   has_value) {
            out->first = strtoull(argv[++i], NULL, 0);
        } else if (strcmp(argv[i], "--seeds") == 0 && has_value) {
            count = strtoull(argv[++i], NULL, 0);
        } else if (strcmp(argv[i], "--voters") == 0 && has_value) {
            out->mode.focus.voters = strcmp(argv[++i], "5") == 0 ? 5 : 3;
        } else if (strcmp(argv[i], "--table") == 0 && has_value) {
            out->table = strtoull(argv[++i], NULL, 0);
            if (i + 1 < argc && argv[i + 1][0] != '-') {
                out->remembered = argv[++i];
            }
        } else if (strcmp(argv[i], "--variant") == 0 && has_value) {
            out->mode.variant = variant_find(argv[++i]);
        } else {
            return false;
        }
    }
    out->last = out->first + count - 1;
    return out->mode.variant != VARIANT_COUNT && count > 0;
}

int main(int argc, char **argv)
{
    struct arguments arguments;
    struct totals totals = {0};
    uint64_t failures = 0;
    if (!parse(argc, argv, &arguments)) {
        fprintf(stderr, "usage: sim_cluster [--seed N | --seeds N [--from M]] [--variant NAME] "
                        "[--verbose] [--all] [--twice] [--compare] [--settings] "
                        "[--refusals] [--histories] [--watchers] [--pairs] [--pins] "
                        "[--large-slots] [--voters 3|5] [--table SEEDS [FILE]]\n");
        return 2;
    }
    if (arguments.table > 0) {
        return table(arguments.table, arguments.remembered);
    }
    printf("seeds %llu..%llu\n", (unsigned long long)arguments.first,
           (unsigned long long)arguments.last);
    fflush(stdout);
    for (uint64_t seed = arguments.first; seed <= arguments.last; seed++) {
        char checker[32];
        uint64_t hashes[2] = {0, 0};
        bool well = run(seed, &arguments.mode, &totals, checker, &hashes[0]);
        /* What is compared at a time depends on the sizes that the allocator happens to give. */
        bool repeatable = !arguments.mode.comparing;
        if (well && repeatable && (arguments.twice || seed % 97 == 0)) {
            well = run(seed, &arguments.mode, &totals, checker, &hashes[1]);
            if (well && hashes[0] != hashes[1]) {
                printf("seed %llu FAILS: replay: two runs differ\n", (unsigned long long)seed);
                well = false;
            }
        }
        failures += !well;
        fflush(stdout);
        if (!well && !arguments.all) {
            break;
        }
    }
    if (arguments.mode.focus.pins) {
        failures += !report_pins(&totals.pins, arguments.last - arguments.first + 1,
                                 arguments.mode.focus.large_slots);
    }
    printf("failures %llu; %.0f virtual s, %llu operations, %llu unknown, %llu refused, %llu "
           "views, %llu crashes, %llu slots lost lawfully, %llu skips, %llu inconclusive, %llu "
           "ranges compared, %llu passed over, %llu catch-ups, %llu reads at replicas\n",
           (unsigned long long)failures, (double)totals.virtual_us / 1e6,
           (unsigned long long)totals.done, (unsigned long long)totals.unknown,
           (unsigned long long)totals.refused, (unsigned long long)totals.views,
           (unsigned long long)totals.crashes, (unsigned long long)totals.losses,
           (unsigned long long)totals.skips, (unsigned long long)totals.inconclusive,
           (unsigned long long)totals.compared, (unsigned long long)totals.passed,
           (unsigned long long)totals.catch_ups, (unsigned long long)totals.replica_reads);
    return failures == 0 ? 0 : 1;
}
