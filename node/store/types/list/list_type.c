/* The table of functions for lists: see value_type.h. */
#include "base/error.h"
#include "node/resp/number.h"
#include "node/store/container_cursor.h"
#include "node/store/keys/digest.h"
#include "node/store/keys/dump_value.h"
#include "node/store/keys/journal_note.h"
#include "node/store/keys/stored_name.h"
#include "node/store/table/compaction.h"
#include "node/store/types/list/list_form.h"
#include "node/store/value_type.h"

/* ---- dumps ---- */

static void list_dump(const struct object *list, struct buf *out)
{
    struct list_cursor cursor;
    struct number_scratch scratch;
    struct bytes value;
    write_u32(out, (uint32_t)list_count(list));
    list_cursor_init(&cursor, list, 0, LIST_TAIL);
    while (list_next(&cursor, &scratch, &value)) {
        dump_write_value(out, value);
    }
}

void list_dump_values(const struct bytes *values, size_t count, struct buf *out)
{
    const size_t begin = buf_size(out);
    dump_begin(out, OBJECT_LIST);
    write_u32(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        dump_write_value(out, values[i]);
    }
    dump_seal(out, begin);
}

/* Walks through all values. *size is what they take in a run, or at least more than a small list
 * holds. 0 or TORC_ECORRUPT. */
static int measure(struct reader payload, uint32_t count, size_t *size)
{
    size_t text_size = 0;
    *size = 0;
    if (count == 0) {
        return TORC_ECORRUPT;
    }
    for (uint32_t i = 0; i < count && !payload.failed; i++) {
        const struct bytes text = dump_read_value(&payload);
        text_size += packed_entry_size(text.size);
        if (*size <= LIST_SMALL_SIZE_MAX) {
            const struct element value = element_of(text);
            *size += element_size(&value);
        }
    }
    int result = reader_finish(&payload);
    return result == 0 && text_size > CONTAINER_SIZE_MAX ? TORC_ECORRUPT : result;
}

static int restore_large(struct keyspace *keys, struct bytes key, uint64_t hash,
                         struct reader *payload, uint32_t count, uint64_t expire_at_ms)
{
    struct chunks *chunks = chunks_create();
    if (chunks == NULL) {
        return TORC_ENOMEM;
    }
    int result = 0;
    for (uint32_t i = 0; i < count && result == 0; i++) {
        const struct element value = element_of(dump_read_value(payload));
        result = chunks_insert(chunks, i, &value);
    }
    if (result == 0) {
        result = large_put(keys, OBJECT_LIST, key, hash, expire_at_ms, chunks);
    }
    if (result != 0) {
        chunks_destroy(chunks);
    }
    return result;
}

static int list_restore(struct keyspace *keys, struct bytes key, uint64_t hash,
                        struct reader *payload, uint64_t expire_at_ms)
{
    size_t size;
    uint32_t count = read_u32(payload);
    int result = measure(*payload, count, &size);
    if (result != 0) {
        return result;
    }
    if (size > LIST_SMALL_SIZE_MAX) {
        return restore_large(keys, key, hash, payload, count, expire_at_ms);
    }
    char *run;
    result = small_put(keys, OBJECT_LIST, key, hash, expire_at_ms, count, size, &run);
    for (uint32_t i = 0; i < count && result == 0; i++) {
        const struct element value = element_of(dump_read_value(payload));
        run = element_write(run, &value);
    }
    return result;
}

/* ---- pieces ---- */

static uint64_t list_piece(const struct object *object, uint64_t cursor, size_t budget,
                           struct buf *out)
{
    struct list_cursor walk;
    struct number_scratch scratch;
    struct bytes value;
    size_t before = buf_size(out);
    list_cursor_init(&walk, object, (size_t)cursor, LIST_TAIL);
    while (buf_size(out) - before < budget && list_next(&walk, &scratch, &value)) {
        write_bytes32(out, value);
        cursor++;
    }
    return cursor < list_count(object) ? cursor : 0;
}

