/*
 * What a view says about persistence: the mode, and what the cluster comes back to after all nodes
 * have lost their memory. Pure. docs/internals/proof.md, "Why files bring back one moment".
 */
#ifndef TORC_RING_PERSISTENCE_H
#define TORC_RING_PERSISTENCE_H

#include "base/buf.h"
#include "base/codec.h"

#include <stdbool.h>
#include <stdint.h>

/* Each promises more than the one before. */
enum persist_mode { PERSIST_OFF, PERSIST_SNAPSHOT, PERSIST_EVERYSEC, PERSIST_ALWAYS };

#define RECOVER_WHOLE 0   /* in place of a cut: every slot has a whole copy, and those count */
#define RECOVER_NOTHING 1 /* the same: no cut was ever durable */

/* It holds for the slots that have had no owner up since `epoch`. */
struct recovery {
    uint64_t epoch;  /* of the view that has decided it; 0 = none */
    uint64_t cut;    /* that the nodes load */
    uint64_t result; /* the number under which what they have loaded is a cut itself */
    /* Slots that were up in this epoch or later come from whole copies instead; 0 = none do. */
    uint64_t whole_from;
};

/* Zeroed = it has always been off. */
struct persistence {
    uint8_t mode;        /* enum persist_mode */
    bool pinned;         /* CONFIG SET has chosen the mode, so --persist no longer does */
    bool has_cut;        /* one has been durable since `on_epoch` */
    uint64_t mode_epoch; /* of the view that has set the mode */
    uint64_t on_epoch;   /* of the one that has switched it on; older files are void. 0 = off */
    struct recovery recovery;
};

enum persistence_wish_kind {
    WISH_NOTHING,
    WISH_MODE,
    WISH_PINNED_MODE,
    WISH_HAS_CUT,
    WISH_RECOVERY,       /* at the cut `value` */
    WISH_RECOVERY_AGAIN, /* all have lost their memory during the last one */
    WISH_RECOVERY_ON,    /* the same, but each slot that was served since has a whole copy */
};

/* It counts only under the view in which it was made. */
struct persistence_wish {
    uint8_t kind;   /* enum persistence_wish_kind */
    uint64_t value; /* a mode or a cut */
};

/* Under a view with persistence, every node's counter (replication/cut.h) is at least this. So no
 * two views have a cut of the same number, and counters jump above all files after a restart. */
static inline uint64_t persistence_first_count(uint64_t epoch)
{
    return epoch << 28;
}

/* Only the result of a recovery is a cut of such a number. */
static inline bool persistence_is_first_count(uint64_t count)
{
    return count != 0 && count % persistence_first_count(1) == 0;
}

/* No round has a cut of this number: see "returns" in replication/disk/recovery.h. */
static inline uint64_t persistence_last_count(uint64_t epoch)
{
    return persistence_first_count(epoch + 1) - 1;
}

static inline bool persistence_is_last_count(uint64_t count)
{
    return (count + 1) % persistence_first_count(1) == 0;
}

static inline bool persistence_is_on(const struct persistence *persistence)
{
    return persistence->mode != PERSIST_OFF;
}

/* "off", "snapshot", "everysec" or "always". */
const char *persist_mode_name(enum persist_mode mode);
/* Grants the wish for the view of that epoch. False: it changes nothing. */
bool persistence_grant(struct persistence *persistence, const struct persistence_wish *wish,
                       uint64_t epoch);

void persistence_write(const struct persistence *persistence, struct buf *out);
/* What is not lawful fails the reader. */
void persistence_read(struct reader *reader, struct persistence *out);
void persistence_wish_write(const struct persistence_wish *wish, struct buf *out);
void persistence_wish_read(struct reader *reader, struct persistence_wish *out);

#endif
