/*
 * A node removes itself in three steps:
 *
 * 1. It asks for weight 0 by gossip, without slots moving. The view records that request. So after
 *    a restart the node's usual weight counts as a new request, and the node gets slots again.
 * 2. It proposes a ring change that drains it. A proposal names the ring for which it was made, so
 *    several nodes take turns, and each one checks the memory that the previous one has left.
 * 3. It proposes its removal only once it owns nothing. The voters give up the data of a node that
 *    is down when its removal begins, and the node may be killed at any time.
 */
#include "node/control/membership/removal.h"

#include "base/error.h"
#include "node/control/health/wait_log.h"
#include "node/control/membership/gossip_driver.h"
#include "node/control/membership/leave.h"
#include "node/control/thread/control_thread.h"
#include "node/control/views/quorum_driver.h"
#include "node/control/views/settings_driver.h"
#include "node/core/node.h"
#include "node/memory/memory.h"
#include "node/os/service_manager.h"
#include "node/persistence/files/folder.h"
#include "ring/membership/target_ring.h"
#include "ring/quorum/quorum.h"
#include "ring/view/naming.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STEP_PERIOD_MS 500
/* After a ring change, gossip needs some time to spread the nodes' new sizes. Clients need that
 * time too: a drained node redirects them, but the address of a removed node may only time out. */
#define PAUSE_MS 3000
#define SAY_PERIOD_MS 60000
#define ROOM_PERCENT 95 /* of a node's memory for keys; the sizes of slots are estimates */

void removal_ask(struct removal *removal)
{
    atomic_store(&removal->is_asked, true);
}

bool removal_is_idle(const struct removal *removal)
{
    return atomic_load(&removal->state) >= REMOVAL_IDLE;
}

void removal_explain(const struct removal *removal, struct buf *out)
{
    static const char *const lines[] = {
        [REMOVAL_NONE] = "",
        [REMOVAL_WAITS] = "this node is being removed: it waits for the other nodes\n",
        [REMOVAL_LACKS_ROOM] = "this node cannot be removed: the other nodes lack the memory\n",
        [REMOVAL_LACKS_REPLICAS] =
            "this node cannot be removed: --min-replicas-to-write needs it\n",
        [REMOVAL_MOVES] = "this node is being removed: its slots and its vote move\n",
        [REMOVAL_DONE] = "this node is being removed: it closes its connections\n",
        [REMOVAL_IDLE] = "this node was removed; a restart makes it join as a new node\n",
        [REMOVAL_STAYS_OUT] = "this node stays out until it is restarted: its flash has failed\n"};
    buf_append_text(out, lines[atomic_load(&removal->state)]);
}

/* ---- a node removes itself ---- */

/* Counts every key as unevictable. Gossip has the sizes of the other nodes but not their limits,
 * so they are taken to have the same --memory as this node. Of the large slots, this node knows its
 * own, and those are the ones that move. */
static void read_capacities(struct node *node, const struct view *view, struct member_state *states)
{
    struct capacity own = memory_capacity(node);
    pthread_mutex_lock(&node->gossip_lock);
    for (size_t i = 0; i < view->node_count; i++) {
        const struct gossip_member *member = gossip_find(node->gossip, &view->nodes[i].id);
        const uint64_t bytes = member == NULL ? 0 : member->load.memory_bytes;
        states[i].report.capacity =
            (struct capacity){.unevictable_bytes = bytes,
                              .bytes_max = own.bytes_max / 100 * ROOM_PERCENT,
                              .has_sizes = member != NULL,
                              .stored_bytes = bytes};
    }
    pthread_mutex_unlock(&node->gossip_lock);
    for (size_t i = 0; i < own.large.count; i++) {
        own.large.items[i].is_kept = true;
    }
    const int self = view_find(view, &node->id);
    assert(self >= 0);
    states[self].report.capacity.large = own.large;
}

/* The voters let a ring change evict keys. With persistence that is for an operator to decide, so
 * this node asks for more: all keys must fit. False also without memory for the check. */
