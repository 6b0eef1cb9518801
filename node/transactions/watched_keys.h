/*
 * Whether keys have changed since a client watched them. The node that leads the slot keeps no list
 * of watchers: each change of a key, in a slot where something is watched, leaves a number at the
 * place of the key's hash. A watcher keeps the number of the moment. If a change left a higher one,
 * the key has changed; or, rarely, two others with the same place, or one with the same tag too:
 * then a transaction begins again for nothing. The same happens when another node has come to lead
 * the slot, unless nothing in the slot has changed at all.
 */
#ifndef TORC_NODE_TRANSACTIONS_WATCHED_KEYS_H
#define TORC_NODE_TRANSACTIONS_WATCHED_KEYS_H

#include "base/attributes.h"
#include "node/core/listener.h"

#include <stdbool.h>
#include <stdint.h>

struct call;

/* What a watcher keeps of a key. */
struct key_state {
    uint64_t node;                   /* of the run of a node whose numbers these are */
    uint64_t at;                     /* the number of the moment */
    uint64_t effect_epoch, sequence; /* how far the slot had come: see struct standing */
    uint64_t field_expiry_ms;        /* when its first field expires; 0 = never */
    uint32_t switches;               /* of the key groups; 0 if there are none */
    uint16_t slot;                   /* SLOT_COUNT if there are no key groups */
    uint16_t database;
    bool present; /* there was such a key */
};

extern const struct key_listener watched_keys_listener;

void watched_keys_destroy(struct watched_keys *watched);
/* Both are called by handlers, with the slot's lock held. False: there is no memory. */
bool watched_keys_look(struct call *call, struct bytes key, struct key_state *out) TORC_MUST_USE;
bool watched_keys_changed(struct call *call, struct bytes key, const struct key_state *before);

#endif
