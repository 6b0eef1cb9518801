#include "tests/sim/real/tenant_sizes.h"

#include "node/core/handler_call.h"
#include "node/core/tenancy.h"
#include "node/tenants/census.h"
#include "tests/sim/real/evictions.h"
#include "tests/sim/real/faults.h"
#include "tests/sim/real/groups.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/planted.h"

#define LIMIT (512 * 1024)
#define VALUE_SIZE 1000
#define FILLED_PERCENT 82
#define BATCH 8
#define TIME_LIMIT (20 * SECOND)

static const char *keys_of_pages; /* as TORC.TENANT SET names them */

size_t __real_census_step(struct census *census, const struct keep_rules *rules, struct slot *slot,
                          size_t absent);
REPLACE(size_t, census_step, struct census *census, const struct keep_rules *rules,
        struct slot *slot, size_t absent)
{
    const bool acting = slot->copy.acting;
    struct keep_rules used = *rules;
    slot->copy.acting = acting && !is_planted(ACTING_COUNTED);
    used.groups = is_planted(DOUBLES_COUNTED) ? NULL : rules->groups;
    const size_t looked = __real_census_step(census, &used, slot, absent);
    slot->copy.acting = acting;
    return looked;
}

void __real_tenancy_end_journal(struct node *node, uint16_t slot, bool is_undone);
REPLACE(void, tenancy_end_journal, struct node *node, uint16_t slot, bool is_undone)
{
    __real_tenancy_end_journal(node, slot, is_undone && !is_planted(UNDONE_CHARGED));
}

void __real_handler_call(struct call *call, enum run_mode mode);
REPLACE(void, handler_call, struct call *call, enum run_mode mode)
{
    __real_handler_call(call,
                        mode == RUN_COMMIT && is_planted(COMMIT_UNCHARGED) ? RUN_EFFECT : mode);
}

void tenant_sizes_set_up(void)
{
    scenario = (struct scenario){
        .node_count = (unsigned)draw(3, 5), .copies = 2, .threads = 2, .pause_max = 20 * MS};
    keys_of_pages = chance(0.5) ? "DB 0" : "PREFIX pages:";
}

static void limit_pages(struct client *client, int limit)
{
    must(client,
         client_call(client, "TORC.TENANT SET pages %s EVICT any LIMIT %d", keys_of_pages, limit));
}

static void fill(struct client *client, const char *tenant)
{
    for (unsigned first = 0; evictions_tenant_percent(tenant) < FILLED_PERCENT; first += BATCH) {
        for (unsigned key = first; key < first + BATCH; key++) {
            client_queue(client, "SET %s:%u #%d", tenant, key, VALUE_SIZE);
        }
        for (unsigned i = 0; i < BATCH; i++) {
            must(client, client_read(client));
        }
    }
}

/* It adds nothing, and fails the run if it gets OOM. */
static void overwrite_kept_key(struct client *client)
{
    (void)outcome_of(client, client_call(client, "SET kept:%u #%d", draw_index(BATCH), VALUE_SIZE));
}

static void begin(struct client *client)
{
    client_connect(client);
    limit_pages(client, LIMIT);
    must(client,
         client_call(client, "TORC.TENANT SET kept PREFIX kept: EVICT never LIMIT %d", LIMIT));
    fill(client, "pages");
    fill(client, "kept");
    scenario_add_client("kept keys", overwrite_kept_key);
}

static void end_without_evictions(struct client *client)
{
    scenario_end_load(client);
    if (evictions_count() > 0) {
        fail("evictions", "%lu keys were evicted below all limits",
             (unsigned long)evictions_count());
    }
}

void tenant_sizes_through_restarts(struct client *client)
{
    begin(client);
    faults_slow_all_links(5 * MS);
    faults_hand_over(client, 2);
    healing_await(client);
    client_close(client);
    struct host *host = scenario_any_host();
    host_ask_to_stop(host);
    for (const uint64_t until = world_now() + TIME_LIMIT; host_runs(host); fiber_sleep(10 * MS)) {
        if (world_now() > until) {
            fail("healing", "%s does not leave", host->name);
        }
    }
    scenario_start_node(host);
    healing_await(client);
    end_without_evictions(client);
}

void tenant_sizes_through_group_changes(struct client *client)
{
    begin(client);
    scenario.has_groups = true;
    faults_slow_all_links(5 * MS);
    must(client, client_call(client, "TORC.GROUP ADD both PREFIXES pages: kept:"));
    groups_await_steady(client);
    must(client, client_call(client, "TORC.GROUP REMOVE both"));
    end_without_evictions(client);
}

/* The script is undone when it meets a key of another slot, and runs again. COPY and SUNIONSTORE
 * compute on second copies of their keys. */
void tenant_sizes_beside_undone_writes(struct client *client)
{
    static const char script[] = "EVAL `redis.call('set', KEYS[1], ARGV[1]) "
                                 "return redis.call('incr', 'other')` 1 pages:a #8000";
    begin(client);
    must(client, client_call(client, "SADD pages:set #8000"));
    for (unsigned i = 0; i < 40; i++) {
        must(client, client_call(client, "%s", script));
        must(client, client_call(client, "DEL pages:a"));
    }
    for (unsigned i = 0; i < 40; i++) {
        client_queue(client, "MULTI");
        client_queue(client, "%s", script);
        client_queue(client, "EXEC");
        must(client, client_read_exec(client, 1));
        must(client, client_call(client, "DEL pages:a"));
    }
    for (unsigned i = 0; i < 40; i++) {
        must(client, client_call(client, "SUNIONSTORE pages:a pages:set pages:none"));
        must(client, client_call(client, "COPY pages:set pages:a REPLACE"));
    }
    end_without_evictions(client);
}

/* The job is not in the home slot, so its deletion is undone at the vote, and made at the commit.
 */
void tenant_sizes_beside_commits(struct client *client)
{
    begin(client);
    for (unsigned i = 0; i < 80; i++) {
        must(client, client_call(client, "SET pages:job #8000"));
        client_queue(client, "MULTI");
        client_queue(client, "INCR done");
        client_queue(client, "DEL pages:job");
        client_queue(client, "EXEC");
        must(client, client_read_exec(client, 2));
    }
    end_without_evictions(client);
}

void tenant_sizes_at_a_halved_limit(struct client *client)
{
    begin(client);
    /* So each node evicts before it hears that the others have. */
    for (unsigned from = 0; from < scenario.node_count; from++) {
        for (unsigned to = 0; to < scenario.node_count; to++) {
            network_route(host_at(from), host_at(to))->delay = LEASE / 10;
        }
    }
    limit_pages(client, LIMIT / 2);
    const uint64_t until = world_now() + TIME_LIMIT;
    while (evictions_tenant_percent("pages") > 105 && world_now() < until) {
        fiber_sleep(100 * MS);
    }
    scenario_end_load(client);
    const int64_t percent = evictions_tenant_percent("pages");
    trace("the tenant has %ld %% of its limit", (long)percent);
    if (percent < 90 || percent > 105) {
        fail("evictions", "the tenant has %ld %% of its new limit", (long)percent);
    }
}
