/* Compaction of what large containers keep outside of their objects, for every type. */
#include "node/store/keys/compact.h"
#include "node/store/types/bloom/bloom.h"
#include "node/store/types/json/json.h"
#include "node/store/types/json/json_edits.h"
#include "node/store/types/list/list.h"
#include "node/store/types/set/set.h"
#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_groups.h"
#include "node/store/types/stream/stream_messages.h"
#include "node/store/types/zset/zset.h"
#include "tests/unit/store/all_sparse.h"
#include "tests/unit/store/shortcuts.h"
#include "tests/unit/store/support.h"

#include <search.h>

#define MANY 12000u /* elements: enough for several steps, and for trees of three levels */
#define ELEMENT_SIZE 200

/* `keys` is compacted. `twin` gets the same changes, and is never compacted. */
static struct store *store;
static struct keyspace *keys, *twin;

/* ---- how each type gains and loses its element of some number ---- */

struct key {
    struct keyspace *keys;
    struct bytes name;
    uint64_t hash;
};

static struct key key_in(struct keyspace *where, const char *name)
{
    return (struct key){where, bytes_of(name), key_hash(bytes_of(name))};
}

static struct object *object_of(struct key key)
{
    return keyspace_find(key.keys, key.name, key.hash);
}

/* Borrowed until the next call. */
static struct bytes element(unsigned number)
{
    static char text[ELEMENT_SIZE + 1];
    (void)snprintf(text, sizeof(text), "%-*u", ELEMENT_SIZE, number);
    return (struct bytes){text, ELEMENT_SIZE};
}

static void list_add(struct key key, unsigned number)
{
    const struct bytes value = element(number);
    require(keyspace_list_push(key.keys, key.name, key.hash, LIST_TAIL, &value, 1, NULL) == 0);
}

static void list_remove(struct key key, unsigned number)
{
    const size_t count = value_type_of(object_of(key))->count(object_of(key));
    keyspace_list_remove(key.keys, key.name, key.hash, number % count, 1);
}

static void hash_add(struct key key, unsigned number)
{
    bool added;
    const struct hash_field field = {element(number), bytes_of("v"), number % 3 == 0 ? 99999 : 0};
    require(keyspace_hash_put(key.keys, key.name, key.hash, &field, &added, NULL) == 0);
}

static void hash_remove(struct key key, unsigned number)
{
    require(keyspace_hash_remove(key.keys, key.name, key.hash, element(number)));
}

static void set_add(struct key key, unsigned number)
{
    bool added;
    require(keyspace_set_add(key.keys, key.name, key.hash, element(number), &added, NULL) == 0);
}

static void set_remove(struct key key, unsigned number)
{
    require(keyspace_set_remove(key.keys, key.name, key.hash, element(number)));
}

static void zset_add(struct key key, unsigned number)
{
    /* Equal scores make the tree read the members that its nodes point to. */
    const struct zset_entry entry = {.member = element(number), .score = number % 3};
    require(keyspace_zset_add(key.keys, key.name, key.hash,
                              &(struct zset_change){.entries = &entry, .count = 1}, NULL) == 0);
}

static void zset_remove(struct key key, unsigned number)
{
    require(keyspace_zset_remove(key.keys, key.name, key.hash, element(number)));
}

static struct stream_id id_of(unsigned number)
{
    return (struct stream_id){1 + number / 2, number % 2};
}

static const char *group_of(unsigned number)
{
    return number % 10 == 1 ? "few" : "many";
}

/* Every entry is pending in one of two groups. Some are released, and some have messages. */
static void stream_add(struct key key, unsigned number)
{
    const struct bytes pair[] = {bytes_of("field"), element(number)};
    require(keyspace_stream_add(key.keys, key.name, key.hash, id_of(number), pair, 1, NULL) == 0);
    struct stream *stream = keyspace_stream_change(key.keys, key.name, key.hash);
    const struct bytes name = bytes_of(group_of(number));
    struct stream_group *group = groups_find(stream->groups, name);
    require(group != NULL || groups_add(&stream->groups, name, STREAM_ID_MIN, 0, &group) == 0);
    struct group_pending pending = {.id = id_of(number), .deliveries = 1};
    if (number % 7 == 3) {
        pending.release = group_next_release(group);
    } else {
        pending.delivered_ms = 1;
        require(group_put_consumer(group, element(number % 3), 1, &pending.consumer, NULL) == 0);
    }
    require(group_put_pending(group, &pending) == 0);
    keyspace_stream_changed(key.keys, stream);
    if (number % 8 < 2) { /* two messages for one entry */
        const struct sent_message message = {bytes_of(group_of(number)), element(number),
                                             id_of(number - number % 8)};
        const struct producer_limits limits = {.duration_s = 100, .count_max = 1000};
        require(keyspace_stream_remember(key.keys, key.name, key.hash, &message, limits) == 0);
    }
}

