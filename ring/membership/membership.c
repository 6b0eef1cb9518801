/*
 * Other nodes rely on these rules:
 *
 * - A view changes the status of nodes, moves slots, or begins a ring change: only one of these.
 * - A node that stops being up gets the present epoch as its last up, or the older epoch of its
 *   farewell. A syncing node becomes up only when its complete epoch is that of the view.
 * - Only a settled view lets a ring change begin or end, or the feature level rise.
 * - A slot moves if both rings place it alike; or if its primary has reported it ready under this
 *   epoch, all its new nodes are up, and one of them stays; or if it has no owner, and its nodes
 *   are all down and lost. When all have moved, the target ring becomes the current one.
 * - Slots with a new node that is lost move last. After three leases a view leaves such nodes out
 *   (view_places.h), unless that would lose acknowledged writes.
 * - To turn a change back, a view exchanges the two rings and inverts `moved`. So
 *   every slot stays where it is.
 */
#include "ring/membership/membership.h"

#include "base/error.h"
#include "ring/feature_level.h"
#include "ring/membership/absent.h"
#include "ring/membership/membership_groups.h"
#include "ring/membership/trouble.h"
#include "ring/membership/voters.h"
#include "ring/view/announced.h"
#include "ring/view/view_places.h"

#include <string.h>

