/* What is known of each node of the view, and whether another view is called for. */
#include "base/error.h"
#include "ring/membership/absent.h"
#include "ring/membership/membership_input.h"
#include "ring/quorum/quorum_internal.h"

#include <stdlib.h>

#define RANK_DELAY_MS 200   /* for each voter of a lower id, which should have proposed by then */
#define READY_WAIT_MS 1000  /* ready slots wait so long, to move with other nodes' slots */
#define SYNCED_WAIT_MS 2000 /* a node that has synced waits so long, to come up with others */
#define SHORTAGE_FRESH_MS 1000  /* a shortage is cached so long: it takes a placement to compute */
#define SHORTAGE_SHOWN_MS 10000 /* so that torc-ring can ask why its change has not begun */
#define REBUILD_FRESH_MS 5000   /* a verdict is kept so long: a node may be down for hours */

bool quorum_hears(const struct quorum *quorum, const struct node_id *id)
{
    const struct support *support = supports_find(&quorum->supports, id);
    return node_id_equal(id, &quorum->options.self) ||
           (support != NULL && !support->ended &&
            quorum->now_ms < support->heard_ms + quorum->view->lease_ms);
}

static bool is_in_trouble(const struct quorum *quorum, const struct node_id *id)
{
    const int index = view_find(quorum->view, id);
    return index >= 0 && quorum->view->nodes[index].trouble.kind != TROUBLE_NONE;
}

/* Voters with lower ids come first, but those in trouble last: the others would wait for them. */
size_t quorum_rank(const struct quorum *quorum)
{
    const struct node_id *self = &quorum->options.self;
    size_t rank = 0;
    for (size_t i = 0; i < quorum->view->voter_count; i++) {
        const struct node_id *voter = &quorum->view->voters[i];
        const int trouble = is_in_trouble(quorum, voter) - is_in_trouble(quorum, self);
        rank += (trouble != 0 ? trouble : node_id_compare(voter, self)) < 0 &&
                quorum_hears(quorum, voter);
    }
    return rank;
}

/* ---- each node ---- */

/* What this voter itself says of the node: see list_silent. */
static bool differs_here(const struct quorum *quorum, const struct view_node *node)
{
    if (node->status == NODE_DOWN) {
        return quorum_hears(quorum, &node->id);
    }
    return !node_id_equal(&node->id, &quorum->options.self) &&
           supports_silent(&quorum->supports, &node->id, node->incarnation, quorum->view->lease_ms,
                           quorum->now_ms);
}

/* A majority of voters does not hear the node any more, or hears it again if it is down: by one
 * alone it would go down and come back without end. */
static bool majority_differs(const struct quorum *quorum, const struct view_node *node)
{
    size_t differing = 0;
    const struct view *view = quorum->view;
    for (size_t i = 0; i < view->voter_count; i++) {
        const struct node_id *voter = &view->voters[i];
        if (node_id_equal(voter, &quorum->options.self)) {
            differing += differs_here(quorum, node);
            continue;
        }
        const struct quorum_peer *peer = quorum_peers_find(&quorum->peers, voter);
        differing += peer != NULL && peer->silent_ms != 0 && peer->silent_epoch == view->epoch &&
                     quorum->now_ms < peer->silent_ms + view->lease_ms &&
                     quorum_peer_calls_silent(peer, &node->id);
    }
    return differing > view->voter_count / 2;
}

/* This voter knows that the incarnation of the view serves no more: no need to ask others. */
static bool known_gone(const struct quorum *quorum, const struct view_node *node)
{
    const struct support *support = supports_find(&quorum->supports, &node->id);
    return support != NULL && support->incarnation == node->incarnation && support->ended;
}

/* Within two leases, a node that ended at the same time is silent. After that a voter that cannot
 * hear some live node must not hold the view back any longer: see membership_nodes.h. */
static bool is_recent_death(const struct quorum *quorum, uint64_t died_ms)
{
    return died_ms != 0 && quorum->now_ms < died_ms + 2 * (uint64_t)quorum->view->lease_ms;
}

/* See member_state.died_ms. */
static uint64_t died_ms_of(const struct quorum *quorum, const struct view_node *node)
{
    if (node->status == NODE_DOWN || !known_gone(quorum, node)) {
        return 0;
    }
    const uint64_t died_ms = supports_find(&quorum->supports, &node->id)->died_ms;
    return is_recent_death(quorum, died_ms) ? died_ms : 0;
}

bool quorum_is_urgent(const struct quorum *quorum)
{
    if (!is_recent_death(quorum, quorum->died_ms)) {
        return false; /* the usual case; this runs for each datagram */
    }
    bool urgent = false;
    for (size_t i = 0; i < quorum->view->node_count && !urgent; i++) {
        urgent = died_ms_of(quorum, &quorum->view->nodes[i]) != 0;
    }
    return urgent;
}

