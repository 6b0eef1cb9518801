#include "node/store/types/list/chunks.h"

#include "base/error.h"
#include "base/min_max.h"
#include "node/store/allocate.h"

#include <assert.h>

#define INDEX_CAPACITY_MIN 8u
#define SEALED_WASTE_SHARE 8 /* of a block that nothing is added to: so much may stay free */
#define CLASS_STEP_MAX (CHUNK_SIZE / 8) /* between two size classes of the allocator */

static struct chunk *chunk_at(const struct chunks *chunks, size_t chunk)
{
    return &chunks->index[chunks->first + chunk];
}

static void *take(struct chunks *chunks, size_t size)
{
    void *block = store_allocate(size);
    chunks->memory += store_allocated_size(block);
    return block;
}

static void give(struct chunks *chunks, void *block)
{
    chunks->memory -= store_allocated_size(block);
    store_release(block);
}

struct chunks *chunks_create(void)
{
    struct chunks *chunks = store_allocate(sizeof(*chunks));
    if (chunks != NULL) {
        *chunks = (struct chunks){.memory = store_allocated_size(chunks)};
    }
    return chunks;
}

void chunks_destroy(struct chunks *chunks)
{
    if (chunks != NULL) {
        struct freeing all = FREEING_ALL;
        (void)chunks_free_some(chunks, &all);
    }
}

bool chunks_free_some(struct chunks *chunks, struct freeing *freeing)
{
    while (chunks->length > 0 && freeing->budget > 0) {
        freeing_release(freeing, chunks_at(chunks, chunks->length - 1)->data);
        chunks->length--;
    }
    if (chunks->length > 0) {
        return true;
    }
    freeing_release(freeing, chunks->index);
    freeing_release(freeing, chunks);
    return false;
}

/* ---- the index ---- */

/* Moves the index to a block of another capacity, its free places at both ends alike. */
static int index_move(struct chunks *chunks, size_t capacity)
{
    struct chunk *index = take(chunks, capacity * sizeof(*index));
    if (index == NULL) {
        return TORC_ENOMEM;
    }
    size_t first = (capacity - chunks->length) / 2;
    if (chunks->length > 0) {
        memcpy(index + first, chunk_at(chunks, 0), chunks->length * sizeof(*index));
    }
    give(chunks, chunks->index);
    chunks->index = index;
    chunks->capacity = capacity;
    chunks->first = first;
    return 0;
}

/* Makes sure of `more` free places at each end. A list that is added to at one end and taken from
 * at the other wanders through its index: it is put back to the middle, and grows only when it is
 * half full, so that either costs a constant time for each chunk. */
static int index_reserve(struct chunks *chunks, size_t more)
{
    size_t behind = chunks->capacity - chunks->first - chunks->length;
    if (chunks->first >= more && behind >= more) {
        return 0;
    }
    size_t free = chunks->capacity - chunks->length;
    if (chunks->length <= chunks->capacity / 2 && free >= 2 * more) {
        memmove(chunks->index + free / 2, chunk_at(chunks, 0),
                chunks->length * sizeof(*chunks->index));
        chunks->first = free / 2;
        return 0;
    }
    size_t capacity = 2 * (chunks->length + more);
    return index_move(chunks, capacity < INDEX_CAPACITY_MIN ? INDEX_CAPACITY_MIN : capacity);
}

/* Makes a place at `chunk`; index_reserve has been asked for it. */
static struct chunk *index_open(struct chunks *chunks, size_t chunk)
{
    size_t behind = chunks->length - chunk;
    if (chunk < behind) {
        struct chunk *from = chunk_at(chunks, 0);
        memmove(from - 1, from, chunk * sizeof(*from));
        chunks->first--;
    } else {
        struct chunk *from = chunk_at(chunks, chunk);
        memmove(from + 1, from, behind * sizeof(*from));
    }
    chunks->length++;
    return chunk_at(chunks, chunk);
}