static const struct member_fact *find_fact(const struct membership_input *input,
                                           const struct node_id *id)
{
    size_t low = 0;
    size_t high = input->fact_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = node_id_compare(&input->facts[middle].node.id, id);
        if (order == 0) {
            return &input->facts[middle];
        }
        if (order < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

/* NULL of those that are gone as well. */
static const struct member_fact *fact_of(const struct membership_input *input,
                                         const struct node_id *id)
{
    const struct member_fact *fact = find_fact(input, id);
    return fact == NULL || fact->gone ? NULL : fact;
}

static bool is_valid(const struct member_fact *fact)
{
    struct view_node node = fact->node;
    node.status = NODE_UP;
    node.weight_target = 0;
    return view_node_is_well_formed(&node);
}

/* A node that left without knowing the present view has served nothing under it. So others may
 * still have what the node held, even if this view took them down. */
static void take_down(struct view_node *node, const struct member_state *state, uint64_t epoch)
{
    if (node->status == NODE_UP) {
        node->last_up =
            state->left_epoch != 0 && state->left_epoch < epoch ? state->left_epoch : epoch;
    }
    node->status = NODE_DOWN;
    node->preferred = false;
}

/* Of the very run of the node that the view speaks of, also if it is gone; NULL = not known. A run
 * does not change its software, so what a fact says of its level stays true. */
static const struct member_fact *fact_of_run(const struct membership_input *input,
                                             const struct view_node *node)
{
    const struct member_fact *fact = find_fact(input, &node->id);
    return fact != NULL && fact->node.incarnation == node->incarnation ? fact : NULL;
}

static bool reads_view(const struct membership_input *input, const struct view_node *node)
{
    const struct member_fact *fact = fact_of_run(input, node);
    return !level_has(input->view->level, FEATURE_FULL_VIEW) ||
           (fact != NULL && level_supports(fact->level, input->view->level));
}

/* A node that has restarted has lost its data, unless persistence is on. */
static bool restart(const struct membership_input *input, struct view_node *node,
                    const struct member_state *state)
{
    const struct member_fact *fact = fact_of(input, &node->id);
    bool described = fact != NULL && fact->node.incarnation > node->incarnation &&
                     level_supports(fact->level, input->view->level) && is_valid(fact);
    if (!described && state->incarnation <= node->incarnation) {
        return false;
    }
    const bool lost = node->lost || !persistence_is_on(&input->view->persistence);
    bool changed = node->status != NODE_DOWN || node->lost != lost || described;
    take_down(node, state, input->view->epoch);
    node->lost = lost;
    if (described) {
        announced_copy(node, &fact->node, input->view->level);
        node->status = node->left_out ? NODE_DOWN : NODE_SYNCING;
        node->leaving = false;
    }
    return changed;
}

/* True if some other node that the view has as up may have died. An accused node may then have the
 * last copies of some slots, and would lose them if it were set to syncing. */
static bool another_may_be_dead(const struct membership_input *input, const struct view_node *node)
{
    bool found = false;
    for (size_t i = 0; i < input->view->node_count && !found; i++) {
        const struct view_node *other = &input->view->nodes[i];
        found = other->status == NODE_UP && input->states[i].late && !input->states[i].silent &&
                !node_id_equal(&other->id, &node->id);
    }
    return found;
}

static bool update_status(const struct membership_input *input, struct view_node *node,
                          const struct member_state *state)
{
    const size_t index = (size_t)(state - input->states);
    uint64_t epoch = input->view->epoch;
    bool in_the_way = node->status == NODE_SYNCING && state->accused;
    if (node->status != NODE_DOWN && (state->silent || in_the_way)) {
        take_down(node, state, epoch);
        return true;
    }
    if (node->left_out && node->weight_current == 0 && node->weight_target == 0) {
        node->left_out = false;
        return true;
    }
    if (node->status == NODE_DOWN && !node->left_out && state->heard &&
        state->incarnation == node->incarnation && reads_view(input, node) &&
        !set_aside_keeps_out(input, index)) {
        node->status = NODE_SYNCING;
        node->leaving = false;
        return true;
    }
    /* One that is given up owns nothing, and so is complete; up it would be an owner again. */
    if (node->status == NODE_SYNCING && state->complete_epoch == epoch && state->heard &&
        !view_node_is_given_up(node)) {
        node->status = NODE_UP;
        node->last_up = 0;
        node->lost = false;
        return true;
    }
    if (node->status == NODE_UP && state->accused && !another_may_be_dead(input, node)) {
        node->last_up = epoch;
        node->status = set_aside_keeps_out(input, index) ? NODE_DOWN : NODE_SYNCING;
        node->preferred = false;
        return true;
    }
    return false;
}

/* An excluded node may have returned in between: that does not put its replacement off, unless it
 * has gone down with a last copy. */
static bool is_due_for_replacement(const struct membership_input *input, size_t index)
{
    const struct member_state *state = &input->states[index];
    return input->replace_after_ms > 0 && (state->down_ms >= input->replace_after_ms ||
                                           (trouble_is_excluded(&input->view->nodes[index]) &&
                                            state->health.out_ms >= input->replace_after_ms &&
                                            !view_has_last_copy(input->view, index)));
}

static bool update_proposals(const struct membership_input *input, struct view *next, size_t index)
{
    struct view_node *node = &next->nodes[index];
    bool changed = false;
    /* What a node has asked for counts only for the incarnation in the view, not after a
     * restart. */
    bool same_run = node->incarnation == input->view->nodes[index].incarnation;
    if (input->states[index].leaving && same_run && !node->leaving && node->status != NODE_DOWN) {
        node->leaving = true;
        node->preferred = false;
        changed = true;
    }
    if (input->forget != NULL && node_id_equal(input->forget, &node->id) &&
        !view_node_is_given_up(node) && node->status == NODE_DOWN) {
        node->removing = true;
        node->lost = true;
        changed = true;
    }
    bool given_up = node->status == NODE_DOWN && !node->lost &&
                    is_due_for_replacement(input, index) &&
                    !absent_has_last_files(input->view, index) &&
                    !(persistence_is_on(&next->persistence) && absent_waits_to_be_drained(node));
    if (given_up || absent_holds_up_change(input->view, &input->states[index], index)) {
        changed = changed || !node->lost;
        node->lost = true;
    }
    return changed;
}

static bool update_preferred(const struct membership_input *input, struct view *next)
{
    int wanted = input->prefer == NULL ? -1 : view_find(next, input->prefer);
    if (wanted < 0 || next->nodes[wanted].status != NODE_UP ||
        view_node_gives_way(&next->nodes[wanted]) || next->nodes[wanted].preferred) {
        return false;
    }
    for (size_t i = 0; i < next->node_count; i++) {
        next->nodes[i].preferred = (int)i == wanted;
    }
    return true;
}

/* For a node that the view has as up: when this voter first heard its new incarnation. UINT64_MAX
 * if only gossip has reported the restart; 0 if the node has not restarted. */
static uint64_t restart_ms(const struct membership_input *input, size_t index)
{
    const struct view_node *node = &input->view->nodes[index];
    const struct member_fact *fact = fact_of(input, &node->id);
    if (input->states[index].incarnation > node->incarnation) {
        return input->states[index].first_heard_ms;
    }
    const bool is_told = fact != NULL && fact->node.incarnation > node->incarnation;
    return is_told && !input->states[index].silent ? UINT64_MAX : 0;
}

/* True if a node has restarted or died, and another node has not been heard since, so that it may
 * have crashed at the same time. With persistence, one view must take both down. Otherwise the
 * second node would seem to have outlived the first, and only its files would count. */
static bool awaits_other_ends(const struct membership_input *input)
{
    uint64_t first_restart_ms = UINT64_MAX;
    uint64_t least_heard_ms = UINT64_MAX;
    uint64_t last_died_ms = 0;
    bool any_restart = false;
    for (size_t i = 0; i < input->view->node_count; i++) {
        const struct member_state *state = &input->states[i];
        if (input->view->nodes[i].status != NODE_UP) {
            continue;
        }
        last_died_ms = state->died_ms > last_died_ms ? state->died_ms : last_died_ms;
        const uint64_t since_ms = restart_ms(input, i);
        if (since_ms != 0) {
            any_restart = true;
            first_restart_ms = since_ms < first_restart_ms ? since_ms : first_restart_ms;
        } else if (!state->silent && state->heard_ms < least_heard_ms) {
            least_heard_ms = state->heard_ms;
        }
    }
    return least_heard_ms < last_died_ms ||
           (any_restart && least_heard_ms != UINT64_MAX && least_heard_ms <= first_restart_ms);
}

static bool update_nodes(const struct membership_input *input, struct view *next)
{
    bool changed = false;
    for (size_t i = 0; i < next->node_count; i++) {
        struct view_node *node = &next->nodes[i];
        const struct member_state *state = &input->states[i];
        changed = restart(input, node, state) || update_status(input, node, state) || changed;
        changed = set_aside_update(input, next, i) || changed;
        changed = update_proposals(input, next, i) || changed;
        const struct member_fact *fact = fact_of_run(input, node);
        if (fact != NULL && announced_add_late(node, &fact->node, input->view->level)) {
            changed = true;
        }
        if (fact != NULL && is_valid(fact) && announced_follow_zone(node, &fact->node)) {
            changed = true;
        }
    }
    changed = absent_keep_older(next, &input->persistence) || changed;
    announced_keep_placement(input->view, next);
    return update_preferred(input, next) || changed;
}

/* Everybody that is up has carried out the present view. */
static bool is_settled(const struct membership_input *input)
{
    for (size_t i = 0; i < input->view->node_count; i++) {
        if (input->view->nodes[i].status == NODE_UP &&
            input->states[i].complete_epoch != input->view->epoch) {
            return false;
        }
    }
    return true;
}

/* ---- a ring change under way ---- */

/* True if nothing of the slot is left with those the current ring gives it to. */
static bool is_gone(const struct view *view, uint16_t slot)
{
    uint16_t placed[COPIES_MAX];
    size_t count = view_owners_placed(view, slot, placed);
    for (size_t i = 0; i < count; i++) {
        const struct view_node *node = &view->nodes[placed[i]];
        if (node->status != NODE_DOWN || !node->lost) {
            return false;
        }
    }
    return true;
}

/* Both rings place the slot alike: nothing has to be done for it to move. */
static bool stays(const struct view *view, uint16_t slot)
{
    uint16_t from[COPIES_MAX];
    uint16_t to[COPIES_MAX];
    size_t from_count = view_owners_placed(view, slot, from);
    size_t to_count = view_owners_target(view, slot, to);
    return from_count == to_count && memcmp(from, to, from_count * sizeof(from[0])) == 0;
}

/* Nobody has to be asked. */
static bool moves_by_itself(const struct view *view, uint16_t slot)
{
    uint16_t owners[COPIES_MAX];
    return stays(view, slot) || (view_owners(view, slot, owners) == 0 && is_gone(view, slot));
}

/* True if the slot is served and everybody whom the other ring gives it to is given up. */
static bool cannot_go(const struct view *view, uint16_t slot)
{
    uint16_t nodes[COPIES_MAX];
    size_t count = view_owners(view, slot, nodes);
    if (count == 0 || view->nodes[nodes[0]].status != NODE_UP) {
        return false;
    }
    count = view_owners_other(view, slot, nodes);
    for (size_t i = 0; i < count; i++) {
        const struct view_node *node = &view->nodes[nodes[i]];
        if (node->status != NODE_DOWN || !node->lost) {
            return false;
        }
    }
    return true;
}

/* Of level 0: turns the change back if it cannot come to its end, because those who were to have
 * some slot are lost. Not if other slots cannot go back either. */
static bool get_unstuck(const struct view *view, struct view *next)
{
    bool stuck = false;
    bool way_back = true;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        bool shut = cannot_go(view, (uint16_t)slot);
        bool moved = view_slot_moved(view, (uint16_t)slot);
        stuck = stuck || (shut && !moved);
        way_back = way_back && !(shut && moved);
    }
    if (stuck && way_back) {
        view_turn_back(next);
    }
    return stuck && way_back;
}

/* Notes the nodes that may be gone before they know the next view: those that leave and lead
 * nothing. */
static void note_leavers(const struct view *view, bool leaves[NODES_MAX])
{
    bool any = false;
    for (size_t i = 0; i < view->node_count; i++) {
        leaves[i] = view->nodes[i].leaving;
        any = any || leaves[i];
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT && any; slot++) {
        uint16_t owners[COPIES_MAX];
        if (view_owners(view, (uint16_t)slot, owners) > 0) {
            leaves[owners[0]] = false;
        }
    }
}

/* True if all nodes that are to have the slot are up, and one of them stays. Before level 1 nobody
 * can stand in for one that is lost, and one that is up is enough. */
static bool is_awaited(const struct view *view, const bool leaves[NODES_MAX], uint16_t slot)
{
    uint16_t targets[COPIES_MAX];
    size_t count = view_owners_target(view, slot, targets);
    size_t up = 0;
    bool stays = false;
    for (size_t i = 0; i < count; i++) {
        bool is_up = view->nodes[targets[i]].status == NODE_UP;
        up += is_up;
        stays = stays || (is_up && !leaves[targets[i]]);
    }
    return stays && (!level_has(view->level, FEATURE_LEFT_OUT_NODES) ||
                     (up == count && !places_await_missing(view, slot)));
}

/* Slots whose primary says so, and is the same in the next view. */
static bool move_ready(const struct membership_input *input, struct view *next)
{
    const struct view *view = input->view;
    bool leaves[NODES_MAX];
    bool moved = false;
    note_leavers(view, leaves);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        const bool waits =
            !view_slot_moved(view, (uint16_t)slot) && view_owners(view, (uint16_t)slot, owners) > 0;
        const uint8_t *ready = waits ? input->states[owners[0]].ready : NULL;
        if (ready != NULL && (ready[slot / 8] >> slot % 8 & 1) != 0 &&
            is_awaited(view, leaves, (uint16_t)slot)) {
            view_set_slot_moved(next, (uint16_t)slot);
            moved = true;
        }
    }
    return moved;
}

