#include "node/store/types/json/json_large.h"

#include "base/error.h"

#include <assert.h>

/* A search steps through a run's entries, and a change moves its bytes. A run of one entry may have
 * any size. */
#define RUN_COUNT_MAX 128u
#define RUN_USED_MAX 4096u
#define INDEXED_COUNT_MIN 64u /* members; fewer are searched one by one */
#define TEXT_SLACK_SHARE 8    /* so that many appends to a string take linear time together */

static bool has_names(const struct json_large *large)
{
    return large->kind == JSON_OBJECT;
}

/* What some entries amount to. */
struct contents {
    struct json_extent extent;
    size_t memory; /* of their large values */
};

static struct contents measure(const struct json_large *large, const uint8_t *at, size_t used)
{
    struct contents contents = {.extent.size = (uint32_t)used};
    for (size_t done = 0; done < used; contents.extent.count++) {
        const uint8_t *value = json_entry_value(at + done, has_names(large));
        const struct json_large *child = json_packed_large(value);
        if (child != NULL) {
            contents.extent.size += json_large_size(child) - (uint32_t)JSON_POINTER_SIZE;
            contents.memory += child->memory;
        }
        done = (size_t)(value - at) + json_packed_size(value);
    }
    return contents;
}

/* ---- the index of names ---- */

static void drop_names(struct json_large *large)
{
    large->memory -= store_allocated_size(large->names);
    store_release(large->names);
    large->names = NULL;
}

static void add_names(struct json_large *large, struct json_run *run, uint32_t from, uint32_t to)
{
    if (large->names != NULL && !json_names_add(large->names, run, from, to)) {
        drop_names(large);
    }
}

static void remove_names(struct json_large *large, struct json_run *run, uint32_t from, uint32_t to)
{
    if (large->names != NULL) {
        json_names_remove(large->names, run, from, to);
    }
}

static void renew_names(struct json_large *large)
{
    const size_t count = large->runs.total.count;
    if (large->names != NULL && json_names_is_wasteful(large->names, count)) {
        drop_names(large);
    }
    if (large->names == NULL && has_names(large) && count >= INDEXED_COUNT_MIN) {
        large->names = json_names_create(&large->runs);
        large->memory += store_allocated_size(large->names);
    }
}

/* ---- single runs ---- */

static size_t run_memory(const struct json_run *run)
{
    return store_allocated_size(run) + store_allocated_size(run->entries);
}

/* A run outside of any tree, with a copy of some entries. NULL if there is no memory. */
static struct json_run *create_run(const void *entries, size_t used, struct json_extent extent)
{
    struct json_run *run = store_allocate(sizeof(*run));
    uint8_t *copy = run == NULL ? NULL : store_allocate(used);
    if (copy == NULL) {
        store_release(run);
        return NULL;
    }
    memcpy(copy, entries, used);
    *run = (struct json_run){.own = extent, .entries = copy, .used = (uint32_t)used};
    return run;
}

static void link_run(struct json_large *large, struct json_run *after, struct json_run *run)
{
    json_runs_insert(&large->runs, after, run);
    large->memory += run_memory(run);
    run->number = 0;
    add_names(large, run, 0, run->used);
}

/* Does not free the large values of the run. */
static void drop_run(struct json_large *large, struct json_run *run)
{
    remove_names(large, run, 0, run->used);
    json_runs_remove(&large->runs, run);
    large->memory -= run_memory(run);
    store_release(run->entries);
    store_release(run);
}

static void destroy_children(struct json_large *large, const uint8_t *at, const uint8_t *end)
{
    for (; at < end; at = json_entry_end(at, has_names(large))) {
        struct json_large *child = json_packed_large(json_entry_value(at, has_names(large)));
        if (child != NULL) {
            large->memory -= child->memory;
            json_large_destroy(child);
        }
    }
}

