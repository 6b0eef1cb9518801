#include "tests/sim/real/due_keys.h"

#include "tests/sim/real/faults.h"
#include "tests/sim/real/scenario.h"

#define NODES 3
#define KEYS 24
#define DAY_MS 86400000
/* A worker that expects no expiry ticks every 100 ms, and clocks may be off by a twelfth. */
#define LATE_MAX (120 * MS)

void due_keys_set_up(void)
{
    scenario = (struct scenario){.node_count = NODES, .copies = 2};
    fibers_init(10);
}

/* DBSIZE includes the keys that have expired but are not deleted yet, and it deletes none. */
static void expect_keys(struct client *client, const char *when, int64_t wanted)
{
    const int64_t count = must(client, client_call(client, "DBSIZE"))->number;
    if (count != wanted) {
        fail("due keys", "%s: DBSIZE is %lld, not %lld", when, (long long)count, (long long)wanted);
    }
}

static long long wall_ms_after(uint64_t time)
{
    return (long long)(WALL_CLOCK_START_MS + (world_now() + time) / MS);
}

static void expect_gone(struct client *client, const char *when, long long expires_ms)
{
    const long long left_ms = expires_ms - wall_ms_after(0);
    if (left_ms <= 0) {
        fail("due keys", "%s: the keys have expired before the scenario was ready", when);
    }
    fiber_sleep((uint64_t)left_ms * MS + LATE_MAX);
    expect_keys(client, when, 0);
}

static void call_for_keys(struct client *client, const char *command, const char *rest,
                          long long number, const char *end)
{
    for (unsigned key = 0; key < KEYS; key++) {
        client_queue(client, "%s key:%u %s%lld%s", command, key, rest, number, end);
    }
    for (unsigned key = 0; key < KEYS; key++) {
        must(client, client_read(client));
    }
}

static void set_keys(struct client *client, long long expires_ms)
{
    call_for_keys(client, "SET", "value PXAT ", expires_ms, "");
}

void due_keys_after_commands(struct client *client)
{
    long long expires_ms = wall_ms_after(draw(200 * MS, 300 * MS));
    set_keys(client, expires_ms);
    expect_keys(client, "before the first expiry", KEYS);
    expect_gone(client, "SET", expires_ms);

    set_keys(client, wall_ms_after(0) + DAY_MS);
    fiber_sleep(LATE_MAX);
    expires_ms = wall_ms_after(200 * MS);
    call_for_keys(client, "PEXPIREAT", "", expires_ms, "");
    expect_gone(client, "a shorter TTL", expires_ms);

    call_for_keys(client, "HSET", "field ", 1, "");
    expires_ms = wall_ms_after(200 * MS);
    call_for_keys(client, "HPEXPIREAT", "", expires_ms, " FIELDS 1 field");
    expect_gone(client, "the last field of a hash", expires_ms);

    expires_ms = wall_ms_after(SECOND);
    set_keys(client, expires_ms);
    must(client, client_call(client, "SWAPDB 0 1"));
    expect_keys(client, "the database that SWAPDB has emptied", 0);
    must(client, client_call(client, "SELECT 1"));
    expect_keys(client, "the database that SWAPDB has filled", KEYS);
    expect_gone(client, "SWAPDB", expires_ms);
    must(client, client_call(client, "SELECT 0"));

    expires_ms = wall_ms_after(draw(4 * SECOND, 5 * SECOND));
    set_keys(client, expires_ms);
    expect_gone(client, "at nodes that rest", expires_ms);
    scenario_end_load(client);
}

/* A replica drops a hint that has come due. Its tables keep theirs, so later keys give it no new
 * one. */
static long long set_keys_without_hints_at_replicas(struct client *client, uint64_t time)
{
    const long long expires_ms = wall_ms_after(time);
    set_keys(client, wall_ms_after(100 * MS));
    set_keys(client, expires_ms);
    fiber_sleep(100 * MS + LATE_MAX);
    return expires_ms;
}

void due_keys_at_new_primaries(struct client *client)
{
    long long expires_ms = set_keys_without_hints_at_replicas(client, 2 * SECOND);
    faults_hand_over(client, 1);
    fiber_sleep(LEASE);
    expect_keys(client, "after a hand-over", KEYS);
    expect_gone(client, "a hand-over", expires_ms);

    struct host *victim = host_at(draw_index(NODES));
    client_connect_to(client, host_at((victim->index + 1) % NODES));
    expires_ms = set_keys_without_hints_at_replicas(client, 4 * SECOND);
    host_kill(victim, true);
    expect_gone(client, "a failover", expires_ms);

    expires_ms = wall_ms_after(6 * SECOND);
    set_keys(client, expires_ms);
    scenario_start_node(victim);
    fiber_sleep(4 * SECOND);
    client_connect_to(client, victim);
    must(client, client_call(client, "CLUSTER FAILOVER"));
    fiber_sleep(LEASE);
    expect_keys(client, "after a refill", KEYS);
    expect_gone(client, "a refill", expires_ms);
    scenario_end_load(client);
}