static bool move_by_themselves(const struct view *view, struct view *next)
{
    bool moved = false;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        if (!view_slot_moved(view, (uint16_t)slot) && moves_by_itself(view, (uint16_t)slot)) {
            view_set_slot_moved(next, (uint16_t)slot);
            moved = true;
        }
    }
    return moved;
}

static bool all_moved(const struct view *view)
{
    bool all = true;
    for (size_t i = 0; i < sizeof(view->moved); i++) {
        all = all && view->moved[i] == 0xff;
    }
    return all;
}

static bool fits(const struct membership_input *input, const struct view *next)
{
    return input->shortage == NULL ||
           capacity_allows(input->view, input->states, next, input->shortage);
}

/* Ends a ring change. The next one begins at once to take the slots away from nodes that are down,
 * if the other nodes have the memory. */
static void finish_change(const struct membership_input *input, struct view *next)
{
    view_finish_change(next);
    absent_leave_ring(next);
    if (next->changing && !fits(input, next)) {
        next->changing = false;
        for (size_t i = 0; i < next->node_count; i++) {
            next->nodes[i].weight_target = next->nodes[i].weight_current;
            next->nodes[i].weight_asked = input->view->nodes[i].weight_asked;
        }
    }
}

/* True if a node wants to free slots that have moved away. It may only do so under a later view,
 * which says that the present view is settled. */
