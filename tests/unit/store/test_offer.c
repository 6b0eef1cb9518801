/* Strings that adopt their receive buffer. The four functions at the top replace the store's
 * allocator, to see when that buffer is freed. */
#include "node/store/allocate.h"
#include "node/store/keys/offer.h"
#include "tests/unit/store/support.h"

#include <malloc.h>

#define SIZE 100000
#define HEAD "SET key "
#define NEXT "the next request"
#define KEY BYTES_LITERAL("key")

static const void *watched; /* NULL once it is freed */

void *store_allocate(size_t size)
{
    return malloc(size);
}

void *store_reallocate(void *block, size_t size)
{
    require(block != watched);
    return realloc(block, size);
}

void store_release(void *block)
{
    watched = block == watched ? NULL : watched;
    free(block);
}

size_t store_allocated_size(const void *block)
{
    return malloc_usable_size((void *)(size_t)block);
}

static struct store *store;
static struct keyspace *keys;
static struct buf in;
static struct offer offer;
static char pattern[SIZE];
static const struct bytes original = {pattern, SIZE};
static struct bytes value; /* in `in` */

static void setup(void)
{
    store = store_create();
    keys = store_keyspace(store, 7);
    for (size_t i = 0; i < SIZE; i++) {
        pattern[i] = (char)(i % 251);
    }
    buf_append_text(&in, HEAD);
    ck_assert_int_eq(offer_reserve(&in, SIZE + strlen(NEXT)), 0);
    value = (struct bytes){buf_tail(&in), SIZE};
    buf_append(&in, pattern, SIZE);
    buf_append_text(&in, NEXT);
    watched = in.data;
    offer_begin(&offer, &in);
}

static void teardown(void)
{
    ck_assert(memory_adds_up(keys));
    keyspace_clear(keys);
    assert_nothing_is_left(store);
    ck_assert(watched == NULL || watched == in.data);
    buf_deinit(&in);
    store_destroy(store);
}

/* Checks that the buffer's owner has noticed nothing. */
static void end_request(void)
{
    ck_assert_ptr_nonnull(watched);
    ck_assert_mem_eq(buf_head(&in), HEAD, strlen(HEAD));
    ck_assert(bytes_equal(value, original));
    buf_consume(&in, strlen(HEAD) + SIZE);
    offer_end(&offer);
    ck_assert(bytes_equal(buf_bytes(&in), BYTES_LITERAL(NEXT)));
}

static bool adopts(const char *key, struct bytes text)
{
    const struct object *object = set_text(keys, key, text, 0);
    assert_holds(find_text(keys, key), text);
    return object_stored(object).data == text.data;
}

START_TEST(one_value_stays_where_it_was_received)
{
    ck_assert(!adopts("key", original));
    ck_assert(adopts("key", value));
    ck_assert(!adopts("second", value));
    end_request();
    ck_assert_ptr_nonnull(watched);
    assert_holds(find_text(keys, "key"), original);
}
END_TEST

START_TEST(a_value_that_would_waste_memory_is_copied)
{
    ck_assert(!adopts("key", (struct bytes){value.data, SIZE * 9 / 10}));
    end_request();
}
END_TEST

START_TEST(the_key_must_fit_before_the_message)
{
    char key[UINT8_MAX + 2] = "";
    memset(key, 'k', UINT8_MAX + 1);
    ck_assert(!adopts(key, value));
    ck_assert(adopts(key + 1, value));
    end_request();
}
END_TEST

enum loss { DELETED, REPLACED, RENAMED, CLEARED, UNDONE, LOSSES };

START_TEST(the_buffer_outlives_its_key)
{
    if (_i == UNDONE) {
        ck_assert_int_eq(keyspace_journal_begin(keys), 0);
    }
    ck_assert(adopts("key", value));
    const struct bytes other = BYTES_LITERAL("other");
    switch (_i) {
    case DELETED: ck_assert(keyspace_delete(keys, KEY, key_hash(KEY))); break;
    case REPLACED: set_text(keys, "key", (struct bytes){pattern + 1, SIZE - 1}, 0); break;
    case RENAMED:
        ck_assert_int_eq(keyspace_rename(keys, KEY, key_hash(KEY), other, key_hash(other)), 0);
        assert_holds(find_text(keys, "other"), original);
        break;
    case CLEARED: keyspace_clear(keys); break;
    default: keyspace_journal_undo(keys); break;
    }
    end_request();
    ck_assert_ptr_null(watched);
}
END_TEST

static const size_t edited_sizes[] = {10, SIZE - 1, SIZE, SIZE + 1, 3 * SIZE};

static const char *edit_last_byte(size_t size)
{
    char *data = NULL;
    ck_assert_int_eq(keyspace_resize_string(keys, KEY, key_hash(KEY), size, &data), 0);
    ck_assert_int_eq(memcmp(data, pattern, size < SIZE ? size : SIZE), 0);
    ck_assert(size <= SIZE || data[SIZE] == 0);
    data[size - 1] = '!';
    assert_holds(find_text(keys, "key"), (struct bytes){data, size});
    return data;
}

START_TEST(an_edit_leaves_an_offered_buffer_unchanged)
{
    ck_assert(adopts("key", value));
    edit_last_byte(edited_sizes[_i]);
    end_request();
}
END_TEST

START_TEST(a_later_edit_is_made_in_place_if_it_fits)
{
    const size_t size = edited_sizes[_i];
    ck_assert(adopts("key", value));
    end_request();
    ck_assert_int_eq(edit_last_byte(size) == value.data, size >= SIZE - 1 && size <= SIZE + 1);
}
END_TEST

START_TEST(retained_bytes_outlive_the_offer)
{
    ck_assert_ptr_null(offer_retain(value));
    ck_assert(adopts("key", value));
    ck_assert_ptr_null(offer_retain(original));
    void *retained = offer_retain(value);
    end_request();
    edit_last_byte(SIZE);
    ck_assert_ptr_nonnull(watched);
    ck_assert(bytes_equal(value, original));
    offer_release(retained);
    ck_assert_ptr_null(watched);
}
END_TEST

START_TEST(a_clone_shares_nothing)
{
    ck_assert(adopts("key", value));
    struct object *clone = object_clone(find_text(keys, "key"));
    ck_assert(!object_is_shared(clone));
    assert_holds(clone, original);
    object_destroy(clone);
    end_request();
}
END_TEST

int main(void)
{
    const int sizes = sizeof(edited_sizes) / sizeof(*edited_sizes);
    Suite *suite = suite_create("offer");
    TCase *tests = tcase_create("offer");
    tcase_add_checked_fixture(tests, setup, teardown);
    tcase_add_test(tests, one_value_stays_where_it_was_received);
    tcase_add_test(tests, a_value_that_would_waste_memory_is_copied);
    tcase_add_test(tests, the_key_must_fit_before_the_message);
    tcase_add_loop_test(tests, the_buffer_outlives_its_key, 0, LOSSES);
    tcase_add_loop_test(tests, an_edit_leaves_an_offered_buffer_unchanged, 0, sizes);
    tcase_add_loop_test(tests, a_later_edit_is_made_in_place_if_it_fits, 0, sizes);
    tcase_add_test(tests, retained_bytes_outlive_the_offer);
    tcase_add_test(tests, a_clone_shares_nothing);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
