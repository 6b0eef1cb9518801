#include "rdb/rdb_write.h"

#include "base/codec.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_property.h"
#include "rdb/rdb_type.h"

#include <assert.h>
#include <stdio.h>

void rdb_write_header(struct buf *out, const struct rdb_header *header)
{
    assert(header->version >= RDB_VERSION_OF_REDIS_4_0);
    assert(header->version <= RDB_VERSION_OF_VALKEY);
    buf_append_format(out, header->version < RDB_VERSION_OF_VALKEY ? "REDIS%04u" : "VALKEY%03u",
                      header->version);
    rdb_write_property(out, RDB_PROPERTY_VERSION, bytes_of(header->torc_version));
    rdb_write_number(out, "ctime", header->created_s);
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
           : version >= RDB_VERSION_OF_REDIS_8_8 ? "Redis 8.8 or later"
           : version >= RDB_VERSION_OF_REDIS_8_6 ? "Redis 8.6 or later"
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
