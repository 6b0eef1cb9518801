/*
 * The numbers that Redis's dumps begin with.
 */
#ifndef TORC_NODE_RDB_RDB_TYPE_H
#define TORC_NODE_RDB_RDB_TYPE_H

/* The types of the format. Those of modules are missing. */
enum rdb_type {
    RDB_STRING = 0,
    RDB_LIST = 1,
    RDB_SET = 2,
    RDB_ZSET_TEXT = 3, /* scores as text */
    RDB_HASH = 4,
    RDB_ZSET = 5,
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
    RDB_STREAM_7_0 = 19, /* also with what was deleted and read */
    RDB_SET_LISTPACK = 20,
    RDB_STREAM_7_2 = 21, /* also with when consumers got something */
    RDB_HASH_TIMED = 24, /* with fields that expire, from Redis 7.4 on */
    RDB_HASH_TIMED_LISTPACK = 25,
    RDB_TYPE_MAX = 25, /* of version 12 */
};

#endif
