#include "tests/sim/real/group_holds.h"

#include "node/core/node.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/network.h"
#include "tests/sim/real/scenario.h"

#include <string.h>

#define KEYS 100
/* Of these keys, with its views and slow syncs. A new generation of the files may begin meanwhile,
 * whose syncs take another quarter of a second. */
#define MOVE_TIME (750 * MS)
#define DISK_LIMIT (SECOND + LEASE) /* after which a change gives up on the disks */
#define FAULT_TIME (15 * SECOND)

static struct {
    const char *change;         /* the request under test */
    uint64_t get_max, size_max; /* the longest waits */
} run;

static uint64_t longer(uint64_t time, uint64_t began)
{
    return world_now() - began > time ? world_now() - began : time;
}

static void read_key(struct client *client)
{
    const uint64_t began = world_now();
    const unsigned key = draw_index(KEYS);
    const struct reply *reply = client_call(client, "GET job:%u", key);
    if (outcome_of(client, reply) == OUTCOME_DONE && reply->number != key + 1) {
        fail("groups", "job:%u has the value '%s'", key, reply->text);
    }
    run.get_max = longer(run.get_max, began);
}

static void count_keys(struct client *client)
{
    const uint64_t began = world_now();
    const struct reply *reply = client_call(client, "DBSIZE");
    if (outcome_of(client, reply) == OUTCOME_DONE && reply->number != KEYS) {
        fail("groups", "DBSIZE counts %lld keys", (long long)reply->number);
    }
    run.size_max = longer(run.size_max, began);
}

static void expect_within(const char *what, uint64_t time, uint64_t limit)
{
    if (time > limit) {
        fail("groups", "%s has taken %u ms of %u, with `%s`", what, (unsigned)(time / MS),
             (unsigned)(limit / MS), run.change);
    }
}

/* Writes the keys, and chooses the change: the addition or the removal of a prefix or the rest. */
static void prepare(struct client *client)
{
    scenario.has_groups = true;
    scenario.pause_max = 20 * MS;
    client_connect_to(client, host_at(0));
    for (unsigned i = 0; i < KEYS; i++) {
        must(client, client_call(client, "SET job:%u %u", i, i + 1));
    }
    run.change = chance(0.5) ? "TORC.GROUP ADD jobs PREFIXES job:" : "TORC.GROUP ADD jobs REST";
    if (chance(0.5)) {
        must(client, client_call(client, "%s", run.change));
        run.change = "TORC.GROUP REMOVE jobs";
    }
    if (scenario.persist != PERSIST_OFF) {
        must(client, client_call(client, "SAVE"));
    }
    fiber_sleep(SECOND); /* a snapshot closes its log */
}

static void start_readers(void)
{
    scenario_add_client("reader", read_key)->is_steady = true;
    scenario_add_client("counter", count_keys)->is_steady = true;
}

static const struct key_groups *groups_at(unsigned index)
{
    return node_groups(host_at(index)->node);
}

/* Sends the change, and returns when its node has reached the step. */
static void begin_change(struct client *client, enum key_groups_step step)
{
    client_queue(client, "%s", run.change);
    client_send(client);
    for (const uint64_t began = world_now(); key_groups_step(groups_at(0)) < step;) {
        expect_within("the way to the step", world_now() - began, 5 * SECOND);
        fiber_sleep(MS / 20);
    }
}

static void expect_undone(const struct reply *reply, const char *reason)
{
    if (reply == NULL || strstr(reply->text, "the change was undone") == NULL ||
        strstr(reply->text, reason) == NULL) {
        fail("groups", "`%s` gets '%s'", run.change, reply == NULL ? "" : reply->text);
    }
}

static void expect_no_hold(uint64_t version_before)
{
    if (key_groups_version(groups_at(0)) != version_before + 2) {
        fail("groups", "`%s` has got beyond its first step", run.change);
    }
}

/* With `can_vote`, the state files are on other disks. */
static void spoil_disks(enum disk_fault fault, bool can_vote)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        disk_misbehave(host_at(i), fault, FAULT_TIME);
        host_at(i)->disk_full = host_at(i)->disk_full && !can_vote;
    }
}

static void check_keys(struct client *client)
{
    scenario_end_load(client);
    for (unsigned i = 0; i < KEYS; i++) {
        if (must(client, client_call(client, "GET job:%u", i))->number != i + 1) {
            fail("groups", "job:%u is lost after `%s`", i, run.change);
        }
    }
    count_keys(client);
}

