#include "node/requests/fanout/room_request.h"

#include "node/core/worker.h"
#include "node/flash/flash.h"
#include "node/requests/fanout/gather.h"
#include "node/resp/number.h"

#define CREDIT_MS 100

static void ask_for_room(struct worker *worker)
{
    struct node *node = worker->node;
    if (atomic_load(&node->disk.is_recovering)) {
        atomic_store(&node->room_request, 0); /* a load fills the memory only for a while */
    }
    uint64_t request = atomic_load_explicit(&node->room_request, memory_order_relaxed);
    if (request == 0 || request == worker->room_request) {
        return;
    }
    char id[NODE_ID_TEXT_SIZE];
    char number[NUMBER_INT64_SIZE];
    char permille[NUMBER_INT64_SIZE];
    node_id_format(&node->id, id);
    const struct bytes argv[] = {BYTES_LITERAL("torc.room"),
                                 bytes_of(id),
                                 {number, format_uint64(number, request / 1000)},
                                 {permille, format_uint64(permille, request % 1000)},
                                 BYTES_LITERAL("flash")};
    const bool has_flash = flash_relieves_copies(node) && node_may_use(node, FEATURE_ROOM_FLASH);
    worker->room_request = request;
    notify_other_nodes(worker, argv, has_flash ? 5 : 4);
}

/* While this node awaits slots, gives each other node an equal share of its free memory as credit.
 * It does so even if all slots fit, since the credit also widens the senders' windows. */
static void give_credit(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    const struct budget budget = ledger_budget(node);
    const uint64_t free = (uint64_t)budget_credit(&budget);
    if (free == INT64_MAX || now_ms < node->memory_watch.credit_at_ms ||
        !node_may_use(node, FEATURE_CAPACITY)) {
        return;
    }
    /* A load from the data files counts on all free memory. */
    const uint64_t credit = atomic_load(&node->disk.is_recovering) ? 0 : free;
    const size_t nodes = worker_view(worker)->node_count;
    /* Offer only half: the overhead grows with the slots, and some slots are still in transit. */
    const uint64_t parts = 2 * (nodes > 1 ? nodes - 1 : 1);
    char id[NODE_ID_TEXT_SIZE];
    char bytes[NUMBER_INT64_SIZE];
    node_id_format(&node->id, id);
    const struct bytes argv[] = {BYTES_LITERAL("torc.room"),
                                 bytes_of(id),
                                 {bytes, format_uint64(bytes, (credit + parts - 1) / parts)},
                                 BYTES_LITERAL("flash")};
    /* A node with flash reserves little for a large slot, whose values may then fail to move. */
    const bool paces = budget.has_flash && node_may_use(node, FEATURE_ROOM_FLASH);
    node->memory_watch.credit_at_ms = now_ms + CREDIT_MS;
    notify_other_nodes(worker, argv, paces ? 4 : 3);
}

void room_request_tick(struct worker *worker, uint64_t now_ms)
{
    ask_for_room(worker);
    give_credit(worker, now_ms);
}
