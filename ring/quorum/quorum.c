#include "ring/quorum/quorum.h"

#include "base/codec.h"
#include "base/error.h"
#include "ring/feature_level.h"
#include "ring/membership/voters.h"
#include "ring/quorum/quorum_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define LEASE_ASKS 8 /* requests in the time of a lease: some may be lost */
#define PROPOSAL_PERIOD_MS 200
#define WITHHOLD_MS 1000     /* after a refusal; whoever wants the view asks again sooner */
#define AHEAD_MS 500         /* for which a node is asked for the newer view that it spoke of */
#define ROUND_FRESH_MS 30000 /* so long the last round tells how long the next one takes */
#define DURABLE_VERSION 1
#define DURABLE_VIEW_MAX (4u * 1024 * 1024)

/* ---- what leaves the node ---- */

static void queue_deinit(struct quorum_queue *queue)
{
    for (size_t i = 0; i < queue->count; i++) {
        buf_deinit(&queue->items[(queue->head + i) % queue->capacity].bytes);
    }
    free(queue->items);
    *queue = (struct quorum_queue){0};
}

static bool queue_grow(struct quorum_queue *queue)
{
    size_t capacity = queue->capacity == 0 ? 32 : 2 * queue->capacity;
    struct quorum_message *items = malloc(capacity * sizeof(*items));
    if (items == NULL || capacity > QUORUM_QUEUE_MAX) {
        free(items);
        return false;
    }
    for (size_t i = 0; i < queue->count; i++) {
        items[i] = queue->items[(queue->head + i) % queue->capacity];
    }
    free(queue->items);
    *queue = (struct quorum_queue){items, 0, queue->count, capacity};
    return true;
}

static bool queue_take(struct quorum_queue *queue, struct quorum_message *out)
{
    if (queue->count == 0) {
        return false;
    }
    *out = queue->items[queue->head];
    queue->head = (queue->head + 1) % queue->capacity;
    queue->count--;
    return true;
}

struct quorum_wire quorum_wire_begin(const struct quorum *quorum, enum quorum_kind kind)
{
    return (struct quorum_wire){.kind = (uint8_t)kind,
                                .cluster_tag = quorum_cluster_tag(&quorum->view->cluster_id),
                                .sender = quorum->options.self,
                                .incarnation = quorum->options.incarnation,
                                .epoch = quorum->view->epoch};
}

void quorum_send(struct quorum *quorum, const struct node_id *to, const struct quorum_wire *wire)
{
    struct quorum_queue *queue = &quorum->outgoing;
    if (queue->count == queue->capacity && !queue_grow(queue)) {
        return; /* as if it had been lost on the way */
    }
    struct quorum_message message = {.to = *to,
                                     .datagram = wire->kind == QUORUM_LEASE_REQUEST ||
                                                 wire->kind == QUORUM_LEASE_ANSWER};
    quorum_wire_encode(wire, &message.bytes);
    if (message.bytes.failed) {
        buf_deinit(&message.bytes);
        return;
    }
    queue->items[(queue->head + queue->count) % queue->capacity] = message;
    queue->count++;
}

bool quorum_take(struct quorum *quorum, struct quorum_message *out)
{
    return queue_take(&quorum->outgoing, out);
}

/* ---- views ---- */

bool quorum_is_voter(const struct quorum *quorum)
{
    return view_is_voter(quorum->view, &quorum->options.self);
}

bool quorum_may_vote(const struct quorum *quorum)
{
    return quorum_is_voter(quorum) && quorum->now_ms >= quorum->vote_at_ms;
}

void quorum_note_proposal(struct quorum *quorum, const struct view *view)
{
    if (view != NULL && view->epoch > quorum->view->epoch) {
        const struct view *before = quorum->proposal;
        quorum->proposal = view_retain(view);
        view_release(before);
    }
}

bool quorum_may_accept(const struct quorum *quorum, const struct view *next)
{
    return quorum->options.break_lease_wait ||
           !supports_forbid(&quorum->supports, quorum->view, next, quorum->now_ms);
}

/* Whether the view may be accepted; if not, it will be, once the leases it takes have run out. */
static bool accept_or_withhold(struct quorum *quorum, const struct view *next)
{
    if (quorum_may_accept(quorum, next)) {
        return true;
    }
    const struct view *before = quorum->withheld_for;
    quorum->withheld_for = view_retain(next);
    quorum->withheld_until_ms = quorum->now_ms + WITHHOLD_MS;
    view_release(before);
    return false;
}

