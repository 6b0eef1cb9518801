#include "tests/sim/real/bad_nodes.h"

#include "node/control/slots/view_install.h"
#include "node/core/node.h"
#include "ring/membership/probes.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <string.h>

#define MBIT 125000     /* bytes */
#define LONG_SHARE 0.08 /* of the random faults: they last until a slow node has been found */

/* ---- defects ---- */

static const struct symptoms {
    const char *name;
    struct route out, in;
    uint64_t bytes_per_second; /* 0 = no limit */
    uint64_t sync_delay;
} symptoms[DEFECTS] = {
    [DEFECT_NONE] = {.name = "is well"},
    [DEFECT_LOSES_LARGE] = {.name = "loses large packets",
                            .out.size_max = PACKET_SIZE_MAX,
                            .in.size_max = PACKET_SIZE_MAX},
    [DEFECT_SENDS_NO_LARGE] = {.name = "sends no large packets", .out.size_max = PACKET_SIZE_MAX},
    [DEFECT_GETS_NO_LARGE] = {.name = "gets no large packets", .in.size_max = PACKET_SIZE_MAX},
    [DEFECT_LATE] = {.name = "is late", .out.delay = 100 * MS},
    [DEFECT_LOSSY] = {.name = "loses packets", .out.loss = 0.2, .out.backs_off = true},
    [DEFECT_NARROW] = {.name = "has a narrow link", .bytes_per_second = MBIT},
    [DEFECT_MODEST] = {.name = "has a modest link", .bytes_per_second = 20 * MBIT},
    [DEFECT_STARVED] = {.name = "is starved of CPU"},
    [DEFECT_FREEZES] = {.name = "freezes again and again"},
    [DEFECT_SLOW_DISK] = {.name = "has a slow disk", .sync_delay = 300 * MS}};

static struct patient {
    const struct host *host;
    enum defect defect;
    struct bottleneck out, in;
    struct fiber *freezer; /* NULL = none */
} patients[NODE_HOSTS];

static void *freeze_repeatedly(void *argument)
{
    const struct patient *patient = argument;
    const uint64_t lease = scenario_lease();
    const bool is_starved = patient->defect == DEFECT_STARVED;
    while (patient->defect != DEFECT_NONE) {
        faults_pause(patient->host, is_starved ? 190 * MS : lease * 3 / 2);
        if (patient->defect != DEFECT_NONE) {
            fiber_wait(is_starved ? 10 * MS : lease * 7 / 2);
        }
    }
    return NULL;
}

static void shape_route(struct route *route, const struct route *like, struct bottleneck *queue)
{
    const unsigned cuts = route->cuts; /* they belong to other faults */
    *route = *like;
    route->cuts = cuts;
    route->bottleneck = queue->bytes_per_second != 0 ? queue : NULL;
}

static void set_defect(const struct host *host, enum defect defect)
{
    struct patient *patient = &patients[host->index];
    const struct symptoms *of = &symptoms[defect];
    trace("fault: %s %s", host->name, of->name);
    patient->host = host;
    patient->defect = defect;
    patient->out = patient->in = (struct bottleneck){.bytes_per_second = of->bytes_per_second};
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        /* A link between two bad nodes keeps the earlier defect, until either is cured. */
        if (i != host->index && (defect == DEFECT_NONE || patients[i].defect == DEFECT_NONE)) {
            shape_route(network_route(host, host_at(i)), &of->out, &patient->out);
            shape_route(network_route(host_at(i), host), &of->in, &patient->in);
        }
    }
    disk_delay_syncs(host, of->sync_delay);
}

void bad_node_begin(const struct host *host, enum defect defect)
{
    struct patient *patient = &patients[host->index];
    assert(patient->defect == DEFECT_NONE && patient->freezer == NULL);
    set_defect(host, defect);
    if (defect == DEFECT_STARVED || defect == DEFECT_FREEZES) {
        patient->freezer = fiber_start(NULL, "fault", freeze_repeatedly, patient);
    }
}

void bad_node_cure(const struct host *host)
{
    struct patient *patient = &patients[host->index];
    set_defect(host, DEFECT_NONE);
    if (patient->freezer != NULL) {
        fiber_wake(patient->freezer);
        fiber_join(patient->freezer);
        patient->freezer = NULL;
    }
}

