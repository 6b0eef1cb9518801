#include "node/store/keys/merge.h"

#include "base/chains.h"
#include "base/error.h"
#include "node/store/keys/places.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define BATCH_BYTES (16u * 1024) /* of keys that are listed, and then deleted or moved */

struct range {
    uint64_t from, to;
};

struct outdated {
    struct chained by_hash;
    struct outdated *next;
    struct keyspace *keys;
    size_t size;
    char name[];
};

struct merge {
    struct keyspace *old, *incoming;
    struct buf kept; /* struct range; sorted, and none overlaps another */
    struct chains by_hash;
    struct outdated *outdated;
    size_t outdated_bytes;
    size_t old_count; /* when the merge was created */
    size_t kept_count;
    bool has_failed; /* there was no memory to note an outdated key */
};

struct merge *merge_create(struct keyspace *old, struct keyspace *incoming)
{
    struct merge *merge = malloc(sizeof(*merge));
    if (merge != NULL) {
        *merge =
            (struct merge){.old = old, .incoming = incoming, .old_count = databases_count(old)};
    }
    return merge;
}

void merge_destroy(struct merge *merge)
{
    while (merge->outdated != NULL) {
        struct outdated *first = merge->outdated;
        merge->outdated = first->next;
        free(first);
    }
    chains_deinit(&merge->by_hash);
    buf_deinit(&merge->kept);
    free(merge);
}

size_t merge_memory(const struct merge *merge)
{
    return sizeof(*merge) + merge->kept.capacity + merge->by_hash.size * sizeof(void *) +
           merge->outdated_bytes;
}

/* ---- kept ranges ---- */

static size_t range_count(const struct merge *merge)
{
    return buf_size(&merge->kept) / sizeof(struct range);
}

static struct range *range_at(const struct merge *merge, size_t index)
{
    assert(index < range_count(merge));
    return (struct range *)(void *)buf_head(&merge->kept) + index;
}

