/*
 * Replays the commands of an append-only file, or those that a source sends to its replica. They go
 * to the cluster as they are, transactions too, but with held expiries (held_expiry.h). One thread.
 */
#ifndef TORC_CLIENT_IMPORT_REPLAY_H
#define TORC_CLIENT_IMPORT_REPLAY_H

#include "client/import/group_hints.h"
#include "client/import/held_expiry.h"
#include "client/import/input.h"
#include "client/import/target.h"
#include "rdb/aof.h"

/* What an import does with its inputs. */
struct pass {
    struct job *job;
    struct target *target;
    struct tally *tally;
    bool planning;     /* only check and count */
    bool holds_expiry; /* commands will be replayed */
    struct holder holder;
    struct group_hints *hints; /* while planning; NULL = none are wanted */
};

/* The share of the source that an input has. */
enum share {
    SHARE_ALL,
    SHARE_FIRST_SHARD, /* of a cluster; it speaks for all about functions */
    SHARE_OTHER_SHARD,
};

struct refetch;

/* Set the first six, and zero the rest. */
struct replay {
    struct pass *pass;
    struct input *input;
    enum share share;
    uint64_t database;
    struct refetch *refetch; /* NULL: it is a file */
    bool is_of_redis_6;      /* or earlier */
    uint64_t doubt_until;    /* commands before this offset may have been executed already */
    bool is_in_doubt;        /* the present command, or its transaction */
    bool in_transaction;
    struct aof_command command;
    struct aof_command ahead; /* a later command of the transaction */
};

void replay_deinit(struct replay *replay);
/* Goes on until the input has no whole command left, or up to an offset outside of transactions. */
int replay_until(struct replay *replay, uint64_t offset) TORC_MUST_USE;
/* Between two transactions: executes a command that is not in the input, in place of the one at
 * that offset. Changes argv. */
int replay_other(const struct replay *replay, struct bytes *argv, size_t argc, uint64_t database,
                 uint64_t offset) TORC_MUST_USE;

#endif