/* Long before silence takes a node down. */
static bool is_late(const struct quorum *quorum, uint64_t heard_ms)
{
    return quorum->now_ms > heard_ms + quorum->view->lease_ms / 4;
}

/* See member_state.accused. */
static bool has_given_way(const struct quorum *quorum, const struct view_node *node)
{
    const struct support *support = supports_find(&quorum->supports, &node->id);
    return quorum_is_accused(quorum, &node->id) && support != NULL &&
           quorum->now_ms >= support->until_ms;
}

static struct member_state judge(struct quorum *quorum, const struct view_node *node)
{
    struct member_state state = {0};
    const struct support *support = supports_find(&quorum->supports, &node->id);
    struct quorum_peer *peer = quorum_peers_get(&quorum->peers, &node->id, 0);
    if (support != NULL) {
        state.incarnation = support->incarnation;
        state.first_heard_ms = support->first_heard_ms;
        /* A node that is only expected may have died with the others: see membership_nodes.h. */
        state.heard_ms = support->is_expected ? 0 : support->heard_ms;
        state.heard = quorum_hears(quorum, &node->id);
        state.late = (support->is_expected || is_late(quorum, support->heard_ms)) &&
                     !node_id_equal(&node->id, &quorum->options.self);
        state.left_epoch = support->left_incarnation == node->incarnation ? support->left_epoch : 0;
    }
    state.died_ms = died_ms_of(quorum, node);
    bool differs = majority_differs(quorum, node);
    state.has_ended = known_gone(quorum, node) || state.incarnation > node->incarnation;
    state.silent = known_gone(quorum, node) || (differs && node->status != NODE_DOWN);
    state.heard = node->status == NODE_DOWN ? differs : state.heard;
    state.accused = has_given_way(quorum, node);
    if (peer == NULL) {
        return state;
    }
    if (node->status != NODE_DOWN) {
        peer->down_since_ms = 0;
    } else if (peer->down_since_ms == 0) {
        peer->down_since_ms = quorum->now_ms;
    }
    state.down_ms = peer->down_since_ms == 0 ? 0 : quorum->now_ms - peer->down_since_ms;
    if (peer->incarnation == node->incarnation) {
        state.report = peer->report;
        state.ready = peer->report_epoch == quorum->view->epoch ? peer->ready : NULL;
    }
    return state;
}

static const struct node_id *proposal(const struct node_id *id)
{
    return node_id_is_zero(id) ? NULL : id;
}

/* One that is not repeated is withdrawn: whoever made it was told that nothing came of it. */
static const struct ring_proposal *asked_ring(const struct quorum *quorum)
{
    bool fresh = quorum->now_ms < quorum->asked_ring_ms + PROPOSAL_FRESH_MS;
    return quorum->asked_ring.tag != 0 && fresh ? &quorum->asked_ring : NULL;
}

/* A slot that has lost all owners since the proposal may have lost the work that it reports. */
static const struct key_groups *asked_groups(const struct quorum *quorum)
{
    return quorum->now_ms < quorum->asked_groups_ms + PROPOSAL_FRESH_MS &&
                   quorum->asked_groups_epoch >= quorum->view->outage_epoch
               ? quorum->asked_groups
               : NULL;
}

static bool all_ready(const struct view *view, const struct member_state *states)
{
    bool all = true;
    for (uint32_t slot = 0; slot < SLOT_COUNT && all; slot++) {
        uint16_t owners[COPIES_MAX];
        if (!view_slot_moved(view, (uint16_t)slot) &&
            view_owners(view, (uint16_t)slot, owners) > 0) {
            const uint8_t *ready = states[owners[0]].ready;
            all = ready != NULL && (ready[slot / 8] >> slot % 8 & 1) != 0;
        }
    }
    return all;
}

/* True while slots that may move are to wait for those of other nodes. */
static bool holds_back(struct quorum *quorum, const struct member_state *states)
{
    const struct view *view = quorum->view;
    bool any = false;
    for (size_t i = 0; i < view->node_count; i++) {
        any = any || states[i].ready != NULL;
    }
    if (!any || !view->changing || quorum->ready_epoch != view->epoch) {
        quorum->ready_epoch = any ? view->epoch : 0;
        quorum->ready_since_ms = quorum->now_ms;
    }
    return any && view->changing && quorum->now_ms < quorum->ready_since_ms + READY_WAIT_MS &&
           !all_ready(view, states);
}

/* True if a node that went down in the same view as this one has yet to sync. A node that lacks
 * slots is not waited for: it needs a refill anyway. */
