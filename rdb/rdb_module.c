#include "rdb/rdb_module.h"

#include "rdb/rdb_string.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#define CHARACTER_BITS 6
#define ENCODING_BITS 10

static const char characters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

static const struct {
    enum rdb_type type;
    struct rdb_module_id id;
} known[] = {
    {RDB_JSON_TEXT, {"ReJSON-RL", 3}},
    {RDB_JSON_CBOR, {"ReJSON-RL", 4}},
    {RDB_TORC_BLOOM, {"TorcBloom", 1}},
};
#define KNOWN_COUNT (sizeof(known) / sizeof(*known))

struct rdb_module_id rdb_module_unpack_id(uint64_t packed)
{
    struct rdb_module_id id = {.encoding = (unsigned)(packed % (1u << ENCODING_BITS))};
    packed >>= ENCODING_BITS;
    for (size_t i = RDB_MODULE_NAME_SIZE; i-- > 0; packed >>= CHARACTER_BITS) {
        id.name[i] = characters[packed % (1u << CHARACTER_BITS)];
    }
    return id;
}

enum rdb_type rdb_module_type(struct rdb_module_id id)
{
    for (size_t i = 0; i < KNOWN_COUNT; i++) {
        if (known[i].id.encoding == id.encoding && strcmp(known[i].id.name, id.name) == 0) {
            return known[i].type;
        }
    }
    return RDB_MODULE;
}

bool rdb_module_name_is_known(const char *name)
{
    size_t i = 0;
    while (i < KNOWN_COUNT && strcmp(known[i].id.name, name) != 0) {
        i++;
    }
    return i < KNOWN_COUNT;
}

static uint64_t pack_id(struct rdb_module_id id)
{
    uint64_t packed = 0;
    for (const char *at = id.name; *at != '\0'; at++) {
        packed = packed << CHARACTER_BITS | (uint64_t)(strchr(characters, *at) - characters);
    }
    return packed << ENCODING_BITS | id.encoding;
}

void rdb_module_write_id(struct buf *out, enum rdb_type type)
{
    size_t row = 0;
    while (row < KNOWN_COUNT && known[row].type != type) {
        row++;
    }
    assert(row < KNOWN_COUNT);
    rdb_write_length(out, pack_id(known[row].id));
}

void rdb_modules_add(struct rdb_modules *modules, enum rdb_type type)
{
    modules->has_json = modules->has_json || type == RDB_JSON_TEXT || type == RDB_JSON_CBOR;
    modules->has_bloom = modules->has_bloom || type == RDB_TORC_BLOOM;
}

void rdb_modules_search(struct rdb_modules *modules, struct bytes bytes)
{
    for (size_t i = 0; i < KNOWN_COUNT && bytes.size > 0; i++) {
        const uint64_t id = htobe64(pack_id(known[i].id)); /* as in a length of 64 bits */
        if (memmem(bytes.data, bytes.size, &id, sizeof(id)) != NULL) {
            rdb_modules_add(modules, known[i].type);
        }
    }
}

static void expect_tag(struct reader *in, enum rdb_module_tag tag)
{
    if (rdb_read_length(in) != tag) {
        in->failed = true;
    }
}

uint64_t rdb_module_read_unsigned(struct reader *in)
{
    expect_tag(in, RDB_MODULE_UNSIGNED);
    return rdb_read_length(in);
}

struct bytes rdb_module_read_string(struct reader *in, struct buf *scratch)
{
    expect_tag(in, RDB_MODULE_STRING);
    return rdb_read_string(in, scratch);
}

void rdb_module_read_end(struct reader *in)
{
    expect_tag(in, RDB_MODULE_END);
}

void rdb_module_begin_string(struct buf *out, uint64_t size)
{
    rdb_write_length(out, RDB_MODULE_STRING);
    rdb_write_length(out, size);
}

void rdb_module_write_end(struct buf *out)
{
    rdb_write_length(out, RDB_MODULE_END);
}
