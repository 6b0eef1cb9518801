/* The table of functions for sorted sets: see value_type.h. */
#include "base/error.h"
#include "base/limits.h"
#include "node/store/keys/digest.h"
#include "node/store/keys/dump_value.h"
#include "node/store/keys/journal_note.h"
#include "node/store/keys/piece.h"
#include "node/store/keys/stored_name.h"
#include "node/store/types/zset/zset_form.h"
#include "node/store/types/zset/zset_run.h"
#include "node/store/value_type.h"

#include <endian.h>
#include <math.h>

/* ---- dumps ---- */

static void zset_dump(const struct object *zset, struct buf *out)
{
    struct zset_cursor cursor;
    struct zset_entry entry;
    write_u32(out, (uint32_t)zset_count(zset));
    zset_cursor_init(&cursor, zset, 0, false);
    while (zset_next(&cursor, &entry)) {
        uint64_t score;
        memcpy(&score, &entry.score, sizeof(score));
        write_u64(out, score);
        dump_write_value(out, entry.member);
    }
}

/* The member is borrowed from the payload, which fails if there is none. */
static struct zset_entry read_entry(struct reader *payload)
{
    struct zset_entry entry;
    uint64_t score = read_u64(payload);
    memcpy(&entry.score, &score, sizeof(score));
    entry.member = dump_read_value(payload);
    if (isnan(entry.score)) {
        payload->failed = true;
    }
    return entry;
}

/* Walks through all entries, which have to stand in their order; *longest is the size of the
 * longest member. 0 or TORC_ECORRUPT. */
static int check_entries(struct reader payload, uint32_t count, size_t *longest)
{
    struct zset_entry before = {{NULL, 0}, 0};
    size_t size = 0;
    *longest = 0;
    if (count == 0) {
        return TORC_ECORRUPT;
    }
    for (uint32_t i = 0; i < count && !payload.failed; i++) {
        struct zset_entry entry = read_entry(&payload);
        struct zset_bound bound = {.kind = ZSET_BOUND_ENTRY, .entry = entry};
        if (i > 0 && !zset_lies_before(before, &bound)) {
            return TORC_ECORRUPT;
        }
        before = entry;
        size += zset_entry_size(entry.member);
        *longest = entry.member.size > *longest ? entry.member.size : *longest;
    }
    int result = reader_finish(&payload);
    return result == 0 && size > CONTAINER_SIZE_MAX ? TORC_ECORRUPT : result;
}

static int restore_small(struct keyspace *keys, struct bytes key, uint64_t hash,
                         struct reader *payload, uint32_t count, uint64_t expire_at_ms)
{
    char data[ZSET_RUN_SIZE_MAX];
    struct packed run = {.data = data, .capacity = sizeof(data)};
    struct seen_members seen = {0};
    for (uint32_t i = 0; i < count; i++) {
        struct zset_entry entry = read_entry(payload);
        struct zset_spot spot;
        if (seen_members_add(&seen, entry.member) && zset_run_find(&run, entry.member, &spot)) {
            return TORC_ECORRUPT;
        }
        run.end = (uint32_t)(zset_pair_write(data + run.end, entry) - data);
        run.count++;
    }
    return zset_put_small(keys, key, hash, expire_at_ms, &run);
}

static int restore_large(struct keyspace *keys, struct bytes key, uint64_t hash,
                         struct reader *payload, uint32_t count, uint64_t expire_at_ms)
{
    struct zset_large *set = zset_large_create();
    if (set == NULL) {
        return TORC_ENOMEM;
    }
    int result = table_reserve(&set->table, count);
    for (uint32_t i = 0; i < count && result == 0; i++) {
        struct zset_entry entry = read_entry(payload);
        result = zset_large_find(set, entry.member) != NULL ? TORC_ECORRUPT
                                                            : zset_large_append(set, entry);
    }
    if (result == 0) {
        result = large_put(keys, OBJECT_ZSET, key, hash, expire_at_ms, set);
    }
    if (result != 0) {
        zset_large_destroy(set);
    }
    return result;
}

static int zset_restore(struct keyspace *keys, struct bytes key, uint64_t hash,
                        struct reader *payload, uint64_t expire_at_ms)
{
    size_t longest;
    uint32_t count = read_u32(payload);
    int result = check_entries(*payload, count, &longest);
    if (result != 0) {
        return result;
    }
    bool small = count <= SMALL_MEMBERS_MAX && longest <= SMALL_MEMBER_SIZE_MAX;
    return small ? restore_small(keys, key, hash, payload, count, expire_at_ms)
                 : restore_large(keys, key, hash, payload, count, expire_at_ms);
}

/* ---- pieces ---- */

static void write_scored(void *context, struct bytes member, struct bytes held)
{
    double score = zset_held_score(held);
    uint64_t bits;
    memcpy(&bits, &score, sizeof(bits));
    write_bytes32(context, member);
    write_u64(context, bits);
}

