/*
 * What the quorum adds to Paxos, beside the rules of lease.h:
 *
 * - Two processes with copies of one state directory could vote with one identity. So a voter's
 *   messages are ignored once a later incarnation was heard. A voter that starts with votes on disk
 *   waits 500 ms to be heard, unless it votes alone.
 * - A PREPARE or ACCEPT for a decided epoch is answered with the node's view. Other messages for
 *   another instance, or from or to a non-voter, are ignored.
 * - The proposer sends the decided view to every node that is not down, and to those that the view
 *   removes.
 */
#include "ring/quorum/agreement.h"

#include <assert.h>
#include <string.h>

#define REPEAT_MS 60  /* between the requests of a proposer that lacks a majority */
#define STALE_MS 200  /* after which a proposal that waits for promises is made anew */
#define BACKOFF_MS 40 /* after a refusal, and as much again for each one before, at random */
#define BACKOFF_STEPS_MAX 8
/* A proposer that is silent for so long has ended, or waits for its own disk. Each voter of a lower
 * rank gets as long again to take over. */
#define ROUND_SILENCE_MS 150
/* A proposer that keeps asking gets so long for one phase. It may be unable to reach a majority
 * that a rival does reach. Enough for two writes with syncs of 1 s at some other voter. */
#define PHASE_PATIENCE_MS 5000

int ballot_compare(const struct ballot *a, const struct ballot *b)
{
    if (a->number != b->number) {
        return a->number < b->number ? -1 : 1;
    }
    return a->number == 0 ? 0 : node_id_compare(&a->node, &b->node);
}

void agreement_init(struct agreement *agreement, const struct node_id *self, uint64_t seed)
{
    *agreement = (struct agreement){.self = *self};
    prng_init(&agreement->prng, seed);
}

static void set_view(const struct view **at, const struct view *view)
{
    const struct view *before = *at;
    *at = view == NULL ? NULL : view_retain(view);
    view_release(before);
}

static void clear_outgoing(struct agreement *agreement)
{
    for (size_t i = 0; i < agreement->outgoing_count; i++) {
        view_release(agreement->outgoing[i].message.view);
    }
    agreement->outgoing_count = 0;
    for (size_t i = 0; i < VOTERS_MAX; i++) {
        view_release(agreement->held[i].message.view);
        agreement->held[i] = (struct held_answer){0};
    }
}

static void stop_proposing(struct agreement *agreement)
{
    agreement->phase = AGREEMENT_IDLE;
    set_view(&agreement->wanted, NULL);
    set_view(&agreement->value, NULL);
}

void agreement_deinit(struct agreement *agreement)
{
    stop_proposing(agreement);
    clear_outgoing(agreement);
    set_view(&agreement->accepted_view, NULL);
    set_view(&agreement->decided, NULL);
    set_view(&agreement->view, NULL);
}

void agreement_install(struct agreement *agreement, const struct view *view, uint64_t now_ms)
{
    set_view(&agreement->view, view);
    stop_proposing(agreement);
    clear_outgoing(agreement);
    set_view(&agreement->accepted_view, NULL);
    set_view(&agreement->decided, NULL);
    agreement->promised = (struct ballot){0};
    agreement->accepted = (struct ballot){0};
    agreement->highest_number = 0;
    agreement->retry_at_ms = 0;
    agreement->failures = 0;
    agreement->disk.newest++;
    /* Views often follow each other at once. The first vote on the next one then need not wait
     * behind a write of this one, and its write has this view too. */
    if (now_ms >= agreement->disk.view_due_ms) {
        agreement->disk.view_due_ms = now_ms + agreement->disk.took_ms;
    }
}

void agreement_restore(struct agreement *agreement, const struct ballot *promised,
                       const struct ballot *accepted, const struct view *accepted_view)
{
    agreement->promised = *promised;
    agreement->accepted = *accepted;
    set_view(&agreement->accepted_view, accepted_view);
    agreement->highest_number = promised->number;
    agreement->disk.written = agreement->disk.newest;
}

