/*
 * The wire format of replication. The stream towards a replica is a sequence of *operations*. A
 * position in a stream is a byte offset, and always lies between two operations.
 *
 *      size u32 | kind u8 | flags u8 | slot u16 | view epoch u64 | epoch u64 | sequence u64 |
 *      payload
 *
 * `size` counts the bytes after it. docs/internals/protocol.md, "Replication stream", is normative.
 */
#ifndef TORC_REPLICATION_OP_H
#define TORC_REPLICATION_OP_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define OP_HEADER_SIZE 32
#define OP_MORE 3

enum op_kind {
    OP_EFFECT = 1,       /* payload: commands as RESP; sequence: the slot's after the effect */
    OP_REFILL_BEGIN = 2, /* a whole copy follows; sequence: bytes to reserve for it, or 0 */
    /* Payload: key bytes32, expire_at_ms u64, object dump bytes32. sequence: the key's database, as
     * for OP_REFILL_DROP and OP_REFILL_PIECE. */
    OP_REFILL_KEY = 3,
    OP_REFILL_END = 4,     /* the receiver now holds the slot as of `epoch` and `sequence`, and gets
                              every effect from here on */
    OP_REFILL_DROP = 5,    /* payload: a key to delete from what the refill has sent */
    OP_CONFIRM = 6,        /* from here on the sender waits for the receiver's acknowledgements */
    OP_REFILL_OUTCOME = 7, /* payload: request ID (24 bytes), reply bytes32: see outcomes.h */
    OP_REFILL_PIECE = 8,   /* payload: as OP_REFILL_KEY, with a piece of the value as its dump */
    OP_REFILL_EFFECT = 9,  /* payload: a command on a key whose pieces have come or are coming */
    OP_CHECK = 10,         /* payload: run and range; the receiver compares, and changes nothing */
    OP_PART = 11,          /* payload: a part of a large operation, see OP_PART_SIZE */
    OP_REFILL_STEP = 12,   /* payload: a stored OP_STEP_PREPARE or OP_STEP_DECIDE */
    OP_CATCH_UP = 13,      /* payload: the outline of the sender's history */
    OP_READS = 14,         /* allows or forbids the receiver to serve reads: see copy_reads.h */
    /* Payload: packed keys, see op_pack_key. epoch: how many; sequence: their database. */
    OP_REFILL_KEYS = 15,
    /* The questions of a compared refill: see copy_compare.h. */
    OP_REFILL_OFFER = 16,   /* epoch, sequence: the sender's position */
    OP_REFILL_COMPARE = 17, /* see cells_encode */
    /* only in data files */
    OP_STORED_GONE = 64, /* the node has dropped its copy */
    /* The copy continues from an earlier state in the files, given by the place `epoch` and the
     * limit `sequence`: see struct disk_target. */
    OP_STORED_RESUME = 65,
};

enum op_flag {
    /* OP_REFILL_END without a begin: the receiver's copy is equal already. OP_REFILL_BEGIN: the
     * refill is compared, and the payload of its end is the number of keys, as a u64. */
    OP_FLAG_KEEP = 1,
    OP_FLAG_CONFIRM = 2, /* OP_REFILL_END: also acts as an OP_CONFIRM */
    /* OP_REFILL_PIECE: the receiver drops earlier pieces of the key. OP_PART: the first part;
     * `sequence` is the size of the whole operation. */
    OP_FLAG_FIRST = 8,
    OP_FLAG_LAST = 16, /* OP_PART: the last part; the operation takes effect at this position */
    OP_FLAG_ONCE = 4,  /* OP_EFFECT: the payload begins with an outcome, as in OP_REFILL_OUTCOME */
    /* OP_EFFECT: a transaction step comes first in the payload. */
    OP_FLAG_TRANSACTION = 32,
    OP_FLAG_MISSED = 64, /* OP_EFFECT: resent from the history; no reply waits for it */
    /* OP_EFFECT, OP_READS: the receiver may serve reads, as of `epoch` and `sequence`. */
    OP_FLAG_READABLE = 128,
};

/* The steps of two-phase commit in a stream. Each is encoded as a u8, followed by the data named
 * below. See docs/internals/protocol.md, "Transactions over slots". */
enum op_step {
    OP_STEP_PREPARE = 1, /* struct prepared_effects: keep the effects unapplied */
    OP_STEP_APPLY = 2,   /* transaction name: apply the prepared effects */
    OP_STEP_DROP = 3,    /* transaction name: drop the prepared effects */
    OP_STEP_DECIDE = 4,  /* struct decided, in the home slot; then the slot's own effects */
    OP_STEP_FORGET = 5,  /* transaction name, in the home slot: every slot has committed */
};

/* A larger operation is sent in parts, so that operations of other slots can go in between. */
#define OP_PART_SIZE (128u * 1024)

struct request_id;

#define DATABASE_ANY UINT16_MAX

/* What one command has changed in a slot. Everything in it is borrowed. */
struct effects {
    struct bytes text;        /* commands, as RESP */
    struct bytes value;       /* a large argument that was not copied into `text`; size 0 = none */
    size_t value_at;          /* the offset in `text` at which `value` belongs */
    const struct bytes *keys; /* that may have changed; NULL = any key of the slot */
    size_t key_count;
    uint64_t hash;     /* XXH3 of the key, if exactly one has changed; 0 = not known */
    uint16_t database; /* of the keys; DATABASE_ANY = several */
    /* NULL = none; otherwise every copy stores it with `reply`. */
    const struct request_id *request_id;
    struct bytes reply;
};

