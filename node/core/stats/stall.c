#include "node/core/stats/stall.h"

enum stall_change stall_judge(struct stall *stall, const struct stall_look *look)
{
    const uint64_t passed_ms = look->now_ms - stall->looked_ms;
    if (look->progress != stall->progress || look->progress == 0) {
        stall->still_ms = 0;
    } else {
        stall->still_ms += passed_ms < look->period_ms ? passed_ms : look->period_ms;
    }
    stall->progress = look->progress;
    stall->looked_ms = look->now_ms;
    const bool was_stuck = stall->stuck;
    /* One look is never enough: after a stop, the watcher may be the first thread to run. */
    stall->stuck = stall->still_ms >= look->limit_ms && stall->still_ms > look->period_ms;
    return stall->stuck == was_stuck ? STALL_UNCHANGED : stall->stuck ? STALL_BEGAN : STALL_ENDED;
}
