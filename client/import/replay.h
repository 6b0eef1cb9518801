/*
 * Replays the commands of an append-only file, or of a source's replication stream. Commands and
 * transactions go to the cluster unchanged, except for plain_command.h and held_expiry.h. One
 * thread.
 */
#ifndef TORC_CLIENT_IMPORT_REPLAY_H
#define TORC_CLIENT_IMPORT_REPLAY_H

#include "client/import/definitions.h"
#include "client/import/group_hints.h"
#include "client/import/held_expiry.h"
#include "client/import/input.h"
#include "client/import/target.h"
#include "rdb/aof.h"

/* What a pass copies. Only a source without commands may be copied in two passes. */
enum selection {
    SELECT_ALL,
    SELECT_KEPT_KEYS, /* only the keys that the cluster may not evict */
    SELECT_THE_REST,
};

/* One pass of an import over all its inputs: either the plan or the copy. */
struct pass {
    struct job *job;
    struct target *target;
    struct tally *tally;
    enum selection selection;
    bool planning;     /* only check and count */
    bool holds_expiry; /* commands will be replayed */
    struct holder holder;
    struct definitions *definitions; /* while planning */
    struct demands *demands;         /* while planning */
    struct group_hints *hints;       /* while planning; NULL = none are wanted */
};

/* Which part of the source an input covers. */
enum share {
    SHARE_ALL,
    SHARE_FIRST_SHARD, /* of a cluster; functions are copied from this shard only */
    SHARE_OTHER_SHARD,
};

struct refetch;

/* Set the first six fields, and zero the rest. */
struct replay {
    struct pass *pass;
    struct input *input;
    enum share share;
    uint64_t database;
    struct refetch *refetch; /* NULL if the input is a file */
    bool is_of_redis_6;      /* the source is Redis 6 or earlier */
    uint64_t doubt_until;    /* commands before this offset may have been executed already */
    bool is_in_doubt;        /* the current command or its MULTI is before doubt_until */
    bool in_transaction;
    struct aof_command command;
    struct aof_command ahead; /* a later command of the transaction */
};

void replay_deinit(struct replay *replay);
/* Replays until the input has no whole command left, or until `offset` is reached and no
 * transaction is open. */
int replay_until(struct replay *replay, uint64_t offset) TORC_MUST_USE;
/* Executes a command that is not in the input; `offset` is only for messages. No transaction may be
 * open. Changes argv. */
int replay_other(const struct replay *replay, struct bytes *argv, size_t argc, uint64_t database,
                 uint64_t offset) TORC_MUST_USE;

#endif
