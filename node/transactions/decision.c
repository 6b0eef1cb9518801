/* The votes of a transaction's slots, and the decision in its home slot. */
#include "node/replicas/publish.h"
#include "node/requests/asker.h"
#include "node/resp/element.h"
#include "node/transactions/coordinator_state.h"
#include "node/transactions/errand.h"
#include "node/transactions/slot_steps.h"

#include <stdlib.h>

/* Of one slot, or of several: then each vote stands behind the number of its slot. */
static void take_votes(struct errand *errand, struct bytes reply)
{
    struct coordinator *self = errand->owner;
    self->answer_ms = clock_monotonic_ms();
    if (self->is_long) {
        renew_patience(self);
    }
    if (reply.size > 0 && *reply.data == ':') {
        ballot_vote(&self->ballot, errand->slot,
                    (enum transaction_vote)element_number(reply, &reply));
        return;
    }
    self->lost = self->lost || reply.size == 0 || *reply.data != '*';
    (void)element_number(reply, &reply);
    while (!self->lost && reply.size > 0) {
        const uint16_t slot = (uint16_t)element_number(reply, &reply);
        ballot_vote(&self->ballot, slot, (enum transaction_vote)element_number(reply, &reply));
    }
}

/* Asks the node that leads the part's slot, together with all later parts that it leads. */
static bool ask_node(struct coordinator *self, size_t first, bool *asked)
{
    const struct ballot *ballot = &self->ballot;
    struct bytes *more = malloc(ballot->count * sizeof(*more));
    struct transaction_head head = self->head;
    struct buf heads = {0};
    size_t count = 0;
    bool here;
    bool same_here;
    const uint16_t leader = errand_leader(self->worker, ballot->parts[first].slot, &here);
    for (size_t i = first + 1; i < ballot->count; i++) {
        if (!asked[i] && errand_leader(self->worker, ballot->parts[i].slot, &same_here) == leader &&
            same_here == here) {
            asked[i] = true;
            head.slot = ballot->parts[i].slot;
            head.hold = ballot->parts[i].hold;
            transaction_head_encode(&heads, &head);
            count++;
        }
    }
    struct errand *errand = more == NULL || heads.failed
                                ? NULL
                                : errand_create(self->worker, &self->errands, take_votes);
    if (errand != NULL) {
        for (size_t i = 0; i < count; i++) {
            more[i] =
                (struct bytes){buf_head(&heads) + i * TRANSACTION_HEAD_SIZE, TRANSACTION_HEAD_SIZE};
        }
        head.slot = ballot->parts[first].slot;
        head.hold = ballot->parts[first].hold;
        errand->owner = self;
        errand_send(errand, self->is_long ? "torc.txn.prepare.long" : "torc.txn.prepare", &head,
                    more, count, 2);
    }
    free(more);
    buf_deinit(&heads);
    return errand != NULL;
}

void decision_ask_votes(struct coordinator *self)
{
    struct slot *slot = home_of(self);
    bool held = slot_try_lock(slot);
    if (!held) {
        return; /* again in a moment */
    }
    held = copy_fix_hold(&slot->copy, &self->head.name, self->head.hold);
    slot_unlock(slot);
    self->lost = !held;
    self->stage = STAGE_VOTES;
    bool *asked = calloc(self->ballot.count + 1, sizeof(*asked));
    self->lost = self->lost || asked == NULL;
    for (size_t i = 0; i < self->ballot.count && !self->lost; i++) {
        self->lost = !asked[i] && !ask_node(self, i, asked);
    }
    free(asked);
}

/* Of the client, if it is one of this node. On a helper the client may go meanwhile. */
static struct session *session_for(const struct coordinator *self, struct worker *thread)
{
    struct session *session =
        thread->is_helper ? NULL : self->operation->asker->session(self->operation);
    return session != NULL ? session : &thread->peer_session;
}

void decision_make(struct coordinator *self, struct worker *thread)
{
    struct slot *slot = home_of(self);
    struct buf *prepared = &self->prepared;
    if (!slot_enter(thread, slot)) {
        return;
    }
    buf_reset(prepared, SIZE_MAX);
    ballot_prepared(&self->ballot, prepared);
    const struct decision decision = {.prepared = buf_bytes(prepared),
                                      .write_name = execution_of(self).write_name,
                                      .reply = buf_bytes(plan_reply(self->plan)),
                                      .session = session_for(self, thread)};
    self->decided = !prepared->failed && slot_decide(thread, slot, &self->head, &decision);
    self->lost = !self->decided;
    if (self->decided) {
        slot_collect_all_acks(slot, &self->decision.acks);
        answer_guard(&self->decision, thread->term);
        slot_release_waiters(thread->node, slot);
    }
    slot_leave(thread, slot);
}
