#include "rdb/rdb_write.h"

#include "base/codec.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

static void write_property(struct buf *out, const char *name, const char *value)
{
    write_u8(out, RDB_OPCODE_PROPERTY);
    rdb_write_string(out, bytes_of(name));
    rdb_write_string(out, bytes_of(value));
}

void rdb_write_header(struct buf *out, const struct rdb_header *header)
{
    char created[sizeof("18446744073709551615")];
    assert(header->version >= RDB_VERSION_OF_REDIS_4_0);
    assert(header->version <= RDB_VERSION_OF_VALKEY);
    (void)snprintf(created, sizeof(created), "%" PRIu64, header->created_s);
    buf_append_format(out, header->version < RDB_VERSION_OF_VALKEY ? "REDIS%04u" : "VALKEY%03u",
                      header->version);
    write_property(out, "torc-ver", header->torc_version);
    write_property(out, "ctime", created);
}

void rdb_write_end(struct buf *out, uint64_t crc)
{
    const char end = (char)RDB_OPCODE_END;
    buf_append(out, &end, 1);
    write_u64(out, rdb_crc_continue(crc, (struct bytes){&end, 1}));
}

static const char *name_releases(uint16_t version)
{
    return version >= RDB_VERSION_OF_VALKEY      ? "Valkey 9 or later"
           : version >= RDB_VERSION_OF_REDIS_7_4 ? "Redis 7.4 or later"
           : version >= RDB_VERSION_OF_REDIS_7_2 ? "Redis 7.2 or later, and Valkey"
           : version >= RDB_VERSION_OF_REDIS_7_0 ? "Redis 7.0 or later, and Valkey"
                                                 : "Redis 4.0 or later, and Valkey";
}

void rdb_name_readers(uint16_t version, struct rdb_modules modules, char out[RDB_READERS_SIZE])
{
    if (modules.has_bloom) {
        (void)snprintf(out, RDB_READERS_SIZE, "Torc only, because it has Bloom filters");
    } else {
        (void)snprintf(out, RDB_READERS_SIZE, "%s%s", name_releases(version),
                       modules.has_json ? ", with a JSON module" : "");
    }
}