static void stream_remove_entry(struct key key, unsigned number)
{
    require(keyspace_stream_delete(key.keys, key.name, key.hash, id_of(number)));
    struct stream *stream = keyspace_stream_change(key.keys, key.name, key.hash);
    require(group_remove_pending(groups_find(stream->groups, bytes_of(group_of(number))),
                                 id_of(number)));
    keyspace_stream_changed(key.keys, stream);
    keyspace_stream_forget(key.keys, key.name, key.hash, id_of(number / 2));
}

static void json_apply(struct key key, struct json_edits *edits)
{
    size_t applied;
    require(json_edits_finish(edits) == 0);
    require(keyspace_json_edit(key.keys, key.name, key.hash, buf_bytes(&edits->encoded),
                               &applied) == 0);
    json_edits_deinit(edits);
}

/* The document is [1, [{...}], 2], and the elements are the members of its object. */
static struct json_value json_members(struct key key)
{
    if (object_of(key) == NULL) {
        struct json_document document;
        require(json_parse(bytes_of("[1,[{}],2]"), &document, &(struct json_error){0}) == 0);
        require(keyspace_json_put(key.keys, key.name, key.hash, &document, 0, NULL) == 0);
        json_document_deinit(&document);
    }
    struct json_value inner, members;
    require(json_child(json_root(object_of(key)), 1, &inner));
    require(json_child(inner, 0, &members));
    return members;
}

/* Some values are large themselves: strings, and strings inside of arrays. */
static void json_add(struct key key, unsigned number)
{
    char text[5100];
    const int size = number % 100 == 0    ? snprintf(text, sizeof(text), "\"%5000u\"", number)
                     : number % 100 == 50 ? snprintf(text, sizeof(text), "[[\"%5000u\"]]", number)
                                          : snprintf(text, sizeof(text), "%u", number);
    struct json_text value = {.text = {text, (size_t)size}};
    struct json_document document;
    require(json_parse(value.text, &document, &(struct json_error){0}) == 0);
    value.size = json_size(json_document_root(&document));
    value.height = document.height;
    json_document_deinit(&document);
    struct json_edits edits = {0};
    json_edits_add_member(&edits, json_members(key), element(number), value);
    json_apply(key, &edits);
}

static void json_remove(struct key key, unsigned number)
{
    struct json_value member;
    require(json_member(json_members(key), element(number), &member));
    struct json_edits edits = {0};
    json_edits_delete(&edits, member);
    json_apply(key, &edits);
}

/* The filter grows by layers, to some megabytes. */
static void bloom_add(struct key key, unsigned number)
{
    const struct filter_shape shape = {.capacity = MANY / 4, .error_rate = 0.01, .expansion = 1000};
    require(object_of(key) != NULL ||
            keyspace_bloom_create(key.keys, key.name, key.hash, shape) == 0);
    require(keyspace_bloom_insert(key.keys, object_of(key), key.hash,
                                  filter_hash(element(number))) == 0);
}

static void bloom_keep(struct key key, unsigned number)
{
    require(filter_has(object_filter(object_of(key)), filter_hash(element(number))));
}

/* A new type with a container needs a row here, with elements that use all its structures. */
static const struct {
    void (*add)(struct key key, unsigned number);
    void (*remove)(struct key key, unsigned number);
} changes[OBJECT_TYPE_LAST + 1] = {
    [OBJECT_LIST] = {list_add, list_remove},
    [OBJECT_HASH] = {hash_add, hash_remove},
    [OBJECT_SET] = {set_add, set_remove},
    [OBJECT_ZSET] = {zset_add, zset_remove},
    [OBJECT_STREAM] = {stream_add, stream_remove_entry},
    [OBJECT_JSON] = {json_add, json_remove},
    [OBJECT_BLOOM] = {bloom_add, bloom_keep},
};

static bool has_container(int type)
{
    return value_types[type] != NULL && value_types[type]->container != NULL;
}

static void add_elements(int type, const char *name, unsigned from, unsigned to)
{
    ck_assert_msg(changes[type].add != NULL, "%s has no row in `changes`", value_types[type]->name);
    for (unsigned number = from; number < to; number++) {
        changes[type].add(key_in(keys, name), number);
        changes[type].add(key_in(twin, name), number);
    }
}

static void remove_element(int type, const char *name, unsigned number)
{
    changes[type].remove(key_in(keys, name), number);
    changes[type].remove(key_in(twin, name), number);
}

