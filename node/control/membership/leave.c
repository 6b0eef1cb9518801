/*
 * How a node leaves in an orderly way. It reports that it is leaving, and the view gives its slots
 * to their other owners, or moves them if they have none. Once the node leads nothing, is complete
 * as a replica, its clients have moved (sentinel/moving.h), and the others have answered that are
 * needed instead of it, it says goodbye, so that nobody waits for it.
 */
#include "base/error.h"
#include "node/control/control.h"
#include "node/control/membership/gossip_driver.h"
#include "node/control/slots/view_install.h"
#include "node/control/views/quorum_driver.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/os/service_manager.h"
#include "node/store/keys/databases.h"
#include "ring/quorum.h"

#define LOOK_PERIOD_MS 20
#define GOODBYE_LIMIT_MS 1500 /* to wait for the view that counts this node as down */
#define SAY_PERIOD_MS 5000    /* between lines about what is not handed over */

/* True if the node has said goodbye. There may be no view yet that tells. Gossip lock held. */
static bool has_left(const struct node *node, const struct node_id *id)
{
    const struct gossip_member *member = gossip_find(node->gossip, id);
    return member != NULL && member->status == GOSSIP_LEFT;
}

/* True if another node could lead this node's slots. */
static bool somebody_takes(struct node *node, const struct view *view, int self)
{
    bool found = false;
    pthread_mutex_lock(&node->gossip_lock);
    for (size_t i = 0; i < view->node_count && !found; i++) {
        const struct view_node *other = &view->nodes[i];
        found = (int)i != self && other->status == NODE_UP && !other->leaving &&
                (other->weight_current > 0 || other->weight_target > 0) &&
                !has_left(node, &other->id);
    }
    pthread_mutex_unlock(&node->gossip_lock);
    return found;
}

/* With persistence a slot that has no other owner stays here, in the files. */
static bool stays_in_files(const struct view *view, uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    return persistence_is_on(&view->persistence) && view_owners(view, slot, owners) > 0 &&
           view->nodes[owners[0]].leaving;
}

static size_t count_led(struct node *node, const struct view *view)
{
    size_t led = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        struct slot *slot = &node->slots[i];
        if (!slot_try_lock(slot)) {
            led++; /* a command is being executed there */
            continue;
        }
        led += slot->copy.role == COPY_PRIMARY && !stays_in_files(view, (uint16_t)i);
        slot_unlock(slot);
    }
    return led;
}

/* Of the slots that this node leads. */
static size_t count_keys(struct node *node)
{
    size_t keys = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        struct slot *slot = &node->slots[i];
        if (!slot_try_lock(slot)) {
            keys++; /* at least the one that a long command is about */
            continue;
        }
        keys += slot->copy.role == COPY_PRIMARY ? databases_count(slot_keys(slot)) : 0;
        slot_unlock(slot);
    }
    return keys;
}

/* Replies that wait for acknowledgements. They could not be sent after the goodbye. */
static size_t count_waiting(const struct node *node)
{
    size_t waiting = 0;
    for (unsigned i = 0; i < node->worker_count; i++) {
        waiting += atomic_load_explicit(&node->workers[i]->waiting_count, memory_order_relaxed);
    }
    return waiting;
}

/* True if the clients that were told to move have done so, or have had their time. */
static bool clients_have_moved(const struct node *node)
{
    unsigned moved = 0;
    for (unsigned i = 0; i < node->worker_count; i++) {
        moved += atomic_load(&node->workers[i]->clients_moved);
    }
    return moved == node->worker_count;
}

/* True if this node has had no lease for long. Then there is no majority that could give its slots
 * to others. */
static bool is_cut_off(const struct node *node, const struct view *view)
{
    return clock_lease_ms() > atomic_load(&node->lease_until_ms) + 2 * (uint64_t)view->lease_ms;
}

static void say_goodbye(struct control *control, uint64_t now_ms)
{
    if (!control->said_goodbye) {
        control->said_goodbye = true;
        control->leave_until_ms = now_ms + GOODBYE_LIMIT_MS;
        log_info(&control->node->log, "leaving: nothing depends on this node any more");
    }
    quorum_driver_leave(control); /* repeated, because it is a datagram */
}

