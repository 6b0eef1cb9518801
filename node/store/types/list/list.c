#include "node/store/types/list/list.h"

#include "base/error.h"
#include "node/store/keys/journal.h"
#include "node/store/types/list/list_form.h"

/* A large list becomes small again at half the size at which it had become large, so that one which
 * wavers is not made over each time. */
#define EMBED_SIZE_MAX (LIST_SMALL_SIZE_MAX / 2)

static_assert(LIST_SMALL_SIZE_MAX / 2 <= UINT16_MAX, "the count of the shortest values");
static_assert(CONTAINER_SIZE_MAX / 2 <= UINT32_MAX, "the count in a dump");
static_assert(3 * LIST_SMALL_SIZE_MAX <= CONTAINER_SIZE_MAX / 2, "the text size of a small list");

/* Values to put into a list: one after the other, or each before the one before it. */
struct insertion {
    size_t index;
    const struct bytes *values;
    size_t count;
    size_t text_size; /* see element.h */
    bool reverse;
};

static struct insertion insertion_of(size_t index, const struct bytes *values, size_t count,
                                     bool reverse)
{
    struct insertion what = {.index = index, .values = values, .count = count, .reverse = reverse};
    for (size_t i = 0; i < count; i++) {
        what.text_size += packed_entry_size(values[i].size);
    }
    return what;
}

/* ---- the small form ---- */

/* Writes the values in the order that they will have in the list. False if they take more than
 * `room` bytes. */
static bool write_values(const struct insertion *what, char *out, size_t room, size_t *size)
{
    *size = 0;
    for (size_t i = 0; i < what->count; i++) {
        const struct element value =
            element_of(what->values[what->reverse ? what->count - 1 - i : i]);
        if (element_size(&value) > room - *size) {
            return false;
        }
        *size = (size_t)(element_write(out + *size, &value) - out);
    }
    return true;
}

/* `written` is what write_values has made of the values. */
static int small_insert(struct keyspace *keys, struct place place, const struct insertion *what,
                        struct bytes written)
{
    struct packed run;
    int result = small_grow(keys, place, written.size, &run);
    if (result == 0) {
        uint32_t offset = elements_seek(&run, (uint32_t)what->index);
        memcpy(packed_open(&run, offset, (uint32_t)written.size), written.data, written.size);
        run.count += (uint32_t)what->count;
        small_settle(&run);
    }
    return result;
}

/* ---- the large form ---- */

static struct chunks *large_chunks(const struct object *list)
{
    return object_outside(list);
}

/* All or nothing. */
static int large_insert(struct chunks *chunks, const struct insertion *what)
{
    for (size_t i = 0; i < what->count; i++) {
        size_t index = what->reverse ? what->index : what->index + i;
        const struct element value = element_of(what->values[i]);
        int result = chunks_insert(chunks, index, &value);
        if (result != 0) {
            chunks_remove(chunks, what->index, i);
            return result;
        }
    }
    return 0;
}

/* The large form of a small list; NULL without memory. */
static struct chunks *enlarge(const struct object *list)
{
    struct packed run = small_run(list);
    struct chunks *chunks = chunks_create();
    if (chunks != NULL && chunks_append_run(chunks, &run) != 0) {
        chunks_destroy(chunks);
        return NULL;
    }
    return chunks;
}

/* Makes a large list that has got few values a small one. Without memory it stays large. */
static void embed_if_few(struct keyspace *keys, struct place place)
{
    const struct chunks *chunks = large_chunks(place_object(place));
    if (chunks->size > EMBED_SIZE_MAX) {
        return;
    }
    char value[SMALL_HEAD_SIZE + EMBED_SIZE_MAX];
    uint16_t count = (uint16_t)chunks->count;
    memcpy(value, &count, sizeof(count));
    size_t size = SMALL_HEAD_SIZE;
    for (size_t i = 0; i < chunks->length; i++) {
        const struct packed *run = chunks_at(chunks, i);
        memcpy(value + size, run->data + run->start, packed_used(run));
        size += packed_used(run);
    }
    /* There is nothing to do about a failure, and nothing to undo. */
    int result = keyspace_replace_at(keys, place, ENCODING_PACKED, (struct bytes){value, size});
    (void)result;
}

