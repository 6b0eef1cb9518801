/* Roles, taking over, and the follower's side; the primary's is in copy_primary.c. */
#include "replication/copy.h"

#include "base/codec.h"
#include "base/error.h"
#include "replication/copy_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

int standing_compare(const struct standing *a, const struct standing *b)
{
    if (a->complete != b->complete) {
        return a->complete ? 1 : -1;
    }
    if (a->effect_epoch != b->effect_epoch) {
        return a->effect_epoch > b->effect_epoch ? 1 : -1;
    }
    return (a->sequence > b->sequence) - (a->sequence < b->sequence);
}

void copy_init(struct copy *copy, uint16_t index)
{
    *copy = (struct copy){.index = index, .leader = COPY_PEER_NONE, .source = COPY_PEER_NONE};
}

static void forget_outcomes(struct outcomes **outcomes)
{
    outcomes_destroy(*outcomes);
    *outcomes = NULL;
}

static void forget_transactions(struct transactions **transactions)
{
    transactions_destroy(*transactions);
    *transactions = NULL;
}

void copy_free_members(struct copy *copy)
{
    for (size_t i = 0; i < copy->member_count; i++) {
        pieces_destroy(copy->members[i].pieces);
    }
    free(copy->members);
    copy->members = NULL;
    copy->member_count = 0;
}

void copy_deinit(struct copy *copy)
{
    copy_free_members(copy);
    forget_outcomes(&copy->outcomes);
    forget_outcomes(&copy->incoming);
    forget_transactions(&copy->transactions);
    forget_transactions(&copy->incoming_transactions);
    copy_free_hold(copy);
    copy_free_claims(copy);
}

static void forget_members(struct copy *copy)
{
    copy_free_members(copy);
    copy->movable = false;
    copy->acting = false;
    copy->stage = COPY_IDLE;
}

static void detach(struct copy *copy)
{
    copy->attached = false;
    copy->confirmed = false;
}

static void stop_receiving(struct copy *copy, const struct copy_host *host)
{
    if (copy->receiving) {
        host->incoming_drop(host->context, copy->index);
        forget_outcomes(&copy->incoming);
        forget_transactions(&copy->incoming_transactions);
        copy->receiving = false;
    }
}

static void forget_data(struct copy *copy, const struct copy_host *host)
{
    stop_receiving(copy, host);
    host->data_clear(host->context, copy->index);
    forget_outcomes(&copy->outcomes);
    forget_transactions(&copy->transactions);
    copy->complete = false;
    detach(copy);
    copy->source = COPY_PEER_NONE;
    copy->effect_epoch = 0;
    copy->sequence = 0;
}

/* ---- views ---- */

static bool contains(const uint16_t *nodes, size_t count, int node)
{
    for (size_t i = 0; i < count; i++) {
        if (nodes[i] == node) {
            return true;
        }
    }
    return false;
}

static struct copy_member *find_member(const struct copy *copy, uint16_t peer)
{
    for (size_t i = 0; i < copy->member_count; i++) {
        if (copy->members[i].peer == peer) {
            return &copy->members[i];
        }
    }
    return NULL;
}

bool copy_has_member(const struct copy *copy, uint16_t peer)
{
    return find_member(copy, peer) != NULL;
}

/* The members a primary feeds under a view: owners first, then those that are to be. */
static size_t list_members(const struct copy_view *installed, uint16_t slot,
                           struct copy_member out[COPY_MEMBERS_MAX])
{
    uint16_t owners[COPIES_MAX];
    uint16_t learners[VIEW_LEARNERS_MAX];
    uint16_t targets[COPIES_MAX];
    const struct view *view = installed->view;
    size_t owner_count = view_owners(view, slot, owners);
    size_t learner_count = view_learners(view, slot, learners);
    size_t target_count = view_slot_moved(view, slot) ? 0 : view_owners_target(view, slot, targets);
    size_t count = 0;
    for (size_t i = 0; i < owner_count + learner_count; i++) {
        uint16_t node = i < owner_count ? owners[i] : learners[i - owner_count];
        if (node != installed->self && installed->peers[node] != COPY_PEER_NONE) {
            out[count++] = (struct copy_member){.peer = installed->peers[node],
                                                .owner = i < owner_count,
                                                .syncing = view->nodes[node].status == NODE_SYNCING,
                                                .target = contains(targets, target_count, node)};
        }
    }
    return count;
}

