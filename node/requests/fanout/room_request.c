#include "node/requests/fanout/room_request.h"

#include "node/core/worker.h"
#include "node/memory/replica_room.h"
#include "node/requests/fanout/gather.h"
#include "node/resp/number.h"

#define REPEAT_MS (REPLICA_ROOM_MS / 4)
#define HELD_MS 10000 /* then the primaries may try whether their slots can grow again */
#define CREDIT_MS 100
#define TIGHT_PERCENT 4 /* of --memory: with less free, the request is repeated */

static bool needs_room(const struct node *node, uint64_t asked_ms, uint64_t now_ms)
{
    const int64_t tight = (int64_t)ledger_watermark(node, WATERMARK_LIMIT) / 100 * TIGHT_PERCENT;
    return ledger_has_waiters(&node->ledger) ||
           (now_ms < asked_ms + HELD_MS && tight != 0 && ledger_free(node) < tight);
}

static void ask_for_room(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    if (atomic_load(&node->disk.is_recovering)) {
        atomic_store(&node->room_request, 0); /* a load fills the memory only for a while */
    }
    uint64_t request = atomic_load_explicit(&node->room_request, memory_order_relaxed);
    if (request == 0 ||
        (request == worker->room_request && now_ms < worker->room_request_ms + REPEAT_MS)) {
        return;
    }
    if (request == worker->room_request && !needs_room(node, request / 1000, now_ms)) {
        atomic_compare_exchange_strong(&node->room_request, &request, 0);
        return;
    }
    char id[NODE_ID_TEXT_SIZE];
    char number[NUMBER_INT64_SIZE];
    char permille[NUMBER_INT64_SIZE];
    node_id_format(&node->id, id);
    const struct bytes argv[] = {BYTES_LITERAL("torc.room"),
                                 bytes_of(id),
                                 {number, format_uint64(number, request / 1000)},
                                 {permille, format_uint64(permille, request % 1000)}};
    worker->room_request = request;
    worker->room_request_ms = now_ms;
    notify_other_nodes(worker, argv, 4);
}

/* While the slots that this node is about to receive may not fit, gives each other node an equal
 * share of the free memory as its credit. */
static void give_credit(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    const struct books books = ledger_books(node);
    const uint64_t free = (uint64_t)budget_credit(&books);
    /* A load from the data files counts on all free memory. */
    const uint64_t credit = free != INT64_MAX && atomic_load(&node->disk.is_recovering) ? 0 : free;
    /* A syncing node gets its slots too fast to wait for a good estimate. */
    const bool is_syncing = books.stock.missing > 0 && credit != INT64_MAX;
    if (((int64_t)credit / 2 >= books.stock.awaited && !is_syncing) ||
        now_ms < node->memory_watch.credit_at_ms || !node_may_use(node, FEATURE_CAPACITY)) {
        return;
    }
    const size_t nodes = worker_view(worker)->node_count;
    /* A syncing node offers only half: its overhead grows with its slots, and some slots are still
     * in transit. */
    const uint64_t parts = (nodes > 1 ? nodes - 1 : 1) * (is_syncing ? 2 : 1);
    char id[NODE_ID_TEXT_SIZE];
    char bytes[NUMBER_INT64_SIZE];
    node_id_format(&node->id, id);
    const struct bytes argv[] = {BYTES_LITERAL("torc.room"),
                                 bytes_of(id),
                                 {bytes, format_uint64(bytes, (credit + parts - 1) / parts)}};
    node->memory_watch.credit_at_ms = now_ms + CREDIT_MS;
    notify_other_nodes(worker, argv, 3);
}

void room_request_tick(struct worker *worker, uint64_t now_ms)
{
    ask_for_room(worker, now_ms);
    give_credit(worker, now_ms);
}
