/* Planted faults in what lets a node skip slots and workers: see planted.h. */
#include "node/core/slots/slot_turns.h"
#include "node/memory/maintenance.h"
#include "node/store/keys/key_counts.h"
#include "node/store/keys/keyspace.h"
#include "tests/sim/real/host.h"
#include "tests/sim/real/planted.h"

void __real_keyspace_expect_expiry(struct keyspace *keys, uint64_t hash, uint64_t at_ms);
REPLACE(void, keyspace_expect_expiry, struct keyspace *keys, uint64_t hash, uint64_t at_ms)
{
    if (is_planted(HINT_LATE) && keyspace_next_expiry_ms(keys) != 0) {
        table_expect_expiry(&keys->table, hash, at_ms);
    }
    __real_keyspace_expect_expiry(keys, hash, at_ms);
}

/* The sweep calls it within its own file, where the linker replaces nothing. */
void __real_maintenance_renew_hint(struct node *node, const struct slot *slot);
REPLACE(void, maintenance_renew_hint, struct node *node, const struct slot *slot)
{
    if (!is_planted(PROMOTION_UNHINTED)) {
        __real_maintenance_renew_hint(node, slot);
    }
}

struct counted_slots __real_store_counted_slots(const struct store *store, unsigned database,
                                                unsigned word);
REPLACE(struct counted_slots, store_counted_slots, const struct store *store, unsigned database,
        unsigned word)
{
    struct counted_slots slots = __real_store_counted_slots(store, database, word);
    if (is_planted(COUNT_OUTDATED)) {
        slots.changed &= ~slots.filled;
    }
    return slots;
}

void __real_slot_await(const struct worker *thread, struct slot *slot);
REPLACE(void, slot_await, const struct worker *thread, struct slot *slot)
{
    if (!is_planted(WAKE_UP_LOST)) {
        __real_slot_await(thread, slot);
    }
}

void __real_workers_look_again_among(struct node *node, uint64_t bits, const struct worker *caller);
REPLACE(void, workers_look_again_among, struct node *node, uint64_t bits,
        const struct worker *caller)
{
    __real_workers_look_again_among(node, is_planted(ALL_WOKEN) ? UINT64_MAX : bits, caller);
}
