#include "ring/membership/probes.h"

#include <assert.h>

#define MS UINT64_C(1000)
#define MUCH 3                     /* times as long as usual, and as for the others */
#define LONG_WAITS_MIN 3           /* one long wait is a pause, and is the lease's business */
#define EPISODE_GAP_US (4000 * MS) /* without a long wait, which ends an episode */
#define RECENT_COUNT_MAX 64
#define USUAL_FALL 2   /* the usual wait follows shorter waits within so many probes, */
#define USUAL_RISE 256 /* and longer ones slowly, so that it does not hide a decline */
#define CLOSE_US (1500 * MS)
#define STANDSTILL_US (400 * MS) /* longer than the owner ever sleeps */
#define GIVE_UP_AFTER_LEASE_US (1000 * MS)

/* Between two probes of a size. More large ones would make a link of 1 Mbit/s lag by themselves. */
static const uint64_t calm_period_us[PROBE_SIZES] = {500 * MS, 8000 * MS};
static const uint64_t close_period_us[PROBE_SIZES] = {100 * MS, 2000 * MS};

/* ---- whom to probe ---- */

static bool is_worth_probing(const struct view_node *node)
{
    return node->status != NODE_DOWN || node->trouble.kind != TROUBLE_NONE;
}

/* A node that is down keeps its place while it has slots, so that its usual waits are kept. */
static bool has_neighbours(const struct view_node *node)
{
    return is_worth_probing(node) || node->weight_current > 0;
}

size_t probes_neighbours(const struct view *view, size_t index, uint16_t out[NEIGHBOURS_MAX])
{
    const size_t nodes = view->node_count;
    size_t count = 0;
    for (int side = 0; side < 2 && has_neighbours(&view->nodes[index]); side++) {
        size_t met = 0;
        for (size_t step = 1; step < nodes && met < NEIGHBOURS_MAX / 2; step++) {
            const size_t at = (index + (side == 0 ? step : nodes - step)) % nodes;
            if (!has_neighbours(&view->nodes[at])) {
                continue;
            }
            met++;
            if (!view_list_has(out, count, (int)at)) {
                out[count++] = (uint16_t)at;
            }
        }
    }
    return count;
}

/* -1 = none. The id of zeros finds an unused target. */
static int find_target(const struct probes *probes, const struct node_id *id)
{
    for (int i = 0; i < PROBE_TARGETS_MAX; i++) {
        if (node_id_equal(&probes->targets[i].id, id)) {
            return i;
        }
    }
    return -1;
}

/* What was found about an earlier run, or before the node went down, no longer holds. */
static void follow_node(struct probe_target *target, const struct view_node *node)
{
    if (target->incarnation != node->incarnation || target->is_active != is_worth_probing(node)) {
        *target = (struct probe_target){.id = node->id,
                                        .incarnation = node->incarnation,
                                        .is_neighbour = target->is_neighbour,
                                        .is_active = is_worth_probing(node),
                                        .series = {{.usual_us = target->series[0].usual_us},
                                                   {.usual_us = target->series[1].usual_us}}};
    }
}

/* NULL if there is no room. */
static struct probe_target *add_target(struct probes *probes, const struct view_node *node)
{
    int at = find_target(probes, &node->id);
    at = at >= 0 ? at : find_target(probes, &(struct node_id){0});
    if (at < 0) {
        return NULL;
    }
    probes->targets[at].id = node->id;
    follow_node(&probes->targets[at], node);
    return &probes->targets[at];
}

void probes_follow_view(struct probes *probes, const struct view *view, const struct node_id *self)
{
    const int own = view_find(view, self);
    uint16_t neighbours[NEIGHBOURS_MAX];
    const size_t count = own < 0 ? 0 : probes_neighbours(view, (size_t)own, neighbours);
    probes->lease_ms = view->lease_ms;
    probes->is_named = own >= 0 && view->nodes[own].trouble.kind != TROUBLE_NONE;
    probes->is_refilling = view->changing;
    for (size_t i = 0; i < view->node_count; i++) {
        probes->is_refilling = probes->is_refilling || view->nodes[i].status == NODE_SYNCING;
    }
    size_t others = 0;
    for (struct probe_target *at = probes->targets; at < probes->targets + PROBE_TARGETS_MAX;
         at++) {
        const int index = view_find(view, &at->id);
        at->is_neighbour = view_list_has(neighbours, count, index);
        if (index < 0 || (!at->is_neighbour && ++others > PROBE_TARGETS_MAX - NEIGHBOURS_MAX)) {
            *at = (struct probe_target){0};
        } else {
            follow_node(at, &view->nodes[index]);
        }
    }
    for (size_t i = 0; i < count; i++) {
        struct probe_target *target = add_target(probes, &view->nodes[neighbours[i]]);
        assert(target != NULL);
        target->is_neighbour = true;
    }
}

