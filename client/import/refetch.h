/*
 * Some commands of a source's stream cannot be replayed: Torc lacks them, their result is a matter
 * of chance, or they were under way when a node was lost. Their keys become *stale*. Later commands
 * on a stale key are skipped too, which makes their other keys stale. One thread.
 *
 *      a stale key ──► its value and the source's offset, in one transaction at the source
 *                  ──► the replay reaches that offset ──► RESTORE or DEL: it is exact again
 *
 * A name is stale in all databases, so MOVE and SWAPDB need no care.
 */
#ifndef TORC_CLIENT_IMPORT_REFETCH_H
#define TORC_CLIENT_IMPORT_REFETCH_H

#include "client/import/source.h"

#define REFETCH_NONE UINT64_MAX

struct stale_key;

/* Of one shard. Set the first three, and zero the rest. */
struct refetch {
    struct source *source;
    size_t shard;
    const struct replay *replay;    /* of the shard's stream */
    void *by_name;                  /* the stale keys; see tsearch(3) */
    struct stale_key *first, *last; /* the same, oldest first */
    size_t count, memory_bytes;
    struct stale_key *restored; /* since refetch_commit */

    struct link link;
    size_t asked;                      /* of the first keys, for which replies are due */
    redisReply *next;                  /* that for the first key; NULL = it is not read yet */
    uint16_t databases[DATABASES_MAX]; /* that were asked for */
    size_t database_count;
    uint64_t rest_until_ms; /* so that the source has time for its clients */
};

void refetch_deinit(struct refetch *refetch);

/* True if one of the arguments names a stale key. */
bool refetch_concerns(const struct refetch *refetch, const struct bytes *argv, size_t argc);
/* Makes the keys stale that the replay's present command changes. `keys` is its row; NULL = Torc
 * does not have it. TORC_ENOTFOUND, without a message: it has no keys. */
int refetch_add(struct refetch *refetch, const struct command_keys *keys) TORC_MUST_USE;

/* Asks the source if need be, and gives the offset at which the next value holds, as the source
 * counts; REFETCH_NONE = there is none. The replay must stop there. */
int refetch_next(struct refetch *refetch, uint64_t *offset) TORC_MUST_USE;
/* Sends that value to the cluster. With `is_late` the key is fetched once more instead. */
int refetch_apply(struct refetch *refetch, bool is_late) TORC_MUST_USE;
/* The cluster has answered all that was sent; or it is in doubt, and those keys are stale again. */
void refetch_commit(struct refetch *refetch);
int refetch_roll_back(struct refetch *refetch) TORC_MUST_USE;

#endif
