/* SORT and SORT_RO, when all keys are in one slot. */
#include "base/error.h"
#include "node/commands/common.h"
#include "node/commands/expired_fields.h"
#include "node/commands/handlers.h"
#include "node/commands/key/sorting.h"
#include "node/commands/shared/members.h"
#include "node/store/types/hash/hash.h"
#include "node/store/types/list/list.h"
#include "node/store/types/set/set.h"
#include "node/store/types/zset/zset.h"

#include <stdlib.h>

#define ELEMENT_STEPS 3 /* to weigh and sort an element: see call_defer */
#define TEXT_BLOCK_SIZE 4064

/* The store keeps integers in binary, and some values compressed. Their texts need a place that
 * does not move. */
struct text_block {
    struct text_block *next;
    size_t used, size;
    char bytes[];
};

struct slot_sort {
    struct call *call;
    struct sorting sorting;
    struct text_block *texts;
    size_t text_bytes;               /* of all blocks */
    char last_text[SORT_COPIED_MAX]; /* what look_up has found last, if that is short */
    bool no_memory;
};

static struct bytes copy_text(struct slot_sort *sort, struct bytes text)
{
    struct text_block *block = sort->texts;
    if (block == NULL || block->used + text.size > block->size) {
        const size_t size = text.size > TEXT_BLOCK_SIZE ? text.size : TEXT_BLOCK_SIZE;
        sort->text_bytes += size;
        block = sort->text_bytes > keyspace_allocation_max(sort->call->keys)
                    ? NULL
                    : malloc(sizeof(*block) + size);
        if (block == NULL) {
            sort->no_memory = true;
            return BYTES_LITERAL("");
        }
        *block = (struct text_block){.next = sort->texts, .size = size};
        sort->texts = block;
    }
    text.data = memcpy(block->bytes + block->used, text.data, text.size);
    block->used += text.size;
    return text;
}

/* Lets a text outlive the read of its object. A short one may be that of a number. */
static struct bytes keep(struct slot_sort *sort, const struct object *object, struct bytes text)
{
    if (text.size <= sizeof(sort->last_text)) {
        return (struct bytes){memcpy(sort->last_text, text.data, text.size), text.size};
    }
    return object_is_compressed(object) ? copy_text(sort, text) : text;
}

/* A short text is valid until the next call. Expired keys are left to the sweep: effects may only
 * name keys that are arguments. */
static struct bytes look_up(void *context, struct bytes key, struct bytes field)
{
    struct slot_sort *sort = context;
    struct call *call = sort->call;
    const struct bytes none = {NULL, 0};
    uint64_t expire_at_ms;
    struct object *object =
        keyspace_find_with_expiry(call->keys, key, key_hash(key), &expire_at_ms);
    if (object == NULL || call_has_expired(call, expire_at_ms)) {
        if (object != NULL && call->must_wait != NULL) {
            *call->must_wait = true; /* as in call_find */
        }
        call_miss(call, key);
        return none;
    }
    call->hits++;
    if (!call->no_touch) {
        keyspace_touch(call->keys, object);
    }
    if (object_type(object) != (field.size == 0 ? OBJECT_STRING : OBJECT_HASH) ||
        call_lacks_value(call, object)) {
        return none;
    }
    const size_t savepoint = object_begin_read(object);
    char scratch[OBJECT_SCRATCH_SIZE];
    struct number_scratch number;
    struct hash_field found;
    struct bytes value = none;
    if (field.size == 0) {
        value = keep(sort, object, object_string(object, scratch));
    } else if (find_live_field(call, object, field, &number, &found)) {
        value = keep(sort, object, found.value);
    }
    object_end_read(savepoint);
    return value;
}

/* As look_up, for a value of the result. */
static struct bytes look_up_result(void *context, struct bytes key, struct bytes field)
{
    struct slot_sort *sort = context;
    const struct bytes value = look_up(sort, key, field);
    return value.data == sort->last_text ? copy_text(sort, value) : value;
}

static void add_member(void *context, struct bytes member, struct bytes value)
{
    struct slot_sort *sort = context;
    (void)value;
    sorting_add(&sort->sorting, member);
}