/* Gives a run a block of that size. False if there is no memory. */
static bool reallocate(struct json_large *large, struct json_run *run, size_t size)
{
    const size_t before = store_allocated_size(run->entries);
    uint8_t *entries = store_reallocate(run->entries, size);
    if (entries != NULL) {
        run->entries = entries;
        large->memory += store_allocated_size(entries) - before;
    }
    return entries != NULL;
}

static bool make_room(struct json_large *large, struct json_run *run, size_t removed, size_t added)
{
    return added <= removed || reallocate(large, run, run->used + added - removed);
}

/* make_room must have succeeded. */
static void overwrite(struct json_large *large, struct json_run *run, uint32_t at, uint32_t removed,
                      struct bytes bytes)
{
    if (bytes.size != removed) {
        memmove(run->entries + at + bytes.size, run->entries + at + removed,
                run->used - at - removed);
    }
    if (bytes.size > 0) {
        memcpy(run->entries + at, bytes.data, bytes.size);
    }
    run->used += (uint32_t)bytes.size - removed;
    if (bytes.size < removed && run->used > 0) {
        (void)reallocate(large, run, run->used); /* or the larger block stays */
    }
}

bool json_large_patch(struct json_large *large, struct json_run *run, uint32_t at, uint32_t removed,
                      struct bytes bytes, uint32_t growth)
{
    if (!make_room(large, run, removed, bytes.size)) {
        return false;
    }
    overwrite(large, run, at, removed, bytes);
    json_runs_grow(&large->runs, run, (struct json_extent){.size = growth});
    return true;
}

/* ---- dividing and merging runs ---- */

/* Moves the entries from byte `at` on into a new run. False if there is no memory. */
static bool cut(struct json_large *large, struct json_run *run, uint32_t at)
{
    if (at == 0 || at == run->used) {
        return true;
    }
    const struct json_extent moved =
        json_extent_minus(run->own, measure(large, run->entries, at).extent);
    struct json_run *rest = create_run(run->entries + at, run->used - at, moved);
    if (rest == NULL) {
        return false;
    }
    remove_names(large, run, at, run->used);
    overwrite(large, run, at, run->used - at, (struct bytes){0});
    json_runs_grow(&large->runs, run, json_extent_minus((struct json_extent){0}, moved));
    link_run(large, run, rest);
    return true;
}

static bool is_overfull(const struct json_run *run)
{
    return run->own.count > RUN_COUNT_MAX || (run->used > RUN_USED_MAX && run->own.count > 1);
}

/* The last run leaves a full run behind, because most arrays and objects grow at their end. */
static uint32_t place_to_cut(const struct json_large *large, const struct json_run *run)
{
    const unsigned share = json_run_next(run) == NULL ? 1 : 2;
    const uint8_t *at = json_entry_end(run->entries, has_names(large));
    for (unsigned count = 1; count < RUN_COUNT_MAX / share; count++) {
        const uint8_t *end = json_entry_end(at, has_names(large));
        if ((size_t)(end - run->entries) > RUN_USED_MAX / share) {
            break;
        }
        at = end;
    }
    return (uint32_t)(at - run->entries);
}

static void merge_if_small(struct json_large *large, struct json_run *run, struct json_run *next)
{
    if (run == NULL || next == NULL || run->own.count + next->own.count > RUN_COUNT_MAX / 4 * 3 ||
        run->used + next->used > RUN_USED_MAX / 4 * 3 || !make_room(large, run, 0, next->used)) {
        return;
    }
    const uint32_t at = run->used;
    overwrite(large, run, at, 0, (struct bytes){(const char *)next->entries, next->used});
    json_runs_grow(&large->runs, run, next->own);
    drop_run(large, next);
    add_names(large, run, at, run->used);
}

void json_large_settle(struct json_large *large, struct json_run *run)
{
    if (run->used == 0) {
        drop_run(large, run);
    } else if (run->own.count <= RUN_COUNT_MAX / 4 && run->used <= RUN_USED_MAX / 4) {
        merge_if_small(large, run, json_run_next(run));
        merge_if_small(large, json_run_previous(run), run);
    } else {
        while (is_overfull(run) && cut(large, run, place_to_cut(large, run))) {
            run = json_run_next(run);
        }
    }
    renew_names(large);
}