void probes_watch_closely(struct probes *probes)
{
    probes->close_until_us = probes->now_us + CLOSE_US;
}

void probes_suspect(struct probes *probes, const struct view_node *node)
{
    struct probe_target *target = add_target(probes, node);
    if (target == NULL) {
        return;
    }
    if (probes->now_us >= target->suspect_until_us) {
        target->due_us[PROBE_LARGE] = 0;
    }
    target->suspect_until_us = probes->now_us + CLOSE_US;
    probes_watch_closely(probes);
}

/* ---- waits ---- */

static bool is_long(const struct probes *probes, const struct probe_series *series, uint64_t us)
{
    return series->usual_us != 0 && us > probes->slow_ms * MS &&
           us > MUCH * (uint64_t)series->usual_us;
}

/* True if at least half of the other neighbours answer much sooner. So a node that is slow itself
 * blames nobody. */
static bool stands_out(const struct probes *probes, const struct probe_target *target, int size)
{
    size_t others = 0;
    size_t sooner = 0;
    for (size_t i = 0; i < PROBE_TARGETS_MAX; i++) {
        const struct probe_target *other = &probes->targets[i];
        if (other != target && other->is_neighbour && other->series[size].count > 0) {
            others++;
            sooner +=
                MUCH * (uint64_t)other->series[size].recent_us < target->series[size].recent_us;
        }
    }
    return 2 * sooner >= others;
}

/* A lossy link delays only some of the probes, so half the limit is enough for the mean. */
static bool lags(const struct probes *probes, const struct probe_target *target, int size)
{
    const struct probe_series *series = &target->series[size];
    return series->recent_us > probes->slow_ms * MS / 2 &&
           series->recent_us > MUCH * (uint64_t)series->usual_us &&
           stands_out(probes, target, size);
}

/* The mean stays high for seconds after a delay has ended, so the newest probes must confirm it.
 * One short wait ends a steady delay. On a lossy link it takes many more than are usual there. */
static bool still_lags(const struct probe_series *series)
{
    return series->short_since <= MUCH * (uint64_t)series->short_count / series->long_count;
}

static uint32_t move_towards(uint32_t from, uint32_t to, unsigned steps)
{
    return (uint32_t)(((uint64_t)from * (steps - 1) + to) / steps);
}

static void note_wait(const struct probes *probes, struct probe_target *target, uint64_t wait_us)
{
    struct probe_series *series = &target->series[target->size];
    const uint32_t us = wait_us == 0 ? 1 : wait_us < UINT32_MAX ? (uint32_t)wait_us : UINT32_MAX;
    if (is_long(probes, series, us)) {
        if (series->long_count++ == 0) {
            series->since_us = probes->now_us > us ? probes->now_us - us : 0;
            series->count = series->short_count = series->short_since = 0;
        }
        series->short_count += series->short_since;
        series->short_since = 0;
        series->end_us = probes->now_us;
        series->long_us = us;
    } else if (series->long_count > 0 && probes->now_us >= series->end_us + EPISODE_GAP_US) {
        series->long_count = series->count = 0;
    } else if (series->long_count > 0) {
        const bool has_lagged = still_lags(series);
        series->short_since++;
        if (has_lagged && !still_lags(series)) {
            /* Only a large probe tells a link that is well from a narrow one that is idle. */
            target->due_us[PROBE_LARGE] = 0;
        }
    }
    if (series->long_count == 0) {
        series->usual_us = series->usual_us == 0
                               ? us
                               : move_towards(series->usual_us, us,
                                              us < series->usual_us ? USUAL_FALL : USUAL_RISE);
    }
    series->count += series->count < RECENT_COUNT_MAX;
    series->recent_us = move_towards(series->recent_us, us, series->count);
    if (!lags(probes, target, (int)target->size)) {
        series->since_us = probes->now_us; /* only the time in which it lags counts */
    }
}

void probes_set_time(struct probes *probes, uint64_t now_us)
{
    const bool has_stood_still = now_us > probes->now_us + STANDSTILL_US;
    probes->now_us = now_us;
    for (struct probe_target *at = probes->targets; at < probes->targets + PROBE_TARGETS_MAX;
         at++) {
        if (has_stood_still && at->began_us != 0) {
            at->began_us = now_us;
            at->is_spoiled = true;
        }
        for (int size = 0; size < PROBE_SIZES && probes->is_refilling; size++) {
            at->series[size].since_us = now_us;
        }
    }
}

/* ---- one probe ---- */

static bool is_overdue(const struct probes *probes, const struct probe_target *target)
{
    return probes->now_us >= target->began_us + probes->lease_ms * MS / 2;
}

static void end_probe(const struct probes *probes, struct probe_target *target)
{
    target->due_us[target->size] = probes->now_us;
    target->began_us = target->sent_us = 0;
    target->is_spoiled = false;
}

