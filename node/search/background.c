/* Feeds the indexes while no query asks for it, and frees those that were dropped. */
#include "node/search/search.h"

#include "base/linked_list.h"
#include "node/core/worker.h"
#include "node/os/clock.h"
#include "node/search/catalog.h"
#include "node/search/feed.h"
#include "node/search/search_state.h"

#include <stdlib.h>

#define TASK_ROUNDS_MAX 32 /* then other tasks get the helper */
#define FREE_STEPS_MAX 64  /* in one round: some milliseconds */
#define GIVE_WAY_NS 300000 /* longer than a waiting query sleeps */

struct feeding_task {
    struct task task;
    struct search *search;
    bool has_more;
};

/* The index that has waited longest, with a reference; NULL if there is none. */
static struct search_index *take_due(struct search *search)
{
    spin_lock(&search->lock);
    struct search_index *index = search->due;
    if (index != NULL) {
        LIST_REMOVE(search->due, index, next_due, previous_due);
        index->is_due = false;
        index->references++;
    }
    spin_unlock(&search->lock);
    return index;
}

static enum feed_state feed_if_free(struct worker *thread, struct search_index *index,
                                    uint64_t end_us)
{
    if (!spin_take(&index->lock)) {
        return FEED_BLOCKED;
    }
    enum feed_state state = FEED_BLOCKED;
    if (atomic_load(&index->readers) == 0) {
        const struct feed_goal goal = {
            .marks.before = UINT64_MAX, .now_ms = thread->now_wall_ms, .is_background = true};
        if (thread->is_helper) {
            spin_is_long(&index->lock);
        }
        state = feed_step(thread, index, &goal, end_us).state;
    }
    spin_unlock_long(&index->lock);
    return state;
}

static size_t count_due(struct search *search)
{
    size_t count = 0;
    spin_lock(&search->lock);
    for (const struct search_index *at = search->due; at != NULL; at = at->next_due) {
        count++;
    }
    spin_unlock(&search->lock);
    return count;
}

/* Gives each due index a step, as far as the time of one step goes. True if more could be done at
 * once. */
static bool feed_round(struct worker *thread)
{
    struct search *search = thread->node->search;
    const uint64_t end_us = feed_step_end_us(thread);
    bool has_more = false;
    struct search_index *index;
    /* The loader of the data files takes all growth of the process for its keys. */
    size_t left = atomic_load(&thread->node->disk.is_recovering) ? 0 : count_due(search);
    for (; left > 0 && (index = take_due(search)) != NULL; left--) {
        const enum feed_state state = feed_if_free(thread, index, end_us);
        if (state != FEED_DONE) {
            spin_lock(&search->lock);
            marks_list_as_due_locked(index);
            spin_unlock(&search->lock);
        }
        if (thread->is_helper && atomic_load(&index->waiting) > 0) {
            helpers_sleep(thread, GIVE_WAY_NS);
        }
        catalog_release(index);
        has_more = has_more || state >= FEED_MORE;
        if (left > 1 && clock_monotonic_us() >= end_us) {
            return true;
        }
    }
    return has_more;
}

/* True if there are indexes to free. */
static bool note_work(struct search *search)
{
    spin_lock(&search->lock);
    const bool has_unused = search->unused != NULL;
    atomic_store_explicit(&search->has_work, has_unused || search->due != NULL,
                          memory_order_relaxed);
    spin_unlock(&search->lock);
    return has_unused;
}

static void run(struct task *task, struct worker *helper, bool stopping)
{
    struct feeding_task *self = (struct feeding_task *)task;
    self->has_more = !stopping;
    for (unsigned round = 0; round < TASK_ROUNDS_MAX && self->has_more; round++) {
        for (unsigned i = 0; i < FREE_STEPS_MAX && catalog_free_some(self->search); i++) {
            activity_advance(&helper->activity);
        }
        const bool has_more = feed_round(helper);
        self->has_more =
            (note_work(self->search) || has_more) && !atomic_load(&helper->node->stopping);
        activity_advance(&helper->activity);
    }
}

static void done(struct task *task)
{
    struct feeding_task *self = (struct feeding_task *)task;
    atomic_store(&self->search->helper_is_feeding, false);
    if (self->has_more || atomic_exchange(&self->search->wants_helper, false)) {
        atomic_store(&self->search->node->indexing_is_due, true);
    }
    free(self);
}

static void start_helper(struct worker *worker)
{
    struct search *search = worker->node->search;
    if (atomic_exchange(&search->helper_is_feeding, true)) {
        atomic_store(&search->wants_helper, true); /* the helper may be about to end */
        return;
    }
    struct feeding_task *self = malloc(sizeof(*self));
    if (self == NULL) {
        atomic_store(&search->helper_is_feeding, false);
        return;
    }
    *self = (struct feeding_task){{.slot = SLOT_COUNT, .run = run, .done = done}, search, false};
    helpers_post(worker, &self->task);
}

void search_step(struct worker *worker)
{
    atomic_store(&worker->node->indexing_is_due, false);
    const bool has_more = feed_round(worker);
    if (note_work(worker->node->search) || has_more) {
        start_helper(worker);
    }
}

/* The indexes take part in each round of memory/compaction.h. Worker 0. */
static void follow_compaction(struct search *search)
{
    const bool begins = !search->is_compacting;
    search->is_compacting = false;
    spin_lock(&search->lock);
    for (struct search_index *at = search->observed; at != NULL; at = at->next) {
        if (begins) {
            atomic_store(&at->is_compacting, true);
            marks_list_as_due_locked(at);
        }
        search->is_compacting = search->is_compacting || atomic_load(&at->is_compacting);
    }
    spin_unlock(&search->lock);
    atomic_store(&search->observer.is_compacting, search->is_compacting);
}

void search_tick(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    catalog_follow(worker->node->search);
    if (worker->index == 0 && store_derived_is_compacting(worker->node->store)) {
        follow_compaction(worker->node->search);
    }
    if (search_has_work(worker->node)) {
        atomic_store(&worker->node->indexing_is_due, true);
    }
}

bool search_has_work(const struct node *node)
{
    return atomic_load_explicit(&node->search->has_work, memory_order_relaxed);
}
