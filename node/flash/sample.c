/*
 * Estimates whether the values that can move have less than a quarter of the memory that the led,
 * evictable values take. Moving even those would leave the memory to cold values that cannot move.
 *
 * The mover's own walk cannot tell that. It passes over the slots in which nothing can move, and it
 * looks at as many keys of a huge slot as of a small one. So this samples the slots by their sizes.
 *
 * Bytes that no sample has seen count as movable. A burst of strings can fill a node between two
 * samples, and must not evict the keys that the last sample saw.
 */
#include "node/flash/flash_state.h"

#include "node/core/rest.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/keyspace.h"

#define SAMPLE_MS 100
#define POINTS 256 /* evenly spread over the bytes of all slots; those in led slots are sampled */
#define KEYS_PER_POINT 8
/* The most that a rare large value adds to the points of its keyspace. */
#define OUTLIER_POINTS 16
#define MOVABLE_SHARE 4
#define LOAD(field) atomic_load_explicit(&(field), memory_order_relaxed)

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
                            double point_bytes)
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
    worker->node->flash->movable_bytes += scale * (double)tally.movable_bytes;
    worker->node->flash->immovable_bytes += immovable < most ? immovable : most;
}

static void sample_led_slots(struct worker *worker)
{
    struct node *node = worker->node;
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
                sample_keyspace(worker, keys, passed / point_bytes, (double)point_bytes);
                passed %= point_bytes;
            }
        }
        slot_unlock(slot);
    }
}

/* The size that the led slots would have, if strings were added until they have their share. */
static int64_t find_few_movable_below(const struct node *node, double movable, double immovable)
{
    const double lacking = immovable / (MOVABLE_SHARE - 1) - movable;
    return lacking > 0 ? node_led_memory(node) + (int64_t)lacking : INT64_MIN;
}

bool sample_has_few_movable(const struct node *node)
{
    return node_led_memory(node) < LOAD(node->flash->few_movable_below);
}

void sample_values(struct worker *worker, uint64_t now_ms)
{
    struct node *node = worker->node;
    struct flash *flash = node->flash;
    if (node_kept_memory(node) < LOAD(flash->memory_max) / 2 || LOAD(flash->is_forced)) {
        flash->movable_bytes = 0;
        flash->immovable_bytes = 0;
        /* Without a sample, all values count as movable. */
        const int64_t led_bytes = node_led_memory(node);
        atomic_store(&flash->movable_estimate, led_bytes > 0 ? (uint64_t)led_bytes : 0);
        atomic_store(&flash->few_movable_below, INT64_MIN);
    } else if (now_ms >= flash->sample_at_ms && !node_rests(node) && !node_has_busy_slots(node)) {
        /* Earlier samples fade. A busy slot cannot be sampled, and may have all movable values. */
        flash->sample_at_ms = now_ms + SAMPLE_MS;
        flash->movable_bytes /= 2;
        flash->immovable_bytes /= 2;
        sample_led_slots(worker);
        /* The fading samples add up to twice the size of one. */
        const double movable = flash->movable_bytes / 2;
        const double immovable = flash->immovable_bytes / 2;
        atomic_store(&flash->movable_estimate, (uint64_t)movable);
        atomic_store(&flash->few_movable_below, find_few_movable_below(node, movable, immovable));
    }
}