static const struct view *withheld_for(const struct quorum *quorum)
{
    return quorum->now_ms < quorum->withheld_until_ms ? quorum->withheld_for : NULL;
}

bool quorum_withholds(const struct quorum *quorum, const struct view_node *node)
{
    return withheld_for(quorum) != NULL && lease_is_taken(node, withheld_for(quorum));
}

bool quorum_has_voted_against(const struct quorum *quorum, const struct view_node *node)
{
    const struct view *accepted = quorum->agreement.accepted_view;
    if (accepted == NULL) {
        return false;
    }
    /* New voters know nothing of this voter's grants, and wait only one lease for them to end. */
    const bool ends_all =
        !voters_are_same(quorum->view, accepted) && !quorum->options.break_renew_for_old_voters;
    return ends_all ||
           (lease_is_taken(node, accepted) && !quorum->options.break_renew_after_accept);
}

/* Those who go on as voters have answered when they have. */
static void keep_answered(struct quorum *quorum, const struct view *before, const struct view *view)
{
    uint64_t answered_ms[VOTERS_MAX] = {0};
    for (size_t i = 0; i < view->voter_count; i++) {
        for (size_t j = 0; j < before->voter_count; j++) {
            if (node_id_equal(&view->voters[i], &before->voters[j])) {
                answered_ms[i] = quorum->answered_ms[j];
            }
        }
    }
    memcpy(quorum->answered_ms, answered_ms, sizeof(answered_ms));
}

/* The view has what was proposed. */
static bool proposal_granted(const struct quorum *quorum)
{
    int preferred = view_find(quorum->view, &quorum->prefer);
    int forgotten = view_find(quorum->view, &quorum->forget);
    return (preferred < 0 || quorum->view->nodes[preferred].preferred) &&
           (forgotten < 0 || view_node_is_given_up(&quorum->view->nodes[forgotten])) &&
           (quorum->ring.tag == 0 || quorum->ring.tag != view_ring_tag(quorum->view) ||
            ring_proposal_is_fulfilled(&quorum->ring, quorum->view));
}

/* Runs for each new view. A granted proposal must not be repeated, or it would undo what somebody
 * else has proposed since. */
static void drop_granted_proposal(struct quorum *quorum)
{
    if (quorum->proposal_until_ms != 0 && proposal_granted(quorum)) {
        quorum->proposal_until_ms = 0;
        ring_proposal_deinit(&quorum->ring);
    }
}

static void install(struct quorum *quorum, const struct view *view)
{
    const struct view *before = quorum->view;
    quorum->view = view_retain(view);
    /* Others may have granted leases that this voter does not know of, and they are no longer
     * asked.
     */
    if (view->epoch != before->epoch + 1 || !voters_are_same(before, view)) {
        supports_grace(&quorum->supports, quorum->now_ms + view->lease_ms);
    }
    keep_answered(quorum, before, view);
    quorum->round_ms = quorum->round_since_ms == 0 ? 0 : quorum->now_ms - quorum->round_since_ms;
    quorum->round_since_ms = 0;
    quorum->installed_ms = quorum->now_ms;
    quorum_peers_keep_members(&quorum->peers, view);
    supports_keep_members(&quorum->supports, view);
    supports_expect(&quorum->supports, view, quorum->now_ms);
    lease_install(&quorum->lease, view);
    agreement_install(&quorum->agreement, view, quorum->now_ms);
    quorum_count_strikes(quorum, before);
    quorum->blamed = (struct node_id){0}; /* accusations count under one epoch */
    view_release(before);
    view_release(quorum->withheld_for);
    quorum->withheld_for = NULL;
    view_release(quorum->proposal);
    quorum->proposal = NULL;
    quorum->pending_since_ms = 0;
    quorum->asked_prefer = (struct node_id){0};
    quorum->asked_persistence = (struct persistence_proposal){0};
    quorum->asked_forget = (struct node_id){0};
    /* The ring that it was made for may return, and it must not be granted again then. */
    if (quorum->asked_ring.tag != view_ring_tag(view)) {
        ring_proposal_deinit(&quorum->asked_ring);
    }
    drop_granted_proposal(quorum);
    quorum->has_ready = false; /* that was of the view before */
    quorum->lease_at_ms = quorum->now_ms;
}

