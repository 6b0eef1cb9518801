#include "node/replicas/histories.h"

#include "base/min_max.h"
#include "node/core/node.h"
#include "node/core/worker.h"
#include "node/store/keys/databases.h"
#include "replication/copy_catch_up.h"

#define MIB (UINT64_C(1) << 20)

#define LOOK_PLACES 512 /* slots that all workers together check at a time: all within 3 s */

/* A slot is large if it has HISTORY_SLOT_BYTES_MIN and also 1/NODE_SHARE of the node's data, so
 * that writes to evenly filled slots never pay for a history. From SLOT_BYTES_ALWAYS on it is
 * always large. */
#ifndef HISTORY_SLOT_BYTES_MIN
#define HISTORY_SLOT_BYTES_MIN MIB
#endif
#define NODE_SHARE 256
#define SLOT_BYTES_ALWAYS (64 * MIB)

/* The limits: a share of the slot's size, within bounds. */
#define USUAL_SHARE 64
#ifndef HISTORY_USUAL_BYTES_MIN
#define HISTORY_USUAL_BYTES_MIN (32 * UINT64_C(1024)) /* two blocks */
#endif
#define USUAL_BYTES_MAX (2 * MIB)
#define NEEDED_SHARE 4
#define NEEDED_BYTES_MAX (256 * MIB)
/* Long histories together take at most this share of --memory. It is within the overshoot, so the
 * node has time to trim them when keys need the room. */
#define MEMORY_SHARE 32

/* A slot's part of the memory for long histories. It comes from free memory only, so it causes no
 * eviction and no refused write. */
static uint64_t spare_bytes(const struct node *node, uint64_t slot_bytes)
{
    const uint64_t limit = ledger_watermark(node, WATERMARK_LIMIT);
    if (limit == 0) {
        return UINT64_MAX;
    }
    const int64_t unused = (int64_t)atomic_load(&node->ledger.histories) + ledger_free(node);
    const uint64_t for_all = min_u64(unused > 0 ? (uint64_t)unused / 2 : 0, limit / MEMORY_SHARE);
    return for_all / 1000 * min_u64(1000, slot_bytes * 1000 / (node_memory(node) + 1));
}

struct history_limits histories_limits(const struct node *node, uint64_t slot_bytes)
{
    const uint64_t usual =
        max_u64(min_u64(slot_bytes / USUAL_SHARE, USUAL_BYTES_MAX), HISTORY_USUAL_BYTES_MIN);
    const uint64_t needed = min_u64(min_u64(slot_bytes / NEEDED_SHARE, NEEDED_BYTES_MAX),
                                    spare_bytes(node, slot_bytes));
    return (struct history_limits){usual, max_u64(needed, 2 * usual)};
}

static uint64_t large_from(const struct node *node)
{
    return max_u64(min_u64(node_memory(node) / NODE_SHARE, SLOT_BYTES_ALWAYS),
                   HISTORY_SLOT_BYTES_MIN);
}

static void look_at(struct worker *worker, uint32_t place, uint64_t large_bytes)
{
    struct node *node = worker->node;
    struct slot *slot = &node->slots[place * node->worker_count + worker->index];
    if (!slot_try_lock(slot)) {
        return;
    }
    /* Hysteresis: a slot whose size hovers around the threshold keeps its history. */
    const uint64_t bytes = databases_memory(slot_keys(slot));
    const bool is_large = bytes >= (slot->copy.has_history ? large_bytes / 2 : large_bytes);
    const uint64_t size = copy_limit_history(&slot->copy, is_large ? histories_limits(node, bytes)
                                                                   : (struct history_limits){0});
    const uint64_t bit = UINT64_C(1) << place % 64;
    uint64_t *word = &worker->histories->kept[place / 64];
    *word = slot->copy.has_history ? *word | bit : *word & ~bit;
    if (size != slot->history_entered) {
        atomic_fetch_add(&node->ledger.histories, size - slot->history_entered);
        slot->history_entered = size;
    }
    slot_unlock(slot);
}

void histories_tick(struct worker *worker, uint64_t now_ms)
{
    (void)now_ms;
    struct histories *histories = worker->histories;
    const struct node *node = worker->node;
    const uint64_t large_bytes = large_from(node);
    for (uint32_t i = 0; i < SLOT_COUNT / 64; i++) {
        for (uint64_t left = histories->kept[i]; left != 0; left &= left - 1) {
            look_at(worker, i * 64 + (uint32_t)__builtin_ctzll(left), large_bytes);
        }
    }
    const uint32_t places =
        (SLOT_COUNT - worker->index + node->worker_count - 1) / node->worker_count;
    const uint64_t looks = min_u64(places, LOOK_PLACES / node->worker_count);
    for (uint32_t i = 0; i < looks && node_memory(node) >= large_bytes; i++) {
        histories->place = (histories->place + 1) % places;
        look_at(worker, histories->place, large_bytes);
    }
}
