/*
 * The latest effects on one slot, without a gap, from which a copy that is only behind can catch
 * up: see copy_catch_up.h. Pure; the caller holds the slot's lock.
 *
 *      base ─► │ block │ │ block │ │ block  ...room │ ◄─ appended
 *
 * The *base* is the epoch and sequence of the effect before the first. All effects of a block were
 * made under one epoch. The oldest blocks are dropped whole, and the base moves with them.
 */
#ifndef TORC_REPLICATION_EFFECT_HISTORY_H
#define TORC_REPLICATION_EFFECT_HISTORY_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/consume.h"
#include "replication/op.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Larger effects are not kept: a follower consumes their value when it applies them
 * (base/consume.h). */
#define HISTORY_EFFECT_SIZE_MAX (CONSUME_SIZE_MIN - 1)

/* Names an effect, and the state of the slot after it. */
struct effect_id {
    uint64_t epoch;
    uint64_t sequence;
};

/* How many bytes a history may take. */
struct history_limits {
    size_t usual;  /* normally: enough for what copies differ by when their primary fails */
    size_t needed; /* while a copy is away, or is catching up */
};

struct effect_history {
    struct effect_id base;
    struct history_limits limits; /* stored for the owner, who calls effect_history_trim */
    size_t size;                  /* bytes allocated for blocks */
    struct buf blocks;            /* an array, the oldest first; it owns them */
};

/* NULL without memory. */
struct effect_history *effect_history_create(struct effect_id base);
void effect_history_destroy(struct effect_history *history); /* NULL is allowed */
/* Drops all effects. */
void effect_history_restart(struct effect_history *history, struct effect_id base);

/* Copies the effect, which must be the next one. If it is too large, or there is no memory, the
 * history restarts after it. True if the history has taken more memory. */
bool effect_history_append(struct effect_history *history, const struct op *op);
/* Drops the oldest effects until at most `limit` bytes are left. Stops early after about a
 * millisecond. */
void effect_history_trim(struct effect_history *history, size_t limit);

typedef void effect_visitor(void *context, const struct op *op);
/* Visits about `budget` bytes of effects, beginning at sequence `from`, which must be after the
 * base. Only kind, flags, epoch, sequence and payload are set in each op. Returns the next
 * sequence. */
uint64_t effect_history_read(const struct effect_history *history, uint64_t from, size_t budget,
                             effect_visitor *visit, void *context);

/* Appends the *outline*, the payload of OP_CATCH_UP: the base, and the last effect of each
 * epoch. */
void effect_history_outline(const struct effect_history *history, struct buf *out);
/* Looks up the effect with this sequence in an outline; the base counts as an effect. 0,
 * TORC_ENOTFOUND (*out is then the nearest effect), or TORC_ECORRUPT. */
int effect_outline_find(struct bytes outline, uint64_t sequence,
                        struct effect_id *out) TORC_MUST_USE;

#endif
