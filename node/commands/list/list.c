/*
 * Commands on one list. The replicas are told the command as it was sent: what it does follows from
 * what the list holds, and that is the same there.
 */
#include "node/commands/list/list.h"

#include "base/error.h"
#include "base/min_max.h"
#include "node/commands/command_errors.h"
#include "node/commands/common.h"
#include "node/commands/handlers.h"
#include "node/commands/shared/members.h"
#include "node/commands/shared/pop_options.h"

#include <assert.h>

bool list_end_parse(struct call *call, size_t index, enum list_end *out)
{
    if (call_argument_is(call, index, "left")) {
        *out = LIST_HEAD;
    } else if (call_argument_is(call, index, "right")) {
        *out = LIST_TAIL;
    } else {
        call_reply_syntax_error(call);
        return false;
    }
    return true;
}

/* Replies with an array of `count` values, from `index` towards the end `to`. All of them must
 * exist. */
static void list_reply_values(struct call *call, const struct object *list, size_t index,
                              size_t count, enum list_end to)
{
    reply_array(call->reply, count);
    struct list_cursor cursor;
    struct number_scratch scratch;
    list_cursor_init(&cursor, list, index, to);
    for (size_t i = 0; i < count; i++) {
        struct bytes value = {0};
        bool found = list_next(&cursor, &scratch, &value);
        assert(found);
        reply_bulk(call->reply, value);
    }
}

struct bytes list_value_at_end(const struct object *list, enum list_end end,
                               struct number_scratch *scratch)
{
    struct list_cursor cursor;
    struct bytes value = {0};
    list_cursor_init(&cursor, list, end == LIST_HEAD ? 0 : list_count(list) - 1, LIST_TAIL);
    bool found = list_next(&cursor, scratch, &value);
    assert(found);
    return value;
}

bool list_defer_value_at_end(struct call *call, const struct object *list, enum list_end end)
{
    struct number_scratch scratch;
    return call_defer_copy(call, list_value_at_end(list, end, &scratch).size);
}

/* Removes values at an end and notes the access. */
static void remove_at_end(struct call *call, struct bytes key, uint64_t hash, struct object *list,
                          enum list_end end, size_t count)
{
    keyspace_touch(call->keys, list);
    size_t first = end == LIST_HEAD ? 0 : list_count(list) - count;
    keyspace_list_remove(call->keys, key, hash, first, count);
}

void list_pop_values(struct call *call, struct bytes key, uint64_t hash, struct object *list,
                     enum list_end end, size_t count)
{
    if (end == LIST_HEAD) {
        list_reply_values(call, list, 0, count, LIST_TAIL);
    } else {
        list_reply_values(call, list, list_count(list) - 1, count, LIST_HEAD);
    }
    remove_at_end(call, key, hash, list, end, count);
}

void list_pop_value(struct call *call, struct bytes key, uint64_t hash, struct object *list,
                    enum list_end end)
{
    struct number_scratch scratch;
    reply_bulk(call->reply, list_value_at_end(list, end, &scratch));
    remove_at_end(call, key, hash, list, end, 1);
}

/* The list of the first key, to be changed; *wrong after it has replied WRONGTYPE. */
static struct object *find_list(struct call *call, bool *wrong)
{
    return call_find_typed(call, call->argv[1], call->hash, OBJECT_LIST, wrong);
}

/* The same, to be read. */
static struct object *find_list_read(struct call *call, bool *wrong)
{
    return find_typed_read(call, call->argv[1], call->hash, OBJECT_LIST, wrong);
}

/* ---- adding ---- */

static void push(struct call *call, enum list_end end, bool create)
{
    bool wrong;
    struct object *list = find_list(call, &wrong);
    if (wrong) {
        return;
    }
    if (list == NULL && !create) {
        reply_integer(call->reply, 0);
        return;
    }
    if (!member_change_ok(call, "list",
                          keyspace_list_push(call->keys, call->argv[1], call->hash, end,
                                             call->argv + 2, call->argc - 2, &list))) {
        return;
    }
    keyspace_touch(call->keys, list);
    call_effect_verbatim(call);
    reply_integer(call->reply, (int64_t)list_count(list));
}

void lpush_command(struct call *call)
{
    push(call, LIST_HEAD, true);
}

void rpush_command(struct call *call)
{
    push(call, LIST_TAIL, true);
}

void lpushx_command(struct call *call)
{
    push(call, LIST_HEAD, false);
}

void rpushx_command(struct call *call)
{
    push(call, LIST_TAIL, false);
}

#define COMPARISONS_PER_STEP 8 /* each takes only some 10 ns: see call_defer */
#define PROBED_SHARE 16        /* of a search: see values_searched */

size_t list_search_begin(const struct object *list, const struct list_search *search,
                         struct list_cursor *cursor)
{
    const size_t count = list_count(list);
    const bool forward = search->from == LIST_HEAD;
    list_cursor_init(cursor, list, forward ? 0 : count - 1, forward ? LIST_TAIL : LIST_HEAD);
    return search->look_max == 0 ? count : min_u64(search->look_max, count);
}

