#include "tests/sim/real/causes.h"

#include "base/min_max.h"
#include "node/core/node.h"
#include "ring/view/key_groups.h"
#include "ring/view/view.h"
#include "tests/sim/real/bad_nodes.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/scenario.h"

#define UNAVAILABLE (SYMPTOM_CLUSTERDOWN | SYMPTOM_TRYAGAIN | SYMPTOM_UNCERTAIN)

/* A failover that began in the fault's last moment takes one lease. The node that it has taken out
 * returns within another, and gets its slots back within a third. Each step is one view. */
#define RECOVERY_LEASES 3

/* How long a node may wait before it tries again. */
#define RESEND_PAUSE (1600 * MS) /* TCP, after it has backed off: see network.c */
#define SUPPORT_PAUSE SECOND     /* a voter that had to refuse a view: see quorum_lease.c */
#define DISK_RETRY (DISK_PAUSE_MAX + SECOND) /* and a node looks for room once a second */

/* A full node that drops a copy has that memory back within a second. Refills of unserved slots do
 * not wait for its disk, so it may need another second to open its log again. */
#define REPLACEMENT_PAUSE (2 * SECOND)

/* A fault explains its symptoms until its pause and the recovery have passed after its end. */
static const struct rule {
    unsigned anywhere, at_its_host; /* symptoms */
    uint64_t pause;
    bool delays_recovery; /* from other faults, which needs votes and files */
} rules[CAUSES] = {
    [CAUSE_NODE_AWAY] = {.anywhere = UNAVAILABLE, .pause = SUPPORT_PAUSE},
    [CAUSE_PLANNED_CHANGE] = {.anywhere = SYMPTOM_SILENT_NODE, .at_its_host = UNAVAILABLE},
    [CAUSE_NETWORK] = {.anywhere = UNAVAILABLE, .pause = RESEND_PAUSE},
    [CAUSE_FREEZE] = {.anywhere = UNAVAILABLE, .pause = SUPPORT_PAUSE},
    [CAUSE_EXCLUSION] = {.at_its_host = UNAVAILABLE},
    [CAUSE_ALLOCATION] = {.anywhere = UNAVAILABLE | SYMPTOM_NO_MEMORY, .pause = SUPPORT_PAUSE},
    /* SAVE fails, and writes wait at a node with --memory. See also causes_explain_unsaved. */
    [CAUSE_DISK] = {.anywhere = SYMPTOM_MISCONF | SYMPTOM_TRYAGAIN,
                    .pause = DISK_RETRY,
                    .delays_recovery = true},
    [CAUSE_AWAITED_DISK] = {.anywhere = SYMPTOM_MISCONF | UNAVAILABLE,
                            .pause = DISK_RETRY,
                            .delays_recovery = true},
    [CAUSE_DAMAGE] = {.anywhere = SYMPTOM_MISCONF | UNAVAILABLE},
    /* The other copies of its slots no longer equal its own, and must be replaced. */
    [CAUSE_EVICTING_LOAD] = {.anywhere = UNAVAILABLE, .pause = REPLACEMENT_PAUSE},
    /* Changes of settings and of key groups need votes. */
    [CAUSE_STATE_DIRECTORY] = {.anywhere = SYMPTOM_TRYAGAIN | SYMPTOM_UNCERTAIN,
                               .pause = WRITE_AGAIN,
                               .delays_recovery = true},
    /* A write waits for a replica that must read the old value. */
    [CAUSE_FLASH] = {.anywhere = SYMPTOM_TRYAGAIN | SYMPTOM_UNCERTAIN},
    /* A forwarded request times out in the primary's queue. */
    [CAUSE_OVERLOAD] = {.anywhere = UNAVAILABLE},
    [CAUSE_LONG_SCRIPT] = {.anywhere = SYMPTOM_TRYAGAIN},
    /* A write that is sent again does not wait for its keys: see node/groups/README.md. */
    [CAUSE_TWO_MOVES] = {.anywhere = SYMPTOM_UNCERTAIN},
};

/* When the last such fault has ended, or will end, with its pause; 0 = there was none. */
static uint64_t ends[CAUSES][HOSTS];
static uint64_t delayed_until;     /* the latest end of a fault that delays recovery */
static bool excluded[NODE_HOSTS];  /* for a fault */
static const struct host *damaged; /* NULL = none is */

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t recovery_time(void)
{
    uint64_t sync_time = 0;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        sync_time = later(sync_time, disk_sync_delay(host_at(i)));
    }
    return RECOVERY_LEASES * (scenario_lease() + SYNCS_OF_A_VIEW * sync_time);
}

static bool is_recent(uint64_t end, uint64_t time)
{
    return end != 0 && time <= end + recovery_time();
}

static void delay_recoveries(void)
{
    for (enum cause cause = 0; cause < CAUSES; cause++) {
        for (uint64_t *end = ends[cause]; end < ends[cause] + HOSTS; end++) {
            if (!rules[cause].delays_recovery && is_recent(*end, world_now())) {
                *end = later(*end, delayed_until);
            }
        }
    }
}