static bool has_unsynced_peer(const struct view *view, const struct member_state *states,
                              const struct view_node *node)
{
    bool found = false;
    for (size_t i = 0; i < view->node_count && !found; i++) {
        found = view->nodes[i].status == NODE_SYNCING && view->nodes[i].last_up == node->last_up &&
                !view->nodes[i].lacks_slots && states[i].heard &&
                states[i].report.complete_epoch != view->epoch;
    }
    return found;
}

/* Nodes that have loaded their files together should come up in one view. A node that came up
 * alone would take over all its slots, and refill the equal copies of the others. Until then, they
 * could not serve their remaining slots. */
static void hold_synced_back(struct quorum *quorum, struct member_state *states)
{
    const struct view *view = quorum->view;
    for (size_t i = 0; i < view->node_count && persistence_is_on(&view->persistence); i++) {
        const struct view_node *node = &view->nodes[i];
        if (node->status != NODE_SYNCING || node->last_up == 0 ||
            states[i].report.complete_epoch != view->epoch ||
            !has_unsynced_peer(view, states, node)) {
            continue;
        }
        if (node->last_up > quorum->synced_last_up) {
            quorum->synced_last_up = node->last_up;
            quorum->synced_since_ms = quorum->now_ms;
        }
        if (quorum->now_ms < quorum->synced_since_ms + SYNCED_WAIT_MS) {
            states[i].report.complete_epoch = 0;
        }
    }
}

static void recall_weights(struct quorum *quorum, const struct membership_input *input,
                           struct member_state *states)
{
    for (size_t i = 0; i < input->view->node_count; i++) {
        const struct view_node *node = &input->view->nodes[i];
        const struct member_fact *fact = membership_fact_of_run(input, node);
        struct quorum_peer *peer = quorum_peers_find(&quorum->peers, &node->id);
        if (peer == NULL) {
            continue;
        }
        if (fact != NULL) {
            peer->knows_options = true;
            peer->weight_on_return = fact->waits ? 0 : fact->node.weight_asked;
        }
        states[i].knows_options = peer->knows_options;
        states[i].weight_on_return = peer->weight_on_return;
    }
}

/* The verdict is also made anew when its time is up, because the nodes may have filled. */
static struct rebuild judge_rebuild(struct quorum *quorum, const struct membership_input *input)
{
    bool is_fresh = quorum->rebuild_epoch == input->view->epoch &&
                    quorum->now_ms < quorum->rebuild_ms + REBUILD_FRESH_MS;
    if (is_fresh) {
        const bool was_waiting = quorum->rebuild.left_ms > 0;
        rebuild_count_down(input, &quorum->rebuild);
        is_fresh = !was_waiting || quorum->rebuild.left_ms > 0;
    }
    if (!is_fresh) {
        quorum->rebuild = rebuild_judge(input);
        quorum->rebuild_epoch = input->view->epoch;
        quorum->rebuild_ms = quorum->now_ms;
    }
    return quorum->rebuild;
}

static struct view *next_view(struct quorum *quorum, const struct member_fact *facts,
                              size_t fact_count)
{
    const struct view *view = quorum->view;
    struct member_state *states = calloc(view->node_count + 1, sizeof(*states));
    if (states == NULL) {
        return NULL;
    }
    quorum->too_slow = (struct node_id){0};
    for (size_t i = 0; i < view->node_count; i++) {
        states[i] = judge(quorum, &view->nodes[i]);
    }
    quorum_judge_health(quorum, states);
    if (holds_back(quorum, states)) {
        for (size_t i = 0; i < view->node_count; i++) {
            states[i].ready = NULL;
        }
    }
    hold_synced_back(quorum, states);
    bool looked = quorum->looked_epoch == view->epoch;
    const bool is_fresh = quorum->now_ms < quorum->shortage_ms + SHORTAGE_FRESH_MS;
    const struct shortage known = is_fresh ? quorum->shortage : (struct shortage){0};
    struct shortage shortage = known;
    struct membership_input input = {.view = view,
                                     .states = states,
                                     .facts = facts,
                                     .fact_count = fact_count,
                                     .replace_after_ms = quorum->replace_after_ms,
                                     .policy = quorum_common_policy(quorum),
                                     .prefer = proposal(&quorum->asked_prefer),
                                     .forget = proposal(&quorum->asked_forget),
                                     .ring = asked_ring(quorum),
                                     .groups = asked_groups(quorum),
                                     .persistence = quorum->asked_persistence,
                                     .looked = &looked,
                                     .shortage = &shortage,
                                     .break_rise_early = quorum->options.break_rise_early};
    for (size_t i = 0; i < view->node_count; i++) {
        if (set_aside_excludes(&input, i)) {
            quorum->too_slow = view->nodes[i].id;
            states[i].accused = has_given_way(quorum, &view->nodes[i]);
        }
    }
    recall_weights(quorum, &input, states);
    input.rebuild = judge_rebuild(quorum, &input);
    struct view *next = membership_next(&input);
    quorum->looked_epoch = looked ? view->epoch : 0;
    if (shortage.ring_tag != known.ring_tag || view->changing) {
        quorum->shortage = view->changing ? (struct shortage){0} : shortage;
        quorum->shortage_ms = quorum->now_ms;
    }
    free(states);
    return next;
}

