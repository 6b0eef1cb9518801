/*
 * Trouble for a cluster that is healthy: one node crashes and stays away, and around that moment
 * the ring changes in every way: nodes join, leave, start again with and without their state and at
 * other addresses, and operators ask for other weights. Every slot soon has its copies again
 * although the node is away, and nothing is lost. Then it comes back, or another one in its place,
 * and the cluster heals.
 */
#include "ring/quorum/lease.h"
#include "tests/sim/check_history.h"
#include "tests/sim/cluster_node.h"

#include <stdio.h>

#define LIMIT_US 30000000
#define STEP_US 100000
#define CHANGES_MAX 3 /* of the ring, in one round */

enum change {
    CHANGE_JOIN,
    CHANGE_LEAVE,         /* for good */
    CHANGE_RESTART,       /* stops in an orderly way, and starts again with its state */
    CHANGE_RESTART_EMPTY, /* the same without: another node at its address */
    CHANGE_WEIGHT,
    CHANGE_PROPOSAL,
    CHANGE_PREFER,
    CHANGE_COUNT,
};

struct mishap {
    struct cluster *cluster;
    struct prng prng;
    struct sim_node *down; /* crashed, and away; NULL = none */
    uint64_t excused;      /* losses before */
};

static bool chance(struct mishap *trouble, unsigned one_in)
{
    return prng_below(&trouble->prng, one_in) == 0;
}

static const struct view *newest_view(const struct cluster *cluster)
{
    return cluster->views[cluster->newest_epoch];
}

/* A member that runs; NULL = there is none. Without its only voter a cluster stands still. */
static struct sim_node *pick(struct mishap *trouble)
{
    struct cluster *cluster = trouble->cluster;
    const struct view *view = newest_view(cluster);
    size_t start = (size_t)prng_below(&trouble->prng, cluster->node_count);
    for (size_t i = 0; i < cluster->node_count; i++) {
        struct sim_node *node = cluster->nodes[(start + i) % cluster->node_count];
        bool decides_alone = view->voter_count == 1 && view_is_voter(view, &node->id);
        if (node->state == SIM_RUNNING && !node->leaving && view_find(view, &node->id) >= 0 &&
            !decides_alone) {
            return node;
        }
    }
    return NULL;
}

/* Members that run, stay, and have a share: they take what others had. */
static size_t count_takers(const struct cluster *cluster, const struct sim_node *but)
{
    const struct view *view = newest_view(cluster);
    size_t count = 0;
    for (size_t i = 0; i < cluster->node_count; i++) {
        const struct sim_node *node = cluster->nodes[i];
        int index = view_find(view, &node->id);
        count += node != but && node->state == SIM_RUNNING && !node->leaving && index >= 0 &&
                 view->nodes[index].status == NODE_UP && view->nodes[index].weight_current > 0 &&
                 view->nodes[index].weight_target > 0;
    }
    return count;
}

static size_t count_running(const struct cluster *cluster)
{
    size_t count = 0;
    for (size_t i = 0; i < cluster->node_count; i++) {
        count += cluster->nodes[i]->state == SIM_RUNNING;
    }
    return count;
}

/* ---- what happens ---- */

/* Nodes that have stopped in an orderly way start again. */
static void start_again(struct mishap *trouble)
{
    struct cluster *cluster = trouble->cluster;
    for (size_t i = 0; i < cluster->node_count; i++) {
        struct sim_node *node = cluster->nodes[i];
        if (node->state == SIM_STOPPED && node != trouble->down) {
            if (chance(trouble, 3)) {
                sim_move(node);
            }
            sim_start(node);
        } else if (node->state == SIM_GONE && node->replaced) {
            node->replaced = false;
            cluster_join(cluster, node->port);
        }
    }
}

static void run_for(struct mishap *trouble, uint64_t duration_us)
{
    struct cluster *cluster = trouble->cluster;
    uint64_t end_us = cluster->network.now_us + duration_us;
    while (cluster->failure == NULL && cluster->network.now_us < end_us) {
        uint64_t left_us = end_us - cluster->network.now_us;
        cluster_run_until(cluster,
                          cluster->network.now_us + (left_us < STEP_US ? left_us : STEP_US));
        start_again(trouble);
    }
}

/* The voters have not noticed yet that the one that crashed is gone. */
static bool is_unnoticed(const struct mishap *trouble)
{
    const struct view *view = newest_view(trouble->cluster);
    int index = trouble->down == NULL ? -1 : view_find(view, &trouble->down->id);
    return index >= 0 && view->nodes[index].status != NODE_DOWN;
}

static void stop(struct mishap *trouble, struct sim_node *node, enum change change)
{
    struct cluster *cluster = trouble->cluster;
    /* Three of five voters that leave hand their votes to the other two, one of which is gone. */
    bool votes = newest_view(cluster)->voter_count < VOTERS_MAX || !is_unnoticed(trouble) ||
                 check_majority_stays(cluster, node);
    if (count_takers(cluster, node) == 0 || !votes) {
        return;
    }
    node->leaving = true;
    node->returns = change == CHANGE_RESTART;
    node->replaced = change == CHANGE_RESTART_EMPTY && cluster->node_count + 2 < NETWORK_NODES_MAX;
}