struct op {
    uint8_t kind;        /* enum op_kind */
    uint8_t flags;       /* enum op_flag */
    uint16_t slot;       /* 0 .. SLOT_COUNT - 1 */
    uint64_t view_epoch; /* of the sender's view when it sent this; for an effect, see copy_count */
    uint64_t epoch;    /* of the effect; for a refill's end or a check, of the slot's last effect */
    uint64_t sequence; /* of the same effect as `epoch`; for a refilled key, its database */
    struct bytes payload; /* borrowed; after op_decode it points into the input */
    /* op_encode: bytes to write after the payload, so that the caller need not join them;
     * op_decode: empty. */
    struct bytes more[OP_MORE];
};

/* Returns the encoded size in bytes, header included. */
size_t op_size(const struct op *op);
/* Appends the encoding; out of memory shows in out->failed. */
void op_encode(struct buf *out, const struct op *op);

/* Appends only the header. The caller sends `payload` and `more` after it. */
void op_encode_header(struct buf *out, const struct op *op);

/* Decodes the first operation of `input` and sets *consumed to its whole size. 0, TORC_EAGAIN (not
 * all of it is there yet), or TORC_ECORRUPT (unknown kind, slot or size over the limit). */
int op_decode(struct bytes input, struct op *out, size_t *consumed) TORC_MUST_USE;

/* Like op_decode, for a data file. It also accepts the OP_STORED kinds, and `view_epoch` is always
 * a cut count (cut.h). */
int op_decode_stored(struct bytes input, struct op *out, size_t *consumed) TORC_MUST_USE;

/* Appends the payload of OP_REFILL_KEY or OP_REFILL_PIECE, except for the `dump_size` bytes of the
 * dump or piece, which the caller puts after it. */
void op_encode_refill_key(struct buf *out, struct bytes key, uint64_t expire_at_ms,
                          size_t dump_size);
/* Decodes such a payload. *key and *dump are borrowed from it. 0 or TORC_ECORRUPT. */
int op_decode_refill_key(struct bytes payload, struct bytes *key, uint64_t *expire_at_ms,
                         struct bytes *dump) TORC_MUST_USE;

/* Appends one key to the payload of OP_REFILL_KEYS. Key and dump have less than 1 GiB each. */
void op_pack_key(struct buf *out, struct bytes key, uint64_t expire_at_ms, struct bytes dump);
/* Takes the first key off such a payload. *key and *dump are borrowed. 0 or TORC_ECORRUPT. */
int op_unpack_key(struct bytes *payload, struct bytes *key, uint64_t *expire_at_ms,
                  struct bytes *dump) TORC_MUST_USE;

/* How many whole keys the operation brings. */
static inline uint64_t op_key_count(const struct op *op)
{
    return op->kind == OP_REFILL_KEYS ? op->epoch : op->kind == OP_REFILL_KEY;
}

/* A position within a slot's data: a scan cursor over the keys, and a scan cursor over the elements
 * of their values. Both are below 2^48; the bits above the key cursor hold the database. See
 * docs/internals/protocol.md, "Digests". */
struct op_place {
    uint64_t key;
    uint64_t part; /* 0 = from the beginning of the values */
};

/* A range of keys, or of elements within the values at one place, and its digest. */
struct op_range {
    struct op_place from;
    struct op_place to; /* the first place after the range; {0, 0} = the end of the slot */
    uint64_t count;     /* keys */
    uint64_t digest;    /* the sum of their digests */
};
#define OP_PLACE_MAX (((uint64_t)1 << 48) - 1)

/* True if `place`, as the end of a range, is the end of the slot. */
static inline bool op_place_is_end(struct op_place place)
{
    return place.key == 0 && place.part == 0;
}

/* Appends the payload of OP_CHECK. `run` is the sender's number of the comparison. */
void op_encode_check(struct buf *out, uint64_t run, const struct op_range *range);
/* Decodes it. 0 or TORC_ECORRUPT. */
int op_decode_check(struct bytes payload, uint64_t *run, struct op_range *range) TORC_MUST_USE;

/* ---- compared refills ---- */

#define OP_PLACES_END (DATABASES_MAX * (OP_PLACE_MAX + 1)) /* behind the keys of all databases */

/* Places of whole keys, as in op_place.key. */
struct place_range {
    uint64_t from, to; /* `to` is not included */
};

/* The first place of the next database. */
static inline uint64_t op_database_end(uint64_t place)
{
    return (place | OP_PLACE_MAX) + 1;
}

struct key_fingerprint {
    uint64_t place;
    uint64_t fingerprint; /* 0 = none: the key equals no other */
    uint64_t size;        /* about how many bytes a refill would send */
};

#define OP_QUESTION_OFFER 0
enum op_offer_answer { OP_OFFER_NO_KEYS = 0, OP_OFFER_HAS_KEYS = 1, OP_OFFER_EQUAL = 2 };

/* A receiver's answer, which travels with its acknowledgements. */
struct op_answer {
    uint16_t slot;
    uint64_t question; /* OP_QUESTION_OFFER, or the number in an OP_REFILL_COMPARE */
    uint64_t value;    /* an enum op_offer_answer, or a bit for each cell whose keys it keeps */
};

#endif