struct shortage quorum_shortage(const struct quorum *quorum)
{
    const bool stands =
        !quorum->view->changing && quorum->now_ms < quorum->shortage_ms + SHORTAGE_SHOWN_MS;
    return stands ? quorum->shortage : (struct shortage){0};
}

struct rebuild quorum_rebuild(const struct quorum *quorum)
{
    return quorum->rebuild_epoch == quorum->view->epoch ? quorum->rebuild : (struct rebuild){0};
}

/* False if this voter may not accept the view, or has no memory. */
static bool seal_proposal(struct quorum *quorum, struct view *next)
{
    if (!quorum_may_accept(quorum, next)) {
        return false;
    }
    if (quorum->proposal != NULL) {
        view_expect_like(next, quorum->proposal);
    }
    const bool sealed = view_seal_proposal(next) == TORC_OK;
    quorum_note_proposal(quorum, sealed ? next : NULL);
    return sealed;
}

/* A majority that comes back must not decide what was right before it went away. */
static void renew_proposal(struct quorum *quorum, struct view *next)
{
    const bool proposes = next != NULL && seal_proposal(quorum, next);
    agreement_renew(&quorum->agreement, proposes ? next : NULL, quorum->now_ms);
    view_release(next);
}

void quorum_consider(struct quorum *quorum, const struct member_fact *facts, size_t fact_count,
                     uint64_t now_ms)
{
    quorum->now_ms = now_ms;
    if (agreement_is_stale(&quorum->agreement, now_ms)) {
        renew_proposal(quorum, next_view(quorum, facts, fact_count));
    }
    if (!quorum_may_vote(quorum) || quorum->left ||
        !agreement_is_idle(&quorum->agreement, now_ms)) {
        return;
    }
    struct view *next = next_view(quorum, facts, fact_count);
    if (next == NULL) {
        quorum->pending_since_ms = 0;
        return;
    }
    if (quorum->pending_since_ms == 0) {
        quorum->pending_since_ms = now_ms;
    }
    bool turn = now_ms >= quorum->pending_since_ms + RANK_DELAY_MS * quorum_rank(quorum);
    if (turn && quorum_may_propose(quorum) && seal_proposal(quorum, next)) {
        agreement_propose(&quorum->agreement, next, now_ms);
    }
    view_release(next);
}

/* ---- calm ---- */

static bool is_well(const struct quorum *quorum, const struct view_node *node)
{
    const struct support *support = supports_find(&quorum->supports, &node->id);
    return node->status == NODE_UP && node->trouble.kind == TROUBLE_NONE &&
           (!quorum_is_voter(quorum) ||
            (support != NULL && !support->ended && !is_late(quorum, support->heard_ms)));
}

static bool changes_persistence(const struct quorum *quorum)
{
    struct persistence next = quorum->view->persistence;
    return persistence_grant(&next, &quorum->asked_persistence, quorum->view->epoch + 1) ||
           absent_changes_rule(quorum->view, &quorum->asked_persistence);
}

uint64_t quorum_calm_until_ms(const struct quorum *quorum)
{
    const struct view *view = quorum->view;
    bool calm = !view->changing && quorum->report.complete_epoch == view->epoch &&
                !quorum->report.leaving && quorum->slow_count == 0 &&
                quorum->now_ms >= quorum->reports_until_ms && quorum->proposal_until_ms == 0 &&
                quorum->pending_since_ms == 0 && key_groups_step(view->groups) == GROUPS_STEADY &&
                !changes_persistence(quorum) &&
                key_groups_version(asked_groups(quorum)) <= key_groups_version(view->groups) &&
                quorum->agreement.accepted_view == NULL &&
                agreement_is_idle(&quorum->agreement, quorum->now_ms) &&
                quorum_lease_until_ms(quorum) > quorum->now_ms + view->lease_ms / 2;
    for (size_t i = 0; i < view->node_count && calm; i++) {
        calm = is_well(quorum, &view->nodes[i]);
    }
    return calm ? quorum->lease_at_ms : 0;
}
