/*
 * Arbitrary bytes as parts of a Bloom filter, each with a length byte before it. The first part is
 * read as a dump or a chunk, and the others as chunks; all get the right checksum. A filter that
 * comes of them takes items, gives them back, and survives being dumped for a real server.
 */
#include "base/error.h"
#include "node/store/keys/dump_value.h"
#include "node/store/rdb/rdb_read.h"
#include "node/store/rdb/rdb_record.h"
#include "node/store/types/bloom/bloom.h"
#include "tests/unit/store/shortcuts.h"

#include <assert.h>

#define KEY BYTES_LITERAL("key")
#define GROWTH_MAX (1u << 20) /* bytes; keeps the fuzzer fast */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct object *find(struct keyspace *keys)
{
    return keyspace_find(keys, KEY, key_hash(KEY));
}

static void restore(struct keyspace *keys, struct bytes payload)
{
    struct buf dump = {0};
    dump_begin(&dump, OBJECT_BLOOM);
    buf_append(&dump, payload.data, payload.size);
    dump_seal(&dump, 0);
    const int result = keyspace_restore(keys, KEY, key_hash(KEY), buf_bytes(&dump), 0);
    assert((result == TORC_OK) == (find(keys) != NULL));
    buf_deinit(&dump);
}

static void load(struct keyspace *keys, struct bytes content)
{
    struct buf chunk = {0};
    struct bloom_part part;
    buf_append_text(&chunk, "TorcBloom v1");
    buf_append(&chunk, content.data, content.size);
    dump_seal(&chunk, 0);
    if (bloom_read_chunk(buf_bytes(&chunk), &part) == TORC_OK) {
        const int result = find(keys) == NULL
                               ? keyspace_bloom_put(keys, KEY, key_hash(KEY), &part, 0)
                               : keyspace_bloom_extend(keys, find(keys), key_hash(KEY), &part);
        assert(result == TORC_OK || result == TORC_ECORRUPT);
    }
    buf_deinit(&chunk);
}

static void check(struct keyspace *keys)
{
    const struct filter *filter = object_filter(find(keys));
    const uint64_t digest = object_digest(find(keys), 0);
    assert(filter->present <= filter_size(filter));
    int result = keyspace_journal_begin(keys);
    for (char i = 0; i < 4 && filter_size_for(filter->shape, filter->items + 1) < GROWTH_MAX; i++) {
        const struct item_hash item = filter_hash((struct bytes){&i, 1});
        result = keyspace_bloom_insert(keys, find(keys), key_hash(KEY), item);
        assert(result != TORC_OK || !filter_is_complete(filter) || filter_has(filter, item));
    }
    keyspace_journal_undo(keys);
    assert(object_digest(find(keys), 0) == digest);

    struct buf dump = {0}, again = {0};
    rdb_write_dump(find(keys), &dump);
    result = rdb_to_object(buf_bytes(&dump), &again);
    assert(result == TORC_OK);
    result = keyspace_restore(keys, KEY, key_hash(KEY), buf_bytes(&again), 0);
    assert(result == TORC_OK);
    assert(object_digest(find(keys), 0) == digest);
    buf_deinit(&again);
    buf_deinit(&dump);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct store *store;
    store = store != NULL ? store : store_create();
    struct keyspace *keys = store_keyspace(store, 0);
    for (size_t at = 0; at < size; at += 1u + data[at]) {
        const size_t left = size - at - 1;
        const struct bytes part = {(const char *)data + at + 1, data[at] < left ? data[at] : left};
        (at == 0 && size % 2 == 0 ? restore : load)(keys, part);
    }
    if (find(keys) != NULL) {
        check(keys);
    }
    keyspace_clear(keys);
    while (store_free_some(store, SIZE_MAX) > 0) {
    }
    assert(store_memory(store) == 0);
    return 0;
}
