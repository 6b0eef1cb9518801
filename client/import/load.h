/*
 * One pass over a file: an RDB, commands, or an RDB with commands behind it. An import makes two.
 * The first checks and counts, so that a file which is cut or damaged changes nothing. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_LOAD_H
#define TORC_CLIENT_IMPORT_LOAD_H

#include "client/import/replay.h"

#define LOAD_WRITER_SIZE 48

/* What an RDB says about itself. */
struct load_facts {
    char writer[LOAD_WRITER_SIZE]; /* such as "Redis 7.4.2"; "" = unknown */
    uint64_t stream_database;      /* of the commands that follow a snapshot for a replica */
    uint16_t version;              /* of the format */
};

/* When it returns 0, all replies have come. Sets what it finds of the facts. */
int load_input(struct pass *pass, struct input *input, enum share share,
               struct load_facts *facts) TORC_MUST_USE;
/* Copies, or counts, one key or library. */
int load_key(struct pass *pass, uint64_t database, struct rdb_record *key,
             uint16_t version) TORC_MUST_USE;
int load_library(struct pass *pass, struct bytes text) TORC_MUST_USE;

#endif