/* True if nothing depends on this node any more. `led`: slots that it leads. */
static bool is_done(struct control *control, const struct view *view, int self, size_t led,
                    uint64_t now_ms)
{
    struct node *node = control->node;
    bool up = view->nodes[self].status == NODE_UP;
    struct view_progress state = view_progress_look(node);
    /* The files keep what no other node has. So for that it waits no longer than a lease. */
    const bool has_had_time =
        persistence_is_on(&view->persistence) && now_ms >= control->leave_began_ms + view->lease_ms;
    if ((up && (!view->nodes[self].leaving || state.unready + state.busy > 0 ||
                !clients_have_moved(node))) ||
        led > 0 || (count_waiting(node) > 0 && !has_had_time)) {
        control->farewell.epoch = 0;
        return false;
    }
    pthread_mutex_lock(&node->gossip_lock);
    bool safe = farewell_may_go(&control->farewell, view, &node->id, node->gossip, now_ms);
    pthread_mutex_unlock(&node->gossip_lock);
    return safe || has_had_time;
}

/* For whoever wonders why the node does not end. */
static void say_what_lacks(struct control *control, size_t led, uint64_t now_ms)
{
    if (led == 0 || now_ms < control->leave_say_ms) {
        return;
    }
    control->leave_say_ms = now_ms + SAY_PERIOD_MS;
    uint64_t left_ms = control->leave_until_ms > now_ms ? control->leave_until_ms - now_ms : 0;
    log_info(&control->node->log,
             "leaving: %zu slots are not handed over yet; waiting for up to %llu s, then what no "
             "other node has of them is lost",
             led, (unsigned long long)(left_ms + 999) / 1000);
}

/* No other node could take anything, however long this one waited. */
static void stop_alone(struct node *node, const struct view *view)
{
    size_t keys = persistence_is_on(&view->persistence) ? 0 : count_keys(node);
    if (keys > 0) {
        log_warning(&node->log,
                    "leaving at once: no other node is up to take the slots, and %zu keys go with "
                    "this one",
                    keys);
    }
    node_stop(node);
}

void leave_tick(struct control *control, uint64_t now_ms)
{
    struct node *node = control->node;
    if (!atomic_load(&node->leaving) || control->quorum == NULL || now_ms < control->leave_at_ms) {
        return;
    }
    control->leave_at_ms = now_ms + LOOK_PERIOD_MS;
    const struct view *view = quorum_view(control->quorum);
    int self = view_find(view, &node->id);
    if (control->leave_until_ms == 0) {
        control->leave_began_ms = now_ms;
        control->leave_until_ms = now_ms + (uint64_t)node->config.leave_timeout_s * 1000;
        control->leave_say_ms = now_ms + SAY_PERIOD_MS / 2;
        log_info(&node->log, "leaving: handing the slots over");
        service_manager_stopping(&node->log, node->config.leave_timeout_s);
    }
    if (self < 0 || (control->said_goodbye && view->nodes[self].status == NODE_DOWN) ||
        twins_is_replaced(control) || (!control->said_goodbye && is_cut_off(node, view))) {
        node_stop(node);
        return;
    }
    if (!control->said_goodbye && !somebody_takes(node, view, self)) {
        stop_alone(node, view);
        return;
    }
    bool late = now_ms >= control->leave_until_ms;
    if (control->said_goodbye) {
        say_goodbye(control, now_ms);
        if (late) {
            node_stop(node);
        }
        return;
    }
    size_t led = count_led(node, view);
    if (is_done(control, view, self, led, now_ms)) {
        say_goodbye(control, now_ms);
    } else if (late) {
        log_warning(&node->log,
                    "--leave-timeout has passed: leaving with %zu slots not handed over", led);
        say_goodbye(control, now_ms);
    } else {
        say_what_lacks(control, led, now_ms);
    }
}