/* The most values that the search will look at. In a long queue it usually ends at once, so its
 * beginning is tried. */
static size_t values_searched(const struct object *list, const struct list_search *search)
{
    struct list_cursor cursor;
    const size_t all = list_search_begin(list, search, &cursor);
    const size_t probed =
        min_u64(all / PROBED_SHARE, CALL_STEPS_MAX / (1 + search->wanted.size / CALL_STEP_BYTES));
    size_t passed = 0;
    for (uint64_t left = search->matches;
         left > 0 && list_find(&cursor, search->wanted, probed, &passed); left--) {
        if (left == 1) {
            return passed;
        }
    }
    return all;
}

bool list_defer_search(struct call *call, const struct object *list,
                       const struct list_search *search)
{
    const uint64_t count = values_searched(list, search);
    const uint64_t compared = min_u64(count * search->wanted.size, object_memory(list));
    return call_defer(call, count / COMPARISONS_PER_STEP + compared / CALL_STEP_BYTES);
}

void linsert_command(struct call *call)
{
    bool behind = call_argument_is(call, 2, "after");
    if (!behind && !call_argument_is(call, 2, "before")) {
        call_reply_syntax_error(call);
        return;
    }
    bool wrong;
    struct object *list = find_list(call, &wrong);
    if (list == NULL) {
        if (!wrong) {
            reply_integer(call->reply, 0);
        }
        return;
    }
    const struct list_search search = {.wanted = call->argv[3], .from = LIST_HEAD, .matches = 1};
    if (list_defer_search(call, list, &search)) {
        return;
    }
    struct list_cursor cursor;
    size_t passed = 0; /* the pivot is the last of them */
    list_cursor_init(&cursor, list, 0, LIST_TAIL);
    if (!list_find(&cursor, call->argv[3], SIZE_MAX, &passed)) {
        reply_integer(call->reply, -1);
        return;
    }
    size_t count = list_count(list) + 1;
    keyspace_touch(call->keys, list);
    if (member_change_ok(call, "list",
                         keyspace_list_insert(call->keys, call->argv[1], call->hash,
                                              behind ? passed : passed - 1, call->argv[4]))) {
        call_effect_verbatim(call);
        reply_integer(call->reply, (int64_t)count);
    }
}

/* ---- removing ---- */

static void pop_one(struct call *call, struct object *list, enum list_end end)
{
    if (list_defer_value_at_end(call, list, end)) {
        return;
    }
    list_pop_value(call, call->argv[1], call->hash, list, end);
    call_effect_verbatim(call);
}

static void pop_several(struct call *call, struct object *list, enum list_end end, int64_t limit)
{
    size_t count = list_count(list);
    count = (uint64_t)limit < count ? (size_t)limit : count;
    if (defer_members(call, list, count, list_count(list))) {
        return;
    }
    if (count == 0) {
        reply_array(call->reply, 0);
        return;
    }
    list_pop_values(call, call->argv[1], call->hash, list, end, count);
    call_effect_verbatim(call);
}

static void pop(struct call *call, enum list_end end)
{
    bool several = call->argc == 3;
    int64_t limit = 1;
    if (call->argc > 3) {
        reply_wrong_arity(call->reply, call->command);
        return;
    }
    if (several && !pop_limit_parse(call, &limit)) {
        return;
    }
    bool wrong;
    struct object *list = find_list(call, &wrong);
    if (wrong) {
        return;
    }
    if (list == NULL) {
        several ? reply_null_array(call->reply) : reply_null(call->reply);
    } else if (several) {
        pop_several(call, list, end, limit);
    } else {
        pop_one(call, list, end);
    }
}

void lpop_command(struct call *call)
{
    pop(call, LIST_HEAD);
}

void rpop_command(struct call *call)
{
    pop(call, LIST_TAIL);
}

void lrem_command(struct call *call)
{
    int64_t count;
    if (!call_argument_int64(call, 2, &count)) {
        return;
    }
    if (count == INT64_MIN) {
        reply_error(call->reply,
                    "ERR value is out of range, value must between -9223372036854775807 and "
                    "9223372036854775807");
        return;
    }
    bool wrong;
    struct object *list = find_list(call, &wrong);
    if (wrong) {
        return;
    }
    size_t removed = 0;
    const struct list_search search = {.wanted = call->argv[3],
                                       .from = count < 0 ? LIST_TAIL : LIST_HEAD,
                                       .matches = (uint64_t)(count < 0 ? -count : count)};
    if (list != NULL && list_defer_search(call, list, &search)) {
        return;
    }
    if (list != NULL) {
        keyspace_touch(call->keys, list);
        removed = keyspace_list_remove_equal(call->keys, call->argv[1], call->hash, search.wanted,
                                             search.from, count == 0 ? SIZE_MAX : search.matches);
    }
    if (removed > 0) {
        call_effect_verbatim(call);
    }
    reply_integer(call->reply, (int64_t)removed);
}