/* The slot is to move, somebody who is up is to have it, and nobody is who may come back. */
static bool is_movable(const struct view *view, uint16_t slot)
{
    uint16_t targets[COPIES_MAX];
    size_t up = 0;
    if (!view->changing || view_slot_moved(view, slot)) {
        return false;
    }
    size_t count = view_owners_target(view, slot, targets);
    for (size_t i = 0; i < count; i++) {
        const struct view_node *node = &view->nodes[targets[i]];
        if (node->status == NODE_DOWN && !node->lost) {
            return false;
        }
        up += node->status == NODE_UP;
    }
    return up > 0;
}

/* True if the peer is up by the view: it may go on telling us what was under way. */
static bool is_up(const struct copy_view *installed, uint16_t peer)
{
    for (size_t i = 0; i < installed->view->node_count; i++) {
        if (installed->peers[i] == peer) {
            return installed->view->nodes[i].status == NODE_UP;
        }
    }
    return false;
}

/* True if the member is taken on as it is. One that was an owner and is none any more takes itself
 * for detached. Any other must go on being waited for: it may have told the voters already that it
 * is. */
static bool is_kept(const struct copy_member *before, bool owner)
{
    return owner || !before->owner;
}

static bool is_attached(const struct copy *copy, const struct copy_host *host, uint16_t peer)
{
    const struct copy_member *member = find_member(copy, peer);
    return member != NULL && member->stage == MEMBER_ATTACHED &&
           !host->stream_ended(host->context, member->stream);
}

/* True if this primary may go on under a view that has another lead, until that one asks: it has
 * missed none, the other is up, so it will ask, and all owners get every effect already. Nobody
 * would take anything else than effects from it. */
static bool may_act(const struct copy *copy, const struct copy_host *host,
                    const struct copy_view *installed, const uint16_t *owners, size_t count)
{
    const struct view *view = installed->view;
    bool may = copy_serves(copy) && !installed->demoted && view->epoch == copy->epoch + 1 &&
               count > 0 && view->nodes[owners[0]].status == NODE_UP;
    for (size_t i = 0; i < count && may; i++) {
        may = owners[i] == installed->self || is_attached(copy, host, installed->peers[owners[i]]);
    }
    return may;
}

/* Of its members the owners by the view remain. */
static void install_acting(struct copy *copy, const struct copy_view *installed,
                           const uint16_t *owners, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < copy->member_count; i++) {
        struct copy_member member = copy->members[i];
        bool owner = false;
        for (size_t j = 0; j < count; j++) {
            owner = owner || installed->peers[owners[j]] == member.peer;
        }
        if (owner) {
            member.owner = true;
            member.target = member.syncing = false;
            copy->members[kept++] = member;
        } else {
            pieces_destroy(member.pieces);
        }
    }
    copy->member_count = (uint8_t)kept;
    copy->movable = false;
    copy->acting = true;
}

bool copy_yield(struct copy *copy)
{
    if (!copy->acting) {
        return false;
    }
    copy_free_members(copy);
    copy->stage = COPY_IDLE;
    copy->acting = false;
    detach(copy);
    copy->role = copy->stays ? COPY_FOLLOWER : COPY_NONE;
    copy->source = copy->stays ? copy->leader : COPY_PEER_NONE;
    copy->none_since = copy->stays ? copy->none_since : copy->epoch;
    return true;
}

