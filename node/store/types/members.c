#include "node/store/types/members.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/store/allocate.h"
#include "node/store/container_cursor.h"
#include "node/store/keys/dump_value.h"
#include "node/store/table/compaction.h"
#include "node/store/value_type.h"

static_assert(CONTAINER_SIZE_MAX / 4 <= UINT32_MAX, "the count of the shortest members");

struct members *members_create(void)
{
    struct members *members = store_allocate(sizeof(*members));
    if (members != NULL) {
        *members = (struct members){.size = 0};
        table_init(&members->table);
    }
    return members;
}

void members_destroy(struct members *members)
{
    if (members != NULL) {
        struct freeing all = FREEING_ALL;
        (void)members_free_some(members, &all);
    }
}

bool members_free_some(struct members *members, struct freeing *freeing)
{
    if (table_free_members(&members->table, freeing)) {
        return true;
    }
    freeing_release(freeing, members);
    return false;
}

struct members *members_clone(const struct members *members)
{
    struct members *clone = members_create();
    if (clone == NULL) {
        return NULL;
    }
    if (table_clone(&clone->table, &members->table) != 0) {
        members_destroy(clone);
        return NULL;
    }
    clone->size = members->size;
    clone->largest = members->largest;
    return clone;
}

size_t members_memory(const struct members *members)
{
    return store_allocated_size(members) + members->table.memory;
}

struct object *members_find(struct members *members, struct bytes member)
{
    return place_object(table_place(&members->table, member, key_hash(member)));
}

/* A member had an expiry or not, and now has this one; 0 = none, or it is gone. */
static void note_expiry(struct members *members, uint64_t hash, bool had_expiry,
                        uint64_t expire_at_ms)
{
    table_count_expiries(&members->table, (expire_at_ms != 0) - (had_expiry ? 1 : 0));
    if (expire_at_ms != 0) {
        table_expect_expiry(&members->table, hash, expire_at_ms);
    }
}

/* Finds a member's place, with room for that expiry. 0 or TORC_ENOMEM. */
static int place_for(struct members *members, struct bytes member, uint64_t hash,
                     uint64_t expire_at_ms, struct place *out)
{
    struct table *table = &members->table;
    int result = segment_fits_expiry(table_segment(table, hash), expire_at_ms)
                     ? 0
                     : table_make_room_for_expiry(table, hash, expire_at_ms);
    *out = table_place(table, member, hash);
    return result;
}

static void set_expiry_at(struct members *members, struct place place, uint64_t hash,
                          uint64_t expire_at_ms)
{
    note_expiry(members, hash, object_expires(segment_object(place.segment, place.at)),
                expire_at_ms);
    segment_set_expiry(place.segment, place.at, expire_at_ms);
}

/* `expire_at_ms` is for a new member; one that exists keeps its expiry. */
static int put_at(struct members *members, struct place place, uint64_t hash, struct bytes member,
                  struct bytes value, uint64_t expire_at_ms, struct object **out)
{
    struct object *old = place_object(place);
    struct object *object = old;
    size_t size = packed_entry_size(value.size);
    size_t before = old == NULL ? 0 : packed_entry_size(object_value(old).size);
    struct object_draft draft = {
        .type = OBJECT_STRING,
        .encoding = ENCODING_TEXT,
        .key = member,
        .value = value,
    };
    if (old == NULL || !object_overwrite(old, &draft)) {
        object = object_create(&draft);
        if (object == NULL) {
            return TORC_ENOMEM;
        }
        if (member.size + value.size > members->largest) {
            members->largest = member.size + value.size;
        }
        if (old != NULL) {
            object_destroy(table_exchange(&members->table, place, object));
        } else {
            int result = table_insert(&members->table, hash, object, expire_at_ms);
            if (result != 0) {
                object_destroy(object);
                return result;
            }
            note_expiry(members, hash, false, expire_at_ms);
            size += packed_entry_size(member.size);
        }
    }
    members->size += size - before;
    if (out != NULL) {
        *out = object;
    }
    return 0;
}

int members_put(struct members *members, struct bytes member, struct bytes value,
                struct object **out)
{
    uint64_t hash = key_hash(member);
    return put_at(members, table_place(&members->table, member, hash), hash, member, value, 0, out);
}

int members_put_expiring(struct members *members, struct bytes member, struct bytes value,
                         uint64_t expire_at_ms)
{
    uint64_t hash = key_hash(member);
    struct place place;
    int result = place_for(members, member, hash, expire_at_ms, &place);
    if (result == 0) {
        result = put_at(members, place, hash, member, value, expire_at_ms, NULL);
    }
    if (result == 0 && place.at != SEGMENT_NOT_FOUND && place.segment->expiry_size != 0) {
        set_expiry_at(members, place, hash, expire_at_ms);
    }
    return result;
}