/* A peer that stands still counts as one long wait, however many probes time out. One that loses
 * only large packets answers the small probes in between. */
static void give_up(const struct probes *probes, struct probe_target *target)
{
    if (!target->has_timed_out) {
        /* The other side may know no usual wait either, and none is that long. */
        struct probe_series *series = &target->series[target->size];
        series->usual_us = series->usual_us != 0 ? series->usual_us : target->series[0].usual_us;
        if (series->usual_us != 0) {
            note_wait(probes, target, probes->now_us - target->began_us);
        }
    }
    target->has_timed_out = true;
    end_probe(probes, target);
}

/* The node in trouble sees all its peers as bad. Its own probes would only add to the trouble. */
static bool is_due(const struct probes *probes, const struct probe_target *target,
                   enum probe_size size)
{
    const bool is_close = probes_are_close(probes) && !probes->is_named;
    return target->due_us[size] == 0 ||
           probes->now_us >=
               target->due_us[size] + (is_close ? close_period_us : calm_period_us)[size];
}

enum probe_step probes_step(struct probes *probes, struct probe_target *target)
{
    const bool fails = target->is_active && (target->fails || target->is_stuck);
    if (!target->is_neighbour && !fails && probes->now_us >= target->suspect_until_us) {
        *target = (struct probe_target){0};
    }
    if (!target->is_active) {
        return PROBE_CLOSE;
    }
    if (fails || target->series[0].long_count + target->series[1].long_count > 0) {
        probes_watch_closely(probes);
    }
    if (target->began_us == 0) {
        /* The first probe is small, so that there is a usual wait if large ones never pass. */
        const bool is_large = is_due(probes, target, PROBE_LARGE) &&
                              (!target->is_neighbour || target->due_us[PROBE_SMALL] != 0);
        if (!is_large && !(target->is_neighbour && is_due(probes, target, PROBE_SMALL))) {
            return PROBE_WAIT;
        }
        target->size = is_large ? PROBE_LARGE : PROBE_SMALL;
        target->began_us = probes->now_us;
    }
    target->fails = target->fails || is_overdue(probes, target);
    if (probes->now_us >= target->began_us + probes->lease_ms * MS + GIVE_UP_AFTER_LEASE_US) {
        give_up(probes, target);
        return PROBE_CLOSE;
    }
    return target->sent_us == 0 ? PROBE_SEND : PROBE_WAIT;
}

void probes_sent(const struct probes *probes, struct probe_target *target)
{
    assert(target->began_us != 0);
    target->sent_us = probes->now_us;
}

void probes_lost(struct probe_target *target)
{
    target->sent_us = 0;
}

void probes_answered(struct probes *probes, struct probe_target *target,
                     const struct probe_answer *answer)
{
    if (target->sent_us == 0) {
        return; /* a view has reset the target */
    }
    struct probe_series *series = &target->series[target->size];
    if (answer->usual_us != 0 && (series->usual_us == 0 || answer->usual_us < series->usual_us)) {
        series->usual_us = answer->usual_us;
    }
    if (!target->is_spoiled) {
        note_wait(probes, target, probes->now_us - target->sent_us + answer->disk_us);
    }
    target->fails = target->fails && (target->size != PROBE_LARGE || is_overdue(probes, target));
    target->disk_us = answer->disk_us;
    target->is_stuck = answer->is_stuck;
    target->has_timed_out = false;
    end_probe(probes, target);
}

uint32_t probes_usual_us(const struct probes *probes, const struct node_id *id,
                         enum probe_size size)
{
    const int at = find_target(probes, id);
    return at < 0 ? 0 : probes->targets[at].series[size].usual_us;
}

/* ---- findings ---- */

static uint16_t to_ms(uint32_t us)
{
    return us / MS < UINT16_MAX ? (uint16_t)((us + MS - 1) / MS) : UINT16_MAX;
}

struct probe_finding probes_finding(const struct probes *probes, const struct probe_target *target)
{
    struct probe_finding finding = {.id = target->id,
                                    .flags = target->fails || target->is_stuck ? FINDING_FAILS : 0};
    bool has_lasted = false;
    bool goes_on = false;
    for (int size = PROBE_SIZES - 1; size >= 0 && target->is_neighbour; size--) {
        const struct probe_series *series = &target->series[size];
        if (series->long_count >= LONG_WAITS_MIN && lags(probes, target, size)) {
            finding.flags |= FINDING_LAGS;
            has_lasted = has_lasted || series->end_us >= series->since_us + SLOW_AFTER_MS * MS;
            goes_on = goes_on || still_lags(series);
            finding.flags |= target->disk_us > series->recent_us / 2 ? FINDING_DISK : 0;
            finding.wait_ms = to_ms(series->long_us);
            finding.usual_ms = to_ms(series->usual_us);
        }
    }
    finding.flags |= has_lasted && goes_on ? FINDING_SLOW : 0;
    return finding;
}
