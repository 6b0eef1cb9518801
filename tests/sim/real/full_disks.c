#include "tests/sim/real/full_disks.h"

#include "replication/disk/disk_room.h"
#include "ring/slot.h"
#include "tests/sim/real/disk.h"
#include "tests/sim/real/healing.h"
#include "tests/sim/real/scenario.h"

#include <stdio.h>
#include <string.h>

#define SETTLE_TIME                                                                                \
    (10 * LEASE) /* until the nodes have noticed, and those that can have stepped down */
#define HEALING_LIMIT (30 * SECOND)
#define QUIET_KEYS 150
#define BUSY_KEYS 4
#define VALUE_SIZE 1000
#define CAPACITY (12 * DISK_RESERVE)

static unsigned acknowledged[BUSY_KEYS];

static bool is_misconf(const struct reply *reply)
{
    return reply != NULL && strncmp(reply->text, "MISCONF", 7) == 0;
}

static bool is_done(struct client *client, const struct reply *reply)
{
    return outcome_of(client, reply) == OUTCOME_DONE;
}

/* Two disks or more, if there are so many: at one moment, or one after the other. Returns when all
 * misbehave. They do so for at least `time` from then on. */
static uint64_t trouble_disks(enum disk_fault fault, uint64_t time, bool may_stagger)
{
    const unsigned all = scenario.node_count;
    const unsigned count = all < 2 || chance(0.5) ? all : (unsigned)draw(2, all);
    const unsigned first = draw_index(all);
    const uint64_t gap = may_stagger && chance(0.5) ? draw(MS, 5 * LEASE) : 0;
    const uint64_t until = world_now() + (count - 1) * gap + time;
    for (unsigned i = 0; i < count; i++) {
        fiber_sleep(i == 0 ? 0 : gap);
        struct host *host = host_at((first + i) % all);
        if (host_runs(host)) {
            disk_misbehave(host, fault, until - world_now());
            host->disk_full = false; /* the state directory is on another disk */
        }
    }
    return until;
}

static void sleep_until(uint64_t time)
{
    fiber_sleep(time > world_now() ? time - world_now() : 0);
}

/* A read may meet a change of the view, or a transaction that waits for its timeout. */
static void must_read(struct client *client, const char *key)
{
    const struct reply *reply = NULL;
    for (unsigned tries = 0; tries < 3; tries++, fiber_sleep(LEASE)) {
        client_connect(client);
        reply = client_call(client, "GET %s", key);
        if (is_done(client, reply)) {
            return;
        }
    }
    fail("disks", "reads do not go on: GET %s gets %s", key,
         reply == NULL ? "nothing" : reply->text);
}

void full_disks_happen(bool is_alone)
{
    static const enum disk_fault kinds[] = {DISK_IS_FULL, DISK_IS_FULL, DISK_STALLS, DISK_STALLS,
                                            DISK_FAILS_WRITES};
    const enum disk_fault fault = kinds[draw_index(COUNT_OF(kinds))];
    /* With `always` a slot is not read while it has a write that cannot be synced. */
    const bool checks = is_alone && (scenario.persist != PERSIST_ALWAYS ||
                                     (fault == DISK_IS_FULL && !scenario.has_large_values));
    const uint64_t until = trouble_disks(fault, draw(MS, 8 * LEASE), is_alone);
    struct client reader = {.name = "reader", .is_steady = true};
    for (unsigned i = 0; checks && world_now() < until; i++, fiber_sleep(LEASE / 10)) {
        char key[16];
        snprintf(key, sizeof(key), "probe:%u", i);
        must_read(&reader, key);
    }
    client_close(&reader);
    sleep_until(until);
}

/* ---- what the scripts share ---- */

static void set_up(unsigned node_count, enum persist_mode mode)
{
    scenario = (struct scenario){
        .node_count = node_count, .copies = 2, .pause_max = 100 * MS, .persist = mode};
}

void full_disks_set_up_always(void)
{
    set_up(chance(0.6) ? 3 : (unsigned)draw(1, 4), PERSIST_ALWAYS);
}

