/*
 * The hash table in which a large hash or set keeps its members, outside its object. Members are
 * unique byte strings, and each has a value: the field's value in a hash, and none in a set. A
 * member and its value are one object in a table, just as a key of the keyspace and its string are.
 * Internal to the store. The caller holds the slot's lock, and accounts for members_memory, which
 * may change even when a function fails.
 *
 *      members ── table ──► object { header | member | value }
 *
 * Members are in the order of their hashes, whatever was added and removed before. Only if two
 * hashes agree in some twenty bits, their order may vary.
 */
#ifndef TORC_NODE_STORE_TYPES_MEMBERS_H
#define TORC_NODE_STORE_TYPES_MEMBERS_H

#include "base/codec.h"
#include "node/store/table/table.h"
#include "node/store/types/packed.h"

struct members {
    struct table table;
    size_t size;    /* bytes that all members and values would take in a packed run */
    size_t largest; /* see struct container_type */
};

/* The `container` of the types whose large form is a struct members: see value_type.h. */
extern const struct container_type members_container;

/* Creates an empty one. NULL if there is no memory. */
struct members *members_create(void);
void members_destroy(struct members *members);                            /* NULL is allowed */
bool members_free_some(struct members *members, struct freeing *freeing); /* see freeing.h */
struct members *members_clone(const struct members *members);             /* NULL without memory */

static inline size_t members_count(const struct members *members)
{
    return table_count(&members->table);
}

/* Bytes allocated, with this struct. In constant time. */
size_t members_memory(const struct members *members);

/* How much a member adds to `size`. */
static inline size_t member_size(struct bytes member, struct bytes value)
{
    return packed_entry_size(member.size) + packed_entry_size(value.size);
}

/* Finds a member: object_key of the result is the member, object_value its value. NULL if it is
 * absent. Borrowed until this member is put or removed; changes of other members do not move it. */
struct object *members_find(struct members *members, struct bytes member);
/* Adds a member, or gives an existing one another value, in place if the size is the same. The
 * value may lie in the member's own object. *out may be NULL. 0 or TORC_ENOMEM (the members are
 * unchanged). */
int members_put(struct members *members, struct bytes member, struct bytes value,
                struct object **out) TORC_MUST_USE;
/* The same, and sets when the member expires; 0 = never. members_put leaves that as it is. */
int members_put_expiring(struct members *members, struct bytes member, struct bytes value,
                         uint64_t expire_at_ms) TORC_MUST_USE;
/* The member must exist. 0, or TORC_ENOMEM, but not if it removes the expiry. */
int members_set_expiry(struct members *members, struct bytes member,
                       uint64_t expire_at_ms) TORC_MUST_USE;
/* Removes a member, and returns its object, which the caller destroys. NULL if it is absent. */
struct object *members_take(struct members *members, struct bytes member);
/* False if the member is absent. `member` may lie in the object itself. */
bool members_remove(struct members *members, struct bytes member);

/* As keyspace_scan: from cursor 0 until it returns 0. The visitor must not change the members. */
uint64_t members_scan(struct members *members, uint64_t cursor, size_t budget,
                      keyspace_visitor *visit, void *context);
/* The same, but the visitor gets members and values. */
uint64_t members_visit(struct members *members, uint64_t cursor, size_t budget,
                       member_visitor *visit, void *context);
/* A random member; all are equally likely. NULL if there are none. */
struct object *members_random(struct members *members, struct prng *prng);

/* A member_visitor, whose context is a struct gathering. It adds what it visits to `members`, until
 * that fails. */
struct gathering {
    struct members *members;
    int result; /* 0 or TORC_ENOMEM */
};
void members_gather(void *context, struct bytes member, struct bytes value);

/* What follows each member in a dump. */
enum member_form { MEMBER_ALONE, MEMBER_WITH_VALUE, MEMBER_WITH_VALUE_AND_EXPIRY };
/* Creates members from the payload of a dump, which it reads to its end: the count, then the
 * members. 0, TORC_ECORRUPT, TORC_ENOMEM. */
int members_read(struct reader *payload, enum member_form form, struct members **out) TORC_MUST_USE;

#endif
