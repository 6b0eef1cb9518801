#include "node/control/membership/step_down.h"

#include "node/control/membership/leave.h"
#include "node/control/thread/control_thread.h"
#include "node/control/views/quorum_driver.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/os/clock.h"
#include "ring/quorum/quorum.h"

#include <assert.h>

#define RELAPSE_MS 3600000 /* a new file that fails within that time is on a bad disk */
#define RETRY_MS_MAX 2000  /* a random wait, so that two nodes do not collide again */

static void judge(struct step_down *step_down, const struct view *view, size_t self,
                  uint64_t now_ms)
{
    struct node *node = step_down->thread->node;
    const bool stays = !view_serves_all_slots(view) || view_has_last_copy(view, self);
    if (step_down->epoch == 0 || stays != step_down->stays) {
        log_own_event(&node->log, LOG_EVENT_DATA, LOG_ERROR,
                      "the flash in %s (--flash-dir) has failed: %s. %s", node->config.flash_dir,
                      flash_failure(node),
                      stays ? "This node may have the last copy of some slots, so it stays. It "
                              "moves no more values to flash, and evicts the keys that are lost"
                            : "This node steps down");
        flash_set_stays(node, stays);
        workers_look_again(node);
    }
    if (step_down->stays && !stays) {
        step_down->accuse_at_ms = now_ms + prng_below(&step_down->thread->prng, RETRY_MS_MAX);
    }
    step_down->epoch = view->epoch;
    step_down->stays = stays;
}

/* True if a majority of the voters is up without that node. */
static bool can_stay_out(const struct view *view, size_t self)
{
    size_t up = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *other = &view->nodes[i];
        up += i != self && other->status == NODE_UP && view_is_voter(view, &other->id);
    }
    return up > 1 && 2 * up > view->voter_count;
}

/* Going on without flash is the last choice: the other nodes must then evict until its share fits
 * its memory. */
static void end_run(struct step_down *step_down, const struct view *view, size_t self,
                    uint64_t now_ms)
{
    static const char *const texts[] = {
        [SEQUEL_NEW_FLASH] = "it discards its keys and its flash file, and will be refilled",
        [SEQUEL_STAY_OUT] = "its flash has failed twice, so it stays out of the cluster. Replace "
                            "the disk, and restart the node",
        [SEQUEL_NO_FLASH] = "its flash has failed twice, and the cluster needs its vote. So it "
                            "goes on without flash. Replace the disk, and restart the node"};
    struct node *node = step_down->thread->node;
    const bool is_bad = step_down->is_second_try && node_uptime_ms(node) < RELAPSE_MS;
    step_down->sequel = !is_bad                    ? SEQUEL_NEW_FLASH
                        : can_stay_out(view, self) ? SEQUEL_STAY_OUT
                                                   : SEQUEL_NO_FLASH;
    log_own_event(&node->log, LOG_EVENT_NODE, is_bad ? LOG_ERROR : LOG_WARNING,
                  "this node has stepped down: %s", texts[step_down->sequel]);
    leave_briefly(step_down->leave, now_ms);
    quorum_driver_leave(step_down->leave->quorum_driver);
}

void step_down_tick(struct step_down *step_down, uint64_t now_ms)
{
    struct control_thread *thread = step_down->thread;
    struct node *node = thread->node;
    assert(control_thread_is_current(thread));
    if (flash_failure(node) == NULL || step_down->sequel != SEQUEL_EXIT) {
        return;
    }
    const struct view *view = quorum_view(thread->quorum);
    const int self = view_find(view, &node->id);
    if (self < 0 || view->nodes[self].incarnation != node->incarnation) {
        return;
    }
    if (view->epoch != step_down->epoch) {
        judge(step_down, view, (size_t)self, now_ms);
    }
    const bool is_up = view->nodes[self].status == NODE_UP;
    thread->steps_down = !step_down->stays && is_up && now_ms >= step_down->accuse_at_ms;
    if (!step_down->stays && !is_up && !atomic_load(&node->leaving)) {
        end_run(step_down, view, (size_t)self, now_ms);
    }
}
