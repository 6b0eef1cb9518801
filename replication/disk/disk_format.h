/*
 * The bytes of the data files. A node's files are numbered *segments* of one log. They hold the
 * operations of replication (op.h), in batches with checksums. Pure.
 *
 *      header | sync point | sync point | batch | batch | ...
 *
 * The sync points say how far the file was synced. A bad batch before that offset is damage. A bad
 * batch after it is the torn end of the file. docs/internals/protocol.md, "Data files", is
 * normative.
 */
#ifndef TORC_REPLICATION_DISK_DISK_FORMAT_H
#define TORC_REPLICATION_DISK_DISK_FORMAT_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "ring/node_id.h"
#include "ring/slot_set.h"

#include <stdbool.h>
#include <stdint.h>

#define SEGMENT_SECTOR_SIZE 512 /* the header and each sync point have their own */
#define SEGMENT_BATCHES_AT 4096
#define SEGMENT_SYNC_POINT_SIZE 16
#define SEGMENT_NUMBER_MAX ((UINT32_C(1) << 24) - 2)
#define BATCH_HEADER_SIZE 16

/* A *place* is a segment and an offset in one number. Later places are higher; 0 = none. */
static inline uint64_t disk_place(uint32_t segment, uint64_t offset)
{
    return (uint64_t)segment << 40 | offset;
}
static inline uint32_t disk_place_segment(uint64_t place)
{
    return (uint32_t)(place >> 40);
}
static inline uint64_t disk_place_offset(uint64_t place)
{
    return place & ((UINT64_C(1) << 40) - 1);
}

/* A release refuses to start with a segment of a version that it does not know. */
enum segment_version {
    SEGMENT_PLAIN = 1,  /* For stored files: only 0.2.0 has written it */
    SEGMENT_PACKED = 2, /* may have OP_REFILL_KEYS */
    SEGMENT_VERSION_LAST = SEGMENT_PACKED,
};

struct segment_header {
    struct node_id cluster_id;
    struct node_id node_id;
    uint64_t on_epoch; /* see struct persistence */
    uint32_t number;   /* 1 is the first */
    uint32_t version;  /* enum segment_version */
};

/* Appends all that comes before the batches. */
void segment_header_encode(const struct segment_header *header, struct buf *out);
/* Decodes the header, and the higher of the sync points. TORC_ECORRUPT, TORC_EVERSION. */
int segment_header_decode(struct bytes input, struct segment_header *header,
                          uint64_t *synced) TORC_MUST_USE;
/* The seed of all checksums in the file, so that bytes of other files never pass. */
uint64_t segment_seed(const struct segment_header *header);
/* The sync points take turns, so that a torn write leaves the other one. Returns the sync point's
 * offset. */
uint64_t segment_sync_point_encode(uint64_t seed, uint64_t synced, unsigned turn,
                                   char out[SEGMENT_SYNC_POINT_SIZE]);

enum batch_kind { BATCH_OPS = 1, BATCH_CLAIM = 2 };

/* Fills in the first BATCH_HEADER_SIZE of `size` bytes, for that offset of the file. */
void batch_seal(char *batch, size_t size, enum batch_kind kind, uint64_t seed, uint64_t offset);
/* The size of the batch with this header, the header included. Unchecked. */
uint64_t batch_size(const char *header);
/* The kind of the batch with this header. Unchecked. */
static inline uint8_t batch_kind_of(const char *header)
{
    return (uint8_t)header[8];
}
/* Returns the batch's kind; 0 if the checksum is wrong. */
uint8_t batch_check(struct bytes batch, uint64_t seed, uint64_t offset);

/* As batch_seal, for a batch that passes through memory in pieces. */
struct batch_sum;
/* NULL without memory. */
struct batch_sum *batch_sum_create(uint64_t size, uint8_t kind, uint64_t seed, uint64_t offset);
/* Adds the next piece of what follows the header. */
void batch_sum_add(struct batch_sum *sum, struct bytes piece);
/* Writes the batch's header, and destroys `sum`. */
void batch_sum_finish(struct batch_sum *sum, char header[BATCH_HEADER_SIZE]);

/* A record in the log which says: the log before this record can give `slots` as they were at the
 * cut. */
struct disk_claim {
    uint64_t cut;
    uint64_t durable; /* the highest cut that the node knew to be durable; 0 = none */
    uint64_t wall_ms; /* of the cut */
    struct slot_set slots;
    struct slot_set left_out; /* slots that the cut lacks, because no owner was up */
};

/* `same_sets` omits the two sets, because they equal those of the file's previous claim. */
void disk_claim_encode(const struct disk_claim *claim, bool same_sets, struct buf *out);
/* On entry *claim is the file's previous claim, or zeroed. TORC_ECORRUPT. */
int disk_claim_decode(struct bytes input, struct disk_claim *claim) TORC_MUST_USE;

#endif
