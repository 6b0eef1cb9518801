#include "node/requests/machine/claim_timer.h"

#include "base/min_max.h"
#include "node/core/worker.h"
#include "node/requests/machine/blocking.h"
#include "node/requests/machine/request.h"
#include "node/store/keys/databases.h"

/* Before the first look, so that a short wait costs nothing; and while a slot cannot be served. */
#define SOON_MS 10
/* Between two looks if no entry is due. The lower bound keeps a tiny idle time cheap. The upper
 * bound covers XCLAIM with IDLE, and a wall clock that is set forward. */
#define SLEEP_MS_MIN 100
#define SLEEP_MS_MAX 1000

/* Slot lock held. Returns the milliseconds until the next look at this slot. */
static uint64_t look_locked(struct worker *worker, struct slot *slot,
                            const struct queued_command *queued)
{
    const struct command *command = queued->command;
    const struct awaited_group awaited = queued_command_awaits(queued);
    const uint16_t database = queued->blocked->request->database;
    const size_t end = command_keys_end(command, queued->argv, queued->argc);
    uint64_t next_ms = awaited.claim_idle_ms < SLEEP_MS_MIN
                           ? SLEEP_MS_MIN
                           : min_u64(awaited.claim_idle_ms, SLEEP_MS_MAX);
    for (size_t i = (size_t)command->first_key; i < end && queued->waiter.queued; i++) {
        const struct bytes key = queued->argv[i];
        const uint64_t hash = key_hash(key);
        struct keyspace *keys = keyspace_find_in(slot_keys(slot), database);
        const uint64_t due_ms =
            group_claimable_in_ms(keys == NULL ? NULL : keyspace_find(keys, key, hash), &awaited,
                                  worker->now_wall_ms, (uint32_t)next_ms);
        next_ms = due_ms > 0 ? due_ms : min_u64(next_ms, SOON_MS);
        /* While entries are kept, a waiter that was woken earlier is about to claim them. */
        if (due_ms == 0 &&
            waiters_kept(waiters_first(slot->waiters, database, key, hash))->count == 0) {
            blocking_serve_key(worker, slot, database, key);
        }
    }
    return next_ms;
}

static uint64_t look(struct worker *worker, const struct queued_command *queued)
{
    struct slot *slot = &worker->node->slots[queued->slot];
    if (!slot_try_lock(slot)) {
        return SOON_MS; /* a long command holds the slot */
    }
    const bool may_write = slot_serves(slot) && worker->may_execute &&
                           !node_pauses_expiry(worker->node, worker->now_monotonic_ms);
    const uint64_t next_ms = may_write ? look_locked(worker, slot, queued) : SOON_MS;
    slot_unlock(slot);
    return next_ms;
}

static void on_timer(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)events;
    struct blocking_state *blocked = timer->data;
    struct worker *worker = blocked->request->worker;
    uint64_t next_ms = SLEEP_MS_MAX;
    worker_begin(worker);
    for (size_t i = 0; i < blocked->queued_count; i++) {
        next_ms = min_u64(next_ms, look(worker, &blocked->queued[i]));
    }
    ev_timer_set(timer, (double)next_ms / 1000, 0);
    ev_timer_start(loop, timer);
}

void claim_timer_start(struct blocking_state *blocked)
{
    if (blocked->queued_count == 0 ||
        queued_command_awaits(&blocked->queued[0]).claim_idle_ms == CLAIM_NEVER) {
        return;
    }
    claim_timer_stop(blocked);
    ev_timer_init(&blocked->claim_timer, on_timer, SOON_MS / 1000.0, 0);
    blocked->claim_timer.data = blocked;
    ev_timer_start(blocked->request->worker->loop, &blocked->claim_timer);
}

void claim_timer_stop(struct blocking_state *blocked)
{
    ev_timer_stop(blocked->request->worker->loop, &blocked->claim_timer);
}
