/* What snapshot.c, snapshot_slots.c and snapshot_stubs.c share. */
#ifndef TORC_NODE_REPLICAS_SNAPSHOT_STATE_H
#define TORC_NODE_REPLICAS_SNAPSHOT_STATE_H

#include "node/replicas/record_queue.h"
#include "node/replicas/snapshot.h"

#define NO_MEMORY "there is no memory"
#define NEW_VIEW                                                                                   \
    "the cluster has changed: a node has gone, or keys have moved before they were saved"
#define TOO_SLOW                                                                                   \
    "the old values of changed keys do not fit into --memory: read faster, or when less is "       \
    "written"

/* Reads from flash begin while the queued records and the open reads have fewer bytes. */
#define READ_AHEAD_BYTES (512u * 1024)

/* The saved keys whose values have yet to be read from flash. Zeroed = empty. */
struct stub_queue {
    struct saved_stub *first, *last; /* whose reads have not begun */
    size_t count, memory;            /* of those, and of the ones that are being read */
    size_t reads, read_bytes;        /* that are open */
    uint64_t moved_ms;               /* when a read last began or ended; monotonic clock */
};

/* What a record says about its key, besides the object. */
struct record_head {
    uint64_t expire_at_ms;
    unsigned database;
};

/* Where the survey continues. */
struct survey_place {
    uint32_t slot;
    unsigned database;
    uint64_t cursor;
};

struct survey_step {
    const struct snapshot_terms *terms;
    struct survey_place place;
    uint16_t version;
    size_t budget;
};

struct snapshot {
    struct spinlock lock; /* no other lock is taken while it is held */
    /* guarded by `lock`, as are writes to node->snapshot_cut */
    struct snapshot_terms terms; /* of the present snapshot, or the last one */
    const struct view *view;     /* of terms.epoch; retained; NULL = there has been none */
    const char *failure;         /* why that snapshot has failed; NULL = it has not */
    struct record_queue queue;
    struct stub_queue stubs;
    size_t queue_charged; /* bytes of both queues that are entered in the ledger */
    /* Open end of the big value that the scan is saving; NULL = none. */
    struct record_block *scanned_end;
    uint64_t offset;    /* bytes that were read */
    uint64_t read_ms;   /* monotonic clock */
    uint32_t next_slot; /* all earlier slots are saved */
    struct survey_place surveyed;
    uint16_t version; /* the lowest RDB version that has all keys saved or surveyed so far */
    bool was_read;
    uint64_t activity, active_ms; /* a counter of the node's other work, and when it last grew */
    /* any thread */
    _Atomic bool has_remains; /* slots may still hold state of a snapshot that has ended */
};

/* ---- snapshot.c ---- */

/* Locks the snapshot if the one for `cut` still runs. False: it has ended, and nothing is
 * locked. */
bool snapshot_lock(struct node *node, uint64_t cut) TORC_MUST_USE;
/* Unlocks after a change of a queue. False: the snapshot has failed. */
bool snapshot_unlock(struct node *node, uint64_t cut);
/* Ends the snapshot. `failure` is NULL if it is complete, or no longer wanted. */
void snapshot_stop(struct node *node, uint64_t cut, const char *failure);
/* The most bytes that the snapshot may take now. */
uint64_t snapshot_room(const struct node *node);
bool snapshot_has_room(const struct node *node);
void snapshot_raise_version_locked(struct snapshot *snapshot, uint16_t version);

/* ---- snapshot_slots.c; the snapshot is not locked ---- */

/* True if this node is the slot's primary in that view. */
bool snapshot_has_slot(const struct node *node, const struct view *view, uint32_t slot);
/* Returns the slot at which to continue. `view` is the view in which the snapshot began. */
uint32_t snapshot_scan_slots(struct worker *worker, const struct snapshot_terms *terms,
                             const struct view *view, uint32_t slot, size_t budget,
                             struct answer *answer);
/* Goes on from the place of the step, until its budget is spent. */
void snapshot_survey_slots(struct node *node, const struct view *view, struct survey_step *step);
/* Frees what the slot holds for a snapshot. Slot lock held. */
void snapshot_drop_part(struct slot *slot);
/* Queues the whole record of an object that is not absent. False: the snapshot has ended. */
bool snapshot_save(struct node *node, const struct snapshot_terms *terms, struct record_head head,
                   const struct object *object);

/* ---- snapshot_stubs.c; the snapshot is not locked ---- */

/* Like snapshot_save, for an absent object. Slot lock held. */
bool snapshot_save_stub(struct node *node, uint64_t cut, struct record_head head,
                        const struct object *object);
/* Begins reads of saved stubs. The worker will queue their records. */
void snapshot_read_stubs(struct worker *worker, uint64_t cut);
/* Frees the stubs whose reads have not begun. Open reads free their own. */
void stub_queue_deinit(struct stub_queue *stubs);

#endif