static uint64_t instance_of(const struct agreement *agreement)
{
    return agreement->view->epoch + 1;
}

static int voter_index(const struct agreement *agreement, const struct node_id *id)
{
    for (size_t i = 0; i < agreement->view->voter_count; i++) {
        if (node_id_equal(&agreement->view->voters[i], id)) {
            return (int)i;
        }
    }
    return -1;
}

static bool is_majority(const struct agreement *agreement, uint8_t voters)
{
    size_t count = 0;
    for (; voters != 0; voters &= (uint8_t)(voters - 1)) {
        count++;
    }
    return count > agreement->view->voter_count / 2;
}

static void send(struct agreement *agreement, const struct node_id *to,
                 const struct agreement_message *message)
{
    if (agreement->outgoing_count == sizeof(agreement->outgoing) / sizeof(agreement->outgoing[0])) {
        return; /* as if it had been lost on the way */
    }
    struct agreement_outgoing *out = &agreement->outgoing[agreement->outgoing_count++];
    out->to = *to;
    out->message = *message;
    out->message.view = message->view == NULL ? NULL : view_retain(message->view);
}

/* ---- acceptor ---- */

static void note_vote(struct agreement *agreement)
{
    agreement->disk.newest_vote = ++agreement->disk.newest;
}

static bool has_unwritten_vote(const struct agreement *agreement)
{
    return agreement->disk.newest_vote > agreement->disk.written;
}

/* What this node answers to a PREPARE or an ACCEPT, its own included. */
static struct agreement_message vote(struct agreement *agreement,
                                     const struct agreement_message *message, bool may_accept)
{
    struct agreement_message reply = {.kind = AGREEMENT_REFUSED,
                                      .instance = message->instance,
                                      .ballot = message->ballot,
                                      .other = agreement->promised};
    if (ballot_compare(&message->ballot, &agreement->promised) < 0) {
        return reply;
    }
    if (message->kind == AGREEMENT_PREPARE) {
        if (ballot_compare(&message->ballot, &agreement->promised) > 0) {
            agreement->promised = message->ballot;
            note_vote(agreement);
        }
        reply.kind = AGREEMENT_PROMISE;
        reply.other = agreement->accepted;
        reply.view = agreement->accepted_view;
        return reply;
    }
    if (!may_accept) {
        return reply;
    }
    if (ballot_compare(&message->ballot, &agreement->accepted) != 0) {
        agreement->promised = message->ballot;
        agreement->accepted = message->ballot;
        set_view(&agreement->accepted_view, message->view);
        note_vote(agreement);
    }
    reply.kind = AGREEMENT_ACCEPTED;
    return reply;
}

static void note_answer(struct agreement *agreement, const struct node_id *from,
                        const struct agreement_message *message, uint64_t now_ms);

/* Gives an answer to the voter that has asked, which may be this node. */
static void deliver(struct agreement *agreement, size_t voter,
                    const struct agreement_message *reply, uint64_t now_ms)
{
    const struct node_id *to = &agreement->view->voters[voter];
    if (node_id_equal(to, &agreement->self)) {
        note_answer(agreement, to, reply, now_ms);
    } else {
        send(agreement, to, reply);
    }
}

/* Votes on a request. The answer waits until all votes so far are on disk. */
static void answer(struct agreement *agreement, size_t voter,
                   const struct agreement_message *message, bool may_accept, uint64_t now_ms)
{
    const struct agreement_message reply = vote(agreement, message, may_accept);
    if (!has_unwritten_vote(agreement)) {
        deliver(agreement, voter, &reply, now_ms);
        return;
    }
    struct held_answer *held = &agreement->held[voter];
    view_release(held->message.view);
    *held = (struct held_answer){agreement->disk.newest_vote, reply};
    if (reply.view != NULL) {
        view_retain(reply.view);
    }
}