static bool anybody_holds_moved_slots(const struct membership_input *input)
{
    bool any = false;
    for (size_t i = 0; i < input->view->node_count; i++) {
        any = any || (input->view->nodes[i].status == NODE_UP &&
                      input->states[i].capacity.holds_moved_slots);
    }
    return any;
}

static bool move_slots(const struct membership_input *input, struct view *next)
{
    const struct view *view = input->view;
    if (all_moved(view)) {
        bool settled = is_settled(input);
        if (settled) {
            finish_change(input, next);
        }
        return settled;
    }
    bool look = input->looked == NULL || !*input->looked;
    bool changed = move_ready(input, next);
    changed = (look && move_by_themselves(view, next)) || changed;
    if (!changed && level_has(view->level, FEATURE_LEFT_OUT_NODES)) {
        changed = absent_hold_up_rest(view, input->states) && places_leave_out_missing(next, view);
    } else if (!changed) {
        changed = look && get_unstuck(view, next);
    }
    if (!changed && input->looked != NULL) {
        *input->looked = true;
    }
    return changed || (anybody_holds_moved_slots(input) && is_settled(input));
}

/* ---- the beginning of a ring change ---- */

/* True if the node leads slots that nobody who stays owns, or is about to own again. */
static bool leads_alone(const struct view *view, size_t index)
{
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        size_t count = view_owners(view, (uint16_t)slot, owners);
        bool alone = count > 0 && owners[0] == index;
        for (size_t i = 0; i < count && alone; i++) {
            alone = view->nodes[owners[i]].leaving;
        }
        if (alone && !set_aside_is_returning(view, (uint16_t)slot)) {
            return true;
        }
    }
    return false;
}