/* ---- finding entries ---- */

/* The size of the entry at a spot; *used is what the entry takes in its run. */
static inline uint32_t entry_size(const struct json_large *large, struct json_spot spot,
                                  uint32_t *used)
{
    const uint8_t *entry = spot.run->entries + spot.at;
    const uint8_t *value = json_entry_value(entry, has_names(large));
    *used = (uint32_t)(value - entry) + json_packed_size(value);
    return *value == JSON_TAG_LARGE ? (uint32_t)(value - entry) + json_full_size(value) : *used;
}

/* Moves on to the entry that has the byte with that offset, or to the end of the run. */
static struct json_spot advance(const struct json_large *large, struct json_spot spot,
                                uint32_t offset)
{
    while (spot.at < spot.run->used) {
        uint32_t used;
        const uint32_t size = entry_size(large, spot, &used);
        if (spot.offset + size > offset) {
            break;
        }
        spot.offset += size;
        spot.at += used;
    }
    return spot;
}

struct json_spot json_large_at_offset(const struct json_large *large, uint32_t offset)
{
    if (offset >= large->runs.total.size) {
        struct json_run *last = json_runs_last(&large->runs);
        return (struct json_spot){last, last == NULL ? 0 : last->used, large->runs.total.size};
    }
    struct json_extent before;
    struct json_run *run = json_runs_at_offset(&large->runs, offset, &before);
    return advance(large, (struct json_spot){run, 0, before.size}, offset);
}

bool json_large_find(const struct json_large *object, struct bytes name, struct json_spot *out)
{
    struct json_run *run = NULL;
    const uint8_t *entry = NULL;
    if (object->names != NULL) {
        entry = json_names_find(object->names, name, &run);
    } else {
        for (run = json_runs_first(&object->runs); run != NULL; run = json_run_next(run)) {
            entry = json_find_entry(run->entries, run->entries + run->used, name);
            if (entry != NULL) {
                break;
            }
        }
    }
    if (entry == NULL) {
        return false;
    }
    const uint32_t at = (uint32_t)(entry - run->entries);
    *out = (struct json_spot){
        run, at, json_run_before(run).size + measure(object, run->entries, at).extent.size};
    return true;
}

/* ---- replacing ---- */

static int replace_text(struct json_large *large, uint32_t offset, uint32_t removed,
                        struct bytes text)
{
    const size_t before = large->runs.total.size;
    const size_t after = before - removed + text.size;
    const size_t capacity = store_allocated_size(large->text);
    if (after >= capacity) {
        char *moved = store_reallocate(large->text, after + 1 + before / TEXT_SLACK_SHARE);
        if (moved == NULL) {
            return TORC_ENOMEM;
        }
        large->text = moved;
        large->memory += store_allocated_size(moved) - capacity;
    }
    memmove(large->text + offset + text.size, large->text + offset + removed,
            before - offset - removed);
    if (text.size > 0) {
        memcpy(large->text + offset, text.data, text.size);
    }
    large->runs.total.size = (uint32_t)after;
    return TORC_OK;
}

static int replace_in_run(struct json_large *large, struct json_spot from, uint32_t to,
                          struct bytes body)
{
    struct json_run *run = from.run;
    const uint32_t removed = to - from.at;
    if (!make_room(large, run, removed, body.size)) {
        return TORC_ENOMEM;
    }
    const struct contents old = measure(large, run->entries + from.at, removed);
    const struct contents new = measure(large, (const uint8_t *)body.data, body.size);
    remove_names(large, run, from.at, to);
    if (old.memory > 0) {
        destroy_children(large, run->entries + from.at, run->entries + to);
    }
    overwrite(large, run, from.at, removed, body);
    json_runs_grow(&large->runs, run, json_extent_minus(new.extent, old.extent));
    large->memory += new.memory;
    add_names(large, run, from.at, from.at + (uint32_t)body.size);
    json_large_settle(large, run);
    return TORC_OK;
}

