/* Walks over the objects of a table by the time they expire: keys, or the fields of a large hash.
 */
#include "node/store/keys/expiry_hints.h"
#include "node/store/keys/keyspace.h"
#include "node/store/value_type.h"

#define EXPIRY_LOOK_MAX 4096 /* objects one sweep may look at: some tens of microseconds */
#define SWEEP_BATCH 32u      /* objects that are pulled before the first of them is visited */
#define FIELDS_PER_KEY 8u    /* a visit of a hash costs one key of the budget for so many fields */

static void set_hint(struct table *table, uint64_t hash, uint64_t next_expiry_ms)
{
    struct segment *segment = table_segment(table, hash);
    segment->next_expiry_ms = next_expiry_ms;
    if (segment != &table->root) {
        directory_update_soonest(table_directory(table), segment, hash);
    }
}

void table_expect_expiry(struct table *table, uint64_t hash, uint64_t expire_at_ms)
{
    if (expire_at_ms < table_segment(table, hash)->next_expiry_ms) {
        set_hint(table, hash, expire_at_ms);
    }
}

uint64_t table_next_expiry_ms(const struct table *table)
{
    const struct directory *directory = table_directory(table);
    uint64_t next = directory == NULL ? table->root.next_expiry_ms : directory->soonest[1];
    return next == EXPIRY_NONE ? 0 : next;
}

uint64_t keyspace_next_expiry_ms(const struct keyspace *keys)
{
    return table_next_expiry_ms(&keys->table);
}

void keyspace_share_hint(const struct keyspace *keys)
{
    struct expiry_hints *hints = keyspace_store(keys)->hints;
    const uint64_t at_ms = keyspace_next_expiry_ms(keys);
    if (hints != NULL && at_ms != 0 && at_ms < expiry_hint_of_slot(hints, keys->slot)) {
        expiry_hints_set(hints, keys->slot, at_ms);
    }
}

void keyspace_expect_expiry(struct keyspace *keys, uint64_t hash, uint64_t at_ms)
{
    if (at_ms < table_segment(&keys->table, hash)->next_expiry_ms) {
        set_hint(&keys->table, hash, at_ms);
        keyspace_share_hint(keys);
    }
}

/* Finds a segment with a hint not later than the limit whose hashes are not before *hash, and moves
 * *hash to it. NULL if there is none. */
static struct segment *next_due(struct table *table, uint64_t *hash, uint64_t limit_ms)
{
    const struct directory *directory = table_directory(table);
    if (directory == NULL) {
        return *hash == 0 && table->root.next_expiry_ms <= limit_ms ? &table->root : NULL;
    }
    size_t slot =
        directory_next_due(directory, (size_t)(*hash >> (64 - directory->depth)), limit_ms);
    if (slot == SIZE_MAX) {
        return NULL;
    }
    *hash = (uint64_t)slot << (64 - directory->depth);
    return directory->slots[slot];
}

double keyspace_mean_ttl_ms(struct keyspace *keys, uint64_t now_ms)
{
    double sum_ms = 0;
    size_t count = 0;
    size_t looked = 0;
    uint64_t hash = 0;
    do {
        const struct segment *segment = next_due(&keys->table, &hash, EXPIRY_NONE - 1);
        if (segment == NULL) {
            break;
        }
        for (size_t at = 0; at < segment->capacity; at++) {
            const uint64_t at_ms = segment_expire_at_ms(segment, at);
            sum_ms += at_ms > now_ms ? (double)(at_ms - now_ms) : 0;
            count += at_ms > now_ms;
        }
        looked += segment->capacity;
        hash = segment_end_hash(segment, hash);
    } while (count == 0 && hash != 0 && looked < EXPIRY_LOOK_MAX);
    return count == 0 ? 0 : sum_ms / (double)count;
}

struct sweep {
    struct table *table;
    struct keyspace *keys; /* that owns the table; NULL for the fields of a hash */
    uint64_t now_ms;
    size_t budget;
    size_t visited;
    size_t looked; /* at objects */
    keyspace_expirer *visit;
    void *context;
};

/* Some objects of a segment whose time has come. */
struct batch {
    struct object *objects[SWEEP_BATCH];
    size_t count;
};

/* Gathers up to so many of the due from a place on and pulls them; lowers *soonest_ms to when the
 * others expire. Returns the place of the first that was not looked at. */
static size_t gather_due(const struct segment *segment, size_t at, uint64_t now_ms,
                         size_t count_max, struct batch *batch, uint64_t *soonest_ms)
{
    uint64_t soonest_last_ms = EXPIRY_NONE;
    batch->count = 0;
    for (; at < segment->capacity; at++) {
        /* When it is there for the last time. Of what never expires, 0, that is the end of time. */
        uint64_t last_ms = segment_expire_at_ms(segment, at) - 1;
        if (TORC_LIKELY(last_ms >= now_ms)) {
            soonest_last_ms = last_ms < soonest_last_ms ? last_ms : soonest_last_ms;
            continue;
        }
        if (batch->count == count_max) {
            break;
        }
        struct object *object = segment_object(segment, at);
        __builtin_prefetch(object);
        batch->objects[batch->count++] = object;
    }
    if (soonest_last_ms < *soonest_ms) {
        *soonest_ms = soonest_last_ms + 1;
    }
    return at;
}

