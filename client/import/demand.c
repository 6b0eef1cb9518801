#include "client/import/demand.h"

#include "ring/membership/capacity.h"

/* Bytes that a node takes besides the data: see the bytes per key in docs/benchmarks.md. */
#define KEY_COST 20
#define EXPIRY_COST 8
#define CONTAINER_COST 32
/* A node packs lists, and small collections, also if the source has not. */
#define PACKED_MEMBER_COST 3
#define PACKED_MEMBERS_MAX 128
#define PACKED_MEAN_SIZE_MAX 48

uint64_t demand_of_key(const struct rdb_record *key)
{
    static const uint64_t member_costs[RDB_KIND_COUNT] = {
        [RDB_KIND_LIST] = PACKED_MEMBER_COST,
        [RDB_KIND_SET] = 22,
        [RDB_KIND_ZSET] = 43,
        [RDB_KIND_HASH] = 24,
        [RDB_KIND_STREAM] = 48,
    };
    const bool is_packed = key->value_kind != RDB_KIND_STREAM &&
                           key->members <= PACKED_MEMBERS_MAX &&
                           key->expanded <= key->name.size + key->members * PACKED_MEAN_SIZE_MAX;
    const uint64_t member_cost = is_packed ? PACKED_MEMBER_COST : member_costs[key->value_kind];
    return KEY_COST + key->expanded + key->members * member_cost +
           (key->expire_at_ms != 0 ? EXPIRY_COST : 0) +
           (key->value_kind != RDB_KIND_STRING ? CONTAINER_COST : 0);
}

static void add_key(struct demand *demand, const struct rdb_record *key, uint16_t slot,
                    const struct tenant *tenant)
{
    const uint64_t bytes = demand_of_key(key);
    demand->keys++;
    demand->memory_bytes += bytes;
    demand->data_bytes += key->expanded;
    demand->slot_bytes[slot] += bytes;
    if (tenant != NULL) {
        demand->tenant_bytes[tenant->id] += bytes;
    }
    if (key->expanded > demand->largest_bytes) {
        demand->largest_bytes = key->expanded;
    }
}

void demands_add(struct demands *demands, const struct keep_rules *rules,
                 const struct keep_rules *source_rules, unsigned database,
                 const struct rdb_record *key)
{
    const uint16_t slot = key_groups_slot(rules->groups, key->name);
    const struct tenant *tenant =
        rules->tenants == NULL ? NULL : tenants_find(rules->tenants, database, key->name);
    const bool expires = key->expire_at_ms != 0;
    add_key(&demands->all, key, slot, tenant);
    if (keep_rules_keep(rules, database, key->name, expires)) {
        add_key(&demands->kept, key, slot, tenant);
        return;
    }
    if (keep_rules_keep(source_rules, database, key->name, expires)) {
        demands->unprotected_keys++;
    }
    const uint64_t size = key->expanded - key->name.size;
    if (key->value_kind == RDB_KIND_STRING && size >= FLASH_VALUE_SIZE_MIN &&
        size <= FLASH_VALUE_SIZE_MAX) {
        demands->all.flash_bytes += size;
    }
}