static void release_answers(struct agreement *agreement, uint64_t now_ms)
{
    for (size_t voter = 0; voter < VOTERS_MAX; voter++) {
        const struct held_answer held = agreement->held[voter];
        if (held.change != 0 &&
            (held.change <= agreement->disk.written || agreement->mistakes.answers_early)) {
            agreement->held[voter] = (struct held_answer){0};
            deliver(agreement, voter, &held.message, now_ms);
            view_release(held.message.view);
        }
    }
}

/* ---- proposer ---- */

/* Sends the request of this phase. The voters that have answered get it too, so that they know that
 * the round goes on. */
static void ask(struct agreement *agreement, bool may_accept, uint64_t now_ms)
{
    const struct agreement_message message = {
        .kind = agreement->phase == AGREEMENT_PREPARING ? AGREEMENT_PREPARE : AGREEMENT_ACCEPT,
        .instance = instance_of(agreement),
        .ballot = agreement->ballot,
        .view = agreement->phase == AGREEMENT_PREPARING ? NULL : agreement->value};
    const size_t self = (size_t)voter_index(agreement, &agreement->self);
    agreement->repeat_at_ms = now_ms + REPEAT_MS;
    for (size_t i = 0; i < agreement->view->voter_count; i++) {
        if (i != self) {
            send(agreement, &agreement->view->voters[i], &message);
        }
    }
    answer(agreement, self, &message, may_accept, now_ms);
}

static void back_off(struct agreement *agreement, uint64_t now_ms)
{
    stop_proposing(agreement);
    agreement->failures += agreement->failures < BACKOFF_STEPS_MAX;
    agreement->retry_at_ms =
        now_ms + 1 +
        prng_below(&agreement->prng,
                   (uint64_t)BACKOFF_MS * agreement->failures * agreement->failures);
}

/* A rival that this node knows only from a refusal may be out of its reach, so that it cannot hear
 * that round go on. It leaves the rival the time for a round. The voters' writes take at most as
 * long as this node's round has lasted, unless its own disk is slower. */
static void yield_to_unheard_rival(struct agreement *agreement, uint64_t now_ms)
{
    const uint64_t own_ms = agreement_write_ms(agreement, now_ms);
    const uint64_t lasted_ms = now_ms - agreement->proposed_ms;
    const uint64_t write_ms = lasted_ms > own_ms ? lasted_ms : own_ms;
    agreement->retry_at_ms +=
        AGREEMENT_ROUND_WRITES *
        (write_ms < AGREEMENT_WRITE_MS_MAX ? write_ms : AGREEMENT_WRITE_MS_MAX);
}

/* This node's own promise counts only once it is on disk. After a restart, the node would otherwise
 * use the same ballot for another view. */
static bool ballot_is_durable(const struct agreement *agreement)
{
    return (agreement->answered >> voter_index(agreement, &agreement->self) & 1) != 0 ||
           agreement->mistakes.accepts_early;
}

/* Begins the second phase, if all that it needs is there. */
static void finish_preparing(struct agreement *agreement, uint64_t now_ms)
{
    if (!is_majority(agreement, agreement->answered) || !ballot_is_durable(agreement) ||
        (agreement->value == NULL && agreement_is_stale(agreement, now_ms))) {
        return;
    }
    if (agreement->value == NULL) {
        set_view(&agreement->value, agreement->wanted);
    }
    if (agreement->value == NULL) {
        stop_proposing(agreement); /* there was nothing to finish */
        return;
    }
    /* Whether this voter may accept what it now proposes is asked at the next tick. */
    agreement->phase = AGREEMENT_ACCEPTING;
    agreement->answered = 0;
    agreement->repeat_at_ms = now_ms;
}

static void note_promise(struct agreement *agreement, const struct agreement_message *message,
                         uint64_t now_ms)
{
    if (message->view != NULL && ballot_compare(&message->other, &agreement->value_ballot) > 0) {
        agreement->value_ballot = message->other;
        set_view(&agreement->value, message->view);
    }
    finish_preparing(agreement, now_ms);
}