/* Adds `count` elements from that rank on; of a set, all. */
static void add_elements(struct slot_sort *sort, const struct object *source, size_t rank,
                         size_t count, bool down)
{
    struct sorting *sorting = &sort->sorting;
    if (object_type(source) == OBJECT_LIST) {
        struct list_cursor cursor;
        struct number_scratch scratch;
        struct bytes value;
        list_cursor_init(&cursor, source, rank, down ? LIST_HEAD : LIST_TAIL);
        while (sorting->count < count && list_next(&cursor, &scratch, &value)) {
            sorting_add(sorting, value);
        }
    } else if (object_type(source) == OBJECT_ZSET) {
        struct zset_cursor cursor;
        struct zset_entry entry;
        zset_cursor_init(&cursor, source, rank, down);
        while (sorting->count < count && zset_next(&cursor, &entry)) {
            sorting_add(sorting, entry.member);
        }
    } else {
        uint64_t cursor = 0;
        do {
            cursor = set_scan(source, cursor, count, add_member, sort);
        } while (cursor != 0);
    }
}

/* False after an error reply or call_defer. */
static bool read_source(struct slot_sort *sort)
{
    struct call *call = sort->call;
    struct sorting *sorting = &sort->sorting;
    const struct object *source = call_find_read(call, call->argv[1], call->hash);
    size_t total = 0;
    if (source == NULL) {
        return sorting_reserve(sorting, call, 0);
    }
    switch (object_type(source)) {
    case OBJECT_LIST: total = list_count(source); break;
    case OBJECT_SET: total = set_count(source); break;
    case OBJECT_ZSET: total = zset_count(source); break;
    default: call_reply_wrong_type(call); return false;
    }
    size_t first = 0, count = total;
    if (sorting->unsorted && object_type(source) != OBJECT_SET) {
        count = sorting_window(sorting, total, &first); /* read only what LIMIT selects */
        sorting->offset = 0;
    } else if (sorting->unsorted && (sorting->store != 0 || call->inner)) {
        /* A set has no order of its own. Stored results and scripts get a repeatable one. */
        sorting->unsorted = false;
        sorting->alpha = true;
    }
    const bool down = sorting->unsorted && sorting->descending;
    if (call_defer(call, count * (ELEMENT_STEPS + sorting_get_count(sorting))) ||
        (count > 0 && call_defer_memory(call, object_members_memory(source, count, total))) ||
        !sorting_reserve(sorting, call, count)) {
        return false;
    }
    if (count > 0) {
        add_elements(sort, source, down ? total - 1 - first : first, count, down);
    }
    return true;
}

/* Replicas get the result, because they do not see which keys have expired. */
static void store_result(struct call *call, struct sorting *sorting)
{
    const struct bytes key = call->argv[sorting->store];
    const uint64_t hash = key_hash(key);
    if (sorting->value_count == 0) {
        reply_stored_nothing(call, key);
        return;
    }
    struct buf dump = {0};
    list_dump_values(sorting->values, sorting->value_count, &dump);
    /* No room was reserved for the items beside the list and its effect. */
    sorting_drop_items(sorting);
    (void)call_find(call, key, hash); /* deletes it if it has expired */
    const int error =
        dump.failed ? TORC_ENOMEM : keyspace_restore(call->keys, key, hash, buf_bytes(&dump), 0);
    buf_deinit(&dump);
    if (member_change_ok(call, "list", error)) {
        reply_stored_value(call, key, sorting->value_count);
    }
}

void sort_command(struct call *call)
{
    struct slot_sort sort = {.call = call};
    struct sorting *sorting = &sort.sorting;
    if (sorting_parse(sorting, call) && read_source(&sort) &&
        sorting_weigh(sorting, call, look_up, &sort) && !call_is_deferred(call) &&
        sorting_order(sorting, call) && sorting_project(sorting, call, look_up_result, &sort) &&
        !call_is_deferred(call) && !call_defer_bytes(call, sorting->result_size)) {
        if (sort.no_memory) {
            call_reply_no_memory(call);
        } else if (sorting->store != 0) {
            store_result(call, sorting);
        } else {
            sorting_reply(sorting, call);
        }
    }
    sorting_deinit(sorting);
    while (sort.texts != NULL) {
        struct text_block *next = sort.texts->next;
        free(sort.texts);
        sort.texts = next;
    }
}
