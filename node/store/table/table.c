#include "node/store/table/table.h"

#include "base/error.h"
#include "node/store/allocate.h"

/* Three or four do, unless the objects crowd into a part of the hashes. A scan that deletes what it
 * finds leaves them so. */
#define RANDOM_TRIES_MAX 512
/* Objects that a scan prefetches at once. The more cache misses overlap, the less each costs. */
#define BURST_MAX 32u

void table_init(struct table *table)
{
    segment_init(&table->root, 0);
    atomic_init(&table->directory, NULL);
    table->memory = 0;
    atomic_init(&table->count, 0);
    atomic_init(&table->expiry_count, 0);
}

static bool directory_free_some(struct directory *directory, struct freeing *freeing,
                                bool are_members)
{
    size_t slots = (size_t)1 << directory->depth;
    while (directory->freed < slots && freeing->budget > 0) {
        struct segment *segment = directory->slots[directory->freed];
        if (segment == NULL) {
            directory->freed++; /* of a clone that was cut short */
            continue;
        }
        if (segment_free_some(segment, freeing, are_members)) {
            return true;
        }
        directory->freed += (size_t)1 << (directory->depth - segment->depth);
        freeing_release(freeing, segment);
    }
    if (directory->freed < slots) {
        return true;
    }
    freeing_release(freeing, directory);
    return false;
}

/* Says so; what it held is gone. */
static void set_empty(struct table *table)
{
    /* A prefetch may look at it without the lock. */
    atomic_store_explicit(&table->directory, NULL, memory_order_relaxed);
    atomic_store_explicit(&table->count, 0, memory_order_relaxed);
    atomic_store_explicit(&table->expiry_count, 0, memory_order_relaxed);
    table->memory = 0;
}

static bool free_some(struct table *table, struct freeing *freeing, bool are_members)
{
    struct directory *directory = table_directory(table);
    if (directory != NULL ? directory_free_some(directory, freeing, are_members)
                          : segment_free_some(&table->root, freeing, are_members)) {
        return true;
    }
    set_empty(table);
    return false;
}

bool table_free_some(struct table *table, struct freeing *freeing)
{
    return free_some(table, freeing, false);
}

bool table_free_members(struct table *table, struct freeing *freeing)
{
    return free_some(table, freeing, true);
}

void table_take(struct table *from, struct table *to)
{
    segment_take(&from->root, &to->root);
    atomic_store_explicit(&to->directory, table_directory(from), memory_order_relaxed);
    table_count_objects(to, (uint32_t)table_count(from));
    to->memory = from->memory;
    set_empty(from);
}

void table_clear(struct table *table)
{
    struct freeing all = FREEING_ALL;
    (void)table_free_some(table, &all);
}

/* The first hash behind those with that tag; 0 after the last one. */
static uint64_t tag_end_hash(const struct segment *segment, uint64_t hash, uint64_t tag)
{
    unsigned window = window_of_depth(segment->depth);
    uint64_t above = window == 0 ? 0 : hash >> (64 - window) << (64 - window);
    return above + ((tag + 1) << (ADDRESS_BITS - window));
}

struct scan {
    size_t budget;
    size_t used; /* of it */
    bool bytes;  /* is what it counts, else objects */
    keyspace_visitor *visit;
    void *context;
};

/* Prefetches the objects of the next entries, and returns where it has stopped. A prefetch blocks
 * the instructions after it until its page walk has ended, so only a burst of them overlaps. */
static size_t prefetch_burst(const struct segment *segment, size_t at, size_t most)
{
    const char *objects[BURST_MAX];
    size_t count = 0;
    most = most < BURST_MAX ? most : BURST_MAX;
    for (; at < segment->capacity && count < most; at++) {
        objects[count] = (const char *)segment_object(segment, at);
        count += objects[count] != NULL;
    }
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(objects[i]);
    }
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch((const void *)((uintptr_t)objects[i] + CACHE_LINE));
    }
    return at;
}

/* Visits the objects of a segment whose hash is not before `hash`, and all of one tag or none.
 * Returns the first hash that was not visited, 0 if there is none. */
static uint64_t scan_segment(const struct segment *segment, uint64_t hash, struct scan *scan)
{
    const uint64_t *entries = segment_entries(segment);
    uint64_t first_tag = segment_tag(segment, hash);
    uint64_t last_tag = first_tag;
    size_t prefetched = 0;
    for (size_t at = segment_home(segment, first_tag); at < segment->capacity; at++) {
        uint64_t tag = entry_tag(entries[at]);
        if (entries[at] == 0 || tag < first_tag) {
            continue;
        }
        if (scan->used >= scan->budget && tag != last_tag) {
            return tag_end_hash(segment, hash, last_tag);
        }
        if (at >= prefetched && scan->used < scan->budget) {
            prefetched = prefetch_burst(segment, at, scan->budget - scan->used);
        }
        const struct object *object = entry_object(entries[at]);
        scan->visit(scan->context, object);
        scan->used += scan->bytes ? object_weight(object) : 1;
        last_tag = tag;
    }
    return segment_end_hash(segment, hash);
}