/* The nodes start again at `start`, or at once if that time has passed. */
static void cycle_power(struct client *client, uint64_t start)
{
    client_close(client);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        host_kill(host_at(i), true);
    }
    fiber_sleep(start > world_now() ? start - world_now() : MS);
    for (unsigned i = 0; i < scenario.node_count; i++) {
        scenario_start_node(host_at(i));
    }
    healing_await(client);
}

void group_holds_set_up_disks(void)
{
    const bool is_alone = chance(0.4);
    scenario = (struct scenario){.node_count = is_alone ? 1 : 3,
                                 .copies = is_alone ? 1 : 2,
                                 .threads = 2,
                                 .persist = (enum persist_mode)draw(1, PERSIST_ALWAYS)};
}

/* All disks go bad before the change, or at one of its steps. The change once held its keys until
 * they worked again. Some faults let some writes through, so the change may succeed. */
void group_holds_beside_bad_disks(struct client *client)
{
    static const enum key_groups_step steps[] = {GROUPS_STEADY, GROUPS_COPY, GROUPS_CLEAN};
    const enum key_groups_step step = steps[draw_index(COUNT_OF(steps))];
    const enum disk_fault fault = (enum disk_fault)draw_index(DISK_FAULTS);
    const bool can_vote = chance(0.7);
    prepare(client);
    start_readers();
    const uint64_t version = key_groups_version(groups_at(0));
    const uint64_t began = world_now();
    if (step != GROUPS_STEADY) {
        begin_change(client, step);
    }
    spoil_disks(fault, can_vote);
    const uint64_t fault_end = world_now() + FAULT_TIME;
    if (step == GROUPS_STEADY) {
        begin_change(client, step);
    }
    if (scenario.persist == PERSIST_ALWAYS || (fault == DISK_IS_FULL && !can_vote)) {
        /* The change may be unable to end then. Its clients are not kept waiting for that. */
        fiber_sleep(FAULT_TIME - SECOND);
        expect_within("GET", run.get_max, 8 * PROXY_TIMEOUT);
        expect_within("DBSIZE", run.size_max, 8 * PROXY_TIMEOUT);
    } else {
        const struct reply *reply = client_read(client);
        if (step != GROUPS_CLEAN && (fault == DISK_STALLS || reply->type == REPLY_FAILURE)) {
            expect_undone(reply, "disks");
        } else {
            must(client, reply);
        }
        if (step == GROUPS_STEADY && fault == DISK_STALLS) {
            expect_no_hold(version);
        }
        /* A snapshot gives a disk more time, because no request waits for it. */
        expect_within("the change", world_now() - began, 4 * DISK_LIMIT + 3 * MOVE_TIME);
        fiber_sleep(100 * MS);
        const uint64_t limit = MOVE_TIME + (step == GROUPS_CLEAN ? 0 : DISK_LIMIT);
        expect_within("GET", run.get_max, limit);
        expect_within("DBSIZE", run.size_max, limit + MOVE_TIME);
    }
    scenario.phase = PHASE_SETTLING;
    cycle_power(client, fault_end);
    check_keys(client);
}

/* The power fails at any moment of a change, or soon after it. */
void group_holds_before_an_outage(struct client *client)
{
    prepare(client);
    begin_change(client, (enum key_groups_step)draw(GROUPS_MEASURE, GROUPS_CLEAN));
    fiber_sleep(draw(0, 60 * MS));
    cycle_power(client, 0);
    check_keys(client);
}

void group_holds_set_up_snapshots(void)
{
    scenario =
        (struct scenario){.node_count = 3, .copies = 2, .threads = 2, .persist = PERSIST_SNAPSHOT};
}

/* The keys were once held while the nodes wrote all keys, which a closed log must begin with. Now
 * the logs are opened before, and stay open however long the copy takes. */
