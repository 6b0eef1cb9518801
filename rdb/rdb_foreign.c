#include "rdb/rdb_foreign.h"

#include "rdb/rdb_crc.h"
#include "rdb/rdb_module.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

#include <stdio.h>
#include <string.h>

#define CREATE_AGAIN "Torc cannot read their definitions; run FT.CREATE for each"

/* RediSearch 1 keeps an index in keys of these types. */
static bool is_of_search(const char *name)
{
    return strcmp(name, "ft_index0") == 0 || strcmp(name, "ft_invidx") == 0 ||
           strcmp(name, "ft_tagidx") == 0 || strcmp(name, "numericdx") == 0;
}

static void name_module(struct reader *in, char out[RDB_FOREIGN_SIZE])
{
    const struct rdb_module_id id = rdb_module_unpack_id(rdb_read_length(in));
    if (in->failed) {
        snprintf(out, RDB_FOREIGN_SIZE, "Torc has no modules, and so no values of type unknown");
    } else if (rdb_module_name_is_known(id.name)) {
        snprintf(out, RDB_FOREIGN_SIZE, "Torc cannot store this value of type %s, in encoding %u",
                 id.name, id.encoding);
    } else if (strcmp(id.name, "MBbloom--") == 0 || strcmp(id.name, "bloomfltr") == 0) {
        snprintf(out, RDB_FOREIGN_SIZE,
                 "Torc's Bloom filters use another hash than those of type %s; add the items again",
                 id.name);
    } else if (is_of_search(id.name)) {
        snprintf(out, RDB_FOREIGN_SIZE, "parts of search indexes of RediSearch 1: " CREATE_AGAIN);
    } else {
        snprintf(out, RDB_FOREIGN_SIZE, "Torc has no modules, and so no values of type %s",
                 id.name);
    }
}

/* Why Torc cannot store a value of this type; NULL if this release does not know the type. */
static const char *missing_feature(unsigned type)
{
    switch (type) {
    case RDB_TEMPLATE_LISTPACK_REFERENCE:
    case RDB_TEMPLATE_STRINGS_REFERENCE: return "the hash's template is in its file; import that";
    case RDB_ARRAY: return "Torc has no arrays";
    case RDB_BITMAP: return "Torc has no Roaring bitmaps";
    case RDB_SET_TIMED_LISTPACK:
    case RDB_SET_TIMED: return "Torc has no sets whose members expire";
    case RDB_RATE_LIMITER: return "Torc has no rate limiters of the type GCRA";
    case RDB_VALKEY_PATH_HASH: return "Torc has no path hashes";
    case RDB_VALKEY_INLINE_COMMAND:
        return "Torc cannot read the commands within a snapshot that Valkey sends without a fork; "
               "import a file of BGSAVE";
    case RDB_VALKEY_SLOT_IMPORT: return RDB_SLOTS_WERE_MOVING;
    case RDB_OPCODE_LIBRARY_EARLY:
        return "Torc cannot read the functions of a release candidate of Redis 7.0";
    case RDB_KEY_METADATA: return "Torc has no modules, and so no metadata of keys";
    case RDB_DRAGONFLY_SET_TIMED: return "Torc has no sets whose members expire, as Dragonfly has";
    case RDB_DRAGONFLY_BLOOM:
    case RDB_DRAGONFLY_BLOOM_CHUNKS: return "Torc cannot read the Bloom filters of Dragonfly";
    case RDB_DRAGONFLY_COUNT_MIN: return "Torc cannot read the count-min sketches of Dragonfly";
    case RDB_DRAGONFLY_TOP_K: return "Torc cannot read the top-k lists of Dragonfly";
    case RDB_DRAGONFLY_CUCKOO: return "Torc cannot read the cuckoo filters of Dragonfly";
    case RDB_OPCODE_MEMCACHED_TOKEN:
    case RDB_OPCODE_MEMCACHED_FLAGS: return "Torc cannot read Redis Enterprise's memcached items";
    default:
        return type >= RDB_OPCODE_DRAGONFLY_FIRST && type <= RDB_OPCODE_DRAGONFLY_LAST
                   ? "Torc reads what Dragonfly's SAVE RDB writes, but not its *.dfs snapshots"
                   : NULL;
    }
}

bool rdb_foreign_is_known(uint8_t byte, uint16_t version)
{
    const unsigned type = rdb_type_of(byte, version);
    return type == RDB_MODULE || type == RDB_MODULE_UNTAGGED || missing_feature(type) != NULL;
}

void rdb_name_foreign_value(uint8_t byte, uint16_t version, struct bytes value,
                            char out[RDB_FOREIGN_SIZE])
{
    const unsigned type = rdb_type_of(byte, version);
    if (type == RDB_MODULE || type == RDB_MODULE_UNTAGGED) {
        struct reader in;
        reader_init(&in, value);
        name_module(&in, out);
    } else if (missing_feature(type) != NULL) {
        snprintf(out, RDB_FOREIGN_SIZE, "%s", missing_feature(type));
    } else {
        snprintf(out, RDB_FOREIGN_SIZE, "Torc does not know type %u of %s's RDB version %u", byte,
                 version >= RDB_VERSION_OF_VALKEY ? "Valkey" : "Redis", version);
    }
}

/* True if only unsigned numbers follow, and all are 0. */
static bool has_only_zeros(struct reader in)
{
    uint64_t tag;
    while ((tag = rdb_read_length(&in)) == RDB_MODULE_UNSIGNED) {
        if (rdb_read_length(&in) != 0) {
            return false;
        }
    }
    return tag == RDB_MODULE_END;
}

bool rdb_name_module_data(struct bytes value, char out[RDB_FOREIGN_SIZE], struct bytes *name,
                          struct buf *scratch)
{
    struct reader in;
    reader_init(&in, value);
    const struct rdb_module_id id = rdb_module_unpack_id(rdb_read_length(&in));
    (void)rdb_module_read_unsigned(&in); /* whether the data stands before or after the keys */
    *name = (struct bytes){NULL, 0};
    if (!in.failed && has_only_zeros(in)) {
        return false;
    }
    if (strcmp(id.name, "ft_index0") == 0) {
        const uint64_t count = rdb_module_read_unsigned(&in);
        const struct bytes first = rdb_module_read_string(&in, scratch); /* with a zero byte */
        *name = first.size > 1 ? (struct bytes){first.data, first.size - 1} : *name;
        snprintf(out, RDB_FOREIGN_SIZE, "search indexes of RediSearch (%llu): " CREATE_AGAIN,
                 (unsigned long long)count);
    } else if (strcmp(id.name, "Vk-Search") == 0) {
        snprintf(out, RDB_FOREIGN_SIZE, "search indexes of Valkey Search: " CREATE_AGAIN);
    } else {
        snprintf(out, RDB_FOREIGN_SIZE,
                 "data of the module %s that belongs to no key: Torc has no modules", id.name);
    }
    return true;
}

void rdb_name_foreign(struct bytes dump, char out[RDB_FOREIGN_SIZE])
{
    struct reader in;
    reader_init(&in, (struct bytes){dump.data, dump.size - RDB_END_SIZE});
    const uint8_t byte = read_u8(&in);
    rdb_name_foreign_value(byte, rdb_version(dump), rdb_read_bytes(&in, reader_left(&in)), out);
}
