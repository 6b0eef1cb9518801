/*
 * The plan of a recovery: which node loads which slot from its files, and up to which moment. Each
 * node asks all others what they hold, and computes its own part. A new primary then finds the
 * loaded copies as it finds any others: see takeover.h. Pure.
 *
 * A slot's *holders* are the owners that were up last (view_last_holders). Files count only for a
 * slot that has no owner up, and of which no holder still has a copy in memory. Files are *whole*
 * if they have every write that their node has acknowledged, and else *short*.
 *
 *      other slots are still in memory   the slot comes from whole files; failing that, all holders
 *                                        load it, and the copy that goes furthest counts
 *      no slot is in memory              a view decides for all slots: whole files, if every slot
 *                                        has them; else the highest cut claimed for every slot
 *
 * A former owner that has claimed a later cut than the holders offers its copy too: from its files,
 * or from its memory if it was only cut off. If no rule restores a slot, the slot waits for a
 * holder to start, or for the operator to accept a loss.
 *
 * Whole files are *in doubt* if they may be an older copy that was put back, or if primaries reply
 * before their replicas have a write. A slot that has no other whole files then waits for all its
 * holders. Each node judges that for itself. Nodes may disagree, since doubt only delays a load.
 *
 * A holder that must get slots from other nodes *lacks* them. It tells the voters, and then gives
 * way to the other holders: see view_owners.
 *
 * A cut leaves out the slots that have no owner up. When a node brings such slots back, they
 * *return*: the node claims them before it is up, under the last count of its view. So a recovery
 * to that cut finds what the slots had when they were next served.
 */
#ifndef TORC_REPLICATION_DISK_RECOVERY_H
#define TORC_REPLICATION_DISK_RECOVERY_H

#include "replication/disk/disk_index.h"
#include "ring/view/view.h"

struct held_cut {
    uint64_t cut;
    struct slot_set slots, left_out; /* as in struct disk_claim */
};

/* What a node has in its memory and its files. */
struct holdings {
    bool accepts_loss;
    bool is_whole;    /* its files have every write that it has acknowledged */
    bool is_doubted;  /* another holder may have more, even if is_whole. Not sent */
    bool is_damaged;  /* its files may lack slots that they once had */
    bool assumes_cut; /* the last of `cuts` is from the manifest, and may name slots that had moved
                         on */
    struct slot_set in_memory; /* complete copies that are not in `restored` */
    struct slot_set restored;  /* loaded from files, and not served since */
    struct slot_set on_file;
    uint64_t running_claim; /* of a node that serves: the last cut that it has claimed */
    size_t cut_count;
    struct held_cut cuts[DISK_CLAIMS_KEPT];
};

/* In these three, `holdings` may be NULL. The first returns NULL if the node does not name the cut.
 */
const struct held_cut *holdings_find_cut(const struct holdings *holdings, uint64_t cut);
/* True if the files can give the slot as it was at the cut. */
bool holdings_claim(const struct holdings *holdings, uint64_t cut, uint16_t slot);
/* The highest cut that the node has claimed for the slot; 0 = none. */
uint64_t holdings_last_claim(const struct holdings *holdings, uint16_t slot);
/* True if the files of that node may be an older copy: another node has claimed two later cuts
 * before that node went down. `all` is as for recovery_plan. A node that serves names no cuts, so
 * the caller must remember the answer. */
bool holdings_look_older(const struct view *view, const struct holdings *const *all, size_t node);

/* Sets the fields that describe the files, except is_whole and is_doubted. */
void holdings_read_index(struct holdings *holdings, const struct disk_index *index);
/* Stops offering these slots, which could not be loaded after all. */
void holdings_drop_files(struct holdings *holdings, const struct slot_set *slots);
/* For a node that serves, whose old files no longer count. Keeps only which slots `cut` left out.
 */
void holdings_withdraw_files(struct holdings *holdings, uint64_t cut);
void holdings_encode(const struct holdings *holdings, struct buf *out);
int holdings_decode(struct bytes input, struct holdings *out) TORC_MUST_USE;

enum load_kind {
    LOAD_NOTHING,
    LOAD_RESULT,           /* what the node had loaded for this recovery before it restarted */
    LOAD_CUT,              /* the recovery's cut */
    LOAD_BELOW_CUT,        /* the cut left the slot out: all that the files have below the cut */
    LOAD_RETURN,           /* the cut left the slot out: the slot as it was at its return */
    LOAD_FORMER,           /* at a former owner: all that its files have of the slot */
    LOAD_FORMER_BELOW_CUT, /* as LOAD_FORMER, but only below the cut */
    LOAD_MEMORY,           /* a former owner that has run on offers the copy that it has */
    LOAD_WHOLE_RETURN, /* the slot was served after its whole files were loaded: as at its return */
    LOAD_ALL,          /* all that the files have */
    LOAD_SALVAGE,      /* all before the damage; or an empty copy */
    LOAD_EMPTY,        /* no file ever had the slot */
};

struct recovery_plan {
    /* If it is set, a view must grant it before anything is loaded. */
    struct persistence_proposal proposal;
    uint8_t loads[SLOT_COUNT]; /* enum load_kind, for this node */
    struct slot_set decided;   /* the slots for which the view's recovery holds */
    struct slot_set waiting;   /* slots that wait for a holder that is down */
    int awaited;               /* one such holder, in view->nodes; -1 = none */
    bool has_doubt;            /* some of them wait because their whole files are in doubt */
    struct slot_set stuck;     /* slots that no files can give */
    struct slot_set lacked;    /* slots that this node holds, and must get from another node */
    bool must_not_serve; /* nothing can be loaded yet, or what is loaded may not be the best */
};

/* `all` has the holdings of each of view->nodes; NULL for those that are down. */
void recovery_plan(const struct view *view, int self, const struct holdings *const *all,
                   struct recovery_plan *plan);
/* The state in the index that `kind` stands for; none for an empty copy. */
struct disk_target recovery_target(const struct recovery *recovery, const struct disk_index *index,
                                   uint16_t slot, enum load_kind kind);
/* True while slots wait for the view's recovery. */
bool recovery_is_under_way(const struct view *view);

#endif