static void account_chunks(struct keyspace *keys, const struct chunks *chunks, size_t before)
{
    keyspace_account(keys, (int64_t)chunks->memory - (int64_t)before);
}

/* ---- reading ---- */

size_t list_count(const struct object *list)
{
    assert(object_type(list) == OBJECT_LIST);
    return object_is_outside(list) ? large_chunks(list)->count : small_run(list).count;
}

/* True if the list stays within CONTAINER_SIZE_MAX when its text size grows by `more`. */
static bool has_room_for(const struct object *list, size_t more)
{
    if (object_is_outside(list)) {
        return more <= CONTAINER_SIZE_MAX - large_chunks(list)->text_size;
    }
    /* Only a huge value makes it worthwhile to add up a small list. */
    if (more <= CONTAINER_SIZE_MAX / 2) {
        return true;
    }
    const struct packed run = small_run(list);
    return more <= CONTAINER_SIZE_MAX - elements_text_size(run.data, run.data + run.end);
}

static void enter_run(struct list_cursor *cursor, const struct packed *run, uint32_t inside)
{
    bool forward = cursor->to == LIST_TAIL;
    /* Walking to the head a value is reached from behind it. */
    cursor->at = run->data + elements_seek(run, forward ? inside : inside + 1);
    cursor->limit = run->data + (forward ? run->end : run->start);
}

void list_cursor_init(struct list_cursor *cursor, const struct object *list, size_t index,
                      enum list_end to)
{
    *cursor = (struct list_cursor){.to = to};
    if (index >= list_count(list)) {
        return;
    }
    if (object_is_outside(list)) {
        cursor->chunks = large_chunks(list);
        struct chunk_place place = chunks_place(cursor->chunks, index);
        cursor->chunk = place.chunk;
        enter_run(cursor, chunks_at(cursor->chunks, place.chunk), place.inside);
    } else {
        struct packed run = small_run(list);
        enter_run(cursor, &run, (uint32_t)index);
    }
}

static bool next_run(struct list_cursor *cursor)
{
    size_t last = cursor->chunks == NULL    ? cursor->chunk
                  : cursor->to == LIST_HEAD ? 0
                                            : cursor->chunks->length - 1;
    if (cursor->chunk == last) {
        return false;
    }
    cursor->chunk += cursor->to == LIST_TAIL ? 1 : (size_t)-1;
    const struct packed *run = chunks_at(cursor->chunks, cursor->chunk);
    enter_run(cursor, run, cursor->to == LIST_TAIL ? 0 : run->count - 1);
    return true;
}

static bool has_next(struct list_cursor *cursor)
{
    return cursor->at != cursor->limit || next_run(cursor);
}

/* Moves the cursor past a value. Returns where that begins. */
static inline const char *pass_value(struct list_cursor *cursor)
{
    const char *from = cursor->at;
    cursor->at = cursor->to == LIST_TAIL ? element_skip(from) : element_skip_back(from);
    return cursor->to == LIST_TAIL ? from : cursor->at;
}

bool list_next(struct list_cursor *cursor, struct number_scratch *scratch, struct bytes *value)
{
    if (!has_next(cursor)) {
        return false;
    }
    if (cursor->to == LIST_TAIL) {
        cursor->at = element_read(cursor->at, scratch, value);
    } else {
        element_read(pass_value(cursor), scratch, value);
    }
    return true;
}

bool list_find(struct list_cursor *cursor, struct bytes wanted, size_t passed_max, size_t *passed)
{
    const struct element element = element_of(wanted);
    while (*passed < passed_max && has_next(cursor)) {
        ++*passed;
        if (element_matches(pass_value(cursor), &element)) {
            return true;
        }
    }
    return false;
}

/* ---- changing ---- */

static int create(struct keyspace *keys, struct bytes key, uint64_t hash,
                  const struct insertion *what)
{
    char written[LIST_SMALL_SIZE_MAX];
    size_t size;
    if (write_values(what, written, sizeof(written), &size)) {
        char *run;
        int result = small_put(keys, OBJECT_LIST, key, hash, 0, (uint32_t)what->count, size, &run);
        if (result == 0) {
            memcpy(run, written, size);
        }
        return result;
    }
    struct chunks *chunks = chunks_create();
    if (chunks == NULL) {
        return TORC_ENOMEM;
    }
    int result = large_insert(chunks, what);
    if (result == 0) {
        result = large_put(keys, OBJECT_LIST, key, hash, 0, chunks);
    }
    if (result != 0) {
        chunks_destroy(chunks);
    }
    return result;
}

