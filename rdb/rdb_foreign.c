#include "rdb/rdb_foreign.h"

#include "rdb/rdb_crc.h"
#include "rdb/rdb_module.h"
#include "rdb/rdb_string.h"
#include "rdb/rdb_type.h"

#include <stdio.h>
#include <string.h>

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
    case RDB_KEY_METADATA: return "Torc has no modules, and so no metadata of keys";
    default: return NULL;
    }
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

void rdb_name_foreign(struct bytes dump, char out[RDB_FOREIGN_SIZE])
{
    struct reader in;
    reader_init(&in, (struct bytes){dump.data, dump.size - RDB_END_SIZE});
    const uint8_t byte = read_u8(&in);
    rdb_name_foreign_value(byte, rdb_version(dump), rdb_read_bytes(&in, reader_left(&in)), out);
}
