#include "tests/sim/real/mixed_cache.h"

#include "tests/sim/real/evictions.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/tenants.h"

#include <stdio.h>

#define DATABASES 16
#define TENANT_LIMIT (512 * 1024)
#define VALUE_SIZE_MAX 16000 /* so that no write takes much of a tenant's limit */
#define BATCH 8
#define NAME_SIZE 32

static unsigned written_keys;
static long written_bytes;
static double container_share, short_expiry_share;
static unsigned tagged_tenths; /* of the keys, which share one hash tag */

static void set_up(const char *policy, double flash_chance)
{
    scenario.has_mixed_cache = true;
    scenario.memory_is_limited = true;
    scenario.has_large_values = false; /* they are kept, and would leave no room */
    scenario.eviction = policy;
    scenario.flash =
        scenario.persist == PERSIST_OFF && chance(flash_chance) ? FLASH_USUAL : FLASH_NONE;
    container_share = chance(0.7) ? 0.1 : 0.6;
    short_expiry_share = chance(0.7) ? 0.1 : 0.6;
    tagged_tenths = (unsigned)draw(1, 9);
}

void mixed_cache_set_up(void)
{
    static const char *const policies[] = {"s3fifo", "s3fifo", "hit-density",
                                           "lru",    "lfu",    "random"};
    set_up(policies[draw_index(COUNT_OF(policies))], 0.8);
}

void mixed_cache_choose(void)
{
    if (machines_are_ordinary()) {
        return;
    }
    if (world_seed() % 8 < 3) {
        set_up("s3fifo", 0.1);
    } else if (scenario.memory_is_limited && chance(0.25)) {
        mixed_cache_set_up();
    }
}

static void write_name(char out[NAME_SIZE], unsigned key)
{
    static const char *const prefixes[] = {"kept", "page", "page", "a", "b",
                                           "c",    "d",    "e",    "f", "g"};
    const bool has_tag = key / COUNT_OF(prefixes) % 10 < tagged_tenths;
    snprintf(out, NAME_SIZE, "mixed:%s:%u%s", prefixes[key % COUNT_OF(prefixes)], key,
             has_tag ? "{hot}" : "");
}

static void queue_request(struct client *client)
{
    char name[NAME_SIZE];
    if (chance(0.2)) {
        write_name(name, draw_index(written_keys + 1));
        client_queue(client, "GET %s", name);
        return;
    }
    write_name(name, written_keys++);
    const unsigned size = (unsigned)draw(10, chance(0.2) ? 300 : VALUE_SIZE_MAX);
    written_bytes += size;
    if (chance(container_share / 2)) {
        client_queue(client, "HSET %s:hash field #%u", name, size);
    } else if (chance(container_share / 2)) {
        client_queue(client, "RPUSH %s:list #%u", name, size);
    } else if (chance(short_expiry_share)) {
        client_queue(client, "SET %s #%u PX %u", name, size, (unsigned)draw(100, 10000));
    } else {
        client_queue(client, "SET %s #%u", name, size);
    }
}

/* Transactions and scripts for the tenants with limits. Without faults, the sums by which the nodes
 * decide are fresh, so the tenant that never evicts must stay near its limit. */
static void send_to_tenant(struct client *client)
{
    char key[32];
    snprintf(key, sizeof(key), "mixed:%s:%u", chance(0.5) ? "kept" : "page", written_keys++);
    (void)outcome_of(client,
                     tenants_count_and_write(client, key, (unsigned)draw(10, VALUE_SIZE_MAX)));
    if (scenario.is_calm && chance(0.05) && evictions_tenant_percent("kept") > 150) {
        fail("memory", "the kept keys have %ld %% of their tenant's limit",
             (long)evictions_tenant_percent("kept"));
    }
}

static void send_batch(struct client *client)
{
    for (unsigned i = 0; i < BATCH; i++) {
        queue_request(client);
    }
    for (unsigned i = 0; i < BATCH; i++) {
        (void)outcome_of(client, client_read(client));
    }
    if (client->fd != 0) {
        send_to_tenant(client);
    }
}

static void set_tenants(struct client *client)
{
    /* The other workloads excuse the eviction of a key only if it has an expiry. */
    for (unsigned i = 0; i < DATABASES; i++) {
        must(client, client_call(client, "TORC.TENANT SET others%u DB %u EVICT expiring", i, i));
    }
    must(client, client_call(client, "TORC.TENANT SET mixed PREFIX mixed:"));
    must(client, client_call(client, "TORC.TENANT SET kept PREFIX mixed:kept: EVICT never LIMIT %d",
                             TENANT_LIMIT));
    must(client,
         client_call(client, "TORC.TENANT SET pages PREFIX mixed:page: LIMIT %d", TENANT_LIMIT));
}

static void start(struct client *client)
{
    if (!scenario.has_mixed_cache) {
        return;
    }
    set_tenants(client);
    const unsigned copies =
        scenario.copies < scenario.node_count ? scenario.copies : scenario.node_count;
    /* A flash file is as large as the memory. */
    const long of_node = scenario.flash == FLASH_NONE ? MEMORY_LIMIT : 2 * MEMORY_LIMIT;
    while (written_bytes < of_node * scenario.node_count / copies * 5 / 4 ||
           evictions_count() == 0) {
        client_connect(client);
        send_batch(client);
        fiber_sleep(draw(MS, 4 * MS));
    }
    scenario_add_client("cache", send_batch);
}

const struct workload mixed_cache_workload = {"mixed cache", 1, start, NULL};