static int install_primary(struct copy *copy, const struct copy_host *host,
                           const struct copy_view *installed)
{
    struct copy_member listed[COPY_MEMBERS_MAX];
    size_t count = list_members(installed, copy->index, listed);
    bool goes_on = copy->role == COPY_PRIMARY && !installed->demoted;
    bool joined = true;
    for (size_t i = 0; i < count && goes_on; i++) {
        const struct copy_member *before = find_member(copy, listed[i].peer);
        if (before != NULL && before->stream != NULL && is_kept(before, listed[i].owner) &&
            !host->stream_ended(host->context, before->stream)) {
            struct copy_member now = listed[i];
            listed[i] = *before;
            listed[i].owner = now.owner;
            listed[i].target = now.target;
            listed[i].syncing = now.syncing;
        }
        joined = joined && (!listed[i].owner || listed[i].stage == MEMBER_ATTACHED);
    }
    struct copy_member *members = NULL;
    if (count > 0) {
        members = malloc(count * sizeof(*members));
        if (members == NULL) {
            return TORC_ENOMEM;
        }
        memcpy(members, listed, count * sizeof(*members));
    }
    for (size_t i = 0; i < count; i++) {
        struct copy_member *before = find_member(copy, listed[i].peer);
        if (before != NULL && listed[i].pieces != NULL) {
            before->pieces = NULL; /* they are those of the new one */
        }
    }
    uint8_t stage = copy->stage;
    if (!goes_on) {
        copy_drop_locks(copy, host);
        /* Until whoever led it before has answered, and so stopped, what it has under way is taken.
         */
        bool listens = copy->role == COPY_FOLLOWER && !installed->demoted &&
                       copy->source != COPY_PEER_NONE && is_up(installed, copy->source);
        if (!listens) {
            detach(copy);
        }
        stage = COPY_ASKING;
    } else if (stage == COPY_FETCHING) {
        stage = COPY_ASKING; /* whoever was sending may be gone */
    } else if (stage >= COPY_SERVING && !joined) {
        stage = COPY_JOINING;
    }
    forget_members(copy);
    copy->members = members;
    copy->member_count = (uint8_t)count;
    copy->role = COPY_PRIMARY;
    copy->stage = stage;
    copy->leader = COPY_PEER_NONE;
    copy->movable = is_movable(installed->view, copy->index);
    return TORC_OK;
}

static void install_follower(struct copy *copy, const struct copy_host *host,
                             const struct copy_view *installed, uint16_t leader)
{
    /* One that has not got further than asking has gone on listening all the time, to whoever may
     * lead again now. */
    bool listened = copy->stage == COPY_ASKING && copy->attached;
    bool was_primary = copy->role == COPY_PRIMARY && !listened;
    copy_drop_locks(copy, host);
    forget_members(copy);
    copy->role = COPY_FOLLOWER;
    if (leader != copy->leader || was_primary || installed->demoted) {
        stop_receiving(copy, host);
    }
    /* Until the new primary attaches us we go on listening to the old one, so that what it had
     * under way is not refused: the new one serves only once the old one has stopped. Not to one
     * that is not up any more: it may not know. */
    bool deposed =
        copy->source != COPY_PEER_NONE && copy->source != leader && !is_up(installed, copy->source);
    if (was_primary || installed->demoted || deposed || copy->source == COPY_PEER_NONE) {
        detach(copy);
        copy->source = leader;
    }
    copy->leader = leader;
}

static void install_none(struct copy *copy, const struct copy_host *host,
                         const struct copy_view *installed, bool is_led)
{
    copy_drop_locks(copy, host);
    forget_members(copy);
    stop_receiving(copy, host);
    if (copy->role != COPY_NONE) {
        copy->none_since = installed->view->epoch;
    }
    copy->role = COPY_NONE;
    detach(copy);
    copy->source = COPY_PEER_NONE;
    if (is_led && installed->view->settled_epoch >= copy->none_since) {
        forget_data(copy, host);
    }
}

/* True while copy_send_whole has more to send. */
static bool sends_whole(const struct copy *copy)
{
    return copy->member_count > 0 && copy->role != COPY_PRIMARY;
}

/* True if the view says of the slot what the one before said, and the copy is as that one would
 * have it: most slots of most views, while others move. */
static bool is_untouched(const struct copy *copy, const struct copy_host *host,
                         const struct copy_view *installed)
{
    const struct view *like = installed->like;
    if (like == NULL || installed->demoted || copy->epoch != like->epoch ||
        installed->view->epoch != like->epoch + 1 || sends_whole(copy) ||
        view_slot_moved(like, copy->index) != view_slot_moved(installed->view, copy->index)) {
        return false;
    }
    bool untouched = true;
    switch ((enum copy_role)copy->role) {
    case COPY_NONE:
        untouched = !copy->complete || like->settled_epoch == installed->view->settled_epoch;
        break;
    case COPY_FOLLOWER: untouched = copy->source != COPY_PEER_NONE && copy->may_serve; break;
    case COPY_PRIMARY:
        untouched = copy_leads(copy) && !copy->acting;
        for (size_t i = 0; i < copy->member_count && untouched; i++) {
            const struct copy_member *member = &copy->members[i];
            untouched =
                !member->syncing && /* or it is told again */
                (member->stream == NULL || !host->stream_ended(host->context, member->stream));
        }
    }
    return untouched;
}

