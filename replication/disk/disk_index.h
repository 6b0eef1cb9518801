/*
 * An index of a node's data files: which slots they can restore, and to which moments. The files
 * are read once to build the index, and a second time to visit the operations that bring slots to a
 * chosen state. Pure; one owner.
 *
 * A slot's *chain* is a full copy, as a refill sends it, and the effects after it. After a node has
 * loaded a chain, it logs an OP_STORED_RESUME, which points to where the loading stopped. The
 * effects between that place and the RESUME are void.
 *
 *      BEGIN keys END  effect effect | effect effect   RESUME  effect ...
 *                                    └─── the cut ◄──────┘
 */
#ifndef TORC_REPLICATION_DISK_DISK_INDEX_H
#define TORC_REPLICATION_DISK_DISK_INDEX_H

#include "replication/disk/disk_reader.h"
#include "replication/op.h"

#define DISK_CLAIMS_KEPT 16 /* the latest claims, and the claim of the durable cut */

/* A state of a slot: the result of the operations before `place` with counts below `limit`. */
struct disk_target {
    uint64_t place; /* 0 = none */
    uint64_t limit;
};

struct placed_claim {
    struct disk_claim claim;
    uint64_t place;
};

struct disk_damage {
    uint64_t place;         /* nothing is known from here to the end of that segment */
    int error;              /* see segment_reader_next */
    bool has_good_checksum; /* the batch at `place` is as it was written, but makes no sense */
};

struct disk_index {
    uint32_t first, last; /* segments */
    uint64_t end;         /* the place after everything */
    uint64_t bytes;       /* of good batches */
    uint64_t key_count;   /* keys, and pieces of keys, in full copies */
    uint64_t effect_count;
    struct buf damages; /* struct disk_damage each */
    size_t claim_count;
    struct placed_claim claims[DISK_CLAIMS_KEPT]; /* the oldest first */
    bool assumes_cut;                             /* the last claim is from disk_index_assume_cut */

    struct buf anchors;          /* where chains begin, go on and end */
    uint32_t newest[SLOT_COUNT]; /* 1 + the index of the slot's last anchor; 0 = none */
    uint64_t begun[SLOT_COUNT];  /* place of a full copy that has not ended yet */
    struct buf ends;             /* the place where each segment ends, u64 each */
    struct buf large_ops;        /* the operations that a visit reads only if it needs them */
};

/* Reads the segments `first` to `last`; none if first > last. `synced` is a place that they are
 * known to reach, or 0. Damage is no error. TORC_ENOMEM, TORC_ECLOSED. */
int disk_index_create(const struct disk_source *source, uint32_t first, uint32_t last,
                      uint64_t synced, struct disk_index **out) TORC_MUST_USE;
void disk_index_destroy(struct disk_index *index); /* NULL is allowed */
/* The bytes that the index takes. They do not change. */
size_t disk_index_memory(const struct disk_index *index);

/* Adds a claim of `cut` for all slots at the end of the files. See manifest_cut for the reason. */
void disk_index_assume_cut(struct disk_index *index, uint64_t cut);

/* Borrowed. */
const struct disk_damage *disk_index_damages(const struct disk_index *index, size_t *count);
/* Reads the place of the damage again. *is_gone: a new index would get further, because a missing
 * file is there now, or a damaged one can be read on. TORC_ENOMEM, TORC_ECLOSED. */
int disk_damage_recheck(const struct disk_damage *damage, const struct disk_source *source,
                        bool *is_gone) TORC_MUST_USE;

/* The target that has everything in the files. */
struct disk_target disk_index_all(const struct disk_index *index);
/* The target that has everything before the first damage. */
struct disk_target disk_index_before_damage(const struct disk_index *index);
/* The target for the slot at a cut; none if no claim has it. A claim that is followed by damage
 * does not count, because the damage may hide a later durable cut. */
struct disk_target disk_index_cut(const struct disk_index *index, uint16_t slot, uint64_t cut);
/* The oldest segment that is needed to give that state. 0: the files cannot give it. */
uint32_t disk_index_needs(const struct disk_index *index, uint16_t slot, struct disk_target target);

/* The visitor may use and overwrite the payload until it returns. */
typedef void disk_op_visitor(void *context, const struct op *op);
/* Visits the operations for targets[slot], of all slots in one reading. Each target is none, or a
 * state that the files can give. The caller may set a target to none meanwhile, which ends the
 * visit of that slot. Errors are those of segment_reader_next. */
int disk_index_visit(const struct disk_index *index, const struct disk_source *source,
                     const struct disk_target targets[SLOT_COUNT], disk_op_visitor *visit,
                     void *context) TORC_MUST_USE;

#endif
