/*
 * The type bytes and opcodes of the RDB format. From type 22 on, Redis and Valkey give the same
 * number different meanings, and from 30 on so does Dragonfly.
 */
#ifndef TORC_RDB_RDB_TYPE_H
#define TORC_RDB_RDB_TYPE_H

#include <stdint.h>

/* A server loads files of its own version, and of all lower versions. Valkey does not load 12. */
#define RDB_VERSION_OF_REDIS_4_0 8  /* the lowest that Torc writes */
#define RDB_VERSION_OF_REDIS_7_0 10 /* adds functions, and counters to streams */
#define RDB_VERSION_OF_REDIS_7_2 11 /* adds the active time of a stream's consumers */
#define RDB_VERSION_OF_REDIS_7_4 12 /* adds hash fields that expire */
#define RDB_VERSION_OF_REDIS_8_6 13 /* adds a stream's idempotent producers */
#define RDB_VERSION_OF_REDIS_8_8 14 /* adds a stream's released entries */
#define RDB_VERSION_OF_VALKEY 80    /* Valkey 9.0 adds hash fields that expire to version 11 */

/* Several types share a type byte. The enum tells them apart by its higher bits. */
#define RDB_VALKEY 0x100    /* added to the types that only Valkey has */
#define RDB_DRAGONFLY 0x800 /* and to those of Dragonfly, which writes version 9 */

enum rdb_type {
    RDB_STRING = 0,
    RDB_LIST = 1,
    RDB_SET = 2,
    RDB_ZSET_TEXT = 3, /* scores as text */
    RDB_HASH = 4,
    RDB_ZSET = 5,
    RDB_MODULE_UNTAGGED = 6,
    RDB_MODULE = 7,
    RDB_HASH_ZIPMAP = 9,
    RDB_LIST_ZIPLIST = 10,
    RDB_SET_INTSET = 11,
    RDB_ZSET_ZIPLIST = 12,
    RDB_HASH_ZIPLIST = 13,
    RDB_LIST_ZIPLISTS = 14,
    RDB_STREAM = 15, /* from Redis 5.0 on */
    RDB_HASH_LISTPACK = 16,
    RDB_ZSET_LISTPACK = 17,
    RDB_LIST_LISTPACKS = 18,
    RDB_STREAM_7_0 = 19, /* adds the last deleted ID and read counters */
    RDB_SET_LISTPACK = 20,
    RDB_STREAM_7_2 = 21,       /* adds each consumer's active time */
    RDB_HASH_TIMED_EARLY = 22, /* 22, 23: 24 and 25 in Redis 7.4's release candidates */
    RDB_HASH_TIMED_LISTPACK_EARLY = 23,
    RDB_HASH_TIMED = 24, /* with fields that expire, from Redis 7.4 on */
    RDB_HASH_TIMED_LISTPACK = 25,
    RDB_STREAM_8_6 = 26, /* adds idempotent producers */
    RDB_STREAM_8_8 = 27, /* adds the entries that XNACK has released */
    RDB_ARRAY = 28,
    RDB_TEMPLATE_LISTPACK = 29, /* hashes of Redis 8.10: see rdb_template.h */
    RDB_TEMPLATE_LISTPACK_REFERENCE = 30,
    RDB_TEMPLATE_STRINGS = 31,
    RDB_TEMPLATE_STRINGS_REFERENCE = 32,
    RDB_BITMAP = 33,             /* 33 to 36: Redis 8.12 */
    RDB_SET_TIMED_LISTPACK = 34, /* with members that expire */
    RDB_SET_TIMED = 35,
    RDB_RATE_LIMITER = 36,
    RDB_KEY_METADATA = 243, /* what modules have attached to the key; the value follows */
    RDB_VALKEY_HASH_TIMED = RDB_VALKEY + 22,
    RDB_VALKEY_PATH_HASH = RDB_VALKEY + 23,
    /* These two are opcodes, which Redis uses for other things. */
    RDB_VALKEY_INLINE_COMMAND = RDB_VALKEY + 242, /* in a snapshot that is sent without a fork */
    RDB_VALKEY_SLOT_IMPORT = RDB_VALKEY + 243,    /* slots were moving to the server */
    RDB_DRAGONFLY_JSON = RDB_DRAGONFLY + 30,
    RDB_DRAGONFLY_HASH_TIMED = RDB_DRAGONFLY + 31,
    RDB_DRAGONFLY_SET_TIMED = RDB_DRAGONFLY + 32, /* with members that expire */
    RDB_DRAGONFLY_BLOOM = RDB_DRAGONFLY + 33,
    RDB_DRAGONFLY_BLOOM_CHUNKS = RDB_DRAGONFLY + 34,
    RDB_DRAGONFLY_COUNT_MIN = RDB_DRAGONFLY + 35,
    RDB_DRAGONFLY_TOP_K = RDB_DRAGONFLY + 36,
    RDB_DRAGONFLY_CUCKOO = RDB_DRAGONFLY + 37,
    /* The values of modules that Torc has: see rdb_module.h. */
    RDB_JSON_TEXT = 0x200 + RDB_MODULE,  /* ReJSON-RL, encoding 3 */
    RDB_JSON_CBOR = 0x300 + RDB_MODULE,  /* ReJSON-RL, encoding 4 */
    RDB_TORC_BLOOM = 0x400 + RDB_MODULE, /* no other server has this type */
};