/* It was down for --replace-after: others have what it was to hold. */
static bool is_replaced(const struct membership_input *input, const struct view_node *node,
                        size_t index)
{
    return node->status == NODE_DOWN && node->lost && is_due_for_replacement(input, index);
}

/* What the node itself, or what has become of it, makes of its weight; true if that changes the
 * view. */
static bool want_weight(const struct membership_input *input, struct view *next, size_t index)
{
    struct view_node *node = &next->nodes[index];
    const struct member_fact *fact = fact_of(input, &node->id);
    /* A leaving node hands over the slots of which it has the only copy. Not with persistence: its
     * files keep those slots, and the other nodes may be about to stop too. */
    bool alone = !persistence_is_on(&next->persistence) && node->leaving &&
                 node->status == NODE_UP && input->view->nodes[index].leaving &&
                 node->weight_current > 0 && leads_alone(input->view, index);
    node->weight_target = node->weight_current;
    if (node->removing || node->left_out || alone || is_replaced(input, node, index)) {
        absent_lose_share(node);
    } else if (!node->leaving && node->status == NODE_UP && fact != NULL && is_valid(fact) &&
               fact->node.weight_asked != node->weight_asked) {
        node->weight_asked = fact->node.weight_asked;
        if (!fact->waits) {
            node->weight_target = node->weight_asked;
        }
        return true;
    }
    return node->weight_target != node->weight_current;
}

