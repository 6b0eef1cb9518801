/*
 * Keeps keys and hash fields from expiring while commands are replayed. The replay lags behind the
 * source, so a key could expire in the cluster while the command that renews it is still on its
 * way. The source itself replicates each expiry as a DEL or HDEL.
 *
 * So each expiry is *held*: shifted 1140 years into the future, to a range that no application
 * uses. The shift survives RENAME, MOVE and SWAPDB, and needs no memory here. At the end of the
 * import, expiry_release.h shifts all expiries back. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_HELD_EXPIRY_H
#define TORC_CLIENT_IMPORT_HELD_EXPIRY_H

#include "client/import/link.h"
#include "rdb/rdb_file.h"

/* Zeroed = nothing is held. */
struct holder {
    bool has_keys, has_fields; /* some keys, or some fields, have held expiries */
    /* Rewritten arguments and values point into these two buffers until the next call. */
    char time[DECIMAL_SIZE];
    struct buf dump;
};

void holder_deinit(struct holder *holder);

/* Shifts a Unix time. Times after the year 2286 are not shifted. */
uint64_t held_expiry_hold(uint64_t at_ms);
/* Undoes held_expiry_hold. A time that is not held is returned unchanged. */
uint64_t held_expiry_true(uint64_t at_ms);

/* Holds the expiries of a snapshot's key and its fields. This may change the value's RDB type and
 * version. A damaged value is left for the node to refuse. 0 or TORC_ENOMEM. */
int held_expiry_rewrite_key(struct holder *holder, struct rdb_record *key,
                            uint16_t *version) TORC_MUST_USE;
/* Holds the expiries that a command sets. Call plain_command first. May drop conditions such as NX,
 * which the source has already checked. */
int held_expiry_rewrite(struct holder *holder, struct bytes *argv, size_t *argc) TORC_MUST_USE;

#endif