static bool is_within(const struct json_large *large, uint32_t offset, uint32_t size)
{
    return offset <= large->runs.total.size && size <= large->runs.total.size - offset;
}

/* Makes a run begin at that offset, unless the offset is the end. */
static int cut_at(struct json_large *large, uint32_t offset)
{
    const struct json_spot spot = json_large_at_offset(large, offset);
    return spot.offset != offset                               ? TORC_ECORRUPT
           : spot.run == NULL || cut(large, spot.run, spot.at) ? TORC_OK
                                                               : TORC_ENOMEM;
}

static void settle_at(struct json_large *large, uint32_t offset)
{
    struct json_run *run = json_large_at_offset(large, offset).run;
    run != NULL ? json_large_settle(large, run) : renew_names(large);
}

/* Replaces any range by whole runs. `source` may be NULL. */
static int replace_runs(struct json_large *large, uint32_t offset, uint32_t removed,
                        struct json_large *source)
{
    int result = cut_at(large, offset);
    result = result == TORC_OK ? cut_at(large, offset + removed) : result;
    if (result != TORC_OK) {
        renew_names(large);
        return result;
    }
    struct json_extent before;
    while (removed > 0) {
        struct json_run *run = json_runs_at_offset(&large->runs, offset, &before);
        removed -= run->own.size;
        destroy_children(large, run->entries, run->entries + run->used);
        drop_run(large, run);
    }
    uint32_t end = offset;
    if (source != NULL) {
        drop_names(source);
        struct json_run *after =
            offset == 0 ? NULL : json_runs_at_offset(&large->runs, offset - 1, &before);
        end += source->runs.total.size;
        for (struct json_run *run; (run = json_runs_first(&source->runs)) != NULL; after = run) {
            json_runs_remove(&source->runs, run);
            source->memory -= run_memory(run);
            link_run(large, after, run);
        }
        /* Only the large values in the runs are still counted at the source. */
        large->memory += source->memory - store_allocated_size(source);
        source->memory = store_allocated_size(source);
    }
    /* Each of the two seams may have a small run on either side. */
    const uint32_t seams[] = {offset - (offset > 0), offset, end - (end > 0), end};
    for (size_t i = 0; i < sizeof(seams) / sizeof(*seams); i++) {
        settle_at(large, seams[i]);
    }
    return TORC_OK;
}

/* Gives an empty array or object its first entries. */
static int fill(struct json_large *large, struct bytes body)
{
    const struct contents contents = measure(large, (const uint8_t *)body.data, body.size);
    struct json_run *run = create_run(body.data, body.size, contents.extent);
    if (run == NULL) {
        return TORC_ENOMEM;
    }
    large->memory += contents.memory;
    link_run(large, NULL, run);
    json_large_settle(large, run);
    return TORC_OK;
}

int json_large_replace(struct json_large *large, uint32_t offset, uint32_t removed,
                       struct bytes body)
{
    if (!is_within(large, offset, removed)) {
        return TORC_ECORRUPT;
    }
    if (large->kind == JSON_STRING) {
        return replace_text(large, offset, removed, body);
    }
    const struct json_spot from = json_large_at_offset(large, offset);
    if (from.offset != offset) {
        return TORC_ECORRUPT;
    }
    if (from.run == NULL) {
        return body.size == 0 ? TORC_OK : fill(large, body);
    }
    const struct json_spot to = advance(large, from, offset + removed);
    if (to.offset == offset + removed) {
        return replace_in_run(large, from, to.at, body);
    }
    /* The range spans several runs. Only the parser passes large values, and for one entry. */
    assert(measure(large, (const uint8_t *)body.data, body.size).memory == 0);
    struct json_large *source = json_large_create(large->kind, body);
    const int result = source == NULL ? TORC_ENOMEM : replace_runs(large, offset, removed, source);
    json_large_destroy(source);
    return result;
}

