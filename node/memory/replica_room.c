#include "node/memory/replica_room.h"

#include "base/error.h"
#include "node/commands/call.h"
#include "node/commands/handlers.h"
#include "node/core/peers.h"
#include "node/core/worker.h"
#include "node/memory/evict.h"
#include "node/os/clock.h"
#include "node/resp/number.h"
#include "node/store/databases.h"

#define MEASURE_MS 50
#define EVICT_US 500 /* of a tick */

void torc_room_command(struct call *call)
{
    struct node *node = call->worker->node;
    struct node_id id;
    int64_t number = 0;
    int64_t permille = 0;
    struct peer *peer =
        node_id_parse(&id, call->argv[1]) == TORC_OK ? peers_find(node->peers, &id) : NULL;
    if (peer == NULL || !parse_int64(call->argv[2], &number) || number <= 0 ||
        !parse_int64(call->argv[3], &permille) || permille < 0 || permille >= 1000) {
        reply_error(call->reply, "ERR the node is unknown, or a number is out of range");
        return;
    }
    const uint64_t until_ms = clock_monotonic_ms() + REPLICA_ROOM_MS;
    atomic_store(&peer->room.request, (uint64_t)number * 1000 + (uint64_t)permille);
    atomic_store(&peer->room.until_ms, until_ms);
    atomic_store(&node->replica_room_until_ms, until_ms);
    node_wake_worker(node, 0);
    reply_ok(call->reply);
}

bool replica_room_is_wanted(const struct node *node)
{
    const uint64_t until_ms =
        atomic_load_explicit(&node->replica_room_until_ms, memory_order_relaxed);
    return TORC_UNLIKELY(until_ms != 0) && clock_monotonic_ms() < until_ms;
}

/* The size of the slots that the peer copies. Busy ones are left out: eviction skips them too. */
static uint64_t copied_bytes(struct node *node, uint16_t peer)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        struct slot *slot = &node->slots[i];
        if (slot_try_lock(slot)) {
            bytes += copy_has_member(&slot->copy, peer) ? databases_memory(slot_keys(slot)) : 0;
            slot_unlock(slot);
        }
    }
    return bytes;
}

static void measure(struct worker *worker, struct peer *peer, uint64_t now_ms)
{
    struct replica_room *room = &peer->room;
    const uint64_t request = atomic_load(&room->request);
    if (request == room->measured_for && now_ms < room->measured_ms + MEASURE_MS) {
        return;
    }
    const uint64_t bytes = copied_bytes(worker->node, peer->index);
    if (request != room->measured_for) {
        room->measured_for = request;
        room->limit = bytes / 1000 * (request % 1000);
        evictor_init(&room->evictor, prng_next(&worker->prng));
    }
    room->measured_ms = now_ms;
    room->excess = bytes > room->limit ? bytes - room->limit : 0;
}

static void evict_excess(struct worker *worker, struct peer *peer, uint64_t until_us)
{
    struct replica_room *room = &peer->room;
    const int policy = atomic_load_explicit(&worker->node->config.eviction, memory_order_relaxed);
    enum evict_progress progress = EVICT_DONE;
    uint64_t bytes = 0;
    while (bytes < room->excess && progress != EVICT_NONE && clock_monotonic_us() < until_us) {
        if (progress == EVICT_DONE) {
            evictor_begin(&room->evictor, (enum eviction_policy)policy);
        }
        progress = evict_step(worker, &room->evictor, peer->index, &bytes);
    }
    room->excess = bytes < room->excess && progress != EVICT_NONE ? room->excess - bytes : 0;
}

void replica_room_tick(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    if (!replica_room_is_wanted(node)) {
        /* Saves reading the clock. A request that this overwrites is repeated soon. */
        atomic_store_explicit(&node->replica_room_until_ms, 0, memory_order_relaxed);
        return;
    }
    const size_t count = atomic_load_explicit(&node->peers->count, memory_order_acquire);
    for (size_t i = 0; i < count && node_may_evict(node); i++) {
        struct peer *peer = peers_at(node->peers, (uint16_t)i);
        if (now_ms < atomic_load(&peer->room.until_ms)) {
            measure(worker, peer, now_ms);
            evict_excess(worker, peer, clock_monotonic_us() + EVICT_US);
        }
    }
}