/* True of no view as well. An outline lacks some of the view, and does not say the level. */
static bool is_readable(const struct view *view, uint16_t level)
{
    return view == NULL || (level_supports(level, view->level) && !view->outline);
}

bool quorum_offer(struct quorum *quorum, const struct view *view, uint64_t now_ms)
{
    quorum->now_ms = now_ms;
    if (view->epoch <= quorum->view->epoch || !is_readable(view, quorum->options.level) ||
        !node_id_equal(&view->cluster_id, &quorum->view->cluster_id)) {
        return false;
    }
    install(quorum, view);
    return true;
}

/* Tells a view to everybody who is or was in it. */
static void tell_view(struct quorum *quorum, const struct view *before, const struct view *view)
{
    struct quorum_wire wire = quorum_wire_begin(quorum, QUORUM_VIEW);
    wire.view = view;
    for (size_t i = 0; i < view->node_count; i++) {
        if (view->nodes[i].status != NODE_DOWN &&
            !node_id_equal(&view->nodes[i].id, &quorum->options.self)) {
            quorum_send(quorum, &view->nodes[i].id, &wire);
        }
    }
    for (size_t i = 0; i < before->node_count; i++) {
        if (before->nodes[i].status != NODE_DOWN && view_find(view, &before->nodes[i].id) < 0) {
            quorum_send(quorum, &before->nodes[i].id, &wire);
        }
    }
}

static void adopt_decided(struct quorum *quorum)
{
    const struct view *decided = agreement_take_decided(&quorum->agreement);
    if (decided == NULL) {
        return;
    }
    const struct view *before = view_retain(quorum->view);
    install(quorum, decided);
    tell_view(quorum, before, decided);
    view_release(before);
    view_release(decided);
}

/* Notes that a node knows a view of that epoch, which may be newer than this node's. */
static void note_ahead(struct quorum *quorum, const struct node_id *who, uint64_t epoch)
{
    bool stale = quorum->now_ms >= quorum->ahead_until_ms; /* it may have been mistaken */
    if (epoch > quorum->view->epoch && (stale || epoch >= quorum->ahead_epoch)) {
        quorum->ahead = *who;
        quorum->ahead_epoch = epoch;
        quorum->ahead_until_ms = quorum->now_ms + AHEAD_MS;
    }
}

bool quorum_behind(const struct quorum *quorum, struct node_id *who)
{
    *who = quorum->ahead;
    return quorum->ahead_epoch > quorum->view->epoch && quorum->now_ms < quorum->ahead_until_ms;
}

/* ---- agreement ---- */

static void send_agreement(struct quorum *quorum)
{
    struct agreement_outgoing out;
    while (agreement_take(&quorum->agreement, &out)) {
        struct quorum_wire wire = quorum_wire_begin(quorum, QUORUM_AGREEMENT);
        wire.agreement = out.message;
        quorum_send(quorum, &out.to, &wire);
        view_release(out.message.view);
    }
}

/* Notes the run of a voter that a message is of. */
static void note_run(struct quorum *quorum, const struct quorum_wire *wire)
{
    struct quorum_peer *peer = view_is_voter(quorum->view, &wire->sender)
                                   ? quorum_peers_get(&quorum->peers, &wire->sender, 0)
                                   : NULL;
    if (peer != NULL && wire->incarnation > peer->latest_run) {
        peer->latest_run = wire->incarnation;
    }
}

/* A later run of the sender was heard: this one has ended, or runs with a copy of its state. */
static bool is_outlived(const struct quorum *quorum, const struct quorum_wire *wire)
{
    const struct quorum_peer *peer = quorum_peers_find(&quorum->peers, &wire->sender);
    return peer != NULL && wire->incarnation < peer->latest_run;
}