int copy_install(struct copy *copy, const struct copy_host *host, const struct copy_view *installed)
{
    const struct view *view = installed->view;
    copy->untouched = is_untouched(copy, host, installed);
    if (copy->untouched) {
        copy->epoch = view->epoch;
        copy->level = view->level;
        return TORC_OK;
    }
    uint16_t owners[COPIES_MAX];
    uint16_t others[VIEW_LEARNERS_MAX];
    int self = installed->self;
    size_t owner_count = view_owners(view, copy->index, owners);
    bool owner = contains(owners, owner_count, self);
    bool leads = owner && owners[0] == self;
    bool learner = contains(others, view_learners(view, copy->index, others), self);
    bool placed = contains(others, view_owners_placed(view, copy->index, others), self);
    bool holds = contains(others, view_holders(view, copy->index, others), self);
    uint16_t leader = leads || owner_count == 0 ? COPY_PEER_NONE : installed->peers[owners[0]];
    bool missed = view->epoch != copy->epoch + 1;
    bool reign_begins = leader != copy->leader || (missed && copy->source != leader);
    if (copy->role == COPY_NONE && copy->complete && (leads || owner || learner || placed)) {
        forget_data(copy, host); /* of a time when the slot was ours; others went on without us */
    }
    if (leads) {
        int result = install_primary(copy, host, installed);
        if (result != TORC_OK) {
            return result;
        }
    } else if (may_act(copy, host, installed, owners, owner_count)) {
        install_acting(copy, installed, owners, owner_count);
        copy->stays = owner || learner || placed;
        copy->leader = leader;
    } else if (owner || learner || placed) {
        install_follower(copy, host, installed, leader);
    } else {
        install_none(copy, host, installed, owner_count > 0);
        copy->leader = leader;
    }
    copy->epoch = view->epoch;
    copy->level = view->level;
    copy->refills_from = installed->demoted || reign_begins ? view->epoch : copy->refills_from;
    copy->owner = owner;
    copy->holds = holds;
    copy->needed = placed;
    copy->leaves = placed && view->changing &&
                   !contains(others, view_owners_target(view, copy->index, others), self);
    copy->may_serve = self >= 0 && view->nodes[self].status == NODE_UP;
    copy->confirmed = copy->confirmed && copy->may_serve; /* see take_confirm */
    copy->counts = holds || (copy->counts && copy->may_serve);
    copy_attach_again(copy, host, missed);
    return TORC_OK;
}

bool copy_is_ready(const struct copy *copy)
{
    switch ((enum copy_role)copy->role) {
    case COPY_NONE: return true;
    case COPY_PRIMARY:
        return !copy->acting &&
               (copy_leads(copy) || (copy->stage == COPY_JOINING && !copy->may_serve));
    case COPY_FOLLOWER: return !copy->needed || (copy->confirmed && copy->source == copy->leader);
    }
    return false;
}

/* ---- taking over ---- */

bool copy_resolve(struct copy *copy, const struct copy_host *host,
                  const struct copy_answers *answers)
{
    if (copy->role != COPY_PRIMARY || copy->stage != COPY_ASKING) {
        return true;
    }
    if (!copy->holds) {
        forget_data(copy, host); /* what we hold is older than what was lost */
    }
    struct standing ours = copy_standing(copy);
    /* The source has stopped, so its standing is final; what we, and others that follow it, lack of
     * it is on its way already. */
    const struct standing *source = &answers->source;
    bool comes =
        copy->attached && source->complete && standing_compare(&answers->best, source) <= 0;
    bool lacks = standing_compare(&ours, source) < 0 ||
                 (answers->least.complete && standing_compare(&answers->least, source) < 0);
    if (answers->may_wait && comes && lacks) {
        return false;
    }
    if (answers->best.complete && standing_compare(&ours, &answers->best) < 0) {
        copy->source = answers->best_peer;
        detach(copy);
        copy->stage = COPY_FETCHING;
        return true;
    }
    if (!copy->complete) {
        forget_data(copy, host); /* nobody holds it: it begins empty */
        copy->complete = true;
    }
    stop_receiving(copy, host);
    detach(copy);
    copy->source = COPY_PEER_NONE;
    copy->stage = COPY_JOINING;
    return true;
}

