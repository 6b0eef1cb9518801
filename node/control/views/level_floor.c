#include "node/control/views/level_floor.h"

#include "base/error.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "ring/feature_level.h"

#include <assert.h>

#define FINISH_UPGRADE "finish the upgrade to " OLDEST_RELEASE " first"

uint16_t level_floor_own_max(const struct node *node)
{
    const uint16_t level_max = (uint16_t)atomic_load(&node->config.feature_level_max);
    return level_is_below_floor(level_max) ? FEATURE_LEVEL_OLDEST : level_max;
}

int level_floor_check_files(const struct node *node, const struct view *stored)
{
    const uint16_t level_max = (uint16_t)atomic_load(&node->config.feature_level_max);
    if (stored == NULL || !level_is_below_floor(stored->level) ||
        !level_is_below_floor(level_max)) {
        return TORC_OK;
    }
    log_error(&node->log,
              "--feature-level-max %u cannot keep a way back: the files in %s have feature level "
              "%u, and this release needs level %d. Remove the option. Then " FINISH_UPGRADE
              ", or stop all nodes and start all with this release: see docs/upgrade.md",
              level_max, node->config.state_dir, stored->level, FEATURE_LEVEL_OLDEST);
    return STOP_BAD_USAGE;
}

void level_floor_warn(const struct node *node, const struct view *stored)
{
    if (stored != NULL && level_is_below_floor(stored->level)) {
        log_warning(&node->log,
                    "the files in %s have feature level %u, and this release needs level %d. To "
                    "restart one node at a time, " FINISH_UPGRADE
                    ". Or stop all nodes, and start all with this release: see docs/upgrade.md",
                    node->config.state_dir, stored->level, FEATURE_LEVEL_OLDEST);
    }
}

bool level_floor_sees_old_member(const struct view *view, const struct member_fact *facts,
                                 size_t fact_count)
{
    bool has_old_member = false;
    for (size_t i = 0; i < fact_count; i++) {
        const struct member_fact *fact = &facts[i];
        if (fact->gone) {
            continue;
        }
        if (level_is_below_floor(fact->level)) {
            has_old_member = has_old_member || view_find(view, &fact->node.id) >= 0;
        } else if (fact->epoch > view->epoch) {
            return false;
        }
    }
    return has_old_member;
}

void level_floor_refuse(struct control_thread *thread, const struct view *view)
{
    assert(control_thread_is_current(thread));
    assert(level_is_below_floor(view->level));
    if (thread->exit_code != TORC_OK) {
        return;
    }
    log_error(&thread->node->log,
              "the cluster runs at feature level %u, and this release needs level %d. Install "
              "%s on this machine, and " FINISH_UPGRADE ": see docs/upgrade.md",
              view->level, FEATURE_LEVEL_OLDEST, OLDEST_RELEASE);
    thread->exit_code = STOP_BAD_USAGE;
    node_stop(thread->node);
}
