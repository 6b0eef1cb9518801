#include "node/transactions/commit/open_scripts.h"

#include "base/linked_list.h"
#include "node/core/scripts/script_state.h"
#include "node/transactions/commit/coordinator_state.h"
#include "node/transactions/commit/slot_steps.h"

#include <assert.h>

#ifndef OPEN_SCRIPTS_MAX
#define OPEN_SCRIPTS_MAX 256 /* for each worker; a script takes about 100 KiB, plus its values */
#endif
#define NOTE_MS (PROGRESS_MS / 4) /* between two walks through the queue */

/* ---- the queue ---- */

static void open_script(struct open_scripts *all, struct coordinator *self)
{
    assert(all->count < OPEN_SCRIPTS_MAX);
    all->count++;
    self->scripts.state = SCRIPTS_OPEN;
    self->scripts.all = all;
    script_watch_begin(&self->worker->node->scripts->watches, &self->scripts.watch);
}

void open_scripts_add(struct open_scripts *all, struct coordinator *self)
{
    if (self->scripts.watch.kinds == 0) {
        return;
    }
    if (all->count < OPEN_SCRIPTS_MAX && all->queue == NULL) {
        open_script(all, self);
    } else {
        self->scripts.state = SCRIPTS_QUEUED;
    }
}

struct coordinator *open_scripts_next(struct open_scripts *all, uint64_t now_ms)
{
    struct coordinator *self = all->queue;
    if (self == NULL) {
        return NULL;
    }
    const uint64_t timeout_ms = request_timeout_ms(self->worker);
    extend_deadline_for_home(self); /* it would wait for its slot anyway */
    if (now_ms > self->deadline_ms && now_ms > all->moved_ms + NOTE_MS + timeout_ms) {
        self->scripts.state = SCRIPTS_NONE;
    } else if (all->count < OPEN_SCRIPTS_MAX) {
        self->deadline_ms = now_ms + timeout_ms;
        open_script(all, self);
    } else {
        return NULL;
    }
    LIST_REMOVE(all->queue, self, next, previous);
    return self;
}

/* The queue is moving, so keep the queued transactions and the requests behind them from timing
 * out. */
static void note_move(struct open_scripts *all, uint64_t now_ms)
{
    if (now_ms < all->moved_ms + NOTE_MS) {
        return;
    }
    all->moved_ms = now_ms;
    for (const struct coordinator *at = all->queue; at != NULL; at = at->next) {
        note_waiting(at, now_ms);
    }
}

void open_script_note_moving_up(struct script_progress *progress)
{
    if (progress->state == SCRIPTS_OPEN && progress->all->queue != NULL) {
        note_move(progress->all, clock_monotonic_ms());
    }
}

void open_scripts_remove(struct open_scripts *all, struct coordinator *self)
{
    if (self->scripts.state != SCRIPTS_OPEN) {
        return;
    }
    all->count--;
    script_watch_end(&self->worker->node->scripts->watches, &self->scripts.watch);
    if (self->decided && all->queue != NULL) {
        note_move(all, clock_monotonic_ms());
    }
}

/* ---- rounds ---- */

void open_script_note_attempt(struct script_progress *progress)
{
    progress->steps = 0;
    open_script_set_waiting(progress, true); /* for the home slot */
}

void open_script_note_step(struct coordinator *self)
{
    struct script_progress *progress = &self->scripts;
    if (progress->state == SCRIPTS_OPEN && ++progress->steps > progress->steps_max) {
        progress->steps_max = progress->steps;
        /* It has got further than ever, so progress extends the deadline again. */
        self->attempts = 1;
    }
    open_script_set_waiting(progress, false);
}

void open_script_note_long_step(struct script_progress *progress, uint16_t slot)
{
    if (progress->long_slot_count < LONG_SLOTS_MAX) {
        progress->long_slots[progress->long_slot_count++] = slot;
    } else {
        progress->stays_long = true; /* each slot with a long step costs a restart */
    }
}

/* True if workers can run this round, even if earlier rounds were long. */
static bool is_short_round(const struct coordinator *self)
{
    const struct script_progress *progress = &self->scripts;
    bool is_short = !progress->stays_long && plan_is_light(self->plan);
    for (const struct step *at = plan_steps(self->plan); at != NULL && is_short; at = at->next) {
        is_short = !at->replied;
        for (unsigned i = 0; i < progress->long_slot_count; i++) {
            is_short = is_short && at->slot != progress->long_slots[i];
        }
    }
    return is_short;
}

/* Returns from helpers to workers where possible. A script that has read a long list often goes on
 * with thousands of small calls, each of which would cost several times as much on a helper. */
void open_script_follow(struct coordinator *self, enum plan_state state)
{
    struct script_progress *progress = &self->scripts;
    if (progress->state != SCRIPTS_OPEN || self->votes_early) {
        return;
    }
    progress->was_long = progress->was_long || self->is_long;
    progress->stays_long = progress->stays_long || state == PLAN_AGAIN_LONG;
    self->votes_last = self->votes_last || progress->was_long;
    if (state == PLAN_STEPS && is_short_round(self)) {
        self->is_long = self->plans_on_helper = false;
        self->reply_bytes = 0; /* the script has consumed the replies */
        for (struct step *at = plan_steps(self->plan); at != NULL; at = at->next) {
            buf_reset(&at->request, 0); /* a helper may have encoded it as a long step */
        }
    } else {
        /* Many small writes take long to prepare and to decide. */
        self->is_long =
            progress->was_long || (state == PLAN_DONE && plan_has_written_much(self->plan));
    }
}
