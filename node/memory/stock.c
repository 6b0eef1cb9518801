#include "node/memory/stock.h"

#include "node/core/excess.h"
#include "node/core/node.h"
#include "node/store/keys/databases.h"

struct stock {
    size_t led_slots;
    size_t held_slots;  /* slots that are here, or are needed to carry out the view */
    size_t final_slots; /* slots that the node has when the ring change has ended */
    size_t awaited_slots;
    size_t missing_slots, empty_slots; /* a syncing node lacks; of those, with no old copy */
    uint64_t led_bytes, leaving_bytes;
    uint64_t protected_bytes; /* in slots of key groups that keep their keys */
    bool has_moved_slots;
    bool slots_arrive;
};

static uint64_t permille(size_t part, size_t all)
{
    return part >= all ? 1000 : part * 1000 / all;
}

void memory_slots_assigned(struct node *node, size_t led_slots, size_t copied_slots,
                           unsigned copies)
{
    struct ledger *ledger = &node->ledger;
    const uint64_t share = permille(led_slots, led_slots + copied_slots);
    atomic_store(&ledger->least_kept, INT64_MAX);
    atomic_store(&ledger->is_lenient, true);
    atomic_store(&node->room_request, 0); /* it was for other slots */
    atomic_store(&ledger->stock_is_due, ledger_mark(node, MARK_LIMIT) != 0);
    atomic_store(&ledger->even_permille, 1000 / copies);
    if (share > atomic_load(&ledger->led_permille)) {
        atomic_store(&ledger->led_permille, share);
    }
}

/* Slot lock held. */
static void count_slot(struct stock *stock, const struct slot *slot)
{
    const struct copy *copy = &slot->copy;
    const bool has_moved = copy->role == COPY_NONE && copy->complete;
    const bool leads = copy->role == COPY_PRIMARY;
    /* Older nodes send slots whether they fit or not, so all must fit at once. */
    const bool leaves = has_moved || (copy->leaves && level_has(copy->level, FEATURE_CAPACITY));
    const uint64_t bytes = leads || leaves ? databases_memory(slot_keys(slot)) : 0;
    stock->led_slots += leads;
    stock->led_bytes += leads ? bytes : 0;
    stock->leaving_bytes += leaves ? bytes : 0;
    stock->has_moved_slots |= has_moved && copy->leader != COPY_PEER_NONE;
    if (copy->role != COPY_NONE) {
        const bool is_held = leads || copy->complete || copy->needed;
        stock->held_slots += is_held;
        stock->awaited_slots += !is_held;
        stock->final_slots += !leaves;
        const bool is_missing = !leads && !copy->may_serve && copy->needed && !copy->attached;
        stock->missing_slots += is_missing;
        stock->empty_slots += is_missing && !copy->complete;
        stock->slots_arrive |= is_missing || !copy->complete;
    }
}

/* With a volatile policy, the result is estimated from the share of keys without an expiry. */
static uint64_t unevictable_bytes(const struct node *node, uint64_t bytes, uint64_t protected_bytes)
{
    const enum eviction_policy policy = (enum eviction_policy)atomic_load(&node->config.eviction);
    if (!node_may_evict(node)) {
        return bytes;
    }
    if (!eviction_only_volatile(policy)) {
        return protected_bytes;
    }
    const size_t expiring =
        store_expiry_count(node->store) + store_expiry_count(node->incoming_store);
    const uint64_t lasting = bytes / 1000 * (1000 - permille(expiring, node_key_count(node)));
    return lasting > protected_bytes ? lasting : protected_bytes;
}

/* Ends ledger.is_lenient once new data has arrived. A write that exceeds the led slots' part ends
 * it too, but may never come: the new data may be in copied slots, or the node may be evicting for
 * a replica. */
static void end_lenience_if_grown(struct node *node, int64_t kept, bool slots_arrive)
{
    struct ledger *ledger = &node->ledger;
    const int64_t least = atomic_load(&ledger->least_kept);
    if (slots_arrive || kept < least) {
        atomic_store(&ledger->least_kept, slots_arrive ? INT64_MAX : kept);
    } else if (kept - excess_noise(node) > least) {
        atomic_store(&ledger->is_lenient, false);
    }
}

void memory_take_stock(struct node *node)
{
    struct ledger *ledger = &node->ledger;
    /* Eviction's bookkeeping exists only for keys that the node leads. */
    struct stock stock = {.led_bytes = store_eviction_memory(node->store)};
    uint64_t large = atomic_load(&ledger->newest_large);
    const int64_t copied = atomic_load(&ledger->copied);
    const int64_t kept = node_kept_memory(node);
    const struct key_groups *groups = node_groups(node);
    for (unsigned i = 0; i < SLOT_COUNT; i++) {
        struct slot *slot = &node->slots[i];
        if (!slot_try_lock(slot)) {
            return; /* the last figures are good until the long command ends */
        }
        count_slot(&stock, slot);
        if (key_groups_use_slot(groups, (uint16_t)i, true)) {
            stock.protected_bytes += databases_memory(slot_keys(slot));
        }
        slot_unlock(slot);
    }
    const uint64_t bytes = kept > 0 ? (uint64_t)kept : 0;
    const size_t most_slots =
        stock.held_slots > stock.final_slots ? stock.held_slots : stock.final_slots;
    atomic_store(&ledger->led_base, (int64_t)stock.led_bytes - (kept - copied));
    atomic_store(&ledger->led_permille, permille(stock.led_slots, most_slots));
    /* Above 1000 if it leads more slots than it will keep. */
    atomic_store(&ledger->final_permille,
                 stock.led_slots * 1000 / (stock.final_slots > 0 ? stock.final_slots : 1));
    atomic_store(&ledger->leaving, stock.leaving_bytes);
    atomic_store(&ledger->awaited, stock.awaited_slots * (bytes / (stock.held_slots + 1) + 1));
    atomic_store(&ledger->missing,
                 stock.missing_slots * (bytes / (stock.held_slots - stock.empty_slots + 1) + 1));
    atomic_store(&ledger->unevictable, unevictable_bytes(node, bytes, stock.protected_bytes));
    if (stock.led_bytes < large) {
        atomic_compare_exchange_strong(&ledger->newest_large, &large, 0); /* the value is gone */
    }
    atomic_store(&ledger->has_moved_slots, stock.has_moved_slots);
    end_lenience_if_grown(node, kept, stock.slots_arrive);
}
