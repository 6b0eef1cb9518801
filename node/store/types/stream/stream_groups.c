#include "node/store/types/stream/stream_groups.h"

#include "base/error.h"
#include "node/store/algorithms/treap.h"
#include "node/store/table/compaction.h"
#include "node/store/types/stream/stream_groups_undo.h"

#include <assert.h>
#include <string.h>

#define RELINKED_MAX 4096 /* groups and consumers: see is_worth_moving */

struct groups {
    size_t memory; /* of all that is allocated, with this struct */
    uint32_t count, room;
    struct stream_group **by_name;
    struct buf *undo; /* see stream_groups_undo.h; NULL = nothing is noted */
};

/* An item of stream_group.released. */
struct released {
    struct treap_link link;
    uint64_t number;
    struct stream_id id;
};

void groups_note_undo(struct groups *groups, struct buf *undo)
{
    if (groups != NULL) {
        groups->undo = undo;
    }
}

void group_touch(struct stream_group *group)
{
    if (TORC_UNLIKELY(group->owner->undo != NULL)) {
        undo_note_state(group->owner->undo, group);
    }
}

static void *allocate(struct groups *groups, size_t size)
{
    void *block = store_allocate(size);
    groups->memory += store_allocated_size(block);
    return block;
}

static void release(struct groups *groups, void *block)
{
    groups->memory -= store_allocated_size(block);
    store_release(block);
}

/* Doubles an array of pointers. 0 or TORC_ENOMEM. */
static int grow(struct groups *groups, void *array, uint32_t room, uint32_t more)
{
    void **old = *(void **)array;
    void **larger = allocate(groups, more * sizeof(*larger));
    if (larger == NULL) {
        return TORC_ENOMEM;
    }
    if (room > 0) {
        memcpy(larger, old, room * sizeof(*larger));
    }
    release(groups, old);
    *(void **)array = larger;
    return 0;
}

/* ---- groups ---- */

size_t groups_count(const struct groups *groups)
{
    return groups == NULL ? 0 : groups->count;
}

size_t groups_memory(const struct groups *groups)
{
    return groups == NULL ? 0 : groups->memory;
}

bool groups_have_released(const struct groups *groups)
{
    for (size_t i = 0; i < groups_count(groups); i++) {
        if (groups->by_name[i]->released != NULL) {
            return true;
        }
    }
    return false;
}

struct stream_group *groups_at(const struct groups *groups, size_t index)
{
    return groups->by_name[index];
}

