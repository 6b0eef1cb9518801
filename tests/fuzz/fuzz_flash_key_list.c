/*
 * The list of a kept flash file. The input is read as a batch, and then as payloads, each behind a
 * u16 size. Those get right checksums, which a fuzzer could not find.
 */
#include "base/error.h"
#include "node/flash/key_list.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct trial {
    struct key_list_reader list;
    struct buf written; /* the items of a batch, written again */
};

static void check_page(void *context, uint32_t index, struct listed_page page)
{
    struct trial *trial = context;
    assert(index < trial->list.head.page_count);
    assert(page.end <= UINT64_C(1) << trial->list.head.page_shift);
    key_list_write_page(&trial->written, page);
}

static void check_key(void *context, const struct listed_key *key)
{
    struct trial *trial = context;
    const uint64_t file_size = (uint64_t)trial->list.head.page_count << trial->list.head.page_shift;
    struct stub stub = key->stub;
    char stored[STUB_SIZE];
    assert(stub.address < file_size && stub.record_size <= file_size - stub.address);
    assert(stub.slot < SLOT_COUNT && key->database < DATABASES_MAX);
    stub.state = STUB_ABSENT;
    stub_encode(&stub, stored); /* it asserts what a stub can hold */
    key_list_write_key(&trial->written, key);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = {(const char *)data, size};
    if (key_list_read_head(&(struct key_list_reader){0}, input) == TORC_OK) {
        assert(key_list_batch_size(input.data) == size);
    }
    struct trial trial = {0};
    const struct key_list_visitor visitor = {&trial, check_page, check_key};
    struct reader reader;
    uint64_t checksum = 0;
    int result = TORC_OK;
    reader_init(&reader, input);
    for (bool is_first = true; result == TORC_OK; is_first = false) {
        const struct bytes payload = read_bytes16(&reader, UINT16_MAX);
        struct buf batch = {0};
        if (payload.size == 0) {
            break;
        }
        key_list_write_batch(&batch, payload, &checksum);
        if (is_first) {
            result = key_list_read_head(&trial.list, buf_bytes(&batch));
            key_list_write_head(&trial.written, &trial.list.head);
        } else {
            result = key_list_read_batch(&trial.list, buf_bytes(&batch), &visitor);
        }
        assert(result != TORC_OK || bytes_equal(buf_bytes(&trial.written), payload));
        buf_deinit(&trial.written);
        buf_deinit(&batch);
    }
    return 0;
}
