/*
 * Cuts an RDB file of Redis or Valkey into records. The caller holds the bytes, and offers more
 * when a record is not whole. Pure. Source: files of Redis 6.2 to 8.8 and of Valkey 9.1.
 *
 *      REDIS0012   properties   libraries   database  key  key ...   database ...   end  checksum
 *      a key:      [expiry]  [idle time | frequency]  type  name  value
 */
#ifndef TORC_RDB_RDB_FILE_H
#define TORC_RDB_RDB_FILE_H

#include "base/attributes.h"
#include "rdb/rdb_template.h"
#include "rdb/rdb_value.h"

#define RDB_HEADER_SIZE 9

/* Zeroed = at the beginning of a file. */
struct rdb_file {
    bool unchecked;    /* set by the caller: do not compute the checksum */
    uint16_t version;  /* 0 until the header is read */
    uint64_t database; /* of the keys that follow */
    uint64_t crc;
    struct buf scratch[2];
    struct rdb_templates templates;
};

enum rdb_record_kind {
    RDB_RECORD_OTHER, /* nothing that the caller needs */
    RDB_RECORD_PROPERTY,
    RDB_RECORD_KEY,
    RDB_RECORD_LIBRARY,
    RDB_RECORD_MODULE_DATA, /* what a module keeps apart from keys */
    RDB_RECORD_END,
};

/* Its bytes are borrowed from the input, or from the file until the next call. */
struct rdb_record {
    enum rdb_record_kind kind;
    uint64_t size;      /* in the input; after TORC_EAGAIN at least that */
    struct bytes name;  /* of a key or property; also after a failure, if it was read */
    struct bytes value; /* of a key or module as it is stored; else text */
    /* of a key */
    uint8_t type; /* as a dump has it */
    enum rdb_kind value_kind;
    bool foreign;          /* Torc cannot take it: see rdb_foreign.h */
    uint64_t expire_at_ms; /* 0 = never */
    int64_t idle_s;        /* -1 = not said */
    int64_t frequency;     /* the same */
    uint64_t expanded;     /* see struct rdb_walk */
    uint64_t members;
};

void rdb_file_deinit(struct rdb_file *file);

/* True if these bytes begin as an RDB file does, of whatever version. */
bool rdb_file_begins(struct bytes input);

/*
 * Reads the record that `input` begins with. 0; TORC_EAGAIN: call again with more; TORC_ECORRUPT;
 * TORC_EVERSION: the header is wrong; TORC_EINVAL: the checksum is; TORC_EUNSUPPORTED: out->type is
 * unknown, so nothing behind it can be found; TORC_ENOMEM.
 */
int rdb_file_next(struct rdb_file *file, struct bytes input, struct rdb_record *out) TORC_MUST_USE;

/* Describes the value in what DUMP has returned; sets neither name nor times. False: it is no dump.
 */
bool rdb_record_of_dump(struct bytes dump, struct rdb_record *out) TORC_MUST_USE;

#endif
