#include "tests/sim/real/tenants.h"

#include "node/commands/call.h"
#include "node/requests/execute/write_checks.h"
#include "ring/settings/tenants.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

#define VALUE_SIZE 2000
#define VALUE_MEMORY 2100 /* about, with its key */
#define LIMIT (512 * 1024)
#define SESSIONS 150
#define FLOOD 1500

bool __real_keep_rules_keep(const struct keep_rules *rules, unsigned database, struct bytes key,
                            bool expires);
REPLACE(bool, keep_rules_keep, const struct keep_rules *rules, unsigned database, struct bytes key,
        bool expires)
{
    return !is_planted(KEPT_EVICTED) && __real_keep_rules_keep(rules, database, key, expires);
}

void __real_torc_tenants_command(struct call *call);
REPLACE(void, torc_tenants_command, struct call *call)
{
    is_planted(REPORTS_UNHEARD) ? reply_ok(call->reply) : __real_torc_tenants_command(call);
}

void __real_write_limits_follow_script(const struct worker *thread, struct write_limits *limits,
                                       const struct invocation *write, bool is_first);
REPLACE(void, write_limits_follow_script, const struct worker *thread, struct write_limits *limits,
        const struct invocation *write, bool is_first)
{
    __real_write_limits_follow_script(thread, limits, write, is_first);
    if (is_planted(SCRIPT_UNCHECKED)) {
        write_limits_allow_oom(limits);
    }
}

const struct reply *tenants_count_and_write(struct client *client, const char *key, unsigned size)
{
    static const char script[] = "EVAL `redis.call('incr', KEYS[1]) "
                                 "return redis.call('set', KEYS[2], ARGV[1])` 2";
    char counter[64];
    snprintf(counter, sizeof(counter), "mixed:count:{%s}", chance(0.5) ? key : "elsewhere");
    if (chance(0.4)) {
        return client_call(client, "%s %s %s #%u", script, counter, key, size);
    }
    client_queue(client, "MULTI");
    client_queue(client, "INCR %s", counter);
    if (chance(0.5)) {
        client_queue(client, "%s %s %s #%u", script, counter, key, size);
    } else {
        client_queue(client, "SET %s #%u", key, size);
    }
    client_queue(client, "EXEC");
    return client_read_exec(client, 2);
}

void tenants_set_up(void)
{
    static const char *const policies[] = {"s3fifo", "hit-density", "lru", "lfu", "random"};
    scenario = (struct scenario){.node_count = 3, .copies = 2, .pause_max = MS};
    APPEND(scenario.options, "--memory %ld --eviction %s ", MEMORY_LIMIT,
           policies[draw_index(COUNT_OF(policies))]);
}

/* Every write may fail while a node is being excluded. True if this one got OOM. */
static bool write_value(struct client *client, const char *prefix, unsigned number)
{
    const struct reply *reply = client_call(client, "SET %s%u #%d", prefix, number, VALUE_SIZE);
    return reply != NULL && reply->type == REPLY_FAILURE &&
           strstr(reply->text, "the tenant") != NULL;
}

static void check_size(struct client *client, const char *prefix)
{
    const size_t count = must(client, client_call(client, "KEYS %s*", prefix))->count;
    if (count * VALUE_MEMORY < LIMIT * 8 / 10 || count * VALUE_MEMORY > LIMIT * 12 / 10) {
        fail("memory", "the tenant of %s has %zu %% of its limit", prefix,
             count * VALUE_MEMORY * 100 / LIMIT);
    }
}

void tenants_beside_a_flood(struct client *client)
{
    client_connect_to(client, host_at(0));
    must(client,
         client_call(client, "TORC.TENANT SET kept PREFIX session: EVICT never LIMIT %d", LIMIT));
    must(client, client_call(client, "TORC.TENANT SET pages PREFIX page: LIMIT %d", LIMIT));
    unsigned sessions = 0;
    for (; sessions < SESSIONS; sessions++) {
        must(client, client_call(client, "SET session:%u #%d EX 9000", sessions, VALUE_SIZE));
    }
    for (unsigned i = 0; i < FLOOD; i++) {
        must(client, client_call(client, "SET page:%u #%d", i, VALUE_SIZE));
    }
    check_size(client, "page:");
    while (!write_value(client, "session:", sessions) && sessions < FLOOD) {
        sessions++;
    }
    for (unsigned i = 0; i < SESSIONS; i++) {
        char key[32];
        snprintf(key, sizeof(key), "session:counted%u", i);
        (void)tenants_count_and_write(client, key, VALUE_SIZE);
    }
    check_size(client, "session:");
    struct host *victim = host_at((unsigned)draw(1, 2));
    host_kill(victim, false);
    /* The dead node's sessions go on counting, so there is no free memory for more. */
    for (unsigned i = 0; i < FLOOD; i++) {
        (void)write_value(client, i % 10 == 0 ? "session:more" : "page:", FLOOD + i);
    }
    check_size(client, "page:");
    check_size(client, "session:");
    scenario_start_node(victim);
    client_close(client);
    healing_await(client);
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < 3 * FLOOD; i++) {
        must(client, client_call(client, "SET other:%u #%d", i, VALUE_SIZE));
    }
    for (unsigned i = 0; i < sessions; i++) {
        if (must(client, client_call(client, "EXISTS session:%u", i))->number != 1) {
            fail("promises", "session %u was evicted", i);
        }
    }
    healing_check(client);
    scenario_end_load(client);
}