static uint64_t scan_table(struct table *table, uint64_t cursor, struct scan *scan)
{
    if (cursor >= (uint64_t)1 << (64 - TABLE_CURSOR_SHIFT)) {
        return 0; /* not one of ours */
    }
    /* The tables are in the order of the hash. So whatever their sizes are and were, all that comes
     * before the cursor has been visited and nothing else has to be remembered. */
    uint64_t hash = cursor << TABLE_CURSOR_SHIFT;
    scan->budget = scan->budget == 0 ? 1 : scan->budget;
    do {
        hash = scan_segment(table_segment(table, hash), hash, scan);
    } while (hash != 0 && scan->used < scan->budget);
    return table_cursor(hash);
}

uint64_t table_scan(struct table *table, uint64_t cursor, size_t budget, keyspace_visitor *visit,
                    void *context)
{
    struct scan scan = {.budget = budget, .visit = visit, .context = context};
    return scan_table(table, cursor, &scan);
}

uint64_t table_scan_bytes(struct table *table, uint64_t cursor, size_t budget,
                          keyspace_visitor *visit, void *context)
{
    struct scan scan = {.budget = budget, .bytes = true, .visit = visit, .context = context};
    return scan_table(table, cursor, &scan);
}

/* Uniform however the objects are spread, but it walks over the segments to choose one by its share
 * of the objects. */
static struct object *random_by_counts(struct table *table, struct prng *prng)
{
    uint64_t rank = prng_below(prng, table_count(table));
    uint64_t hash = 0;
    const struct segment *segment = table_segment(table, hash);
    while (rank >= segment->count) {
        rank -= segment->count;
        hash = segment_end_hash(segment, hash);
        assert(hash != 0);
        segment = table_segment(table, hash);
    }
    struct object *object = NULL;
    while (object == NULL) {
        object = segment_object(segment, (size_t)prng_below(prng, segment->capacity));
    }
    return object;
}

struct object *table_random(struct table *table, struct prng *prng)
{
    if (table_count(table) == 0) {
        return NULL;
    }
    const struct directory *directory = table_directory(table);
    for (int i = 0; i < RANDOM_TRIES_MAX; i++) {
        /* Every place of every table must be as likely as any other. A segment of depth d is drawn
         * with probability 2^-d, so the range its place is drawn from must be in proportion. */
        const struct segment *segment = &table->root;
        uint64_t range = segment->capacity;
        if (directory != NULL) {
            segment = directory_segment(directory, prng_next(prng));
            range = (uint64_t)directory->capacity_max << (directory->depth - segment->depth);
        }
        uint64_t at = prng_below(prng, range);
        if (at < segment->capacity && segment_entries(segment)[at] != 0) {
            return segment_object(segment, (size_t)at);
        }
    }
    return random_by_counts(table, prng);
}

/* Puts copies of the objects of a segment into an empty one of the same depth. Adds to *memory what
 * they and the new entries take. 0 or TORC_ENOMEM, and then the segment may hold some of them. */
static int clone_segment(struct segment *segment, const struct segment *from, uint64_t *memory)
{
    struct entry_run run = segment_run(from);
    int result = segment_rebuild(segment, &run, from->count, segment_capacity_for(from->count));
    if (result != 0) {
        return result;
    }
    segment->next_expiry_ms = from->next_expiry_ms;
    uint64_t *entries = segment_entries(segment);
    bool failed = false;
    for (size_t at = 0; at < segment->capacity; at++) {
        segment_prefetch_ahead(segment, at);
        if (entries[at] == 0) {
            continue;
        }
        struct object *copy = failed ? NULL : object_clone(entry_object(entries[at]));
        failed = copy == NULL;
        *memory += failed ? 0 : object_memory(copy);
        entries[at] = failed ? 0 : entry_make(entry_tag(entries[at]), copy);
    }
    *memory += segment_memory(segment);
    return failed ? TORC_ENOMEM : 0;
}

static int clone_segments(struct directory *directory, const struct directory *from,
                          uint64_t *memory)
{
    size_t slots = (size_t)1 << from->depth;
    for (size_t slot = 0; slot < slots;) {
        const struct segment *source = from->slots[slot];
        struct segment *segment = segment_create(source->depth);
        if (segment == NULL) {
            return TORC_ENOMEM;
        }
        int result = clone_segment(segment, source, memory);
        *memory += store_allocated_size(segment);
        directory->memory += store_allocated_size(segment) + segment_memory(segment);
        directory->segments_at[segment->depth]++;
        directory_place(directory, segment, (uint64_t)slot << (64 - from->depth));
        if (result != 0) {
            return result;
        }
        slot += (size_t)1 << (from->depth - source->depth);
    }
    return 0;
}

static int clone_all(struct table *table, const struct table *from)
{
    const struct directory *source = table_directory(from);
    if (source == NULL) {
        return clone_segment(&table->root, &from->root, &table->memory);
    }
    struct directory *directory = directory_create(source->depth, NULL);
    if (directory == NULL) {
        return TORC_ENOMEM;
    }
    for (size_t slot = 0; slot < (size_t)1 << source->depth; slot++) {
        directory->slots[slot] = NULL;
    }
    atomic_store_explicit(&table->directory, directory, memory_order_relaxed);
    directory->memory = store_allocated_size(directory);
    table->memory += directory->memory;
    return clone_segments(directory, source, &table->memory);
}

int table_clone(struct table *table, const struct table *from)
{
    int result = clone_all(table, from);
    if (result != 0) {
        table_clear(table);
        return result;
    }
    table_count_objects(table, (uint32_t)table_count(from));
    table_count_expiries(table, (int64_t)table_expiry_count(from));
    return 0;
}