void copy_note_equal(struct copy *copy, uint16_t peer)
{
    struct copy_member *member = find_member(copy, peer);
    if (member != NULL && member->stage == MEMBER_WANTED) {
        member->equal = true;
    }
}

/* ---- follower ---- */

void copy_note_outcome(struct outcomes **outcomes, const struct write_name *write_name,
                       struct bytes reply)
{
    if (*outcomes == NULL) {
        *outcomes = outcomes_create();
    }
    if (*outcomes == NULL || outcomes_note(*outcomes, write_name, reply) != TORC_OK) {
        abort(); /* a write that is asked for again would be made twice */
    }
}

struct outcome {
    struct write_name write_name;
    struct bytes reply;
};

/* Takes name and reply from the front of a payload. False: they are not lawful. */
static bool take_outcome(struct bytes *payload, struct outcome *out)
{
    struct reader reader;
    if (write_name_decode(payload, &out->write_name) != TORC_OK) {
        return false;
    }
    reader_init(&reader, *payload);
    out->reply = read_bytes32(&reader, OUTCOME_REPLY_SIZE_MAX);
    if (reader.failed) {
        return false;
    }
    *payload = (struct bytes){(const char *)reader.at, reader_left(&reader)};
    return true;
}

struct bytes copy_peek_effects(const struct op *op)
{
    struct bytes effects = op->payload;
    struct outcome outcome;
    const bool ordinary = op->kind == OP_EFFECT && (op->flags & OP_FLAG_TRANSACTION) == 0 &&
                          ((op->flags & OP_FLAG_ONCE) == 0 || take_outcome(&effects, &outcome));
    return ordinary ? effects : (struct bytes){NULL, 0};
}

static enum copy_verdict receive_effect(struct copy *copy, const struct copy_host *host,
                                        const struct op *op)
{
    if (op->sequence <= copy->sequence && op->epoch <= copy->effect_epoch) {
        return COPY_APPLIED; /* sent again after a reconnect */
    }
    if (op->sequence != copy->sequence + 1) {
        detach(copy); /* something is missing: the sender finds out and refills us */
        return COPY_SKIPPED;
    }
    struct bytes effects = op->payload;
    struct outcome outcome;
    struct copy_step step = {.kind = 0};
    bool named = (op->flags & OP_FLAG_ONCE) != 0;
    if ((op->flags & OP_FLAG_TRANSACTION) != 0 && !copy_read_step(copy, host, &effects, &step)) {
        return COPY_BROKEN;
    }
    if (named && !take_outcome(&effects, &outcome)) {
        return COPY_BROKEN;
    }
    if (step.kind == OP_STEP_PREPARE && host->may_copy != NULL &&
        !host->may_copy(host->context, op->payload.size)) {
        return COPY_BROKEN;
    }
    const bool changes = effects.size > 0 || step.kind == 0;
    switch (changes ? host->data_apply(host->context, copy->index, effects) : APPLY_DONE) {
    case APPLY_DONE: break;
    case APPLY_REFUSED:
        return COPY_BROKEN; /* nothing has changed, so that the host may try again */
    case APPLY_FAILED:
        forget_data(copy, host); /* it may have half of the effect, and must never be served */
        return COPY_SKIPPED;
    }
    if (named) {
        copy_note_outcome(&copy->outcomes, &outcome.write_name, outcome.reply);
    }
    copy_take_step(&copy->transactions, &step);
    copy_sink(copy, host, op, NULL);
    return COPY_APPLIED;
}