int json_large_replace_by_large(struct json_large *large, uint32_t offset, uint32_t removed,
                                struct json_large *source)
{
    assert(source->kind == large->kind);
    if (large->kind == JSON_STRING) {
        return json_large_replace(large, offset, removed,
                                  (struct bytes){source->text, source->runs.total.size});
    }
    return is_within(large, offset, removed) ? replace_runs(large, offset, removed, source)
                                             : TORC_ECORRUPT;
}

/* ---- life ---- */

struct json_large *json_large_create(enum json_kind kind, struct bytes body)
{
    assert(kind >= JSON_STRING);
    struct json_large *large = store_allocate(sizeof(*large));
    if (large == NULL) {
        return NULL;
    }
    *large = (struct json_large){.kind = kind, .memory = store_allocated_size(large)};
    if (json_large_replace(large, 0, 0, body) != TORC_OK) {
        store_release(large);
        return NULL;
    }
    return large;
}

/* Makes a copied run point to clones. After a failure the remaining pointers are NULL. */
static bool clone_children(struct json_large *clone, struct json_run *run)
{
    bool whole = true;
    for (const uint8_t *at = run->entries; at < run->entries + run->used;
         at = json_entry_end(at, has_names(clone))) {
        const uint8_t *value = json_entry_value(at, has_names(clone));
        if (*value == JSON_TAG_LARGE) {
            const struct json_large *child =
                whole ? json_large_clone(json_packed_large(value)) : NULL;
            json_write_pointer(run->entries + (value - run->entries), child);
            whole = child != NULL;
            clone->memory += whole ? child->memory : 0;
        }
    }
    return whole;
}

struct json_large *json_large_clone(const struct json_large *large)
{
    if (large->kind == JSON_STRING) {
        return json_large_create(JSON_STRING, (struct bytes){large->text, large->runs.total.size});
    }
    struct json_large *clone = json_large_create(large->kind, (struct bytes){0});
    if (clone == NULL) {
        return NULL;
    }
    struct json_run *last = NULL;
    for (struct json_run *run = json_runs_first(&large->runs); run != NULL;
         run = json_run_next(run)) {
        struct json_run *copy = create_run(run->entries, run->used, run->own);
        if (copy != NULL) {
            link_run(clone, last, copy);
        }
        if (copy == NULL || !clone_children(clone, copy)) {
            json_large_destroy(clone);
            return NULL;
        }
        last = copy;
    }
    renew_names(clone);
    return clone;
}

/* The values that wait to be freed are a stack, which begins at large->next_freed. */
bool json_large_free_some(struct json_large *large, struct freeing *freeing)
{
    while (freeing->budget > 0) {
        struct json_large *top = large->next_freed != NULL ? large->next_freed : large;
        struct json_run *run = json_runs_first(&top->runs);
        if (run == NULL) {
            const bool is_last = top == large;
            large->next_freed = top->next_freed;
            freeing_release(freeing, top->kind == JSON_STRING ? (void *)top->text : top->names);
            freeing_release(freeing, top);
            if (is_last) {
                return false;
            }
            continue;
        }
        for (const uint8_t *at = run->entries; at < run->entries + run->used;
             at = json_entry_end(at, has_names(top))) {
            struct json_large *child = json_packed_large(json_entry_value(at, has_names(top)));
            if (child != NULL) {
                child->next_freed = large->next_freed;
                large->next_freed = child;
            }
        }
        json_runs_remove(&top->runs, run);
        freeing_release(freeing, run->entries);
        freeing_release(freeing, run);
    }
    return true;
}

void json_large_destroy(struct json_large *large)
{
    if (large != NULL) {
        (void)json_large_free_some(large, &FREEING_ALL);
    }
}