static void note_answer(struct agreement *agreement, const struct node_id *from,
                        const struct agreement_message *message, uint64_t now_ms)
{
    int voter = voter_index(agreement, from);
    if (message->kind == AGREEMENT_REFUSED && message->other.number > agreement->highest_number) {
        agreement->highest_number = message->other.number;
    }
    if (voter < 0 || agreement->phase == AGREEMENT_IDLE ||
        ballot_compare(&message->ballot, &agreement->ballot) != 0) {
        return;
    }
    if (message->kind == AGREEMENT_REFUSED) {
        if (ballot_compare(&message->other, &agreement->ballot) > 0) {
            back_off(agreement, now_ms); /* somebody else is ahead */
            if (ballot_compare(&message->other, &agreement->promised) > 0) {
                yield_to_unheard_rival(agreement, now_ms);
            }
        }
        return; /* else it may not accept yet, and is asked again */
    }
    bool fits = agreement->phase == AGREEMENT_PREPARING ? message->kind == AGREEMENT_PROMISE
                                                        : message->kind == AGREEMENT_ACCEPTED;
    if (!fits || (agreement->answered >> voter & 1) != 0) {
        return;
    }
    agreement->answered |= (uint8_t)(1u << voter);
    if (message->kind == AGREEMENT_PROMISE) {
        note_promise(agreement, message, now_ms);
    } else if (is_majority(agreement, agreement->answered)) {
        set_view(&agreement->decided, agreement->value);
        stop_proposing(agreement);
    }
}

bool agreement_is_idle(const struct agreement *agreement, uint64_t now_ms)
{
    return agreement->phase == AGREEMENT_IDLE && agreement->decided == NULL &&
           now_ms >= agreement->retry_at_ms;
}

bool agreement_should_wait(const struct agreement *agreement, size_t rank, uint64_t now_ms)
{
    if (has_unwritten_vote(agreement)) {
        return true;
    }
    if (agreement->promised.number == 0 ||
        node_id_equal(&agreement->promised.node, &agreement->self)) {
        return false;
    }
    /* The proposer's vote may have waited behind another write, on a disk like this node's. */
    const uint64_t write_ms = agreement_write_ms(agreement, now_ms);
    const uint64_t heard_ms = agreement->rival_heard_ms > agreement->voted_ms
                                  ? agreement->rival_heard_ms
                                  : agreement->voted_ms;
    const bool is_silent = now_ms >= heard_ms + ROUND_SILENCE_MS * (1 + rank) + write_ms;
    /* The patience grows, or rivals would keep overtaking each other beside a still slower disk. */
    const uint64_t patience_ms = PHASE_PATIENCE_MS * (1 + (uint64_t)agreement->failures);
    const bool is_overdue = now_ms >= agreement->voted_ms + patience_ms + 2 * write_ms;
    return !is_silent && !is_overdue;
}

void agreement_propose(struct agreement *agreement, const struct view *next, uint64_t now_ms)
{
    assert(next == NULL || next->epoch == instance_of(agreement));
    if (!agreement_is_idle(agreement, now_ms) || voter_index(agreement, &agreement->self) < 0) {
        return;
    }
    agreement->highest_number++;
    agreement->ballot = (struct ballot){agreement->highest_number, agreement->self};
    agreement->value_ballot = (struct ballot){0};
    set_view(&agreement->wanted, next);
    agreement->wanted_ms = now_ms;
    agreement->proposed_ms = now_ms;
    set_view(&agreement->value, NULL);
    agreement->phase = AGREEMENT_PREPARING;
    agreement->answered = 0;
    ask(agreement, false, now_ms);
}

void agreement_withdraw(struct agreement *agreement)
{
    stop_proposing(agreement);
}

bool agreement_is_stale(const struct agreement *agreement, uint64_t now_ms)
{
    return agreement->phase == AGREEMENT_PREPARING && now_ms >= agreement->wanted_ms + STALE_MS;
}

void agreement_renew(struct agreement *agreement, const struct view *next, uint64_t now_ms)
{
    assert(agreement->phase == AGREEMENT_PREPARING);
    assert(next == NULL || next->epoch == instance_of(agreement));
    set_view(&agreement->wanted, next);
    agreement->wanted_ms = now_ms;
    finish_preparing(agreement, now_ms);
}

