/*
 * Decides what a refill does when a command changes a value that was sent in part. The receiver
 * holds the beginning of the value: can it apply the command to that? Pure; the caller holds the
 * slot's lock.
 */
#ifndef TORC_NODE_REPLICAS_PIECE_EFFECT_H
#define TORC_NODE_REPLICAS_PIECE_EFFECT_H

#include "base/bytes.h"
#include "node/store/store.h"
#include "replication/copy.h"

#include <stddef.h>
#include <stdint.h>

/* Call this after the command of argv was executed on its one key. `object` is the value after it;
 * NULL if the key is gone. *cursor says how much of the value was sent before; for a list it is
 * adjusted when values are added or removed at the head. */
enum piece_verdict piece_effect(const struct object *object, const struct bytes *argv, size_t argc,
                                uint64_t *cursor);
/* True for an effect that one command may have beside others: any command may first remove expired
 * fields, and XACKDEL is XACK and XDEL. If that restarted the pieces, a busy value would never
 * arrive. Its verdict does not depend on what the others do. */
bool piece_effect_has_company(struct bytes name);

#endif