void full_disks_set_up_logs(void)
{
    set_up(chance(0.5) ? 3 : 1, chance(0.5) ? PERSIST_ALWAYS : PERSIST_EVERYSEC);
}

void full_disks_set_up_any_mode(void)
{
    set_up((unsigned)draw(1, 3), (enum persist_mode)draw(PERSIST_SNAPSHOT, PERSIST_ALWAYS));
}

void full_disks_set_up_snapshots(void)
{
    set_up(1, PERSIST_SNAPSHOT);
}

void full_disks_set_up_cuts(void)
{
    set_up(chance(0.3) ? 1 : (unsigned)draw(3, 5),
           chance(0.5) ? PERSIST_SNAPSHOT : PERSIST_EVERYSEC);
}

static void count_up(struct client *client)
{
    const unsigned index = draw_index(BUSY_KEYS);
    acknowledged[index] += is_done(client, client_call(client, "INCR busy:%u", index));
}

static bool shares_a_busy_slot(const char *key)
{
    bool shares = false;
    for (unsigned i = 0; i < BUSY_KEYS; i++) {
        char busy[16];
        snprintf(busy, sizeof(busy), "busy:%u", i);
        shares = shares || slot_of_key(bytes_of(busy)) == slot_of_key(bytes_of(key));
    }
    return shares;
}

static bool any_disk_fails(struct client *client)
{
    bool fails = false;
    for (unsigned i = 0; i < scenario.node_count && !fails; i++) {
        client_connect_to(client, host_at(i));
        fails = strstr(must(client, client_call(client, "INFO persistence"))->text,
                       "disk_failing:1") != NULL;
    }
    return fails;
}

static void await_healing(struct client *client)
{
    const uint64_t until = world_now() + HEALING_LIMIT;
    while (any_disk_fails(client) || !healing_succeeds(client, LEASE) ||
           !is_done(client, client_call(client, "SAVE"))) {
        if (world_now() > until) {
            fail("disks", "the nodes do not heal");
        }
        fiber_sleep(LEASE);
    }
}

static void cycle_all_power(struct client *client)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        host_kill(host_at(i), true);
    }
    client_close(client);
    healing_await(client);
}

static void check_counters(struct client *client)
{
    for (unsigned i = 0; i < BUSY_KEYS; i++) {
        if (must(client, client_call(client, "GET busy:%u", i))->number < acknowledged[i]) {
            fail("promises", "busy:%u has lost an acknowledged write", i);
        }
    }
}

static void check_key_count(struct client *client, int64_t count)
{
    const int64_t found = must(client, client_call(client, "DBSIZE"))->number;
    if (found != count) {
        fail("promises", "there are %lld keys, and not %lld", (long long)found, (long long)count);
    }
}

/* ---- `always`, under writes ---- */

/* Some keys expire after the nodes have noticed the trouble. */
static uint64_t trouble_under_writes(struct client *client, enum disk_fault fault)
{
    client_connect(client);
    for (unsigned i = 0; i < QUIET_KEYS; i++) {
        must(client, client_call(client, "SET quiet:%u #%d", i, VALUE_SIZE));
    }
    for (unsigned i = 0; i < QUIET_KEYS; i += 3) {
        must(client, client_call(client, "PEXPIRE quiet:%u %u", i, (unsigned)(22 * LEASE / MS)));
    }
    const uint64_t expiry = world_now() + 22 * LEASE;
    scenario_add_client("counter", count_up);
    scenario_add_client("counter", count_up);
    scenario_await_burst();
    const uint64_t until = trouble_disks(fault, 50 * LEASE, true);
    fiber_sleep(SETTLE_TIME);
    sleep_until(expiry);
    return until;
}

