/* Adds up the bytes of each tenant and of the kept keys, a few keys at a time. One thread. */
#ifndef TORC_NODE_TENANTS_CENSUS_H
#define TORC_NODE_TENANTS_CENSUS_H

#include "node/core/slot.h"
#include "ring/settings/tenants.h"

/* Zeroed = nothing is counted yet. */
struct census {
    bool may_be_compressed;       /* set by the caller: the node has used compression */
    uint64_t newest_epoch;        /* of the views that gave the counted slots their roles */
    uint64_t cursor;              /* in the present slot: see databases.h; 0 = the slot is done */
    int64_t primary[TENANTS_MAX]; /* by id; in the primary slots, in memory and on flash */
    int64_t kept_primary, kept_copied; /* in memory */
};

/* Counts some more keys of the slot, and returns how many it has looked at. A database whose keys
 * all have one tenant and one rule is counted without a look at them. `absent`: the
 * slot's bytes that are only on flash. Slot lock held. */
size_t census_step(struct census *census, const struct keep_rules *rules, struct slot *slot,
                   size_t absent);

#endif
