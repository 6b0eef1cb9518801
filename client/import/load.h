/*
 * Makes one pass over a file: an RDB, commands, or an RDB followed by commands. An import makes two
 * passes. The first only checks and counts, so that a truncated or damaged file changes nothing.
 * If the cluster may evict, the kept keys get a pass of their own. One thread.
 */
#ifndef TORC_CLIENT_IMPORT_LOAD_H
#define TORC_CLIENT_IMPORT_LOAD_H

#include "client/import/replay.h"

#define LOAD_WRITER_SIZE 48
#define LOAD_TOO_LONG "its dump is longer than 512 MiB"

/* What an RDB says about itself. */
struct load_facts {
    char writer[LOAD_WRITER_SIZE]; /* such as "Redis 7.4.2"; "" = unknown */
    uint64_t stream_database;      /* selected when the replication stream begins */
    uint16_t version;              /* of the format */
    bool is_aof_base;              /* it is the first part of an appendonlydir */
    bool is_shard;                 /* a node of a cluster has written it */
    bool is_of_torc, is_of_dragonfly;
    bool has_definitions;                            /* or says that there were none */
    uint64_t missing_slots, older_slots, lost_flags; /* see rdb_property.h */
    uint64_t missing_settings, missing_groups;       /* likewise */
};

/* When it returns 0, the cluster has answered every request. Sets the facts that the file states,
 * and leaves the others unchanged. */
int load_input(struct pass *pass, struct input *input, enum share share,
               struct load_facts *facts) TORC_MUST_USE;
/* These two copy one key or library, or only count it if the pass is planning. */
int load_key(struct pass *pass, uint64_t database, struct rdb_record *key,
             uint16_t version) TORC_MUST_USE;
int load_library(struct pass *pass, struct bytes text) TORC_MUST_USE;

#endif