/* The power may fail before the disks work again. */
static void end_trouble(struct client *client, uint64_t until)
{
    if (world_now() > until) {
        fail("disks", "the requests have waited for the disks");
    }
    if (chance(0.5)) {
        scenario.phase = PHASE_SETTLING;
        for (unsigned i = 0; i < scenario.node_count; i++) {
            host_kill(host_at(i), true);
        }
        sleep_until(until);
        cycle_all_power(client);
    }
    sleep_until(until);
    await_healing(client);
    scenario_end_load(client);
    cycle_all_power(client);
    check_counters(client);
}

/* A rewrite may use most of the reserve. Deletions are then refused until the old files go. */
static void must_delete(struct client *client, unsigned key)
{
    const uint64_t until = world_now() + 2 * SECOND;
    const struct reply *reply = client_call(client, "DEL quiet:%u", key);
    while (is_misconf(reply) && world_now() < until) {
        fiber_sleep(50 * MS);
        reply = client_call(client, "DEL quiet:%u", key);
    }
    must(client, reply);
}

/* The reserve takes the writes under way, so all keys can be read and deleted. */
void full_disks_of_other_programs(struct client *client)
{
    const uint64_t until = trouble_under_writes(client, DISK_IS_FULL);
    unsigned refused = 0;
    for (unsigned i = 0; i < QUIET_KEYS; i++) {
        client_connect_to(client, host_at(i % scenario.node_count));
        must(client, client_call(client, "MGET quiet:%u busy:%u", i, i % BUSY_KEYS));
        const struct reply *reply = client_call(client, "SET quiet:%u 2", i);
        refused += is_misconf(reply);
        (void)(is_misconf(reply) || must(client, reply));
        if (i < QUIET_KEYS / 3) {
            must_delete(client, i);
        }
    }
    if (refused == 0 && scenario.node_count < 4) {
        fail("disks", "full disks take all writes");
    }
    end_trouble(client, until);
    for (unsigned i = 0; i < QUIET_KEYS / 3; i++) {
        if (must(client, client_call(client, "EXISTS quiet:%u", i))->number != 0) {
            fail("promises", "quiet:%u is back after an acknowledged DEL", i);
        }
    }
}

/* Only the slots that had a write under way cannot be read. */
void full_disks_that_break(struct client *client)
{
    const uint64_t until = trouble_under_writes(client, DISK_STALLS);
    for (unsigned i = 0; i < 2 * QUIET_KEYS; i++) {
        char key[16];
        snprintf(key, sizeof(key), "quiet:%u", i % QUIET_KEYS);
        if (!shares_a_busy_slot(key)) {
            client_connect_to(client, host_at(i % scenario.node_count));
            must_read(client, key);
        }
    }
    /* A node notices that its disk hangs only after a write. */
    for (unsigned tries = 0;
         outcome_of(client, client_call(client, "SET other:%u 1", tries)) == OUTCOME_UNKNOWN;
         tries++) {
        if (tries == 3) {
            fail("disks", "writes wait for the disks, and are not refused");
        }
    }
    end_trouble(client, until);
}

/* ---- disks that the nodes fill themselves ---- */

static void shrink_disks(struct client *client)
{
    for (unsigned i = 0; i < scenario.node_count; i++) {
        disk_set_capacity(host_at(i), CAPACITY);
    }
    client_connect(client);
}

void full_disks_of_too_many_keys(struct client *client)
{
    shrink_disks(client);
    unsigned count = 0;
    for (unsigned refused = 0; refused < 30; fiber_sleep(draw(0, 20 * MS))) {
        if (count > 3 * CAPACITY / VALUE_SIZE) {
            fail("disks", "full disks take all writes");
        }
        const bool is_refused =
            !is_done(client, client_call(client, "SET key:%u #%d", count++, VALUE_SIZE));
        refused += scenario.persist == PERSIST_ALWAYS ? is_refused : any_disk_fails(client);
    }
    fiber_sleep(SETTLE_TIME);
    const bool flushes = chance(0.3);
    if (flushes) {
        must(client, client_call(client, "FLUSHALL"));
    }
    for (unsigned i = 0; i < count; i++) {
        must(client, client_call(client, "GET key:%u", i));
        if (i % 2 == 1 && !flushes) {
            while (!is_done(client, client_call(client, "DEL key:%u", i))) {
                fiber_sleep(LEASE); /* a node that heals may move the slot */
            }
        }
    }
    const int64_t left = must(client, client_call(client, "DBSIZE"))->number;
    await_healing(client);
    must(client, client_call(client, "SET last 1"));
    must(client, client_call(client, "SAVE"));
    cycle_all_power(client);
    check_key_count(client, left + 1);
    scenario_end_load(client);
}

