/*
 * The parts of a dump: its frame, and one value, member or field of a container. Source:
 * docs/internals/protocol.md. Internal to the store.
 */
#ifndef TORC_NODE_STORE_KEYS_DUMP_VALUE_H
#define TORC_NODE_STORE_KEYS_DUMP_VALUE_H

#include "base/codec.h"
#include "node/store/table/object.h"

/* Added to the type of a dump or piece that has the type's second format. */
#define DUMP_EXTENDED 0x80
#define DUMP_ITEM (DUMP_EXTENDED | OBJECT_STRING)
/* A hash whose fields are each followed by an expiry. */
#define DUMP_TIMED_HASH (DUMP_EXTENDED | OBJECT_HASH)

/* The type that a dump or piece of the object has. */
uint8_t dump_type(const struct object *object);
/* Appends what comes before the payload. */
void dump_begin(struct buf *out, uint8_t type);
/* Directly after dump_begin: the payload turns out to need the second format. */
void dump_mark_extended(struct buf *out);
/* Appends the checksum. The dump began at byte `begin` of *out. */
void dump_seal(struct buf *out, size_t begin);
/* Verifies the checksum, and makes *content read the bytes before it. 0 or TORC_ECORRUPT. */
int dump_unseal(struct bytes dump, struct reader *content);
/* Splits a dump into its type, which is not checked, and its payload. 0, TORC_ECORRUPT,
 * TORC_EVERSION. */
int dump_open(struct bytes dump, uint8_t *type, struct reader *payload);

void dump_write_value(struct buf *out, struct bytes value);
/* Borrowed from the payload. The reader fails if there is no value, or if its size is encoded in
 * more bytes than needed. */
struct bytes dump_read_value(struct reader *payload);
/* The expiry of a field. The reader fails if it is later than FIELD_EXPIRY_MS_MAX. */
uint64_t dump_read_expiry(struct reader *payload);

#endif
