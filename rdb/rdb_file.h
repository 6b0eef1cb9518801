/*
 * Splits an RDB file of Redis or Valkey into records. The caller owns the bytes, and supplies more
 * when a record is incomplete. Pure. Source: files of Redis 6.2 to 8.8 and of Valkey 9.1.
 *
 *      REDIS0012   properties   libraries   database  key  key ...   database ...   end  checksum
 *      a key:      [flags] [expiry] [idle time | frequency] [no evict] [properties] type name value
 */
#ifndef TORC_RDB_RDB_FILE_H
#define TORC_RDB_RDB_FILE_H

#include "base/attributes.h"
#include "rdb/rdb_template.h"
#include "rdb/rdb_value.h"

#define RDB_HEADER_SIZE 9

/* What may stand before a key. Other records may come between the attributes and their key: KeyDB
 * writes a property there. */
struct rdb_attributes {
    bool are_set;
    uint64_t expire_at_ms;
    int64_t idle_s, frequency;
    uint32_t client_flags;
    bool is_blessed;
};

/* Zeroed = at the beginning of a file. */
struct rdb_file {
    bool unchecked;    /* set by the caller: do not compute the checksum */
    uint16_t version;  /* 0 until the header is read */
    uint64_t database; /* of the keys that follow */
    uint64_t crc;
    struct rdb_attributes next_key;
    struct buf scratch[2];
    struct rdb_templates templates;
};

enum rdb_record_kind {
    RDB_RECORD_OTHER, /* nothing that the caller needs */
    RDB_RECORD_PROPERTY,
    RDB_RECORD_KEY,
    RDB_RECORD_LIBRARY,
    RDB_RECORD_MODULE_DATA, /* a module's data that belongs to no key */
    RDB_RECORD_END,
};

/* The bytes are borrowed from the input, or from struct rdb_file until the next call. */
struct rdb_record {
    enum rdb_record_kind kind;
    uint64_t size;      /* bytes in the input; after TORC_EAGAIN, the minimum needed */
    struct bytes name;  /* of a key or property; also after a failure, if it was read */
    struct bytes value; /* still encoded for a key or module data; otherwise decoded */
    /* only for keys */
    uint8_t type; /* the type byte of a DUMP payload */
    enum rdb_kind value_kind;
    bool foreign;          /* Torc cannot store the value: see rdb_foreign.h */
    uint64_t expire_at_ms; /* 0 = never */
    int64_t idle_s;        /* -1 = unknown */
    int64_t frequency;     /* -1 = unknown */
    uint32_t client_flags; /* of a memcached item; only a string has them */
    bool is_blessed;       /* BLESS of Redis has protected it from eviction */
    uint64_t expanded;     /* see struct rdb_walk */
    uint64_t members;
};

void rdb_file_deinit(struct rdb_file *file);

/* True if the input starts with the magic string of an RDB file of any version. */
bool rdb_file_begins(struct bytes input);

/*
 * Reads the record that `input` begins with. 0; TORC_EAGAIN: call again with more input;
 * TORC_ECORRUPT; TORC_EVERSION: bad header; TORC_EINVAL: wrong checksum; TORC_EUNSUPPORTED:
 * out->type is unknown, so the next record cannot be found; TORC_ENOMEM.
 */
int rdb_file_next(struct rdb_file *file, struct bytes input, struct rdb_record *out) TORC_MUST_USE;

/* Describes the value in a DUMP payload; sets neither the name nor any time. False if the payload
 * is invalid. */
bool rdb_record_of_dump(struct bytes dump, struct rdb_record *out) TORC_MUST_USE;

#endif
