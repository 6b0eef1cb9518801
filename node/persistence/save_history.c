#include "node/persistence/save_history.h"

#include "base/min_max.h"

#include <string.h>

/* Clocks may differ by this much. Without it, rounding could make LASTSAVE step to and fro. */
#define CLOCK_SLACK_MS 1000

void cut_time_follow(struct cut_time *time, struct cut_time heard)
{
    if (heard.count != time->count) {
        *time = heard;
    }
}

uint64_t cut_time_shown_ms(const struct cut_time *time, struct clock_pair now)
{
    const uint64_t heard_wall_ms = beyond(now.wall_ms, beyond(now.monotonic_ms, time->heard_ms));
    return time->wall_ms > heard_wall_ms + CLOCK_SLACK_MS ? heard_wall_ms : time->wall_ms;
}

void stopwatch_follow(struct stopwatch *watch, bool runs, uint64_t now_ms)
{
    if (runs && watch->began_ms == 0) {
        watch->began_ms = now_ms;
    } else if (!runs && watch->began_ms != 0) {
        watch->last_ms = now_ms > watch->began_ms ? now_ms - watch->began_ms : 0;
        watch->began_ms = 0;
        watch->runs++;
    }
}

void save_history_count(struct save_history *history, uint64_t changes, uint64_t counter,
                        uint64_t saved)
{
    if (history->samples[0].counter != counter) {
        memmove(&history->samples[1], &history->samples[0],
                sizeof(history->samples) - sizeof(history->samples[0]));
    }
    history->samples[0].counter = counter;
    history->samples[0].changes = changes;
    for (size_t i = 0; i < SAVE_SAMPLES; i++) {
        if (history->samples[i].counter < saved &&
            history->samples[i].changes > history->saved_changes) {
            history->saved_changes = history->samples[i].changes;
        }
    }
}