static void delete_key(const char *name)
{
    require(keyspace_delete(keys, bytes_of(name), key_hash(bytes_of(name))));
    require(keyspace_delete(twin, bytes_of(name), key_hash(bytes_of(name))));
}

/* ---- watching the moves ---- */

static void *arrived;            /* the addresses to which blocks have moved; a tree of tsearch */
static size_t first_moved_bytes; /* a block that moves again does not count again */
static size_t moves;

static int compare_addresses(const void *a, const void *b)
{
    return ((uintptr_t)a > (uintptr_t)b) - ((uintptr_t)a < (uintptr_t)b);
}

static void note_move(const void *from, const void *to)
{
    if (tdelete(from, &arrived, compare_addresses) == NULL) {
        first_moved_bytes += store_allocated_size(to);
    }
    require(tsearch(to, &arrived, compare_addresses) != NULL);
    moves++;
}

static void keep(void *address)
{
    (void)address;
}

static void setup(void)
{
    store = store_create();
    ck_assert_ptr_nonnull(store);
    keys = store_keyspace(store, 1);
    twin = store_keyspace(store, 2);
    on_move = note_move;
    first_moved_bytes = 0;
}

static void teardown(void)
{
    keyspace_discard(keys);
    keyspace_discard(twin);
    assert_nothing_is_left(store);
    store_destroy(store);
    tdestroy(arrived, keep);
    arrived = NULL;
}

/* False after the last step. */
static bool bounded_step(struct compact_cursor *cursor)
{
    moves = 0;
    const struct compact_step step = databases_compact(keys, cursor, (struct compact_options){0});
    require(moves <= 3 * SEGMENT_COUNT_MAX + 100); /* keys, the budget, and one more segment */
    require(step.moved_bytes <= 3 * 1024 * 1024);
    require(step.passed_bytes > 0 || !step.goes_on);
    return step.goes_on;
}

/* Returns the number of steps. */
static unsigned finish_round(struct compact_cursor *cursor)
{
    unsigned steps = 1;
    for (; bounded_step(cursor); steps++) {
        require(steps < 1000);
    }
    return steps;
}

static void assert_equals_twin(const char *name)
{
    const struct object *object = find_text(keys, name);
    const struct object *original = find_text(twin, name);
    require((object == NULL) == (original == NULL));
    require(object == NULL || object_digest(object, 0) == object_digest(original, 0));
}

/* ---- the tests, each for every type ---- */

START_TEST(every_block_moves_in_bounded_steps)
{
    const int type = _i / 2;
    const unsigned count = _i % 2 == 0 ? 100 : MANY;
    if (!has_container(type)) {
        ck_assert_ptr_null(changes[type].add);
        return;
    }
    add_elements(type, "key", 0, count);
    ck_assert(object_is_outside(find_text(keys, "key")));
    const size_t memory = keyspace_memory(keys);
    moves_fail = true;
    finish_round(&(struct compact_cursor){0});
    moves_fail = false;
    ck_assert_uint_eq(first_moved_bytes, 0);

    const unsigned steps = finish_round(&(struct compact_cursor){0});
    ck_assert_uint_eq(first_moved_bytes, memory);
    ck_assert_uint_eq(keyspace_memory(keys), memory);
    ck_assert_int_eq(steps > 1, count == MANY);
    assert_equals_twin("key");

    /* A pointer to a block's former place shows only when it is used. */
    add_elements(type, "key", count, count + 100);
    ck_assert(memory_adds_up(keys));
    for (unsigned i = 0; i < count; i++) {
        remove_element(type, "key", (unsigned)((uint64_t)i * 7919 % count));
        if (i % (count / 10) == 0) {
            assert_equals_twin("key");
        }
    }
    assert_equals_twin("key");
    ck_assert(memory_adds_up(keys));
}
END_TEST

/* The container gains more between two steps than a step can pass, as a busy queue would. */
START_TEST(a_round_ends_while_elements_come_and_go)
{
    if (!has_container(_i)) {
        ck_assert_ptr_null(changes[_i].add);
        return;
    }
    const unsigned turnover = MANY / 4;
    add_elements(_i, "key", 0, MANY);
    struct compact_cursor cursor = {0};
    for (unsigned first = 0; bounded_step(&cursor); first += turnover) {
        ck_assert_uint_lt(first, 40 * turnover);
        add_elements(_i, "key", first + MANY, first + MANY + turnover);
        for (unsigned number = first; number < first + turnover; number++) {
            remove_element(_i, "key", number);
        }
    }
    assert_equals_twin("key");
    ck_assert(memory_adds_up(keys));
}
END_TEST

