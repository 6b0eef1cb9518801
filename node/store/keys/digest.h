/*
 * What a type of value builds its digest from. Copies are compared by digests: see store.h.
 * Normative: docs/internals/protocol.md. Internal to the store.
 */
#ifndef TORC_NODE_STORE_KEYS_DIGEST_H
#define TORC_NODE_STORE_KEYS_DIGEST_H

#include "node/store/store.h"

/* Some elements of a value, and their digest. A place is an index, or a cursor of the type's scan.
 */
struct digest_part {
    uint64_t from;
    uint64_t to; /* not included; 0 = the end */
    uint64_t digest;
};

static inline bool digest_part_has(const struct digest_part *part, uint64_t place)
{
    return place >= part->from && (part->to == 0 || place < part->to);
}

uint64_t digest_bytes(struct bytes bytes, uint64_t seed);
/* The digest so far is the seed, so the order counts. */
void digest_add_number(struct digest_part *part, uint64_t number);

/* Adds a member if it is in the part. The result is a sum, so the order does not count. */
void digest_add_member(struct digest_part *part, struct bytes member, struct bytes value,
                       uint64_t expire_at_ms);
/* As keyspace_scan: calls digest_add_member for some members. */
typedef uint64_t digest_scanner(const struct object *object, uint64_t cursor, size_t budget,
                                struct digest_part *part);
/* Scans until all members of the part are added. */
void digest_add_members(const struct object *object, struct digest_part *part,
                        digest_scanner *scan);

#endif
