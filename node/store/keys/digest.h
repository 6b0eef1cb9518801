/*
 * The functions with which a type of value computes its digest. A primary and its replicas compare
 * their data by digests: see store.h. Source of the format: docs/internals/protocol.md. Internal to
 * the store.
 */
#ifndef TORC_NODE_STORE_KEYS_DIGEST_H
#define TORC_NODE_STORE_KEYS_DIGEST_H

#include "node/store/store.h"

/* A range of a value's elements, and their digest. `from` and `to` are indexes, or cursors of the
 * type's scan. */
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
/* For ordered elements: the digest so far seeds the next hash, so the order matters. */
void digest_add_number(struct digest_part *part, uint64_t number);

/* Adds a member if it lies in the part's range. The digests of members are summed, so their order
 * does not matter. */
void digest_add_member(struct digest_part *part, struct bytes member, struct bytes value,
                       uint64_t expire_at_ms);
/* As keyspace_scan: calls digest_add_member for some members. */
typedef uint64_t digest_scanner(const struct object *object, uint64_t cursor, size_t budget,
                                struct digest_part *part);
/* Scans until all members of the part are added. */
void digest_add_members(const struct object *object, struct digest_part *part,
                        digest_scanner *scan);

#endif