void bad_node_happen(const struct host *host, bool is_alone)
{
    if (patients[host->index].defect != DEFECT_NONE || patients[host->index].freezer != NULL) {
        return;
    }
    const enum defect last = scenario.persist == PERSIST_ALWAYS ? DEFECT_SLOW_DISK : DEFECT_FREEZES;
    if (is_alone) {
        bad_nodes_check_begin(host);
    }
    bad_node_begin(host, (enum defect)draw(DEFECT_LOSES_LARGE, last));
    const bool is_long = chance(LONG_SHARE);
    fiber_sleep(draw(LEASE, 8 * LEASE) + (is_long ? (SLOW_AFTER_MS + 2000) * MS : 0));
    bad_node_cure(host);
    /* A view may still come for it. */
    fiber_sleep((is_long ? BAD_NODE_FADE_TIME : LEASE) + machines_view_delay());
    if (is_alone) {
        bad_nodes_check_end();
    }
}

/* ---- the checker ---- */

static struct {
    uint64_t epoch; /* of the newest view that any node has installed */
    struct standing standings[NODE_HOSTS];
    unsigned most_set_aside;
    bool has_last_copy[NODE_HOSTS]; /* in that view */

    bool is_checking;
    bool is_bad[NODE_HOSTS];
} seen;

void bad_nodes_check_begin(const struct host *bad)
{
    seen.is_checking = seen.is_bad[bad->index] = true;
}

void bad_nodes_check_end(void)
{
    seen.is_checking = false;
    memset(seen.is_bad, 0, sizeof(seen.is_bad));
}

const struct standing *bad_nodes_standing(const struct host *host)
{
    return &seen.standings[host->index];
}

unsigned bad_nodes_most_set_aside(void)
{
    return seen.most_set_aside;
}

static void follow_node(const struct host *host, const struct view_node *node)
{
    struct standing *standing = &seen.standings[host->index];
    const struct view_node *before = &standing->now;
    const bool is_excluded = node->status != NODE_UP && before->status == NODE_UP;
    const bool is_set_aside = node->trouble.set_aside && !before->trouble.set_aside;
    const bool is_healthy = !seen.is_bad[host->index] && !causes_show_in_flash_probes(host);
    if (seen.is_checking && is_healthy && (is_excluded || is_set_aside)) {
        fail("blame", "view %llu %s %s, which is healthy", (unsigned long long)seen.epoch,
             is_excluded ? "excludes" : "sets aside", host->name);
    }
    if (node->status != before->status || node->trouble.kind != before->trouble.kind ||
        node->trouble.set_aside != before->trouble.set_aside) {
        trace("view %llu: %s has status %d, trouble %u%s", (unsigned long long)seen.epoch,
              host->name, node->status, node->trouble.kind,
              node->trouble.set_aside ? ", and is set aside" : "");
    }
    causes_note_exclusion(host, node->trouble.set_aside && node->status != NODE_UP);
    standing->namings += node->trouble.kind != TROUBLE_NONE && before->trouble.kind == TROUBLE_NONE;
    standing->asides += is_set_aside;
    standing->exclusions += is_excluded;
    standing->excluded_at = is_excluded ? world_now() : standing->excluded_at;
    standing->now = *node;
}

static void follow_view(const struct view *view)
{
    seen.epoch = view->epoch;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        seen.is_checking = seen.is_checking && !(seen.is_bad[i] && seen.has_last_copy[i]);
    }
    unsigned set_aside = 0;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        const struct host *host = host_at(i);
        const int index = host->node == NULL ? -1 : view_find(view, &host->node->id);
        if (index >= 0) {
            follow_node(host, &view->nodes[index]);
            seen.has_last_copy[i] = view_has_last_copy(view, (size_t)index);
            set_aside += view->nodes[index].trouble.set_aside;
        }
    }
    seen.most_set_aside = set_aside > seen.most_set_aside ? set_aside : seen.most_set_aside;
}

bool __real_view_install(struct node *node, const struct copy_adapter *adapter,
                         const struct view *view, uint16_t *peers);
REPLACE(bool, view_install, struct node *node, const struct copy_adapter *adapter,
        const struct view *view, uint16_t *peers)
{
    if (view->epoch > seen.epoch) {
        follow_view(view);
        causes_note_view(view);
    }
    return __real_view_install(node, adapter, view, peers);
}