/* ---- indexes ---- */

struct range {
    size_t first;
    size_t count; /* 0 = nothing of the list */
};

/* Arguments 2 and 3, first and last index, where a negative one counts from the end. */
static bool range_parse(struct call *call, int64_t *first, int64_t *last)
{
    return call_argument_int64(call, 2, first) && call_argument_int64(call, 3, last);
}

static struct range range_in(int64_t first, int64_t last, size_t count)
{
    int64_t length = (int64_t)count;
    first = first < 0 ? first + length : first;
    last = last < 0 ? last + length : last;
    first = first < 0 ? 0 : first;
    last = last >= length ? length - 1 : last;
    if (first > last) {
        return (struct range){0, 0};
    }
    return (struct range){(size_t)first, (size_t)(last - first) + 1};
}

/* True if the list has a value with that index, which may count from the end. */
static bool index_in(const struct object *list, int64_t index, size_t *out)
{
    int64_t count = (int64_t)list_count(list);
    index = index < 0 ? index + count : index;
    *out = (size_t)index;
    return index >= 0 && index < count;
}

void llen_command(struct call *call)
{
    bool wrong;
    struct object *list = find_list_read(call, &wrong);
    if (!wrong) {
        reply_integer(call->reply, list == NULL ? 0 : (int64_t)list_count(list));
    }
}

void lindex_command(struct call *call)
{
    bool wrong;
    struct object *list = find_list_read(call, &wrong);
    int64_t wanted;
    if (wrong) {
        return;
    }
    if (list == NULL) {
        reply_null(call->reply);
        return;
    }
    if (!call_argument_int64(call, 2, &wanted)) {
        return;
    }
    size_t index;
    struct list_cursor cursor;
    struct number_scratch scratch;
    struct bytes value;
    if (!index_in(list, wanted, &index)) {
        reply_null(call->reply);
        return;
    }
    list_cursor_init(&cursor, list, index, LIST_TAIL);
    bool found = list_next(&cursor, &scratch, &value);
    assert(found);
    if (!call_defer_copy(call, value.size)) {
        reply_bulk(call->reply, value);
    }
}

void lrange_command(struct call *call)
{
    int64_t first, last;
    bool wrong;
    if (!range_parse(call, &first, &last)) {
        return;
    }
    struct object *list = find_list_read(call, &wrong);
    if (wrong) {
        return;
    }
    struct range range = range_in(first, last, list == NULL ? 0 : list_count(list));
    if (range.count > 0 && defer_members(call, list, range.count, list_count(list))) {
        return;
    }
    if (range.count == 0) {
        reply_array(call->reply, 0);
    } else {
        list_reply_values(call, list, range.first, range.count, LIST_TAIL);
    }
}

void lset_command(struct call *call)
{
    bool wrong;
    struct object *list = find_list(call, &wrong);
    int64_t wanted;
    if (wrong) {
        return;
    }
    if (list == NULL) {
        reply_error(call->reply, "ERR no such key");
        return;
    }
    if (!call_argument_int64(call, 2, &wanted)) {
        return;
    }
    size_t index;
    if (!index_in(list, wanted, &index)) {
        reply_error(call->reply, "ERR index out of range");
        return;
    }
    if (defer_removal(call, list, 1, list_count(list))) {
        return;
    }
    keyspace_touch(call->keys, list);
    if (member_change_ok(
            call, "list",
            keyspace_list_replace(call->keys, call->argv[1], call->hash, index, call->argv[3]))) {
        call_effect_verbatim(call);
        reply_ok(call->reply);
    }
}

void ltrim_command(struct call *call)
{
    int64_t first, last;
    bool wrong;
    if (!range_parse(call, &first, &last)) {
        return;
    }
    struct object *list = find_list(call, &wrong);
    if (wrong) {
        return;
    }
    size_t count = list == NULL ? 0 : list_count(list);
    struct range kept = range_in(first, last, count);
    if (call_defer(call, count - kept.count) ||
        defer_removal(call, list, count - kept.count, count)) {
        return;
    }
    if (kept.count < count) {
        keyspace_touch(call->keys, list);
        /* With nothing kept the second one removes all. */
        size_t behind = count - kept.first - kept.count;
        if (kept.first > 0) {
            keyspace_list_remove(call->keys, call->argv[1], call->hash, 0, kept.first);
        }
        if (behind > 0) {
            keyspace_list_remove(call->keys, call->argv[1], call->hash, kept.count, behind);
        }
        call_effect_verbatim(call);
    } else if (count > 0) { /* as in Valkey, subscribers hear of it although nothing has changed */
        call_event(call, EVENT_LIST, "ltrim", call->argv[1]);
    }
    reply_ok(call->reply);
}