static void handle_agreement(struct quorum *quorum, const struct quorum_wire *wire)
{
    const struct agreement_message *message = &wire->agreement;
    bool asks = message->kind == AGREEMENT_PREPARE || message->kind == AGREEMENT_ACCEPT;
    quorum_note_proposal(quorum, message->view);
    if (message->instance <= quorum->view->epoch && !asks) {
        return; /* a late answer */
    }
    if (message->instance <= quorum->view->epoch) {
        struct quorum_wire reply = quorum_wire_begin(quorum, QUORUM_VIEW); /* decided already */
        reply.view = quorum->view;
        quorum_send(quorum, &wire->sender, &reply);
        return;
    }
    if (!quorum_may_vote(quorum) || is_outlived(quorum, wire)) {
        return;
    }
    bool may_accept = true;
    if (message->kind == AGREEMENT_ACCEPT) {
        bool ours = node_id_equal(&message->view->cluster_id, &quorum->view->cluster_id);
        if (message->instance != quorum->view->epoch + 1 || !ours) {
            return;
        }
        may_accept = accept_or_withhold(quorum, message->view);
    }
    agreement_receive(&quorum->agreement, &wire->sender, message, may_accept, quorum->now_ms);
    send_agreement(quorum);
}

bool quorum_may_propose(const struct quorum *quorum)
{
    return quorum_may_vote(quorum) && agreement_is_idle(&quorum->agreement, quorum->now_ms) &&
           !agreement_should_wait(&quorum->agreement, quorum_rank(quorum), quorum->now_ms);
}

/* A decision that somebody began and did not end stands in the way of leases: it is ended here. */
static void finish_abandoned(struct quorum *quorum)
{
    if (quorum->agreement.accepted_view != NULL && quorum_may_propose(quorum)) {
        agreement_propose(&quorum->agreement, NULL, quorum->now_ms);
    }
}

/* ---- proposals ---- */

void quorum_send_to_voters(struct quorum *quorum, const struct quorum_wire *wire)
{
    for (size_t i = 0; i < quorum->view->voter_count; i++) {
        if (!node_id_equal(&quorum->view->voters[i], &quorum->options.self)) {
            quorum_send(quorum, &quorum->view->voters[i], wire);
        }
    }
}

/* Any node may object to a step of the key groups, and the step's success does not overrule it. */
static bool takes_groups(const struct quorum *quorum, const struct key_groups *groups)
{
    const struct key_groups *asked = quorum->asked_groups;
    if (groups == NULL || groups->version != key_groups_version(quorum->view->groups) + 1) {
        return false;
    }
    const bool has_objection = key_groups_version(asked) == groups->version &&
                               asked->failure != GROUPS_NO_FAILURE &&
                               quorum->now_ms < quorum->asked_groups_ms + PROPOSAL_FRESH_MS;
    return !has_objection || groups->failure != GROUPS_NO_FAILURE;
}

static int handle_proposal(struct quorum *quorum, const struct quorum_wire *wire)
{
    /* A view that the requester does not know yet may have granted it. */
    if (!node_id_is_zero(&wire->prefer) && wire->epoch >= quorum->view->epoch) {
        quorum->asked_prefer = wire->prefer;
    }
    if (!node_id_is_zero(&wire->forget)) {
        quorum->asked_forget = wire->forget;
    }
    if (takes_groups(quorum, wire->groups)) {
        quorum->asked_groups_epoch = wire->epoch;
        key_groups_release(quorum->asked_groups);
        quorum->asked_groups = key_groups_retain(wire->groups);
        quorum->asked_groups_ms = quorum->now_ms;
    }
    if (wire->ring.tag == 0) {
        return TORC_OK;
    }
    struct ring_proposal ring;
    int result = ring_proposal_copy(&ring, &wire->ring);
    if (result == TORC_OK) {
        ring_proposal_deinit(&quorum->asked_ring);
        quorum->asked_ring = ring;
        quorum->asked_ring_ms = quorum->now_ms;
    }
    return result;
}

int quorum_propose(struct quorum *quorum, const struct quorum_proposal *proposal, uint64_t until_ms)
{
    ring_proposal_deinit(&quorum->ring);
    quorum->prefer = proposal->prefer == NULL ? (struct node_id){0} : *proposal->prefer;
    quorum->forget = proposal->forget == NULL ? (struct node_id){0} : *proposal->forget;
    quorum->proposal_until_ms = until_ms;
    quorum->proposal_at_ms = 0;
    int result =
        proposal->ring == NULL ? TORC_OK : ring_proposal_copy(&quorum->ring, proposal->ring);
    drop_granted_proposal(quorum);
    return result;
}

