/*
 * Arbitrary bytes as a dump of Redis and of Valkey, with the right version and checksum behind
 * them: refused, or translated to a value, or read as libraries, and written and read back as the
 * same.
 */
#include "base/codec.h"
#include "base/error.h"
#include "node/store/rdb/rdb_read.h"
#include "node/store/rdb/rdb_record.h"
#include "node/store/store.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_foreign.h"
#include "rdb/rdb_functions.h"
#include "rdb/rdb_type.h"
#include "rdb/rdb_value.h"
#include "tests/unit/store/shortcuts.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct keyspace *the_keys(void)
{
    static struct store *store;
    if (store == NULL) {
        store = store_create();
        assert(store != NULL);
    }
    return store_keyspace(store, 0);
}

/* What the store takes as a value is dumped for Redis, too. */
static void check_same(struct bytes object)
{
    struct keyspace *keys = the_keys();
    struct bytes key = BYTES_LITERAL("key");
    struct buf dump = {0};
    struct buf again = {0};
    if (keyspace_restore(keys, key, key_hash(key), object, 0) != TORC_OK) {
        return;
    }
    const struct object *stored = keyspace_find(keys, key, key_hash(key));
    const uint64_t digest = object_digest(stored, 0);
    rdb_write_dump(stored, &dump);
    int result = rdb_to_object(buf_bytes(&dump), &again);
    assert(result == TORC_OK);
    result = keyspace_restore(keys, key, key_hash(key), buf_bytes(&again), 0);
    assert(result == TORC_OK);
    assert(object_digest(keyspace_find(keys, key, key_hash(key)), 0) == digest);
    bool deleted = keyspace_delete(keys, key, key_hash(key));
    assert(deleted);
    buf_deinit(&again);
    buf_deinit(&dump);
}

/* The same bytes as a dump of libraries of functions. */
static void read_libraries(struct bytes dump)
{
    struct reader in;
    struct buf scratch = {0};
    struct bytes text;
    int result = rdb_open(dump, &in);
    assert(result == TORC_OK);
    while (reader_left(&in) > 0 && rdb_read_library(&in, &scratch, &text) == TORC_OK) {
        struct buf again = {0};
        struct reader copy;
        struct buf other = {0};
        struct bytes same;
        rdb_write_library(&again, text);
        reader_init(&copy, buf_bytes(&again));
        result = rdb_read_library(&copy, &other, &same);
        assert(result == TORC_OK && bytes_equal(text, same));
        buf_deinit(&other);
        buf_deinit(&again);
    }
    buf_deinit(&scratch);
}

/* What RESTORE takes as one value, an import must cut out of a file as one. */
static void check_end(struct bytes body, uint16_t version)
{
    struct rdb_walk walk = {0};
    reader_init(&walk.in, body);
    (void)rdb_walk_value(&walk, rdb_type_of(read_u8(&walk.in), version));
    assert(reader_finish(&walk.in) == TORC_OK);
    assert(!walk.foreign);
}

static void read_as(struct bytes body, uint16_t version)
{
    struct buf dump = {0};
    struct buf object = {0};
    buf_append(&dump, body.data, body.size);
    write_u16(&dump, version);
    write_u64(&dump, rdb_crc(buf_bytes(&dump)));
    read_libraries(buf_bytes(&dump));
    const int result = rdb_to_object(buf_bytes(&dump), &object);
    if (result == TORC_OK) {
        check_end(body, version);
        check_same(buf_bytes(&object));
    } else if (result == TORC_EUNSUPPORTED) {
        char foreign[RDB_FOREIGN_SIZE];
        rdb_name_foreign(buf_bytes(&dump), foreign);
    }
    buf_deinit(&object);
    buf_deinit(&dump);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes body = {(const char *)data, size};
    read_as(body, RDB_VERSION_OF_VALKEY - 1);
    if (size > 0 && data[0] > RDB_STREAM_7_2) { /* the other types are the same in both */
        read_as(body, RDB_VERSION_OF_VALKEY);
    }
    return 0;
}
