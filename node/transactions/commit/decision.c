/*
 * Collects the votes of a transaction's slots, and records the decision in the home slot.
 *
 * The replies to prepare, settle and find wait for the slot's members, even with --acks primary,
 * and need the lease. The vote of a shared lock needs only the lease. A slot with a pending
 * keyspace event votes as if it had written, so that it learns the decision.
 *
 * Early vote requests travel with the last steps, or right behind a step that goes alone. If only
 * one request is under way, its slots vote as for torc.txn.prepare. If the steps write, all other
 * slots vote as for torc.txn.prepare.early; otherwise they vote afterwards. The slots of this node
 * that have only read vote afterwards too: that costs no round trip, and replicates nothing.
 *
 * A transaction that has asked for votes must not wait for a lock: no older transaction can take a
 * prepared slot from it, so waiting could deadlock. The one exception is a wait for a finished
 * transaction with the same home slot.
 */
#include "base/error.h"
#include "node/replicas/propagate.h"
#include "node/requests/execute/outcome.h"
#include "node/resp/element.h"
#include "node/transactions/commit/coordinator_state.h"
#include "node/transactions/commit/rpc.h"
#include "node/transactions/commit/slot_steps.h"

#include <assert.h>
#include <stdlib.h>

/* The reply is a single vote, or an array of pairs of slot and vote. */
void decision_take_votes(struct coordinator *self, uint16_t slot, struct bytes reply)
{
    assert(self->stage == STAGE_VOTES || self->votes_early);
    if (self->is_long) {
        extend_deadline(self);
    }
    if (reply.size > 0 && *reply.data == ':') {
        ballot_vote(&self->ballot, slot, (enum transaction_vote)element_number(reply, &reply));
        return;
    }
    self->lost = self->lost || reply.size == 0 || *reply.data != '*';
    (void)element_number(reply, &reply);
    while (!self->lost && reply.size > 0) {
        const uint16_t voter = (uint16_t)element_number(reply, &reply);
        ballot_vote(&self->ballot, voter, (enum transaction_vote)element_number(reply, &reply));
    }
}

struct ballot_part *decision_include(struct coordinator *self, const struct step *step,
                                     uint64_t hold)
{
    if (step->slot == self->head.slot) {
        return NULL;
    }
    struct ballot_part *part = ballot_find(&self->ballot, step->slot);
    if (part == NULL && ballot_add(&self->ballot, step->slot, hold) != TORC_OK) {
        self->lost = true;
        return NULL;
    }
    part = part != NULL ? part : &self->ballot.parts[self->ballot.count - 1];
    part->may_write = part->may_write || (step->batch.flags & COMMAND_WRITE) != 0;
    return part;
}

/* True if the slot is to be asked for its vote now. `primary`: see rpc_primary. */
static bool is_due(const struct coordinator *self, const struct ballot_part *part, uint16_t primary)
{
    return self->stage == STAGE_VOTES || primary != PEER_HERE || part->may_write ||
           part->hold == 0 || self->is_read_elsewhere;
}

/* Asks the primary of ballot part `first` for its vote. With `others`, the same request covers all
 * later parts at that node that are due. */
static void ask_node(struct coordinator *self, const char *command, size_t first, bool others)
{
    struct ballot *ballot = &self->ballot;
    const uint16_t primary = rpc_primary(self->worker, ballot->parts[first].slot);
    if (!is_due(self, &ballot->parts[first], primary)) {
        return;
    }
    struct transaction_head head = self->head;
    struct buf heads = {0};
    size_t count = 0;
    ballot->parts[first].asked = true;
    head.may_free = !self->is_read_elsewhere;
    for (size_t i = first + 1; others && i < ballot->count; i++) {
        struct ballot_part *part = &ballot->parts[i];
        if (!part->asked && is_due(self, part, primary) &&
            rpc_primary(self->worker, part->slot) == primary) {
            part->asked = true;
            head.slot = part->slot;
            head.hold = part->hold;
            transaction_head_encode(&heads, &head);
            count++;
        }
    }
    struct bytes *more = count == 0 ? NULL : malloc(count * sizeof(*more));
    for (size_t i = 0; more != NULL && !heads.failed && i < count; i++) {
        const size_t size = buf_size(&heads) / count;
        more[i] = (struct bytes){buf_head(&heads) + i * size, size};
    }
    head.slot = ballot->parts[first].slot;
    head.hold = ballot->parts[first].hold;
    const struct rpc rpc = {.command = command, .head = &head, .argv = more, .argc = count};
    if ((count > 0 && more == NULL) || heads.failed || !rpc_send(&self->rpcs, &rpc)) {
        self->lost = true;
    }
    free(more);
    buf_deinit(&heads);
}

