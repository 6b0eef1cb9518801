/*
 * Keeps keys and fields of hashes from expiring while commands are replayed. These come later than
 * they came at the source: nothing must expire at the target while its renewal is still on the way.
 * The source says when something has expired, by a DEL or HDEL.
 *
 * So each expiry is sent 1140 years too late, into a span of time that nobody means. That survives
 * RENAME, MOVE and SWAPDB, and needs no memory here. At the end a scan puts all of them right.
 * Pure; expiry_release.h has the scan.
 */
#ifndef TORC_CLIENT_IMPORT_HELD_EXPIRY_H
#define TORC_CLIENT_IMPORT_HELD_EXPIRY_H

#include "client/import/link.h"
#include "rdb/rdb_file.h"

/* Zeroed = nothing is held. */
struct holder {
    bool has_keys, has_fields; /* whose expiries are to be released */
    /* What is rewritten borrows from these two, until the next call. */
    char time[DECIMAL_SIZE];
    struct buf dump;
};

void holder_deinit(struct holder *holder);

/* A Unix time, as it is sent. One after the year 2286 stays as it is. */
uint64_t held_expiry_hold(uint64_t at_ms);
/* The reverse. A time that is not held stays as it is. */
uint64_t held_expiry_true(uint64_t at_ms);

/* Holds the expiries of a key of a snapshot, whose type and version may change by that. A damaged
 * value stays as it is, for the node to refuse. 0 or TORC_ENOMEM. */
int held_expiry_rewrite_key(struct holder *holder, struct rdb_record *key,
                            uint16_t *version) TORC_MUST_USE;
/* The same for those that a command sets, once it is plain (plain_command.h). May drop conditions,
 * which the source has checked. */
int held_expiry_rewrite(struct holder *holder, struct bytes *argv, size_t *argc) TORC_MUST_USE;

#endif