static bool keys_fit(struct removal *removal, const struct view *view,
                     const struct ring_proposal *drain, struct shortage *shortage)
{
    struct member_state *states = calloc(view->node_count, sizeof(*states));
    struct view *next = view_clone(view);
    bool fit = states != NULL && next != NULL;
    if (fit) {
        read_capacities(removal->thread->node, view, states);
        ring_proposal_apply(drain, next);
        fit = target_ring_complete(view, states, next, shortage);
    }
    view_release(next);
    free(states);
    return fit;
}

static void say_shortage(struct removal *removal, uint64_t now_ms)
{
    const struct node *node = removal->thread->node;
    if (now_ms >= removal->say_at_ms) {
        removal->say_at_ms = now_ms + SAY_PERIOD_MS;
        log_warning(&node->log,
                    "this node cannot be removed: the other nodes lack the memory for its keys. "
                    "Restart it to keep it, or make room. `torc-ring remove %s` removes it if "
                    "--eviction may evict enough keys",
                    naming_short_id(&node->id).text);
    }
}

static bool is_needed_for_writes(struct removal *removal, const struct view *view,
                                 const struct ring_proposal *drain, uint64_t now_ms)
{
    const struct node *node = removal->thread->node;
    const unsigned replicas_min = config_min_replicas(&node->config);
    const bool is_needed = ring_proposal_stops_writes(drain, view, replicas_min);
    if (is_needed && now_ms >= removal->say_at_ms) {
        removal->say_at_ms = now_ms + SAY_PERIOD_MS;
        log_warning(&node->log,
                    "this node cannot be removed: with --min-replicas-to-write %u, all writes "
                    "would be refused. Lower that, or restart the node to keep it",
                    replicas_min);
    }
    return is_needed;
}

/* Proposes step 2 or 3, if its time has come. */
static enum removal_state propose(struct removal *removal, const struct view *view,
                                  const struct view_node *self, uint64_t now_ms)
{
    const bool is_drained = self->weight_current == 0;
    const bool checks_room = !is_drained && persistence_is_on(&view->persistence);
    const struct ring_proposal_node change = {.id = self->id, .remove = is_drained};
    struct ring_proposal proposal = {.tag = view_ring_tag(view)};
    if (((checks_room || is_drained) && now_ms < removal->ring_changed_ms + PAUSE_MS) ||
        ring_proposal_add(&proposal, &change) != TORC_OK) {
        return REMOVAL_WAITS;
    }
    const bool is_valid = ring_proposal_check(&proposal, view) == TORC_OK;
    const bool is_needed = is_valid && is_needed_for_writes(removal, view, &proposal, now_ms);
    if (is_valid && !is_needed &&
        (!checks_room || keys_fit(removal, view, &proposal, &removal->wait_log->for_removal))) {
        quorum_driver_propose_ring(removal->quorum_driver, &proposal);
    }
    ring_proposal_deinit(&proposal);
    if (is_needed) {
        return REMOVAL_LACKS_REPLICAS;
    }
    if (removal->wait_log->for_removal.bytes > 0) {
        say_shortage(removal, now_ms);
        return REMOVAL_LACKS_ROOM;
    }
    return is_drained ? REMOVAL_MOVES : REMOVAL_WAITS;
}

/* `self` is NULL while the voters have not admitted this node. */
static enum removal_state step(struct removal *removal, const struct view *view,
                               const struct view_node *self, uint64_t now_ms)
{
    removal->wait_log->for_removal = (struct shortage){0};
    if (atomic_load(&removal->state) == REMOVAL_NONE) {
        log_info(&removal->thread->node->log, "removing this node from the cluster");
        gossip_driver_ask_for_no_slots(removal->gossip);
    }
    if (self == NULL || self->status != NODE_UP) {
        return REMOVAL_WAITS;
    }
    if (self->removing || view->changing) {
        return self->weight_target == 0 ? REMOVAL_MOVES : REMOVAL_WAITS;
    }
    return self->weight_asked == 0 ? propose(removal, view, self, now_ms) : REMOVAL_WAITS;
}

/* ---- a node that is removed ---- */

