/*
 * The memory that the source's keys will need in the cluster: by slot and by tenant, for all keys
 * and for the kept ones. Sizes are estimates, in bytes of one copy without compression. Pure.
 */
#ifndef TORC_CLIENT_IMPORT_DEMAND_H
#define TORC_CLIENT_IMPORT_DEMAND_H

#include "rdb/rdb_file.h"
#include "ring/settings/tenants.h"
#include "ring/slot.h"

/* Zeroed = no keys. */
struct demand {
    uint64_t keys;
    uint64_t memory_bytes;
    uint64_t data_bytes;  /* of the names and values alone; the keys take at least about so much */
    uint64_t flash_bytes; /* of the values that a node with --flash-dir can move out */
    uint64_t largest_bytes;             /* of one key's data */
    uint64_t slot_bytes[SLOT_COUNT];    /* memory_bytes, by slot */
    uint64_t tenant_bytes[TENANTS_MAX]; /* likewise, by the tenant's id in the rules */
};

struct demands {
    struct demand all, kept;
    uint64_t unprotected_keys; /* which the source's rules keep, and the cluster's do not */
};

uint64_t demand_of_key(const struct rdb_record *key);
/* Counts the key by the rules of the cluster. The database must be below DATABASES_MAX. */
void demands_add(struct demands *demands, const struct keep_rules *rules,
                 const struct keep_rules *source_rules, unsigned database,
                 const struct rdb_record *key);

#endif
