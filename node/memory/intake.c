#include "node/memory/intake.h"

#include "node/core/worker.h"
#include "node/memory/memory.h"
#include "node/os/allocator.h"

#define REQUEST_WAIT_MS 30000 /* then the client gets an error */
#define EFFECT_WAIT_MS 200    /* for each read; many writes may wait behind the effect */
#define BUFFER_COPIES 3       /* of a request: as received, in a link or stream, and stored */
#define YIELD_MS 20           /* a client that is silent for so long loses its unfilled memory */
#define STALL_MS 1000         /* after so long its request is refused, if others need the memory */
#define FREED_MS 300          /* what was freed has gone back to the system by then */
#define ASKED_MS 5000         /* primaries that were asked for room have evicted by then */

static bool leads_nothing(const struct node *node)
{
    return atomic_load(&node->ledger.led_permille) == 0;
}

/* True if the keys alone leave no room for the request, and none may be evicted. The keys may be in
 * copied slots, while the led slots are within their part. */
static bool keys_leave_no_room(const struct node *node, const struct reservation *reservation)
{
    const struct ledger *ledger = &node->ledger;
    return !node_may_evict(node) &&
           node_memory(node) + reservation->bytes >
               ledger_data_part(ledger_mark(node, MARK_FULL), &ledger->overhead);
}

/* True if nothing can be evicted, and nothing will be free soon. */
static bool is_empty(struct worker *worker, const struct reservation *reservation)
{
    const struct node *node = worker->node;
    return (leads_nothing(node) || !memory_make_room(worker) ||
            keys_leave_no_room(node, reservation)) &&
           node_freeing(node) == 0 && !node_has_busy_slots(node);
}

/* The last step needs room only for the rest. */
static bool has_room_for_step(struct node *node, const struct reservation *reservation)
{
    const uint64_t rest =
        reservation->bytes > reservation->filled ? reservation->bytes - reservation->filled : 0;
    return ledger_has_room(node, rest < INTAKE_STEP ? rest : INTAKE_STEP);
}

static enum intake_answer ask_for_effect(struct node *node, const struct reservation *reservation,
                                         struct ledger_waiter *waiter)
{
    return has_room_for_step(node, reservation) || ledger_wait(node, waiter) > EFFECT_WAIT_MS
               ? INTAKE_READ
               : INTAKE_WAIT;
}

static enum intake_answer ask_for_request(struct worker *worker,
                                          const struct reservation *reservation,
                                          struct ledger_waiter *waiter)
{
    struct node *node = worker->node;
    const bool fits = has_room_for_step(node, reservation);
    /* If the led slots are within their part, their replicas on other nodes have room too. */
    if (fits && !memory_is_above(node)) {
        return INTAKE_READ;
    }
    const bool empty = is_empty(worker, reservation);
    if (fits && empty) {
        return INTAKE_READ; /* the node leads nothing, or requests in transit take the room */
    }
    const uint64_t waited_ms = ledger_wait(node, waiter);
    const bool is_alone = ledger_requests(&node->ledger) <= reservation->bytes;
    const bool others_evict =
        atomic_load(&node->room_request) != 0 || (leads_nothing(node) && node_may_evict(node));
    const uint64_t grace_ms = others_evict ? ASKED_MS : FREED_MS;
    return waited_ms > (empty && is_alone ? grace_ms : REQUEST_WAIT_MS) ? INTAKE_REFUSE
                                                                        : INTAKE_WAIT;
}

static enum intake_answer ask(struct worker *worker, struct reservation *reservation,
                              enum account account, uint64_t size, struct ledger_waiter *waiter)
{
    struct node *node = worker->node;
    if (ledger_mark(node, MARK_LIMIT) == 0) {
        return INTAKE_READ;
    }
    if (account != ACCOUNT_EFFECTS && size > reservation->bytes &&
        memory_never_holds(node, size, account == ACCOUNT_CLIENT_REQUESTS)) {
        return INTAKE_REFUSE;
    }
    if (!ledger_reserve(node, reservation, account, size, waiter)) {
        return ledger_wait(node, waiter) > REQUEST_WAIT_MS ? INTAKE_REFUSE : INTAKE_WAIT;
    }
    return account == ACCOUNT_EFFECTS ? ask_for_effect(node, reservation, waiter)
                                      : ask_for_request(worker, reservation, waiter);
}

enum intake_answer intake_ask(struct worker *worker, struct reservation *reservation,
                              enum account account, uint64_t size, struct ledger_waiter *waiter)
{
    const enum intake_answer answer = ask(worker, reservation, account, size, waiter);
    if (answer != INTAKE_WAIT) {
        ledger_stop_waiting(worker->node, waiter);
    }
    return answer;
}

/* ---- buffers ---- */

enum intake_answer intake_ask_for_buffer(struct node *node, struct reservation *buffer,
                                         uint64_t size, uint64_t filled,
                                         struct ledger_waiter *waiter)
{
    const bool is_limited = ledger_mark(node, MARK_LIMIT) != 0 && allocator_is_known();
    enum intake_answer answer = INTAKE_READ;
    /* A buffer that overdraws is not begun until the node has reclaimed the memory of the previous
     * one. */
    if (is_limited &&
        (!ledger_reserve(node, buffer, ACCOUNT_CLIENT_BUFFERS, BUFFER_COPIES * size, waiter) ||
         (buffer->overdraws && buffer->filled == 0 && ledger_is_reclaiming(&node->ledger)))) {
        if (ledger_wait(node, waiter) <= REQUEST_WAIT_MS) {
            return INTAKE_WAIT;
        }
        answer = INTAKE_REFUSE;
    }
    if (buffer->bytes > 0 && buffer->filled == 0) {
        ledger_fill(node, buffer, filled);
    }
    ledger_stop_waiting(node, waiter);
    return answer;
}

bool intake_may_stall(struct node *node, struct reservation *buffer, uint64_t idle_ms,
                      bool in_value)
{
    if (idle_ms < YIELD_MS) {
        return true;
    }
    const bool refuses_writes = !node_may_evict(node) && memory_is_above(node);
    if (!refuses_writes && atomic_load(&node->ledger.buffered) < ledger_buffers_max(node)) {
        ledger_yield(node, buffer);
        return true;
    }
    return idle_ms < STALL_MS && !(refuses_writes && in_value);
}
