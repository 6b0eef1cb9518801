/*
 * Repairs keys whose commands cannot be replayed: Torc lacks the command, its result is not
 * deterministic, or it was in flight when a node was lost. The command is skipped, and its keys
 * become *stale*. Later commands on a stale key are skipped too, which makes their other keys
 * stale. One thread.
 *
 *      a stale key ──► one transaction at the source reads its value and the replication offset
 *                  ──► the replay reaches that offset ──► RESTORE or DEL: the key is correct again
 *
 * A key's name is stale in all databases at once, so MOVE and SWAPDB need no special case.
 */
#ifndef TORC_CLIENT_IMPORT_REFETCH_H
#define TORC_CLIENT_IMPORT_REFETCH_H

#include "client/import/source.h"

#define REFETCH_NONE UINT64_MAX

struct stale_key;

/* The stale keys of one shard. Set the first three fields, and zero the rest. */
struct refetch {
    struct source *source;
    size_t shard;
    const struct replay *replay;    /* of the shard's stream */
    void *by_name;                  /* the stale keys; see tsearch(3) */
    struct stale_key *first, *last; /* the stale keys as a list, oldest first */
    size_t count, memory_bytes;
    struct stale_key *restored; /* sent to the cluster since the last refetch_commit */

    struct link link;
    size_t asked;                      /* how many of the oldest keys have been requested */
    redisReply *next;                  /* the reply for the oldest key; NULL = not read yet */
    uint16_t databases[DATABASES_MAX]; /* the databases that the requests cover */
    size_t database_count;
    uint64_t rest_until_ms; /* no new fetch before this, to leave the source time for clients */
};

void refetch_deinit(struct refetch *refetch);

/* True if one of the arguments names a stale key. */
bool refetch_concerns(const struct refetch *refetch, const struct bytes *argv, size_t argc);
/* Marks the keys that the replay's current command changes as stale. `keys` is its row in the
 * command table, or NULL if Torc lacks the command. TORC_ENOTFOUND, without a message: the command
 * has no keys. */
int refetch_add(struct refetch *refetch, const struct command_keys *keys) TORC_MUST_USE;

/* Fetches the next stale key if one is due. *offset is the source's replication offset at which the
 * value was read, or REFETCH_NONE if no value is ready. The replay must stop at that offset. */
int refetch_next(struct refetch *refetch, uint64_t *offset) TORC_MUST_USE;
/* Sends the fetched value to the cluster. If the replay has passed its offset (`is_late`), the key
 * is queued for another fetch instead. */
int refetch_apply(struct refetch *refetch, bool is_late) TORC_MUST_USE;
/* Call commit when the cluster has answered every request. Call roll_back after a lost node: the
 * keys restored since the last commit become stale again. */
void refetch_commit(struct refetch *refetch);
int refetch_roll_back(struct refetch *refetch) TORC_MUST_USE;

#endif
