#include "tests/sim/real/lower_limits.h"

#include "node/core/ledger.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEYS 750
#define VALUE_SIZE 2000 /* of each of a key's two parts */
#define KEPT_EVERY 100  /* so many keys have one in the key group */
#define LASTING_EVERY 8 /* and one without an expiry */
#define TENANT_EVERY 4  /* or one in the tenant */
#define BATCH 25
#define BATCH_PAUSE                                                                                \
    (10 * MS) /* or the writes could overflow the log's queue, which has 2 MiB here */
#define LOOK_EVERY (5 * MS)
#define EXIT_LIMIT (30 * SECOND)

static struct {
    long limits[NODE_HOSTS]; /* 0 = none */
    size_t options_size;     /* of the scenario's options without --memory */
    bool is_volatile;
    bool has_tenant; /* in place of the key group, so that nearly every slot has a kept key */
    bool has_key[KEYS];
} lower;

/* ---- nodes end and start ---- */

static void watch_node(struct client *client)
{
    struct host *host = client->context;
    for (; scenario.phase != PHASE_CHECKING; fiber_sleep(LOOK_EVERY)) {
        const struct reply *info = host_runs(host) && client_connect_to(client, host)
                                       ? client_call(client, "INFO memory")
                                       : NULL;
        const char *resident = info == NULL ? NULL : strstr(info->text, "used_memory_rss:");
        if (resident == NULL) {
            continue;
        }
        const long bytes = strtol(strchr(resident, ':') + 1, NULL, 10);
        const long limit = strtol(strchr(strstr(info->text, "maxmemory:"), ':') + 1, NULL, 10);
        if (limit > 0 && bytes * 100 > limit * (100 + OVERSHOOT_PERCENT)) {
            fail("memory", "%s takes %ld %% of --memory", host->name, bytes * 100 / limit);
        }
    }
}

static void watch_nodes(void)
{
    lower.options_size = strlen(scenario.options);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        struct client *watcher = scenario_add_listener("memory watcher", watch_node);
        watcher->context = host_at(i);
        watcher->is_steady = true;
    }
}

static void end_all(bool in_order)
{
    for (unsigned i = 0; in_order && i < scenario.node_count; i++) {
        host_ask_to_stop(host_at(i));
    }
    for (unsigned i = 0; i < scenario.node_count; i++) {
        for (const uint64_t until = world_now() + EXIT_LIMIT; in_order && host_runs(host_at(i));) {
            if (world_now() > until) {
                fail("healing", "a node does not stop");
            }
            fiber_sleep(MS);
        }
        trace("fault: %s loses power", host_at(i)->name);
        host_kill(host_at(i), true);
    }
}

static void start_all(void)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        scenario.options[lower.options_size] = '\0';
        APPEND(scenario.options, " --memory %ld", lower.limits[i]);
        fiber_sleep(draw(MS, 20 * MS));
        scenario_start_node(host_at(i));
    }
}

static void heal(struct client *client)
{
    client_close(client);
    healing_await(client);
    client_connect_to(client, host_at(0));
}

/* ---- the keys ---- */

static bool is_kept(unsigned key)
{
    return key % (lower.has_tenant ? TENANT_EVERY : KEPT_EVERY) == 0;
}

static const char *prefix_of(unsigned key)
{
    return is_kept(key) ? "kept:" : "";
}

static bool is_protected(unsigned key)
{
    return is_kept(key) || (lower.is_volatile && key % LASTING_EVERY == 0);
}

/* If `key` ends a batch, runs the queued commands: so many for each key. */
static void run_batch(struct client *client, unsigned key, unsigned commands)
{
    if ((key + 1) % BATCH != 0) {
        return;
    }
    for (unsigned i = 0; i < commands * BATCH; i++) {
        must(client, client_read(client));
    }
    fiber_sleep(BATCH_PAUSE);
}

/* Each key is made under another name, and gets its name and its second part much later. */
static void write_keys(struct client *client)
{
    client_connect_to(client, host_at(0));
    must(client,
         lower.has_tenant
             ? client_call(client, "TORC.TENANT SET kept PREFIX kept: EVICT never LIMIT 2mb")
             : client_call(client, "TORC.GROUP ADD kept KEEP PREFIXES kept:"));
    for (unsigned key = 0; key < KEYS; key++) {
        client_queue(client, "SET %sold{%u} #%d EX 9000", prefix_of(key), key, VALUE_SIZE);
        run_batch(client, key, 1);
    }
    for (unsigned key = 0; key < KEYS; key++) {
        const char *prefix = prefix_of(key);
        client_queue(client, "RENAME %sold{%u} %snew{%u}", prefix, key, prefix, key);
        client_queue(client, "APPEND %snew{%u} #%d", prefix, key, VALUE_SIZE);
        client_queue(client, "%s %snew{%u}", key % LASTING_EVERY == 0 ? "PERSIST" : "TTL", prefix,
                     key);
        run_batch(client, key, 3);
    }
    must(client, client_call(client, "SAVE"));
}

