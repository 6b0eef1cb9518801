#include "node/usage/census.h"

#include "node/core/node.h"
#include "node/hotkeys/key_stats.h"
#include "node/store/keys/databases.h"
#include "node/store/keys/on_flash.h"

#include <math.h>

#define KEYS_PER_LOCK 128
#define SLOTS_ASSUMED_MIN 256 /* with one key group, no other slot need have keys */

void census_begin(struct census *census, struct node *node, size_t sample_size)
{
    const int64_t primary_bytes = node_primary_memory(node);
    const double bytes = (double)(primary_bytes > 0 ? primary_bytes : 1);
    size_t slots = 0;
    for (unsigned at = 0; at < SLOT_COUNT && (at = node_next_filled(node, at)) < SLOT_COUNT; at++) {
        slots++;
    }
    const double mean = (double)node_stored_memory(node) / fmax((double)slots, SLOTS_ASSUMED_MIN);
    *census =
        (struct census){.per_key = (double)sample_size / (double)(node_primary_keys(node) + 1),
                        .per_byte = (double)sample_size / bytes,
                        .large_slot_bytes = (size_t)fmax(2 * mean, BIG_KEY_BYTES_MIN)};
    big_keys_copy(&node->key_stats->big, &census->listed);
}

struct walk {
    struct census *census;
    struct big_keys *big_keys;
    struct keyspace *keys;
    census_visitor *visit;
    void *context;
    size_t steps;
};

static void count_key(struct walk *walk, const struct object *object, double weight)
{
    struct prefix_figures figures = {0};
    figures.of[PREFIX_KEYS] = weight;
    figures.of[PREFIX_BYTES] = weight * (double)object_memory(object);
    figures.of[PREFIX_FLASH] = weight * (double)object_absent_size(object);
    figures.of[PREFIX_LASTING] = keyspace_expire_at_ms(walk->keys, object) == 0 ? weight : 0;
    walk->census->sampled_keys++;
    walk->visit(walk->context, object_key(object), &figures);
}

static void take_key(void *context, const struct object *object)
{
    struct walk *walk = context;
    struct census *census = walk->census;
    const bool is_sampled = census->left > 0;
    walk->steps++;
    census->left -= is_sampled;
    if (census->big == BIG_SEARCHED && object_memory(object) >= BIG_KEY_BYTES_MIN) {
        count_key(walk, object, 1);
        big_keys_offer(walk->big_keys, walk->keys, object); /* for censuses that may not search */
    } else if (is_sampled && (census->big != BIG_LISTED ||
                              big_key_list_find(&census->listed, keyspace_number(walk->keys),
                                                object_key(object)) == NULL)) {
        count_key(walk, object, census->weight);
    }
}

static void begin_keyspace_locked(struct walk *walk, struct slot *slot)
{
    struct census *census = walk->census;
    const size_t count = keyspace_count(walk->keys);
    const double wanted = fmax((double)count * census->per_key,
                               (double)keyspace_memory(walk->keys) * census->per_byte);
    census->left = (size_t)fmin((double)count, ceil(wanted));
    census->weight = census->left == 0 ? 0 : (double)count / (double)census->left;
    census->big =
        census->left == count || databases_memory(slot_keys(slot)) < census->large_slot_bytes
            ? BIG_SAMPLED
        : count <= census->search_left ? BIG_SEARCHED
                                       : BIG_LISTED;
    census->search_left -= census->big == BIG_SEARCHED ? count : 0;
    for (size_t i = 0; census->big == BIG_LISTED && i < census->listed.count; i++) {
        const struct big_key *key = &census->listed.keys[i];
        const struct bytes name = {key->name, key->name_size};
        const struct object *object = keyspace_find(walk->keys, name, key_hash(name));
        if (object != NULL && key->database == keyspace_number(walk->keys)) {
            count_key(walk, object, 1);
        }
    }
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
        begin_keyspace_locked(walk, slot);
    }
    const bool searches = census->big == BIG_SEARCHED;
    const size_t budget = census->left < KEYS_PER_LOCK && !searches ? census->left : KEYS_PER_LOCK;
    const uint64_t next =
        budget == 0 ? 0 : keyspace_scan(walk->keys, place, budget, take_key, walk);
    return databases_cursor(walk->keys, census->left == 0 && !searches ? 0 : next);
}

bool census_go_on(struct census *census, struct node *node, size_t steps, census_visitor *visit,
                  void *context)
{
    struct walk walk = {
        .census = census, .big_keys = &node->key_stats->big, .visit = visit, .context = context};
    for (; walk.steps < steps && census->slot < SLOT_COUNT; walk.steps++) {
        if (census->cursor == 0 &&
            (census->slot = node_next_filled(node, census->slot)) == SLOT_COUNT) {
            break;
        }
        struct slot *slot = &node->slots[census->slot];
        uint64_t next = 0;
        if (slot_lock_for_report(slot, census->may_wait)) {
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