void causes_note(enum cause cause, const struct host *host, uint64_t time)
{
    if (scenario.phase == PHASE_FORMING) {
        return;
    }
    const uint64_t end = world_now() + time + rules[cause].pause;
    ends[cause][host->index] = later(ends[cause][host->index], end);
    if (rules[cause].delays_recovery) {
        delayed_until = later(delayed_until, end);
    }
    if (delayed_until > world_now()) {
        delay_recoveries();
    }
}

void causes_note_disk(const struct host *host, uint64_t time)
{
    causes_note(scenario.persist == PERSIST_ALWAYS ? CAUSE_AWAITED_DISK : CAUSE_DISK, host, time);
}

bool causes_show_in_flash_probes(const struct host *host)
{
    return is_recent(ends[CAUSE_FLASH][host->index], beyond(world_now(), BAD_NODE_FADE_TIME));
}

void causes_note_exclusion(const struct host *host, bool is_excluded)
{
    const uint64_t probed_at = beyond(world_now(), BAD_NODE_FADE_TIME);
    const bool has_cause =
        causes_explain(SYMPTOM_CLUSTERDOWN, host, probed_at) || causes_show_in_flash_probes(host);
    excluded[host->index] = is_excluded && has_cause;
}

void causes_note_view(const struct view *view)
{
    static struct node_id primaries[SLOT_COUNT];
    bool hands_over = false;
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        if (view_owners(view, slot, owners) > 0) {
            const struct node_id *primary = &view->nodes[owners[0]].id;
            hands_over = hands_over || !node_id_equal(primary, &primaries[slot]);
            primaries[slot] = *primary;
        }
    }
    if (hands_over && key_groups_step(view->groups) >= GROUPS_DRAIN) {
        causes_note(CAUSE_TWO_MOVES, host_self(), 0);
    }
}

void causes_note_damage(const struct host *host)
{
    damaged = host;
}

void causes_note_healing(void)
{
    if (damaged != NULL) {
        causes_note(CAUSE_DAMAGE, damaged, 0);
    }
    damaged = NULL;
}

static bool is_away(const struct host *host)
{
    return host->process != NULL && (!host_runs(host) || host->may_end);
}

/* True if the other nodes have all slots, and a majority of the votes. */
static bool can_be_spared(const struct host *host)
{
    bool can = scenario.copies > 1 && scenario.node_count > 2;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        can = can && (host_at(i) == host || !is_away(host_at(i)));
    }
    return can;
}

void causes_note_absence(const struct host *host)
{
    const bool is_planned =
        host->process == NULL || (host->may_end && !host->was_killed && can_be_spared(host));
    causes_note(is_planned ? CAUSE_PLANNED_CHANGE : CAUSE_NODE_AWAY, host, 0);
}

/* These faults have no known end. */
static void note_lasting_faults(void)
{
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        if (is_away(host_at(i))) {
            causes_note_absence(host_at(i));
        }
        if (excluded[i]) {
            causes_note(CAUSE_EXCLUSION, host_at(i), 0);
        }
    }
    if (damaged != NULL) {
        causes_note(CAUSE_DAMAGE, damaged, 0);
    }
}

bool causes_explain(enum symptom symptom, const struct host *host, uint64_t asked_at)
{
    note_lasting_faults();
    bool is_explained = scenario.phase == PHASE_FORMING && (symptom & UNAVAILABLE) != 0;
    for (enum cause cause = 0; cause < CAUSES; cause++) {
        for (unsigned i = 0; i < HOSTS; i++) {
            const unsigned symptoms =
                rules[cause].anywhere | (host_at(i) == host ? rules[cause].at_its_host : 0);
            is_explained |= (symptoms & symptom) != 0 && is_recent(ends[cause][i], asked_at);
        }
    }
    return is_explained;
}

bool causes_explain_stall(const struct host *host)
{
    note_lasting_faults();
    const uint64_t stalled_at = beyond(world_now(), host->node->config.leave_timeout_s * SECOND);
    bool is_explained = false;
    for (enum cause cause = 0; cause < CAUSES; cause++) {
        for (unsigned i = 0; i < HOSTS; i++) {
            /* The absence of a node is why slots must move, and not why they cannot. */
            const bool is_absence = cause == CAUSE_NODE_AWAY || cause == CAUSE_PLANNED_CHANGE;
            const bool stalls = !is_absence || (host_at(i) != host && host_at(i)->was_killed);
            is_explained |= stalls && is_recent(ends[cause][i], stalled_at);
        }
    }
    return is_explained && scenario.persist == PERSIST_OFF;
}

bool causes_explain_unsaved(uint64_t asked_at)
{
    note_lasting_faults();
    unsigned broken = 0;
    unsigned troubled = 0;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        bool has_fault = false;
        for (enum cause cause = 0; cause < CAUSES; cause++) {
            has_fault |= is_recent(ends[cause][i], asked_at);
        }
        troubled += has_fault;
        broken += is_recent(ends[CAUSE_DISK][i], asked_at) ||
                  is_recent(ends[CAUSE_AWAITED_DISK][i], asked_at) ||
                  is_recent(ends[CAUSE_DAMAGE][i], asked_at);
    }
    /* One bad disk alone refuses nothing while each slot has another copy. */
    const bool has_spare =
        scenario.copies > 1 && scenario.node_count > 1 && !scenario.changes_copies;
    return broken > 0 && (troubled > 1 || !has_spare);
}
