#include "node/control/health/clock_watch.h"

#include "node/control/thread/control_request.h"
#include "node/control/thread/control_thread.h"
#include "node/core/node.h"
#include "node/core/peers.h"
#include "node/os/clock.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define PERIOD_MS 10000
#define ANSWER_MS_MAX 500 /* a later answer tells too little of the time */
#define TIME_FIELD "server_time_usec:"

static int compare(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a;
    const int64_t y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

int64_t clock_watch_ahead_ms(const struct clock_watch *watch)
{
    int64_t clocks[CLOCK_WATCH_PEERS + 1] = {0}; /* the last one is our own */
    memcpy(clocks, watch->ahead_ms, watch->count * sizeof(clocks[0]));
    clocks[watch->count] = 0;
    qsort(clocks, watch->count + 1, sizeof(clocks[0]), compare);
    return -clocks[watch->count / 2];
}

static void judge(struct clock_watch *watch)
{
    assert(watch->waiting == 0);
    int64_t ahead_ms = clock_watch_ahead_ms(watch);
    int64_t off_ms = ahead_ms < 0 ? -ahead_ms : ahead_ms;
    if (watch->count > 0) {
        atomic_store(&watch->offset_ms, ahead_ms);
    }
    if (!watch->off && off_ms > CLOCK_WATCH_OFF_MS) {
        watch->off = true;
        log_warning(
            &watch->thread->node->log,
            "the clock of this machine is %.1f s %s those of the other nodes: keys expire at "
            "the wrong time. Look after its time service",
            (double)off_ms / 1000, ahead_ms > 0 ? "ahead of" : "behind");
    } else if (watch->off && off_ms < CLOCK_WATCH_OFF_MS / 2 && watch->count > 0) {
        watch->off = false;
        log_info(&watch->thread->node->log,
                 "the clock of this machine agrees with the other nodes again");
    }
}

/* Takes a reply to INFO, which has the peer's time. */
static void on_time(void *context, struct bytes info)
{
    struct clock_watch *watch = context;
    assert(watch->waiting > 0);
    assert(watch->count + watch->waiting <= CLOCK_WATCH_PEERS);
    uint64_t now_ms = clock_wall_ms();
    const char *field =
        info.data == NULL ? NULL : memmem(info.data, info.size, TIME_FIELD, strlen(TIME_FIELD));
    if (field != NULL && now_ms >= watch->asked_ms && now_ms - watch->asked_ms <= ANSWER_MS_MAX) {
        uint64_t theirs_ms = 0;
        const char *end = info.data + info.size;
        for (const char *at = field + strlen(TIME_FIELD); at < end && *at >= '0' && *at <= '9';
             at++) {
            theirs_ms = 10 * theirs_ms + (uint64_t)(*at - '0');
        }
        theirs_ms /= 1000;
        uint64_t ours_ms = watch->asked_ms + (now_ms - watch->asked_ms) / 2;
        watch->ahead_ms[watch->count++] = (int64_t)(theirs_ms - ours_ms);
    }
    if (--watch->waiting == 0) {
        judge(watch);
    }
}

/* Picks peers that are not down, beginning at a random node of the view. */
static size_t choose(struct clock_watch *watch, const struct view *view,
                     struct peer *out[CLOCK_WATCH_PEERS])
{
    size_t count = 0;
    size_t start = (size_t)prng_below(&watch->thread->prng, view->node_count);
    for (size_t i = 0; i < view->node_count && count < CLOCK_WATCH_PEERS; i++) {
        const struct view_node *node = &view->nodes[(start + i) % view->node_count];
        struct peer *peer = peers_find(watch->thread->node->peers, &node->id);
        if (node->status != NODE_DOWN && peer != NULL &&
            !node_id_equal(&node->id, &watch->thread->node->id)) {
            out[count++] = peer;
        }
    }
    return count;
}

void clock_watch_tick(struct clock_watch *watch, uint64_t now_ms)
{
    assert(control_thread_is_current(watch->thread));
    const struct view *view = node_view(watch->thread->node);
    if (view != NULL && now_ms >= watch->ask_at_ms && watch->waiting == 0) {
        struct peer *peers[CLOCK_WATCH_PEERS];
        struct bytes argv[] = {BYTES_LITERAL("info"), BYTES_LITERAL("server")};
        size_t count = choose(watch, view, peers);
        watch->ask_at_ms = now_ms + (count == 0 ? 0 : PERIOD_MS);
        watch->asked_ms = clock_wall_ms();
        watch->waiting = count;
        watch->count = 0;
        if (count == 0) {
            atomic_store(&watch->offset_ms, 0); /* a lone clock differs from no other */
        }
        for (size_t i = 0; i < count; i++) {
            control_request_send(watch->thread, peers[i], 2, argv, on_time, watch);
        }
    }
    view_release(view);
}
