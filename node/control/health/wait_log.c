#include "node/control/health/wait_log.h"

#include "base/error.h"
#include "node/control/health/cluster_probe.h"
#include "node/control/slots/takeover_driver.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/memory/memory.h"
#include "ring/diagnosis/rebuild_outlook.h"
#include "ring/diagnosis/shortage.h"
#include "ring/quorum/quorum.h"

#include <assert.h>
#include <string.h>

#define FIRST_MS 5000 /* a restart or a failover takes less */
#define REPEAT_MS 60000
#define EVICTING_MS 30000 /* busy primaries may take so long to evict for a refill */

static void note_shortage(struct wait_log *log, uint64_t now_ms)
{
    /* A shortage is normal for a moment, while keys are evicted to make room for refills. So this
     * node's own shortage counts only if it has hardly shrunk since the last check. */
    struct node *self = log->thread->node;
    /* A load from the data files fills the memory only for a while. */
    const uint64_t own = atomic_load(&self->disk.is_recovering) ? 0 : memory_shortage(self);
    const bool stands = own > 0 && log->shortage > 0 && own >= log->shortage - log->shortage / 16;
    log->shortage_since_ms = stands ? log->shortage_since_ms : now_ms;
    const struct shortage shortage =
        stands && (!node_may_evict(self) || now_ms >= log->shortage_since_ms + EVICTING_MS)
            ? (struct shortage){.node = log->thread->node->id, .bytes = own}
        : log->for_removal.bytes > 0 ? log->for_removal
                                     : quorum_shortage(log->thread->quorum);
    log->shortage = own;
    spin_lock(&log->lock);
    log->shown = shortage;
    spin_unlock(&log->lock);
}

struct shortage wait_log_shortage(struct wait_log *log)
{
    spin_lock(&log->lock);
    const struct shortage shortage = log->shown;
    spin_unlock(&log->lock);
    return shortage;
}

static void note_rebuild(struct wait_log *log)
{
    const struct rebuild rebuild = quorum_rebuild(log->thread->quorum);
    spin_lock(&log->lock);
    log->rebuild = rebuild;
    spin_unlock(&log->lock);
}

struct rebuild wait_log_rebuild(struct wait_log *log)
{
    spin_lock(&log->lock);
    const struct rebuild rebuild = log->rebuild;
    spin_unlock(&log->lock);
    return rebuild;
}

/* True if no view has taken in this run of the node yet. Then nodes that the view has as down may
 * run too, and wait for a majority. */
static bool is_from_before_the_start(const struct view *view, const struct node *node)
{
    const int self = view_find(view, &node->id);
    return self >= 0 && view->nodes[self].incarnation != node->incarnation;
}

/* The facts that only the control thread has. */
static void tell_waits(const struct wait_log *log, struct summary *summary)
{
    struct node *node = log->thread->node;
    const uint32_t unserved = (uint32_t)atomic_load(&node->unserved_slots);
    for (size_t i = 0; i < summary->view->node_count; i++) {
        const uint16_t peer = log->thread->peers_of_view[i];
        struct node_info *info = &summary->nodes[i].info;
        if (node_id_equal(&summary->view->nodes[i].id, &node->id)) {
            shortage_fill_info(&log->shown, info);
            rebuild_fill_info(&log->rebuild, info);
        } else if (peer != PEER_NONE && takeover_driver_waits_for(log->takeover, peer)) {
            summary->nodes[i].unconfirmed_slots = unserved;
        }
    }
}

/* troubles.h and lease_log.h report theirs at once, and say when they end. */
static bool is_for_the_log(const struct finding *finding, bool view_is_old)
{
    if (view_is_old) {
        return strcmp(finding->kind, "no-majority") == 0;
    }
    return finding->severity >= SEVERITY_WARNING && strcmp(finding->kind, "trouble") != 0 &&
           strcmp(finding->kind, "no-lease") != 0;
}

static void say(const struct wait_log *log, const struct finding *finding)
{
    struct buf line = {0};
    finding_write_line(finding, &line);
    if (!line.failed) {
        log_warning(&log->thread->node->log, "%.*s", (int)buf_size(&line), buf_head(&line));
    }
    buf_deinit(&line);
}

/* Logs each finding when it has lasted for a while, and repeats it unless it is a mere warning. */
static void follow(struct wait_log *log, const struct summary *summary, uint64_t now_ms)
{
    const bool view_is_old = is_from_before_the_start(summary->view, log->thread->node);
    struct logged_finding next[WAIT_LOG_FINDINGS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < summary->findings.count && count < WAIT_LOG_FINDINGS_MAX; i++) {
        const struct finding *finding = &summary->findings.items[i];
        if (!is_for_the_log(finding, view_is_old)) {
            continue;
        }
        struct logged_finding *entry = &next[count++];
        *entry = (struct logged_finding){.kind = finding->kind, .say_at_ms = now_ms + FIRST_MS};
        if (finding->node >= 0) {
            entry->node = summary->view->nodes[finding->node].id;
        }
        for (const struct logged_finding *old = log->findings;
             old < log->findings + log->finding_count; old++) {
            if (old->kind == entry->kind && node_id_equal(&old->node, &entry->node)) {
                *entry = *old;
            }
        }
        if (now_ms >= entry->say_at_ms) {
            entry->say_at_ms =
                finding->severity > SEVERITY_WARNING ? now_ms + REPEAT_MS : UINT64_MAX;
            say(log, finding);
        }
    }
    memcpy(log->findings, next, count * sizeof(next[0]));
    log->finding_count = count;
}

/* Saves an idle node the walk over all slots. */
static bool is_still_well(const struct wait_log *log, const struct view *view)
{
    struct node *node = log->thread->node;
    return view->epoch == log->well_epoch && node_has_lease(node) &&
           atomic_load(&node->unserved_slots) == 0 && log->shown.bytes == 0 &&
           !atomic_load(&log->probe->removal_is_stalled);
}

void wait_log_tick(struct wait_log *log, uint64_t now_ms)
{
    assert(control_thread_is_current(log->thread));
    note_shortage(log, now_ms);
    note_rebuild(log);
    const struct view *view = log->thread->node->view; /* the view of peers_of_view */
    struct summary summary;
    if (is_still_well(log, view) || summary_init(&summary, view) != TORC_OK) {
        return;
    }
    cluster_probe_gather(log->probe, false, &summary);
    tell_waits(log, &summary);
    if (summary_judge(&summary) == TORC_OK) {
        follow(log, &summary, now_ms);
        log->well_epoch = log->finding_count == 0 ? view->epoch : 0;
    }
    summary_deinit(&summary);
}
