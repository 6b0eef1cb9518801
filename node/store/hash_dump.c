/* The portable form of a hash. Normative: docs/protocol.md. */
#include "base/error.h"
#include "node/store/dump_value.h"
#include "node/store/hash.h"
#include "node/store/hash_form.h"
#include "node/store/hash_small.h"
#include "node/store/members.h"

static void dump_pair(void *context, struct bytes field, struct bytes value)
{
    struct buf *out = context;
    dump_write_value(out, field);
    dump_write_value(out, value);
}

static void dump_timed_field(void *context, const struct hash_field *field)
{
    dump_pair(context, field->name, field->value);
    write_u64(context, field->expire_at_ms);
}

void hash_dump(const struct object *object, struct buf *out)
{
    write_u32(out, (uint32_t)hash_count(object));
    if (object_is_timed_hash(object)) {
        hash_scan_fields(object, 0, SIZE_MAX, dump_timed_field, out);
    } else {
        hash_scan(object, 0, SIZE_MAX, dump_pair, out);
    }
}

struct fit {
    bool small;
};

static void note_fit(void *context, struct bytes field, struct bytes value)
{
    struct fit *fit = context;
    fit->small = fit->small && small_hash_fits(field, value);
}

static bool fits_small(struct members *members)
{
    struct fit fit = {members_count(members) <= SMALL_HASH_FIELDS_MAX};
    if (fit.small) {
        members_visit(members, 0, SIZE_MAX, note_fit, &fit);
    }
    return fit.small;
}

/* The payload is valid, and its fields fit the small form. */
static int restore_small(struct keyspace *keys, struct bytes key, uint64_t hash,
                         struct reader payload, bool timed, uint64_t expire_at_ms)
{
    struct hash_field fields[SMALL_HASH_FIELDS_MAX];
    const uint32_t count = read_u32(&payload);
    assert(count > 0);
    for (uint32_t i = 0; i < count; i++) {
        fields[i].name = dump_read_value(&payload);
        fields[i].value = dump_read_value(&payload);
        fields[i].expire_at_ms = timed ? dump_read_expiry(&payload) : 0;
    }
    return small_hash_create(keys, key, hash, expire_at_ms, fields, count);
}

int hash_restore(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *payload,
                 bool timed, uint64_t expire_at_ms)
{
    struct members *members;
    struct reader again = *payload;
    int result =
        members_read(payload, timed ? MEMBER_WITH_VALUE_AND_EXPIRY : MEMBER_WITH_VALUE, &members);
    if (result != 0) {
        return result;
    }
    bool small = fits_small(members);
    result = small ? restore_small(keys, key, hash, again, timed, expire_at_ms)
                   : large_put(keys, OBJECT_HASH, key, hash, expire_at_ms, members);
    if (small || result != 0) {
        members_destroy(members);
    }
    return result;
}