static int add_to_list(struct keyspace *keys, struct bytes key, uint64_t hash, struct reader *piece)
{
    int result = TORC_OK;
    for (bool exists = false; reader_left(piece) > 0 && !piece->failed && result == TORC_OK;
         exists = true) {
        const struct bytes name = exists ? keyspace_stored_name(keys, key, hash) : key;
        struct bytes value = read_bytes32(piece, OBJECT_SIZE_MAX);
        result = piece->failed ? TORC_OK
                               : keyspace_list_push(keys, name, hash, LIST_TAIL, &value, 1, NULL);
    }
    return result;
}

/* How many values a pop removes: argv[2], or one. */
static uint64_t pop_count(const struct bytes *argv, size_t argc)
{
    uint64_t count = 1;
    if (argc > 2 && !parse_uint64(argv[2], &count)) {
        return UINT64_MAX;
    }
    return count;
}

/* The cursor is the number of values that were sent, from the head on. */
static enum piece_effect list_effect(const struct object *list, const struct bytes *argv,
                                     size_t argc, uint64_t *cursor)
{
    if (bytes_equal_nocase(argv[0], "rpush") || bytes_equal_nocase(argv[0], "rpushx")) {
        return PIECE_EFFECT_SKIP; /* the tail is still to be sent */
    }
    if (bytes_equal_nocase(argv[0], "lpush") || bytes_equal_nocase(argv[0], "lpushx")) {
        *cursor += argc - 2;
        return PIECE_EFFECT_FORWARD;
    }
    if (bytes_equal_nocase(argv[0], "lpop") && pop_count(argv, argc) < *cursor) {
        *cursor -= pop_count(argv, argc);
        return PIECE_EFFECT_FORWARD;
    }
    if (bytes_equal_nocase(argv[0], "rpop") && list_count(list) > *cursor) {
        return PIECE_EFFECT_SKIP;
    }
    uint64_t index = 0;
    if (bytes_equal_nocase(argv[0], "lset") && argc == 4 && parse_uint64(argv[2], &index)) {
        return index < *cursor ? PIECE_EFFECT_FORWARD : PIECE_EFFECT_SKIP;
    }
    return PIECE_EFFECT_RESTART;
}

static const struct piece_effects piece_effects = {
    .judge = list_effect,
};

/* ---- digests ---- */

/* Each value is the seed of the next: their order counts. */
static void list_digest(const struct object *object, struct digest_part *part)
{
    struct list_cursor cursor;
    struct number_scratch scratch;
    struct bytes value;
    uint64_t at = part->from;
    list_cursor_init(&cursor, object, (size_t)at, LIST_TAIL);
    while (digest_part_has(part, at) && list_next(&cursor, &scratch, &value)) {
        part->digest = digest_bytes(value, part->digest);
        at++;
    }
}

/* ---- undoing ---- */

enum undo_step {
    UNDO_REMOVE,  /* `number` values from `from` on */
    UNDO_INSERT,  /* `data` at `from` */
    UNDO_REPLACE, /* that at `from` by `data` */
};

static struct note *note_list(struct keyspace *keys, enum undo_step step, struct bytes key,
                              uint64_t hash, size_t from, struct bytes value)
{
    struct note *note = journal_add_note(keys, OBJECT_LIST, step, key, hash, value, NOTE_NOTHING);
    note->from = from;
    note->number = 1;
    return note;
}

bool journal_list_insert(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                         size_t count)
{
    if (journal_edit(keys, key, hash) == NULL) {
        return false;
    }
    note_list(keys, UNDO_REMOVE, key, hash, index, NOTE_NOTHING)->number = count;
    return true;
}

void journal_list_replace(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index)
{
    const struct object *list = journal_edit(keys, key, hash);
    if (list != NULL) {
        struct list_cursor cursor;
        struct number_scratch scratch;
        struct bytes value = NOTE_NOTHING;
        list_cursor_init(&cursor, list, index, LIST_TAIL);
        if (list_next(&cursor, &scratch, &value)) {
            note_list(keys, UNDO_REPLACE, key, hash, index, value);
        }
    }
}

