#include "node/store/rdb/rdb_read.h"

#include "base/error.h"
#include "base/min_max.h"
#include "node/store/keys/dump_value.h"
#include "node/store/rdb/rdb_format.h"
#include "node/store/value_type.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_module.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_value.h"

#define EXPANDED_SIZE_SMALL 4096      /* needs no room in advance, and so no second checksum */
#define SMALL_DUMP_SIZE ((size_t)512) /* most dumps are smaller, and then take one allocation */

/* Finds the type of value that reads this RDB type, and the type byte of its Torc dump. NULL if
 * there is none. */
static const struct rdb_format *find_format(unsigned rdb_type, uint8_t *dump_type)
{
    for (unsigned type = OBJECT_STRING; type <= OBJECT_TYPE_LAST; type++) {
        const struct rdb_format *format = value_types[type]->rdb;
        const struct rdb_variant *variant = rdb_find_variant(format, rdb_type);
        if (variant != NULL) {
            *dump_type = (uint8_t)(type | (variant->is_extended ? DUMP_EXTENDED : 0u));
            return format;
        }
    }
    return NULL;
}

int rdb_to_object(struct bytes dump, struct buf *out)
{
    struct reader in;
    int opened = rdb_open(dump, &in);
    if (opened != TORC_OK) {
        return opened;
    }
    const uint8_t byte = read_u8(&in);
    const unsigned rdb_type = byte == RDB_MODULE
                                  ? rdb_module_type(rdb_module_unpack_id(rdb_read_length(&in)))
                                  : rdb_type_of(byte, rdb_version(dump));
    uint8_t type = 0;
    const struct rdb_format *format = find_format(rdb_type, &type);
    if (format == NULL) {
        return TORC_EUNSUPPORTED;
    }
    size_t begin = buf_size(out);
    if (dump.size < SMALL_DUMP_SIZE && buf_reserve(out, 2 * SMALL_DUMP_SIZE) != TORC_OK) {
        return TORC_ENOMEM;
    }
    dump_begin(out, type);
    const bool whole = format->read(&in, (enum rdb_type)rdb_type, out);
    if (byte == RDB_MODULE) {
        rdb_module_read_end(&in);
    }
    int result = reader_finish(&in);
    result = result == TORC_OK && !whole ? TORC_EUNSUPPORTED : result;
    if (out->failed) {
        return TORC_ENOMEM;
    }
    dump_seal(out, begin);
    return out->failed ? TORC_ENOMEM : result;
}

/* Does not verify the checksum. */
static struct rdb_walk walk_payload(struct bytes dump)
{
    struct rdb_walk walk = {0};
    if (dump.size < RDB_END_SIZE) {
        return walk;
    }
    reader_init(&walk.in, dump);
    const unsigned type = rdb_type_of(read_u8(&walk.in), rdb_version(dump));
    if (rdb_kind_of(type) != RDB_KIND_UNKNOWN) {
        (void)rdb_walk_value(&walk, type);
    }
    return walk;
}

struct rdb_extent rdb_measure(struct bytes dump)
{
    const struct rdb_walk walk = walk_payload(dump);
    struct reader in;
    const bool expands =
        walk.expanded > max_u64(dump.size, EXPANDED_SIZE_SMALL) && rdb_open(dump, &in) == TORC_OK;
    return (struct rdb_extent){.expanded = expands ? walk.expanded : 0,
                               .members = walk.in.failed ? 0 : walk.members};
}

/* The bytes that an empty member takes in a dump. 0 for a type whose members are not counted. */
static size_t member_size_min(unsigned type)
{
    switch (type) {
    case OBJECT_SET: return 1;
    case OBJECT_HASH: return 2;
    case DUMP_TIMED_HASH: return 2 + sizeof(uint64_t);
    case OBJECT_ZSET: return 1 + sizeof(double);
    default: return 0;
    }
}

static struct dump_members count_own_members(unsigned type, struct reader payload)
{
    const size_t size = member_size_min(type);
    const uint64_t count = size > 0 ? read_u32(&payload) : 0;
    const bool fits = count * size <= reader_left(&payload);
    return (struct dump_members){fits ? count : 0, type == OBJECT_ZSET};
}

struct dump_members rdb_count_members(struct bytes dump)
{
    struct reader payload;
    uint8_t type = 0;
    if (dump_open(dump, &type, &payload) == TORC_OK) {
        return count_own_members(type, payload);
    }
    const struct rdb_walk walk = walk_payload(dump);
    const bool has_members =
        walk.kind == RDB_KIND_HASH || walk.kind == RDB_KIND_SET || walk.kind == RDB_KIND_ZSET;
    const bool counts = has_members && !walk.in.failed && rdb_open(dump, &payload) == TORC_OK;
    return (struct dump_members){counts ? walk.members : 0, walk.kind == RDB_KIND_ZSET};
}