void group_holds_beside_a_snapshot(struct client *client)
{
    client_connect_to(client, host_at(0));
    must(client, client_call(client, "CONFIG SET snapshot-every 0"));
    prepare(client);
    for (unsigned i = scenario.node_count; i-- > 0;) {
        client_connect_to(client, host_at(i));
        must(client, client_call(client, "CONFIG SET proxy-timeout-ms 60000"));
    }
    for (unsigned i = scenario.node_count; i-- > 0;) { /* short enough for a change to wait */
        client_connect_to(client, host_at(i));
        must(client, client_call(client, "CLIENT PAUSE 2500 WRITE"));
    }
    begin_change(client, GROUPS_DRAIN);
    for (; key_groups_hold_keys(groups_at(0)); fiber_sleep(MS)) {
        for (unsigned i = 0; i < scenario.node_count; i++) {
            if (!atomic_load(&host_at(i)->node->disk.listens)) {
                fail("groups", "the log of %s is closed while keys are held", host_at(i)->name);
            }
        }
    }
    must(client, client_read(client));
    cycle_power(client, 0);
    check_keys(client);
}

/* Such a change once held its keys for three request timeouts, and was then undone. */
void group_holds_nothing_if_refused(struct client *client)
{
    struct client other = {.name = "operator", .is_steady = true};
    const bool pauses = chance(0.5);
    prepare(client);
    client_connect_to(&other, host_at(draw_index(3)));
    must(&other, client_call(&other, pauses ? "CLIENT PAUSE 60000 WRITE"
                                            : "CONFIG SET min-replicas-to-write 3"));
    start_readers();
    const uint64_t version = key_groups_version(groups_at(0));
    const uint64_t began = world_now();
    expect_undone(client_call(client, "%s", run.change),
                  pauses ? "CLIENT PAUSE" : "min-replicas-to-write");
    expect_within("the refusal", world_now() - began, MOVE_TIME);
    expect_no_hold(version);
    must(&other,
         client_call(&other, pauses ? "CLIENT UNPAUSE" : "CONFIG SET min-replicas-to-write 0"));
    client_close(&other);
    must(client, client_call(client, "%s", run.change));
    check_keys(client);
}

/* The change ends, and the stale copies are deleted although the slots take no writes. */
void group_holds_until_a_replica_dies(struct client *client)
{
    prepare(client);
    must(client, client_call(client, "CONFIG SET min-replicas-to-write 2"));
    begin_change(client, GROUPS_COPY);
    const uint64_t began = world_now();
    host_kill(host_at(2), true);
    const struct reply *reply = client_read(client);
    if (reply == NULL || reply->type == REPLY_FAILURE) { /* or the replica had got all keys */
        expect_undone(reply, "min-replicas-to-write");
    }
    if (must(client, client_call(client, "DBSIZE"))->number != KEYS) {
        fail("groups", "copies of the keys are left");
    }
    expect_within("the change", world_now() - began, 3 * LEASE + MOVE_TIME);
    scenario_start_node(host_at(2));
    check_keys(client);
}

void group_holds_set_up_long_leases(void)
{
    scenario = (struct scenario){
        .node_count = 3, .copies = 1, .threads = 2, .is_calm = true, .lease = 2 * SECOND};
}

/* A queued script meets one move by a key that it does not name, and the next move puts its named
 * keys into two slots. It once got TRYAGAIN then. */
void group_holds_a_script_twice(struct client *client)
{
    struct client others[40];
    const unsigned near = draw_index(3), far = (near + (unsigned)draw(1, 2)) % 3;
    struct route *route = network_route(host_at(far), host_at(near));
    scenario.has_groups = true;
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        others[i] = (struct client){.name = "scripter", .is_steady = true};
        client_connect_to(&others[i], host_at(near));
    }
    client_connect_to(client, host_at(0));
    run.change = "TORC.GROUP ADD marks PREFIXES mark:";
    begin_change(client, GROUPS_COPY);
    fiber_sleep(20 * MS);
    route->delay = draw(10 * MS, 40 * MS);
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        client_queue(&others[i],
                     "EVAL `redis.call('incr', KEYS[1]) redis.call('incr', 'shared') "
                     "redis.call('incr', 'mark:') "
                     "return redis.call('incr', KEYS[2])` 2 job:{%zu} log:{%zu}",
                     i, i);
        client_send(&others[i]);
    }
    must(client, client_read(client));
    must(client, client_call(client, "TORC.GROUP ADD jobs PREFIXES job:"));
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        if (must(&others[i], client_read(&others[i]))->number != 1 ||
            must(client, client_call(client, "GET job:{%zu}", i))->number != 1) {
            fail("groups", "script %zu was not executed exactly once", i);
        }
        client_close(&others[i]);
    }
    scenario_end_load(client);
}