static void handle_persistence_proposal(struct quorum *quorum, const struct quorum_wire *wire)
{
    if (wire->epoch == quorum->view->epoch) {
        quorum->asked_persistence = wire->persistence;
    }
}

void quorum_propose_persistence(struct quorum *quorum, struct persistence_proposal proposal,
                                uint64_t now_ms)
{
    quorum->now_ms = now_ms;
    struct quorum_wire wire = quorum_wire_begin(quorum, QUORUM_PERSISTENCE_PROPOSAL);
    wire.persistence = proposal;
    handle_persistence_proposal(quorum, &wire);
    quorum_send_to_voters(quorum, &wire);
}

void quorum_propose_groups(struct quorum *quorum, const struct key_groups *next, uint64_t now_ms)
{
    quorum->now_ms = now_ms;
    struct quorum_wire wire = quorum_wire_begin(quorum, QUORUM_PROPOSAL);
    wire.groups = next; /* borrowed */
    const int result = handle_proposal(quorum, &wire);
    assert(result == TORC_OK); /* only a proposal for the ring needs memory */
    quorum_send_to_voters(quorum, &wire);
}

static void repeat_proposal(struct quorum *quorum)
{
    if (quorum->now_ms >= quorum->proposal_until_ms + quorum_slack_ms(quorum)) {
        quorum->proposal_until_ms = 0;
        ring_proposal_deinit(&quorum->ring);
        return;
    }
    struct quorum_wire wire = quorum_wire_begin(quorum, QUORUM_PROPOSAL);
    wire.prefer = quorum->prefer;
    wire.forget = quorum->forget;
    wire.ring = quorum->ring;                     /* borrowed */
    int ignored = handle_proposal(quorum, &wire); /* without memory: it is repeated */
    (void)ignored;
    quorum_send_to_voters(quorum, &wire);
    quorum->proposal_at_ms = quorum->now_ms + PROPOSAL_PERIOD_MS;
}

/* ---- both ---- */

static int handle(struct quorum *quorum, const struct quorum_wire *wire)
{
    uint16_t level = quorum->options.level;
    if (!is_readable(wire->view, level) || !is_readable(wire->agreement.view, level)) {
        return TORC_EVERSION;
    }
    note_ahead(quorum, &wire->sender, wire->epoch);
    note_run(quorum, wire);
    switch ((enum quorum_kind)wire->kind) {
    case QUORUM_LEASE_REQUEST: return quorum_handle_request(quorum, wire);
    case QUORUM_LEASE_ANSWER: quorum_handle_answer(quorum, wire); return TORC_OK;
    case QUORUM_AGREEMENT: handle_agreement(quorum, wire); return TORC_OK;
    case QUORUM_VIEW: quorum_offer(quorum, wire->view, quorum->now_ms); return TORC_OK;
    case QUORUM_REPORT: quorum_handle_report(quorum, wire); return TORC_OK;
    case QUORUM_PROPOSAL: return handle_proposal(quorum, wire);
    case QUORUM_PERSISTENCE_PROPOSAL: handle_persistence_proposal(quorum, wire); return TORC_OK;
    }
    return TORC_ECORRUPT;
}

int quorum_receive(struct quorum *quorum, struct bytes message, uint64_t now_ms)
{
    struct quorum_wire wire;
    quorum->now_ms = now_ms;
    const struct view *known = quorum->proposal != NULL ? quorum->proposal : quorum->view;
    int result = quorum_wire_decode(&wire, message, known);
    if (result == TORC_OK) {
        const bool ours = wire.cluster_tag == quorum_cluster_tag(&quorum->view->cluster_id);
        result = ours ? handle(quorum, &wire) : TORC_EINVAL;
        quorum_wire_deinit(&wire);
    }
    quorum->counters.refused += result != TORC_OK && result != TORC_ENOMEM;
    adopt_decided(quorum);
    return result;
}

void quorum_tick(struct quorum *quorum, uint64_t now_ms)
{
    quorum->now_ms = now_ms;
    if (quorum->left) {
        return;
    }
    quorum_update_blame(quorum);
    if (now_ms >= quorum->lease_at_ms) {
        quorum->lease_at_ms = now_ms + quorum->view->lease_ms / LEASE_ASKS;
        quorum_ask_lease(quorum, false);
    }
    quorum_repeat_report(quorum);
    if (quorum->proposal_until_ms != 0 && now_ms >= quorum->proposal_at_ms) {
        repeat_proposal(quorum);
    }
    const struct view *value = quorum->agreement.value;
    agreement_tick(&quorum->agreement, value == NULL || accept_or_withhold(quorum, value), now_ms);
    finish_abandoned(quorum);
    send_agreement(quorum);
    adopt_decided(quorum);
}