/* Inserts into the list of a place. */
static int insert_values(struct keyspace *keys, struct place place, const struct insertion *what)
{
    struct object *list = place_object(place);
    if (!has_room_for(list, what->text_size)) {
        return TORC_ETOOBIG;
    }
    if (object_is_outside(list)) {
        struct chunks *chunks = large_chunks(list);
        size_t before = chunks->memory;
        int result = large_insert(chunks, what);
        account_chunks(keys, chunks, before);
        return result;
    }
    char written[LIST_SMALL_SIZE_MAX];
    size_t size;
    if (write_values(what, written, sizeof(written) - small_run(list).capacity, &size)) {
        return small_insert(keys, place, what, (struct bytes){written, size});
    }
    struct chunks *chunks = enlarge(list);
    if (chunks == NULL) {
        return TORC_ENOMEM;
    }
    int result = large_insert(chunks, what);
    if (result == 0) {
        result = large_replace(keys, place, chunks);
    }
    if (result != 0) {
        chunks_destroy(chunks);
    }
    return result;
}

int keyspace_list_push(struct keyspace *keys, struct bytes key, uint64_t hash, enum list_end end,
                       const struct bytes *values, size_t count, struct object **out)
{
    assert(count > 0);
    struct place place = keyspace_place(keys, key, hash);
    const struct object *list = place_object(place);
    if (list != NULL && object_type(list) != OBJECT_LIST) {
        return TORC_ETYPE;
    }
    size_t index = list == NULL || end == LIST_HEAD ? 0 : list_count(list);
    struct insertion what = insertion_of(index, values, count, end == LIST_HEAD);
    if (what.text_size > CONTAINER_SIZE_MAX) {
        return TORC_ETOOBIG;
    }
    keyspace_will_change(keys, key, hash);
    const bool noted =
        keyspace_is_journaled(keys) && journal_list_insert(keys, key, hash, index, count);
    int result = list == NULL ? create(keys, key, hash, &what) : insert_values(keys, place, &what);
    if (TORC_UNLIKELY(noted) && result != 0) {
        journal_failed(keys);
    }
    if (result == 0 && out != NULL) {
        *out = list == NULL ? keyspace_find(keys, key, hash) : place_object(place);
    }
    return result;
}

/* The place of a list that is there. */
static struct place list_place(struct keyspace *keys, struct bytes key, uint64_t hash)
{
    struct place place = keyspace_place(keys, key, hash);
    assert(place.at != SEGMENT_NOT_FOUND);
    assert(object_type(place_object(place)) == OBJECT_LIST);
    return place;
}

int keyspace_list_insert(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                         struct bytes value)
{
    struct place place = list_place(keys, key, hash);
    assert(index <= list_count(place_object(place)));
    struct insertion what = insertion_of(index, &value, 1, false);
    keyspace_will_change(keys, key, hash);
    const bool noted =
        keyspace_is_journaled(keys) && journal_list_insert(keys, key, hash, index, 1);
    int result = insert_values(keys, place, &what);
    if (TORC_UNLIKELY(noted) && result != 0) {
        journal_failed(keys);
    }
    return result;
}

/* The old value takes `old_size` bytes. */
static int small_replace(struct keyspace *keys, struct place place, size_t index, size_t old_size,
                         const struct element *value)
{
    struct packed run = small_run(place_object(place));
    uint32_t from = elements_seek(&run, (uint32_t)index);
    size_t size = element_size(value);
    if (size > old_size) {
        int result = small_grow(keys, place, size - old_size, &run);
        if (result != 0) {
            return result;
        }
    }
    packed_remove(&run, from, from + (uint32_t)old_size, 1);
    elements_insert(&run, elements_seek(&run, (uint32_t)index), value);
    if (size < old_size) {
        small_shrink(keys, place, &run);
    } else {
        small_settle(&run);
    }
    return 0;
}

/* A small list that one long value makes large. */
static int replace_enlarged(struct keyspace *keys, struct place place, size_t index,
                            const struct element *value)
{
    struct chunks *chunks = enlarge(place_object(place));
    if (chunks == NULL) {
        return TORC_ENOMEM;
    }
    int result = chunks_replace(chunks, index, value);
    if (result == 0) {
        result = large_replace(keys, place, chunks);
    }
    if (result != 0) {
        chunks_destroy(chunks);
    }
    return result;
}