/* The keys take a quarter of the disk, and their effects many times the disk. */
void full_disks_of_overwrites(struct client *client)
{
    const unsigned count = CAPACITY / 4 / VALUE_SIZE;
    shrink_disks(client);
    for (unsigned i = 0; i < 20 * count; i++) {
        const struct reply *reply = client_call(client, "SET key:%u #%d", i % count, VALUE_SIZE);
        if (!is_done(client, reply) && scenario.persist == PERSIST_ALWAYS) {
            fail("disks", "the log has filled the disk: %s", reply == NULL ? "" : reply->text);
        }
    }
    await_healing(client);
    cycle_all_power(client);
    check_key_count(client, count);
    scenario_end_load(client);
}

/* The part of a snapshot that did not fit must not stay, and the last snapshot must. */
void full_disks_of_a_snapshot(struct client *client)
{
    const unsigned count = CAPACITY / 5 * 3 / VALUE_SIZE;
    shrink_disks(client);
    must(client, client_call(client, "CONFIG SET snapshot-every 0"));
    fiber_sleep(2 * SECOND); /* the log is closed between snapshots */
    for (unsigned i = 0; i < count; i++) {
        must(client, client_call(client, "SET key:%u #%d", i, VALUE_SIZE));
    }
    must(client, client_call(client, "SAVE"));
    fiber_sleep(2 * SECOND);
    if (!is_misconf(client_call(client, "SAVE"))) {
        fail("disks", "a snapshot that cannot fit is saved");
    }
    for (unsigned i = count / 3; i < count; i++) {
        must(client, client_call(client, "DEL key:%u", i));
    }
    await_healing(client);
    const bool flushes = chance(0.5);
    if (flushes) {
        must(client, client_call(client, "FLUSHALL"));
    }
    cycle_all_power(client);
    check_key_count(client, flushes ? 0 : count / 3);
    scenario_end_load(client);
}

/* ---- `snapshot` and `everysec` ---- */

/* Sends writes to all nodes in turn, for a few snapshots. Returns how many were refused. */
static unsigned count_refusals(struct client *client)
{
    unsigned refused = 0;
    for (unsigned i = 0; i < QUIET_KEYS; i++, fiber_sleep(4 * SECOND / QUIET_KEYS)) {
        client_connect_to(client, host_at(i % scenario.node_count));
        const struct reply *reply = client_call(client, "SET quiet:%u #%d", i, VALUE_SIZE);
        refused += is_misconf(reply);
        (void)outcome_of(client, reply);
    }
    return refused;
}

static void break_disk(unsigned index, enum disk_fault fault, uint64_t until)
{
    disk_misbehave(host_at(index), fault, until - world_now());
    host_at(index)->disk_full = false; /* the state directory is on another disk */
}