void quorum_leave(struct quorum *quorum, uint64_t now_ms)
{
    quorum->now_ms = now_ms;
    quorum_ask_lease(quorum, true);
    lease_drop(&quorum->lease);
    quorum->left = true;
}

void quorum_set_policy(struct quorum *quorum, struct set_aside_policy policy)
{
    quorum->policy = (struct set_aside_policy){.only_reports = policy.only_reports,
                                               .min_replicas = set_aside_replicas_needed(policy)};
}

void quorum_set_replace_after(struct quorum *quorum, uint64_t replace_after_ms)
{
    if (replace_after_ms != quorum->replace_after_ms) {
        quorum->rebuild_epoch = 0; /* the verdict was for the old value */
    }
    quorum->replace_after_ms = replace_after_ms;
}

void quorum_abstain(struct quorum *quorum)
{
    quorum->vote_at_ms = UINT64_MAX;
    agreement_withdraw(&quorum->agreement);
}

uint64_t quorum_lease_until_ms(const struct quorum *quorum)
{
    return lease_until_ms(&quorum->lease);
}

const struct view *quorum_view(const struct quorum *quorum)
{
    return quorum->view;
}

const struct quorum_counters *quorum_counters(const struct quorum *quorum)
{
    return &quorum->counters;
}

/* ---- what must survive a restart ---- */

bool quorum_must_write(const struct quorum *quorum)
{
    return agreement_must_write(&quorum->agreement, quorum->now_ms);
}

bool quorum_is_written(const struct quorum *quorum)
{
    return agreement_is_written(&quorum->agreement);
}

void quorum_begin_write(struct quorum *quorum, struct buf *out, uint64_t now_ms)
{
    quorum->now_ms = now_ms;
    if (quorum->round_since_ms == 0 && quorum->agreement.promised.number != 0) {
        quorum->round_since_ms = now_ms;
    }
    agreement_begin_write(&quorum->agreement, now_ms);
    quorum_encode(quorum, out);
}

void quorum_end_write(struct quorum *quorum, bool is_durable, uint64_t now_ms)
{
    quorum->now_ms = now_ms;
    agreement_end_write(&quorum->agreement, is_durable, now_ms);
    send_agreement(quorum);
    adopt_decided(quorum);
}

uint64_t quorum_view_delay_ms(const struct quorum *quorum)
{
    uint64_t write_ms = agreement_write_ms(&quorum->agreement, quorum->now_ms);
    /* Other voters' disks may be slower than this one. A round has two writes. */
    if (quorum->now_ms < quorum->installed_ms + ROUND_FRESH_MS && quorum->round_ms / 2 > write_ms) {
        write_ms = quorum->round_ms / 2;
    }
    return AGREEMENT_ROUND_WRITES *
           (write_ms < AGREEMENT_WRITE_MS_MAX ? write_ms : AGREEMENT_WRITE_MS_MAX);
}

uint64_t quorum_slack_ms(const struct quorum *quorum)
{
    return 2 * quorum_view_delay_ms(quorum);
}

void quorum_encode(const struct quorum *quorum, struct buf *out)
{
    const struct agreement *agreement = &quorum->agreement;
    struct buf view = {0};
    if (agreement->accepted_view != NULL) {
        view_encode(agreement->accepted_view, &view);
    }
    write_u8(out, DURABLE_VERSION);
    write_u64(out, quorum->view->epoch + 1);
    write_u64(out, agreement->promised.number);
    buf_append(out, agreement->promised.node.bytes, NODE_ID_SIZE);
    write_u64(out, agreement->accepted.number);
    buf_append(out, agreement->accepted.node.bytes, NODE_ID_SIZE);
    write_bytes32(out, buf_bytes(&view));
    out->failed = out->failed || view.failed;
    buf_deinit(&view);
}

struct durable {
    uint64_t instance;
    struct ballot promised, accepted;
    struct view *view; /* owned; NULL = none */
};

