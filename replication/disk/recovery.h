/*
 * Which node loads which slot from its files, and up to where. Files count only for a slot that
 * has no owner up, and of which no last holder (view_last_holders) has kept its memory. Each node
 * asks all others what they hold, and computes its own part. A new primary then finds the loaded
 * copies as it finds any others: see takeover.h. Pure.
 *
 *      some node has kept its memory   a whole copy; else all that the holders have
 *      none has                        a view decides: the whole copies, if every slot has one;
 *                                      else the highest cut that every slot is claimed for
 *
 * A former owner that has claimed a later cut than the holders adds its copy to theirs: from its
 * files, or from its memory if it was only cut off.
 *
 * Where that is not possible the slot waits: for a holder, or for the operator to accept a loss.
 *
 * A cut leaves out the slots that have no owner up. A node with which such slots *return* claims
 * them before it is up, under the last count of its view. So a recovery to that cut finds what the
 * slots had when they were next served.
 */
#ifndef TORC_REPLICATION_DISK_RECOVERY_H
#define TORC_REPLICATION_DISK_RECOVERY_H

#include "replication/disk/disk_index.h"
#include "ring/view.h"

struct held_cut {
    uint64_t cut;
    struct slot_set slots, left_out; /* as in struct disk_claim */
};

/* What a node holds. */
struct holdings {
    bool accepts_loss;
    bool is_whole;             /* its files have every write that it has acknowledged */
    bool is_damaged;           /* so they may lack slots that they had */
    bool assumes_cut;          /* the last one, also for slots that others had taken over */
    struct slot_set in_memory; /* complete copies, apart from the next */
    struct slot_set restored;  /* from files, and not served since */
    struct slot_set on_file;
    uint64_t running_claim; /* of a node that serves: the last cut that it has claimed */
    size_t cut_count;
    struct held_cut cuts[DISK_CLAIMS_KEPT];
};

/* Sets what follows from the files, but for is_whole. */
void holdings_read_index(struct holdings *holdings, const struct disk_index *index);
/* For slots that could not be loaded after all. */
void holdings_drop_files(struct holdings *holdings, const struct slot_set *slots);
/* For a node that serves. It still tells which slots that cut has left out. */
void holdings_withdraw_files(struct holdings *holdings, uint64_t cut);
void holdings_encode(const struct holdings *holdings, struct buf *out);
int holdings_decode(struct bytes input, struct holdings *out) TORC_MUST_USE;

enum load_kind {
    LOAD_NOTHING,
    LOAD_RESULT,    /* what it has loaded for this recovery before */
    LOAD_CUT,       /* that of the recovery */
    LOAD_BELOW_CUT, /* the cut has left the slot out: all that it had by then */
    LOAD_RETURN,    /* the same, but it has returned since: what it had then */
    LOAD_FORMER,    /* at a former owner: all that it had of the slot */
    LOAD_FORMER_BELOW_CUT,
    LOAD_MEMORY,       /* a former owner that has run on offers the copy that it has */
    LOAD_WHOLE_RETURN, /* in place of a whole copy that has been served since */
    LOAD_ALL,
    LOAD_SALVAGE, /* all before the damage; or an empty copy */
    LOAD_EMPTY,
};

struct recovery_plan {
    struct persistence_proposal
        proposal;              /* if set, a view must grant it before anything is loaded */
    uint8_t loads[SLOT_COUNT]; /* enum load_kind, for this node */
    struct slot_set decided;   /* the slots for which the view's recovery holds */
    struct slot_set waiting;   /* for a holder that is down */
    int awaited;               /* one of those, in view->nodes; -1 = none */
    struct slot_set stuck;     /* no files can give them */
    bool must_not_serve; /* nothing can be loaded yet, or what is loaded may not be the best */
};

/* `all` has the holdings of each of view->nodes; NULL for those that are down. */
void recovery_plan(const struct view *view, int self, const struct holdings *const *all,
                   struct recovery_plan *plan);
/* The state that the index gives for that load; none for an empty copy. */
struct disk_target recovery_target(const struct recovery *recovery, const struct disk_index *index,
                                   uint16_t slot, enum load_kind kind);
/* True while slots wait for the view's recovery. */
bool recovery_is_under_way(const struct view *view);

#endif