/* How many groups have a lesser name. */
static uint32_t groups_before(const struct groups *groups, struct bytes name)
{
    uint32_t low = 0;
    uint32_t high = groups->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (bytes_compare(group_name(groups->by_name[middle]), name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool group_is_at(const struct groups *groups, uint32_t index, struct bytes name)
{
    return index < groups->count && bytes_equal(group_name(groups->by_name[index]), name);
}

struct stream_group *groups_find(const struct groups *groups, struct bytes name)
{
    if (groups == NULL) {
        return NULL;
    }
    uint32_t index = groups_before(groups, name);
    return group_is_at(groups, index, name) ? groups->by_name[index] : NULL;
}

static struct groups *groups_create(void)
{
    struct groups *groups = store_allocate(sizeof(*groups));
    if (groups != NULL) {
        *groups = (struct groups){.memory = store_allocated_size(groups)};
    }
    return groups;
}

static int add_group(struct groups *groups, struct bytes name, struct stream_group **out)
{
    uint32_t index = groups_before(groups, name);
    if (group_is_at(groups, index, name)) {
        return TORC_EEXIST;
    }
    if (groups->count == groups->room) {
        uint32_t more = 2 * groups->room + 1;
        if (grow(groups, &groups->by_name, groups->room, more) != 0) {
            return TORC_ENOMEM;
        }
        groups->room = more;
    }
    struct stream_group *group = allocate(groups, sizeof(*group) + name.size);
    if (group == NULL) {
        return TORC_ENOMEM;
    }
    *group = (struct stream_group){.owner = groups, .name_size = (uint32_t)name.size};
    memcpy(group->name, name.data, name.size);
    pending_tree_init(&group->pending, true, &groups->memory);
    memmove(groups->by_name + index + 1, groups->by_name + index,
            (groups->count - index) * sizeof(*groups->by_name));
    groups->by_name[index] = group;
    groups->count++;
    *out = group;
    return 0;
}

int groups_add(struct groups **groups, struct bytes name, struct stream_id last_id,
               int64_t entries_read, struct stream_group **out)
{
    struct groups *created = *groups == NULL ? groups_create() : NULL;
    if (*groups == NULL && created == NULL) {
        return TORC_ENOMEM;
    }
    struct stream_group *group;
    int result = add_group(created != NULL ? created : *groups, name, &group);
    if (result != 0) {
        groups_destroy(created);
        return result;
    }
    group->last_id = last_id;
    group->entries_read = entries_read;
    if (created != NULL) {
        *groups = created;
    }
    if (TORC_UNLIKELY((*groups)->undo != NULL)) {
        undo_note_added((*groups)->undo, name);
    }
    if (out != NULL) {
        *out = group;
    }
    return 0;
}

/* ---- freeing ---- */

static bool consumer_free_some(struct stream_consumer *consumer, struct freeing *freeing)
{
    if (pending_tree_free_some(&consumer->pending, freeing)) {
        return true;
    }
    freeing_release(freeing, consumer);
    return false;
}

static bool group_free_some(struct stream_group *group, struct freeing *freeing)
{
    while (group->consumer_count > 0 && freeing->budget > 0) {
        if (consumer_free_some(group->by_name[group->consumer_count - 1], freeing)) {
            return true;
        }
        group->consumer_count--;
    }
    while (group->released != NULL && freeing->budget > 0) {
        freeing_release(freeing, treap_remove_first(&group->released));
    }
    if (group->consumer_count > 0 || group->released != NULL ||
        pending_tree_free_some(&group->pending, freeing)) {
        return true;
    }
    freeing_release(freeing, group->by_name);
    freeing_release(freeing, group->by_number);
    freeing_release(freeing, group);
    return false;
}

bool groups_free_some(struct groups *groups, struct freeing *freeing)
{
    if (groups == NULL) {
        return false;
    }
    while (groups->count > 0 && freeing->budget > 0) {
        if (group_free_some(groups->by_name[groups->count - 1], freeing)) {
            return true;
        }
        groups->count--;
    }
    if (groups->count > 0) {
        return true;
    }
    freeing_release(freeing, groups->by_name);
    freeing_release(freeing, groups);
    return false;
}

void groups_destroy(struct groups *groups)
{
    struct freeing all = FREEING_ALL;
    (void)groups_free_some(groups, &all);
}

void groups_remove(struct groups **of, struct stream_group *group)
{
    struct groups *groups = *of;
    uint32_t index = groups_before(groups, group_name(group));
    assert(groups->by_name[index] == group);
    if (TORC_UNLIKELY(groups->undo != NULL)) {
        undo_note_removed(groups->undo, group);
    }
    struct freeing all = FREEING_ALL;
    (void)group_free_some(group, &all);
    groups->memory -= all.bytes;
    groups->count--;
    memmove(groups->by_name + index, groups->by_name + index + 1,
            (groups->count - index) * sizeof(*groups->by_name));
    if (groups->count == 0) {
        groups_destroy(groups);
        *of = NULL;
    }
}

/* ---- consumers ---- */

struct stream_consumer *group_consumer_at(const struct stream_group *group, size_t index)
{
    return group->by_name[index];
}

static uint32_t consumers_before(const struct stream_group *group, struct bytes name)
{
    uint32_t low = 0;
    uint32_t high = group->consumer_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (bytes_compare(consumer_name(group->by_name[middle]), name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct stream_consumer *consumer_if_at(const struct stream_group *group, uint32_t index,
                                              struct bytes name)
{
    return index < group->consumer_count && bytes_equal(consumer_name(group->by_name[index]), name)
               ? group->by_name[index]
               : NULL;
}

struct stream_consumer *group_find_consumer(const struct stream_group *group, struct bytes name)
{
    return consumer_if_at(group, consumers_before(group, name), name);
}

/* Room for one more in both arrays. */
static int make_room(struct stream_group *group)
{
    if (group->consumer_count < group->number_room) {
        return 0;
    }
    uint32_t more = 2 * group->number_room + 2;
    uint32_t room = group->number_room;
    if (grow(group->owner, &group->by_name, room, more) != 0 ||
        grow(group->owner, &group->by_number, room, more) != 0) {
        return TORC_ENOMEM;
    }
    memset(group->by_number + room, 0, (more - room) * sizeof(*group->by_number));
    group->number_room = more;
    return 0;
}

static uint32_t take_number(struct stream_group *group, struct stream_consumer *consumer)
{
    uint32_t number = group->number_free;
    while (group->by_number[number] != NULL) {
        number++;
    }
    group->by_number[number] = consumer;
    group->number_free = number + 1;
    return number;
}

int group_put_consumer(struct stream_group *group, struct bytes name, uint64_t seen_ms,
                       struct stream_consumer **out, bool *added)
{
    uint32_t index = consumers_before(group, name);
    struct stream_consumer *consumer = consumer_if_at(group, index, name);
    if (TORC_UNLIKELY(group->owner->undo != NULL)) {
        undo_note_consumer(group->owner->undo, group, name);
    }
    if (added != NULL) {
        *added = consumer == NULL;
    }
    if (consumer == NULL) {
        if (make_room(group) != 0) {
            return TORC_ENOMEM;
        }
        consumer = allocate(group->owner, sizeof(*consumer) + name.size);
        if (consumer == NULL) {
            return TORC_ENOMEM;
        }
        *consumer = (struct stream_consumer){
            .seen_ms = seen_ms, .replicated_ms = seen_ms, .name_size = (uint32_t)name.size};
        memcpy(consumer->name, name.data, name.size);
        pending_tree_init(&consumer->pending, false, &group->owner->memory);
        consumer->number = take_number(group, consumer);
        memmove(group->by_name + index + 1, group->by_name + index,
                (group->consumer_count - index) * sizeof(*group->by_name));
        group->by_name[index] = consumer;
        group->consumer_count++;
    }
    *out = consumer;
    return 0;
}

void group_remove_consumer(struct stream_group *group, struct stream_consumer *consumer)
{
    struct pending_place place = pending_tree_seek(&consumer->pending, STREAM_ID_MIN);
    struct buf *undo = group->owner->undo;
    for (; place.leaf != NULL; pending_place_next(&place)) {
        if (TORC_UNLIKELY(undo != NULL)) {
            undo_note_pending(undo, group, place.leaf->ids[place.index]);
        }
        (void)pending_tree_remove(&group->pending, place.leaf->ids[place.index], NULL);
    }
    if (TORC_UNLIKELY(undo != NULL)) {
        undo_note_consumer(undo, group, consumer_name(consumer));
    }
    uint32_t index = consumers_before(group, consumer_name(consumer));
    group->consumer_count--;
    memmove(group->by_name + index, group->by_name + index + 1,
            (group->consumer_count - index) * sizeof(*group->by_name));
    group->by_number[consumer->number] = NULL;
    if (consumer->number < group->number_free) {
        group->number_free = consumer->number;
    }
    struct freeing all = FREEING_ALL;
    (void)consumer_free_some(consumer, &all);
    group->owner->memory -= all.bytes;
}

/* ---- pending entries ---- */

static struct group_pending pending_of(const struct stream_group *group, struct stream_id id,
                                       const struct pending_details *details)
{
    struct group_pending pending = {
        .id = id,
        .deliveries = details->deliveries < UINT32_MAX ? details->deliveries : DELIVERIES_MAX};
    if (details->consumer == PENDING_RELEASED) {
        pending.release = details->release;
    } else {
        pending.consumer = group->by_number[details->consumer];
        pending.delivered_ms = details->delivered_ms;
    }
    return pending;
}

static uint32_t stored_deliveries(const struct group_pending *pending)
{
    return pending->deliveries < UINT32_MAX ? (uint32_t)pending->deliveries : UINT32_MAX;
}

/* The key is a struct group_pending. Only a forged dump has a number twice. */
static int by_release(const void *key, struct treap_link *link)
{
    const struct group_pending *pending = key;
    const struct released *released = TREAP_ITEM(link, struct released, link);
    if (pending->release != released->number) {
        return pending->release < released->number ? -1 : 1;
    }
    return stream_id_compare(pending->id, released->id);
}

/* Takes an entry from its consumer, or from the released entries. */
static void disown(struct stream_group *group, struct stream_id id,
                   const struct pending_details *details)
{
    if (details->consumer == PENDING_RELEASED) {
        const struct group_pending key = {.id = id, .release = details->release};
        release(group->owner, treap_remove(&group->released, &key, by_release));
        group->released_count--;
    } else {
        (void)pending_tree_remove(&group->by_number[details->consumer]->pending, id, NULL);
    }
}

static int put_released(struct stream_group *group, const struct group_pending *pending)
{
    bool added;
    struct pending_details *details;
    struct released *released = allocate(group->owner, sizeof(*released));
    if (released == NULL ||
        pending_tree_put(&group->pending, pending->id, 0, &added, &details) != TORC_OK) {
        release(group->owner, released);
        return TORC_ENOMEM;
    }
    if (!added) {
        disown(group, pending->id, details);
    }
    *released = (struct released){.number = pending->release, .id = pending->id};
    treap_insert(&group->released, &released->link, pending, by_release);
    group->released_count++;
    *details = (struct pending_details){.release = pending->release,
                                        .consumer = PENDING_RELEASED,
                                        .deliveries = stored_deliveries(pending)};
    return TORC_OK;
}

bool group_find_pending(const struct stream_group *group, struct stream_id id,
                        struct group_pending *out)
{
    const struct pending_details *details = pending_tree_find(&group->pending, id);
    if (details != NULL) {
        *out = pending_of(group, id, details);
    }
    return details != NULL;
}

int group_put_pending(struct stream_group *group, const struct group_pending *pending)
{
    bool added;
    bool given;
    struct pending_details *details;
    struct stream_consumer *consumer = pending->consumer;
    if (TORC_UNLIKELY(group->owner->undo != NULL)) {
        undo_note_pending(group->owner->undo, group, pending->id);
    }
    if (consumer == NULL) {
        return put_released(group, pending);
    }
    int result =
        pending_tree_put(&group->pending, pending->id, pending->delivered_ms, &added, &details);
    if (result != 0) {
        return result;
    }
    if (added || details->consumer != consumer->number ||
        pending->delivered_ms < details->delivered_ms) {
        if (pending_tree_put(&consumer->pending, pending->id, pending->delivered_ms, &given,
                             NULL) != 0) {
            if (added) {
                (void)pending_tree_remove(&group->pending, pending->id, NULL);
            }
            return TORC_ENOMEM;
        }
        if (given && !added) {
            disown(group, pending->id, details);
        }
    }
    *details = (struct pending_details){.delivered_ms = pending->delivered_ms,
                                        .consumer = consumer->number,
                                        .deliveries = stored_deliveries(pending)};
    return 0;
}

bool group_remove_pending(struct stream_group *group, struct stream_id id)
{
    struct pending_details details;
    if (TORC_UNLIKELY(group->owner->undo != NULL)) {
        undo_note_pending(group->owner->undo, group, id);
    }
    if (!pending_tree_remove(&group->pending, id, &details)) {
        return false;
    }
    disown(group, id, &details);
    return true;
}

uint64_t group_next_release(const struct stream_group *group)
{
    const struct released *last = TREAP_ITEM(treap_last(group->released), struct released, link);
    return last == NULL ? 0 : last->number + 1;
}

static bool released_at(const struct stream_group *group, struct treap_link *link,
                        struct group_pending *out)
{
    return link != NULL &&
           group_find_pending(group, TREAP_ITEM(link, struct released, link)->id, out);
}

bool group_first_released(const struct stream_group *group, struct group_pending *out)
{
    return released_at(group, treap_first(group->released), out);
}

bool group_next_released(const struct stream_group *group, struct group_pending *released)
{
    return released_at(group, treap_after(group->released, released, by_release), released);
}

struct stream_id group_first_pending(const struct stream_group *group)
{
    const struct pending_place place = pending_tree_seek(&group->pending, STREAM_ID_MIN);
    return place.leaf->ids[place.index];
}

struct stream_id group_last_pending(const struct stream_group *group)
{
    return pending_tree_last(&group->pending);
}

struct group_cursor group_pending_from(const struct stream_group *group,
                                       const struct stream_consumer *consumer,
                                       struct stream_id from)
{
    const struct pending_tree *tree = consumer != NULL ? &consumer->pending : &group->pending;
    return (struct group_cursor){
        .group = group, .consumer = consumer, .place = pending_tree_seek(tree, from)};
}

bool group_next_pending(struct group_cursor *cursor, struct group_pending *out)
{
    if (cursor->place.leaf == NULL) {
        return false;
    }
    struct stream_id id = cursor->place.leaf->ids[cursor->place.index];
    *out = pending_of(cursor->group, id,
                      cursor->consumer != NULL
                          ? pending_tree_find_next(&cursor->group->pending, id, &cursor->details)
                          : pending_place_details(cursor->place));
    pending_place_next(&cursor->place);
    return true;
}

/* Goes on to the next one that was perhaps delivered by then. */
static void pass_over_newer(struct group_cursor *cursor, struct stream_id from, uint64_t latest_ms)
{
    const struct pending_tree *tree =
        cursor->consumer != NULL ? &cursor->consumer->pending : &cursor->group->pending;
    cursor->place = pending_tree_seek_idle(tree, &cursor->group->pending, from, latest_ms);
}

struct group_cursor group_idle_from(const struct stream_group *group,
                                    const struct stream_consumer *consumer, struct stream_id from,
                                    uint64_t latest_ms)
{
    struct group_cursor cursor = {.group = group, .consumer = consumer};
    pass_over_newer(&cursor, from, latest_ms);
    return cursor;
}

bool group_next_idle(struct group_cursor *cursor, uint64_t latest_ms, struct group_pending *out)
{
    while (group_next_pending(cursor, out)) {
        if (out->delivered_ms <= latest_ms) {
            return true;
        }
        if (cursor->place.leaf != NULL && cursor->place.index == 0) {
            pass_over_newer(cursor, cursor->place.leaf->ids[0], latest_ms);
        }
    }
    return false;
}

/* ---- copying ---- */

/* In the order of ids, so that both trees of the copy only grow at their ends. */
static int clone_pending(const struct stream_group *group, struct stream_group *clone)
{
    struct group_cursor cursor = group_pending_from(group, NULL, STREAM_ID_MIN);
    struct group_pending pending;
    const struct stream_consumer *last = NULL;
    struct stream_consumer *copy = NULL;
    int result = 0;
    while (result == 0 && group_next_pending(&cursor, &pending)) {
        if (pending.consumer != last) {
            last = pending.consumer;
            copy = last == NULL ? NULL : group_find_consumer(clone, consumer_name(last));
        }
        pending.consumer = copy;
        result = group_put_pending(clone, &pending);
    }
    return result;
}

static int clone_group(const struct stream_group *group, struct groups **groups)
{
    struct stream_group *clone;
    int result = groups_add(groups, group_name(group), group->last_id, group->entries_read, &clone);
    for (size_t i = 0; i < group->consumer_count && result == 0; i++) {
        const struct stream_consumer *consumer = group_consumer_at(group, i);
        struct stream_consumer *copy;
        result = group_put_consumer(clone, consumer_name(consumer), consumer->seen_ms, &copy, NULL);
        if (result == 0) {
            copy->replicated_ms = consumer->replicated_ms;
            copy->active_ms = consumer->active_ms;
        }
    }
    return result == 0 ? clone_pending(group, clone) : result;
}

int groups_clone(const struct groups *groups, struct groups **out)
{
    struct groups *clone = NULL;
    for (size_t i = 0; i < groups_count(groups); i++) {
        if (clone_group(groups_at(groups, i), &clone) != 0) {
            groups_destroy(clone);
            return TORC_ENOMEM;
        }
    }
    *out = clone;
    return 0;
}

/* ---- compaction ---- */

/* Every group and every consumer points into `struct groups`. If there are more of them than one
 * step can relink, the struct stays: its one slab is little beside theirs. */
static bool is_worth_moving(const struct groups *groups)
{
    size_t count = groups->count;
    for (size_t i = 0; i < groups->count && count <= RELINKED_MAX; i++) {
        count += groups->by_name[i]->consumer_count;
    }
    return count <= RELINKED_MAX;
}

static void relink_groups(struct groups *groups, struct compaction *compaction)
{
    for (size_t i = 0; i < groups->count; i++) {
        struct stream_group *group = groups->by_name[i];
        group->owner = groups;
        group->pending.memory = &groups->memory;
        for (size_t k = 0; k < group->consumer_count; k++) {
            group->by_name[k]->pending.memory = &groups->memory;
        }
        compaction_spend(compaction, 1 + group->consumer_count);
    }
}

void groups_compact(struct groups **of, size_t index, struct compaction *compaction)
{
    if (index == 0 && compaction_is_sparse(compaction, *of) && is_worth_moving(*of)) {
        *of = compaction_move(compaction, *of);
        relink_groups(*of, compaction);
    }
    struct groups *groups = *of;
    if (index == 0) {
        groups->by_name = compaction_move_if_sparse(compaction, groups->by_name);
    }
    struct stream_group *group = compaction_move_if_sparse(compaction, groups->by_name[index]);
    groups->by_name[index] = group;
    group->by_name = compaction_move_if_sparse(compaction, group->by_name);
    group->by_number = compaction_move_if_sparse(compaction, group->by_number);
}

void group_compact_consumer(struct stream_group *group, size_t index, struct compaction *compaction)
{
    struct stream_consumer *consumer = compaction_move_if_sparse(compaction, group->by_name[index]);
    group->by_name[index] = consumer;
    group->by_number[consumer->number] = consumer;
}

/* An item's place in a treap depends on its address, so it is taken out for the move. */
static void compact_released(struct stream_group *group, const struct group_pending *key,
                             struct compaction *compaction)
{
    struct released *released =
        TREAP_ITEM(treap_find(group->released, key, by_release), struct released, link);
    compaction_spend(compaction, TREAP_SEARCH_WORK);
    if (compaction_is_sparse(compaction, released)) {
        (void)treap_remove(&group->released, key, by_release);
        released = compaction_move(compaction, released);
        treap_insert(&group->released, &released->link, key, by_release);
    }
}

const struct pending_leaf *group_compact_pending(struct stream_group *group, struct stream_id id,
                                                 struct compaction *compaction)
{
    const struct pending_leaf *leaf = pending_tree_compact(&group->pending, id, compaction);
    for (uint32_t i = 0; i < leaf->count && group->released_count > 0; i++) {
        const struct pending_details *details =
            pending_place_details((struct pending_place){leaf, i});
        if (details->consumer == PENDING_RELEASED) {
            const struct group_pending key = {.id = leaf->ids[i], .release = details->release};
            compact_released(group, &key, compaction);
        }
    }
    return leaf;
}