static void change_ring(struct mishap *trouble)
{
    static const char *const names[CHANGE_COUNT] = {
        "a node joins",       "leaves",      "restarts",    "restarts without its state",
        "has another weight", "is proposed", "is preferred"};
    struct cluster *cluster = trouble->cluster;
    enum change change = (enum change)prng_below(&trouble->prng, CHANGE_COUNT);
    struct sim_node *node = pick(trouble);
    struct sim_node *other = pick(trouble);
    if (node == NULL || other == NULL) {
        return;
    }
    cluster_note(cluster, "trouble: %u %s", node->index, names[change]);
    switch (change) {
    case CHANGE_JOIN:
        if (cluster->node_count + 2 < NETWORK_NODES_MAX) {
            cluster_join(cluster, 0);
        }
        break;
    case CHANGE_LEAVE:
    case CHANGE_RESTART:
    case CHANGE_RESTART_EMPTY: stop(trouble, node, change); break;
    case CHANGE_WEIGHT: cluster_change_weight(cluster, node); break;
    case CHANGE_PROPOSAL:
        cluster_propose_ring(cluster, node, other->index, count_running(cluster));
        break;
    case CHANGE_PREFER: cluster_propose_prefer(cluster, node, other->index); break;
    case CHANGE_COUNT: break;
    }
}

/* True if the voters are about to take a node down: a crash would be a second fault. */
static bool is_expelling(const struct cluster *cluster)
{
    const struct view *view = newest_view(cluster);
    bool expels = false;
    for (size_t i = 0; i < cluster->node_count; i++) {
        const struct view *pending = sim_pending_view(cluster->nodes[i]);
        for (size_t j = 0; pending != NULL && j < view->node_count; j++) {
            const struct view_node *node = &view->nodes[j];
            expels = expels ||
                     (node->status == NODE_UP && !node->leaving && lease_is_taken(node, pending));
        }
    }
    return expels;
}

/* A node crashes that the cluster can do without at this moment. Another one with a share stays, or
 * nobody could take the slots of those that leave. */
static void crash_one(struct mishap *trouble)
{
    struct cluster *cluster = trouble->cluster;
    struct sim_node *node = pick(trouble);
    if (node != NULL && count_takers(cluster, node) > 0 && check_bears_loss(cluster, node) &&
        !is_expelling(cluster)) {
        cluster_note(trouble->cluster, "trouble: %u crashes", node->index);
        trouble->down = node;
        sim_crash(node);
    }
}

/* Power fails everywhere. All come back, some at other addresses, and memory is lost. */
static void restart_all(struct mishap *trouble)
{
    struct cluster *cluster = trouble->cluster;
    cluster_note(cluster, "trouble: everybody crashes");
    for (size_t i = 0; i < cluster->node_count; i++) {
        struct sim_node *node = cluster->nodes[i];
        if (node->state == SIM_RUNNING) {
            sim_crash(node);
        }
    }
    while (sim_any_running(cluster) == NULL || !chance(trouble, 8)) {
        struct sim_node *node = cluster->nodes[prng_below(&trouble->prng, cluster->node_count)];
        if (node->state == SIM_STOPPED) {
            if (chance(trouble, 2)) {
                sim_move(node);
            }
            sim_start(node);
            cluster_run_until(cluster, cluster->network.now_us + prng_below(&trouble->prng, 50000));
        }
    }
    start_again(trouble);
}

/* The one that is away comes back: as it was, at another address, as another node, or never. */
static void bring_back(struct mishap *trouble)
{
    struct cluster *cluster = trouble->cluster;
    struct sim_node *node = trouble->down;
    bool spare = cluster_can_spare(cluster, node);
    trouble->down = NULL;
    if (spare && chance(trouble, 3)) {
        node->state = SIM_GONE;
        if (cluster->node_count < NETWORK_NODES_MAX && !chance(trouble, 3)) {
            cluster_join(cluster, node->port);
        }
        return;
    }
    if (chance(trouble, 3)) {
        sim_move(node);
    }
    sim_start(node);
}

/* ---- what must hold ---- */

/* Owners that are up; and if nobody gives up a node that is away, those that may come back to their
 * place. */
static size_t count_copies(const struct cluster *cluster, const struct view *view, uint16_t slot)
{
    uint16_t nodes[COPIES_MAX];
    size_t placed = view_owners_placed(view, slot, nodes);
    size_t away = 0;
    for (size_t i = 0; i < placed && cluster->setup.replace_after_ms == 0; i++) {
        away += view->nodes[nodes[i]].status == NODE_DOWN;
    }
    return view_owners(view, slot, nodes) + away;
}