static bool waits_for_restart(const struct removal *removal)
{
    return removal->has_served || atomic_load(&removal->is_asked);
}

/* A removal is no failure. But whoever has just started the node expects it to serve. */
static void note_removal(struct removal *removal)
{
    const struct node *node = removal->thread->node;
    atomic_store(&removal->state, REMOVAL_DONE);
    if (node->config.rejoin) {
        log_info(&node->log, "this node was removed from the cluster: it joins as a new node %s",
                 waits_for_restart(removal) ? "when it is restarted" : "now");
    } else {
        log_write(&node->log, waits_for_restart(removal) ? LOG_INFO : LOG_WARNING,
                  "this node was removed from the cluster, and serves no more. To have the machine "
                  "join again, empty its state directory %s, or use --rejoin yes",
                  node->config.state_dir);
    }
}

void removal_tick(struct removal *removal, uint64_t now_ms)
{
    assert(control_thread_is_current(removal->thread));
    const struct node *node = removal->thread->node;
    const struct view *view = quorum_view(removal->thread->quorum);
    const int index = view_find(view, &node->id);
    const struct view_node *self = index < 0 ? NULL : &view->nodes[index];
    if (view->changing) {
        removal->ring_changed_ms = now_ms;
    }
    if (self != NULL && self->status == NODE_UP && self->incarnation == node->incarnation &&
        !self->removing) {
        removal->has_served = true;
    }
    if (atomic_load(&removal->state) == REMOVAL_DONE) {
        return;
    }
    if (self == NULL && view_was_removed(view, &node->id)) {
        note_removal(removal);
        leave_briefly(removal->leave, now_ms);
    } else if (atomic_load(&removal->is_asked) && !atomic_load(&node->leaving) &&
               now_ms >= removal->step_at_ms) {
        removal->step_at_ms = now_ms + STEP_PERIOD_MS;
        atomic_store(&removal->state, step(removal, view, self, now_ms));
    }
}

bool removal_is_remembered(struct removal *removal, const struct view *remembered)
{
    if (remembered == NULL || !view_was_removed(remembered, &removal->thread->node->id)) {
        return false;
    }
    note_removal(removal);
    return true;
}

/* The data files of a node that was drained are deleted, because other nodes have its slots on
 * their disks. Any other files may be the last copy of some keys, and are kept. */
static bool clear_data_files(const struct removal *removal)
{
    const struct node *node = removal->thread->node;
    const bool keeps = !removal->quorum_driver->was_drained;
    char former[SEGMENT_PATH_SIZE];
    unsigned count = 0;
    snprintf(former, sizeof(former), "%s/former-%s", node->config.data_dir,
             naming_short_id(&node->id).text);
    if (folder_clear(&node->config, keeps ? former : NULL, &count) != TORC_OK) {
        log_error(&node->log, "cannot clear %s (--data-dir) for the new node: %s",
                  node->config.data_dir, strerror(errno));
        return false;
    }
    if (keeps && count > 0) {
        log_warning(&node->log,
                    "the data files of the removed node are now in %s, because they may have keys "
                    "that the cluster lacks. torc-node --export-data reads that folder; delete "
                    "the folder if you need none of its keys",
                    former);
    }
    return true;
}

/* The state file goes last: after a crash before that, the node finds itself removed again. */
int removal_finish(struct removal *removal, enum sequel *sequel)
{
    const struct node *node = removal->thread->node;
    assert(atomic_load(&node->stopping));
    if (atomic_load(&removal->state) != REMOVAL_DONE) {
        return TORC_OK;
    }
    if (!node->config.rejoin) {
        service_manager_removed(&node->log);
        return TORC_OK;
    }
    if (!clear_data_files(removal) ||
        !state_file_put_aside(settings_driver_path(removal->settings), &node->log) ||
        !state_file_put_aside(removal->thread->state_file.path, &node->log)) {
        return TORC_EIO;
    }
    *sequel = waits_for_restart(removal) ? SEQUEL_IDLE : SEQUEL_NEW_NODE;
    return TORC_OK;
}
