#include "node/transactions/commit/early_undo.h"

#include "node/core/slot.h"
#include "node/core/tenancy.h"
#include "node/store/keys/databases.h"
#include "node/transactions/plan/rpc_messages.h"

#define STORED_BESIDE_EFFECTS 512 /* bytes: objects' headers, a table's growth, and undo notes */

static size_t effects_size(const struct slot *slot)
{
    struct prepared_effects pending;
    return copy_pending_effects(&slot->copy, &pending) ? pending.effects.size : 0;
}

/* What earlier rounds have stored in the slot is not known, so it must have no effects yet. */
struct early_undo early_undo_before_step(struct slot *slot, const struct transaction_head *head)
{
    if (!head->is_last || head->mode != LOCK_EXCLUSIVE || head->slot == head->name.home ||
        effects_size(slot) > 0) {
        return (struct early_undo){.is_allowed = false};
    }
    return (struct early_undo){.is_allowed = true,
                               .footprint = databases_footprint(slot_keys(slot))};
}

/* The changes stay if they take much more memory than their effects, as short members do. If that
 * memory were counted but free, the node would take it for a fall of its overhead. */
void early_undo_after_step(struct node *node, struct slot *slot, struct early_undo undo)
{
    const size_t effects = undo.is_allowed ? effects_size(slot) : 0;
    const size_t footprint_max = undo.footprint + effects + effects / 2 + STORED_BESIDE_EFFECTS;
    if (effects == 0 || databases_footprint(slot_keys(slot)) > footprint_max) {
        return;
    }
    keyspace_journal_rewind(slot_keys(slot));
    tenancy_end_journal(node, slot->copy.index, true);
    copy_note_early_undo(&slot->copy);
}
