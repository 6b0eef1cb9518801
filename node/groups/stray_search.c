#include "node/groups/stray_search.h"

#include "node/core/key_walk.h"
#include "node/core/worker.h"
#include "node/requests/execute/slot_visit.h"

#include <assert.h>
#include <stdlib.h>

#define BATCH_KEYS 1024 /* that are read while a slot is locked */
#define PAUSE_NS 50000  /* between batches: the lock is not fair, and a group's slot is large */

struct search {
    struct key_walk walk;
    const struct key_groups *groups;
    bool is_served; /* so the slot follows the change under way, and may have its moving keys */
    bool has_found;
    size_t read; /* keys of the slot, since the last pause */
};

static void visit(void *context, const struct object *object)
{
    struct search *search = context;
    const struct bytes key = object_key(object);
    search->read++;
    if (key_groups_slot(search->groups, key) != search->walk.slot &&
        !(search->is_served && key_groups_move_key(search->groups, key))) {
        search->has_found = true;
    }
}

static bool has_stray(struct worker *helper, const struct view *view)
{
    struct node *node = helper->node;
    struct search search = {0};
    const struct key_visitor visitor = {visit, &search, .step_keys = BATCH_KEYS};
    while (search.walk.slot < SLOT_COUNT && !search.has_found && !atomic_load(&node->stopping)) {
        struct slot *slot = &node->slots[search.walk.slot];
        if (search.walk.cursor == 0) {
            search.is_served = view_slot_is_served(view, (uint16_t)search.walk.slot);
            search.read = 0;
        }
        slot_lock_on_helper(helper, slot);
        search.groups = node_groups(node);
        if (slot->copy.role != COPY_NONE) {
            key_walk_step(&search.walk, slot, &visitor);
        } else {
            key_walk_skip_slot(&search.walk);
        }
        slot_unlock(slot);
        if (search.is_served && search.read >= BATCH_KEYS) {
            search.read = 0;
            helpers_sleep(helper, PAUSE_NS);
        }
    }
    return search.has_found;
}

static void run(struct task *task, struct worker *helper, bool stopping)
{
    (void)task;
    (void)stopping; /* node->stopping is set too */
    struct node *node = helper->node;
    const struct view *view = node_view(node);
    const bool has_found = has_stray(helper, view);
    view_release(view);
    if (!atomic_load(&node->stopping)) {
        atomic_store(&node->strays.search, has_found ? STRAYS_FOUND : STRAYS_ABSENT);
        node_wake_control(node);
    }
}

void stray_search_tick(struct worker *worker)
{
    assert(worker->index == 0);
    struct strays *strays = &worker->node->strays;
    struct task *task =
        atomic_load(&strays->search) == STRAYS_TO_SEARCH ? malloc(sizeof(*task)) : NULL;
    if (task != NULL) {
        atomic_store(&strays->search, STRAYS_SEARCHING);
        *task = (struct task){.slot = SLOT_COUNT, .endless = true, .run = run, .done = task_free};
        helpers_post(worker, task);
    }
}
