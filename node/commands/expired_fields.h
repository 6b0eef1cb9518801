/*
 * How commands treat the expired fields of a hash. Only the primary removes them, with the effect
 * "torc.hexpired key field ...". call_find removes a bounded number, and none at a replica or of a
 * big hash that an export has yet to save. So a handler may still meet some: it removes those that
 * it is about to change, and skips the others.
 */
#ifndef TORC_NODE_COMMANDS_EXPIRED_FIELDS_H
#define TORC_NODE_COMMANDS_EXPIRED_FIELDS_H

#include "node/commands/call.h"
#include "node/store/types/hash/hash.h"

/* One step of keyspace_hash_expire, with its effect and events. `key` must not lie in the hash.
 * Returns the hash; NULL if it has lost its last field. For a stream, this forgets expired messages
 * of its producers instead. */
struct object *expired_fields_remove(struct call *call, struct bytes key, uint64_t hash);

/* The arguments that name fields: `count` of them, `step` apart, from `first` on. */
struct field_arguments {
    size_t first, count, step;
};
static inline const struct bytes *field_argument(const struct call *call,
                                                 struct field_arguments fields, size_t index)
{
    return &call->argv[fields.first + index * fields.step];
}

/* Removes those of the named fields that have expired. `object` is the hash of the first key, or
 * NULL. Returns it as it is afterwards. */
struct object *expired_fields_remove_named(struct call *call, struct object *object,
                                           struct field_arguments fields);

/* Finds a field to read. False if the hash is NULL, or if the field is absent or has expired. See
 * hash_find for `scratch`. */
static inline bool find_live_field(const struct call *call, const struct object *object,
                                   struct bytes name, struct number_scratch *scratch,
                                   struct hash_field *out)
{
    return object != NULL && hash_find(object, name, scratch, out) &&
           !call_has_expired(call, out->expire_at_ms);
}

/* The same for a caller that needs no value. */
static inline bool has_live_field(const struct call *call, const struct object *object,
                                  struct bytes name)
{
    uint64_t expire_at_ms;
    return object != NULL && hash_find_expiry(object, name, &expire_at_ms) &&
           !call_has_expired(call, expire_at_ms);
}

#endif