/* Visits the hashes of a segment that have fields due, and lowers *soonest_ms to when other fields
 * expire. False if the budget ended first. */
static bool sweep_hashes(struct sweep *sweep, const struct segment *segment, uint64_t *soonest_ms)
{
    for (size_t at = 0; at < segment->capacity;) {
        segment_prefetch_ahead(segment, at);
        struct object *object = segment_object(segment, at);
        const uint64_t next_ms = object == NULL ? 0 : object_next_field_expiry_ms(object);
        if (!object_expired_at(next_ms, sweep->now_ms)) {
            *soonest_ms = next_ms != 0 && next_ms < *soonest_ms ? next_ms : *soonest_ms;
            at++;
            continue;
        }
        const size_t left = sweep->budget - sweep->visited;
        const size_t cost = 1 + value_type_of(object)->count(object) / FIELDS_PER_KEY;
        if (left == 0) {
            return false;
        }
        sweep->visited += cost < left ? cost : left;
        /* Stay at this entry: it now holds the rest of the hash, or the next key. */
        sweep->visit(sweep->context, sweep->keys, object);
    }
    return true;
}

/* Visits the expired of one segment. Sets its hint to what it found, if it got to the end and all
 * of them were deleted. */
static void sweep_segment(struct sweep *sweep, struct segment *segment, uint64_t hash)
{
    uint64_t soonest_ms = EXPIRY_NONE;
    size_t at = 0;
    size_t kept = 0;
    bool ended = false;
    struct batch batch;
    sweep->looked += segment->count;
    segment->pinned = true;
    do {
        size_t left = sweep->budget - sweep->visited;
        uint32_t count = segment->count;
        at = gather_due(segment, at, sweep->now_ms, left < SWEEP_BATCH ? left : SWEEP_BATCH, &batch,
                        &soonest_ms);
        ended = at == segment->capacity;
        for (size_t i = 0; i < batch.count; i++) {
            sweep->visit(sweep->context, sweep->keys, batch.objects[i]);
        }
        sweep->visited += batch.count;
        uint32_t deleted = count - segment->count;
        kept += batch.count - deleted;
        /* What stood behind the deleted has moved, by one place for each of them at most. */
        at -= deleted;
    } while (!ended && batch.count > 0);
    const bool has_hashes = sweep->keys != NULL && sweep->keys->timed_hashes > 0;
    const bool done =
        ended && kept == 0 && (!has_hashes || sweep_hashes(sweep, segment, &soonest_ms));
    segment->pinned = false;
    if (done) {
        set_hint(sweep->table, hash, soonest_ms);
    }
    if (sweep->keys != NULL) {
        keyspace_give_room(sweep->keys, hash);
    } else if (ended) {
        /* Not sooner: the rest all lies at one end, and would crowd together in a smaller table. */
        table_give_room(sweep->table, hash);
    }
}

static size_t sweep_table(struct sweep sweep)
{
    uint64_t hash = 0;
    bool ended = false;
    while (!ended && sweep.visited < sweep.budget && sweep.looked < EXPIRY_LOOK_MAX) {
        struct segment *segment = next_due(sweep.table, &hash, sweep.now_ms);
        if (segment == NULL) {
            break;
        }
        uint8_t depth = segment->depth;
        uint64_t end = segment_end_hash(segment, hash);
        sweep_segment(&sweep, segment, hash);
        /* Deletions may have made it one with a neighbour, which then is looked at as well. */
        segment = table_segment(sweep.table, hash);
        bool merged = segment->depth < depth;
        hash = merged ? segment_first_hash(segment, hash) : end;
        ended = !merged && end == 0;
    }
    return sweep.visited;
}

size_t keyspace_expired(struct keyspace *keys, uint64_t now_ms, size_t budget,
                        keyspace_expirer *visit, void *context)
{
    return sweep_table(
        (struct sweep){&keys->table, keys, now_ms, budget, .visit = visit, .context = context});
}

size_t table_expired(struct table *table, uint64_t now_ms, size_t budget, keyspace_expirer *visit,
                     void *context)
{
    return sweep_table(
        (struct sweep){table, NULL, now_ms, budget, .visit = visit, .context = context});
}

size_t table_expired_count(struct table *table, uint64_t now_ms)
{
    size_t count = 0;
    uint64_t hash = 0;
    const struct segment *segment = next_due(table, &hash, now_ms);
    while (segment != NULL) {
        uint64_t soonest_ms = EXPIRY_NONE;
        for (size_t at = 0; at < segment->capacity; at++) {
            const uint64_t at_ms = segment_expire_at_ms(segment, at);
            count += object_expired_at(at_ms, now_ms);
            soonest_ms = at_ms != 0 && at_ms < soonest_ms ? at_ms : soonest_ms;
        }
        set_hint(table, hash, soonest_ms);
        hash = segment_end_hash(segment, hash);
        segment = hash == 0 ? NULL : next_due(table, &hash, now_ms);
    }
    return count;
}
