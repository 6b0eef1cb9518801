#include "node/transactions/commit/start_queue.h"

#include "base/linked_list.h"
#include "node/core/slots/slot_turns.h"
#include "node/transactions/commit/coordinator_state.h"
#include "node/transactions/commit/rpc.h"

#include <assert.h>

/* A wait ends at the first of these limits. The lock queues then take over, which are fair. */
#define PASSED_TIMES_MAX 6 /* starts of others, as a multiple of the queue's length on arrival */
#define STALL_MS 50        /* without any start, as behind a script that takes long */
#define TIMEOUT_SHARE 4    /* a wait may use up a quarter of --proxy-timeout-ms */

/* After so many waits for locks, a transaction ignores locks: other workers and nodes may keep a
 * slot locked for ever. */
#define LOCK_WAITS_MAX 8

static void find_slots(struct coordinator *self)
{
    struct start_ticket *ticket = &self->start;
    const struct command *command = command_find(self->worker->node->commands, *self->argv);
    command = command == NULL ? NULL : command_resolve(command, self->argv, self->argc);
    if (command == NULL || !command_arity_ok(command, self->argc)) {
        return;
    }
    const size_t end = command_keys_end(command, self->argv, self->argc);
    for (size_t i = (size_t)command->first_key; i < end && ticket->slot_count < START_KEYS_MAX;
         i = command_key_next(command, i)) {
        ticket->slots[ticket->slot_count++] = plan_slot(self->plan, self->argv[i]);
    }
}

void start_queue_add(struct start_queue *queue, struct coordinator *self, uint64_t now_ms)
{
    if (self->needs_holds && !self->is_long) {
        find_slots(self);
    }
    for (size_t i = 0; i < self->start.slot_count; i++) {
        struct slot_users *users = &queue->users[self->start.slots[i]];
        if (users->count > 0 && users->home != self->head.slot) {
            self->start.is_contended = true;
            users->home = SLOT_COUNT;
        } else {
            users->home = self->head.slot;
        }
        users->count++;
    }
    queue->length++;
    self->start.added_ms = now_ms;
    self->start.starts_max = queue->starts + PASSED_TIMES_MAX * queue->length;
    LIST_INSERT(queue->first, queue->last_waiting, self, next, previous);
}

/* True if a transaction has locked the slot here, or queues for it. Its release then wakes the
 * worker. */
static bool awaits_lock(struct coordinator *self, uint16_t index)
{
    struct slot *slot = &self->worker->node->slots[index];
    if (self->start.lock_waits == LOCK_WAITS_MAX || rpc_primary(self->worker, index) != PEER_HERE ||
        !slot_try_lock(slot)) {
        return false;
    }
    const bool is_locked = copy_has_writer(&slot->copy) || copy_has_queue(&slot->copy);
    if (is_locked) {
        slot_await(self->worker, slot);
        self->start.lock_waits++;
        self->start.awaited = slot_next_release(slot);
    }
    slot_unlock(slot);
    return is_locked;
}

/* Transactions that compete only with others of the same home slot do not wait here. In that slot's
 * lock queue they hold nothing either, and follow each other more closely. */
static bool has_conflict(const struct start_queue *queue, struct coordinator *self)
{
    const struct start_ticket *ticket = &self->start;
    if (release_is_pending(self->worker->node, ticket->awaited)) {
        return true;
    }
    for (size_t i = 0; i < ticket->slot_count; i++) {
        if (ticket->is_contended && queue->users[ticket->slots[i]].started > 0) {
            return true;
        }
    }
    for (size_t i = 0; i < ticket->slot_count; i++) {
        if (queue->users[ticket->slots[i]].started == 0 && awaits_lock(self, ticket->slots[i])) {
            return true;
        }
    }
    return false;
}

static uint64_t stalls_at_ms(const struct start_queue *queue, const struct coordinator *self)
{
    const uint64_t added_ms = self->start.added_ms;
    return (added_ms > queue->started_ms ? added_ms : queue->started_ms) + STALL_MS;
}

static bool may_wait(const struct start_queue *queue, const struct coordinator *self,
                     uint64_t now_ms)
{
    const uint64_t timeout_ms = request_timeout_ms(self->worker);
    return queue->starts < self->start.starts_max && now_ms < stalls_at_ms(queue, self) &&
           now_ms + timeout_ms < self->deadline_ms + timeout_ms / TIMEOUT_SHARE;
}

static void start(struct start_queue *queue, struct coordinator *self)
{
    LIST_REMOVE(queue->first, self, next, previous);
    queue->length--;
    queue->starts++;
    for (size_t i = 0; i < self->start.slot_count; i++) {
        queue->users[self->start.slots[i]].started++;
    }
}

struct coordinator *start_queue_take(struct start_queue *queue, uint64_t now_ms,
                                     struct coordinator **active)
{
    struct coordinator *taken = NULL;
    struct coordinator *next;
    for (struct coordinator *at = queue->first; at != NULL; at = next) {
        assert(at->stage == STAGE_START);
        next = at->next;
        if (may_wait(queue, at, now_ms) && has_conflict(queue, at)) {
            at->start.is_contended = true;
        } else {
            start(queue, at);
            LIST_APPEND(*active, at, next, previous);
            taken = taken != NULL ? taken : at;
        }
    }
    queue->last_waiting = LIST_LAST(queue->first, previous);
    if (taken != NULL) {
        queue->started_ms = now_ms;
    }
    return taken;
}

uint64_t start_queue_due_ms(const struct start_queue *queue)
{
    return queue->first == NULL ? UINT64_MAX : stalls_at_ms(queue, queue->first);
}

void start_queue_end(struct start_queue *queue, const struct coordinator *self)
{
    for (size_t i = 0; i < self->start.slot_count; i++) {
        struct slot_users *users = &queue->users[self->start.slots[i]];
        users->count--;
        users->started--;
    }
}
