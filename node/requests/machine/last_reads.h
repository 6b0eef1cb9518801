/*
 * A table of the last request that read each key on one connection. It maps a key's hash to the
 * request's sequence number. Answered requests are not removed: instead the caller names the oldest
 * sequence that still matters. Pure.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_LAST_READS_H
#define TORC_NODE_REQUESTS_MACHINE_LAST_READS_H

#include "base/attributes.h"

#include <stdbool.h>
#include <stdint.h>

struct last_reads; /* NULL is an empty table. Release it with free() */

/* Records a read. `sequence` is above 0, and no lower than the key's last one. Entries below
 * `oldest` may be dropped. False: there is no memory, and nothing has changed. */
bool last_reads_add(struct last_reads **table, uint64_t hash, uint64_t sequence,
                    uint64_t oldest) TORC_MUST_USE;
/* The sequence of the key's last read; 0 = none. */
uint64_t last_reads_find(const struct last_reads *table, uint64_t hash);

#endif