/* Takes out `count` places, whose blocks are gone. */
static void index_close(struct chunks *chunks, size_t chunk, size_t count)
{
    size_t behind = chunks->length - chunk - count;
    if (chunk < behind) {
        struct chunk *from = chunk_at(chunks, 0);
        memmove(from + count, from, chunk * sizeof(*from));
        chunks->first += count;
    } else {
        struct chunk *to = chunk_at(chunks, chunk);
        memmove(to, to + count, behind * sizeof(*to));
    }
    chunks->length -= count;
    if (chunks->capacity > 8 * INDEX_CAPACITY_MIN && chunks->length < chunks->capacity / 8) {
        /* Without memory it stays as large as it is. */
        (void)index_move(chunks, 2 * chunks->length + INDEX_CAPACITY_MIN);
    }
}

/* ---- one run ---- */

/* The free bytes that a block gets when it must grow. */
static size_t growth_step(const struct chunks *chunks)
{
    const size_t size = chunks->size > CHUNK_SIZE ? chunks->size : CHUNK_SIZE;
    return size / PACKED_GROWTH_SHARE;
}

/* The size of block to ask for, if a run of `used` bytes must grow by `more`. */
static size_t grown_size(const struct chunks *chunks, size_t used, size_t more)
{
    const size_t stepped = used + growth_step(chunks);
    const size_t least = stepped < CHUNK_SIZE ? stepped : CHUNK_SIZE;
    return used + more > least ? used + more : least;
}

/* Makes a block, for which `size` bytes were asked, the run's. A run of several values uses the
 * rest of the size class too. */
static void run_set_block(struct chunks *chunks, struct packed *run, char *data, size_t size)
{
    const size_t allocated = store_allocated_size(data);
    const size_t usable = allocated < CHUNK_SIZE ? allocated : CHUNK_SIZE;
    run->data = data;
    run->capacity = (uint32_t)(size > usable ? size : usable);
    chunks->largest = run->capacity > chunks->largest ? run->capacity : chunks->largest;
}

/* Gives the run a block of another size that holds it. 0 or TORC_ENOMEM. */
static int run_fit(struct chunks *chunks, struct packed *run, size_t size)
{
    uint32_t used = packed_used(run);
    assert(size >= used);
    memmove(run->data, run->data + run->start, used);
    run->start = 0;
    run->end = used;
    size_t before = store_allocated_size(run->data);
    char *data = store_reallocate(run->data, size);
    if (data == NULL) {
        return TORC_ENOMEM;
    }
    chunks->memory += store_allocated_size(data) - before;
    run_set_block(chunks, run, data, size);
    return 0;
}

/* Gives back what the run does not need, if that is more than `room_max`. */
static void run_trim(struct chunks *chunks, struct packed *run, size_t room_max)
{
    if (packed_room(run) > room_max) {
        /* Without memory it stays as large as it is. */
        (void)run_fit(chunks, run, packed_used(run));
    }
}

/* Nothing will be added to the run for a while. */
static void run_seal(struct chunks *chunks, struct packed *run)
{
    run_trim(chunks, run, run->capacity / SEALED_WASTE_SHARE);
}

/* The run has become shorter, and may grow again. It keeps what a step of growth would give it. */
static void run_note_shorter(struct chunks *chunks, struct packed *run)
{
    run_trim(chunks, run, growth_step(chunks) + CLASS_STEP_MAX);
}

/* True if `size` more bytes belong into the run and there is room for them. */
static bool run_has_room(const struct packed *run, size_t size)
{
    return packed_used(run) + size <= CHUNK_SIZE && packed_room(run) >= size;
}

/* The same; makes the room. */
static bool run_make_room(struct chunks *chunks, struct packed *run, size_t size)
{
    return run_has_room(run, size) ||
           (packed_used(run) + size <= CHUNK_SIZE &&
            run_fit(chunks, run, grown_size(chunks, packed_used(run), size)) == 0);
}

/* A new, empty chunk at `index` with room for `size` bytes; NULL without memory. index_reserve has
 * been asked for it. */
