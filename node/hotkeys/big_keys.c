#include "node/hotkeys/big_keys.h"

#include "node/store/keys/databases.h"

#include <stdlib.h>
#include <string.h>

#define SCAN_STEPS 2048 /* slots and keys per report; a worker may have to make the report */
#define SCAN_KEYS_PER_LOCK 128

static struct bytes name_of(const struct big_key *key)
{
    return (struct bytes){key->name, key->name_size};
}

struct big_key *big_key_list_find(struct big_key_list *list, unsigned database, struct bytes name)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->keys[i].database == database && bytes_equal(name_of(&list->keys[i]), name)) {
            return &list->keys[i];
        }
    }
    return NULL;
}

/* NULL if the list is full of bigger keys. */
static struct big_key *claim_place(struct big_key_list *list, uint64_t bytes)
{
    if (list->count < BIG_KEYS_MAX) {
        return &list->keys[list->count++];
    }
    struct big_key *smallest = &list->keys[0];
    for (size_t i = 1; i < list->count; i++) {
        smallest = list->keys[i].bytes < smallest->bytes ? &list->keys[i] : smallest;
    }
    return smallest->bytes < bytes ? smallest : NULL;
}

void big_keys_offer(struct big_keys *big, const struct keyspace *keys, const struct object *object)
{
    const uint64_t bytes = object_plain_memory(object);
    if (bytes < BIG_KEY_BYTES_MIN || object_key(object).size > BIG_KEY_NAME_SIZE_MAX) {
        return;
    }
    const struct bytes name = object_key(object);
    const unsigned database = keyspace_number(keys);
    spin_lock(&big->lock);
    struct big_key *key = big_key_list_find(&big->list, database, name);
    if (key == NULL) {
        key = claim_place(&big->list, bytes);
    }
    if (key != NULL) {
        key->bytes = bytes;
        key->type = object_type_name(object);
        key->database = (uint16_t)database;
        key->name_size = (uint16_t)name.size;
        memcpy(key->name, name.data, name.size);
    }
    spin_unlock(&big->lock);
}

static void unlist(struct big_keys *big, const struct big_key *gone)
{
    spin_lock(&big->lock);
    struct big_key *key = big_key_list_find(&big->list, gone->database, name_of(gone));
    if (key != NULL) {
        big->list.count--;
        memmove(key, &big->list.keys[big->list.count], sizeof(*key));
    }
    spin_unlock(&big->lock);
}

/* A key whose slot a long command holds keeps its last size. */
static void measure_again(struct big_keys *big, struct slot *slots, const struct key_groups *groups,
                          const struct big_key *key)
{
    const struct bytes name = name_of(key);
    struct slot *slot = &slots[key_groups_slot(groups, name)];
    if (!slot_lock_for_report(slot, true)) {
        return;
    }
    struct keyspace *keys =
        slot_leads(slot) ? keyspace_find_in(slot_keys(slot), key->database) : NULL;
    const struct object *object = keys == NULL ? NULL : keyspace_find(keys, name, key_hash(name));
    if (object != NULL && object_plain_memory(object) >= BIG_KEY_BYTES_MIN) {
        big_keys_offer(big, keys, object);
    } else {
        unlist(big, key);
    }
    slot_unlock(slot);
}

static void visit(void *context, const struct object *object)
{
    struct big_keys *big = context;
    big->steps++;
    big_keys_offer(big, big->walk.keys, object);
}

static void scan_some(struct big_keys *big, struct slot *slots)
{
    const struct key_visitor visitor = {visit, big, .step_keys = SCAN_KEYS_PER_LOCK};
    for (big->steps = 0; big->steps < SCAN_STEPS; big->steps++) {
        big->walk.slot %= SLOT_COUNT; /* at its end, the walk begins again */
        struct slot *slot = &slots[big->walk.slot];
        if (!slot_try_lock(slot)) {
            key_walk_skip_slot(&big->walk);
            continue;
        }
        if (slot_leads(slot) && databases_memory(slot_keys(slot)) >= BIG_KEY_BYTES_MIN) {
            key_walk_step(&big->walk, slot, &visitor);
        } else {
            key_walk_skip_slot(&big->walk);
        }
        slot_unlock(slot);
    }
}

void big_keys_copy(struct big_keys *big, struct big_key_list *out)
{
    spin_lock(&big->lock);
    out->count = big->list.count;
    memcpy(out->keys, big->list.keys, out->count * sizeof(out->keys[0]));
    spin_unlock(&big->lock);
}

static int bigger_first(const void *left, const void *right)
{
    const struct big_key *a = left;
    const struct big_key *b = right;
    return a->bytes == b->bytes  ? bytes_compare(name_of(a), name_of(b))
           : a->bytes > b->bytes ? -1
                                 : 1;
}

void big_keys_report(struct big_keys *big, struct slot *slots, const struct key_groups *groups,
                     struct big_key_list *out)
{
    /* Work on a copy, since a slot's lock must not be taken under the list's lock. */
    big_keys_copy(big, out);
    for (size_t i = 0; i < out->count; i++) {
        measure_again(big, slots, groups, &out->keys[i]);
    }
    if (!atomic_exchange(&big->scanning, true)) {
        scan_some(big, slots);
        atomic_store(&big->scanning, false);
    }
    big_keys_copy(big, out);
    qsort(out->keys, out->count, sizeof(out->keys[0]), bigger_first);
}