/* Each cursor of a round meets a smaller value of each type under the same key, and then none. */
START_TEST(a_key_may_change_its_type_between_steps)
{
    if (!has_container(_i)) {
        ck_assert_ptr_null(changes[_i].add);
        return;
    }
    add_elements(_i, "key", 0, MANY);
    struct compact_cursor cursors[100], cursor = {0};
    size_t count = 0;
    while (bounded_step(&cursor)) {
        ck_assert_uint_lt(count, 100);
        cursors[count++] = cursor;
    }
    for (int type = 0; type <= OBJECT_TYPE_LAST; type++) {
        if (has_container(type)) {
            delete_key("key");
            add_elements(type, "key", 0, 1500);
            for (size_t i = 0; i < count; i++) {
                cursor = cursors[i];
                finish_round(&cursor);
            }
            assert_equals_twin("key");
        }
    }
    set_text(keys, "key", bytes_of("a string"), 0);
    cursor = cursors[0];
    ck_assert_uint_eq(finish_round(&cursor), 1);
    delete_key("key");
    ck_assert_uint_eq(finish_round(&cursors[0]), 1);
}
END_TEST

/* A transaction over slots releases the lock before it knows whether its changes stay. */
START_TEST(a_transaction_is_undone_after_its_value_has_moved)
{
    if (!has_container(_i)) {
        ck_assert_ptr_null(changes[_i].add);
        return;
    }
    add_elements(_i, "key", 0, 1000);
    require(keyspace_journal_begin(keys) == 0);
    for (unsigned number = 0; number < 300; number++) {
        changes[_i].add(key_in(keys, "key"), 1000 + number);
        changes[_i].remove(key_in(keys, "key"), 3 * number);
        if (number % 100 == 99) {
            finish_round(&(struct compact_cursor){0});
        }
    }
    keyspace_journal_undo(keys);
    assert_equals_twin("key");
    ck_assert(memory_adds_up(keys));
}
END_TEST

/* Steps end in the midst of a segment's keys, and some of those have equal tags. */
START_TEST(many_containers_in_two_databases_all_move)
{
    struct keyspace *first = keys;
    for (unsigned i = 0; i < 6000; i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "key:%u", i);
        const struct key key = key_in(keyspace_in(first, i % 4 == 0 ? 3 : 0), name);
        (i % 2 == 0 ? stream_add : zset_add)(key, i);
    }
    finish_round(&(struct compact_cursor){0});
    ck_assert_uint_eq(first_moved_bytes, databases_memory(keys));
    databases_discard(keys);
}
END_TEST

/* Blocks of this size still share their pages, and a segment has a thousand of them. */
START_TEST(large_strings_and_members_move_in_bounded_steps)
{
    static char text[14000];
    const struct bytes value = {text, sizeof(text)};
    const struct key set = key_in(keys, "set");
    for (unsigned i = 0; i < 1500; i++) {
        bool added;
        (void)snprintf(text, sizeof(text), "%u", i);
        set_text(keys, text, value, 0);
        require(keyspace_set_add(keys, set.name, set.hash, value, &added, NULL) == 0);
    }
    finish_round(&(struct compact_cursor){0});
    ck_assert_uint_eq(first_moved_bytes, keyspace_memory(keys));
}
END_TEST

/* A cursor cannot tell these two keys apart: it has only 48 bits of their hashes. */
START_TEST(a_round_ends_although_two_containers_have_one_place)
{
    const char *const names[] = {"{t}5e698231ae6b", "{t}c1591ff8e159"};
    ck_assert_uint_eq(table_cursor(key_hash(bytes_of(names[0]))),
                      table_cursor(key_hash(bytes_of(names[1]))));
    add_elements(OBJECT_SET, names[0], 0, _i == 0 ? MANY : 100);
    add_elements(OBJECT_SET, names[1], 0, _i == 0 ? 100 : MANY);
    finish_round(&(struct compact_cursor){0});
    assert_equals_twin(names[0]);
    assert_equals_twin(names[1]);
}
END_TEST

int main(void)
{
    const int types = OBJECT_TYPE_LAST + 1;
    Suite *suite = suite_create("compact_containers");
    TCase *tests = tcase_create("compact_containers");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_set_timeout(tests, 100);
    tcase_add_loop_test(tests, every_block_moves_in_bounded_steps, 0, 2 * types);
    tcase_add_loop_test(tests, a_round_ends_while_elements_come_and_go, 0, types);
    tcase_add_loop_test(tests, a_key_may_change_its_type_between_steps, 0, types);
    tcase_add_loop_test(tests, a_transaction_is_undone_after_its_value_has_moved, 0, types);
    tcase_add_test(tests, many_containers_in_two_databases_all_move);
    tcase_add_test(tests, large_strings_and_members_move_in_bounded_steps);
    tcase_add_loop_test(tests, a_round_ends_although_two_containers_have_one_place, 0, 2);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
