#include "node/search/catch_up.h"

#include "base/error.h"
#include "node/core/slots/slot_turns.h"
#include "node/core/worker.h"
#include "node/search/feed.h"
#include "node/search/search_state.h"

#define WAIT_NS 100000
#define ROUND_WORK_STEPS 100000 /* what a step of the feed or a wait costs: see base/meter.h */

/* Takes a step towards the goal if that is needed and possible. FEED_DONE: the caller has become a
 * reader. `goal` may be NULL. *held_slot is set only by a step. */
static enum feed_state try_to_enter(struct worker *thread, struct search_index *index,
                                    const struct feed_goal *goal, uint16_t *held_slot)
{
    if (!spin_try_lock(&index->lock)) {
        return FEED_BLOCKED;
    }
    enum feed_state state =
        goal == NULL || feed_has_reached(index, goal) ? FEED_DONE : FEED_BLOCKED;
    if (state != FEED_DONE && atomic_load(&index->readers) == 0) {
        if (thread->is_helper) {
            spin_is_long(&index->lock);
        }
        const struct feed_result result = feed_step(thread, index, goal, feed_step_end_us(thread));
        state = result.state;
        *held_slot = result.held_slot;
    }
    if (state == FEED_DONE) {
        atomic_fetch_add(&index->readers, 1);
    }
    spin_unlock_long(&index->lock);
    return state;
}

/* Keeps new transactions out of the slot that the query waits for: see slot_turns.h. */
static void await_slot(struct node *node, uint16_t *awaited, uint16_t slot)
{
    if (*awaited == slot) {
        return;
    }
    if (*awaited != SLOT_COUNT) {
        slot_count_waiter(&node->slots[*awaited], -1);
        slot_end_turn(node, &node->slots[*awaited]);
    }
    if (slot != SLOT_COUNT) {
        slot_count_waiter(&node->slots[slot], 1);
    }
    *awaited = slot;
}

static int enter_on_helper(struct worker *helper, struct search_index *index,
                           const struct feed_goal *goal, struct meter *meter)
{
    struct node *node = helper->node;
    uint16_t awaited = SLOT_COUNT;
    uint16_t held_slot = SLOT_COUNT;
    int result = TORC_OK;
    atomic_fetch_add(&index->waiting, 1);
    atomic_store(&index->is_refused, false);
    for (;;) {
        const enum feed_state state = try_to_enter(helper, index, goal, &held_slot);
        if (state == FEED_DONE) {
            break;
        }
        if (state == FEED_REFUSED || (state == FEED_NO_ROOM && !node_may_evict(node))) {
            result = TORC_ENOMEM;
            break;
        }
        if (!meter_spend(meter, ROUND_WORK_STEPS) || atomic_load(&node->stopping)) {
            result = TORC_ETOOBIG;
            break;
        }
        await_slot(node, &awaited, held_slot);
        /* Other queries may need less, and must get the lock in between. */
        if (state == FEED_MORE && atomic_load(&index->waiting) == 1) {
            activity_advance(&helper->activity);
        } else {
            helpers_sleep(helper, WAIT_NS);
        }
    }
    atomic_fetch_sub(&index->waiting, 1);
    await_slot(node, &awaited, SLOT_COUNT);
    return result;
}

static int enter(struct worker *thread, struct search_index *index, const struct feed_goal *goal,
                 struct meter *meter)
{
    if (thread->is_helper) {
        return enter_on_helper(thread, index, goal, meter);
    }
    uint16_t held_slot;
    return try_to_enter(thread, index, goal, &held_slot) == FEED_DONE ? TORC_OK : TORC_ETOOBIG;
}

int search_index_enter(struct worker *thread, struct search_index *index, struct index_scope scope,
                       struct meter *meter)
{
    const struct feed_goal goal = {.marks = {scope.slots, marks_next_number(index)},
                                   .now_ms = scope.now_ms};
    return enter(thread, index, &goal, meter);
}

int search_index_enter_as_it_is(struct worker *thread, struct search_index *index,
                                struct meter *meter)
{
    return enter(thread, index, NULL, meter);
}

void search_index_leave(struct search_index *index)
{
    const unsigned before = atomic_fetch_sub(&index->readers, 1);
    assert(before > 0);
    if (before == 1 && atomic_load(&index->search->has_work)) {
        atomic_store(&index->search->node->indexing_is_due, true); /* the feed has had to wait */
    }
}