/* Members that are not in the view yet, as they ask for. */
static bool admit(const struct membership_input *input, struct view *next)
{
    bool admitted = false;
    for (size_t i = 0; i < input->fact_count; i++) {
        const struct member_fact *fact = &input->facts[i];
        if (view_find(input->view, &fact->node.id) >= 0 ||
            view_was_removed(input->view, &fact->node.id)) {
            continue;
        }
        struct view_node joiner = {.id = fact->node.id,
                                   .status = NODE_UP,
                                   .weight_asked = fact->node.weight_asked,
                                   .weight_target = fact->waits ? 0 : fact->node.weight_asked};
        if (fact->gone || !level_supports(fact->level, input->view->level) || !is_valid(fact)) {
            continue; /* an invalid one would keep every other change from being made */
        }
        const struct view_node *before = absent_at_address(input->view, &fact->node);
        if (before != NULL && before->status != NODE_DOWN) {
            continue; /* that run has ended, and the voters will see it in a moment */
        }
        if (before != NULL && fact->waits) {
            joiner.weight_target = before->weight_current; /* no new share: it takes that place */
        }
        announced_copy(&joiner, &fact->node, input->view->level);
        admitted = view_put_node(next, &joiner) == TORC_OK || admitted;
    }
    return admitted;
}

/* True if some node that stays would have slots. */
static bool anybody_left(const struct view *next)
{
    for (size_t i = 0; i < next->node_count; i++) {
        if (next->nodes[i].weight_target > 0 && next->nodes[i].status != NODE_DOWN) {
            return true;
        }
    }
    return false;
}

static bool files_are_needed(const struct membership_input *input, const struct node_id *id)
{
    const int index = view_find(input->view, id);
    return index >= 0 && input->view->nodes[index].status == NODE_UP &&
           input->states[index].capacity.files_are_needed;
}

static bool remove_nodes(const struct membership_input *input, struct view *next)
{
    bool removed = false;
    for (size_t i = next->node_count; i > 0; i--) {
        struct node_id id = next->nodes[i - 1].id;
        if (next->nodes[i - 1].removing && next->nodes[i - 1].weight_current == 0 &&
            !view_is_voter(next, &id) && !files_are_needed(input, &id)) {
            removed = view_note_removed(next, &id) == TORC_OK && view_remove_node(next, &id);
        } else if (absent_is_superseded(next, i - 1) && fact_of(input, &id) == NULL) {
            removed = view_remove_node(next, &id) || removed;
        }
    }
    return removed;
}

/* Not now: nobody would be left to have the slots. */
static void put_back(const struct view *view, struct view *next)
{
    next->copies_target = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        int index = view_find(next, &view->nodes[i].id);
        next->nodes[index] = view->nodes[i];
    }
}

/* Postpones a ring change for which the nodes lack memory. New members still join, with weight 0,
 * and ask for their weight again later. True if there are new members. */
static bool hold_back(const struct membership_input *input, struct view *next)
{
    put_back(input->view, next);
    for (size_t i = 0; i < next->node_count; i++) {
        struct view_node *node = &next->nodes[i];
        if (view_find(input->view, &node->id) < 0) {
            node->weight_asked = node->weight_target = 0;
        }
    }
    return next->node_count > input->view->node_count;
}

static bool begin_change(const struct membership_input *input, struct view *next)
{
    bool changed = false;
    for (size_t i = 0; i < next->node_count; i++) {
        changed = want_weight(input, next, i) || changed;
    }
    changed = admit(input, next) || changed;
    if (input->ring != NULL && ring_proposal_check(input->ring, input->view) == TORC_OK) {
        ring_proposal_apply(input->ring, next);
        changed = true;
    }
    absent_lose_shares(next);
    if (view_rings_differ(next) && !anybody_left(next)) {
        put_back(input->view, next);
        changed = false;
    } else if (view_rings_differ(next) && !fits(input, next)) {
        changed = hold_back(input, next);
    }
    next->changing = view_rings_differ(next);
    for (size_t i = 0; next->changing && i < next->node_count; i++) {
        next->nodes[i].preferred = false; /* the balance is made anew */
    }
    return changed || remove_nodes(input, next);
}