static void check_nodes(const struct cluster *cluster, const struct view *view, char *why,
                        size_t size)
{
    for (size_t i = 0; i < cluster->node_count; i++) {
        const struct sim_node *node = cluster->nodes[i];
        int index = view_find(view, &node->id);
        if (node->state == SIM_RUNNING && node->leaving && count_takers(cluster, node) > 0) {
            snprintf(why, size, "node %u has not left", node->index);
        }
        /* One that is given up is never up again, and stays a member until its vote has a taker. */
        if (node->state == SIM_RUNNING &&
            (index < 0 || !view_node_is_given_up(&view->nodes[index])) &&
            (index < 0 || node->view == NULL || view->nodes[index].status != NODE_UP ||
             node->view->epoch != view->epoch)) {
            snprintf(why, size, "node %u is not up, or behind", node->index);
        }
    }
}

/* Empty if every slot is served and has its copies. */
static void check_slots(struct cluster *cluster, char *why, size_t size)
{
    const struct view *view = newest_view(cluster);
    size_t wanted = 0;
    why[0] = '\0';
    check_nodes(cluster, view, why, size);
    for (size_t i = 0; i < view->node_count; i++) {
        wanted += view->nodes[i].weight_current > 0;
    }
    wanted = wanted > cluster->setup.copies ? cluster->setup.copies : wanted;
    if (view->changing) {
        snprintf(why, size, "a ring change is under way");
    }
    for (uint16_t slot = 0; slot < SLOT_COUNT && why[0] == '\0'; slot++) {
        uint16_t owners[COPIES_MAX];
        size_t count = view_owners(view, slot, owners);
        const struct sim_node *primary =
            count == 0 ? NULL : sim_find(cluster, &view->nodes[owners[0]].id);
        if (count_copies(cluster, view, slot) < wanted) {
            snprintf(why, size, "slot %u has %zu copies, not %zu", slot, count, wanted);
        } else if (primary == NULL || !copy_serves(&primary->copies[slot])) {
            snprintf(why, size, "slot %u is not served", slot);
        }
    }
}

static void wait_for_copies(struct mishap *trouble)
{
    struct cluster *cluster = trouble->cluster;
    char why[160] = "nothing was looked at";
    uint64_t limit_us = cluster->network.now_us + LIMIT_US + 8000 * cluster->setup.lease_ms;
    /* If the one that crashed had the last copy of a slot, that slot waits for it. */
    while (cluster->failure == NULL && why[0] != '\0' &&
           cluster->seen.excused == trouble->excused) {
        if (cluster->network.now_us >= limit_us) {
            check_describe(cluster);
            cluster_fail(cluster, "trouble: after %.1f s, with node %d away, %s",
                         (double)LIMIT_US / 1e6, trouble->down == NULL ? -1 : trouble->down->index,
                         why);
        }
        run_for(trouble, STEP_US);
        check_slots(cluster, why, sizeof(why));
    }
}

/* wait_for_copies may have ended before a node that is to restart has stopped. */
static void wait_for_restarts(struct mishap *trouble)
{
    struct cluster *cluster = trouble->cluster;
    const uint64_t limit_us = cluster->network.now_us + LIMIT_US;
    for (size_t i = 0; i < cluster->node_count; i++) {
        while (cluster->failure == NULL && cluster->nodes[i]->returns &&
               cluster->network.now_us < limit_us) {
            run_for(trouble, STEP_US);
        }
    }
}

void cluster_trouble(struct cluster *cluster, unsigned round)
{
    struct mishap trouble = {.cluster = cluster, .excused = cluster->seen.excused};
    uint64_t lease_us = cluster->setup.lease_ms * UINT64_C(1000);
    uint64_t losses = cluster->seen.losses - cluster->seen.excused;
    prng_init(&trouble.prng, cluster->seed ^ (0xab5e + round));
    unsigned changes = (unsigned)prng_below(&trouble.prng, CHANGES_MAX + 1);
    unsigned crash_at = (unsigned)prng_below(&trouble.prng, changes + 1);
    if (cluster->setup.copies < 2 || count_running(cluster) < 3) {
        return;
    }
    if (chance(&trouble, 8)) {
        restart_all(&trouble);
        return;
    }
    for (unsigned i = 0; i <= changes && cluster->failure == NULL; i++) {
        if (i == crash_at) {
            crash_one(&trouble);
        } else {
            change_ring(&trouble);
        }
        run_for(&trouble, prng_below(&trouble.prng, chance(&trouble, 2) ? 50000 : 3 * lease_us));
    }
    wait_for_copies(&trouble);
    if (cluster->failure == NULL && cluster->seen.losses - cluster->seen.excused != losses) {
        cluster_fail(cluster, "trouble: slots were lost");
    }
    if (cluster->failure == NULL && trouble.down != NULL) {
        bring_back(&trouble);
    }
    wait_for_restarts(&trouble);
}
