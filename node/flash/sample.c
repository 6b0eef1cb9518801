/*
 * Estimates whether the values that can move have less than a quarter of the memory that the
 * evictable values of the primary slots take. Moving even those would leave the memory to cold
 * values that cannot move.
 *
 * The mover's own walk cannot tell that. It passes over the slots in which nothing can move, and it
 * looks at as many keys of a huge slot as of a small one. So this samples the slots by their sizes.
 *
 * A burst of writes can fill a small node between two regular samples, and change the answer. So
 * growth causes a sample too.
 */
#include "node/flash/flash_state.h"

#include "node/core/rest.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/keyspace.h"

#define SAMPLE_MS 100
#define POINTS 256 /* evenly spread over all slots' bytes; those in primary slots are sampled */
#define KEYS_PER_POINT 8
/* The most that a rare large value adds to the points of its keyspace. */
#define OUTLIER_POINTS 16
#define MOVABLE_SHARE 4
/* Earlier samples are outdated once the keys have grown by an eighth. */
#define GROWTH_SHARE 8
#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

/* Bytes in the primary slots. */
struct estimate {
    double movable, immovable;
};

/* What some keys of one keyspace take of the memory. */
struct tally {
    const struct worker *worker;
    struct keyspace *keys;
    size_t count, movable_bytes, immovable_bytes;
};

static void count_object(void *context, const struct object *object)
{
    struct tally *tally = context;
    tally->count++;
    if (object_has_stub(object)) {
        tally->movable_bytes += object_is_absent(object) ? 0 : object_memory(object);
        return;
    }
    if (flash_is_kept(tally->worker, tally->keys, object)) {
        return;
    }
    if (mover_is_worth_writing(tally->worker, tally->keys, object)) {
        tally->movable_bytes += object_memory(object);
    } else {
        tally->immovable_bytes += object_memory(object);
    }
}

/* The keyspace stands for `points` times `point_bytes`. Slot lock held. */
static void sample_keyspace(struct worker *worker, struct keyspace *keys, size_t points,
                            double point_bytes, struct estimate *found)
{
    struct tally tally = {.worker = worker, .keys = keys};
    const size_t wanted = points * KEYS_PER_POINT;
    if (keyspace_count(keys) > wanted) {
        (void)keyspace_scan(keys, table_cursor(prng_next(&worker->prng)), wanted, count_object,
                            &tally);
    }
    if (tally.count < wanted) {
        (void)keyspace_scan(keys, 0, wanted - tally.count, count_object, &tally);
    }
    if (tally.count == 0) {
        return;
    }
    const double to_all_keys = (double)keyspace_count(keys) / (double)tally.count;
    const double scale = to_all_keys * (double)points * point_bytes / (double)keyspace_memory(keys);
    const double immovable = scale * (double)tally.immovable_bytes;
    const double most = (double)(points + OUTLIER_POINTS) * point_bytes;
    found->movable += scale * (double)tally.movable_bytes;
    found->immovable += immovable < most ? immovable : most;
}

static struct estimate sample_primary_slots(struct worker *worker)
{
    struct node *node = worker->node;
    struct estimate found = {0};
    const size_t point_bytes = node_memory(node) / POINTS + 1;
    size_t passed = prng_below(&worker->prng, point_bytes); /* bytes since the last point */
    for (struct slot *slot = node->slots; slot < node->slots + SLOT_COUNT; slot++) {
        if (!slot_try_lock(slot)) {
            continue;
        }
        struct keyspace *keys = slot->copy.role == COPY_PRIMARY ? slot_keys(slot) : NULL;
        for (; keys != NULL; keys = keyspace_next(keys)) {
            passed += keyspace_memory(keys);
            if (passed >= point_bytes) {
                sample_keyspace(worker, keys, passed / point_bytes, (double)point_bytes, &found);
                passed %= point_bytes;
            }
        }
        slot_unlock(slot);
    }
    return found;
}

static bool needs_samples(const struct node *node)
{
    const struct flash *flash = node->flash;
    return node_stored_memory(node) >= LOAD(flash->memory_max) / 2 && !LOAD(flash->is_forced);
}

static bool has_grown(const struct node *node)
{
    const int64_t sampled = LOAD(node->flash->sampled_bytes);
    return node_stored_memory(node) > sampled + sampled / GROWTH_SHARE;
}

/* A sample counts as much as all earlier ones together, unless those are outdated. */
static void take_sample(struct worker *worker)
{
    struct flash *flash = worker->node->flash;
    if (atomic_exchange(&flash->is_sampling, true)) {
        return;
    }
    const double weight = has_grown(worker->node) ? 1 : 0.5;
    atomic_store(&flash->sampled_bytes, node_stored_memory(worker->node));
    const struct estimate found = sample_primary_slots(worker);
    flash->movable_bytes += weight * (found.movable - flash->movable_bytes);
    flash->immovable_bytes += weight * (found.immovable - flash->immovable_bytes);
    atomic_store(&flash->movable_estimate, (uint64_t)flash->movable_bytes);
    atomic_store(&flash->has_few_movable,
                 flash->movable_bytes <
                     (flash->movable_bytes + flash->immovable_bytes) / MOVABLE_SHARE);
    atomic_store(&flash->is_sampling, false);
}

void sample_values(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    struct flash *flash = node->flash;
    if (!needs_samples(node)) {
        /* Without a sample, all values count as movable. */
        const int64_t primary_bytes = node_primary_memory(node);
        atomic_store(&flash->movable_estimate, primary_bytes > 0 ? (uint64_t)primary_bytes : 0);
        atomic_store(&flash->has_few_movable, false);
        atomic_store(&flash->sampled_bytes, 0);
    } else if (now_ms >= flash->sample_at_ms && !node_rests(node) && !node_has_busy_slots(node)) {
        /* A busy slot cannot be sampled, and may have all movable values. */
        flash->sample_at_ms = now_ms + SAMPLE_MS;
        take_sample(worker);
    }
}

void sample_after_growth(struct worker *worker)
{
    const struct node *node = worker->node;
    /* If has_few_movable is set already, a sample that misses a busy slot can do no harm. */
    if (has_grown(node) && needs_samples(node) &&
        (LOAD(node->flash->has_few_movable) || !node_has_busy_slots(node))) {
        take_sample(worker);
    }
}
