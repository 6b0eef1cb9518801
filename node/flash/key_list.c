#include "node/flash/key_list.h"

#include "base/error.h"
#include "node/flash/record.h"
#include "node/flash/space.h"
#include "node/store/table/object.h"

#include <assert.h>
#include <xxhash.h>

#define PAGE_SHIFT_MAX 31
#define TRAILER_SIZE_MAX 16
#define PAYLOAD_SIZE_MAX                                                                           \
    (KEY_LIST_BATCH_FULL + KEY_LIST_KEY_SIZE + FLASH_KEY_SIZE_MAX + TRAILER_SIZE_MAX)

/* ---- writing ---- */

void key_list_write_head(struct buf *payload, const struct key_list_head *head)
{
    write_u16(payload, KEY_LIST_VERSION);
    write_u64(payload, head->mark);
    write_fixed(payload, head->cluster_id.bytes, NODE_ID_SIZE);
    write_u32(payload, head->page_count);
    write_u8(payload, head->page_shift);
}

void key_list_write_page(struct buf *payload, struct listed_page page)
{
    write_u64(payload, page.seed);
    write_u32(payload, page.end);
}

void key_list_write_key(struct buf *payload, const struct listed_key *key)
{
    write_u16(payload, key->stub.slot);
    write_u16(payload, key->database);
    write_u64(payload, key->expire_at_ms);
    write_u64(payload, key->stub.address);
    write_u32(payload, key->stub.value_size);
    write_u64(payload, key->stub.hash);
    write_bytes16(payload, key->name);
    write_bytes16(payload, key->trailer);
}

void key_list_write_batch(struct buf *out, struct bytes payload, uint64_t *checksum)
{
    assert(payload.size > 0);
    assert(payload.size <= PAYLOAD_SIZE_MAX);
    *checksum = XXH3_64bits_withSeed(payload.data, payload.size, *checksum);
    write_u64(out, *checksum);
    write_bytes32(out, payload);
}

/* ---- reading ---- */

size_t key_list_batch_size(const char *frame)
{
    struct reader reader;
    reader_init(&reader, (struct bytes){frame, KEY_LIST_FRAME_SIZE});
    (void)read_u64(&reader);
    const uint32_t size = read_u32(&reader);
    return size > 0 && size <= PAYLOAD_SIZE_MAX ? KEY_LIST_FRAME_SIZE + size : 0;
}

/* False: the batch is damaged, or does not follow the previous one. */
static bool open_batch(struct key_list_reader *list, struct bytes batch, struct reader *items)
{
    struct reader reader;
    reader_init(&reader, batch);
    const uint64_t checksum = read_u64(&reader);
    const struct bytes payload = read_bytes32(&reader, PAYLOAD_SIZE_MAX);
    if (reader_finish(&reader) != TORC_OK ||
        checksum != XXH3_64bits_withSeed(payload.data, payload.size, list->checksum)) {
        return false;
    }
    list->checksum = checksum;
    reader_init(items, payload);
    return true;
}

int key_list_read_head(struct key_list_reader *list, struct bytes batch)
{
    struct key_list_head *head = &list->head;
    struct reader reader;
    if (!open_batch(list, batch, &reader)) {
        return TORC_ECORRUPT;
    }
    if (read_u16(&reader) != KEY_LIST_VERSION) {
        return TORC_EVERSION;
    }
    head->mark = read_u64(&reader);
    read_raw(&reader, head->cluster_id.bytes, NODE_ID_SIZE);
    head->page_count = read_u32(&reader);
    head->page_shift = read_u8(&reader);
    return head->page_shift <= PAGE_SHIFT_MAX ? reader_finish(&reader) : TORC_ECORRUPT;
}

static bool read_page(struct reader *reader, const struct key_list_head *head,
                      struct listed_page *page)
{
    page->seed = read_u64(reader);
    page->end = read_u32(reader);
    return !reader->failed && page->end <= UINT64_C(1) << head->page_shift &&
           page->end % RECORD_HEAD_SIZE == 0;
}

static bool lies_in_a_page(const struct stub *stub, const struct key_list_head *head)
{
    const uint64_t page = stub->address >> head->page_shift;
    return page < head->page_count &&
           (stub->address + stub->record_size - 1) >> head->page_shift == page;
}

static bool read_key(struct reader *reader, const struct key_list_head *head,
                     struct listed_key *key)
{
    struct stub *stub = &key->stub;
    *stub = (struct stub){.slot = read_u16(reader)};
    key->database = read_u16(reader);
    key->expire_at_ms = read_u64(reader);
    stub->address = read_u64(reader);
    stub->value_size = read_u32(reader);
    stub->hash = read_u64(reader);
    key->name = read_bytes16(reader, FLASH_KEY_SIZE_MAX);
    key->trailer = read_bytes16(reader, stub->value_size);
    if (reader->failed || stub->value_size == 0 || stub->value_size > FLASH_VALUE_SIZE_MAX) {
        return false;
    }
    stub->record_size = (uint32_t)record_size(key->name.size, stub->value_size);
    return stub->slot < SLOT_COUNT && key->database < DATABASES_MAX &&
           key->expire_at_ms <= INT64_MAX && lies_in_a_page(stub, head) &&
           (key->trailer.size == 0 || key->trailer.size == item_trailer_size(key->trailer));
}

int key_list_read_batch(struct key_list_reader *list, struct bytes batch,
                        const struct key_list_visitor *visitor)
{
    struct reader reader;
    if (!open_batch(list, batch, &reader)) {
        return TORC_ECORRUPT;
    }
    while (reader_left(&reader) > 0 && list->pages_read < list->head.page_count) {
        struct listed_page page;
        if (!read_page(&reader, &list->head, &page)) {
            return TORC_ECORRUPT;
        }
        visitor->page(visitor->context, list->pages_read++, page);
    }
    while (reader_left(&reader) > 0) {
        struct listed_key key;
        if (!read_key(&reader, &list->head, &key)) {
            return TORC_ECORRUPT;
        }
        visitor->key(visitor->context, &key);
    }
    return TORC_OK;
}