/* For stored files: a node of 0.1.0 in a later cluster took an outline for the view, and may have
 * stored a vote for its successor. No such view was ever decided. */
static void drop_vote_for_outline(struct durable *durable)
{
    if (durable->view != NULL && durable->view->outline) {
        view_release(durable->view);
        durable->view = NULL;
        durable->accepted = (struct ballot){0};
    }
}

static int decode_durable(struct bytes input, uint16_t level, struct durable *out)
{
    struct reader reader;
    *out = (struct durable){0};
    if (input.size == 0) {
        return TORC_OK;
    }
    reader_init(&reader, input);
    if (read_u8(&reader) != DURABLE_VERSION) {
        return TORC_EVERSION;
    }
    out->instance = read_u64(&reader);
    out->promised.number = read_u64(&reader);
    read_raw(&reader, out->promised.node.bytes, NODE_ID_SIZE);
    out->accepted.number = read_u64(&reader);
    read_raw(&reader, out->accepted.node.bytes, NODE_ID_SIZE);
    struct bytes view = read_bytes32(&reader, DURABLE_VIEW_MAX);
    int result = reader_finish(&reader);
    if (result == TORC_OK && view.size > 0) {
        result = view_decode(&out->view, view, NULL);
    }
    if (result == TORC_OK && (out->view != NULL) != (out->accepted.number > 0)) {
        result = TORC_ECORRUPT;
    }
    drop_vote_for_outline(out);
    if (result == TORC_OK && !is_readable(out->view, level)) {
        result = TORC_EVERSION;
    }
    if (result != TORC_OK) {
        view_release(out->view);
        out->view = NULL;
    }
    return result;
}

int quorum_check_durable(struct bytes durable, uint16_t level)
{
    struct durable decoded;
    int result = decode_durable(durable, level, &decoded);
    if (result == TORC_OK) {
        view_release(decoded.view);
    }
    return result;
}

bool quorum_has_voted_for_others(struct bytes durable)
{
    struct durable decoded;
    if (decode_durable(durable, FEATURE_LEVEL, &decoded) != TORC_OK) {
        return true;
    }
    const bool others = decoded.view != NULL && decoded.view->node_count > 1;
    view_release(decoded.view);
    return others;
}

/* ---- life ---- */

struct quorum *quorum_create(const struct quorum_options *options, const struct view *view,
                             struct bytes durable, uint64_t now_ms)
{
    struct durable remembered;
    if (decode_durable(durable, options->level, &remembered) != TORC_OK) {
        return NULL;
    }
    struct quorum *quorum = calloc(1, sizeof(*quorum));
    if (quorum == NULL) {
        view_release(remembered.view);
        return NULL;
    }
    quorum->options = *options;
    quorum->view = view_retain(view);
    quorum->now_ms = now_ms;
    /* Nobody waits for the others if there are none. */
    quorum->vote_at_ms =
        durable.size > 0 && view->voter_count > 1 ? now_ms + options->vote_wait_ms : 0;
    agreement_init(&quorum->agreement, &options->self, options->seed);
    quorum->agreement.mistakes = (struct agreement_mistakes){
        .answers_early = options->break_vote_early, .accepts_early = options->break_reuse_ballot};
    agreement_install(&quorum->agreement, view, now_ms);
    if (remembered.instance == view->epoch + 1 && !options->break_promise_not_kept) {
        agreement_restore(&quorum->agreement, &remembered.promised, &remembered.accepted,
                          remembered.view);
    }
    view_release(remembered.view);
    supports_init(&quorum->supports);
    supports_grace(&quorum->supports, now_ms + view->lease_ms);
    lease_init(&quorum->lease);
    lease_install(&quorum->lease, view);
    quorum->lease_at_ms = now_ms;
    return quorum;
}

void quorum_destroy(struct quorum *quorum)
{
    if (quorum == NULL) {
        return;
    }
    agreement_deinit(&quorum->agreement);
    supports_deinit(&quorum->supports);
    quorum_peers_deinit(&quorum->peers);
    queue_deinit(&quorum->outgoing);
    view_release(quorum->withheld_for);
    view_release(quorum->proposal);
    view_release(quorum->view);
    ring_proposal_deinit(&quorum->ring);
    ring_proposal_deinit(&quorum->asked_ring);
    key_groups_release(quorum->asked_groups);
    free(quorum);
}
