#include "node/store/types/zset/zset_large.h"

#include "base/error.h"
#include "base/limits.h"
#include "node/store/allocate.h"
#include "node/store/container_cursor.h"
#include "node/store/table/compaction.h"
#include "node/store/types/packed.h"
#include "node/store/types/zset/zset_form.h"
#include "node/store/types/zset/zset_sort.h"

#include <assert.h>

#define JOURNAL_SHORT 8 /* entries for which no memory is asked */

size_t zset_entry_size(struct bytes member)
{
    return packed_entry_size(member.size) + sizeof(double);
}

struct zset_large *zset_large_create(void)
{
    struct zset_large *set = store_allocate(sizeof(*set));
    if (set != NULL) {
        *set = (struct zset_large){.size = 0};
        table_init(&set->table);
        order_init(&set->order);
    }
    return set;
}

void zset_large_destroy(struct zset_large *set)
{
    if (set != NULL) {
        struct freeing all = FREEING_ALL;
        (void)zset_large_free_some(set, &all);
    }
}

bool zset_large_free_some(struct zset_large *set, struct freeing *freeing)
{
    if (order_free_some(&set->order, freeing) || table_free_members(&set->table, freeing)) {
        return true;
    }
    freeing_release(freeing, set);
    return false;
}

size_t zset_large_memory(const struct zset_large *set)
{
    return store_allocated_size(set) + set->table.memory + set->order.memory;
}

static void move_member(struct zset_large *set, size_t rank, struct object *member,
                        struct compaction *compaction)
{
    const struct bytes name = object_key(member);
    const struct place place = table_place(&set->table, name, key_hash(name));
    struct object *moved = compaction_move(compaction, member);
    place_relocate(place, moved);
    order_relocate(&set->order, rank, moved);
}

/* First the table, by hashes. Then the tree with the members, by ranks. */
bool zset_large_compact_next(struct zset_large *set, struct container_cursor *cursor,
                             struct compaction *compaction)
{
    enum { PART_TABLE, PART_TREE };
    if (cursor->part == PART_TABLE) {
        const uint64_t hash = cursor->position;
        cursor->position =
            segment_end_hash(compaction_move_segment(compaction, &set->table, hash), hash);
        cursor->part = cursor->position == 0 ? PART_TREE : PART_TABLE;
        return true;
    }
    if (cursor->position >= set->order.count) {
        return false;
    }
    struct order_cursor at = order_compact(&set->order, cursor->position, compaction);
    for (; at.index < at.leaf->count; at.index++, cursor->position++) {
        if (compaction_is_sparse(compaction, at.leaf->entries[at.index])) {
            move_member(set, cursor->position, at.leaf->entries[at.index], compaction);
        }
    }
    return true;
}

size_t zset_large_count(const struct zset_large *set)
{
    return table_count(&set->table);
}

/* Looking changes nothing, but what is found in a table may be changed: it takes no const. */
static struct table *table_of(const struct zset_large *set)
{
    return (struct table *)(uintptr_t)&set->table;
}

struct object *zset_large_find(const struct zset_large *set, struct bytes member)
{
    return place_object(table_place(table_of(set), member, key_hash(member)));
}

bool zset_large_score(const struct zset_large *set, struct bytes member, double *score)
{
    const struct object *object = zset_large_find(set, member);
    if (object == NULL) {
        return false;
    }
    *score = order_entry(object).score;
    return true;
}

size_t zset_large_rank(const struct zset_large *set, const struct object *member)
{
    struct zset_bound bound = {.kind = ZSET_BOUND_ENTRY, .entry = order_entry(member)};
    return order_count_before(&set->order, &bound);
}

static struct object *member_create(struct zset_entry entry)
{
    entry.score += 0.0; /* of -0 that makes 0 */
    struct object_draft draft = {
        .type = OBJECT_STRING,
        .encoding = ENCODING_TEXT,
        .key = entry.member,
        .value = {(const char *)&entry.score, sizeof(entry.score)},
    };
    return object_create(&draft);
}

/* Into the table. 0, TORC_ETOOBIG, TORC_ENOMEM; on failure it is still the caller's. */
static int put_in_table(struct zset_large *set, struct object *object)
{
    struct bytes member = object_key(object);
    size_t size = zset_entry_size(member);
    if (size > CONTAINER_SIZE_MAX - set->size) {
        return TORC_ETOOBIG;
    }
    int result = table_insert(&set->table, key_hash(member), object, 0);
    if (result == 0) {
        set->size += size;
        set->largest = size > set->largest ? size : set->largest;
    }
    return result;
}

