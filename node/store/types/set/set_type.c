/* The table of functions for sets: see value_type.h. */
#include "base/error.h"
#include "node/store/keys/digest.h"
#include "node/store/keys/dump_value.h"
#include "node/store/keys/journal_note.h"
#include "node/store/keys/piece.h"
#include "node/store/keys/stored_name.h"
#include "node/store/types/set/set.h"
#include "node/store/types/set/set_form.h"
#include "node/store/types/small.h"
#include "node/store/value_type.h"

/* ---- dumps ---- */

static void dump_member(void *context, struct bytes member, struct bytes value)
{
    (void)value;
    dump_write_value(context, member);
}

static void set_dump(const struct object *object, struct buf *out)
{
    write_u32(out, (uint32_t)set_count(object));
    set_scan(object, 0, SIZE_MAX, dump_member, out);
}

static bool has_member(const struct few_members *few, struct bytes member)
{
    for (uint32_t i = 0; i < few->count; i++) {
        if (bytes_equal(few->items[i], member)) {
            return true;
        }
    }
    return false;
}

/* False: the payload is invalid, or has too many members. */
static bool read_few(struct reader payload, struct few_members *few)
{
    const uint32_t count = read_u32(&payload);
    if (count == 0 || count > SET_INTEGERS_MAX) {
        return false;
    }
    struct seen_members seen = {0};
    for (few->count = 0; few->count < count; few->count++) {
        const struct bytes member = dump_read_value(&payload);
        if (payload.failed || (seen_members_add(&seen, member) && has_member(few, member))) {
            return false;
        }
        few->items[few->count] = member;
    }
    return reader_finish(&payload) == TORC_OK;
}

static int set_restore(struct keyspace *keys, struct bytes key, uint64_t hash,
                       struct reader *payload, uint64_t expire_at_ms)
{
    struct few_members few;
    int result = read_few(*payload, &few) ? set_put_small(keys, key, hash, expire_at_ms, &few)
                                          : TORC_ETOOBIG;
    if (result != TORC_ETOOBIG) {
        return result;
    }
    struct members *members;
    result = members_read(payload, MEMBER_ALONE, &members);
    if (result != 0) {
        return result;
    }
    result = large_put(keys, OBJECT_SET, key, hash, expire_at_ms, members);
    if (result != 0) {
        members_destroy(members);
    }
    return result;
}

/* ---- pieces ---- */

static void write_member(void *context, struct bytes member, struct bytes value)
{
    (void)value;
    write_bytes32(context, member);
}

static uint64_t set_piece(const struct object *object, uint64_t cursor, size_t budget,
                          struct buf *out)
{
    return set_scan(object, cursor, object_elements_within(object, budget), write_member, out);
}

static int add_to_set(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *piece)
{
    int result = TORC_OK;
    for (bool exists = false; reader_left(piece) > 0 && !piece->failed && result == TORC_OK;
         exists = true) {
        const struct bytes name = exists ? keyspace_stored_name(keys, key, hash) : key;
        bool added;
        struct bytes member = read_bytes32(piece, OBJECT_SIZE_MAX);
        result = piece->failed ? TORC_OK : keyspace_set_add(keys, name, hash, member, &added, NULL);
    }
    return result;
}

static const struct piece_effects piece_effects = {
    .forwarded = (const char *const[]){"sadd", "srem", NULL},
};

/* ---- digests ---- */

static void digest_member(void *context, struct bytes member, struct bytes value)
{
    digest_add_member(context, member, value, 0);
}

static uint64_t digest_some(const struct object *object, uint64_t cursor, size_t budget,
                            struct digest_part *part)
{
    return set_scan(object, cursor, budget, digest_member, part);
}

static void set_digest(const struct object *object, struct digest_part *part)
{
    digest_add_members(object, part, digest_some);
}

/* ---- undoing ---- */

enum undo_step {
    UNDO_ADD, /* the member `data` */
    UNDO_REMOVE,
};

void journal_set_member(struct keyspace *keys, struct bytes key, uint64_t hash, struct bytes member)
{
    const struct object *set = journal_edit(keys, key, hash);
    if (set != NULL && object_type(set) == OBJECT_SET) {
        enum undo_step step = set_has(set, member) ? UNDO_ADD : UNDO_REMOVE;
        (void)journal_add_note(keys, OBJECT_SET, step, key, hash, member, NOTE_NOTHING);
    }
}

static void set_undo(struct keyspace *keys, struct note *note)
{
    if (note->step == UNDO_REMOVE) {
        (void)keyspace_set_remove(keys, note_key(note), note->hash, note_data(note));
        return;
    }
    bool added;
    journal_check(
        keyspace_set_add(keys, note_key(note), note->hash, note_data(note), &added, NULL));
}

/* ---- the table ---- */

static const char *encoding_name(const struct object *object)
{
    return set_is_integers(object)     ? "intset"
           : object_is_outside(object) ? "hashtable"
                                       : "listpack";
}

const struct value_type set_value_type = {
    .name = "set",
    .encoding_name = encoding_name,
    .count = set_count,
    .scan = set_scan,
    .container = &members_container,
    .format = {set_dump, set_restore, set_piece, add_to_set},
    .piece_effects = &piece_effects,
    .rdb = &set_rdb_format,
    .digest = set_digest,
    .undo = set_undo,
};