static int replace_in_chunks(struct keyspace *keys, struct place place, size_t index,
                             const struct element *value)
{
    struct chunks *chunks = large_chunks(place_object(place));
    size_t before = chunks->memory;
    int result = chunks_replace(chunks, index, value);
    account_chunks(keys, chunks, before);
    if (result == 0) {
        embed_if_few(keys, place);
    }
    return result;
}

int keyspace_list_replace(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                          struct bytes value)
{
    keyspace_will_change(keys, key, hash);
    if (keyspace_is_journaled(keys)) {
        journal_list_replace(keys, key, hash, index);
    }
    struct place place = list_place(keys, key, hash);
    const struct object *list = place_object(place);
    assert(index < list_count(list));
    struct list_cursor cursor;
    list_cursor_init(&cursor, list, index, LIST_TAIL);
    const char *old = pass_value(&cursor);
    const size_t old_text_size = elements_text_size(old, cursor.at);
    const size_t text_size = packed_entry_size(value.size);
    if (text_size > old_text_size && !has_room_for(list, text_size - old_text_size)) {
        return TORC_ETOOBIG;
    }
    const struct element element = element_of(value);
    if (object_is_outside(list)) {
        return replace_in_chunks(keys, place, index, &element);
    }
    const size_t old_size = (size_t)(cursor.at - old);
    return small_run(list).capacity - old_size + element_size(&element) <= LIST_SMALL_SIZE_MAX
               ? small_replace(keys, place, index, old_size, &element)
               : replace_enlarged(keys, place, index, &element);
}

void keyspace_list_remove(struct keyspace *keys, struct bytes key, uint64_t hash, size_t index,
                          size_t count)
{
    keyspace_will_change(keys, key, hash);
    if (keyspace_is_journaled(keys)) {
        journal_list_remove(keys, key, hash, index, count);
    }
    struct place place = list_place(keys, key, hash);
    const struct object *list = place_object(place);
    assert(count <= list_count(list) - index);
    if (count == list_count(list)) {
        bool deleted = keyspace_delete(keys, key, hash);
        assert(deleted);
    } else if (object_is_outside(list)) {
        struct chunks *chunks = large_chunks(list);
        size_t before = chunks->memory;
        chunks_remove(chunks, index, count);
        account_chunks(keys, chunks, before);
        embed_if_few(keys, place);
    } else if (count > 0) {
        struct packed run = small_run(list);
        uint32_t from = elements_seek(&run, (uint32_t)index);
        uint32_t to = elements_seek(&run, (uint32_t)(index + count));
        packed_remove(&run, from, to, (uint32_t)count);
        small_shrink(keys, place, &run);
    }
}

static size_t small_remove_equal(struct keyspace *keys, struct place place,
                                 const struct element *wanted, enum list_end from, size_t limit)
{
    struct packed run = small_run(place_object(place));
    size_t removed = elements_remove_equal(&run, wanted, from == LIST_TAIL, limit);
    if (removed > 0) {
        small_shrink(keys, place, &run);
    }
    return removed;
}

size_t keyspace_list_remove_equal(struct keyspace *keys, struct bytes key, uint64_t hash,
                                  struct bytes value, enum list_end from, size_t limit)
{
    keyspace_will_change(keys, key, hash);
    if (keyspace_is_journaled(keys)) {
        journal_list_remove_equal(keys, key, hash, value, from, limit);
    }
    struct place place = list_place(keys, key, hash);
    const struct object *list = place_object(place);
    const struct element wanted = element_of(value);
    size_t removed;
    bool large = object_is_outside(list);
    if (large) {
        struct chunks *chunks = large_chunks(list);
        size_t before = chunks->memory;
        removed = chunks_remove_equal(chunks, &wanted, from == LIST_TAIL, limit);
        account_chunks(keys, chunks, before);
    } else {
        removed = small_remove_equal(keys, place, &wanted, from, limit);
    }
    if (list_count(place_object(place)) == 0) {
        bool deleted = keyspace_delete(keys, key, hash);
        assert(deleted);
    } else if (large) {
        embed_if_few(keys, place);
    }
    return removed;
}
