#include "node/usage/census.h"

#include "node/core/node.h"
#include "node/store/keys/databases.h"

#include <math.h>

#define KEYS_PER_LOCK 128

void census_begin(struct census *census, const struct node *node, size_t sample_size)
{
    const int64_t bytes = node_led_memory(node);
    *census = (struct census){.per_key = (double)sample_size / (double)(node_led_keys(node) + 1),
                              .per_byte = (double)sample_size / (double)(bytes > 0 ? bytes : 1)};
}

struct walk {
    struct census *census;
    struct keyspace *keys;
    census_visitor *visit;
    void *context;
    size_t steps;
};

static void take_key(void *context, const struct object *object)
{
    struct walk *walk = context;
    struct census *census = walk->census;
    walk->steps++;
    if (census->left == 0) {
        return;
    }
    census->left--;
    census->sampled_keys++;
    struct prefix_figures figures = {0};
    figures.of[PREFIX_KEYS] = census->weight;
    figures.of[PREFIX_BYTES] = census->weight * (double)object_memory(object);
    figures.of[PREFIX_LASTING] =
        keyspace_expire_at_ms(walk->keys, object) == 0 ? census->weight : 0;
    walk->visit(walk->context, object_key(object), &figures);
}

/* Returns the next cursor; 0 = the slot is done. */
static uint64_t walk_slot_locked(struct walk *walk, struct slot *slot)
{
    struct census *census = walk->census;
    uint64_t place = 0;
    walk->keys = slot_leads(slot) ? databases_at(slot_keys(slot), census->cursor, &place) : NULL;
    if (walk->keys == NULL) {
        return 0;
    }
    if (place == 0) {
        const double count = (double)keyspace_count(walk->keys);
        const double wanted =
            fmax(count * census->per_key, (double)keyspace_memory(walk->keys) * census->per_byte);
        census->left = (size_t)fmin(count, ceil(wanted));
        census->weight = census->left == 0 ? 0 : count / (double)census->left;
    }
    const size_t budget = census->left < KEYS_PER_LOCK ? census->left : KEYS_PER_LOCK;
    const uint64_t next =
        budget == 0 ? 0 : keyspace_scan(walk->keys, place, budget, take_key, walk);
    return databases_cursor(walk->keys, census->left == 0 ? 0 : next);
}

bool census_go_on(struct census *census, struct node *node, size_t steps, census_visitor *visit,
                  void *context)
{
    struct walk walk = {.census = census, .visit = visit, .context = context};
    for (; walk.steps < steps && census->slot < SLOT_COUNT; walk.steps++) {
        if (census->cursor == 0 &&
            (census->slot = node_next_filled(node, census->slot)) == SLOT_COUNT) {
            break;
        }
        struct slot *slot = &node->slots[census->slot];
        uint64_t next = 0;
        if (slot_try_lock(slot)) {
            next = walk_slot_locked(&walk, slot);
            slot_unlock(slot);
        } else {
            census->busy_slots++;
        }
        census->cursor = next;
        census->slot += next == 0;
    }
    return census->slot == SLOT_COUNT;
}