/* The index of the first range that ends behind the place. */
static size_t find_range(const struct merge *merge, uint64_t place)
{
    size_t low = 0;
    size_t high = range_count(merge);
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (range_at(merge, middle)->to <= place) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool overlaps_kept(const struct merge *merge, struct range range)
{
    const size_t index = find_range(merge, range.from);
    return index < range_count(merge) && range_at(merge, index)->from < range.to;
}

/* Ranges come nearly in order, so few have to make way. False: there is no memory. */
static bool insert_range(struct merge *merge, struct range range)
{
    const size_t count = range_count(merge);
    const size_t index = find_range(merge, range.from);
    if (index > 0 && range_at(merge, index - 1)->to == range.from) {
        range_at(merge, index - 1)->to = range.to;
        return true;
    }
    if (index < count && range_at(merge, index)->from == range.to) {
        range_at(merge, index)->from = range.from;
        return true;
    }
    if (buf_reserve(&merge->kept, sizeof(range)) != TORC_OK) {
        return false;
    }
    buf_commit(&merge->kept, sizeof(range));
    struct range *at = range_at(merge, index);
    memmove(at + 1, at, (count - index) * sizeof(range));
    *at = range;
    return true;
}

bool merge_keep(struct merge *merge, struct merge_range range)
{
    assert(range.from < range.to);
    const struct range places = {range.from, range.to};
    if (overlaps_kept(merge, places) || !insert_range(merge, places)) {
        return false;
    }
    merge->kept_count += range.key_count;
    return true;
}

/* ---- outdated keys ---- */

static struct bytes name_of(const struct outdated *key)
{
    return (struct bytes){key->name, key->size};
}

static bool is_outdated(const struct merge *merge, const struct keyspace *keys, struct bytes key,
                        uint64_t hash)
{
    for (struct chained *at = chains_first(&merge->by_hash, hash); at != NULL;
         at = chains_next(at)) {
        const struct outdated *found = CHAINED_IN(at, struct outdated, by_hash);
        if (found->keys == keys && bytes_equal(name_of(found), key)) {
            return true;
        }
    }
    return false;
}

void merge_outdate(struct merge *merge, unsigned database, struct bytes key, uint64_t hash)
{
    const uint64_t place = place_of(database, hash);
    struct keyspace *keys = keyspace_find_in(merge->old, database);
    if (keys == NULL || !overlaps_kept(merge, (struct range){place, place + 1}) ||
        keyspace_find(keys, key, hash) == NULL || is_outdated(merge, keys, key, hash)) {
        return;
    }
    struct outdated *noted = malloc(sizeof(*noted) + key.size);
    if (noted == NULL || chains_add(&merge->by_hash, &noted->by_hash, hash) != TORC_OK) {
        free(noted);
        merge->has_failed = true;
        return;
    }
    noted->keys = keys;
    noted->size = key.size;
    if (key.size > 0) {
        memcpy(noted->name, key.data, key.size);
    }
    noted->next = merge->outdated;
    merge->outdated = noted;
    merge->outdated_bytes += sizeof(*noted) + key.size;
    merge->kept_count--;
}

/* ---- the end ---- */

size_t merge_kept_count(const struct merge *merge)
{
    return merge->kept_count;
}

size_t merge_change_count(const struct merge *merge)
{
    return merge->old_count - merge->kept_count + databases_count(merge->incoming);
}

bool merge_will_have(const struct merge *merge, uint64_t key_count)
{
    return !merge->has_failed && databases_count(merge->old) == merge->old_count &&
           merge->kept_count + databases_count(merge->incoming) == key_count;
}

static void list_key(void *context, const struct placed_key *key)
{
    buf_append(context, key, sizeof(*key));
}

/* Takes the next key off the front of the range. The caller may delete or move it. `batch` has the
 * keys that were found ahead. False: none is left, or batch->failed. */
static bool take_key(struct keyspace *all, struct range *range, struct buf *batch,
                     struct placed_key *out)
{
    while (buf_size(batch) == 0 && range->from < range->to) {
        const struct places_walk walk = {range->from, range->to, BATCH_BYTES, list_key, batch};
        range->from = places_visit(all, &walk);
    }
    if (buf_size(batch) == 0 || batch->failed) {
        return false;
    }
    memcpy(out, buf_head(batch), sizeof(*out));
    buf_consume(batch, sizeof(*out));
    return true;
}

static void delete_old(const struct merge *merge, struct buf *batch)
{
    const size_t count = range_count(merge);
    for (size_t i = 0; i <= count; i++) {
        struct range gap = {i == 0 ? 0 : range_at(merge, i - 1)->to,
                            i == count ? PLACES_END : range_at(merge, i)->from};
        for (struct placed_key key; take_key(merge->old, &gap, batch, &key);) {
            (void)keyspace_delete(key.keys, object_key(key.object), key.hash);
        }
    }
    for (const struct outdated *key = merge->outdated; key != NULL; key = key->next) {
        (void)keyspace_delete(key->keys, name_of(key), key->by_hash.hash);
    }
}

static int move_key(const struct merge *merge, const struct placed_key *key, merge_visitor *moved,
                    void *context)
{
    const struct bytes name = object_key(key->object);
    struct keyspace *to = keyspace_in(merge->old, keyspace_number(key->keys));
    if (to == NULL) {
        return TORC_ENOMEM;
    }
    assert(keyspace_find(to, name, key->hash) == NULL);
    const int result = keyspace_move(key->keys, name, key->hash, to);
    if (result == TORC_OK) {
        moved(context, to, key->hash);
    }
    return result;
}

int merge_finish(struct merge *merge, merge_visitor *moved, void *context)
{
    assert(!merge->has_failed);
    struct buf batch = {0};
    struct range all = {0, PLACES_END};
    struct placed_key key;
    int result = TORC_OK;
    delete_old(merge, &batch);
    while (result == TORC_OK && take_key(merge->incoming, &all, &batch, &key)) {
        result = move_key(merge, &key, moved, context);
    }
    result = batch.failed ? TORC_ENOMEM : result;
    buf_deinit(&batch);
    return result;
}