static struct chunk *chunk_add(struct chunks *chunks, size_t index, size_t size)
{
    size = grown_size(chunks, 0, size);
    char *data = take(chunks, size);
    if (data == NULL) {
        return NULL;
    }
    struct chunk *chunk = index_open(chunks, index);
    *chunk = (struct chunk){0};
    run_set_block(chunks, &chunk->run, data, size);
    /* At the head more will come before what is put there first, elsewhere behind it. */
    chunk->run.start = chunk->run.end = index == 0 && chunks->length > 1 ? chunk->run.capacity : 0;
    return chunk;
}

/* The chunk has the room. */
static void chunk_insert(struct chunk *chunk, uint32_t offset, const struct element *value)
{
    elements_insert(&chunk->run, offset, value);
    chunk->text_size += (uint32_t)packed_entry_size(value->text.size);
}

/* Puts the values of another chunk behind those of this one, which has the room. */
static void chunk_append(struct chunk *chunk, const struct chunk *from)
{
    struct packed *run = &chunk->run;
    uint32_t size = packed_used(&from->run);
    memcpy(packed_open(run, run->end, size), from->run.data + from->run.start, size);
    run->count += from->run.count;
    chunk->text_size += from->text_size;
}

/* A chunk that borrows the run's block. */
static struct chunk chunk_of(struct packed run)
{
    const size_t text_size = elements_text_size(run.data + run.start, run.data + run.end);
    return (struct chunk){run, (uint32_t)text_size};
}

/* ---- places ---- */

struct chunk_place chunks_place(const struct chunks *chunks, size_t index)
{
    assert(chunks->length > 0);
    assert(index <= chunks->count);
    size_t chunk;
    size_t before; /* values before the run */
    if (index <= chunks->count / 2) {
        before = 0;
        for (chunk = 0; index - before >= chunks_at(chunks, chunk)->count; chunk++) {
            before += chunks_at(chunks, chunk)->count;
        }
    } else {
        chunk = chunks->length - 1;
        for (before = chunks->count - chunks_at(chunks, chunk)->count; before > index;
             before -= chunks_at(chunks, chunk)->count) {
            chunk--;
        }
    }
    return (struct chunk_place){chunk, (uint32_t)(index - before)};
}

static void note_insert(struct chunks *chunks, const struct element *value)
{
    chunks->count++;
    chunks->size += element_size(value);
    chunks->text_size += packed_entry_size(value->text.size);
}

/* Inserts where a run has room: that of the place, or the one before if the place is its end too.
 * False if none has. */
static bool insert_in_place(struct chunks *chunks, struct chunk_place place,
                            const struct element *value)
{
    size_t size = element_size(value);
    struct chunk *chunk = chunk_at(chunks, place.chunk);
    if (place.inside == 0 && place.chunk > 0 && !run_has_room(&chunk->run, size)) {
        struct chunk *previous = chunk_at(chunks, place.chunk - 1);
        if (run_make_room(chunks, &previous->run, size)) {
            chunk_insert(previous, previous->run.end, value);
            return true;
        }
    }
    if (!run_make_room(chunks, &chunk->run, size)) {
        return false;
    }
    chunk_insert(chunk, elements_seek(&chunk->run, place.inside), value);
    return true;
}

/* Makes two runs of one, which both have values. 0 or TORC_ENOMEM. */
static int split(struct chunks *chunks, struct chunk_place place)
{
    struct packed rest = *chunks_at(chunks, place.chunk);
    rest.start = elements_seek(&rest, place.inside);
    rest.count -= place.inside;
    struct chunk *right = chunk_add(chunks, place.chunk + 1, packed_used(&rest));
    if (right == NULL) {
        return TORC_ENOMEM;
    }
    const struct chunk moved = chunk_of(rest);
    chunk_append(right, &moved);
    struct chunk *left = chunk_at(chunks, place.chunk);
    left->run.end = rest.start;
    left->run.count = place.inside;
    left->text_size -= moved.text_size;
    run_note_shorter(chunks, &left->run);
    return 0;
}