static enum copy_verdict receive_key(struct copy *copy, const struct copy_host *host,
                                     const struct op *op)
{
    struct copy_key key = {.database = (uint16_t)op->sequence, .dump = {NULL, 0}};
    if (op->kind == OP_REFILL_EFFECT) {
        const enum apply_result result =
            host->incoming_apply(host->context, copy->index, op->payload);
        if (result == APPLY_FAILED) {
            stop_receiving(copy, host); /* so its end is skipped, and the sender begins again */
            return COPY_SKIPPED;
        }
        return result == APPLY_DONE ? COPY_APPLIED : COPY_BROKEN;
    }
    if (op->sequence >= DATABASES_MAX) {
        return COPY_BROKEN;
    }
    if (op->kind == OP_REFILL_DROP) {
        key.key = op->payload;
    } else if (op_decode_refill_key(op->payload, &key.key, &key.expire_at_ms, &key.dump) !=
               TORC_OK) {
        return COPY_BROKEN;
    }
    if (op->kind == OP_REFILL_PIECE) {
        bool first = (op->flags & OP_FLAG_FIRST) != 0;
        return host->incoming_piece(host->context, copy->index, &key, first) ? COPY_APPLIED
                                                                             : COPY_BROKEN;
    }
    return host->incoming_key(host->context, copy->index, &key) ? COPY_APPLIED : COPY_BROKEN;
}

/* A syncing node becomes an owner when it reports that it is confirmed. So only a confirm of its
 * present view counts: in any view since, the sender may have dropped the node and acknowledged
 * writes without it. A sender that still waits for the node confirms it again in each view. */
static void take_confirm(struct copy *copy, const struct op *op)
{
    copy->confirmed = (op->kind == OP_CONFIRM || (op->flags & OP_FLAG_CONFIRM) != 0) &&
                      (copy->may_serve || op->view_epoch == copy->epoch);
    copy->counts = copy->counts || copy->confirmed;
}

/* What we hold is whole, and all that follows comes from the sender. */
static enum copy_verdict end_refill(struct copy *copy, const struct op *op, uint16_t sender,
                                    uint64_t generation)
{
    copy->source = sender;
    copy->generation = generation;
    if (copy->role == COPY_PRIMARY) {
        copy->source = COPY_PEER_NONE;
        copy->stage = COPY_JOINING;
    } else {
        copy->attached = true;
        take_confirm(copy, op);
    }
    return COPY_APPLIED;
}

static enum copy_verdict receive_end(struct copy *copy, const struct copy_host *host,
                                     const struct op *op, uint16_t sender, uint64_t generation)
{
    host->incoming_end(host->context, copy->index);
    forget_outcomes(&copy->outcomes);
    copy->outcomes = copy->incoming;
    copy->incoming = NULL;
    forget_transactions(&copy->transactions);
    copy->transactions = copy->incoming_transactions;
    copy->incoming_transactions = NULL;
    copy->receiving = false;
    copy->complete = true;
    copy->sequence = op->sequence;
    copy->effect_epoch = op->epoch;
    return end_refill(copy, op, sender, generation);
}

/* The sender takes our copy to be equal to its own. */
static enum copy_verdict receive_keep(struct copy *copy, const struct copy_host *host,
                                      const struct op *op, uint16_t sender, uint64_t generation)
{
    struct standing ours = copy_standing(copy);
    struct standing theirs = {true, op->epoch, op->sequence};
    if (standing_compare(&ours, &theirs) != 0) {
        return COPY_SKIPPED;
    }
    stop_receiving(copy, host);
    return end_refill(copy, op, sender, generation);
}

/* Whether a refill that the sender made under that view is wanted. One that has been on its way
 * since before this node was demoted, or since an earlier reign of the sender, may lack what others
 * have acknowledged meanwhile. */
static bool may_refill(const struct copy *copy, uint16_t sender, uint64_t view_epoch)
{
    if (copy->role == COPY_PRIMARY) {
        return copy->stage == COPY_FETCHING && copy->source == sender && view_epoch == copy->epoch;
    }
    return copy->role == COPY_FOLLOWER && copy->leader == sender &&
           view_epoch >= copy->refills_from;
}

