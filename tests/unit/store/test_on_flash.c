/* A page is reused when its count is 0. So each stored copy of a stub must count, and only once. */
#include "node/store/keys/on_flash.h"

#include "node/store/compression/expansions.h"
#include "node/store/item/item.h"
#include "node/store/keys/fingerprint.h"
#include "tests/unit/store/support.h"

#include <string.h>

#define PAGE_SHIFT 24
#define SLOT 7
#define NAME_SIZE 32 /* of a record without its value */
#define LARGE (1024u * 1024)
#define KEY(name) bytes_of(name), key_hash(bytes_of(name))

static const size_t sizes[] = {1, 300, 70000, LARGE};
#define SIZES ((int)(sizeof(sizes) / sizeof(*sizes)))

static struct store *store;
static struct keyspace *keys;
static _Atomic uint64_t pages[2];
static struct stub_counts counts = {.page_shift = PAGE_SHIFT, .pages = pages};
static char text[LARGE];
static char file[LARGE + ITEM_TRAILER_SIZE_MAX];
static struct bytes on_file;
static const struct fingerprint_secret secret = {{1, 2}};

static void setup(void)
{
    store = store_create();
    ck_assert(store != NULL && stub_counts_register(&counts));
    keys = store_keyspace(store, SLOT);
    memset(text, 't', sizeof(text));
}

/* So many copies of the stub are stored, and so many of those are absent. */
static void expect_counts(int64_t copies, int64_t absent)
{
    while (store_free_some(store, SIZE_MAX) > 0) {
    }
    const int64_t size = (int64_t)on_file.size;
    ck_assert_int_eq(counts.values, copies);
    ck_assert_int_eq(counts.name_bytes, copies * NAME_SIZE);
    ck_assert_int_eq(counts.absent, absent * size);
    ck_assert_int_eq(counts.absent_in[SLOT], absent * size);
    ck_assert_int_eq((int64_t)(pages[0] + pages[1]), copies * (size + NAME_SIZE));
}

static void teardown(void)
{
    ck_assert(memory_adds_up(keys));
    keyspace_clear(keys);
    expect_counts(0, 0);
    store_destroy(store);
    stub_counts_unregister(&counts);
    expansions_deinit(expansions_of_thread());
}

static void unload(void)
{
    const struct object *object = find_text(keys, "a");
    on_file = (struct bytes){file, object_flash_size(object)};
    memcpy(file, object_value(object).data, on_file.size);
    keyspace_unload(keys, object,
                    (struct stub){.record_size = (uint32_t)on_file.size + NAME_SIZE,
                                  .value_size = (uint32_t)on_file.size,
                                  .slot = SLOT,
                                  .file = counts.file,
                                  .hash = fingerprint_hash_value(&secret, on_file)});
    expect_counts(1, 1);
}

static struct object *load(void)
{
    return keyspace_load(keys, find_text(keys, "a"), on_file);
}

/* Makes the key "a" for a test's loop: each size, absent and loaded. Returns 1 if it is absent. */
static int make(int round)
{
    (void)set_text(keys, "a", (struct bytes){text, sizes[round / 2]}, 12345);
    unload();
    if (round % 2 == 0) {
        (void)load();
    }
    return round % 2;
}

START_TEST(a_stub_keeps_its_largest_fields)
{
    const struct stub stub = {(UINT64_C(1) << 48) - 2, (1u << 24) - 1, (1u << 24) - 2,
                              SLOT_COUNT - 1,          STUB_LOST,      254,
                              UINT64_MAX - 1};
    char stored[STUB_SIZE];
    stub_encode(&stub, stored);
    const struct stub got = stub_decode(stored);
    ck_assert(compressed_is_stub((struct bytes){stored, STUB_SIZE}));
    ck_assert(got.address == stub.address && got.record_size == stub.record_size &&
              got.value_size == stub.value_size && got.slot == stub.slot &&
              got.state == stub.state && got.file == stub.file && got.hash == stub.hash);
}
END_TEST

START_TEST(a_value_comes_back_with_its_expiry)
{
    const bool is_absent = make(_i);
    const struct object *object = find_text(keys, "a");
    ck_assert(object_is_absent(object) == is_absent && object_want(object) != is_absent);
    ck_assert_uint_eq(object_string_size(object), on_file.size);
    ck_assert(!is_absent || keyspace_memory(keys) < 1000);
    object = is_absent ? load() : object;
    assert_holds(object, on_file);
    ck_assert_uint_eq(keyspace_expire_at_ms(keys, object), 12345);
    expect_counts(1, 0);
    keyspace_unload(keys, object, object_stub(object));
    expect_counts(1, 1);
}
END_TEST

START_TEST(a_value_has_its_fingerprint_until_it_is_lost)
{
    struct buf unused = {0};
    const struct object *plain = set_text(keys, "a", (struct bytes){text, sizes[_i]}, 0);
    const uint64_t fingerprint = object_fingerprint(&secret, plain, 0, &unused);
    unload();
    ck_assert_uint_eq(object_fingerprint(&secret, find_text(keys, "a"), 0, &unused), fingerprint);
    struct stub stub = object_stub(find_text(keys, "a"));
    stub.state = STUB_LOST;
    object_set_stub(find_text(keys, "a"), stub);
    ck_assert_uint_eq(object_fingerprint(&secret, find_text(keys, "a"), 0, &unused), 0);
    ck_assert_uint_eq(object_fingerprint(&secret, load(), 0, &unused), fingerprint);
}
END_TEST

