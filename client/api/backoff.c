#include "client/api/backoff.h"

#include "client/engine/clock.h"
#include "client/engine/handle.h"

/* The pause grows by half from MIN to MAX, so that it stays short beside the time already waited.
 * Half to all of it is used, at random. */
#define PAUSE_MS_MIN 4
#define PAUSE_MS_MAX 128

struct backoff backoff_begin(uint64_t duration_ms)
{
    return (struct backoff){.until_ms = clock_now_ms() + duration_ms, .most_ms = PAUSE_MS_MIN};
}

void backoff_shorten(struct backoff *backoff)
{
    backoff->most_ms = PAUSE_MS_MIN;
}

bool backoff_wait(struct torc *handle, struct backoff *backoff)
{
    const unsigned half_ms = backoff->most_ms / 2;
    handle_lock(handle);
    const uint64_t pause_ms = half_ms + prng_below(&handle->prng, half_ms + 1);
    handle_unlock(handle);
    if (clock_now_ms() + pause_ms >= backoff->until_ms) {
        return false;
    }
    const struct timespec pause = {.tv_nsec = (long)pause_ms * 1000000};
    (void)nanosleep(&pause, NULL);
    const unsigned next_ms = backoff->most_ms + half_ms;
    backoff->most_ms = next_ms < PAUSE_MS_MAX ? next_ms : PAUSE_MS_MAX;
    return true;
}