/* From now on nothing is acknowledged without us. */
static enum copy_verdict receive_confirm(struct copy *copy, const struct op *op, uint16_t sender,
                                         uint64_t generation)
{
    if (copy->role != COPY_FOLLOWER || !copy->attached || copy->source != sender ||
        copy->generation != generation) {
        return COPY_SKIPPED;
    }
    take_confirm(copy, op);
    return COPY_APPLIED;
}

/* Without memory for a second copy, the first is given up if nothing relies on it. */
static enum copy_verdict receive_begin(struct copy *copy, const struct copy_host *host,
                                       const struct op *op, uint16_t sender, uint64_t generation)
{
    stop_receiving(copy, host);
    detach(copy);
    const bool fits = op->sequence == 0 || host->refill_size == NULL ||
                      host->incoming_reserve(host->context, copy->index, op->sequence);
    if (fits) {
        host->incoming_begin(host->context, copy->index);
        copy->receiving = true;
    } else if (copy->complete && (!copy->counts || host->break_drop_counted)) {
        forget_data(copy, host);
    }
    copy->source = sender;
    copy->generation = generation;
    return fits ? COPY_APPLIED : COPY_NO_MEMORY;
}

static enum copy_verdict receive_refill(struct copy *copy, const struct copy_host *host,
                                        const struct op *op, uint16_t sender, uint64_t generation)
{
    if (op->kind == OP_CONFIRM) {
        return receive_confirm(copy, op, sender, generation);
    }
    if (op->kind == OP_REFILL_BEGIN) {
        return receive_begin(copy, host, op, sender, generation);
    }
    bool keep = op->kind == OP_REFILL_END && (op->flags & OP_FLAG_KEEP) != 0;
    if (keep) {
        return receive_keep(copy, host, op, sender, generation);
    }
    if (!copy->receiving || copy->generation != generation) {
        return COPY_SKIPPED;
    }
    if (op->kind == OP_REFILL_OUTCOME) {
        struct bytes payload = op->payload;
        struct outcome outcome;
        if (!take_outcome(&payload, &outcome) || payload.size != 0) {
            return COPY_BROKEN;
        }
        copy_note_outcome(&copy->incoming, &outcome.write_name, outcome.reply);
        return COPY_APPLIED;
    }
    if (op->kind == OP_REFILL_STEP) {
        return copy_receive_refill_step(copy, op->payload);
    }
    return op->kind == OP_REFILL_END ? receive_end(copy, host, op, sender, generation)
                                     : receive_key(copy, host, op);
}

enum copy_verdict copy_receive(struct copy *copy, const struct copy_host *host, const struct op *op,
                               uint16_t sender, uint64_t generation, uint64_t own_epoch)
{
    if (op->kind == OP_CHECK) {
        return copy_receive_check(copy, host, op, sender, generation);
    }
    if (TORC_UNLIKELY(sends_whole(copy))) {
        copy_free_members(copy); /* the copy may change: copy_send_whole must begin again */
    }
    if (op->kind != OP_EFFECT) {
        if (op->view_epoch > copy->epoch) {
            return COPY_LATER; /* installing that view may undo it */
        }
        bool wanted = may_refill(copy, sender, op->view_epoch) ||
                      (host->break_old_epoch && copy->role == COPY_FOLLOWER);
        return wanted ? receive_refill(copy, host, op, sender, generation) : COPY_SKIPPED;
    }
    bool listens =
        copy->role == COPY_FOLLOWER || (copy->role == COPY_PRIMARY && copy->stage == COPY_ASKING);
    bool from_source = copy->attached && copy->source == sender && copy->generation == generation;
    if ((listens && from_source) || (host->break_old_epoch && copy->complete)) {
        return receive_effect(copy, host, op);
    }
    if (op->epoch > own_epoch) {
        return COPY_LATER; /* under that view the sender may be the one to listen to */
    }
    /* One that leads the slot by a newer view than its own, which does not count on us, need not
     * wait for us. The view of the slot: the node's own epoch follows when all slots have it. */
    bool older_view = copy->leader == sender && !copy->owner;
    /* One whose slot has moved away from us, and who does not know it yet: whom it has moved to is
     * waited for as well. */
    bool moved = copy->role == COPY_NONE;
    return (older_view || moved) && op->epoch < copy->epoch ? COPY_APPLIED : COPY_SKIPPED;
}