START_TEST(an_undo_brings_the_stub_back)
{
    const int absent = make(_i);
    for (int change = 0; change < 4; change++) {
        ck_assert_int_eq(keyspace_journal_begin(keys), 0);
        switch (change) {
        case 0: ck_assert(keyspace_delete(keys, KEY("a"))); break;
        case 1: (void)set_text(keys, "a", bytes_of("new"), 0); break;
        case 2: keyspace_discard(keys); break;
        default: ck_assert_int_eq(keyspace_set_expiry(keys, KEY("a"), 0), 0);
        }
        ck_assert_uint_ge(pages[0], on_file.size);
        keyspace_journal_undo(keys);
        expect_counts(1, absent);
        ck_assert_uint_eq(keyspace_expire_at_ms(keys, find_text(keys, "a")), 12345);
    }
    ck_assert_int_eq(keyspace_journal_begin(keys), 0);
    ck_assert(keyspace_delete(keys, KEY("a")));
    keyspace_journal_end(keys);
    expect_counts(0, 0);
}
END_TEST

START_TEST(a_stub_that_is_freed_later_stops_counting)
{
    (void)make(_i);
    ck_assert(keyspace_delete(keys, KEY("a")));
    expect_counts(0, 0);
    (void)make(_i);
    (void)set_text(keys, "a", on_file, 0);
    expect_counts(0, 0);
    (void)make(_i);
    for (uint64_t number = 0; number < 100; number++) {
        set_number(keys, number, "value", 0);
    }
    keyspace_discard(keys);
    expect_counts(0, 0);
}
END_TEST

/* A record has one key, and the collector finds only the stub of that key. */
START_TEST(a_value_under_another_key_has_no_stub)
{
    (void)make(2 * _i);
    ck_assert_int_eq(keyspace_copy(keys, KEY("a"), keys, KEY("b")), 0);
    ck_assert_int_eq(keyspace_rename(keys, KEY("a"), KEY("c")), 0);
    assert_holds(find_text(keys, "b"), on_file);
    assert_holds(find_text(keys, "c"), on_file);
    expect_counts(0, 0);
}
END_TEST

START_TEST(an_edit_makes_a_value_plain_and_can_be_undone)
{
    char *data = NULL;
    (void)make(2 * _i);
    ck_assert_int_eq(keyspace_journal_begin(keys), 0);
    ck_assert_int_eq(keyspace_edit_string(keys, KEY("a"), on_file.size + 1, 0, 1, &data), 0);
    ck_assert(memcmp(data, text, on_file.size) == 0 && !object_has_stub(find_text(keys, "a")));
    data[0] = 'x';
    keyspace_journal_undo(keys);
    assert_holds(find_text(keys, "a"), on_file);
}
END_TEST

START_TEST(an_absent_item_has_its_trailer)
{
    const struct item_change change = {
        .text = {text, sizes[_i]}, .item = {.token = 99, .client_flags = 70000, .is_stale = true}};
    struct object *object = NULL;
    ck_assert_int_eq(keyspace_change_item(keys, KEY("a"), &change, &object), 0);
    unload();
    for (int is_loaded = 0; is_loaded < 2; is_loaded++) {
        object = is_loaded ? load() : find_text(keys, "a");
        const struct item item = object_item(object);
        ck_assert(item.token == 99 && item.client_flags == 70000 && item.is_stale);
        ck_assert_uint_eq(object_string_size(object), change.text.size);
    }
    assert_holds(object, change.text);
}
END_TEST

START_TEST(a_stub_takes_its_count_to_another_page)
{
    const int absent = make(_i);
    struct stub stub = object_stub(find_text(keys, "a"));
    stub.address = UINT64_C(1) << PAGE_SHIFT;
    stub.state = absent ? STUB_LOST : STUB_LOADED;
    object_set_stub(find_text(keys, "a"), stub);
    expect_counts(1, absent);
    ck_assert(pages[0] == 0 && object_is_lost(find_text(keys, "a")) == absent);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("on_flash");
    TCase *tests = tcase_create("on_flash");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, a_stub_keeps_its_largest_fields);
    tcase_add_loop_test(tests, a_value_comes_back_with_its_expiry, 0, 2 * SIZES);
    tcase_add_loop_test(tests, a_value_has_its_fingerprint_until_it_is_lost, 0, SIZES);
    tcase_add_loop_test(tests, an_undo_brings_the_stub_back, 0, 2 * SIZES);
    tcase_add_loop_test(tests, a_stub_that_is_freed_later_stops_counting, 0, 2 * SIZES);
    tcase_add_loop_test(tests, a_value_under_another_key_has_no_stub, 0, SIZES);
    tcase_add_loop_test(tests, an_edit_makes_a_value_plain_and_can_be_undone, 0, SIZES);
    tcase_add_loop_test(tests, an_absent_item_has_its_trailer, 0, SIZES);
    tcase_add_loop_test(tests, a_stub_takes_its_count_to_another_page, 0, 2 * SIZES);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
