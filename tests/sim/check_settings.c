/* Writers change settings at any node; what was answered is at every node that serves, whole, and
 * stays. */
#include "tests/sim/cluster_settings.h"

#include "base/error.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#define WRITERS 6
#define NAMES_MAX 512 /* generations of all writers in one run */
#define SETS_MAX 65536
#define UNTRIED_MAX 8
#define PERIOD_US 15000
#define SHARED "shared" /* name of the number that all share */

/*
 * Now and then a writer also adds one to a number that all share. Such a change rests on the set in
 * which it has read the number, so none is lost.
 *
 * A writer counts up, one change at a time, under names of its own: a, b, and c while the count is
 * odd. Once it does not know what became of a change it begins anew under other names, for that
 * change may still be made.
 */
struct writer_names {
    uint64_t asked, done;
    struct untried_change {
        uint64_t value;
        uint64_t reign;     /* no set of this reign or a later one may have it */
    } untried[UNTRIED_MAX]; /* was not made, it was told */
    size_t untried_count;
};

struct writer {
    size_t names; /* index */
    bool waiting;
    bool adds;     /* one to the shared number */
    uint16_t node; /* whom it has asked, */
    uint64_t run;  /* which run of it, */
    uint64_t id;   /* and for what */
    uint64_t begun_us;
};

struct known_set {
    struct settings_number number;
    uint64_t hash;
};

struct settings_watch {
    struct writer_names names[NAMES_MAX];
    size_t names_count;
    struct writer writers[WRITERS];
    uint64_t done, unknown, untried;
    uint64_t added, perhaps; /* to the shared number: for certain, and of unknown outcome */
    struct known_set *sets;  /* by hash of the number; SETS_MAX */
    bool last;               /* nothing is asked for any more but once of each node */
};

struct settings_watch *settings_watch_create(void)
{
    struct settings_watch *watch = calloc(1, sizeof(*watch));
    if (watch == NULL) {
        abort();
    }
    watch->sets = calloc(SETS_MAX, sizeof(*watch->sets));
    if (watch->sets == NULL) {
        abort();
    }
    for (size_t i = 0; i < WRITERS; i++) {
        watch->writers[i].names = watch->names_count++;
    }
    return watch;
}

void settings_watch_destroy(struct settings_watch *watch)
{
    if (watch != NULL) {
        free(watch->sets);
        free(watch);
    }
}

/* ---- writers ---- */

static void begin_anew(struct cluster *cluster, struct writer *writer)
{
    struct settings_watch *watch = cluster->settings;
    watch->perhaps += writer->adds;
    writer->waiting = false;
    writer->names = watch->names_count;
    if (++watch->names_count >= NAMES_MAX) {
        cluster_fail(cluster, "settings: more than %d changes of unknown outcome", NAMES_MAX);
        watch->names_count--;
    }
}

static struct bytes name_text(char out[24], char letter, size_t names)
{
    int size = snprintf(out, 24, "%c%zu", letter, names);
    return (struct bytes){out, (size_t)size};
}

static uint64_t read_number(const struct settings *settings, struct bytes name)
{
    char number[24] = "";
    struct bytes value;
    if (!settings_find(settings, name, &value)) {
        return 0;
    }
    memcpy(number, value.data, value.size < 23 ? value.size : 23);
    return strtoull(number, NULL, 10);
}

static void ask(struct cluster *cluster, struct writer *writer, struct sim_node *node)
{
    struct writer_names *names = &cluster->settings->names[writer->names];
    const struct settings *settings = settings_agreement_settings(node->settings);
    struct settings_number after = {0};
    char name[3][24];
    char number[24];
    char sum[24];
    uint64_t value = names->asked + 1;
    writer->adds = !cluster->settings->last && settings->number.reign != 0 &&
                   network_chance(&cluster->network, 0.3);
    if (writer->adds) {
        after = settings->number;
    }
    int sum_size = snprintf(sum, sizeof(sum), "%llu",
                            (unsigned long long)read_number(settings, bytes_of(SHARED)) + 1);
    int size = snprintf(number, sizeof(number), "%llu", (unsigned long long)value);
    struct bytes shown = {number, (size_t)size};
    struct setting_edit edits[4] = {
        {.name = name_text(name[0], 'a', writer->names), .value = shown},
        {.name = name_text(name[1], 'b', writer->names), .value = shown},
        {.name = name_text(name[2], 'c', writer->names), .value = shown, .remove = value % 2 == 0},
        {.name = bytes_of(SHARED), .value = {sum, (size_t)sum_size}},
    };
    uint64_t now_ms = sim_now_ms(node);
    uint64_t limit_ms = 2000 + 3 * (uint64_t)cluster->setup.lease_ms;
    int result = settings_agreement_request(node->settings, edits, writer->adds ? 4 : 3, after,
                                            now_ms + limit_ms, &writer->id);
    if (result != TORC_OK && result != TORC_EAGAIN) {
        cluster_fail(cluster, "settings: node %u refuses a change: %s", node->index,
                     torc_strerror(result));
    }
    if (result == TORC_OK) {
        names->asked = value;
        writer->waiting = true;
        writer->node = node->index;
        writer->run = node->run;
        writer->begun_us = cluster->network.now_us;
    }
}