/* Bytes that take the place of a type in a file, and start another kind of record. */
enum rdb_opcode {
    /* Redis Enterprise */
    RDB_OPCODE_MEMCACHED_TOKEN = 101,
    RDB_OPCODE_MEMCACHED_FLAGS = 102,
    RDB_OPCODE_RAM_LRU = 107,
    RDB_OPCODE_SLOT_NUMBER = 121,
    /* Dragonfly. Only its own snapshots (*.dfs) have the other opcodes of this range. */
    RDB_OPCODE_DRAGONFLY_FIRST = 200,
    RDB_OPCODE_DRAGONFLY_MASK = 220,
    RDB_OPCODE_DRAGONFLY_LAST = 224,
    /* Redis and Valkey */
    RDB_OPCODE_NO_EVICT = 241, /* only Redis: BLESS protects the next key. It has no argument */
    RDB_OPCODE_TEMPLATE = 242, /* only Redis */
    RDB_OPCODE_SLOT_SIZES = 244,
    RDB_OPCODE_LIBRARY = 245,
    RDB_OPCODE_LIBRARY_EARLY = 246, /* of the release candidates of Redis 7.0 */
    RDB_OPCODE_MODULE_DATA = 247,
    RDB_OPCODE_IDLE = 248,
    RDB_OPCODE_FREQUENCY = 249,
    RDB_OPCODE_PROPERTY = 250,
    RDB_OPCODE_SIZES = 251,
    RDB_OPCODE_EXPIRY_MS = 252,
    RDB_OPCODE_EXPIRY_S = 253,
    RDB_OPCODE_DATABASE = 254,
    RDB_OPCODE_END = 255,
};

/* Converts a type byte into an enum rdb_type. For an unknown type the result is no member of the
 * enum. */
static inline unsigned rdb_type_of(uint8_t byte, uint16_t version)
{
    if (version <= RDB_VERSION_OF_REDIS_7_4 && byte >= RDB_DRAGONFLY_JSON - RDB_DRAGONFLY &&
        byte <= RDB_DRAGONFLY_CUCKOO - RDB_DRAGONFLY) {
        return RDB_DRAGONFLY + (unsigned)byte; /* Redis has these numbers only in later versions */
    }
    return version >= RDB_VERSION_OF_VALKEY && byte > RDB_STREAM_7_2 ? RDB_VALKEY + (unsigned)byte
                                                                     : byte;
}

static inline uint8_t rdb_type_byte(enum rdb_type type)
{
    return (uint8_t)type;
}

#endif
