#include "client/import/item_dump.h"

#include "base/error.h"
#include "rdb/rdb_string.h"

#include <assert.h>
#include <xxhash.h>

#define OBJECT_VERSION 1
#define OBJECT_ITEM 129
#define FLAGS_SIZE_SHIFT 5 /* in the last byte of the trailer */

int item_dump_write(const struct rdb_record *key, struct buf *out)
{
    const uint32_t flags = htole32(key->client_flags);
    const size_t size = key->client_flags <= UINT8_MAX    ? 1
                        : key->client_flags <= UINT16_MAX ? 2
                                                          : 4;
    struct buf scratch = {0};
    struct reader in;
    assert(key->client_flags != 0);
    assert(buf_size(out) == 0);
    reader_init(&in, key->value);
    const struct bytes text = rdb_read_string(&in, &scratch);
    write_u8(out, OBJECT_VERSION);
    write_u8(out, OBJECT_ITEM);
    buf_append(out, text.data, text.size);
    write_u64(out, 0); /* no token: the node gives the item a new one */
    buf_append(out, &flags, size);
    write_u8(out, (uint8_t)(size << FLAGS_SIZE_SHIFT));
    write_u64(out, XXH3_64bits(buf_head(out), buf_size(out)));
    const int result = out->failed || scratch.failed ? TORC_ENOMEM : reader_finish(&in);
    buf_deinit(&scratch);
    return result;
}