static void ask_nodes(struct coordinator *self, const char *command)
{
    for (size_t i = 0; i < self->ballot.count && !self->lost; i++) {
        if (!self->ballot.parts[i].asked) {
            ask_node(self, command, i, true);
        }
    }
}

bool decision_fix_home(struct coordinator *self)
{
    struct slot *slot = home_of(self);
    if (!slot_try_lock(slot)) {
        return false;
    }
    self->lost = !copy_fix_hold(&slot->copy, &self->head.name, self->head.hold);
    slot_unlock(slot);
    return true;
}

void decision_ask_votes(struct coordinator *self)
{
    ask_nodes(self, self->is_long ? "torc.txn.prepare.long" : "torc.txn.prepare");
}

void decision_ask_early_votes(struct coordinator *self, const struct step *last, bool all)
{
    struct ballot *ballot = &self->ballot;
    for (const struct step *at = plan_steps(self->plan); at != NULL && !self->lost; at = at->next) {
        (void)decision_include(self, at, 0);
    }
    /* All other slots are locked, so this vote may unlock its slot. */
    const struct ballot_part *part = last == NULL ? NULL : ballot_find(ballot, last->slot);
    if (part != NULL && !part->asked && !self->lost) {
        ask_node(self, "torc.txn.prepare", (size_t)(part - ballot->parts), false);
    }
    if (all) {
        ask_nodes(self, "torc.txn.prepare.early");
    }
}

/* A script that gets a slot's refusal from its writes still ends with a decision. */
static void record_unchanged(struct coordinator *self, struct worker *thread,
                             const struct decision *decision)
{
    struct slot *slot = home_of(self);
    const bool slot_refuses = self->command != NULL &&
                              write_check_slot(thread->node, slot, self->command) != WRITE_ALLOWED;
    if (!outcome_keep_refusal(thread->node, slot, decision->request_id, decision->reply,
                              slot_refuses)) {
        slot_publish_unchanged(thread, slot, decision->request_id, decision->reply);
    }
}

void decision_make(struct coordinator *self, struct worker *thread)
{
    struct slot *slot = home_of(self);
    struct buf *prepared = &self->prepared;
    assert(self->stage == STAGE_VOTES);
    assert(!self->lost);
    assert(!self->decided);
    assert(ballot_result(&self->ballot) == BALLOT_YES);
    assert(thread->is_helper == (self->help == HELP_RUNS));
    if (!slot_enter(thread, slot)) {
        return;
    }
    buf_reset(prepared, SIZE_MAX);
    ballot_prepared(&self->ballot, prepared);
    struct buf storage = {0};
    const struct request_id *request_id = execution_of(self).request_id;
    const struct bytes outcome = outcome_of_write(request_id, buf_bytes(plan_reply(self->plan)),
                                                  buf_bytes(plan_messages(self->plan)), &storage);
    const struct decision decision = {
        .prepared = buf_bytes(prepared), .request_id = request_id, .reply = outcome};
    const uint64_t sequence = slot->copy.sequence;
    const bool straddles =
        self->head.mode == LOCK_EXCLUSIVE && cuts_lie_between(&thread->node->cuts, self->count);
    self->decided =
        !prepared->failed && !straddles && slot_decide(thread, slot, &self->head, &decision);
    self->lost = !self->decided;
    if (self->decided && slot->copy.sequence == sequence && decision.request_id != NULL) {
        record_unchanged(self, thread, &decision);
    }
    buf_deinit(&storage);
    if (self->decided) {
        /* A reader has recorded nothing, and its steps have waited for what they read. */
        if (self->head.mode == LOCK_EXCLUSIVE || request_id != NULL) {
            slot_collect_all_acks(slot, &self->decision.acks);
        }
        answer_guard(&self->decision, thread->term);
        slot_release_waiters(thread, slot);
    }
    slot_leave(thread, slot);
}