/* Out of the table, where it is. It is the caller's from then on. */
static void take_from_table(struct zset_large *set, struct object *object)
{
    struct bytes member = object_key(object);
    uint64_t hash = key_hash(member);
    struct object *taken = table_remove(&set->table, table_place(&set->table, member, hash));
    assert(taken == object);
    set->size -= zset_entry_size(member);
    table_give_room(&set->table, hash);
}

int zset_large_append(struct zset_large *set, struct zset_entry entry)
{
    struct object *object = member_create(entry);
    if (object == NULL) {
        return TORC_ENOMEM;
    }
    int result = put_in_table(set, object);
    if (result != 0) {
        goto err_after_create;
    }
    result = order_insert(&set->order, set->order.count, object);
    if (result != 0) {
        goto err_after_put;
    }
    return 0;

err_after_put:
    take_from_table(set, object);
err_after_create:
    object_destroy(object);
    return result;
}

struct zset_large *zset_large_clone(const struct zset_large *set)
{
    struct zset_large *clone = zset_large_create();
    if (clone == NULL || table_reserve(&clone->table, zset_large_count(set)) != 0) {
        zset_large_destroy(clone);
        return NULL;
    }
    struct order_cursor cursor = order_seek(&set->order, 0);
    const struct object *object;
    while ((object = order_next(&cursor)) != NULL) {
        if (zset_large_append(clone, order_entry(object)) != 0) {
            zset_large_destroy(clone);
            return NULL;
        }
    }
    return clone;
}

void zset_large_remove(struct zset_large *set, size_t rank)
{
    struct object *object = order_remove(&set->order, rank);
    take_from_table(set, object);
    object_destroy(object);
}

/* ---- adding ---- */

/*
 * Another score is another object. While a change is under way the tree holds both, and the table
 * the new one; so all that is left to do at its end is to remove, which cannot fail, and all that
 * is to undo as well.
 */
struct step {
    struct object *before; /* NULL if the member was absent */
    struct object *after;
};

struct journal {
    struct step *steps;
    size_t count;
    struct step few[JOURNAL_SHORT];
};

/* What was put in by a step of this change says so by what of a key would be its last access: a
 * number from 1 to ZSET_STEP_TAGS, which the steps take in turn. 0 of all others. */
static void set_step_tag(struct object *object, size_t tag)
{
    object->clock[0] = (uint8_t)tag;
    object->clock[1] = (uint8_t)(tag >> 8);
    object->clock[2] = (uint8_t)(tag >> 16);
}

static size_t step_tag(const struct object *object)
{
    return object->clock[0] | (size_t)object->clock[1] << 8 | (size_t)object->clock[2] << 16;
}

static void note_step(struct journal *journal, struct step step)
{
    set_step_tag(step.after, journal->count % ZSET_STEP_TAGS + 1);
    journal->steps[journal->count++] = step;
}

/* The step that has put the object in. NULL if it was there before the change. */
static struct step *find_step(const struct journal *journal, const struct object *object)
{
    size_t tag = step_tag(object);
    if (tag == 0) {
        return NULL;
    }
    struct step *step = &journal->steps[tag - 1];
    while (step->after != object) {
        step += ZSET_STEP_TAGS;
    }
    return step;
}

static int put_in_tree(struct zset_large *set, struct object *object)
{
    return order_insert(&set->order, zset_large_rank(set, object), object);
}

/* Its score may be that of another object of the member. */
static void take_from_tree(struct zset_large *set, const struct object *object)
{
    size_t rank = zset_large_rank(set, object);
    struct order_cursor cursor = order_seek(&set->order, rank);
    while (order_next(&cursor) != object) {
        rank++;
    }
    order_remove(&set->order, rank);
}

static int add_member(struct zset_large *set, struct zset_entry entry, struct journal *journal)
{
    struct object *object = member_create(entry);
    if (object == NULL) {
        return TORC_ENOMEM;
    }
    int result = put_in_table(set, object);
    if (result != 0) {
        goto err_after_create;
    }
    result = put_in_tree(set, object);
    if (result != 0) {
        goto err_after_put;
    }
    note_step(journal, (struct step){.after = object});
    return 0;

err_after_put:
    take_from_table(set, object);
err_after_create:
    object_destroy(object);
    return result;
}

