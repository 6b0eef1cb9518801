#include "tests/sim/real/machines.h"

#include "node/control/control.h"
#include "node/core/node.h"
#include "ring/membership/voters.h"
#include "tests/sim/pending_view.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/scenario.h"

#define ONE_RUN_IN 10
#define DEFAULT_LEASE (2 * SECOND)
#define SYNC_TIME_MAX SECOND
/* With --persist always a transaction holds its slots for several syncs. So the clients, which all
 * want the same slots, would outrun a slower disk all the time. */
#define AWAITED_SYNC_TIME_MAX (100 * MS)
#define BALLAST_BYTES 3500000 /* of each node: well above the log's queue */
#define BALLAST_VALUE_SIZE 16000
#define BALLAST_PAUSE (5 * MS) /* after each value, or it would outrun some usual disks too */
#define BALLAST_DATABASE 11    /* no workload uses it */
#define LOOK_EVERY (50 * MS)

static enum { USUAL, SLOW_SYNCS, NARROW_DISKS } kind;
static bool are_slow; /* by now */
static uint64_t sync_times[NODE_HOSTS];
static uint64_t sync_time; /* the longest of those */

void machines_choose(void)
{
    static const unsigned node_counts[] = {3, 3, 3, 4, 5};
    if (world_seed() % ONE_RUN_IN != 0) {
        return;
    }
    kind = chance(0.65) ? SLOW_SYNCS : NARROW_DISKS;
    scenario.node_count = node_counts[draw_index(COUNT_OF(node_counts))];
    scenario.copies = scenario.copies < 2 ? 2 : scenario.copies;
    scenario.threads = (unsigned)draw(1, 2); /* these runs are long, and idle workers cost time */
    scenario.lease = DEFAULT_LEASE;
    scenario.pause_max = draw(DEFAULT_LEASE, 2 * DEFAULT_LEASE);
    scenario.is_calm = scenario.memory_is_limited = scenario.allocations_fail = false;
    if (kind == NARROW_DISKS) {
        scenario.persist = chance(0.75) ? PERSIST_EVERYSEC : PERSIST_ALWAYS;
    }
}

bool machines_are_ordinary(void)
{
    return kind != USUAL;
}

bool machines_have_slow_syncs(void)
{
    return kind == SLOW_SYNCS;
}

bool machines_have_slowed_down(void)
{
    return are_slow;
}

uint64_t machines_sync_time(const struct host *host)
{
    return sync_times[host->index];
}

uint64_t machines_stretch(uint64_t time)
{
    return kind == USUAL ? time : time * DEFAULT_LEASE / LEASE;
}

uint64_t machines_view_delay(void)
{
    return kind == USUAL ? 0 : DEFAULT_LEASE + SYNCS_OF_A_VIEW * sync_time;
}

/* ---- leases ---- */

/* NULL unless the host's node is in the cluster, and stays. */
static struct node *member_at(const struct host *host)
{
    return host_runs(host) && !host->may_end && host->node->view != NULL ? host->node : NULL;
}

/* All leases may end then: see "Slow state directories" in node/control/README.md. */
static bool voters_are_changing(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        const struct node *node = member_at(host_at(i));
        const struct quorum *quorum = node == NULL ? NULL : node->control->thread.quorum;
        const struct view *next = quorum == NULL ? NULL : quorum_pending_view(quorum);
        if (next != NULL && !voters_are_same(next, quorum_view(quorum))) {
            return true;
        }
    }
    return false;
}

static bool has_lease(const struct host *host)
{
    const struct node *node = member_at(host);
    return node != NULL && host_monotonic_ns(host) / 1000000 < atomic_load(&node->lease_until_ms);
}

/* Requests wait 5 s for a lease, so their errors would show only a long outage. */
static void *watch_leases(void *argument)
{
    bool had_lease[NODE_HOSTS] = {0};
    uint64_t excused_until = 0;
    for (; scenario.phase != PHASE_CHECKING; fiber_sleep(LOOK_EVERY)) {
        if (voters_are_changing()) {
            excused_until = world_now() + DEFAULT_LEASE;
        }
        for (unsigned i = 0; i < scenario.node_count; i++) {
            const struct host *host = host_at(i);
            const bool has = has_lease(host);
            if (had_lease[i] && !has && world_now() >= excused_until &&
                !causes_explain(SYMPTOM_CLUSTERDOWN, host, world_now())) {
                fail("leases", "%s loses its lease without a cause", host->name);
            }
            had_lease[i] = has;
        }
    }
    return argument;
}

/* ---- disks ---- */

static void slow_syncs_down(void)
{
    const bool is_awaited = scenario.persist == PERSIST_ALWAYS;
    const uint64_t most = is_awaited ? AWAITED_SYNC_TIME_MAX : SYNC_TIME_MAX;
    /* If writes wait for one slow disk alone, its node is a bad node, and is rightly excluded. */
    const struct host *only = !is_awaited && chance(0.3) ? scenario_any_host() : NULL;
    sync_time = chance(0.4) ? most : draw(most / 10, most);
    trace("syncs take %.0f ms at %s", (double)sync_time / MS,
          only == NULL ? "all nodes" : only->name);
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        sync_times[i] = only == NULL || only == host_at(i) ? sync_time : 0;
    }
}

/* The workloads have too few keys for a refill to fill the log's queue. */
static void write_ballast(struct client *client)
{
    const unsigned count =
        BALLAST_BYTES / BALLAST_VALUE_SIZE * scenario.node_count / scenario.copies;
    must(client, client_call(client, "SELECT %d", BALLAST_DATABASE));
    for (unsigned i = 0; i < count; i++) {
        must(client, client_call(client, "SET ballast:%u #%d", i, BALLAST_VALUE_SIZE));
        fiber_sleep(BALLAST_PAUSE);
    }
}

static void narrow_disks_down(struct client *client)
{
    write_ballast(client);
    const uint64_t bandwidth = draw(500000, 2000000);
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        disk_set_bandwidth(host_at(i), bandwidth);
    }
}

void machines_slow_down(struct client *client)
{
    if (kind == USUAL) {
        return;
    }
    fiber_start(NULL, "leases", watch_leases, NULL);
    client_connect(client);
    if (kind == SLOW_SYNCS) {
        slow_syncs_down();
    } else {
        narrow_disks_down(client);
    }
    are_slow = true;
    if (chance(0.5)) {
        must(client, client_call(client, "CONFIG SET slowlog-max-len 77"));
    }
    client_close(client);
}
