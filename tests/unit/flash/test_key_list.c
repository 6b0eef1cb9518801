#include "node/flash/key_list.h"

#include "base/error.h"
#include "node/flash/record.h"
#include "node/flash/space.h"
#include "tests/unit/store/support.h"

#define PAGE_SHIFT 21
#define PAGE (UINT64_C(1) << PAGE_SHIFT)
#define PAGES 2
#define KEYS 3

static const struct listed_page usual_page = {.seed = UINT64_MAX - 1, .end = PAGE};
static const struct listed_key usual_key = {
    .name = {"name", 4},
    .trailer = {"12345678\0", 9},
    .stub = {.address = PAGE + 32, .value_size = 1000, .slot = 3, .hash = UINT64_MAX - 2},
    .expire_at_ms = UINT64_C(1) << 41,
    .database = DATABASES_MAX - 1};

static void end_batch(struct buf *out, struct buf *payload, uint64_t *checksum)
{
    key_list_write_batch(out, buf_bytes(payload), checksum);
    buf_deinit(payload);
}

/* Each item has its own batch. */
static struct buf write_list(uint64_t mark, struct listed_page page, const struct listed_key *key)
{
    struct buf out = {0};
    struct buf payload = {0};
    uint64_t checksum = 0;
    key_list_write_head(&payload, &(struct key_list_head){mark, {{7}}, PAGES, PAGE_SHIFT});
    end_batch(&out, &payload, &checksum);
    for (unsigned i = 0; i < PAGES; i++) {
        key_list_write_page(&payload, page);
        ck_assert_uint_eq(buf_size(&payload), KEY_LIST_PAGE_SIZE);
        end_batch(&out, &payload, &checksum);
    }
    for (unsigned i = 0; i < KEYS; i++) {
        key_list_write_key(&payload, key);
        ck_assert_uint_eq(buf_size(&payload),
                          KEY_LIST_KEY_SIZE + key->name.size + key->trailer.size);
        end_batch(&out, &payload, &checksum);
    }
    return out;
}

static void expect_page(void *context, uint32_t index, struct listed_page page)
{
    ck_assert_uint_eq((*(unsigned *)context)++, index);
    ck_assert(page.seed == usual_page.seed && page.end == usual_page.end);
}

static void expect_key(void *context, const struct listed_key *key)
{
    const struct stub *stub = &usual_key.stub;
    ck_assert_uint_ge((*(unsigned *)context)++, PAGES);
    ck_assert(bytes_equal(key->name, usual_key.name) &&
              bytes_equal(key->trailer, usual_key.trailer));
    ck_assert(key->database == usual_key.database && key->expire_at_ms == usual_key.expire_at_ms);
    ck_assert(key->stub.address == stub->address && key->stub.slot == stub->slot);
    ck_assert(key->stub.value_size == stub->value_size && key->stub.hash == stub->hash);
    ck_assert_uint_eq(key->stub.record_size, record_size(key->name.size, stub->value_size));
}

static struct bytes take_batch(struct bytes *rest)
{
    const size_t size = rest->size < KEY_LIST_FRAME_SIZE ? 0 : key_list_batch_size(rest->data);
    const struct bytes batch = {rest->data, size < rest->size ? size : rest->size};
    *rest = (struct bytes){rest->data + batch.size, rest->size - batch.size};
    return batch;
}

/* Each item that is read must be the usual one. */
static unsigned count_items(struct bytes rest)
{
    unsigned count = 0;
    const struct key_list_visitor visitor = {&count, expect_page, expect_key};
    struct key_list_reader list = {0};
    int result = key_list_read_head(&list, take_batch(&rest));
    ck_assert(result != TORC_OK || (list.head.mark == 1 && list.head.cluster_id.bytes[0] == 7));
    while (result == TORC_OK) {
        result = key_list_read_batch(&list, take_batch(&rest), &visitor);
    }
    return count;
}

START_TEST(a_list_that_is_cut_or_damaged_gives_the_batches_before)
{
    struct buf list = write_list(1, usual_page, &usual_key);
    uint8_t *bytes = (uint8_t *)buf_head(&list);
    ck_assert_uint_eq(count_items(buf_bytes(&list)), PAGES + KEYS);
    ck_assert_uint_eq(count_items((struct bytes){buf_head(&list), buf_size(&list) - 1}),
                      PAGES + KEYS - 1);
    for (size_t bit = 0; bit < 8 * buf_size(&list); bit++) {
        const unsigned before = count_items((struct bytes){buf_head(&list), bit / 8});
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        ck_assert_uint_eq(count_items(buf_bytes(&list)), before);
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    buf_deinit(&list);
}
END_TEST

START_TEST(the_batches_of_another_list_are_refused)
{
    struct buf own = write_list(1, usual_page, &usual_key);
    struct buf other = write_list(2, usual_page, &usual_key);
    memcpy(buf_head(&other), buf_head(&own), key_list_batch_size(buf_head(&own)));
    ck_assert_uint_eq(count_items(buf_bytes(&other)), 0);
    buf_deinit(&own);
    buf_deinit(&other);
}
END_TEST

START_TEST(another_version_is_told_from_damage)
{
    struct buf list = {0};
    struct buf payload = {0};
    write_u16(&payload, KEY_LIST_VERSION + 1);
    end_batch(&list, &payload, &(uint64_t){0});
    ck_assert_int_eq(key_list_read_head(&(struct key_list_reader){0}, buf_bytes(&list)),
                     TORC_EVERSION);
    buf_deinit(&list);
}
END_TEST

START_TEST(impossible_pages_are_refused)
{
    struct buf list =
        write_list(1, (struct listed_page){.end = _i == 0 ? 2 * PAGE : 1}, &usual_key);
    ck_assert_uint_eq(count_items(buf_bytes(&list)), 0);
    buf_deinit(&list);
}
END_TEST

START_TEST(impossible_keys_are_refused)
{
    static const char long_name[FLASH_KEY_SIZE_MAX + 1];
    struct listed_key key = usual_key;
    switch (_i) {
    case 0: key.stub.slot = SLOT_COUNT; break;
    case 1: key.database = DATABASES_MAX; break;
    case 2: key.stub.address = PAGES * PAGE; break;
    case 3: key.stub.address = PAGE - RECORD_HEAD_SIZE; break;
    case 4: key.stub.value_size = FLASH_VALUE_SIZE_MAX + 1; break;
    case 5: key.stub.value_size = (uint32_t)key.trailer.size - 1; break;
    case 6: key.trailer.size--; break;
    case 7: key.expire_at_ms = UINT64_MAX; break;
    default: key.name = (struct bytes){long_name, sizeof(long_name)}; break;
    }
    struct buf list = write_list(1, usual_page, &key);
    ck_assert_uint_eq(count_items(buf_bytes(&list)), PAGES);
    buf_deinit(&list);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("key_list");
    TCase *tests = tcase_create("key_list");
    tcase_add_test(tests, a_list_that_is_cut_or_damaged_gives_the_batches_before);
    tcase_add_test(tests, the_batches_of_another_list_are_refused);
    tcase_add_test(tests, another_version_is_told_from_damage);
    tcase_add_loop_test(tests, impossible_pages_are_refused, 0, 2);
    tcase_add_loop_test(tests, impossible_keys_are_refused, 0, 9);
    suite_add_tcase(suite, tests);
    return run_suite(suite);
}