static bool turn_back(const struct membership_input *input, struct view *next)
{
    if (input->ring == NULL || !input->ring->cancel ||
        ring_proposal_check(input->ring, input->view) != TORC_OK) {
        return false;
    }
    ring_proposal_apply(input->ring, next);
    view_turn_back(next);
    return true;
}

/* ---- the feature level ---- */

/* The cluster does without the node, and it has no vote: if it comes back it has to read what there
 * is by then. */
static bool is_dispensable(const struct membership_input *input, size_t index)
{
    const struct view_node *node = &input->view->nodes[index];
    return node->status == NODE_DOWN && !view_is_voter(input->view, &node->id) &&
           (view_node_is_given_up(node) || is_replaced(input, node, index));
}

/* The highest level that this software and every member reads. Of a member that is down and that
 * gossip has forgotten nobody knows, and it may come back: then it is the present one. */
static uint16_t common_level(const struct membership_input *input)
{
    const struct view *view = input->view;
    uint16_t common = FEATURE_LEVEL;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        const struct member_fact *fact = fact_of_run(input, node);
        if (is_dispensable(input, i) || (input->break_rise_early && node->status == NODE_DOWN)) {
            continue;
        }
        if (fact == NULL) {
            return view->level;
        }
        common = level_common(common, fact->level);
    }
    return common;
}

/* In a view of its own, which adds only what the lower level could not express: what is known of
 * the members is known of all of them. */
static struct view *raise_level(const struct membership_input *input)
{
    uint16_t level = common_level(input);
    struct view *next = level_rises(input->view->level, level) ? view_clone(input->view) : NULL;
    if (next == NULL) {
        return NULL;
    }
    next->level = level;
    for (size_t i = 0; i < next->node_count; i++) {
        const struct member_fact *fact = fact_of_run(input, &next->nodes[i]);
        if (fact != NULL) {
            announced_copy_tls_ports(&next->nodes[i], &fact->node, level);
        }
    }
    return next;
}

/* The voters stay if a majority of the new ones is unheard or late. Those may have died without
 * being down yet, and then nobody could decide anything again. True if the voters changed. */
static bool choose_voters(const struct membership_input *input, struct view *next)
{
    if (!voters_choose(next, input->view)) {
        return false;
    }
    size_t heard = 0;
    for (size_t i = 0; i < next->voter_count; i++) {
        const int index = view_find(input->view, &next->voters[i]);
        heard += index >= 0 && input->states[index].heard && !input->states[index].late;
    }
    if (heard > next->voter_count / 2) {
        return true;
    }
    next->voter_count = input->view->voter_count;
    memcpy(next->voters, input->view->voters, sizeof(next->voters));
    return false;
}

struct view *membership_next(const struct membership_input *input)
{
    if (persistence_is_on(&input->view->persistence) && awaits_other_ends(input)) {
        return NULL;
    }
    struct view *next = view_clone(input->view);
    if (next == NULL) {
        return NULL;
    }
    bool settled = is_settled(input);
    bool changed = update_nodes(input, next);
    /* Persistence is switched on only in a settled view: by then all connections carry the cut
     * counter. */
    const bool may_persist = settled || persistence_is_on(&next->persistence);
    changed = changed || (may_persist && persistence_grant(&next->persistence, &input->persistence,
                                                           next->epoch + 1));
    /* Owners change for one reason at a time: who leads is then known to whoever takes over. */
    if (!changed && input->view->changing) {
        changed = turn_back(input, next) || move_slots(input, next);
    } else if (!changed && settled) {
        changed = begin_change(input, next);
    }
    if (membership_change_groups(input, settled, next) != TORC_OK) {
        view_release(next);
        return NULL;
    }
    changed = choose_voters(input, next) || next->groups != input->view->groups || changed;
    if (!changed) {
        view_release(next);
        next = settled ? raise_level(input) : NULL;
    }
    if (next == NULL) {
        return NULL;
    }
    if (settled) {
        next->settled_epoch = input->view->epoch;
    }
    next->epoch = input->view->epoch + 1;
    return next;
}