static int change_score(struct zset_large *set, struct place place, struct zset_entry entry,
                        struct journal *journal)
{
    struct object *object = member_create(entry);
    if (object == NULL) {
        return TORC_ENOMEM;
    }
    int result = put_in_tree(set, object);
    if (result != 0) {
        object_destroy(object);
        return result;
    }
    struct object *before = table_exchange(&set->table, place, object);
    struct step *step = find_step(journal, before);
    if (step == NULL) {
        note_step(journal, (struct step){.before = before, .after = object});
    } else {
        /* The change itself had put it there. */
        step->after = object;
        set_step_tag(object, step_tag(before));
        take_from_tree(set, before);
        object_destroy(before);
    }
    return 0;
}

static void settle(struct zset_large *set, const struct journal *journal)
{
    for (size_t i = 0; i < journal->count; i++) {
        struct object *before = journal->steps[i].before;
        set_step_tag(journal->steps[i].after, 0);
        if (before != NULL) {
            take_from_tree(set, before);
            object_destroy(before);
        }
    }
}

static void undo(struct zset_large *set, const struct journal *journal)
{
    for (size_t i = journal->count; i > 0; i--) {
        struct object *before = journal->steps[i - 1].before;
        struct object *after = journal->steps[i - 1].after;
        take_from_tree(set, after);
        if (before != NULL) {
            struct bytes member = object_key(before);
            struct place place = table_place(&set->table, member, key_hash(member));
            table_exchange(&set->table, place, before);
        } else {
            take_from_table(set, after);
        }
        object_destroy(after);
    }
}

static int add_entry(struct zset_large *set, struct zset_change *change, size_t index,
                     struct journal *journal)
{
    struct zset_entry entry = change->entries[index];
    struct place place = table_place(&set->table, entry.member, key_hash(entry.member));
    const struct object *present = place_object(place);
    double before = present == NULL ? 0 : order_entry(present).score;
    bool takes = zset_takes(change->conditions, present != NULL, before, entry.score);
    if (change->taken != NULL) {
        change->taken[index] = takes;
    }
    if (!takes) {
        return 0;
    }
    change->added += present == NULL ? 1 : 0;
    change->updated += present != NULL ? 1 : 0;
    return present == NULL ? add_member(set, entry, journal)
                           : change_score(set, place, entry, journal);
}

int zset_large_add(struct zset_large *set, struct zset_change *change)
{
    struct journal journal = {.steps = journal.few};
    if (change->count > JOURNAL_SHORT) {
        journal.steps = store_allocate(change->count * sizeof(*journal.steps));
        if (journal.steps == NULL) {
            return TORC_ENOMEM;
        }
    }
    int result = 0;
    change->added = 0;
    change->updated = 0;
    for (size_t i = 0; i < change->count && result == 0; i++) {
        result = add_entry(set, change, i, &journal);
    }
    if (result == 0) {
        settle(set, &journal);
    } else {
        undo(set, &journal);
    }
    if (journal.steps != journal.few) {
        store_release(journal.steps);
    }
    return result;
}

/* ---- gathering ---- */

int zset_large_put(struct zset_large *set, struct zset_entry entry)
{
    assert(set->order.count == 0);
    struct object *present = zset_large_find(set, entry.member);
    entry.score += 0.0;
    if (present != NULL) {
        memcpy(object_value_data(present), &entry.score, sizeof(entry.score));
        return 0;
    }
    struct object *object = member_create(entry);
    if (object == NULL) {
        return TORC_ENOMEM;
    }
    int result = put_in_table(set, object);
    if (result != 0) {
        object_destroy(object);
    }
    return result;
}

static void collect(void *context, const struct object *object)
{
    struct scored **next = context;
    *(*next)++ = (struct scored){order_entry(object).score, (void *)(uintptr_t)object};
}

static struct bytes bytes_of_member(const void *object)
{
    return object_key(object);
}

int zset_large_arrange(struct zset_large *set)
{
    size_t count = zset_large_count(set);
    assert(set->order.count == 0);
    if (count == 0) {
        return 0;
    }
    struct scored *all = store_allocate(count * sizeof(*all));
    if (all == NULL) {
        return TORC_ENOMEM;
    }
    struct scored *next = all;
    table_scan(&set->table, 0, SIZE_MAX, collect, (void *)&next);
    assert(next == all + count);
    int result = zset_sort(all, count, bytes_of_member);
    for (size_t i = 0; i < count && result == 0; i++) {
        result = order_insert(&set->order, i, all[i].member);
    }
    if (result != 0) {
        order_deinit(&set->order);
    }
    store_release(all);
    return result;
}
