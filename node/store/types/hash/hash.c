#include "node/store/types/hash/hash.h"

#include "base/error.h"
#include "node/store/keys/journal.h"
#include "node/store/keys/journal_note.h"
#include "node/store/keys/stored_name.h"
#include "node/store/types/hash/field_times.h"
#include "node/store/types/hash/hash_form.h"
#include "node/store/types/hash/hash_small.h"
#include "node/store/types/members.h"

#define LARGE_EXPIRED_MAX 128 /* fields of a large hash in one step: some 20 microseconds */

static_assert(LARGE_EXPIRED_MAX <= FIELDS_EXPIRED_MAX, "what callers have room for");

/* ---- the large form ---- */

static void gather_field(void *context, const struct hash_field *field)
{
    struct gathering *gathering = context;
    if (gathering->result == 0) {
        gathering->result = members_put_expiring(gathering->members, field->name, field->value,
                                                 field->expire_at_ms);
    }
}

/* The large form of a small hash; NULL without memory. */
static struct members *enlarge(const struct object *object)
{
    struct gathering gathering = {.members = members_create()};
    if (gathering.members != NULL) {
        hash_scan_fields(object, 0, SIZE_MAX, gather_field, &gathering);
    }
    if (gathering.result != 0) {
        members_destroy(gathering.members);
        return NULL;
    }
    return gathering.members;
}

/* Within the limit of a hash's size. NULL is members that there was no memory for. */
static int put_field(struct members *members, const struct hash_field *field, bool *added)
{
    if (members == NULL) {
        return TORC_ENOMEM;
    }
    const size_t size = members->size + member_size(field->name, field->value);
    const struct object *old =
        size > CONTAINER_SIZE_MAX ? members_find(members, field->name) : NULL;
    if (size - (old == NULL ? 0 : member_size(field->name, object_value(old))) >
        CONTAINER_SIZE_MAX) {
        return TORC_ETOOBIG;
    }
    const size_t before = members_count(members);
    const int result =
        field->expire_at_ms == FIELD_EXPIRY_KEEP
            ? members_put(members, field->name, field->value, NULL)
            : members_put_expiring(members, field->name, field->value, field->expire_at_ms);
    *added = members_count(members) > before;
    return result;
}

static int create_large(struct keyspace *keys, struct bytes key, uint64_t hash,
                        const struct hash_field *field)
{
    bool added;
    struct members *members = members_create();
    int result = put_field(members, field, &added);
    if (result == 0) {
        result = large_put(keys, OBJECT_HASH, key, hash, 0, members);
    }
    if (result != 0) {
        members_destroy(members);
    }
    return result;
}

/* Puts a field into a small hash that it makes a large one. */
static int become_large(struct keyspace *keys, struct place place, const struct hash_field *field,
                        bool *added)
{
    struct members *members = enlarge(place_object(place));
    int result = put_field(members, field, added);
    if (result == 0) {
        result = large_replace(keys, place, members);
    }
    if (result != 0) {
        members_destroy(members);
    }
    return result;
}

static int large_set(struct keyspace *keys, const struct object *object,
                     const struct hash_field *field, bool *added)
{
    struct members *members = large_members(object);
    size_t before = members_memory(members);
    int result = put_field(members, field, added);
    keyspace_account(keys, (int64_t)members_memory(members) - (int64_t)before);
    return result;
}

static int large_set_expiry(struct keyspace *keys, const struct object *object, struct bytes name,
                            uint64_t expire_at_ms)
{
    struct members *members = large_members(object);
    size_t before = members_memory(members);
    int result = members_set_expiry(members, name, expire_at_ms);
    keyspace_account(keys, (int64_t)members_memory(members) - (int64_t)before);
    return result;
}

/* Expired fields that have left the hash. They are freed once the caller has seen their names. */
struct expired_fields {
    struct keyspace *keys;
    const struct object *object;
    uint64_t hash;
    struct object *taken[LARGE_EXPIRED_MAX];
    struct bytes names[LARGE_EXPIRED_MAX];
    size_t count;
};

static void take_expired(void *context, struct keyspace *no_keys, struct object *member)
{
    (void)no_keys;
    struct expired_fields *expired = context;
    const struct bytes name = object_key(member);
    if (keyspace_is_journaled(expired->keys)) {
        journal_hash_field(expired->keys, object_key(expired->object), expired->hash, name);
    }
    expired->names[expired->count] = name;
    expired->taken[expired->count++] = members_take(large_members(expired->object), name);
}

static size_t large_expire(struct keyspace *keys, const struct object *object, uint64_t hash,
                           uint64_t now_ms, expired_fields_visitor *visit, void *context)
{
    struct expired_fields expired = {.keys = keys, .object = object, .hash = hash};
    struct members *members = large_members(object);
    size_t before = members_memory(members);
    if (table_expired(&members->table, now_ms, LARGE_EXPIRED_MAX, take_expired, &expired) > 0) {
        visit(context, expired.names, expired.count);
    }
    for (size_t i = 0; i < expired.count; i++) {
        object_destroy(expired.taken[i]);
    }
    keyspace_account(keys, (int64_t)members_memory(members) - (int64_t)before);
    return expired.count;
}

