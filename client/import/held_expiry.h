/*
 * Keeps keys from expiring while commands are replayed. These come later than they came at the
 * source: a key must not expire at the target while its renewal is still on the way. The source
 * says when a key has expired, by a DEL.
 *
 * So each expiry is sent 1140 years too late, into a span of time that nobody means. That survives
 * RENAME, MOVE and SWAPDB, and needs no memory here. At the end a scan puts all of them right.
 * Fields of hashes are not held: their times are inside of dumps.
 */
#ifndef TORC_CLIENT_IMPORT_HELD_EXPIRY_H
#define TORC_CLIENT_IMPORT_HELD_EXPIRY_H

#include "client/import/link.h"

/* A Unix time, as it is sent. One after the year 2096 stays as it is. Pure, as are the next two. */
uint64_t held_expiry_hold(uint64_t at_ms);
/* The reverse. A time that is not held stays as it is. */
uint64_t held_expiry_true(uint64_t at_ms);
/* Holds the expiry that a command sets, if any; that argument then borrows from `text`. May drop
 * conditions such as GT, which the source has checked. True if it has held one. */
bool held_expiry_rewrite(struct bytes *argv, size_t *argc, char text[DECIMAL_SIZE]);

/* Gives each key of the cluster its true expiry. `link` leads to a client port. */
int held_expiry_release(struct link *link) TORC_MUST_USE;

#endif
