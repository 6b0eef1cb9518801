#include "tests/sim/real/mixed_cache.h"

#include "tests/sim/real/evictions.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/scenario.h"

#define NODES 3
#define TENANT_LIMIT (768 * 1024)
#define VALUE_SIZE_MAX 16000 /* so that no write takes much of a tenant's limit */
#define BATCH 8

static unsigned written_keys;
static long written_bytes;
static double container_share, short_expiry_share;

void mixed_cache_set_up(void)
{
    static const char *const policies[] = {"s3fifo", "s3fifo", "lru", "lfu", "random"};
    scenario = (struct scenario){
        .node_count = NODES, .copies = 2, .pause_max = 200 * MS, .memory_is_limited = true};
    scenario.eviction = policies[draw_index(COUNT_OF(policies))];
    scenario.flash = chance(0.6) ? FLASH_USUAL : FLASH_NONE;
    container_share = chance(0.7) ? 0.1 : 0.6;
    short_expiry_share = chance(0.7) ? 0.1 : 0.6;
}

static void queue_request(struct client *client)
{
    static const char *const prefixes[] = {"kept", "page", "page", "a", "b",
                                           "c",    "d",    "e",    "f", "g"};
    if (chance(0.2)) {
        const unsigned key = draw_index(written_keys + 1);
        client_queue(client, "GET %s:%u", prefixes[key % COUNT_OF(prefixes)], key);
        return;
    }
    const unsigned key = written_keys++;
    const char *prefix = prefixes[key % COUNT_OF(prefixes)];
    const unsigned size = (unsigned)draw(10, chance(0.2) ? 300 : VALUE_SIZE_MAX);
    written_bytes += size;
    if (chance(container_share / 2)) {
        client_queue(client, "HSET %s:hash%u field #%u", prefix, key, size);
    } else if (chance(container_share / 2)) {
        client_queue(client, "RPUSH %s:list%u #%u", prefix, key, size);
    } else if (chance(short_expiry_share)) {
        client_queue(client, "SET %s:%u #%u PX %u", prefix, key, size, (unsigned)draw(100, 10000));
    } else {
        client_queue(client, "SET %s:%u #%u", prefix, key, size);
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
}

void mixed_cache_under_faults(struct client *client)
{
    client_connect(client);
    must(client, client_call(client, "TORC.TENANT SET kept PREFIX kept: EVICT never LIMIT %d",
                             TENANT_LIMIT));
    must(client, client_call(client, "TORC.TENANT SET pages PREFIX page: LIMIT %d", TENANT_LIMIT));
    /* A flash file is as large as the memory. */
    const long fitting = MEMORY_LIMIT * NODES / 2 * (scenario.flash == FLASH_NONE ? 1 : 2);
    while (written_bytes < fitting * 5 / 4) {
        client_connect(client);
        send_batch(client);
        fiber_sleep(draw(MS, 4 * MS));
    }
    client_close(client);
    scenario_add_client("cache", send_batch);
    faults_happen();
    scenario_end_load(client);
    if (evictions_count() == 0) {
        fail("evictions", "no key was evicted, so the scenario proves nothing");
    }
}
