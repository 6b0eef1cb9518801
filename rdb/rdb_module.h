/*
 * The envelope in which an RDB file or a dump holds the value of a Redis module. Torc loads no
 * modules, but it stores JSON documents and Bloom filters in this envelope, as Redis does. Pure.
 *
 *      RDB_MODULE   key   id   tag field   tag field ...   RDB_MODULE_END
 *
 * The id is an RDB length of 64 bits: the name of the module's type, as nine characters of 6 bits,
 * and then the version of its encoding in 10 bits. Each id that Torc knows has a number of its own
 * in enum rdb_type, and a row in rdb_module.c.
 */
#ifndef TORC_RDB_RDB_MODULE_H
#define TORC_RDB_RDB_MODULE_H

#include "base/codec.h"
#include "rdb/rdb_type.h"

#define RDB_MODULE_NAME_SIZE 9

/* What follows a tag. Tags are RDB lengths. */
enum rdb_module_tag {
    RDB_MODULE_END = 0,
    RDB_MODULE_SIGNED = 1,   /* a length, read as two's complement */
    RDB_MODULE_UNSIGNED = 2, /* a length */
    RDB_MODULE_FLOAT = 3,    /* 4 bytes */
    RDB_MODULE_DOUBLE = 4,   /* 8 bytes */
    RDB_MODULE_STRING = 5,   /* an RDB string */
};

struct rdb_module_id {
    char name[RDB_MODULE_NAME_SIZE + 1];
    unsigned encoding;
};

struct rdb_module_id rdb_module_unpack_id(uint64_t packed);
/* The type that has this name and encoding; RDB_MODULE if Torc has none. */
enum rdb_type rdb_module_type(struct rdb_module_id id);
/* True if Torc reads some encoding of a type with this name. */
bool rdb_module_name_is_known(const char *name);
/* `type` is a result of rdb_module_type, but not RDB_MODULE. */
void rdb_module_write_id(struct buf *out, enum rdb_type type);

/* Which of these types a file has. They decide who can load the file. */
struct rdb_modules {
    bool has_json, has_bloom;
};
void rdb_modules_add(struct rdb_modules *modules, enum rdb_type type);
/* Adds each type whose id occurs in these bytes of a file, without splitting the file into records.
 * So a dump that is stored in a string counts too. */
void rdb_modules_search(struct rdb_modules *modules, struct bytes bytes);

/* These read one field. The reader fails if the next field has another tag. */
uint64_t rdb_module_read_unsigned(struct reader *in);
struct bytes rdb_module_read_string(struct reader *in,
                                    struct buf *scratch); /* as rdb_read_string */
void rdb_module_read_end(struct reader *in);

/* Begins a string field. The caller then appends exactly `size` bytes. */
void rdb_module_begin_string(struct buf *out, uint64_t size);
void rdb_module_write_end(struct buf *out);

#endif
