/*
 * The part of a view that governs persistence: the mode, and the state that the cluster recovers
 * from its files after all nodes have lost their memory. Pure.
 *
 * A cut is a numbered, consistent moment of the whole cluster: see replication/cut.h. A whole copy
 * of a slot has every write that its node acknowledged. docs/internals/proof.md, "Why files bring
 * back one moment", has the reasoning.
 */
#ifndef TORC_RING_PERSISTENCE_H
#define TORC_RING_PERSISTENCE_H

#include "base/buf.h"
#include "base/codec.h"

#include <stdbool.h>
#include <stdint.h>

/* Each mode promises more durability than the mode before it. */
enum persist_mode { PERSIST_OFF, PERSIST_SNAPSHOT, PERSIST_EVERYSEC, PERSIST_ALWAYS };

#define RECOVER_WHOLE 0   /* instead of a cut: every slot has a whole copy, which is loaded */
#define RECOVER_NOTHING 1 /* instead of a cut: no cut was ever durable, so nothing is loaded */

/* The decision what to load from files. It applies to the slots that have had no live owner since
 * `epoch`. */
struct recovery {
    uint64_t epoch;  /* of the view that made the decision; 0 = there is none */
    uint64_t cut;    /* the cut to load, RECOVER_WHOLE or RECOVER_NOTHING */
    uint64_t result; /* the cut number that the loaded state gets */
    /* Slots that were served in this epoch or later are loaded from whole copies instead of `cut`.
     * 0 = there are no such slots. */
    uint64_t whole_from;
};

/* Zeroed = persistence has always been off. */
struct persistence {
    uint8_t mode;        /* enum persist_mode */
    bool pinned;         /* CONFIG SET has chosen the mode, so --persist no longer does */
    bool has_cut;        /* some cut has become durable since `on_epoch` */
    uint64_t mode_epoch; /* of the view that has set the mode */
    uint64_t on_epoch;   /* of the view that switched it on; older files are void. 0 = off */
    struct recovery recovery;
};

enum persistence_proposal_kind {
    PROPOSE_NOTHING,
    PROPOSE_MODE,
    PROPOSE_PINNED_MODE,
    PROPOSE_HAS_CUT,
    PROPOSE_RECOVERY,       /* recover to the cut `value` */
    PROPOSE_RECOVERY_AGAIN, /* all nodes lost their memory again during a recovery */
    PROPOSE_RECOVERY_ON,    /* likewise, but each slot served since then has a whole copy */
    PROPOSE_KEEP_OLDER,     /* give up view.nodes[value]: see absent_keep_older */
    PROPOSE_LAST_COPY_LOST, /* set view.keeps_older to `value`: see absent_changes_rule */
};

/* A proposed change of struct persistence. It is valid only under the view in which it was made. */
struct persistence_proposal {
    uint8_t kind;   /* enum persistence_proposal_kind */
    uint64_t value; /* a mode, a cut, the index of a node, or a flag */
};

/* The lowest value of a node's cut counter under the view of this epoch. So cuts of different views
 * never have the same number, and after a restart the counters are above those in all files. */
static inline uint64_t persistence_first_count(uint64_t epoch)
{
    return epoch << 28;
}

/* True of the first count of any epoch. Only the result of a recovery is a cut with such a
 * number. */
static inline bool persistence_is_first_count(uint64_t count)
{
    return count != 0 && count % persistence_first_count(1) == 0;
}

/* The highest count of an epoch. No regular cut has this number: it is reserved for slots that
 * return from an outage, see replication/disk/recovery.h. */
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
/* Applies the proposal, for the view of that epoch. False if it changes nothing. */
bool persistence_grant(struct persistence *persistence, const struct persistence_proposal *proposal,
                       uint64_t epoch);

void persistence_write(const struct persistence *persistence, struct buf *out);
/* Invalid input sets reader->failed. */
void persistence_read(struct reader *reader, struct persistence *out);
void persistence_proposal_write(const struct persistence_proposal *proposal, struct buf *out);
void persistence_proposal_read(struct reader *reader, struct persistence_proposal *out);

#endif