/* ---- reading ---- */

size_t hash_count(const struct object *object)
{
    assert(object_type(object) == OBJECT_HASH);
    return object_is_outside(object) ? members_count(large_members(object))
                                     : small_run(object).count / 2;
}

static struct hash_field field_of_member(struct members *members, const struct object *member)
{
    return (struct hash_field){object_key(member), object_value(member),
                               table_expire_at_ms(&members->table, member)};
}

bool hash_find(const struct object *object, struct bytes name, struct number_scratch *scratch,
               struct hash_field *out)
{
    if (object_is_outside(object)) {
        struct members *members = large_members(object);
        const struct object *found = members_find(members, name);
        if (found != NULL) {
            *out = field_of_member(members, found);
        }
        return found != NULL;
    }
    struct packed run = small_run(object);
    struct small_field where;
    bool found = small_hash_find(&run, name, &where);
    if (found) {
        out->name = name;
        out->expire_at_ms = field_times_exist(&run) ? field_times_at(&run, where.index) : 0;
        element_read(run.data + where.value_at, scratch, &out->value);
    }
    return found;
}

bool hash_find_expiry(const struct object *object, struct bytes name, uint64_t *expire_at_ms)
{
    struct number_scratch scratch;
    struct hash_field found;
    if (!hash_find(object, name, &scratch, &found)) {
        return false;
    }
    *expire_at_ms = found.expire_at_ms;
    return true;
}

/* Visits the field of a small hash that begins at `at`. Returns where the next one begins. */
static inline const char *visit_pair(const char *at, member_visitor *visit, void *context)
{
    struct number_scratch scratch[2];
    struct bytes name, value;
    at = element_read(element_read(at, &scratch[0], &name), &scratch[1], &value);
    visit(context, name, value);
    return at;
}

uint64_t hash_scan(const struct object *object, uint64_t cursor, size_t budget,
                   member_visitor *visit, void *context)
{
    if (object_is_outside(object)) {
        return members_visit(large_members(object), cursor, budget, visit, context);
    }
    struct packed run = small_run(object);
    const char *at = run.data;
    for (uint32_t i = 0; i < run.count / 2; i++) {
        at = visit_pair(at, visit, context);
    }
    return 0;
}

struct field_scan {
    struct members *members;
    hash_field_visitor *visit;
    void *context;
};

static void scan_member(void *context, const struct object *member)
{
    const struct field_scan *scan = context;
    const struct hash_field field = field_of_member(scan->members, member);
    scan->visit(scan->context, &field);
}

uint64_t hash_scan_fields(const struct object *object, uint64_t cursor, size_t budget,
                          hash_field_visitor *visit, void *context)
{
    if (object_is_outside(object)) {
        struct field_scan scan = {large_members(object), visit, context};
        return members_scan(scan.members, cursor, budget, scan_member, &scan);
    }
    struct packed run = small_run(object);
    const char *at = run.data;
    for (uint32_t i = 0; i < run.count / 2; i++) {
        struct hash_field field = {.expire_at_ms = field_times_at(&run, i)};
        struct number_scratch scratch[2];
        at = element_read(element_read(at, &scratch[0], &field.name), &scratch[1], &field.value);
        visit(context, &field);
    }
    return 0;
}

void hash_random(const struct object *object, struct prng *prng, member_visitor *visit,
                 void *context)
{
    if (object_is_outside(object)) {
        const struct object *member = members_random(large_members(object), prng);
        visit(context, object_key(member), object_value(member));
        return;
    }
    struct packed run = small_run(object);
    run.end = field_times_offset(&run); /* the times are no element */
    run.count -= run.count % 2;
    uint32_t index = 2 * (uint32_t)prng_below(prng, run.count / 2);
    visit_pair(run.data + elements_seek(&run, index), visit, context);
}

uint64_t hash_next_expiry_ms(const struct object *object)
{
    if (object_is_outside(object)) {
        const struct table *table = &large_members(object)->table;
        return table_expiry_count(table) == 0 ? 0 : table_next_expiry_ms(table);
    }
    const struct packed run = small_run(object);
    return field_times_soonest(&run);
}

size_t hash_expired_count(const struct object *object, uint64_t now_ms)
{
    if (object_is_outside(object)) {
        return table_expired_count(&large_members(object)->table, now_ms);
    }
    const struct packed run = small_run(object);
    size_t count = 0;
    for (uint32_t i = 0; i < run.count / 2; i++) {
        count += object_expired_at(field_times_at(&run, i), now_ms);
    }
    return count;
}

/* ---- changing ---- */

/* A change of the hash of a key. */
struct change {
    struct place place;
    const struct object *object; /* before the change; NULL if the key is absent */
    bool was_timed;
};