static uint64_t zset_piece(const struct object *object, uint64_t cursor, size_t budget,
                           struct buf *out)
{
    return zset_scan(object, cursor, object_elements_within(object, budget), write_scored, out);
}

static int add_to_zset(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *piece)
{
    int result = TORC_OK;
    for (bool exists = false; reader_left(piece) > 0 && !piece->failed && result == TORC_OK;
         exists = true) {
        const struct bytes name = exists ? keyspace_stored_name(keys, key, hash) : key;
        struct zset_entry entry = {.member = read_bytes32(piece, OBJECT_SIZE_MAX)};
        struct zset_change change = {.entries = &entry, .count = 1};
        uint64_t bits = read_u64(piece);
        memcpy(&entry.score, &bits, sizeof(entry.score));
        if (isnan(entry.score)) {
            piece->failed = true;
        }
        result = piece->failed ? TORC_OK : keyspace_zset_add(keys, name, hash, &change, NULL);
    }
    return result;
}

static const struct piece_effects piece_effects = {
    .forwarded = (const char *const[]){"zadd", "zincrby", "zrem", "zremrangebyscore",
                                       "zremrangebylex", NULL},
};

/* ---- digests ---- */

/* A score counts as it is, not as it is held. */
static void digest_scored(void *context, struct bytes member, struct bytes held)
{
    double score = zset_held_score(held);
    uint64_t bits;
    memcpy(&bits, &score, sizeof(bits));
    bits = htole64(bits);
    digest_add_member(context, member, (struct bytes){(const char *)&bits, sizeof(bits)}, 0);
}

static uint64_t digest_some(const struct object *object, uint64_t cursor, size_t budget,
                            struct digest_part *part)
{
    return zset_scan(object, cursor, budget, digest_scored, part);
}

static void zset_digest(const struct object *object, struct digest_part *part)
{
    digest_add_members(object, part, digest_some);
}

/* ---- undoing ---- */

enum undo_step {
    UNDO_ADD, /* the member `data` with `score` */
    UNDO_REMOVE,
};

void journal_zset_add(struct keyspace *keys, struct bytes key, uint64_t hash,
                      const struct zset_change *change)
{
    const struct object *zset = journal_edit(keys, key, hash);
    for (size_t i = 0; zset != NULL && i < change->count; i++) {
        double score = 0;
        struct bytes member = change->entries[i].member;
        bool present = zset_score(zset, member, &score);
        journal_add_note(keys, OBJECT_ZSET, present ? UNDO_ADD : UNDO_REMOVE, key, hash, member,
                         NOTE_NOTHING)
            ->score = score;
    }
}

void journal_zset_remove(struct keyspace *keys, struct bytes key, uint64_t hash, size_t rank,
                         size_t count)
{
    const struct object *zset = journal_edit(keys, key, hash);
    if (zset == NULL || count == zset_count(zset)) {
        return; /* all of it: the set is deleted */
    }
    struct zset_cursor cursor;
    struct zset_entry entry;
    zset_cursor_init(&cursor, zset, rank, false);
    for (size_t i = 0; i < count && zset_next(&cursor, &entry); i++) {
        journal_add_note(keys, OBJECT_ZSET, UNDO_ADD, key, hash, entry.member, NOTE_NOTHING)
            ->score = entry.score;
    }
}

static void zset_undo(struct keyspace *keys, struct note *note)
{
    if (note->step == UNDO_REMOVE) {
        (void)keyspace_zset_remove(keys, note_key(note), note->hash, note_data(note));
        return;
    }
    const struct zset_entry entry = {.member = note_data(note), .score = note->score};
    struct zset_change change = {.entries = &entry, .count = 1};
    journal_check(keyspace_zset_add(keys, note_key(note), note->hash, &change, NULL));
}

/* ---- the table ---- */

static const char *encoding_name(const struct object *object)
{
    return object_is_outside(object) ? "skiplist" : "listpack";
}

static size_t outside_memory(const void *outside)
{
    return zset_large_memory(outside);
}

static size_t outside_largest(const void *outside)
{
    return ((const struct zset_large *)outside)->largest;
}

static void *outside_clone(const void *outside)
{
    return zset_large_clone(outside);
}

static bool outside_free_some(void *outside, struct freeing *freeing)
{
    return zset_large_free_some(outside, freeing);
}

static bool outside_compact_next(void *outside, struct container_cursor *cursor,
                                 struct compaction *compaction)
{
    return zset_large_compact_next(outside, cursor, compaction);
}

static const struct container_type container = {
    .memory = outside_memory,
    .largest = outside_largest,
    .clone = outside_clone,
    .free_some = outside_free_some,
    .compact_next = outside_compact_next,
};

const struct value_type zset_value_type = {
    .name = "zset",
    .encoding_name = encoding_name,
    .count = zset_count,
    .scan = zset_scan,
    .container = &container,
    .format = {zset_dump, zset_restore, zset_piece, add_to_zset},
    .piece_effects = &piece_effects,
    .rdb = &zset_rdb_format,
    .digest = zset_digest,
    .undo = zset_undo,
};