void settings_watch_event(struct cluster *cluster)
{
    struct settings_watch *watch = cluster->settings;
    struct network *network = &cluster->network;
    if (!cluster->loading) {
        return;
    }
    for (size_t i = 0; i < WRITERS; i++) {
        struct sim_node *node = cluster->nodes[network_random(network, 0, cluster->node_count - 1)];
        if (!watch->writers[i].waiting && node->state == SIM_RUNNING && node->settings != NULL &&
            network_chance(network, 0.4)) {
            ask(cluster, &watch->writers[i], node);
        }
    }
    if (cluster->faulty && network_chance(network, 0.0015)) {
        cluster_blackout(cluster);
    }
    network_push(network, (struct event){.at_us = network->now_us +
                                                  network_random(network, 0, 2 * PERIOD_US),
                                         .kind = EVENT_SETTINGS});
}

void check_settings_crashed(struct cluster *cluster, const struct sim_node *node)
{
    for (size_t i = 0; i < WRITERS; i++) {
        struct writer *writer = &cluster->settings->writers[i];
        if (writer->waiting && writer->node == node->index && writer->run == node->run) {
            cluster->settings->unknown++;
            begin_anew(cluster, writer);
        }
    }
}

/* ---- what a set says ---- */

static uint64_t value_of(const struct settings *settings, char letter, size_t names)
{
    char name[24];
    return read_number(settings, name_text(name, letter, names));
}

static void check_names(struct cluster *cluster, const struct sim_node *node,
                        const struct settings *settings, size_t index)
{
    const struct writer_names *names = &cluster->settings->names[index];
    uint64_t a = value_of(settings, 'a', index);
    uint64_t b = value_of(settings, 'b', index);
    uint64_t c = value_of(settings, 'c', index);
    if (a != b || c != (a % 2 == 1 ? a : 0)) {
        cluster_fail(cluster, "settings: half a change at node %u: a%zu %llu, b %llu, c %llu",
                     node->index, index, (unsigned long long)a, (unsigned long long)b,
                     (unsigned long long)c);
    }
    for (size_t i = 0; i < names->untried_count && i < UNTRIED_MAX; i++) {
        if (a == names->untried[i].value && settings->number.reign >= names->untried[i].reign) {
            cluster_fail(cluster, "settings: a%zu became %llu, which was said not to be made",
                         index, (unsigned long long)a);
        }
    }
}

/* The number says what is in the set, wherever and whenever it is seen. */
static void check_number(struct cluster *cluster, const struct settings *settings)
{
    struct settings_number number = settings->number;
    uint64_t hash = XXH3_64bits(settings->encoded.data, settings->encoded.size);
    size_t at = XXH3_64bits(&number, sizeof(number)) % SETS_MAX;
    struct known_set *sets = cluster->settings->sets;
    while (sets[at].hash != 0 && settings_number_compare(sets[at].number, number) != 0) {
        at = (at + 1) % SETS_MAX;
    }
    if (sets[at].hash != 0 && sets[at].hash != hash) {
        cluster_fail(cluster, "settings: there are two sets %llu.%llu",
                     (unsigned long long)number.reign, (unsigned long long)number.count);
    }
    sets[at] = (struct known_set){number, hash};
}

/* One that is being removed, and owns nothing any more, is not waited for. */
static bool serves(const struct sim_node *node)
{
    int index = node->view != NULL && node->in_view ? view_find(node->view, &node->id) : -1;
    const struct view_node *self = index < 0 ? NULL : &node->view->nodes[index];
    return self != NULL && self->status == NODE_UP && !node->dying && sim_has_lease(node) &&
           settings_agreement_is_current(node->settings) &&
           !(self->removing && self->weight_current == 0 && self->weight_target == 0);
}

static void check_answered(struct cluster *cluster, const struct sim_node *node, size_t index)
{
    const struct settings *settings = settings_agreement_settings(node->settings);
    const struct writer_names *names = &cluster->settings->names[index];
    uint64_t value = value_of(settings, 'a', index);
    if (value < names->done) {
        cluster_fail(cluster,
                     "settings: node %u serves with set %llu.%llu, in which a%zu is %llu; %llu was "
                     "answered",
                     node->index, (unsigned long long)settings->number.reign,
                     (unsigned long long)settings->number.count, index, (unsigned long long)value,
                     (unsigned long long)names->done);
    }
}