static struct change change_of(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    const struct place place = keyspace_place(keys, key, hash);
    const struct object *object = keyspace_plain_at(keys, place);
    return (struct change){
        place, object, keys->timed_hashes > 0 && object != NULL && object_is_timed_hash(object)};
}

static struct change change_begin(struct keyspace *keys, struct bytes key, uint64_t hash,
                                  struct bytes name)
{
    keyspace_will_change(keys, key, hash);
    if (keyspace_is_journaled(keys)) {
        journal_hash_field(keys, key, hash, name);
    }
    return change_of(keys, key, hash);
}

/* Keeps the sweep informed of the hash's first expiry. */
static void note_times(struct keyspace *keys, uint64_t hash, const struct change *change)
{
    keyspace_note_field_expiry(keys, hash, change->was_timed,
                               object_next_field_expiry_ms(place_object(change->place)));
}

static int put_in_small(struct keyspace *keys, struct place place, const struct hash_field *field,
                        bool *added)
{
    const struct packed run = small_run(place_object(place));
    struct small_field where;
    *added = !small_hash_find(&run, field->name, &where);
    if (!small_hash_fits(field->name, field->value) || where.index == SMALL_HASH_FIELDS_MAX) {
        return become_large(keys, place, field, added);
    }
    return small_hash_put(keys, place, &where, field);
}

static int create(struct keyspace *keys, struct bytes key, uint64_t hash, struct hash_field field)
{
    field.expire_at_ms = field.expire_at_ms == FIELD_EXPIRY_KEEP ? 0 : field.expire_at_ms;
    return small_hash_fits(field.name, field.value)
               ? small_hash_create(keys, key, hash, 0, &field, 1)
               : create_large(keys, key, hash, &field);
}

int keyspace_hash_put(struct keyspace *keys, struct bytes key, uint64_t hash,
                      const struct hash_field *field, bool *added, struct object **out)
{
    const struct change change = change_begin(keys, key, hash, field->name);
    int result;
    if (change.object == NULL) {
        *added = true;
        result = create(keys, key, hash, *field);
    } else if (object_type(change.object) != OBJECT_HASH) {
        return TORC_ETYPE;
    } else {
        result = object_is_outside(change.object) ? large_set(keys, change.object, field, added)
                                                  : put_in_small(keys, change.place, field, added);
        if (field->expire_at_ms != FIELD_EXPIRY_KEEP &&
            (change.was_timed || field->expire_at_ms != 0)) {
            note_times(keys, hash, &change);
        }
    }
    if (result == 0 && out != NULL) {
        *out = change.object == NULL ? keyspace_find(keys, key, hash) : place_object(change.place);
    }
    return result;
}

int keyspace_hash_set_expiry(struct keyspace *keys, struct bytes key, uint64_t hash,
                             struct bytes name, uint64_t expire_at_ms)
{
    key = keyspace_stored_name(keys, key, hash);
    const struct change change = change_begin(keys, key, hash, name);
    assert(change.object != NULL);
    int result = object_is_outside(change.object)
                     ? large_set_expiry(keys, change.object, name, expire_at_ms)
                     : small_hash_set_expiry(keys, change.place, name, expire_at_ms);
    note_times(keys, hash, &change);
    return result;
}

static void removal_end(struct keyspace *keys, uint64_t hash, const struct change *change)
{
    if (change->was_timed) {
        note_times(keys, hash, change);
    }
    if (hash_count(place_object(change->place)) == 0) {
        bool deleted = keyspace_delete(keys, object_key(place_object(change->place)), hash);
        assert(deleted);
    }
}

bool keyspace_hash_remove(struct keyspace *keys, struct bytes key, uint64_t hash,
                          struct bytes field)
{
    key = keyspace_stored_name(keys, key, hash);
    keyspace_will_change(keys, key, hash);
    /* The journal copies a small hash whole. */
    const bool needs_note = keyspace_is_journaled(keys) && journal_edit(keys, key, hash) != NULL;
    const struct change change = change_of(keys, key, hash);
    assert(change.object != NULL);
    bool removed;
    if (!object_is_outside(change.object)) {
        assert(!needs_note);
        removed = small_hash_remove(keys, change.place, field);
    } else if (needs_note) {
        removed = journal_hash_take(keys, change.object, hash, field);
    } else {
        removed = large_remove_member(keys, change.object, field);
    }
    if (removed) {
        removal_end(keys, hash, &change);
    }
    return removed;
}

size_t keyspace_hash_expire(struct keyspace *keys, struct bytes key, uint64_t hash, uint64_t now_ms,
                            expired_fields_visitor *visit, void *context)
{
    /* Any name will do: the journal copies a small hash whole, and take_expired notes the rest. */
    const struct change change = change_begin(keys, key, hash, BYTES_LITERAL(""));
    assert(change.object != NULL);
    const size_t count = object_is_outside(change.object)
                             ? large_expire(keys, change.object, hash, now_ms, visit, context)
                             : small_hash_expire(keys, change.place, now_ms, visit, context);
    removal_end(keys, hash, &change);
    return count;
}
