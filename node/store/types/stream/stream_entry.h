/*
 * Encodes and decodes an entry in a block of a stream. Dumps and pieces use the same encoding: see
 * docs/internals/protocol.md, "Stream blocks". Pure. Internal to the store.
 *
 *      entry    head  rest
 *      head     (ms above that of the block) * 2 + own, sequence         both as varints
 *      rest     own = 0: its fields are those of the block: value value ...
 *               own = 1: number of pairs as a varint, field value field value ...
 *      value    [0..127] text          [128..135] integer of 1 to 8 bytes          [136] u32 text
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_ENTRY_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_ENTRY_H

#include "base/codec.h"
#include "node/store/types/stream/stream.h"

/* An entry's time is less than so much above its block's. */
#define ENTRY_MS_SPAN (UINT64_C(1) << 62)

/* What all entries of a block share. */
struct entry_frame {
    struct stream_id base; /* not above any of their ids */
    const char *fields;    /* `field_count` values */
    uint32_t field_count;
};

/* An entry to be written: either pairs, or another entry. */
struct entry_draft {
    struct stream_id id;
    size_t count;              /* pairs */
    const struct bytes *pairs; /* NULL: see `entry` */
    const struct stream_entry *entry;
};
struct entry_draft entry_draft_of(const struct stream_entry *entry);

/* The fields of the draft, as those of a block. */
size_t entry_fields_size(const struct entry_draft *draft);
void entry_write_fields(const struct entry_draft *draft, char *at);

/* Bytes that the entry takes in that frame; *own says whether it has fields of its own. */
size_t entry_size(const struct entry_frame *frame, const struct entry_draft *draft, bool *own);
/* Writes them. */
void entry_write(const struct entry_frame *frame, const struct entry_draft *draft, bool own,
                 char *at);

/* Only the id. Returns where the rest begins. */
const char *entry_read_id(struct stream_id base, const char *at, struct stream_id *id, bool *own);
/* A field or a value; borrowed from there or from `scratch`. Returns where the next one begins. */
const char *entry_read_value(const char *at, char scratch[OBJECT_SCRATCH_SIZE],
                             struct bytes *value);
void entry_read(const struct entry_frame *frame, const char *at, struct stream_entry *entry);

/* Reads an entry that may be damaged. False if it is, or if its id is not above *last, which then
 * becomes its id. */
bool entry_check(const struct entry_frame *frame, struct bytes bytes, struct stream_id *last);
/* The same for the fields of a block. */
bool entry_check_fields(struct bytes fields, uint32_t count);

#endif
