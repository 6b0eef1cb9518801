#include "node/control/health/cluster_probe.h"

#include "base/error.h"
#include "node/control/health/peer_figures.h"
#include "node/control/health/troubles.h"
#include "node/control/slots/view_install.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/flash/flash.h"
#include "node/persistence/persistence.h"
#include "ring/diagnosis/summary.h"
#include "ring/membership/absent.h"
#include "ring/quorum/quorum.h"

#include <assert.h>
#include <string.h>

#define STALLED_AFTER_MS 10000 /* a node that removes itself takes less to begin */

void cluster_probe_tick(struct cluster_probe *probe, uint64_t now_ms)
{
    assert(control_thread_is_current(probe->thread));
    const struct view *view = quorum_view(probe->thread->quorum);
    bool waits = false;
    for (size_t i = 0; i < view->node_count && !view->changing; i++) {
        waits = waits || absent_waits_to_be_drained(&view->nodes[i]);
    }
    if (!waits || probe->moving_ms == 0) {
        probe->moving_ms = now_ms;
    }
    atomic_store(&probe->removal_is_stalled, now_ms >= probe->moving_ms + STALLED_AFTER_MS);
}

static void tell_own(const struct cluster_probe *probe, struct summary *summary, size_t index)
{
    struct node *node = probe->thread->node;
    struct node_info *info = &summary->nodes[index].info;
    struct persistence_status status;
    persistence_status(node, &status);
    summary->nodes[index].is_heard = true;
    info->incarnation = node->incarnation;
    info->lease_ms_left = node_has_lease(node);
    info->min_replicas = config_min_replicas(&node->config);
    info->slow_node_ms = node->config.slow_node_ms;
    info->slow_node_copies_min = troubles_copies_min(node, summary->view);
    info->removal_stalled = atomic_load(&probe->removal_is_stalled);
    info->stuck_slots = status.stage == RECOVERY_STUCK ? status.waiting_slots : 0;
    info->flash_failed = node->flash == NULL ? INFO_UNKNOWN : flash_failure(node) != NULL;
    info->tells_zone = true;
    memcpy(info->zone, node->config.zone, sizeof(info->zone));
    view_add_current_slots(node, summary->view, &summary->current_slots);
    if (status.stage == RECOVERY_WAITING) {
        char id[NODE_ID_TEXT_SIZE];
        node_id_format(&status.awaited, id);
        summary_note_awaited(summary, bytes_of(id), status.waiting_slots);
    }
}

/* Gossip is slower than the voters. So a node with a lease trusts its view about who is down, and
 * waits for a suspicion to be confirmed. */
static bool is_heard(struct node *node, const struct view_node *other)
{
    const bool has_lease = node_has_lease(node);
    pthread_mutex_lock(&node->gossip_lock);
    const struct gossip_member *member =
        node->gossip == NULL ? NULL : gossip_find(node->gossip, &other->id);
    const bool is_heard =
        member != NULL && member->meta.size > 0 &&
        (member->status == GOSSIP_ALIVE || (member->status == GOSSIP_SUSPECT && has_lease));
    pthread_mutex_unlock(&node->gossip_lock);
    return is_heard && !(has_lease && other->status == NODE_DOWN);
}

void cluster_probe_gather(const struct cluster_probe *probe, bool uses_figures,
                          struct summary *summary)
{
    struct node *node = probe->thread->node;
    const struct view *view = summary->view;
    struct buf figures = {0};
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *member = &view->nodes[i];
        if (node_id_equal(&member->id, &node->id)) {
            tell_own(probe, summary, i);
            continue;
        }
        buf_reset(&figures, SIZE_MAX);
        const enum figures_state state =
            uses_figures ? peer_figures_read(probe->figures, view, &member->id, &figures)
                         : FIGURES_AWAITED;
        /* A node that is down has no lease, unless the figures are from before its end. */
        if (state == FIGURES_FRESH &&
            (member->status != NODE_DOWN ||
             info_find_number(buf_bytes(&figures), "lease_ms_left:") == 0)) {
            summary_read_info(summary, i, buf_bytes(&figures));
        }
        summary->nodes[i].is_heard = state != FIGURES_SILENT && is_heard(node, member);
    }
    summary->asked_ms = peer_figures_age_max_ms(view);
    buf_deinit(&figures);
}

/* A probe never waits, so the other nodes' figures are those that an earlier probe has asked for.
 */
static void explain_view(const struct cluster_probe *probe, const struct view *view,
                         struct buf *problems)
{
    struct summary summary;
    if (summary_init(&summary, view) != TORC_OK) {
        problems->failed = true;
        return;
    }
    if (summary.slots_unserved > 0) {
        peer_figures_refresh(probe->figures);
    }
    cluster_probe_gather(probe, summary.slots_unserved > 0, &summary);
    problems->failed = summary_judge(&summary) != TORC_OK || problems->failed;
    for (size_t i = 0; i < summary.findings.count; i++) {
        if (summary.findings.items[i].severity == SEVERITY_BLOCKING) {
            finding_write_line(&summary.findings.items[i], problems);
            buf_append_text(problems, "\n");
        }
    }
    summary_deinit(&summary);
}

void cluster_probe_explain(const struct cluster_probe *probe, struct buf *problems)
{
    struct node *node = probe->thread->node;
    const struct view *view = node_view(node);
    if (view == NULL) {
        buf_append_text(problems, "this node has not joined a cluster yet\n");
        return;
    }
    explain_view(probe, view, problems);
    if (!node_has_lease(node)) {
        buf_append_text(problems, "this node has no lease, and may not know the others' state\n");
    }
    view_release(view);
}