/* ---- both ---- */

void agreement_receive(struct agreement *agreement, const struct node_id *from,
                       const struct agreement_message *message, bool may_accept, uint64_t now_ms)
{
    const int voter = voter_index(agreement, from);
    if (message->instance != instance_of(agreement) || voter < 0) {
        return;
    }
    if (message->ballot.number > agreement->highest_number) {
        agreement->highest_number = message->ballot.number;
    }
    if (message->kind != AGREEMENT_PREPARE && message->kind != AGREEMENT_ACCEPT) {
        note_answer(agreement, from, message, now_ms);
        return;
    }
    answer(agreement, (size_t)voter, message, may_accept, now_ms);
    if (ballot_compare(&message->ballot, &agreement->promised) == 0) {
        agreement->rival_heard_ms = now_ms;
    }
    if (agreement->phase != AGREEMENT_IDLE &&
        ballot_compare(&agreement->promised, &agreement->ballot) > 0) {
        back_off(agreement, now_ms);
    }
}

void agreement_tick(struct agreement *agreement, bool may_accept, uint64_t now_ms)
{
    /* With a majority the proposer waits only for its own disk. Its silence lets a rival go on. */
    if (agreement->phase != AGREEMENT_IDLE && now_ms >= agreement->repeat_at_ms &&
        !is_majority(agreement, agreement->answered)) {
        ask(agreement, may_accept, now_ms);
    }
}

/* ---- the disk ---- */

bool agreement_is_written(const struct agreement *agreement)
{
    return agreement->disk.written == agreement->disk.newest;
}

bool agreement_must_write(const struct agreement *agreement, uint64_t now_ms)
{
    return agreement->disk.writing == 0 && !agreement_is_written(agreement) &&
           (has_unwritten_vote(agreement) || now_ms >= agreement->disk.view_due_ms);
}

void agreement_begin_write(struct agreement *agreement, uint64_t now_ms)
{
    assert(agreement->disk.writing == 0);
    agreement->disk.writing = agreement->disk.newest;
    agreement->disk.began_ms = now_ms;
}

void agreement_end_write(struct agreement *agreement, bool is_durable, uint64_t now_ms)
{
    struct agreement_disk *disk = &agreement->disk;
    const uint64_t change = disk->writing;
    assert(change != 0);
    disk->writing = 0;
    if (!is_durable) {
        return;
    }
    if (has_unwritten_vote(agreement)) {
        agreement->voted_ms = now_ms;
    }
    disk->written = change;
    disk->took_ms = now_ms - disk->began_ms;
    if (disk->took_ms > AGREEMENT_WRITE_MS_MAX) {
        disk->took_ms = AGREEMENT_WRITE_MS_MAX;
    }
    release_answers(agreement, now_ms);
}

uint64_t agreement_write_ms(const struct agreement *agreement, uint64_t now_ms)
{
    const struct agreement_disk *disk = &agreement->disk;
    const uint64_t busy_ms = disk->writing == 0 ? 0 : now_ms - disk->began_ms;
    if (busy_ms > AGREEMENT_WRITE_MS_MAX) {
        return AGREEMENT_WRITE_MS_MAX;
    }
    return busy_ms > disk->took_ms ? busy_ms : disk->took_ms;
}

/* ---- results ---- */

bool agreement_take(struct agreement *agreement, struct agreement_outgoing *out)
{
    if (agreement->outgoing_count == 0) {
        return false;
    }
    *out = agreement->outgoing[0];
    agreement->outgoing_count--;
    memmove(&agreement->outgoing[0], &agreement->outgoing[1],
            agreement->outgoing_count * sizeof(agreement->outgoing[0]));
    return true;
}

const struct view *agreement_take_decided(struct agreement *agreement)
{
    const struct view *decided = agreement->decided;
    agreement->decided = NULL;
    return decided;
}
