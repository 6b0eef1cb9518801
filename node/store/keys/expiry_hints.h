/*
 * Tells the expiry sweep which slots are due, without a slot's lock. A hint is a wall-clock time in
 * milliseconds before which nothing expires, or HINT_NEVER. It may be too early, never too late.
 *
 *      a group's hint   <=   the hints of its slots   <=   keyspace_next_expiry_ms of each database
 *
 * A group is HINT_GROUP_SLOTS slots in a row. A write touches these hints only if it lowers the
 * hint of its own table. A store shares them with the store beside it.
 */
#ifndef TORC_NODE_STORE_KEYS_EXPIRY_HINTS_H
#define TORC_NODE_STORE_KEYS_EXPIRY_HINTS_H

#include "base/limits.h"

#include <stdatomic.h>
#include <stdint.h>

#define HINT_GROUP_SLOTS (1u << SLOT_BITS / 2)
#define HINT_GROUPS (SLOT_COUNT / HINT_GROUP_SLOTS)
#define HINT_NEVER UINT64_MAX

struct store;

struct expiry_hints {
    _Atomic uint64_t groups[HINT_GROUPS];
    _Atomic uint64_t slots[SLOT_COUNT]; /* written under the slot's lock */
};

/* NULL without memory. Release it with free. */
struct expiry_hints *expiry_hints_create(void);
/* Owned by the store. NULL for store_create_small. */
struct expiry_hints *store_expiry_hints(const struct store *store);

/* Any thread. */
static inline uint64_t expiry_hint_of_slot(const struct expiry_hints *hints, unsigned slot)
{
    return atomic_load(&hints->slots[slot]);
}
static inline uint64_t expiry_hint_of_group(const struct expiry_hints *hints, unsigned group)
{
    return atomic_load(&hints->groups[group]);
}

/* Sets a slot's hint, and lowers its group's hint to it. Slot lock held. */
void expiry_hints_set(struct expiry_hints *hints, unsigned slot, uint64_t at_ms);
/* Raises a group's hint to the earliest hint of its slots. Only the worker that sweeps the group.
 */
void expiry_hints_renew_group(struct expiry_hints *hints, unsigned group);

#endif