void journal_list_remove(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                         size_t count)
{
    const struct object *list = journal_edit(keys, key, hash);
    if (list == NULL || count == list_count(list)) {
        return; /* all of it: the list is deleted */
    }
    struct list_cursor cursor;
    struct number_scratch scratch;
    struct bytes value;
    list_cursor_init(&cursor, list, index, LIST_TAIL);
    for (size_t i = 0; i < count && list_next(&cursor, &scratch, &value); i++) {
        /* The last note is undone first: each value goes in front of those that were behind it. */
        note_list(keys, UNDO_INSERT, key, hash, index, value);
    }
}

void journal_list_remove_equal(struct keyspace *keys, struct bytes key, uint64_t hash,
                               struct bytes value, enum list_end from, size_t limit)
{
    const struct object *list = journal_edit(keys, key, hash);
    if (list == NULL) {
        return;
    }
    const size_t count = list_count(list);
    const bool up = from == LIST_HEAD;
    struct list_cursor cursor;
    list_cursor_init(&cursor, list, up ? 0 : count - 1, up ? LIST_TAIL : LIST_HEAD);
    size_t passed = 0;
    for (size_t found = 0; found < limit && list_find(&cursor, value, count, &passed); found++) {
        /* Where it belongs once all that are noted later are back: from the head those behind it,
         * from the tail those in front of it. */
        size_t index = up ? passed - 1 - found : count - passed;
        note_list(keys, UNDO_INSERT, key, hash, index, value);
    }
}

static void list_undo(struct keyspace *keys, struct note *note)
{
    const struct bytes key = note_key(note);
    switch ((enum undo_step)note->step) {
    case UNDO_REMOVE: keyspace_list_remove(keys, key, note->hash, note->from, note->number); break;
    case UNDO_INSERT:
        journal_check(keyspace_list_insert(keys, key, note->hash, note->from, note_data(note)));
        break;
    case UNDO_REPLACE:
        journal_check(keyspace_list_replace(keys, key, note->hash, note->from, note_data(note)));
        break;
    }
}

/* ---- the table ---- */

static const char *encoding_name(const struct object *object)
{
    return object_is_outside(object) ? "quicklist" : "listpack";
}

static size_t saved_by_numbers(const struct object *list)
{
    if (!object_is_outside(list)) {
        const struct packed run = small_run(list);
        return elements_saved(run.data + run.start, run.data + run.end);
    }
    const struct chunks *chunks = object_outside(list);
    return chunks->text_size > chunks->size ? chunks->text_size - chunks->size : 0;
}

static size_t saved_by_numbers_max(const struct object *list)
{
    if (object_is_outside(list)) {
        return saved_by_numbers(list);
    }
    const struct packed run = small_run(list);
    return elements_saved_max(run.count, run.capacity);
}

static size_t outside_memory(const void *outside)
{
    return ((const struct chunks *)outside)->memory;
}

static size_t outside_largest(const void *outside)
{
    return ((const struct chunks *)outside)->largest;
}

static void *outside_clone(const void *outside)
{
    return chunks_clone(outside);
}

static bool outside_free_some(void *outside, struct freeing *freeing)
{
    return chunks_free_some(outside, freeing);
}

/* One chunk. The cursor's position is its number. */
static bool outside_compact_next(void *outside, struct container_cursor *cursor,
                                 struct compaction *compaction)
{
    struct chunks *chunks = outside;
    if (cursor->position >= chunks->length) {
        return false;
    }
    if (cursor->position == 0) {
        chunks->index = compaction_move_if_sparse(compaction, chunks->index);
    }
    struct packed *run = chunks_at(chunks, cursor->position++);
    run->data = compaction_move_if_sparse(compaction, run->data);
    return true;
}

static const struct container_type container = {
    .memory = outside_memory,
    .largest = outside_largest,
    .clone = outside_clone,
    .free_some = outside_free_some,
    .compact_next = outside_compact_next,
};

const struct value_type list_value_type = {
    .name = "list",
    .encoding_name = encoding_name,
    .count = list_count,
    .saved_by_numbers = saved_by_numbers,
    .saved_by_numbers_max = saved_by_numbers_max,
    .container = &container,
    .format = {list_dump, list_restore, list_piece, add_to_list},
    .piece_effects = &piece_effects,
    .rdb = &list_rdb_format,
    .digest = list_digest,
    .undo = list_undo,
};