/* Inserts into a run of its own. 0 or TORC_ENOMEM. */
static int insert_alone(struct chunks *chunks, size_t chunk, const struct element *value)
{
    struct chunk *added = chunk_add(chunks, chunk, element_size(value));
    if (added == NULL) {
        return TORC_ENOMEM;
    }
    chunk_insert(added, added->run.start, value);
    if (chunk > 0) {
        run_seal(chunks, chunks_at(chunks, chunk - 1));
    }
    if (chunk + 1 < chunks->length) {
        run_seal(chunks, chunks_at(chunks, chunk + 1));
    }
    return 0;
}

static int insert_at(struct chunks *chunks, struct chunk_place place, const struct element *value)
{
    if (insert_in_place(chunks, place, value)) {
        return 0;
    }
    size_t alone = place.chunk;
    if (place.inside > 0) {
        alone++;
        if (place.inside < chunks_at(chunks, place.chunk)->count) {
            int result = split(chunks, place);
            if (result != 0) {
                return result;
            }
            if (insert_in_place(chunks, place, value) ||
                insert_in_place(chunks, (struct chunk_place){place.chunk + 1, 0}, value)) {
                return 0;
            }
        }
    }
    return insert_alone(chunks, alone, value);
}

int chunks_insert(struct chunks *chunks, size_t index, const struct element *value)
{
    int result = index_reserve(chunks, 2);
    if (result != 0) {
        return result;
    }
    result = chunks->length == 0 ? insert_alone(chunks, 0, value)
                                 : insert_at(chunks, chunks_place(chunks, index), value);
    if (result == 0) {
        note_insert(chunks, value);
    }
    return result;
}

int chunks_append_run(struct chunks *chunks, const struct packed *run)
{
    assert(packed_used(run) <= CHUNK_SIZE);
    int result = index_reserve(chunks, 1);
    struct chunk *added = result != 0 ? NULL : chunk_add(chunks, chunks->length, packed_used(run));
    if (added == NULL) {
        return TORC_ENOMEM;
    }
    const struct chunk from = chunk_of(*run);
    chunk_append(added, &from);
    chunks->count += run->count;
    chunks->size += packed_used(run);
    chunks->text_size += from.text_size;
    return 0;
}

struct chunks *chunks_clone(const struct chunks *chunks)
{
    struct chunks *clone = chunks_create();
    if (clone == NULL || index_move(clone, chunks->length + 2) != 0) {
        goto err_clone;
    }
    clone->first = 1;
    clone->largest = chunks->largest;
    for (; clone->length < chunks->length; clone->length++) {
        const struct packed *from = chunks_at(chunks, clone->length);
        uint32_t size = packed_used(from);
        char *data = take(clone, size);
        if (data == NULL) {
            goto err_clone;
        }
        memcpy(data, from->data + from->start, size);
        *chunk_at(clone, clone->length) = (struct chunk){
            .run = {.data = data, .capacity = size, .end = size, .count = from->count},
            .text_size = chunk_at(chunks, clone->length)->text_size};
    }
    clone->count = chunks->count;
    clone->size = chunks->size;
    clone->text_size = chunks->text_size;
    return clone;

err_clone:
    chunks_destroy(clone);
    return NULL;
}

/* ---- removing ---- */

/* Removes `count` values of a chunk, which are all that lie between the two offsets. */
static void remove_between(struct chunks *chunks, struct chunk *chunk, uint32_t from, uint32_t to,
                           uint32_t count)
{
    const size_t text_size = elements_text_size(chunk->run.data + from, chunk->run.data + to);
    packed_remove(&chunk->run, from, to, count);
    chunk->text_size -= (uint32_t)text_size;
    chunks->count -= count;
    chunks->size -= to - from;
    chunks->text_size -= text_size;
}

/* Removes values of one run, not all. */
static void remove_inside(struct chunks *chunks, struct chunk *chunk, uint32_t inside,
                          uint32_t count)
{
    struct packed rest = chunk->run;
    rest.start = elements_seek(&rest, inside);
    rest.count -= inside;
    remove_between(chunks, chunk, rest.start, elements_seek(&rest, count), count);
    run_note_shorter(chunks, &chunk->run);
}