/* Sets lower.has_key, and returns how many keys are there. */
static unsigned find_keys(struct client *client)
{
    unsigned count = 0;
    for (unsigned first = 0; first < KEYS; first += BATCH) {
        for (unsigned key = first; key < first + BATCH; key++) {
            client_queue(client, "STRLEN %snew{%u}", prefix_of(key), key);
        }
        for (unsigned key = first; key < first + BATCH; key++) {
            const int64_t size = must(client, client_read(client))->number;
            if (size != 2 * VALUE_SIZE && (size != 0 || is_protected(key))) {
                fail("promises", "key %u has %lld bytes", key, (long long)size);
            }
            lower.has_key[key] = size != 0;
            count += size != 0;
        }
    }
    return count;
}

static long bytes_of_a_node(struct client *client)
{
    const char *text = must(client, client_call(client, "INFO memory"))->text;
    return strtol(strchr(strstr(text, "used_memory:"), ':') + 1, NULL, 10);
}

/* ---- the scenarios ---- */

/* Nodes that had loaded more than their limits once waited for each other's refills for ever. */
void lower_limits_with_plain_keys(struct client *client)
{
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < 2 * KEYS; i++) {
        client_queue(client, "SET filler:%u #4000", i);
        run_batch(client, i, 1);
    }
    must(client, client_call(client, "SAVE"));
    watch_nodes();
    for (unsigned i = 0; i < scenario.node_count; i++) {
        lower.limits[i] = 3L << 20;
    }
    end_all(false);
    start_all();
    heal(client);
    scenario_end_load(client);
}

void lower_limits_that_suffice(struct client *client)
{
    write_keys(client);
    watch_nodes();
    end_all(false);
    start_all();
    heal(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        client_close(client);
        client_connect_to(client, host_at(i));
        if (strstr(must(client, client_call(client, "INFO"))->text, "migration_keys_sent:0\r") ==
            NULL) {
            fail("healing", "%s has refilled copies that were equal", host_at(i)->name);
        }
    }
    scenario_end_load(client);
}

static void set_up(const char *policy)
{
    scenario =
        (struct scenario){.node_count = (unsigned)draw(1, 3),
                          .copies = (unsigned)draw(2, 3),
                          .pause_max = MS,
                          .persist = (enum persist_mode)draw(PERSIST_SNAPSHOT, PERSIST_ALWAYS)};
    APPEND(scenario.options, "--leave-timeout 3 --eviction %s ", policy);
}

void lower_limits_set_up(void)
{
    lower.is_volatile = chance(0.3);
    set_up(lower.is_volatile ? "volatile-lru" : "s3fifo");
}

void lower_limits_set_up_tenants(void)
{
    lower.has_tenant = true;
    set_up("s3fifo");
}

/* After a second outage, without limits, no evicted key may be back. */
static void check_files(struct client *client)
{
    bool had_key[KEYS];
    memcpy(had_key, lower.has_key, sizeof(had_key));
    must(client, client_call(client, "SAVE"));
    memset(lower.limits, 0, sizeof(lower.limits));
    end_all(chance(0.3));
    start_all();
    heal(client);
    (void)find_keys(client);
    for (unsigned key = 0; key < KEYS; key++) {
        if (lower.has_key[key] && !had_key[key]) {
            fail("promises", "key %u was evicted, and is back", key);
        }
    }
}

void lower_limits_with_eviction(struct client *client)
{
    write_keys(client);
    watch_nodes();
    const long bytes = bytes_of_a_node(client);
    const bool are_equal = chance(0.4);
    long least = bytes;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        lower.limits[i] = are_equal && i > 0 ? least : bytes / 100 * (long)draw(40, 99);
        least = lower.limits[i] < least ? lower.limits[i] : least;
    }
    end_all(chance(0.4));
    start_all();
    if (chance(0.4)) {
        fiber_sleep(draw(0, 3 * SECOND)); /* into the loading, or beyond it */
        end_all(false);
        start_all();
    }
    heal(client);
    healing_check(client);
    const long count = find_keys(client);
    if (count * bytes < KEYS * least * 6 / 10) {
        fail("memory", "only %ld keys are left, and %ld fit", count, KEYS * least / bytes);
    }
    check_files(client);
    scenario_end_load(client);
}

void lower_limits_set_up_no_eviction(void)
{
    set_up("none");
}

/* A node stops if its keys do not fit. With enough memory, all keys are there. */
void lower_limits_without_eviction(struct client *client)
{
    write_keys(client);
    watch_nodes();
    const long bytes = bytes_of_a_node(client);
    struct host *small = host_at(draw_index(scenario.node_count));
    /* A value that was appended to takes up to twice as much as when it is loaded whole. */
    lower.limits[small->index] = bytes / 100 * (long)draw(25, 35);
    end_all(false);
    start_all();
    small->may_end = small->may_fail = true;
    for (const uint64_t until = world_now() + EXIT_LIMIT; host_runs(small); fiber_sleep(MS)) {
        if (world_now() > until) {
            fail("memory", "%s does not stop, though its keys do not fit", small->name);
        }
    }
    lower.limits[small->index] = 2 * bytes;
    end_all(false);
    start_all();
    heal(client);
    if (find_keys(client) != KEYS) {
        fail("promises", "keys are lost");
    }
    scenario_end_load(client);
}