int members_set_expiry(struct members *members, struct bytes member, uint64_t expire_at_ms)
{
    uint64_t hash = key_hash(member);
    struct place place;
    int result = place_for(members, member, hash, expire_at_ms, &place);
    assert(place.at != SEGMENT_NOT_FOUND);
    if (result == 0) {
        set_expiry_at(members, place, hash, expire_at_ms);
    }
    return result;
}

struct object *members_take(struct members *members, struct bytes member)
{
    uint64_t hash = key_hash(member);
    struct place place = table_place(&members->table, member, hash);
    if (place.at == SEGMENT_NOT_FOUND) {
        return NULL;
    }
    struct object *object = table_remove(&members->table, place);
    members->size -= member_size(member, object_value(object));
    note_expiry(members, hash, object_expires(object), 0);
    table_give_room(&members->table, hash);
    return object;
}

bool members_remove(struct members *members, struct bytes member)
{
    struct object *object = members_take(members, member);
    if (object == NULL) {
        return false;
    }
    object_destroy(object);
    return true;
}

uint64_t members_scan(struct members *members, uint64_t cursor, size_t budget,
                      keyspace_visitor *visit, void *context)
{
    return table_scan(&members->table, cursor, budget, visit, context);
}

struct visit {
    member_visitor *visit;
    void *context;
};

static void visit_member(void *context, const struct object *object)
{
    const struct visit *visit = context;
    visit->visit(visit->context, object_key(object), object_value(object));
}

uint64_t members_visit(struct members *members, uint64_t cursor, size_t budget,
                       member_visitor *visit, void *context)
{
    struct visit each = {visit, context};
    return members_scan(members, cursor, budget, visit_member, &each);
}

struct object *members_random(struct members *members, struct prng *prng)
{
    return table_random(&members->table, prng);
}

void members_gather(void *context, struct bytes member, struct bytes value)
{
    struct gathering *gathering = context;
    if (gathering->result == 0) {
        gathering->result = members_put(gathering->members, member, value, NULL);
    }
}

static int read_all(struct reader *payload, enum member_form form, struct members *members)
{
    static const size_t size_min[] = {[MEMBER_ALONE] = 1,
                                      [MEMBER_WITH_VALUE] = 2,
                                      [MEMBER_WITH_VALUE_AND_EXPIRY] = 2 + sizeof(uint64_t)};
    uint32_t count = read_u32(payload);
    if (count * size_min[form] > reader_left(payload)) {
        return TORC_ECORRUPT;
    }
    int result = table_reserve(&members->table, count);
    for (uint32_t i = 0; i < count && result == 0 && !payload->failed; i++) {
        struct bytes member = dump_read_value(payload);
        struct bytes value = form != MEMBER_ALONE ? dump_read_value(payload) : (struct bytes){0};
        uint64_t expire_at_ms =
            form == MEMBER_WITH_VALUE_AND_EXPIRY ? dump_read_expiry(payload) : 0;
        result = members_put_expiring(members, member, value, expire_at_ms);
    }
    if (result != 0) {
        return result;
    }
    /* Fewer than were announced: one was there twice. */
    bool valid =
        count > 0 && members_count(members) == count && members->size <= CONTAINER_SIZE_MAX;
    return valid ? reader_finish(payload) : TORC_ECORRUPT;
}

int members_read(struct reader *payload, enum member_form form, struct members **out)
{
    struct members *members = members_create();
    if (members == NULL) {
        return TORC_ENOMEM;
    }
    int result = read_all(payload, form, members);
    if (result != 0) {
        members_destroy(members);
        return result;
    }
    *out = members;
    return 0;
}

static size_t outside_memory(const void *outside)
{
    return members_memory(outside);
}

static size_t outside_largest(const void *outside)
{
    return ((const struct members *)outside)->largest;
}

static void *outside_clone(const void *outside)
{
    return members_clone(outside);
}

static bool outside_free_some(void *outside, struct freeing *freeing)
{
    return members_free_some(outside, freeing);
}

/* At most one segment. The cursor's position is a hash. */
static bool outside_compact_next(void *outside, struct container_cursor *cursor,
                                 struct compaction *compaction)
{
    struct members *members = outside;
    struct segment *segment =
        compaction_move_segment(compaction, &members->table, cursor->position);
    cursor->position = compaction_move_objects(compaction, segment, cursor->position);
    return cursor->position != 0;
}

const struct container_type members_container = {
    .memory = outside_memory,
    .largest = outside_largest,
    .clone = outside_clone,
    .free_some = outside_free_some,
    .compact_next = outside_compact_next,
};