void chunks_remove(struct chunks *chunks, size_t index, size_t count)
{
    if (count == 0) {
        return;
    }
    assert(count <= chunks->count - index);
    struct chunk_place place = chunks_place(chunks, index);
    size_t gone = 0;
    size_t gone_from = place.inside == 0 ? place.chunk : place.chunk + 1;
    for (size_t chunk = place.chunk; count > 0; chunk++, place.inside = 0) {
        struct packed *run = chunks_at(chunks, chunk);
        uint32_t here = run->count - place.inside;
        here = count < here ? (uint32_t)count : here;
        count -= here;
        if (here < run->count) {
            remove_inside(chunks, chunk_at(chunks, chunk), place.inside, here);
        } else {
            chunks->count -= here;
            chunks->size -= packed_used(run);
            chunks->text_size -= chunk_at(chunks, chunk)->text_size;
            give(chunks, run->data);
            gone++;
        }
    }
    if (gone > 0) {
        index_close(chunks, gone_from, gone);
    }
}

/* The chunks from `first` to `final` have lost values. Drops the empty ones, and joins those that
 * fit into one run with a neighbour. */
static void join_runs(struct chunks *chunks, size_t first, size_t final)
{
    const size_t end = min_u64(final + 2, chunks->length);
    size_t kept = first;
    for (size_t index = first; index < end; index++) {
        struct chunk *chunk = chunk_at(chunks, index);
        struct chunk *last = kept == 0 ? NULL : chunk_at(chunks, kept - 1);
        const bool is_empty = chunk->run.count == 0;
        const bool joins = !is_empty && last != NULL &&
                           run_make_room(chunks, &last->run, packed_used(&chunk->run));
        if (joins) {
            chunk_append(last, chunk);
        }
        if (joins || is_empty) {
            give(chunks, chunk->run.data);
        } else {
            run_note_shorter(chunks, &chunk->run);
            *chunk_at(chunks, kept++) = *chunk;
        }
    }
    index_close(chunks, kept, end - kept);
}

size_t chunks_remove_equal(struct chunks *chunks, const struct element *wanted, bool last_ones,
                           size_t limit)
{
    const size_t text_size = packed_entry_size(wanted->text.size);
    size_t removed = 0;
    size_t first = SIZE_MAX, final = 0;
    for (size_t i = 0; i < chunks->length && removed < limit; i++) {
        const size_t index = last_ones ? chunks->length - 1 - i : i;
        struct chunk *chunk = chunk_at(chunks, index);
        const uint32_t before = packed_used(&chunk->run);
        const uint32_t count =
            elements_remove_equal(&chunk->run, wanted, last_ones, limit - removed);
        /* Equal values have one text size, but each may be stored in either form. */
        chunks->size -= before - packed_used(&chunk->run);
        chunk->text_size -= (uint32_t)(count * text_size);
        removed += count;
        if (count > 0) {
            first = min_u64(first, index);
            final = max_u64(final, index);
        }
    }
    if (removed > 0) {
        chunks->count -= removed;
        chunks->text_size -= removed * text_size;
        join_runs(chunks, first, final);
    }
    return removed;
}

int chunks_replace(struct chunks *chunks, size_t index, const struct element *value)
{
    assert(index < chunks->count);
    struct chunk_place place = chunks_place(chunks, index);
    struct chunk *chunk = chunk_at(chunks, place.chunk);
    struct packed *run = &chunk->run;
    uint32_t from = elements_seek(run, place.inside);
    uint32_t to = (uint32_t)(element_skip(run->data + from) - run->data);
    size_t used = packed_used(run) - (to - from) + element_size(value);
    if (used > run->capacity || (run->count > 1 && used > CHUNK_SIZE)) {
        int result = chunks_insert(chunks, index, value);
        if (result == 0) {
            chunks_remove(chunks, index + 1, 1);
        }
        return result;
    }
    remove_between(chunks, chunk, from, to, 1);
    chunk_insert(chunk, elements_seek(run, place.inside), value);
    note_insert(chunks, value);
    if (run->capacity > CHUNK_SIZE && packed_room(run) > 0) {
        /* Without memory it stays as large as it is. */
        (void)run_fit(chunks, run, grown_size(chunks, 0, used));
    } else {
        run_note_shorter(chunks, run);
    }
    return 0;
}