void check_settings(struct cluster *cluster, struct sim_node *node)
{
    struct settings_watch *watch = cluster->settings;
    const struct settings *settings = settings_agreement_settings(node->settings);
    int order = settings_number_compare(settings->number, node->settings_seen);
    if (order < 0) {
        cluster_fail(cluster, "settings: node %u goes back to set %llu.%llu", node->index,
                     (unsigned long long)settings->number.reign,
                     (unsigned long long)settings->number.count);
    }
    if (order > 0) {
        node->settings_seen = settings->number;
        node->settings_done_seen = UINT64_MAX;
        check_number(cluster, settings);
        for (size_t i = 0; i < watch->names_count; i++) {
            check_names(cluster, node, settings, i);
        }
        cluster_note(cluster, "node %u has set %llu.%llu", node->index,
                     (unsigned long long)settings->number.reign,
                     (unsigned long long)settings->number.count);
    }
    if (!serves(node)) {
        node->settings_done_seen = UINT64_MAX;
    } else if (node->settings_done_seen != watch->done) {
        node->settings_done_seen = watch->done;
        for (size_t i = 0; i < watch->names_count; i++) {
            check_answered(cluster, node, i);
        }
    }
}

void check_settings_outcome(struct cluster *cluster, const struct sim_node *node, uint64_t id,
                            enum settings_outcome outcome)
{
    struct settings_watch *watch = cluster->settings;
    struct writer *writer = watch->writers;
    while (writer < watch->writers + WRITERS &&
           !(writer->waiting && writer->node == node->index && writer->id == id)) {
        writer++;
    }
    if (writer == watch->writers + WRITERS) {
        cluster_fail(cluster, "settings: node %u answers what nobody asked for", node->index);
        return;
    }
    struct writer_names *names = &watch->names[writer->names];
    cluster_note(cluster, "settings: a%zu = %llu asked at node %u: outcome %d", writer->names,
                 (unsigned long long)names->asked, node->index, (int)outcome);
    writer->waiting = false;
    if (outcome == SETTINGS_DONE) {
        names->done = names->asked;
        watch->done++;
        watch->added += writer->adds;
        for (size_t i = 0; i < cluster->node_count; i++) {
            if (cluster->nodes[i]->settings != NULL && serves(cluster->nodes[i])) {
                check_answered(cluster, cluster->nodes[i], writer->names);
            }
        }
    } else if (outcome == SETTINGS_UNTRIED || outcome == SETTINGS_OUTDATED) {
        /* An earlier leader may have written the change to its own disk just before it crashed.
         * That set is superseded, and check_answered sees it if a node serves with it. */
        const uint64_t reign = settings_agreement_settings(node->settings)->number.reign;
        names->untried[names->untried_count++ % UNTRIED_MAX] =
            (struct untried_change){names->asked, outcome == SETTINGS_OUTDATED ? reign : 0};
        watch->untried++;
    } else {
        watch->unknown++;
        begin_anew(cluster, writer);
    }
    if (cluster->settings->last && outcome != SETTINGS_DONE) {
        cluster_fail(cluster, "settings: after all has healed node %u cannot change them",
                     node->index);
    }
}

/* ---- after the faults ---- */

void check_settings_healed(const struct cluster *cluster, char *why, size_t size)
{
    const struct settings *known = NULL;
    for (size_t i = 0; i < cluster->node_count; i++) {
        const struct sim_node *node = cluster->nodes[i];
        if (node->state != SIM_RUNNING) {
            continue;
        }
        if (node->settings == NULL) {
            snprintf(why, size, "node %u runs a release without settings", node->index);
            return;
        }
        const struct settings *settings = settings_agreement_settings(node->settings);
        known = known == NULL ? settings : known;
        if (!settings_agreement_is_current(node->settings)) {
            snprintf(why, size, "node %u does not know whether its settings count", node->index);
        } else if (settings_number_compare(known->number, settings->number) != 0) {
            snprintf(why, size, "node %u has settings %llu.%llu, another %llu.%llu", node->index,
                     (unsigned long long)settings->number.reign,
                     (unsigned long long)settings->number.count,
                     (unsigned long long)known->number.reign,
                     (unsigned long long)known->number.count);
        }
    }
    for (size_t i = 0; i < WRITERS; i++) {
        if (cluster->settings->writers[i].waiting) {
            snprintf(why, size, "a change of the settings is not answered");
            return;
        }
    }
    const struct settings_watch *watch = cluster->settings;
    const uint64_t sum = known == NULL ? watch->added : read_number(known, bytes_of(SHARED));
    if (sum < watch->added || sum > watch->added + watch->perhaps) {
        snprintf(why, size, "the shared number is %llu, of %llu additions and perhaps %llu more",
                 (unsigned long long)sum, (unsigned long long)watch->added,
                 (unsigned long long)watch->perhaps);
    }
}

void settings_watch_last(struct cluster *cluster)
{
    size_t writer = 0;
    cluster->settings->last = true;
    for (size_t i = 0; i < cluster->node_count && writer < WRITERS; i++) {
        if (cluster->nodes[i]->state == SIM_RUNNING) {
            ask(cluster, &cluster->settings->writers[writer++], cluster->nodes[i]);
        }
    }
}

bool settings_watch_answered(const struct cluster *cluster)
{
    for (size_t i = 0; i < WRITERS; i++) {
        if (cluster->settings->writers[i].waiting) {
            return false;
        }
    }
    return true;
}
