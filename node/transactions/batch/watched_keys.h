/*
 * Tells EXEC whether a key has changed since WATCH, without a list of watchers at the primary. In a
 * slot with recent WATCH commands, each change of a key stores a new version number in a fixed
 * table, indexed by the key's hash. WATCH returns the present version. If the key's entry is higher
 * at EXEC, the key counts as changed.
 *
 * Rarely this aborts a transaction needlessly: when two other keys with the same entry have
 * changed, or one other key that also shares eight further bits of the hash. A change of the slot's
 * primary aborts it too, unless nothing in the slot has changed at all.
 */
#ifndef TORC_NODE_TRANSACTIONS_BATCH_WATCHED_KEYS_H
#define TORC_NODE_TRANSACTIONS_BATCH_WATCHED_KEYS_H

#include "base/attributes.h"
#include "node/core/hooks/key_listener.h"

#include <stdbool.h>
#include <stdint.h>

struct call;

/* What the client's session remembers of a watched key. */
struct key_state {
    uint64_t node;                   /* the run of the node that has issued `at` */
    uint64_t at;                     /* the version number at the time of WATCH */
    uint64_t effect_epoch, sequence; /* the slot's replication position: see struct copy_position */
    uint64_t field_expiry_ms;        /* when the key's first hash field expires; 0 = never */
    uint32_t switches;               /* how often the key groups had changed; 0 if there are none */
    uint16_t slot;                   /* SLOT_COUNT if there are no key groups */
    uint16_t database;
    bool present; /* the key existed */
};

extern const struct key_listener watched_keys_listener;

void watched_keys_destroy(struct watched_keys *watched);
/* Both are called by handlers, with the slot's lock held. False: there is no memory. */
bool watched_keys_look(struct call *call, struct bytes key, struct key_state *out) TORC_MUST_USE;
bool watched_keys_changed(struct call *call, struct bytes key, const struct key_state *before);

#endif