/* The last disk still works, but it does not have all slots. */
void full_disks_that_save_nothing(struct client *client)
{
    const enum disk_fault fault = chance(0.6) ? DISK_IS_FULL : DISK_STALLS;
    const uint64_t until = world_now() + 30 * SECOND;
    must(client, client_call(client, "CONFIG SET snapshot-every 1"));
    break_disk(0, fault, until);
    /* The model shortens the queue of a stalled disk, so only a small write reaches that disk. */
    must(client, client_call(client, "SET quiet:0 1"));
    fiber_sleep(SECOND);
    if (scenario.node_count > 1 && count_refusals(client) > 0) {
        fail("disks", "one bad disk refuses writes");
    }
    for (unsigned i = 1; i + 1 < scenario.node_count; i++) {
        break_disk(i, fault, until);
    }
    (void)count_refusals(client);
    (void)count_refusals(client);
    if (count_refusals(client) < QUIET_KEYS) {
        fail("disks", "a cluster that can save nothing takes writes");
    }
    must(client, client_call(client, "GET quiet:0"));
    must(client, client_call(client, "DEL quiet:0"));
    must(client, client_call(client, "CONFIG SET stop-writes-on-bgsave-error no"));
    if (count_refusals(client) != (scenario.persist == PERSIST_SNAPSHOT ? 0 : QUIET_KEYS)) {
        fail("disks", "stop-writes-on-bgsave-error does not count for `snapshot` alone");
    }
    must(client, client_call(client, "CONFIG SET stop-writes-on-bgsave-error yes"));
    sleep_until(until);
    await_healing(client);
    fiber_sleep(LEASE); /* until all nodes have heard of it */
    if (count_refusals(client) > 0) {
        fail("disks", "writes are refused after the repair");
    }
    must(client, client_call(client, "SAVE"));
    cycle_all_power(client);
    check_key_count(client, QUIET_KEYS);
    scenario_end_load(client);
}

/* ---- every wait has an end ---- */

static bool shows_waitaof(struct client *client)
{
    return strstr(must(client, client_call(client, "DEBUG REQUESTS"))->text, "cmd=waitaof") != NULL;
}

static void check_abandoned_wait(struct client *client)
{
    struct client waiter = {.name = "waiter", .is_steady = true};
    client_connect_to(&waiter, client->host);
    client_queue(&waiter, "WAITAOF 1 1 0");
    client_send(&waiter);
    fiber_sleep(LEASE);
    if (!shows_waitaof(client)) {
        fail("disks", "DEBUG REQUESTS does not show WAITAOF");
    }
    client_close(&waiter);
    fiber_sleep(2 * SECOND);
    if (shows_waitaof(client)) {
        fail("disks", "WAITAOF outlives its client");
    }
}

void full_disks_hang_under_waiters(struct client *client)
{
    static const char *const requests[] = {"SAVE", "CONFIG SET persist always"};
    client_connect(client);
    must(client, client_call(client, "SAVE"));
    const uint64_t until = world_now() + 40 * LEASE;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        disk_misbehave(host_at(i), DISK_STALLS, until - world_now());
    }
    (void)outcome_of(client, client_call(client, "SET key 1"));
    if (scenario.persist == PERSIST_EVERYSEC) {
        check_abandoned_wait(client);
    }
    const char *request = requests[scenario.persist == PERSIST_ALWAYS ? 0 : draw_index(2)];
    if (!is_misconf(client_call(client, "%s", request)) || world_now() > until) {
        fail("disks", "%s does not fail while all disks hang", request);
    }
    sleep_until(until);
    await_healing(client);
    scenario_end_load(client);
}

/* The node hears of a failure twice: when its log breaks, and when the writer has cleaned up. */
void full_disks_fail_once(struct client *client)
{
    must(client, client_call(client, "SET k 1"));
    for (unsigned failures = 0; failures < 30;) {
        disk_misbehave(host_at(0), chance(0.5) ? DISK_FAILS_WRITES : DISK_FAILS_SYNCS, 200 * MS);
        const uint64_t until = world_now() + 250 * MS; /* a bad disk may fail only some calls */
        bool has_failed = false;
        while (!has_failed && world_now() < until) {
            const uint64_t began = world_now();
            has_failed =
                !is_done(client, client_call(client, "SET k 2")) || world_now() > began + 400 * MS;
        }
        failures += has_failed;
        fiber_sleep(draw(9 * SECOND, 10 * SECOND)); /* longer than any pause before a retry */
        char expected[32];
        snprintf(expected, sizeof(expected), "disk_failures:%u\r", failures);
        if (strstr(must(client, client_call(client, "INFO persistence"))->text, expected) == NULL) {
            fail("disks", "failure %u of the disk does not count exactly once", failures);
        }
    }
    scenario_end_load(client);
}
