/*
 * For each key that a connection has asked to read, which request did so last. Keys are known by
 * their hashes, requests by their sequences. Nothing is removed when a request is answered: the
 * caller says which is the oldest one that still counts. Pure.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_LAST_READS_H
#define TORC_NODE_REQUESTS_MACHINE_LAST_READS_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

struct last_reads; /* NULL is an empty table. One block: call free */

/* `sequence` is above 0, and no lower than the key has had. Entries below `oldest` may be dropped.
 * False: there is no memory, and nothing has changed. */
bool last_reads_add(struct last_reads **table, uint64_t hash, uint64_t sequence,
                    uint64_t oldest) TORC_MUST_USE;
/* The sequence of the key's last read; 0 = none. */
uint64_t last_reads_find(const struct last_reads *table, uint64_t hash);

#endif
